package servicelog

import (
	"regexp"
	"strings"
)

const stars = "********"

// Each of these has two groups: what announces a secret, and the secret.
var (
	assignedSecret = regexp.MustCompile(`(?im)((?:^|[\s,;{(\["'?&])[\w.-]*(?:password|passwd|pwd|secret|token)` +
		`\\?["']?[ \t]*[:=][ \t]*)(\\"(?:[^"\n]*)"|"[^"\n]*"|'[^'\n]*'|\S+)`)
	secretPatterns = []*regexp.Regexp{
		assignedSecret,
		regexp.MustCompile(`(?i)(--[\w-]*password +|\b(?:Bearer|Authorization: Basic) +)(\S+)`),
		regexp.MustCompile(`(?i)(\bpassword +)('[^']*')`),
		regexp.MustCompile(`((?:--user[= ]|ETCDCTL_USER=)["']?[^\s:]*:)(\S+)`),
	}
	passwordInURL = regexp.MustCompile(`(://[^/@\s:]*:)([^/\s]*)@`)
)

// Mask replaces what looks like a secret in a text, and each of some known secrets that is a whole word.
func Mask(text string, known ...string) string {
	for _, secret := range known {
		if secret != "" {
			word := regexp.MustCompile(`(^|[^\pL\d])` + regexp.QuoteMeta(strings.ToValidUTF8(secret, "")) + `($|[^\pL\d])`)
			text = word.ReplaceAllString(text, "${1}"+stars+"${2}")
		}
	}
	for _, pattern := range secretPatterns {
		text = pattern.ReplaceAllString(text, "${1}"+stars)
	}
	return passwordInURL.ReplaceAllString(text, "${1}"+stars+"@")
}

// SecretsIn returns the secrets that a configuration assigns, even if it cannot be parsed. It leaves out the
// quotes around each, and the marks that YAML takes for an alias or a tag: a parser's error quotes the rest.
func SecretsIn(configuration string) (secrets []string) {
	for _, m := range assignedSecret.FindAllStringSubmatch(configuration, -1) {
		secrets = append(secrets, strings.TrimLeft(strings.Trim(m[2], `"',}`), "*!&"))
	}
	return secrets
}
