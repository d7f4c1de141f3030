package command

import "github.com/etcdrill/etcdrill/sop/plan/safeguard"

// A Safeguard describes a check that can refuse a procedure.
type Safeguard struct {
	Name   string // as refusals and -waive spell it
	Topic  string // the group that the manual lists it in
	Checks string // what it does, in Markdown
	Risk   string // what waiving it risks; empty if it cannot be waived
}

// Safeguards lists every safeguard, by topic. docs/reference/safeguards.md is generated from it.
func Safeguards() []Safeguard {
	var all []Safeguard
	for _, s := range safeguard.All() {
		all = append(all, Safeguard{Name: s.Name, Topic: s.Topic, Checks: s.Checks, Risk: s.Risk})
	}
	return all
}

// Waivable returns the sorted names of the safeguards that -waive can skip.
func Waivable() []string { return safeguard.WaivableNames() }
