package safeguard

import (
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/show"
)

// A Declaration is all that the checks of one safeguard have in common.
type Declaration struct {
	Name   string
	Topic  string
	Checks string // what it does, in Markdown; it begins with a verb such as "refuses"
	Risk   string // of waiving it, in plain text; empty if it cannot be waived
	// ByHand is how an administrator makes its check. A plan.Safeguard may have another Show.
	ByHand show.Line
	// Show is a command that shows the problem, for a refusal that a Plan method returns.
	Show advice.Command
	// Lasting is set if it refuses a command for its own arguments. No repair makes the same
	// command work.
	Lasting bool
	// Reads are the costly facts that are observed for it.
	Reads []fact.Fact
	// Recalls are those that it reads only if an earlier observation has them.
	Recalls []fact.Fact
}

// All lists every built-in safeguard, by topic.
func All() (all []Declaration) {
	for _, topic := range topics {
		for _, d := range topic.safeguards {
			d.Topic = topic.name
			all = append(all, d)
		}
	}
	for _, d := range ofRunbooks {
		all = append(all, Named(d.Name))
	}
	return all
}

// Named returns the declaration of a safeguard. It is empty for one of a user's own.
func Named(name string) Declaration {
	for _, topic := range topics {
		for _, d := range topic.safeguards {
			if d.Name == name {
				d.Topic = topic.name
				return d
			}
		}
	}
	for _, d := range ofRunbooks {
		if d.Name == name {
			d.Topic = "Runbooks in Go"
			return d
		}
	}
	return Declaration{}
}

// OnHost returns the waiver of a safeguard for one host.
func OnHost(name, host string) string { return name + ":" + host }
