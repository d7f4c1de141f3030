package sop

import (
	"context"
	"slices"
	"time"
)

// look makes the first observation of a run. It waits for members that an interrupted run
// restarted and that are still starting. If that wait times out, the safeguards report the
// state that they find.
func (r *Runner) look(ctx context.Context, p Procedure, forReal bool) (v View, err error) {
	r.Site.survey.Store(nil)
	defer func() {
		if err == nil {
			v, err = r.Site.surveyFor(ctx, p, r.Site.surveyCopies(ctx, v)), ctx.Err()
		}
	}()
	traits := traitsOfProcedure(p)
	r.Site.waived, r.Site.recovering, r.Site.restores = r.Waive, traits.recovers, traits.restores
	if t, ok := ProcedureAs[VersionTargeter](p); ok {
		r.Site.target = t.Target()
	}
	v, err = r.survey(ctx, p, forReal)
	a, ok := ProcedureAs[Awaiter](p)
	if !ok || !forReal || err != nil || a.Awaits(v) == nil {
		return v, err
	}
	rec := Record{Procedure: p.String(), Title: "wait for members", Etcd: true}
	if _, err := r.wait(ctx, rec, a.Awaits, r.Site.Deadlines[Electing], Scope{AllHosts: true}, v); ctx.Err() != nil {
		return v, err
	}
	return r.survey(ctx, p, forReal)
}

// surveyFor adds the evidence that only a plan needs that takes a working member or a copy away.
func (s *Site) surveyFor(ctx context.Context, p Procedure, v View) View {
	plan, err := p.Plan(v)
	if err != nil {
		return v
	}
	e := effectsOf(plan)
	var takes, stops bool
	var returning []string // hosts whose WAL has to last
	for _, step := range openSteps(plan, v) {
		t := traitsOf(step.Act)
		takes = takes || !e.replaces() && (voterTakenBy(v, step.Act) != "" || t.kind == ActTransferLeader)
		if (t.kind == ActStopEtcd || t.kind == ActRestartEtcd) && answerOn(v, t.host).Answers() {
			if stops = true; !e.confirmed && !slices.Contains(e.expelled, t.host) {
				returning = append(returning, t.host)
			}
		}
	}
	if emptied := emptiedBy(v, openSteps(plan, v)); !e.replaces() && e.clusterRemains(v, emptied...) {
		v = s.checkWrites(ctx, v, emptied)
	}
	if takes {
		v = s.probeLinks(ctx, v)
	}
	if stops {
		v = s.checkRestarts(ctx, v, returning)
	}
	return v
}

// survey observes everything that a plan is made from. Some hosts are observed twice,
// because their files say what else to ask them.
//
// An election shows only between two observations that are a second apart. If the cluster
// is steady, that second cannot change the plan, so it is left to confirmLeader: a
// refusal or an empty plan does not wait for it.
func (r *Runner) survey(ctx context.Context, p Procedure, forReal bool) (View, error) {
	subjects := SubjectsOf(p)
	first := r.Site.last() // the caller may have just observed the members
	if !first.Linear || r.Site.Now().Sub(first.asked) >= apart {
		var err error
		if first, err = r.Site.Observe(ctx, Scope{Subjects: subjects}); err != nil {
			return first, err
		}
	}
	_, lossy := ProcedureAs[Destructive](p)
	d, asks := ProcedureAs[BackendInspector](p)
	once, err := r.Site.Observe(ctx, ScopeOf(p, Scope{AllHosts: true, Reach: true, Hash: forReal, Who: lossy, Disks: forReal && len(subjects) > 0, Subjects: subjects}))
	if err != nil || !once.Exists() {
		return once, err
	}
	if !first.Exists() {
		first = once
	}
	v, err := r.Site.Observe(ctx, ScopeOf(p, Scope{Stored: asks && d.Deep(once), AllHosts: true, Reach: true, Write: forReal, Fill: true, Subjects: subjects}))
	if err != nil {
		return once, err
	}
	r.stableAt = first.Taken.Add(apart)
	if v.steadySince(first) {
		if seen, ok := r.Site.termRecorded(v); ok && seen.Before(first.Taken) {
			r.stableAt = seen.Add(apart)
		}
		return v.after(once), nil
	}
	if forReal {
		err = r.awaitStableLeader(ctx, p)
	} else {
		err = sleep(ctx, r.stableAt.Sub(r.Site.Now()))
	}
	if err != nil {
		return once, err
	}
	if v, err = r.Site.Observe(ctx, ScopeOf(p, Scope{Subjects: subjects})); err != nil {
		return v, err
	}
	return v.after(once), nil
}

// steadySince reports whether nothing is in motion: the leader and its term are the same,
// every voter that runs follows it and applies entries, and no unit is starting or stopping.
func (v View) steadySince(first View) bool {
	v.Before = &first
	inTransition := func(h HostView) bool {
		state := h.Facts.Units[v.unit(h.Name)].Active
		return state == "activating" || state == "deactivating"
	}
	return v.Linear && v.term() != 0 && v.term() == first.term() && runningAnswer(v) == nil &&
		!slices.ContainsFunc(v.Voters(), v.standsStill) && !slices.ContainsFunc(v.Hosts, inTransition)
}

// term is the raft term of the leader that all living voters follow; zero if there is none.
func (v View) term() uint64 {
	leader, _ := v.Leader()
	if v.agreed() != nil {
		return 0
	}
	return v.LookOf(leader.ID).Term
}

// confirmLeader takes the second observation that survey has left out, and checks that the
// leader has stayed. It comes before the lock, which is the first write of a run.
func (r *Runner) confirmLeader(ctx context.Context, p Procedure, plan Plan, v View) (View, error) {
	if !v.asked.Before(r.stableAt) {
		return v, nil
	}
	if err := r.awaitStableLeader(ctx, p); err != nil {
		return v, err
	}
	fresh, err := r.Site.Observe(ctx, ScopeOf(p, Scope{Subjects: SubjectsOf(p)}))
	if err != nil {
		return v, err
	}
	needs := slices.DeleteFunc(slices.Clone(plan.Needs), func(s Safeguard) bool { return s.Name != oneCluster().Name })
	return r.guard(ctx, p, plan, needs, fresh.after(v), "")
}

// awaitStableLeader waits until the leader was first seen a second ago.
func (r *Runner) awaitStableLeader(ctx context.Context, p Procedure) error {
	rest := r.stableAt.Sub(r.Site.Now())
	if rest <= 0 {
		return nil
	}
	if err := r.record(Record{Procedure: p.String(), State: Waiting, Etcd: true, Took: rest, Detail: "checking that the leader is stable"}); err != nil {
		return err
	}
	return sleep(ctx, rest)
}

// termRecorded returns when the last run recorded the term that the cluster is still in.
// A term has one leader and never comes back, so there has been no election since.
func (s *Site) termRecorded(v View) (time.Time, bool) {
	leader, _ := v.Leader()
	// A cluster that was created again can have the ID and the term of its predecessor.
	up, known := v.uptime(v.HostOf(leader))
	for _, name := range slices.Backward(inside(s.RunsDir(), "*/journal.jsonl")) {
		records := slices.DeleteFunc(s.ownRun(name), func(r Record) bool { return r.Term == 0 })
		for _, r := range records {
			if known && r.Cluster == ID(v.ClusterID()) && r.Term == v.term() && v.Taken.Sub(r.Time) <= up {
				return r.Time, true
			}
		}
		if len(records) > 0 {
			break
		}
	}
	return time.Time{}, false
}
