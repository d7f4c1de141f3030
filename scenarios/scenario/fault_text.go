package scenario

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// SpecOf is the reverse of FaultSpec.Parse. It fails for a fault that has no name, such as a user's own type.
// The duration of an instantaneous fault is left out.
func SpecOf(s Strike) (FaultSpec, error) {
	kind, spec, found := findSpec(s.Fault)
	if !found {
		return spec, fmt.Errorf("no fault spec can say %q", s.Fault)
	}
	spec.Text += kind.momentText(s.At)
	switch {
	case s.For > 0 && !kind.momentary:
		spec.Text += "+" + s.For.String()
	case s.Stays:
		spec.Text += "+" + untilEnd
	}
	if s.Perhaps {
		spec.Options = append(spec.Options, FaultOption{optionalOption, "true"})
	}
	return spec, nil
}

func (k faultKind) momentText(at moment.At) string {
	switch at {
	case moment.At{}:
		return ""
	case moment.Afterwards():
		return "@" + atExit
	}
	written := "@" + moment.StepName(at)
	if at.State != cmp.Or(k.at, journal.Began) {
		written += "." + string(at.State)
	}
	if at.Nth > 0 {
		written += "#" + strconv.Itoa(at.Nth)
	}
	return written
}

// findSpec returns the simplest spec that builds a fault. A fault shows its arguments only in its Source, so
// each is tried in each place of a spec, and a spec is accepted if it builds a fault with the same Source.
func findSpec(f fault.Fault) (kind faultKind, best FaultSpec, found bool) {
	source := f.Source()
	arguments := argumentsIn(source)
	for _, k := range faultKinds() {
		if constructorIn(k.example().Source()) != constructorIn(source) {
			continue
		}
		for _, c := range k.candidates(arguments) {
			v, err := k.parse(c.value, c.options)
			if err != nil || k.build(c.target, v).Source() != source {
				continue
			}
			if spec := c.spec(k); !found || spec.length() < best.length() {
				kind, best, found = k, spec, true
			}
		}
	}
	return kind, best, found
}

func (spec FaultSpec) length() int { return len(spec.Text) + len(fmt.Sprint(spec.Options)) }

func constructorIn(source string) string {
	name, _, _ := strings.Cut(source, "(")
	return name
}

// A candidate is a way to fill in a kind of fault.
type candidate struct {
	value   string
	target  fault.Role
	options []FaultOption
}

func (c candidate) spec(k faultKind) FaultSpec {
	written := k.name
	if c.value != "" {
		written += "=" + c.value
	}
	if c.target != "" {
		written += ":" + string(c.target)
	}
	return FaultSpec{Text: written, Options: c.options}
}

func (k faultKind) candidates(arguments []string) (all []candidate) {
	targets, values := []string{""}, []string{""}
	if k.hits == hitsHosts {
		targets = role().accepted(arguments)
	}
	if k.value.form != noValue {
		values = k.value.accepted(arguments)
	}
	for _, target := range targets {
		for _, value := range values {
			all = append(all, candidate{value: value, target: fault.Role(target)})
		}
	}
	for _, p := range k.options {
		without := all
		if !p.optional {
			all = nil
		}
		for _, value := range p.accepted(arguments) {
			for _, c := range without {
				c.options = append(slices.Clone(c.options), FaultOption{p.name, value})
				all = append(all, c)
			}
		}
	}
	return all
}

// accepted returns the arguments that have the form of the parameter.
func (p parameter) accepted(arguments []string) []string {
	return slices.DeleteFunc(slices.Clone(arguments), func(a string) bool {
		_, err := p.parse(p.name, a)
		return a == "" || err != nil
	})
}

const quotedSyntax = `"(?:[^"\\]|\\.)*"`

var (
	quotedText = regexp.MustCompile(quotedSyntax)
	// sourceArgument matches a list of texts, a text, a duration, a number or a constant of package fault.
	sourceArgument = regexp.MustCompile(`(\[\]string\{(?:` + quotedSyntax + `|, )*\})|(` + quotedSyntax + `)|(\d+) \* time\.(\w+)|([\d.]+)|[ (]fault\.(\w+)`)
)

// argumentsIn returns the arguments in the Source of a fault, in each way that a spec might write them.
func argumentsIn(source string) (all []string) {
	units := map[string]string{"Second": "s", "Millisecond": "ms", "Microsecond": "us", "Nanosecond": "ns"}
	constants := map[string]string{"Admin": string(fault.Admin), "Backend": "db"}
	for _, m := range sourceArgument.FindAllStringSubmatch(source, -1) {
		list, quoted, count, unit, digits, constant := m[1], m[2], m[3], m[4], m[5], m[6]
		switch {
		case list != "":
			all = append(all, command.Quoted(textsIn(list)...))
		case quoted != "":
			all = append(all, textsIn(quoted)...)
		case count != "":
			d, _ := time.ParseDuration(count + units[unit]) // 0 is accepted nowhere
			all = append(all, d.String())
		case digits != "":
			n, _ := strconv.ParseFloat(digits, 64) // likewise
			all = append(all, digits, formatSize(int(n)), fmt.Sprintf("%.6g%%", n*100))
		default:
			all = append(all, cmp.Or(constants[constant], strings.ToLower(constant)))
		}
	}
	return all
}

func textsIn(source string) (texts []string) {
	for _, quoted := range quotedText.FindAllString(source, -1) {
		plain, _ := strconv.Unquote(quoted) // Source has quoted it
		texts = append(texts, plain)
	}
	return texts
}
