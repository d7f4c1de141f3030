package rules

import (
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// No action may end a quorum that serves, unless its plan declares an outage.

// An interruption is a step that takes a member out of service.
type interruption struct {
	stage, step int
	host        string
	// away are the members that the plan has out of service then, including this one.
	away []string
	// stopped are those of them that stay down until a later step starts them, if any does.
	stopped []string
	// isPredictable is set if no earlier step can have added a working voter or removed a dead one.
	isPredictable bool
}

// interruptionsOf follows the steps of a plan. It leaves out the hosts that are known to have no voter by then.
func interruptionsOf(pl plan.Plan, v view.View) (all []interruption) {
	var stopped []string
	isVoter := map[string]bool{} // only after a change of members
	isPredictable := true
	for i, stage := range pl.Stages {
		for j, s := range stage.Steps {
			t := plan.TraitsOfAction(s.Act)
			votes, hasChanged := isVoter[t.Host]
			if plan.Interrupts(v, s.Act) && (votes || (!hasChanged && mayHaveVoter(v, t.Host))) {
				if t.Kind == plan.ActStopEtcd {
					stopped = textfmt.AppendNew(stopped, t.Host)
				}
				all = append(all, interruption{
					stage:         i,
					step:          j,
					host:          t.Host,
					away:          textfmt.AppendNew(plan.InterruptedAtOnce(v, stage.Steps, j), stopped...),
					stopped:       slices.Clone(stopped),
					isPredictable: isPredictable,
				})
			}
			switch {
			case t.Kind == plan.ActPromote, t.Kind == plan.ActRemoveMember:
				isVoter[t.Host] = t.Kind == plan.ActPromote
				isPredictable = false
			case t.StartsEtcd && plan.IsEtcdUnit(v, s.Act):
				stopped = slices.DeleteFunc(stopped, func(name string) bool { return name == t.Host })
				isPredictable = false
			}
		}
	}
	return all
}

func mayHaveVoter(v view.View, name string) bool {
	m, isListed := view.MemberOnHost(v, name)
	return !v.Linear || (isListed && !m.Learner)
}

// declaresOutage reports whether a plan may end the quorum.
func declaresOutage(pl plan.Plan, v view.View) bool {
	stopsEveryVoter := func(i interruption) bool {
		keepsRunning := func(m view.Member) bool { return !slices.Contains(i.stopped, v.HostOf(m)) }
		return v.Exists() && !slices.ContainsFunc(v.Voters(), keepsRunning)
	}
	if pl.ForbidsOutage() {
		return false
	}
	return pl.NoCluster || slices.ContainsFunc(interruptionsOf(pl, v), stopsEveryVoter)
}

// IsOutage reports whether the cluster does not serve, or a plan is meant to end that.
func IsOutage(pl plan.Plan, v view.View) bool {
	return !v.Linear || (declaresOutage(pl, v) && plan.EndsQuorum(pl.Steps(), v))
}

// withQuorumRule gives each step that interrupts or removes a voter the safeguard votes.
func withQuorumRule(pl plan.Plan, v view.View) plan.Plan {
	pl.Stages = slices.Clone(pl.Stages)
	for i := range pl.Stages {
		steps := slices.Clone(pl.Stages[i].Steps)
		for j, s := range steps {
			if removal, _ := plan.EffectOf[plan.ChangesMember](s.Act, v); removal.Change == plan.Leaves {
				steps[j].Needs = withVotes(s.Needs, guard.CanRemove(removal.ID))
			}
		}
		pl.Stages[i].Steps = steps
	}
	isDeclared := declaresOutage(pl, v)
	e := EffectsOf(pl)
	for _, i := range interruptionsOf(pl, v) {
		s := &pl.Stages[i.stage].Steps[i.step]
		isPending := s.Until(v) != nil
		restarts := slices.Contains(e.Started, i.host)
		returns := restarts || plan.KindOf(s.Act) == plan.ActDefragment
		keepsItsSize := !pl.NoCluster && len(e.promoted) == 0
		if isPending && restarts && keepsItsSize {
			plan.Warn(&pl, v, smallClusterWarnings(v)...)
		}
		if isDeclared {
			continue
		}
		need := guard.KeepsQuorum(i.away...)
		if returns && len(i.away) == 1 {
			need = guard.CanRestart(i.host)
		}
		s.Needs = withVotes(s.Needs, need)
		if isPending && i.isPredictable && need.Holds(v) != nil {
			pl.Needs = append(slices.Clip(pl.Needs), need)
		}
	}
	return pl
}

// withVotes puts that safeguard before the first that can be waived, since no waiver helps against it.
func withVotes(needs []plan.Safeguard, votes plan.Safeguard) []plan.Safeguard {
	at := slices.IndexFunc(needs, func(s plan.Safeguard) bool { return s.Risk != "" })
	if at < 0 {
		at = len(needs)
	}
	return slices.Insert(slices.Clone(needs), at, votes)
}

func smallClusterWarnings(v view.View) []advice.Note {
	if v.Votes().Restart() != view.NoSpare {
		return nil
	}
	voters := textfmt.Pluralize(v.Votes().Voters, "voter")
	return advice.NewNotes("with " + voters + ", the cluster accepts no writes while a member restarts")
}
