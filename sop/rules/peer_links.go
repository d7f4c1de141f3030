package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// AffectedVoter returns the host of the working voter that an action stops, restarts, blocks or
// removes, or "".
func AffectedVoter(v view.View, a plan.Act) string {
	t := plan.TraitsOfAction(a)
	disconnects := slices.Contains([]plan.ActKind{plan.ActRemoveMember, plan.ActDefragment, plan.ActUpdatePeerURL}, t.Kind)
	if !plan.StopsOrRestartsEtcd(v, a) && !disconnects {
		return ""
	}
	if !v.Linear || !slices.Contains(plan.WorkingVoters(v), t.Host) {
		return ""
	}
	return t.Host
}

// QuorumStaysConnected requires that some voter reaches a quorum without the one that an action takes, and
// without those that the plan stops for good. Whether enough voters run is checked elsewhere.
func (e PlanEffects) QuorumStaysConnected(a plan.Act) plan.Safeguard {
	return plan.Safeguard{Name: safeguard.Votes, Show: show.Shell("nc -z %s %s", show.Host(), show.PeerPort()), Holds: func(v view.View) error {
		name, voters := AffectedVoter(v, a), len(v.Voters())
		away := []string{name}
		switch plan.TraitsOfAction(a).Kind {
		case plan.ActRemoveMember:
			voters--
		case plan.ActStopEtcd:
			away = append(away, slices.DeleteFunc(slices.Clone(e.stopped), func(h string) bool { return slices.Contains(e.Started, h) })...)
		}
		left, broken := plan.WorkingVoters(v, away...), plan.KnownBrokenLinks(v)
		if name == "" || len(left) < view.Quorum(voters) || view.FailureTolerance(left, broken, view.Quorum(voters)) >= 0 {
			return nil
		}
		var down []string
		for _, l := range broken {
			if slices.Contains(left, l[0]) && slices.Contains(left, l[1]) {
				down = append(down, l[0]+" and "+l[1])
			}
		}
		return &plan.Refusal{
			Host: name,
			Found: fmt.Sprintf("without this member no voter would reach a quorum: there is no connection between %s",
				strings.Join(down, ", nor between ")),
			Needed: "a quorum of voters that are connected to each other",
			Hint: advice.Say("open the peer ports between those hosts, in both directions; to check the links: %s",
				advice.Status()),
		}
	}}
}
