package rules

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ClientsAccepted is the safeguard in whose name a run stops when a change locks a client out.
func ClientsAccepted() plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: safeguard.ClientsAccepted})
}

// No plan may take away the only member that a client uses. A restart does not count: it takes seconds,
// and clients connect again. Nor does a member that has failed, because its clients have nothing to lose.

// A departure is a step that takes a healthy voter from its clients, for good or for an unknown time.
type departure struct {
	stage, step int
	need        plan.Safeguard
}

// withClientsKept gives each departure the safeguard stale-clients, and checks it before the first change too.
func withClientsKept(pl plan.Plan, v view.View) plan.Plan {
	pl.Stages = slices.Clone(pl.Stages)
	for _, d := range DeparturesOf(pl, v) {
		steps := slices.Clone(pl.Stages[d.stage].Steps)
		steps[d.step].Needs = append(slices.Clip(steps[d.step].Needs), d.need)
		pl.Stages[d.stage].Steps = steps
		if d.need.Holds(v) != nil {
			pl.Needs = append(slices.Clip(pl.Needs), d.need)
		}
	}
	return pl
}

// DeparturesOf returns the voters that a plan removes or leaves stopped.
func DeparturesOf(pl plan.Plan, v view.View) []departure {
	if pl.NoCluster || declaresOutage(pl, v) {
		return nil
	}
	return slices.Concat(removalsOfVoters(pl, v), lastingStops(pl, v))
}

// removalsOfVoters leaves out the steps that check the clients themselves. Those of a migration wait until the
// new members are there.
func removalsOfVoters(pl plan.Plan, v view.View) (all []departure) {
	checksClients := func(need plan.Safeguard) bool { return need.Name == safeguard.StaleClients }
	for i, stage := range pl.Stages {
		for j, s := range stage.Steps {
			m, removes := VoterRemovedBy(v, s.Act)
			if removes && isHealthyVoter(v, v.HostOf(m)) && !slices.ContainsFunc(s.Needs, checksClients) {
				all = append(all, departure{stage: i, step: j, need: step.ClientsOutliveRemoval(v, v.HostOf(m))})
			}
		}
	}
	return all
}

// lastingStops includes those of members that are down already, so that the digest stays when a run continues.
func lastingStops(pl plan.Plan, v view.View) (all []departure) {
	for _, i := range interruptionsOf(pl, v) {
		if !staysDown(pl, i) {
			continue
		}
		need := step.ClientsOutliveStop(v, i.host, i.away)
		holds := need.Holds
		need.Holds = func(v view.View) error {
			if !isHealthyVoter(v, i.host) {
				return nil
			}
			return holds(v)
		}
		all = append(all, departure{stage: i.stage, step: i.step, need: need})
	}
	return all
}

// staysDown reports whether an interruption lasts beyond the run, or as long as a command of the user.
func staysDown(pl plan.Plan, i interruption) bool {
	own := plan.TraitsOfAction(pl.Stages[i.stage].Steps[i.step].Act)
	if own.Kind != plan.ActStopEtcd {
		return own.IsOpaque
	}
	later := slices.Clone(pl.Stages[i.stage].Steps[i.step+1:])
	for _, stage := range pl.Stages[i.stage+1:] {
		later = append(later, stage.Steps...)
	}
	for _, s := range later {
		switch t := plan.TraitsOfAction(s.Act); {
		case t.IsOpaque:
			return true
		case t.StartsEtcd && t.Host == i.host:
			return false
		}
	}
	return true
}

// isHealthyVoter reports whether the member on a host serves its clients, and with the right data.
func isHealthyVoter(v view.View, name string) bool {
	m, isListed := v.At(name)
	if !isListed || m.Learner || !v.Alive(m) || v.LookOf(m.ID).Leader == 0 {
		return false
	}
	isCorrupt := func(a view.Alarm) bool { return a.Kind == "CORRUPT" && a.Member == m.ID }
	return view.DivergenceEvidence(v, name) == nil && !slices.ContainsFunc(view.ActiveAlarms(v), isCorrupt)
}

// VoterRemovedBy returns the voter that an action removes, if it is still listed.
func VoterRemovedBy(v view.View, a plan.Act) (view.Member, bool) {
	e, _ := plan.EffectOf[plan.ChangesMember](a, v)
	m, listed := v.ByID(e.ID)
	return m, e.Change == plan.Leaves && listed && !m.Learner
}
