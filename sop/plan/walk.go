package plan

import (
	"iter"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A State is what the steps of a plan have left at some point. It assumes that each of them succeeds.
type State struct {
	Voters    []string // their hosts
	Down      []string // the voters that do not count for the quorum
	Inventory []string // the hosts of the group, in its order
}

// HasQuorumWithout reports whether a majority of the voters serves while those on some hosts are away.
func (s State) HasQuorumWithout(away ...string) bool {
	serving := without(s.Voters, slices.Concat(s.Down, away)...)
	return len(serving) >= view.Quorum(len(s.Voters))
}

// Serves reports whether a host has a voter that counts for the quorum.
func (s State) Serves(name string) bool {
	return slices.Contains(s.Voters, name) && !slices.Contains(s.Down, name)
}

// A Moment is one step of a plan, with the states around it.
type Moment struct {
	Index         int // among the steps that are walked
	Step          Step
	Before, After State
}

// Walk follows some steps from the state that a View shows.
func Walk(steps []Step, v view.View) iter.Seq[Moment] {
	return func(yield func(Moment) bool) {
		state := stateIn(v)
		for i, s := range steps {
			at := Moment{Index: i, Step: s, Before: state, After: state.after(s.Act, v)}
			if !yield(at) {
				return
			}
			state = at.After
		}
	}
}

// FinalState returns what all steps of a plan leave.
func (p Plan) FinalState(v view.View) State {
	state := stateIn(v)
	for at := range Walk(p.Steps(), v) {
		state = at.After
	}
	return state
}

func stateIn(v view.View) State {
	s := State{Inventory: v.Wanted.HostNames()}
	for _, m := range v.Voters() {
		s.Voters = append(s.Voters, v.HostOf(m))
		if !v.CountsForQuorum(m) {
			s.Down = append(s.Down, v.HostOf(m))
		}
	}
	return s
}

func (s State) after(a Act, v view.View) State {
	if a == nil {
		return s
	}
	for _, effect := range a.Effects(v) {
		switch e := effect.(type) {
		case ChangesMember:
			s = s.afterMemberChange(e)
		case ChangesUnit:
			s = s.afterUnitChange(e)
		case EditsInventory:
			if e.Remove {
				s.Inventory = without(s.Inventory, e.Host)
			} else {
				s.Inventory = with(s.Inventory, e.Host)
			}
		}
	}
	return s
}

func (s State) afterMemberChange(e ChangesMember) State {
	switch e.Change {
	case BecomesVoter:
		s.Voters = with(s.Voters, e.Host)
		s.Down = without(s.Down, e.Host)
	case Leaves:
		s.Voters = without(s.Voters, e.Host)
		s.Down = without(s.Down, e.Host)
	case JoinsAsLearner, GetsPeerURL: // neither changes a vote
	}
	return s
}

func (s State) afterUnitChange(e ChangesUnit) State {
	switch {
	case !e.IsEtcd || !slices.Contains(s.Voters, e.Host):
	case e.Starts():
		s.Down = without(s.Down, e.Host)
	case e.EndsProcess():
		s.Down = with(s.Down, e.Host)
	}
	return s
}

// with and without return new lists, because the states of a walk share theirs.
func with(hosts []string, name string) []string { return textfmt.AppendNew(slices.Clone(hosts), name) }

func without(hosts []string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(hosts), func(name string) bool { return slices.Contains(names, name) })
}
