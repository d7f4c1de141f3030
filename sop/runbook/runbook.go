package runbook

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/target"
)

// New returns the command with this name, for cli.Register. The summary completes a sentence that begins
// with the name, for the help. The function lists the steps.
func New(name, summary string, list func(r *Runbook)) sop.Target {
	book := &definition{list: list, target: sop.Target{Name: name, Summary: summary}}
	book.declare()
	declared := book.target
	declared.Build = book.build
	declared.Runbook = &target.Runbook{Calls: book.calls, Mistake: book.mistake}
	return declared
}

// A Runbook is the list that your function fills. Its methods declare arguments, ask questions and add steps.
// A host is always a name in the inventory.
type Runbook struct {
	book    *definition
	call    target.Call
	sample  *sample  // set while the definition is declared
	answers *answers // set otherwise

	steps, finalSteps []*Step
	requirements      []*requirement
	outputs           []*Output
	prefixes          []string // of the keys that a twin needs
	stopped           *Step    // the stop of the WhileStopped that is being listed
	isFinal           bool     // a Finally is being listed
	mistakes          []error
}

// Arg declares a required argument, and returns its value. The name is in capitals, such as CLUSTER. The
// arguments are typed in the order of these calls. Declare arguments and options outside of any condition.
func (r *Runbook) Arg(name, help string) string {
	declared := &r.book.target
	if r.sample != nil {
		if !slices.Contains(declared.Args, name) {
			declared.Args = append(declared.Args, name)
			declared.ArgHelp = append(declared.ArgHelp, help)
		}
		return name
	}
	at := slices.Index(declared.Args, name)
	if at < 0 {
		r.abort(r.mistakeHere("argument %s is declared under a condition: declare it first", name))
	}
	return r.call.Args[at]
}

// Option declares the option -name=VALUE, and returns its value, or fallback if it was not given.
func (r *Runbook) Option(name, fallback, help string) string {
	if fallback != "" {
		help += " (" + fallback + ")"
	}
	value := r.option(sop.TargetOption{Name: name, Help: help})
	if r.sample != nil && r.sample.isYes {
		return cmp.Or(fallback, name)
	}
	return cmp.Or(value, fallback)
}

// Switch declares the option -name, and reports whether it was given.
func (r *Runbook) Switch(name, help string) bool {
	value := r.option(sop.TargetOption{Name: name, Help: help, IsSwitch: true})
	if r.sample != nil {
		return r.sample.isYes
	}
	return value == "true"
}

func (r *Runbook) option(o sop.TargetOption) string {
	declared := &r.book.target
	switch {
	case slices.Contains(declared.Options, o):
	case r.sample != nil:
		declared.Options = append(declared.Options, o)
	default:
		r.abort(r.mistakeHere("option -%s is declared under a condition: declare it first", o.Name))
	}
	return r.call.Options[o.Name]
}

// Reject ends the command with status 2 and this message, before any change. Use it for an invalid argument.
// Do not return after it: it is ignored while the arguments are made up, and otherwise does not return.
func (r *Runbook) Reject(format string, args ...any) {
	if r.sample == nil {
		r.abort(usageError{r.book.target.Name + ": " + fmt.Sprintf(format, args...)})
	}
}
