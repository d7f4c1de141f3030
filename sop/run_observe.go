package sop

import "context"

// look is the first look. What a run that was cut off has restarted is on its
// way, and is waited for; if that takes too long, what the safeguards find is
// the answer.
func (r *Runner) look(ctx context.Context, p Procedure, forReal bool) (View, error) {
	r.Site.waived = r.Waive
	if t, ok := ProcedureAs[VersionTargeter](p); ok {
		r.Site.target = t.Target()
	}
	v, err := r.lookTwice(ctx, p, forReal)
	a, ok := ProcedureAs[Awaiter](p)
	if !ok || !forReal || err != nil || a.Awaits(v) == nil {
		return v, err
	}
	rec := Record{Procedure: p.String(), Title: "wait for members", Etcd: true}
	if _, err := r.wait(ctx, rec, a.Awaits, r.Site.Deadlines[Electing], Scope{AllHosts: true}, v); ctx.Err() != nil {
		return v, err
	}
	return r.lookTwice(ctx, p, forReal)
}

// lookTwice looks at the members twice where there is a cluster: movement of
// leader or term shows only between two. The second between them is time for all
// that takes longer. Some hosts are looked at twice in it, since what to ask them for
// depends on what the files say that they have.
func (r *Runner) lookTwice(ctx context.Context, p Procedure, forReal bool) (View, error) {
	subjects := SubjectsOf(p)
	first, err := r.Site.Observe(ctx, Scope{Subjects: subjects})
	if err != nil {
		return first, err
	}
	if first.Exists() && forReal {
		if err := r.record(Record{Procedure: p.String(), State: Waiting, Etcd: true, Took: apart, Detail: "looking twice, a second apart"}); err != nil {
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
	if _, err := r.Site.Observe(ctx, ScopeOf(p, Scope{Stored: asks && d.Deep(once), AllHosts: true, Reach: true, Write: forReal, Fill: true, Subjects: subjects})); err != nil {
		return once, err
	}
	if err := sleep(ctx, apart-r.Site.Now().Sub(first.Taken)); err != nil {
		return once, err
	}
	v, err := r.Site.Observe(ctx, ScopeOf(p, Scope{Subjects: subjects}))
	if err != nil {
		return v, err
	}
	v.askedOnce(once) // counts for both
	return v, nil
}
