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
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// observeFirst makes the first observation of a run. It makes it again if a silent host answers whose data the
// plan would give up.
func (r *run) observeFirst(ctx context.Context, forReal bool) (view.View, error) {
	defer r.observer.RememberSilence(ctx)()
	var awaited []string
	for {
		v, err := r.observeWithEvidence(ctx, forReal)
		if err != nil {
			return v, err
		}
		answered, err := r.awaitHostsAtRisk(ctx, v, awaited, forReal)
		if len(answered) == 0 || err != nil {
			return v, err
		}
		awaited = append(awaited, answered...)
	}
}

// observeWithEvidence observes all that a plan and its safeguards read. It waits for members that an interrupted
// run restarted and that are still starting. If that wait times out, the safeguards report the state that they find.
func (r *run) observeWithEvidence(ctx context.Context, forReal bool) (v view.View, err error) {
	r.observer.ForgetSurvey()
	defer r.observer.PrepareHealth(ctx)()
	defer func() {
		if err == nil {
			v = r.observer.FindOwnRevisions(ctx, v)
			r.portTest = r.testNewPorts(ctx, v)
			v, err = addRemovalEvidence(ctx, r.observer, r.procedure, r.observer.SurveyCopies(ctx, v)), ctx.Err()
		}
	}()
	v, err = r.observeForPlan(ctx, forReal)
	if err == nil && r.beginReadingPostgres(ctx, v) {
		v, err = r.observeForPlan(ctx, forReal)
	}
	awaits := plan.TraitsOf(r.procedure).Awaits
	if err != nil || !forReal || awaits(v) == nil {
		return v, err
	}
	rec := journal.Record{Title: "wait for members", Etcd: true}
	if _, err := r.waitUntil(ctx, rec, awaits, r.observer.Deadlines[plan.Electing], fact.Scope(fact.EveryHost), v); ctx.Err() != nil {
		return v, err
	}
	return r.observeForPlan(ctx, forReal)
}

// addRemovalEvidence adds the evidence that only a plan needs that takes a working member or a copy away.
func addRemovalEvidence(ctx context.Context, s *observe.Observer, p plan.Procedure, v view.View) view.View {
	pl, err := p.Plan(v)
	if err != nil {
		return v
	}
	e := effectsOf(pl)
	var takes, stops bool
	var returning []string // hosts whose WAL has to last
	for _, step := range pl.PendingSteps(v) {
		t := plan.TraitsOfAction(step.Act)
		reliesOnLinks := affectedVoter(v, step.Act) != "" || t.Kind == plan.ActTransferLeader
		if reliesOnLinks && !e.replacesCluster() {
			takes = true
		}
		if plan.StopsOrRestartsEtcd(v, step.Act) && view.ReportOn(v, t.Host).Answers() {
			stops = true
			if e.isMeantToReturn(t.Host) || plan.TraitsOf(p).StopsCluster {
				returning = append(returning, t.Host)
			}
		}
	}
	if emptied := emptiedBy(v, pl.PendingSteps(v)); !e.replacesCluster() && e.ClusterRemains(v, emptied...) {
		v = s.CheckWrites(ctx, v, emptied)
	}
	if len(departuresOf(pl, v)) > 0 {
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
func (r *run) observeForPlan(ctx context.Context, forReal bool) (view.View, error) {
	first, err := r.firstSightOfMembers(ctx)
	if err != nil {
		return first, err
	}
	whole, err := r.observer.Observe(ctx, r.planScope(forReal))
	if err != nil || !whole.Exists() {
		return whole, err
	}
	if !first.Exists() {
		first = whole
	}
	v, err := r.observer.Observe(ctx, r.remainingScope(whole, forReal))
	if err != nil {
		return whole, err
	}
	v, err = r.ruleOutElection(ctx, v, first, forReal)
	if err != nil {
		return whole, err
	}
	return view.WithCostlyFields(v, whole), nil
}

// firstSightOfMembers returns the observation with which the leader is compared. The caller may have made
// one. If that is too old, the result is empty, and the next observation takes its place.
func (r *run) firstSightOfMembers(ctx context.Context) (view.View, error) {
	last := r.observer.LastObservation()
	switch {
	case !last.Linear:
		return r.observer.Observe(ctx, fact.Scope(r.subjects()))
	case r.observer.Now().Sub(last.MembersQueriedAt) >= observe.ProgressGap:
		return view.View{}, nil
	}
	return last, nil
}

// planScope has every host, and the members' costly answers.
func (r *run) planScope(forReal bool) view.Scope {
	traits := plan.TraitsOf(r.procedure)
	return r.scope(r.subjects(), fact.EveryHost, fact.PeerLinks, fact.ProxyMembers,
		fact.If(forReal, fact.Hashes),
		fact.If(traits.IsDestructive, fact.Dependents),
		fact.If(forReal && len(traits.Subjects) > 0, fact.DiskLatency),
	)
}

// remainingScope has what only an observation of planScope shows to be needed. The files of a host say what
// else to ask it.
func (r *run) remainingScope(v view.View, forReal bool) view.Scope {
	return r.scope(r.subjects(), fact.EveryHost, fact.PeerLinks, fact.OnlyMissing,
		fact.If(plan.TraitsOf(r.procedure).NeedsStoredMembers(v), fact.StoredMembers),
		fact.If(forReal, fact.InventoryWritable),
	)
}

// ruleOutElection sets when the leader counts as stable. It returns v if the cluster has been steady since
// first. Otherwise it waits until then, and observes the members again.
func (r *run) ruleOutElection(ctx context.Context, v, first view.View, forReal bool) (_ view.View, err error) {
	r.stableAt = first.Taken.Add(observe.ProgressGap)
	if steadySince(v, first) {
		if seen, ok := TermRecordedAt(r.observer, v); ok && seen.Before(first.Taken) {
			r.stableAt = seen.Add(observe.ProgressGap)
		}
		return v, nil
	}
	if forReal {
		err = r.awaitStableLeader(ctx)
	} else { // a dry run has no journal
		err = wait.Sleep(ctx, r.stableAt.Sub(r.observer.Now()))
	}
	if err != nil {
		return v, err
	}
	return r.observer.Observe(ctx, r.scope(r.subjects()))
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
func (r *run) awaitStableLeader(ctx context.Context) error {
	rest := r.stableAt.Sub(r.observer.Now())
	if rest <= 0 {
		return nil
	}
	if err := r.record(journal.Record{State: journal.Waiting, Etcd: true, Took: rest, Detail: "checking that the leader is stable"}); err != nil {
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

// confirmLeader takes the second observation that observeForPlan has left out, and checks that the
// leader has stayed. It comes before the lock, which is the first write of a run.
func (r *run) confirmLeader(ctx context.Context) error {
	if !r.view.MembersQueriedAt.Before(r.stableAt) {
		return nil
	}
	if err := r.awaitStableLeader(ctx); err != nil {
		return err
	}
	if err := r.refresh(ctx, r.scope(r.subjects())); err != nil {
		return err
	}
	isAnother := func(s plan.Safeguard) bool { return s.Name != safeguard.OneCluster }
	return r.require(ctx, slices.DeleteFunc(slices.Clone(r.plan.Needs), isAnother), "")
}

// look replaces the run's view by a new observation.
func (r *run) look(ctx context.Context, scope view.Scope) error {
	fresh, err := r.observer.Observe(ctx, scope)
	if err == nil {
		r.view = fresh
	}
	return err
}

// refresh is look, but keeps the members' costly answers that the scope does not ask for again.
func (r *run) refresh(ctx context.Context, scope view.Scope) error {
	fresh, err := r.observer.Observe(ctx, scope)
	if err == nil {
		r.view = view.WithCostlyFields(fresh, r.view)
	}
	return err
}

// scope returns the union of some facts, and of what the procedure asks of every observation.
func (r *run) scope(facts ...fact.Fact) view.Scope {
	return plan.ScopeOf(r.procedure, fact.Scope(facts...))
}

// subjects are those of the procedure.
func (r *run) subjects() fact.Fact { return fact.Subjects(plan.TraitsOf(r.procedure).Subjects) }

// about is the host of a step or a check, and the subjects of the plan.
func (r *run) about(host string) fact.Fact {
	return fact.All(fact.Host(host), fact.Subjects(r.plan.Subjects))
}

func (r *run) scopeOfHost(name string) view.Scope {
	return r.scope(fact.Host(name), r.subjects())
}
