package servicelog

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

const stars = "********"

// secretName matches the name of a setting, a variable or an option that holds a secret.
const secretName = `[\w.-]*(?:password|passwd|passphrase|[_-]pass|pwd|secret|token|` +
	`(?:secret|access|account|api|encryption|libsodium|s3)[_-]?key(?:[_-]?id)?)`

// publicName matches a setting whose value any output may show.
var publicName = regexp.MustCompile(`(?im)(?:^|[\s,{_-])(?:scope|name|user|username)[ \t]*[:=][ \t]*["']?([^\s"',}]+)|` +
	`trigger.key[ \t]*[:=].*/([^/\n]+)/leader`)

// Each of these has two groups: what announces a secret, and the secret.
var (
	assignedSecret = regexp.MustCompile(`(?im)((?:^|[\s,;{(\["'?&])` + secretName +
		`\\?["']?[ \t]*[:=][ \t]*)(\\"(?:[^"\n]*)"|"[^"\n]*"|'[^'\n]*'|\S+)`)
	secretPatterns = []*regexp.Regexp{
		assignedSecret,
		regexp.MustCompile(`(?i)(--` + secretName + ` +|\b(?:Bearer|Authorization: Basic) +)(\S+)`),
		regexp.MustCompile(`(?i)(\bpassword +)('[^']*')`),
		regexp.MustCompile(`((?:--(?:proxy-)?user[= ]|ETCDCTL_USER=|\bcurl\b.*? -[a-zA-Z]*?[uU] *)["']?[^\s:]*:)` +
			`([^"'\n]*["']\B|\S+)`),
		regexp.MustCompile(`(\bsshpass +-p *)("[^"]*"|'[^']*'|\S+)`),
		// A YAML parser quotes a value that it has taken for an alias, a tag or another type.
		regexp.MustCompile("((?:undefined alias|unknown anchor|for the tag|tag handle) ')([^']*)"),
		regexp.MustCompile("(cannot (?:unmarshal|decode) !\\S+ `)([^`]*)"),
	}
	passwordInURL = regexp.MustCompile(`(://[^/@\s:]*:)([^/\s]*)@`)
)

// Mask replaces what looks like a secret in a text, and each of some known secrets that is a whole word.
func Mask(text string, known ...string) string {
	for _, secret := range known {
		if secret != "" {
			text = wholeWord(secret).ReplaceAllString(text, "${1}"+stars+"${2}")
		}
	}
	for _, pattern := range secretPatterns {
		text = pattern.ReplaceAllString(text, "${1}"+stars)
	}
	return passwordInURL.ReplaceAllString(text, "${1}"+stars+"@")
}

var unknownAnchor = regexp.MustCompile(`unknown anchor '(.*)' referenced`)

// MaskYAMLError masks an error of the YAML parser, which may quote a value of its input. For an unknown
// alias, it gives the line instead of the name, because that may be a password without quotes.
func MaskYAMLError(content []byte, err error) error {
	alias := unknownAnchor.FindStringSubmatch(err.Error())
	if alias == nil {
		return errors.New(Mask(err.Error()))
	}
	before, _, _ := strings.Cut(string(content), "*"+alias[1])
	line := strings.Count(before, "\n") + 1
	return fmt.Errorf("line %d: a value begins with *, and is neither quoted nor a known alias", line)
}

// SecretsIn returns the secrets that a configuration assigns, even if it cannot be parsed. It leaves out the
// quotes around each, and the marks that YAML takes for an alias or a tag: a parser's error quotes the rest.
//
// It leaves out a secret that is also the name of the cluster, the instance or a user, or a part of such a
// name. Stars in the place of a name that the reader knows would show what the secret is.
func SecretsIn(configuration string) (secrets []string) {
	var names string
	for _, m := range publicName.FindAllStringSubmatch(configuration, -1) {
		name, _, _ := strings.Cut(m[1]+m[2], ":") // user:password
		names += name + " "
	}
	for _, m := range assignedSecret.FindAllStringSubmatch(configuration, -1) {
		secret := strings.TrimLeft(strings.Trim(m[2], `"',}`), "*!&")
		if !wholeWord(secret).MatchString(names) {
			secrets = append(secrets, secret)
		}
	}
	return secrets
}

func wholeWord(word string) *regexp.Regexp {
	return regexp.MustCompile(`(^|[^\pL\d])` + regexp.QuoteMeta(strings.ToValidUTF8(word, "")) + `($|[^\pL\d])`)
}
