package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ClusterRemains reports whether a quorum of durable voters is left without the data on some hosts.
func (e PlanEffects) ClusterRemains(v view.View, without ...string) bool {
	if !v.Exists() {
		return false
	}
	voters, durable := e.votersAfter(v), slices.Concat(view.DurableVoters(v), e.promoted)
	left := 0
	for _, h := range voters {
		hasData := slices.Contains(durable, h) || isOnlyOutOfSight(v, h)
		if hasData && !slices.Contains(without, h) {
			left++
		}
	}
	return left >= view.Quorum(len(voters))
}

// votersAfter returns the hosts that have a voter after the plan.
func (e PlanEffects) votersAfter(v view.View) []string {
	voters := slices.Clone(e.promoted)
	for _, m := range v.Voters() {
		if h := v.HostOf(m); !slices.Contains(e.Removed, h) && !slices.Contains(voters, h) {
			voters = append(voters, h)
		}
	}
	return voters
}

// isOnlyOutOfSight reports whether a voter that only the admin host cannot reach may be part of a confirmed quorum.
func isOnlyOutOfSight(v view.View, name string) bool {
	return v.Linear && guard.IsReachableFromPeers(v, name) && !view.ReportOn(v, name).Answers()
}

// extendConsent adds to a plan's consent, which may be nil, the unknown etcd that its open steps stop, and
// the copies that they discard and that the remaining cluster does not replace.
func (e PlanEffects) extendConsent(v view.View, given *plan.Consent, open []plan.Step) *plan.Consent {
	var lines []string
	for _, h := range e.clearance.Confirmed {
		lines = append(lines, "UNKNOWN ETCD: "+DescribeUnknownEtcd(v, h)+"; it will be stopped")
	}
	d := discard{emptied: EmptiedBy(v, open), isConfirmed: given != nil}
	for _, t := range discardsIn(v, open) {
		if t.Kind == plan.ActSetAside {
			continue
		}
		d.deletes = true
		if len(v.HostOrZero(t.Host).Facts.Dirs[t.DiscardedPath].Aside) > 0 {
			lines = append(lines, "the data that was set aside on "+t.Host+
				" is deleted too; it may be the last copy of an earlier cluster")
		}
	}
	lines = append(lines, e.lastCopies(v, d)...)
	if len(lines) == 0 {
		return given
	}
	c := d.consent(v)
	if given != nil {
		c = *given
	}
	c.Show(lines...)
	return &c
}

// A discard is what a plan does to the data on some hosts.
type discard struct {
	emptied     []string
	deletes     bool // otherwise it is set aside
	isConfirmed bool // the procedure asks for consent by itself
}

func (d discard) consent(v view.View) plan.Consent {
	c := plan.Consent{
		Verb:  "set aside",
		Code:  plan.ConsentFor(v, "", strings.Join(d.emptied, ",")).Code,
		Shown: advice.NewNotes("inventory: " + v.Inventory.Path),
	}
	if d.deletes {
		c.Verb = "delete"
	}
	return c
}

// lastCopies describes the discarded copies that may have writes which are nowhere else.
func (e PlanEffects) lastCopies(v view.View, d discard) (lines []string) {
	var sole []string
	for _, h := range d.emptied {
		rival, missing := view.RivalEvidenceOn(v, h), view.MissingWrites(v, h)
		switch {
		case isKnownToBeEmpty(v, h):
		case rival != "":
			lines = append(lines, fmt.Sprintf("LAST COPY: %s may have writes that the cluster lacks: %s", h, rival))
		case missing != "":
			lines = append(lines, "LAST COPY: this loses "+missing)
		case e.leavesNoClusterWith(v, d, h) && !d.isCovered(v, h):
			sole = append(sole, h)
		}
	}
	if len(sole) > 0 {
		lines = append(lines, fmt.Sprintf("LAST COPY: no cluster remains that has the data on %s; %s",
			strings.Join(sole, ", "), e.describeBackup(v)))
	}
	return lines
}

func isKnownToBeEmpty(v view.View, name string) bool {
	_, exists := view.CopyOn(v, name)
	return !exists && view.CheckReadableOn(v, name, view.DataDirs(v.Spec(name))...) == nil
}

// leavesNoClusterWith reports whether no cluster has a host's data after the plan. Another cluster's data
// counts only if it is deleted.
func (e PlanEffects) leavesNoClusterWith(v view.View, d discard, name string) bool {
	c, exists := view.CopyOn(v, name)
	isForeign := exists && c.Cluster != v.ClusterID()
	deletesForeign := d.deletes && isForeign
	return deletesForeign || !e.ClusterRemains(v, d.emptied...)
}

// isCovered reports whether the procedure's own consent is enough, because a host's data can be moved back.
func (d discard) isCovered(v view.View, name string) bool {
	canBeMovedBack := !d.deletes && view.DataLossAtRestart(v, name) == ""
	return d.isConfirmed && canBeMovedBack
}

// discardsIn returns the actions of some steps that discard a copy, one for each host and kind.
func discardsIn(v view.View, steps []plan.Step) (all []plan.ActionTraits) {
	for _, s := range steps {
		t := plan.TraitsOfAction(s.Act)
		movesUnusedCluster := t.Kind == plan.ActSetAside && view.HoldsOnlyUnusedCluster(v, t.Host, t.DiscardedPath)
		if !discardsData(v, t) || movesUnusedCluster {
			continue
		}
		if !slices.ContainsFunc(all, func(o plan.ActionTraits) bool { return o.Host == t.Host && o.Kind == t.Kind }) {
			all = append(all, t)
		}
	}
	return all
}

// EmptiedBy returns the hosts whose copies some steps discard.
func EmptiedBy(v view.View, steps []plan.Step) (names []string) {
	for _, t := range discardsIn(v, steps) {
		if !slices.Contains(names, t.Host) {
			names = append(names, t.Host)
		}
	}
	return names
}

// discardsData reports whether an action deletes files of a member's data, or sets them aside.
func discardsData(v view.View, t plan.ActionTraits) bool {
	if t.DiscardedPath == "" {
		return false
	}
	return slices.ContainsFunc(view.DataDirs(v.Spec(t.Host)), func(dir string) bool {
		return view.IsWithin(dir, t.DiscardedPath) || view.IsWithin(t.DiscardedPath, dir)
	})
}

// describeBackup says which snapshot is left after the plan.
func (e PlanEffects) describeBackup(v view.View) string {
	switch s := v.Admin.Snapshot; {
	case e.backsUp:
		return "only a snapshot on the admin host is kept"
	case s != nil:
		return fmt.Sprintf("the newest snapshot is of cluster %s at revision %d", view.ID(s.ClusterID), s.Revision)
	}
	return "no snapshot is known"
}
