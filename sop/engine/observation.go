package engine

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A planObserver observes all that a plan and its safeguards are made from.
type planObserver struct {
	waiter
	portTest []plan.Safeguard // see testNewPorts
}

// observe makes the first observation of a run. It makes it again if a silent host answers whose data the
// plan would give up.
func (po *planObserver) observe(ctx context.Context, forReal bool) (view.View, error) {
	defer po.observer.RememberSilence(ctx)()
	var awaited []string
	for {
		v, err := po.observeWithEvidence(ctx, forReal)
		if err != nil {
			return v, err
		}
		answered, err := po.awaitHostsAtRisk(ctx, v, awaited, forReal)
		if len(answered) == 0 || err != nil {
			return v, err
		}
		awaited = append(awaited, answered...)
	}
}

// observeWithEvidence observes all that a plan and its safeguards read. It waits for members that an interrupted
// run restarted and that are still starting. If that wait times out, the safeguards report the state that they find.
func (po *planObserver) observeWithEvidence(ctx context.Context, forReal bool) (v view.View, err error) {
	po.observer.ForgetSurvey()
	defer po.observer.PrepareHealth(ctx)()
	defer func() {
		if err == nil {
			v = po.addRepairEvidence(ctx, po.observer.FindOwnRevisions(ctx, v))
			po.portTest = po.testNewPorts(ctx, v)
			v = addStoredAuth(ctx, po.observer, po.procedure, po.observer.SurveyCopies(ctx, v))
			v, err = addRemovalEvidence(ctx, po.observer, po.procedure, v), ctx.Err()
		}
	}()
	v, err = po.observeForPlan(ctx, forReal)
	if err == nil && po.beginReadingPostgres(ctx, v) {
		v, err = po.observeForPlan(ctx, forReal)
	}
	awaits := plan.TraitsOf(po.procedure).Awaits
	if err != nil || !forReal || awaits(v) == nil {
		return v, err
	}
	rec := journal.Record{Title: "wait for members", Etcd: true}
	if _, err := po.waitUntil(ctx, rec, awaits, po.observer.Deadlines[plan.Electing], fact.Scope(fact.EveryHost), v); ctx.Err() != nil {
		return v, err
	}
	return po.observeForPlan(ctx, forReal)
}

// addStoredAuth reads who may connect, for a plan that makes a cluster or takes one down.
func addStoredAuth(ctx context.Context, s *observe.Observer, p plan.Procedure, v view.View) view.View {
	if traits := plan.TraitsOf(p); !traits.CreatesCluster && !traits.Restores && !traits.RemovesCluster {
		return v
	}
	if pl, err := p.Plan(v); err != nil || !pl.NoCluster {
		return v
	}
	return s.ReadStoredAuth(ctx, v)
}

// addRemovalEvidence adds the evidence that only a plan needs that takes a working member or a copy away.
func addRemovalEvidence(ctx context.Context, s *observe.Observer, p plan.Procedure, v view.View) view.View {
	pl, err := p.Plan(v)
	if err != nil {
		return v
	}
	e := rules.EffectsOf(pl)
	var takes, stops bool
	var returning []string // hosts whose WAL has to last
	for _, step := range pl.PendingSteps(v) {
		t := plan.TraitsOfAction(step.Act)
		reliesOnLinks := rules.AffectedVoter(v, step.Act) != "" || t.Kind == plan.ActTransferLeader
		if reliesOnLinks && !e.ReplacesCluster() {
			takes = true
		}
		if plan.StopsOrRestartsEtcd(v, step.Act) && view.ReportOn(v, t.Host).Answers() {
			stops = true
			if e.IsMeantToReturn(t.Host) || plan.TraitsOf(p).StopsCluster {
				returning = append(returning, t.Host)
			}
		}
	}
	if emptied := rules.EmptiedBy(v, pl.PendingSteps(v)); !e.ReplacesCluster() && e.ClusterRemains(v, emptied...) {
		v = s.CheckWrites(ctx, v, emptied)
	}
	if len(rules.DeparturesOf(pl, v)) > 0 {
		v = s.ListCallers(ctx, v)
	}
	var probing sync.WaitGroup
	var broken []view.PeerLink
	if takes {
		observed := v // v is replaced while the probe runs
		probing.Go(func() { broken = brokenLinks(ctx, s, observed, true) })
	}
	if stops {
		v = s.CheckRestarts(ctx, v, returning)
	}
	probing.Wait()
	if takes {
		v = withBrokenLinks(s, v, broken)
	}
	return v
}

// observeForPlan observes everything that a plan is made from.
//
// An election shows only between two observations that are a second apart. If the cluster
// is steady, that second cannot change the plan, so it is left to confirmLeader: a
// refusal or an empty plan does not wait for it.
func (po *planObserver) observeForPlan(ctx context.Context, forReal bool) (view.View, error) {
	first, err := po.firstSightOfMembers(ctx)
	if err != nil {
		return first, err
	}
	whole, err := po.observer.Observe(ctx, po.planScope(forReal))
	if err != nil || !whole.Exists() {
		return whole, err
	}
	if !first.Exists() {
		first = whole
	}
	v, err := po.observer.Observe(ctx, po.remainingScope(whole, forReal))
	if err != nil {
		return whole, err
	}
	v, err = po.ruleOutElection(ctx, v, first, forReal)
	if err != nil {
		return whole, err
	}
	return view.WithCostlyFields(v, whole), nil
}

// firstSightOfMembers returns the observation with which the leader is compared. The caller may have made
// one. If that is too old, the result is empty, and the next observation takes its place.
func (po *planObserver) firstSightOfMembers(ctx context.Context) (view.View, error) {
	last := po.observer.LastObservation()
	switch {
	case !last.Linear:
		return po.observer.Observe(ctx, fact.Scope(po.subjects()))
	case po.observer.Now().Sub(last.MembersQueriedAt) >= observe.ProgressGap:
		return view.View{}, nil
	}
	return last, nil
}

// planScope has every host, and the members' costly answers.
func (po *planObserver) planScope(forReal bool) view.Scope {
	traits := plan.TraitsOf(po.procedure)
	return po.scope(po.subjects(), fact.EveryHost, fact.PeerLinks, fact.ProxyMembers,
		fact.If(forReal, fact.Hashes),
		fact.If(traits.IsDestructive, fact.Dependents),
		fact.If(forReal && len(traits.Subjects) > 0, fact.DiskLatency),
	)
}

// remainingScope has what only an observation of planScope shows to be needed. The files of a host say what
// else to ask it.
func (po *planObserver) remainingScope(v view.View, forReal bool) view.Scope {
	return po.scope(po.subjects(), fact.EveryHost, fact.PeerLinks, fact.OnlyMissing,
		fact.If(plan.TraitsOf(po.procedure).NeedsStoredMembers(v), fact.StoredMembers),
		fact.If(forReal, fact.InventoryWritable),
	)
}

// ruleOutElection sets when the leader counts as stable. It returns v if the cluster has been steady since
// first. Otherwise it waits until then, and observes the members again.
func (po *planObserver) ruleOutElection(ctx context.Context, v, first view.View, forReal bool) (_ view.View, err error) {
	po.stableAt = first.Taken.Add(observe.ProgressGap)
	if steadySince(v, first) {
		if seen, ok := TermRecordedAt(po.observer, v); ok && seen.Before(first.Taken) {
			po.stableAt = seen.Add(observe.ProgressGap)
		}
		return v, nil
	}
	if forReal {
		err = po.awaitStableLeader(ctx)
	} else { // a dry run has no journal
		err = wait.Sleep(ctx, po.stableAt.Sub(po.observer.Now()))
	}
	if err != nil {
		return v, err
	}
	return po.observer.Observe(ctx, po.scope(po.subjects()))
}

// steadySince reports whether nothing is in motion: the leader and its term are the same,
// every voter that runs follows it and applies entries, and no unit is starting or stopping.
func steadySince(v view.View, first view.View) bool {
	v.Before = &first
	inTransition := func(h view.HostView) bool {
		state := h.Facts.Units[v.UnitName(h.Name)].Active
		return state == "activating" || state == "deactivating"
	}
	isStalled := func(m view.Member) bool { return guard.IsStalled(v, m) }
	hasSameLeader := v.Linear && agreedTerm(v) != 0 && agreedTerm(v) == agreedTerm(first)
	return hasSameLeader &&
		step.RunningMembersAnswer(v) == nil &&
		!slices.ContainsFunc(v.Voters(), isStalled) &&
		!slices.ContainsFunc(v.Hosts, inTransition)
}

// agreedTerm is the raft term of the leader that all living voters follow; zero if there is none.
func agreedTerm(v view.View) uint64 {
	leader, _ := v.Leader()
	if view.CheckLeaderAgreed(v) != nil {
		return 0
	}
	return v.LookOf(leader.ID).Term
}

// awaitStableLeader waits until the leader was first seen a second ago.
func (w waiter) awaitStableLeader(ctx context.Context) error {
	rest := w.stableAt.Sub(w.observer.Now())
	if rest <= 0 {
		return nil
	}
	if err := w.record(journal.Record{State: journal.Waiting, Etcd: true, Took: rest, Detail: "checking that the leader is stable"}); err != nil {
		return err
	}
	return wait.Sleep(ctx, rest)
}

// TermRecordedAt returns when the last run recorded the term that the cluster is still in.
// A term has one leader and never comes back, so there has been no election since.
func TermRecordedAt(s *observe.Observer, v view.View) (time.Time, bool) {
	leader, _ := v.Leader()
	// A cluster that was created again can have the ID and the term of its predecessor.
	up, known := plan.EtcdUptime(v, v.HostOf(leader))
	for _, run := range slices.Backward(s.StateDir().History()) {
		records := slices.DeleteFunc(run, func(r journal.Record) bool { return r.Term == 0 })
		for _, r := range records {
			isSameTerm := r.Cluster == view.ID(v.ClusterID()) && r.Term == agreedTerm(v)
			isSameProcess := known && v.Taken.Sub(r.Time) <= up
			if isSameTerm && isSameProcess {
				return r.Time, true
			}
		}
		if len(records) > 0 {
			break
		}
	}
	return time.Time{}, false
}
