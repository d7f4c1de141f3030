package engine

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// PlanEffects is what a whole plan does to the copies.
type PlanEffects struct {
	createsCluster, backsUp, confirmed, noCluster bool
	started, stopped, promoted, removed           []string // hosts
	clearance                                     plan.Clearance
}

// replacesCluster reports whether the plan gives up the serving cluster, so that its quorum does not matter.
func (e PlanEffects) replacesCluster() bool { return e.createsCluster || e.confirmed && e.noCluster }

func effectsOf(p plan.Plan) PlanEffects {
	e := PlanEffects{confirmed: p.Consent != nil, noCluster: p.NoCluster, clearance: *plan.ClearanceOf(&p)}
	for _, s := range p.Steps() {
		t := plan.TraitsOfAction(s.Act)
		e.createsCluster, e.backsUp = e.createsCluster || t.FoundsCluster, e.backsUp || t.Kind == plan.ActSaveSnapshot
		switch {
		case t.StartsEtcd:
			e.started = append(e.started, t.Host)
		case t.Kind == plan.ActStopEtcd:
			e.stopped = append(e.stopped, t.Host)
		case t.Kind == plan.ActPromote:
			e.promoted = append(e.promoted, t.Host)
		case t.Kind == plan.ActRemoveMember:
			e.removed = append(e.removed, t.Host)
		}
	}
	return e
}

// applyDataRules applies the rules to a plan.
func applyDataRules(p plan.Plan, v view.View) plan.Plan {
	open := plan.PendingSteps(p, v)
	*plan.ClearanceOf(&p) = clearanceFor(p, v, open)
	e := effectsOf(p)
	reconfigured := map[string]bool{} // where these hosts look for their data is checked at the start itself
	for _, s := range open {
		name, t := plan.HostOfAct(s.Act), plan.TraitsOfAction(s.Act)
		reconfigured[name] = reconfigured[name] || s.ID == plan.StepWriteConfig && UnusedWALDir(v, view.MemberStateOn(v, name)) != ""
		if (t.Kind == plan.ActStopEtcd || t.Kind == plan.ActRestartEtcd) && !e.confirmed && !slices.Contains(e.removed, name) {
			p.Warnings = slices.Concat(p.Warnings, observe.RestartWarnings(v, name))
		}
		isDeparting := view.AdminExtrasOf(&v.Admin).DepartingHosts[name] != ""
		if discardsData(v, t) && !isDeparting && view.MemberStateOn(v, name).Data == view.DataRemoved {
			if loss := UnconfirmedLoss(v); loss != "" {
				plan.WarnOfLoss(&p, name, loss)
			}
		}
		for _, need := range e.safeguardsFor(v, s.Act) {
			if need.Holds(v) != nil && !(reconfigured[name] && need.Name == guard.HasMemberData(name).Name) {
				p.Needs = append(slices.Clip(p.Needs), need)
			}
		}
	}
	if len(open) > 0 && !e.confirmed {
		for _, r := range view.RivalCopies(v) {
			warning := fmt.Sprintf("the hosts do not have the same data: %s; to compare the copies:%s",
				r.Evidence,
				plan.CommandLine(v, advice.Status()))
			p.Warnings = append(slices.Clip(p.Warnings), warning)
		}
	}
	for _, name := range emptiedBy(v, open) {
		if unchecked := view.WritesCheckOf(v, name).Unchecked; unchecked != "" {
			p.Warnings = append(slices.Clip(p.Warnings), unchecked)
		}
	}
	if plan.RuleApplies(plan.RuleKeepCopies, v) {
		p.Consent = e.extendConsent(v, p.Consent, open)
	}
	return p
}

// checkDataRules checks the rules immediately before an action.
func (r *run) checkDataRules(ctx context.Context, v view.View, a plan.Act) error {
	e := effectsOf(r.plan)
	e.removed = nil // a member that is still listed now counts
	if !e.replacesCluster() && affectedVoter(v, a) != "" {
		// A member that has just restarted needs a moment to connect. The guard reports the rest.
		_ = r.retry(ctx, func() (final bool, err error) {
			v = probeLinks(ctx, r.Site, v)
			return false, e.quorumStaysConnected(a).Holds(v)
		}, r.reportRetry)
	}
	_, err := r.checkSafeguards(ctx, e.safeguardsFor(v, a), v, plan.HostOfAct(a))
	return err
}

// safeguardsFor returns the safeguards of one action.
func (e PlanEffects) safeguardsFor(v view.View, a plan.Act) (needs []plan.Safeguard) {
	t := plan.TraitsOfAction(a)
	if endsEtcd(v, a) && !e.clearance.Covers(t.Host) {
		needs = append(needs, noUnknownEtcd(t.Host))
	}
	if on, ok := a.(plan.On); ok && guard.IsEtcdUnit(v, on) && plan.RuleApplies(plan.RuleKeepCopies, v) {
		switch {
		case t.StartsEtcd && !e.createsCluster && !slices.Contains(e.promoted, t.Host):
			needs = append(needs, startsWithItsData(t.Host), e.notOverwritten(t.Host))
		case t.Kind == plan.ActStopEtcd && !e.confirmed:
			needs = append(needs, e.survivesStop(t.Host))
		}
	}
	if stopsOrRestartsEtcd(v, a) && !slices.Contains(e.removed, t.Host) { // a removed member exits by itself
		needs = append(needs, guard.RunsInUnit(t.Host))
	}
	if (t.FoundsCluster || t.Kind == plan.ActRemoveFromInventory && e.noCluster) && plan.RuleApplies(plan.RuleOneCluster, v) {
		needs = append(needs, NoSecondCluster())
	}
	if !e.replacesCluster() && affectedVoter(v, a) != "" && (t.Kind != plan.ActStopEtcd || !slices.Contains(e.removed, t.Host)) {
		needs = append(needs, e.quorumStaysConnected(a))
	}
	if t.IsDataSource && plan.RuleApplies(plan.RuleAgreedSource, v) {
		needs = append(needs, e.sourceAgrees(a))
	}
	return needs
}

// --- rule 1 ---

// ClusterRemains reports whether a quorum of durable voters is left without the data on some hosts.
func (e PlanEffects) ClusterRemains(v view.View, without ...string) bool {
	voters, durable := slices.Clone(e.promoted), slices.Concat(view.DurableVoters(v), e.promoted)
	for _, m := range v.Voters() {
		if h := v.HostOf(m); !slices.Contains(e.removed, h) && !slices.Contains(voters, h) {
			voters = append(voters, h)
		}
	}
	left := slices.DeleteFunc(slices.Clone(voters), func(h string) bool {
		// With a confirmed quorum, a voter that only the admin host cannot reach may be part of it.
		isOnlyOutOfSight := v.Linear && guard.IsReachableFromPeers(v, h) && !view.ReportOn(v, h).Answers()
		hasData := slices.Contains(durable, h) || isOnlyOutOfSight
		return slices.Contains(without, h) || !hasData
	})
	return v.Exists() && len(left) >= view.Quorum(len(voters))
}

// extendConsent adds to a plan's consent, which may be nil, the copies that its open steps discard and
// that the remaining cluster does not replace.
func (e PlanEffects) extendConsent(v view.View, given *plan.Consent, open []plan.Step) *plan.Consent {
	var lines, sole []string
	for _, h := range e.clearance.Confirmed {
		lines = append(lines, "UNKNOWN ETCD: "+describeUnknownEtcd(v, h)+"; it will be stopped")
	}
	emptied, deletes := emptiedBy(v, open), false
	for _, t := range discardsIn(v, open) {
		deletes = deletes || t.Kind != plan.ActSetAside
		if t.Kind != plan.ActSetAside && len(view.HostOrZero(v, t.Host).Facts.Dirs[t.DiscardedPath].Aside) > 0 {
			lines = append(lines, "the data that was set aside on "+t.Host+
				" is deleted too; it may be the last copy of an earlier cluster")
		}
	}
	for _, h := range emptied {
		c, exists := view.CopyOn(v, h)
		switch why := view.RivalEvidenceOn(v, h); {
		case !exists && view.CheckReadableOn(v, h, view.DataDirs(v.Spec(h))...) == nil:
		case why != "":
			lines = append(lines, fmt.Sprintf("LAST COPY: %s may have writes that the cluster lacks: %s", h, why))
		case view.MissingWrites(v, h) != "":
			lines = append(lines, "LAST COPY: this loses "+view.MissingWrites(v, h))
		case !e.ClusterRemains(v, emptied...), deletes && exists && c.Cluster != v.ClusterID():
			if deletes || given == nil || view.DataLossAtRestart(v, h) != "" { // other data that is set aside can be moved back
				sole = append(sole, h)
			}
		}
	}
	if len(sole) > 0 {
		lines = append(lines, fmt.Sprintf("LAST COPY: no cluster remains that has the data on %s; %s",
			strings.Join(sole, ", "), e.describeBackup(v)))
	}
	if len(lines) == 0 {
		return given
	}
	c := plan.Consent{
		Verb:  "set aside",
		Code:  plan.ConsentFor(v, "", strings.Join(emptied, ",")).Code,
		Shown: []string{"inventory: " + v.Inventory.Path},
	}
	if given != nil {
		c = *given
	} else if deletes {
		c.Verb = "delete"
	}
	c.Shown = slices.Concat(c.Shown, lines)
	return &c
}

// discardsIn returns, for each host, the first of some steps' actions that discards its copy.
func discardsIn(v view.View, steps []plan.Step) (all []plan.ActionTraits) {
	for _, s := range steps {
		t := plan.TraitsOfAction(s.Act)
		again := slices.ContainsFunc(all, func(o plan.ActionTraits) bool { return o.Host == t.Host })
		isEmpty := t.Kind == plan.ActSetAside && view.HoldsOnlyUnusedCluster(v, t.Host, t.DiscardedPath)
		if discardsData(v, t) && !again && !isEmpty {
			all = append(all, t)
		}
	}
	return all
}

// emptiedBy returns the hosts whose copies some steps discard.
func emptiedBy(v view.View, steps []plan.Step) (names []string) {
	for _, t := range discardsIn(v, steps) {
		names = append(names, t.Host)
	}
	return names
}

// discardsData reports whether an action deletes files of a member's data, or sets them aside.
func discardsData(v view.View, t plan.ActionTraits) bool {
	return t.DiscardedPath != "" && touchesData(v.Spec(t.Host), t.DiscardedPath)
}

// touchesData reports whether discarding a path takes files of a member's data with it.
func touchesData(spec inventory.Host, discarded string) bool {
	return slices.ContainsFunc(view.DataDirs(spec), func(d string) bool {
		return view.IsWithin(d, discarded) || view.IsWithin(discarded, d)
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

// UnconfirmedLoss says what is lost with the data of removed members, if only one voter is left, as
// after force-new-cluster, or was left by a removal. Later voters have only copied its data.
func UnconfirmedLoss(v view.View) string {
	removed := view.MemberStatesWhere(v, func(s view.MemberState) bool { // without a quorum, an unlisted member is not known to be removed
		return !s.Listed && (s.Data == view.DataRemoved || v.Exists() && !v.Linear && s.Owner.Cluster == v.ClusterID())
	})
	leftOneVoter := func(s view.MemberState) bool {
		conf, err := view.InstallationOn(v, s.Host).Configured() // its database is too costly to read for this
		wasOneOfTwo := err == nil && len(conf.Initial) == 2
		startedVoters := view.MembersWhere(v, func(m view.Member) bool { return !m.Learner && m.Started() })
		return len(startedVoters) == 1 || wasOneOfTwo
	}
	if !slices.ContainsFunc(removed, leftOneVoter) {
		return ""
	}
	return "any writes that the only remaining voter had lost, since no other voter confirmed its data; the data on " + view.JoinHosts(removed) + " is set aside"
}

// UnusedWALDir returns a directory that has a running member's WAL, and that its next start would
// not use.
func UnusedWALDir(v view.View, s view.MemberState) string {
	in, dirs := view.InstallationOn(v, s.Host), view.HostOrZero(v, s.Host).Facts.Dirs
	used := cmp.Or(in.NextWALDir, in.NextDataDir)
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		real := cmp.Or(dirs[dir].WALLink, view.RealPath(v, s.Host, dir))
		isUsed := dir == used || config.LogIn(dir) == used || real == used || real == config.LogIn(used)
		if who, err := view.Identify(dirs[dir].WALHead); err == nil && who == s.Owner && !isUsed {
			return dir
		}
	}
	return ""
}
