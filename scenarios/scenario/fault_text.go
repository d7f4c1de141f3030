package scenario

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A NamedFault is a fault as data: a row of faultGroups, with its values as a user writes them.
type NamedFault struct {
	Kind, Value string
	Target      fault.Role // empty for the default
	Options     []FaultOption
}

// Strike builds the fault, for the moment before the procedure. It panics for a name or a value that is invalid,
// so it is for those in our own code.
func (n NamedFault) Strike() Strike {
	kind, _, found := faultNamed(n.Kind)
	v, err := kind.parse(n.Value, n.Options)
	if !found || err != nil {
		panic(fmt.Sprintf("invalid fault %+v: %v", n, err))
	}
	return Strike{Fault: kind.build(cmp.Or(n.Target, fault.Leader), v), Named: n}
}

// At is Strike for a moment.
func (n NamedFault) At(at moment.At) Strike {
	s := n.Strike()
	s.At = at
	return s
}

// Lasting is At for a fault that stays while the commands of the Ending run.
func (n NamedFault) Lasting(at moment.At) Strike {
	s := n.At(at)
	s.Stays = true
	return s
}

// hasValueWith reports whether the value or an option contains a text.
func (n NamedFault) hasValueWith(text string) bool {
	inOption := func(o FaultOption) bool { return strings.Contains(o.Value, text) }
	return strings.Contains(n.Value, text) || slices.ContainsFunc(n.Options, inOption)
}

func (n NamedFault) text() string {
	written := n.Kind
	if n.Value != "" {
		written += "=" + n.Value
	}
	if n.Target != "" {
		written += ":" + string(n.Target)
	}
	return written
}

// SpecOf is the reverse of FaultSpec.Parse. It fails for a fault that was built in Go.
// The duration of an instantaneous fault is left out.
func SpecOf(s Strike) (FaultSpec, error) {
	kind, _, found := faultNamed(s.Named.Kind)
	if !found {
		return FaultSpec{}, fmt.Errorf("the fault %q is not from a fault spec", s.Fault)
	}
	spec := FaultSpec{Text: s.Named.text(), Options: slices.Clone(s.Named.Options)}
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
