package rules

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// No action stops, restarts or empties an etcd that may be somebody else's (view.RunsUnknownEtcd) without
// the user's consent. That is the confirmation code if the plan discards data, or else a waiver of own-data.

// endsEtcd reports whether an action takes the process or the data of the etcd on its host.
func endsEtcd(v view.View, a plan.Act) bool {
	return plan.StopsOrRestartsEtcd(v, a) || discardsData(v, plan.TraitsOfAction(a))
}

// clearanceFor returns the hosts on which the open steps of a plan may end etcd without another check.
// A member that the plan removes is no longer listed when it is stopped.
func clearanceFor(p plan.Plan, v view.View, open []plan.Step) plan.Clearance {
	var c plan.Clearance
	for _, name := range hostsEndedBy(v, p.Steps()) {
		if view.IsMembersHost(v, name) {
			c.Members = append(c.Members, name)
		}
	}
	emptied := EmptiedBy(v, open)
	for _, name := range hostsEndedBy(v, open) {
		asksForCode := p.Consent != nil || slices.Contains(emptied, name)
		if asksForCode && lacksWaiver(v, noUnknownEtcd(name)) {
			c.Confirmed = append(c.Confirmed, name)
		}
	}
	return c
}

func hostsEndedBy(v view.View, steps []plan.Step) (names []string) {
	for _, s := range steps {
		if endsEtcd(v, s.Act) {
			names = append(names, plan.HostOfAct(s.Act))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func lacksWaiver(v view.View, s plan.Safeguard) bool {
	return plan.UnwaivedError(s, s.Holds(v), v.WaivedSafeguards) != nil
}

// noUnknownEtcd requires that a host without a member runs no etcd that may be in use.
func noUnknownEtcd(name string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.OwnData,
		Show: show.OnHost("systemctl status %s; ss -tnap", show.Unit()),
		Holds: func(v view.View) error {
			if !view.RunsUnknownEtcd(v, name) {
				return nil
			}
			return &plan.Refusal{
				Host:   name,
				Found:  DescribeUnknownEtcd(v, name),
				Needed: "a member of this cluster, or an etcd that is proven to be unused",
				Hint:   advice.Say("check who uses that etcd; if nobody needs it, add -waive=own-data"),
			}
		},
	})
}

// DescribeUnknownEtcd says why the etcd on a host may be somebody else's.
func DescribeUnknownEtcd(v view.View, name string) string {
	found := fmt.Sprintf("the etcd on %s is not a member of this cluster, and may have clients and keys of its own", name)
	if l := view.ReportOn(v, name); l.Answers() {
		return fmt.Sprintf("%s: it answers with revision %d", found, l.Revision)
	}
	return found + ": it runs, but does not answer the admin host"
}
