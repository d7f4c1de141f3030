package scenario

import (
	"cmp"
	"fmt"
	"net"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// A parameter is the value after the = of a fault spec or of a Term, or an option of a fault.
type parameter struct {
	name string // of an option
	form valueForm
	// shown is how fault:list shows it. For a duration, a percentage, a number and a size, it is also the default.
	shown   string
	choices []string
	// optional is set for an option that may be left out. Its value is then zero.
	optional bool
}

// A valueForm says how a parameter is written.
type valueForm int

const (
	noValue valueForm = iota
	durationValue
	percentValue
	numberValue
	sizeValue
	roleValue
	addressValue
	choiceValue
	pathValue
	identifierValue
	textValue
)

func duration(standard string) parameter { return parameter{form: durationValue, shown: standard} }
func percent(standard string) parameter  { return parameter{form: percentValue, shown: standard} }
func number(standard string) parameter   { return parameter{form: numberValue, shown: standard} }
func size(standard string) parameter     { return parameter{form: sizeValue, shown: standard} }
func text(shown string) parameter        { return parameter{form: textValue, shown: shown} }
func filePath() parameter                { return parameter{form: pathValue, shown: "PATH"} }

func identifier(shown string) parameter { return parameter{form: identifierValue, shown: shown} }

var identifierSyntax = regexp.MustCompile(`^\w[\w.-]*$`)

func role() parameter {
	return parameter{form: roleValue, shown: "ROLE", choices: asStrings(fault.Roles())}
}

func choice(shown string, choices ...string) parameter {
	return parameter{form: choiceValue, shown: shown, choices: choices}
}

func required(name string, p parameter) parameter {
	p.name = name
	return p
}

func optional(name string, p parameter) parameter {
	p.name = name
	p.optional = true
	return p
}

// A faultValue is a parsed parameter.
type faultValue struct {
	duration time.Duration
	fraction float64
	number   int
	word     string
	options  map[string]faultValue // beside the value of a spec
}

func (v faultValue) role() fault.Role { return fault.Role(v.word) }

// parse reads a parameter that errors call name. An empty text stands for the default.
func (p parameter) parse(name, given string) (v faultValue, err error) {
	v.word = given
	written := cmp.Or(given, p.shown)
	isValid, wanted := true, ""
	switch p.form {
	case noValue:
		if given != "" {
			return v, fmt.Errorf("%s takes no value", name)
		}
	case roleValue, choiceValue:
		isAddress := p.form == roleValue && v.role().Check() == nil
		if !slices.Contains(p.choices, given) && !isAddress {
			return v, fmt.Errorf("write %s=%s; %s", name, p.shown, wording.Suggest(given, p.choices))
		}
	case addressValue:
		if net.ParseIP(given) == nil {
			return v, fmt.Errorf("write %s=%s, with the IP address of a host", name, p.shown)
		}
	case pathValue:
		if !isHostPath(given) {
			return v, fmt.Errorf("%s takes the absolute path of a file on the host, such as /etc/etcd/etcd.conf", name)
		}
	case identifierValue:
		if !identifierSyntax.MatchString(given) {
			return v, fmt.Errorf("write %s=%s, with letters, digits, dots and hyphens", name, p.shown)
		}
	case textValue:
	case percentValue:
		digits, hasSign := strings.CutSuffix(written, "%")
		n, err := strconv.ParseFloat(digits, 64)
		v.fraction = n / 100
		isValid, wanted = err == nil && hasSign && n > 0 && n <= 100, "a percentage above 0"
	case durationValue:
		v.duration, err = time.ParseDuration(written)
		isValid, wanted = err == nil && v.duration > 0, "a positive duration"
	case numberValue:
		v.number, err = strconv.Atoi(written)
		isValid, wanted = err == nil && v.number >= 0 && v.number <= 65535, "a whole number up to 65535"
	case sizeValue:
		v.number = parseSize(written)
		isValid, wanted = v.number > 0, "a size in KiB, MiB or GiB"
	}
	if !isValid {
		return v, fmt.Errorf("%s takes %s, such as %[1]s=%[3]s", name, wanted, p.shown)
	}
	return v, nil
}

func isHostPath(p string) bool { return path.IsAbs(p) && path.Clean(p) == p && p != "/" }

// sizeUnits are in ascending order. Each is 1024 times the one before it.
func sizeUnits() []string { return []string{"KiB", "MiB", "GiB"} }

// parseSize returns the bytes of a size such as 64KiB, or 0.
func parseSize(written string) int {
	for i, unit := range sizeUnits() {
		digits, hasUnit := strings.CutSuffix(written, unit)
		if n, err := strconv.ParseUint(digits, 10, 20); hasUnit && err == nil {
			return int(n) << (10 * (i + 1))
		}
	}
	return 0
}

func asStrings[S ~string](all []S) (words []string) {
	for _, s := range all {
		words = append(words, string(s))
	}
	return words
}
