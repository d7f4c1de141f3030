package search

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A Moment is a point of the run without faults at which a fault can start.
type Moment struct {
	Step   string // as in a fault spec; empty is before the start
	Nth    int    // counts the moments of that step, from 1
	Voters int    // the number of voters at that time
	// Changes is set if the cluster changes at this moment, or has just changed.
	Changes bool
	// StopsMember is set for a script's call during which a member stopped.
	StopsMember bool
	// AfterLastCall is set for an event after which a script makes no call. It may have ended by then.
	AfterLastCall bool
	Host          Host
	Reply         bool // the step makes a request whose reply can be lost
	// Slow is set for the moments of a playbook, which needs seconds from one action to the next.
	Slow bool
	// Repeats names the earlier moment that this one repeats in a loop over hosts, if there is one.
	Repeats string
}

// A Host says what is known about the host of a moment.
type Host int

// The hosts of moments.
const (
	NoHost  Host = iota
	AnyHost      // it may run no member
	Voter
	Learner
)

// String returns the moment as a fault spec has it after the @.
func (m Moment) String() string {
	if m.Nth > 1 {
		return fmt.Sprintf("%s#%d", m.Step, m.Nth)
	}
	return m.Step
}

// likelihood ranks moments. It has no unit.
func (m Moment) likelihood() float64 {
	switch {
	case m.Step == "":
		return 1.4 // every command could have seen such a fault
	case m.StopsMember:
		return 1.2
	case m.Changes:
		return 1 / (0.8 + 0.2*float64(m.Nth))
	}
	return 0.3 / float64(m.Nth)
}

// A Kind is a fault with its target.
type Kind struct {
	Name, Target string // as in a fault spec; Name includes the value

	likelihood float64 // ranks the kinds
	lasts      bool
	stops      bool // it takes the vote of its target away
}

// The names of faults and targets that the plan treats specially.
const (
	KillOperator = "kill-operator"
	loseReply    = "lose-reply"
	unreachable  = "unreachable"
	target       = "target"
)

// duration is that of lasting faults. It outlasts an election and etcd's health interval.
func (m Moment) duration() string {
	if m.Slow {
		return "20s"
	}
	return "8s"
}

// Kinds returns the faults that a cluster recovers from by itself. A search tries them in turn,
// and a swarm draws from them. A script most often overlooks a member that it does not work
// on, so those are the likeliest. etcd refuses changes while a member has crashed, but not in the
// first seconds of a pause.
func Kinds() []Kind {
	stopping := func(name, target string, likelihood float64) Kind { return Kind{name, target, likelihood, true, true} }
	return []Kind{
		stopping("crash", "bystander", 0.85),
		stopping("pause", "bystander", 1),
		stopping("pause", target, 0.7),
		stopping("crash", "leader", 0.6),
		{Name: KillOperator, likelihood: 0.55},
		stopping("isolate", "leader", 0.5),
		stopping("crash", target, 0.45),
		{Name: loseReply, likelihood: 0.4},
		stopping("isolate", "bystander", 0.35),
		{Name: unreachable, Target: target, likelihood: 0.3, lasts: true},
		stopping("pause", "leader", 0.25),
		{Name: "kill", Target: "leader", likelihood: 0.2, stops: true},
		stopping("cut=follower", "leader", 0.15),
		{Name: unreachable, Target: "leader", likelihood: 0.12, lasts: true},
		{Name: "loss=5%", Target: "voters", likelihood: 0.1, lasts: true},
		{Name: "delay=30ms", Target: "leader", likelihood: 0.08, lasts: true},
	}
}

// FitsAnyStep reports whether the fault needs nothing of its step, and lets the command go on.
func (k Kind) FitsAnyStep() bool { return k.Target != target && k.Name != KillOperator }

// String returns the start of a fault spec.
func (k Kind) String() string { return strings.TrimSuffix(k.Name+":"+k.Target, ":") }

// A Fault is a kind of fault at a moment.
type Fault struct {
	Kind   Kind
	Moment Moment
}

// String returns the fault spec.
func (f Fault) String() string {
	spec := f.Kind.String()
	if f.Moment.Step != "" {
		spec += "@" + f.Moment.String()
	}
	if f.Kind.lasts {
		spec += "+" + f.Moment.duration()
	}
	return spec
}

// possible reports whether the moment has what the fault needs.
func (f Fault) possible() bool {
	switch k, m := f.Kind, f.Moment; {
	case m.AfterLastCall && (k.Name == KillOperator || k.Name == unreachable):
		return false
	case k.Name == KillOperator:
		return m.Step != ""
	case k.Name == loseReply:
		return m.Reply
	case k.Name == unreachable && k.Target == target:
		return m.Host != NoHost
	case k.Target == target:
		return m.Host == Voter || m.Host == Learner
	}
	return true
}

// stopsVoter reports whether the fault takes a vote away.
func (f Fault) stopsVoter() bool {
	return f.Kind.stops && (f.Kind.Target != target || f.Moment.Host != Learner)
}

// A Trial is the faults of one run.
type Trial []Fault

// Specs returns the fault specs.
func (t Trial) Specs() []string { return textfmt.Strings(t) }

// String returns the fault specs, separated by commas.
func (t Trial) String() string { return strings.Join(t.Specs(), ",") }

// survivable reports whether the cluster alone would keep its quorum, even if the faults overlap.
func (t Trial) survivable() bool {
	stopping := slices.DeleteFunc(slices.Clone(t), func(f Fault) bool { return !f.stopsVoter() })
	return !slices.ContainsFunc(stopping, func(f Fault) bool { return len(stopping) > (f.Moment.Voters-1)/2 })
}

// pairedFaults is how many of the first single faults are combined into pairs.
const pairedFaults = 24

// Plan returns the trials for the moments of a run: single faults, then pairs, each sorted by
// inOrder. The seed varies the order of trials that are about equally likely.
func Plan(moments []Moment, kinds []Kind, seed int64) []Trial {
	var singles, pairs []Trial
	for _, m := range moments {
		for _, k := range kinds {
			if t := (Trial{{k, m}}); t[0].possible() && t.survivable() {
				singles = append(singles, t)
			}
		}
	}
	singles = inOrder(singles, seed)
	for i, first := range singles[:min(len(singles), pairedFaults)] {
		for _, second := range singles[:i] {
			t := Trial{first[0], second[0]}
			if slices.Index(moments, t[1].Moment) < slices.Index(moments, t[0].Moment) {
				slices.Reverse(t)
			}
			if t[0].Kind.Name != KillOperator && t.survivable() { // nothing follows a kill
				pairs = append(pairs, t)
			}
		}
	}
	return append(singles, inOrder(pairs, seed)...)
}

// Hash depends on the fault specs alone. So shards agree on it, even if their runs without
// faults had different moments.
func (t Trial) Hash() uint64 {
	sum := sha256.Sum256([]byte(t.String()))
	return binary.BigEndian.Uint64(sum[:])
}
