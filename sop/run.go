package sop

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A Runner carries out procedures on a Site.
type Runner struct {
	Site    *Site
	Journal Journal
	Run     string // names the run in journal and lock
	// Waive names the safeguards to pass over.
	Waive []string
	// Reason is why, in the words of whoever runs it: a ticket, a sentence. It is
	// kept in the journal and on the hosts; empty when none was given.
	Reason string
	// NotAfter is when the last change may begin; zero when there is no such time.
	NotAfter time.Time
	// Expect is the digest of the plan that was reviewed; empty when none was.
	Expect string
	// Agree asks for consent; nil agrees to nothing.
	Agree func(Consent) error
	// Poll is the pause between two looks while waiting.
	Poll time.Duration
	// Point is called at each kill point, for those who hurt operators.
	Point func(p Point)

	*account
	acted  time.Time // when the last act returned
	digest string    // of the plan that is carried out
	// skipped is what was looked at, and when, for the last step that there was no
	// need to take.
	skipped   Scope
	skippedAt time.Time
}

// A Point is a moment at which an operator may die: Recorded stands for
// "after the journal", Began for "before it".
type Point struct {
	N       int // counts from 1 through the run
	Step    int
	StepID  StepID
	ActKind ActKind
	Title   string
	Host    string
	State   State // Began, Recorded, Sent or Answered
}

// A Result is what a run came to.
type Result struct {
	Plan    Plan
	View    View   // the last look
	Changed bool   // something was changed
	Patch   string // what is to be changed in the inventory, where that is left to others
	Took    time.Duration
}

// ErrUndecided says that a change was sent and that nobody can say whether it
// was made.
var ErrUndecided = errors.New("undecided")

// ErrPlanChanged says that the plan is not the one that was reviewed.
var ErrPlanChanged = errors.New("the plan has changed")

// Explain gives the plan and what of it holds already, and takes no step.
func (r *Runner) Explain(ctx context.Context, p Procedure) (Plan, View, error) {
	v, err := r.look(ctx, p, false)
	if err != nil {
		return Plan{}, v, err
	}
	plan, err := planFirst(p, v)
	return plan, v, err
}

// planFirst plans, unless the procedure has a reason not to begin at all. That
// is asked once: what it forbids may be what the procedure itself brings about.
func planFirst(p Procedure, v View) (Plan, error) {
	if r, ok := p.(interface{ Refuses(v View) error }); ok {
		if err := r.Refuses(v); err != nil {
			return Plan{}, err
		}
	}
	return p.Plan(v)
}

// look is the first look. What a run that was cut off has restarted is on its
// way, and is waited for; if that takes too long, what the safeguards find is
// the answer.
func (r *Runner) look(ctx context.Context, p Procedure, forReal bool) (View, error) {
	if t, ok := p.(interface{ Target() string }); ok {
		r.Site.target = t.Target()
	}
	v, err := r.lookTwice(ctx, p, forReal)
	a, ok := p.(interface{ Awaits(v View) error })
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
	_, lossy := p.(interface{ Lossy() })
	d, asks := p.(interface{ Deep(v View) bool })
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

// ScopeOf widens a scope by what a procedure has to know beside what all do.
func ScopeOf(p Procedure, scope Scope) Scope {
	if a, ok := p.(interface{ Asks(s *Scope) }); ok {
		a.Asks(&scope)
	}
	return scope
}

// SubjectsOf are the hosts that a procedure is about, if it is about some.
func SubjectsOf(p Procedure) []string {
	switch p := p.(type) {
	case interface{ Subject() string }:
		return []string{p.Subject()}
	case interface{ Subjects() []string }:
		return p.Subjects()
	}
	return nil
}

// Do runs a procedure until its goal is reached, a safeguard refuses, or
// something fails. It may be called again after any end.
func (r *Runner) Do(ctx context.Context, p Procedure) (res Result, err error) {
	if r.account == nil {
		r.account = newAccount()
	}
	began := r.Site.Now()
	defer func() { res.Took, res.Changed = r.Site.Now().Sub(began), r.hasChanged() }()
	record := func(state State, detail string) error {
		return r.record(Record{Procedure: p.String(), State: state, Detail: detail})
	}
	v, err := r.look(ctx, p, true)
	if err != nil {
		return res, err
	}
	res.View = v
	plan, err := planFirst(p, v)
	if err != nil {
		return res, r.refused(p, err)
	}
	res.Plan = plan
	cluster := ID(v.ClusterID())
	if err := r.record(Record{Procedure: p.String(), State: Began, Cluster: cluster, Detail: fmt.Sprintf("cluster %s, plan %s", cluster, plan.Digest(v)) + r.because()}); err != nil {
		return res, err
	}
	if plan.Empty() {
		if v, err = r.guard(ctx, p, plan, plan.Reached, v, ""); err != nil {
			return res, r.refused(p, err)
		}
		for _, w := range plan.Warnings {
			if err := record(Warned, w); err != nil {
				return res, err
			}
		}
		r.Site.tidy(ctx, v)
		if !plan.ReadOnly && v.Exists() { // a run that was killed may not have come to that
			if err := r.Site.settleDebts(v); err != nil {
				return res, err
			}
		}
		return res, record(Finished, "nothing to do")
	}
	if r.Expect != "" && r.Expect != plan.Digest(v) {
		return res, fmt.Errorf("%w: %s was reviewed, %s is what would be done now", ErrPlanChanged, r.Expect, plan.Digest(v))
	}
	for _, w := range append(slices.Clone(plan.Warnings), v.slowDisks()...) {
		if err := record(Warned, w); err != nil {
			return res, err
		}
	}
	if v, err = r.guard(ctx, p, plan, plan.Needs, v, ""); err != nil {
		return res, r.refused(p, err)
	}
	if err := r.firstNeeds(ctx, p, plan, &v); err != nil {
		return res, r.refused(p, err)
	}
	if err := r.timely(); err != nil {
		return res, r.refused(p, err)
	}
	if res.Patch, err = plan.Patch(v); err != nil {
		return res, r.refused(p, err)
	}
	if plan.Consent != nil {
		if r.Agree == nil {
			return res, r.refused(p, refuse("consent", "", "give the code that -plan shows: -confirm=CODE", "nobody was there to agree"))
		}
		if err := r.Agree(*plan.Consent); err != nil {
			return res, r.refused(p, err)
		}
	}
	if !plan.ReadOnly {
		if err := r.lock(ctx, p, plan, v); err != nil {
			return res, r.refused(p, err)
		}
		defer r.Site.release(ctx)
		if plan, v, err = r.again(ctx, p, plan, v); err != nil {
			if errors.Is(err, ErrPlanChanged) {
				res.Plan, res.View = plan, v // which is told
			}
			return res, r.refused(p, err)
		}
	}
	r.digest = plan.Digest(v)
	if !plan.ReadOnly && v.Exists() { // who cannot be reached now may be back at the end, and be taken for another's then
		if err := r.Site.settleDebts(v); err != nil {
			return res, r.refused(p, err)
		}
	}
	if res.View, err = r.steps(ctx, p, plan, v); err != nil {
		return res, r.refused(p, err)
	}
	if v, err = r.reached(ctx, p, plan); !v.Taken.IsZero() {
		res.View = v
	}
	if err != nil {
		return res, fmt.Errorf("every step was done, and yet: %w", err)
	}
	if !plan.ReadOnly {
		if err := r.Site.settleDebts(v); err != nil {
			return res, err
		}
	}
	return res, record(Finished, "")
}

// reached reports whether the goal is: that is what a fresh plan says. A host or
// member that does not answer just then is looked at again, for as long as an
// election may take.
func (r *Runner) reached(ctx context.Context, p Procedure, plan Plan) (View, error) {
	copied := slices.ContainsFunc(plan.Steps(), func(s Step) bool { return traitsOf(s.Act).membership || traitsOf(s.Act).copiesData })
	goal := p
	if plan.Finishes != nil {
		goal = plan.Finishes
	}
	var v View
	err := r.patiently(ctx, func() (final bool, err error) {
		if v, err = r.Site.Observe(ctx, ScopeOf(p, Scope{AllHosts: true, Hash: copied, Subjects: SubjectsOf(p)})); err != nil {
			return true, err
		}
		if err := sameHash().Holds(v); err != nil {
			return true, err
		}
		return false, open(goal, v)
	}, r.looksAgain(p))
	return v, err
}

// patiently tries something until it is well, its error is final, or as much time
// has passed as an election may take. Before the second try it tells why.
func (r *Runner) patiently(ctx context.Context, try func() (final bool, err error), tell func(why error) error) error {
	late := r.Site.Now().Add(r.Site.Deadlines[Electing])
	for told := false; ; told = true {
		final, why := try()
		if why == nil || final || !r.Site.Now().Before(late) {
			return why
		}
		if !told {
			if err := tell(why); err != nil {
				return err
			}
		}
		if stopped := sleep(ctx, r.Poll); stopped != nil {
			return errors.Join(stopped, why)
		}
	}
}

// looksAgain tells why a look at everything is taken once more.
func (r *Runner) looksAgain(p Procedure) func(why error) error {
	return func(why error) error {
		return r.record(Record{Procedure: p.String(), State: Waiting, Took: r.Site.Deadlines[Electing], Detail: why.Error() + ": looking again"})
	}
}

// open says what of a procedure's goal is not reached.
func open(p Procedure, v View) error {
	rest, err := p.Plan(v)
	if err != nil {
		return err
	}
	var steps []string
	for _, s := range rest.Steps() {
		if why := s.Until(v); why != nil {
			steps = append(steps, fmt.Sprintf("%s %s (%v)", s.Title, s.Host, why))
		}
	}
	if rest.Empty() {
		return nil
	}
	return fmt.Errorf("the goal is not reached: %s", strings.Join(steps, "; "))
}

// again looks and plans once more now that nobody else may change anything:
// while a human thought about his consent, or while the lock was waited for,
// another operator may have. What was agreed to must still be what it is about. A
// host that answered before, and does not just now, is looked at once more: it could
// have anything on it.
func (r *Runner) again(ctx context.Context, p Procedure, was Plan, before View) (Plan, View, error) {
	var v View
	var failed error
	_ = r.patiently(ctx, func() (final bool, err error) {
		v, failed = r.Site.Observe(ctx, ScopeOf(p, Scope{AllHosts: true, Write: true, Subjects: SubjectsOf(p)}))
		return failed != nil, errors.Join(failed, before.stillAnswer(v))
	}, r.looksAgain(p))
	if err := errors.Join(failed, ctx.Err()); err != nil {
		return was, v, err
	}
	plan, err := planFirst(p, v)
	if err != nil {
		return was, v, err
	}
	switch {
	case plan.Consent != nil && (was.Consent == nil || was.Consent.Code != plan.Consent.Code):
		return plan, v, fmt.Errorf("%w while it was waited for: it would now be about %s", ErrPlanChanged, plan.Consent.Code)
	case r.Expect != "" && r.Expect != plan.Digest(v):
		return plan, v, fmt.Errorf("%w: %s was reviewed, %s is what would be done now", ErrPlanChanged, r.Expect, plan.Digest(v))
	}
	v, err = r.guard(ctx, p, plan, plan.Needs, v, "")
	return plan, v, err
}

// stillAnswer names a host that could be looked at in v, and cannot be now.
func (v View) stillAnswer(now View) error {
	for _, h := range v.Hosts {
		if _, err := now.facts(h.Name); err != nil && h.Reachable() {
			return err
		}
	}
	return nil
}

// lock takes the operator lock and writes a probe through every voter: the
// first things that a run writes anywhere.
func (r *Runner) lock(ctx context.Context, p Procedure, plan Plan, v View) error {
	waiting := func(why string) { _ = r.record(Record{Procedure: p.String(), State: Waiting, Detail: why}) }
	where := lockPlace{onHosts: plan.NoCluster || !v.Exists() || !v.Votes().HasQuorum(), subjects: plan.Subjects}
	where.inCluster = v.Exists() && v.Votes().HasQuorum() && v.Linear
	var err error
	if where.inCluster && len(v.Alarms()) > 0 {
		// Under an alarm etcd takes neither leases nor puts, and what may be done
		// then (an add given up) must not wait for that.
		where.onHosts, where.inCluster, where.owed, err = true, false, !plan.NoCluster, r.Site.unheld(ctx)
	}
	if err == nil {
		err = r.Site.acquire(ctx, v, p.String(), where, waiting)
	}
	if err != nil {
		return lockRefusal(err)
	}
	if where.onHosts {
		return nil
	}
	if err := r.probe(ctx, v, plan.Parting, waiting); err != nil {
		r.Site.release(ctx)
		return err
	}
	if v.Admin.ClusterID != v.ClusterID() { // the first contact, or somebody has said that this is the one now
		return r.Site.remember(v.ClusterID())
	}
	return nil
}

// probe writes through every voter that is to stay. What a voter forwards to a
// leader that has just gone is lost to its own timeout, so where time may mend it,
// it is written again for as long as an election may take.
func (r *Runner) probe(ctx context.Context, v View, parting []string, waiting func(why string)) error {
	err := r.patiently(ctx, func() (final bool, err error) {
		err = r.Site.probe(ctx, v, parting)
		return err != nil && !passes(err), err
	}, func(why error) error {
		waiting(fmt.Sprintf("%v: writing again", why))
		return nil
	})
	if err == nil || ctx.Err() != nil {
		return err
	}
	return &Refusal{Safeguard: "probe-write", Found: err.Error(), Needed: "a write through every voter that is to stay",
		Show: "etcdctl put " + LockKey + ".probe x", Hint: "find out first why this voter cannot write"}
}

// costsVote gives the host of a voter that the others can count on, and that an act
// takes from them. Under an alarm, which nothing else is removed under, no write would
// say anything.
func (v View) costsVote(a Act) (name string, costs bool) {
	e, expels := a.(Expel)
	m, listed := v.ByID(e.ID)
	return e.Host, expels && listed && !m.Learner && v.counts(m) && len(v.Alarms()) == 0
}

// lockRefusal tells whoever cannot have the lock why, and what to do.
func lockRefusal(err error) error {
	var held *Locked
	switch {
	case errors.As(err, &held):
		return &Refusal{Safeguard: "lock", Found: err.Error(), Needed: "one operator at a time",
			Show: "etcdctl get " + LockKey, Hint: "wait until the other is done"}
	case errors.Is(err, host.ErrClaimed):
		return &Refusal{Safeguard: "lock", Found: err.Error(), Needed: "one operator at a time",
			Show: "cat " + host.LockPath, Hint: "wait until the other is done; if it is known to be over: rm " + host.LockPath + " on that host"}
	case is(err, rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied, rpctypes.ErrAuthFailed, rpctypes.ErrInvalidAuthToken):
		return &Refusal{Safeguard: "auth", Found: Explain(err), Needed: "etcd's root user where auth is on", Show: "etcdctl auth status",
			Hint: "set ETCDCTL_USER=root and ETCDCTL_PASSWORD, or etcd_root_password in the inventory"}
	}
	return err
}

// firstNeeds looks at the safeguards of the first change while nothing has
// been changed yet, so that a refusal leaves everything as it was.
func (r *Runner) firstNeeds(ctx context.Context, p Procedure, plan Plan, v *View) error {
	for _, s := range plan.Steps() {
		if s.Until(*v) == nil || s.Act == nil {
			continue
		}
		fresh, err := r.guard(ctx, p, plan, s.Needs, *v, s.Host)
		if err != nil && ctx.Err() == nil && traitsOf(s.Act).membership && fresh.Taken.After(v.Taken) {
			// Something was waited for, and whom the hosts reach was asked before it:
			// a newcomer may have come up meanwhile.
			if fresh, err = r.Site.Observe(ctx, Scope{Host: s.Host, Also: s.Also, AllHosts: true, Reach: true, NoClients: true, Subjects: plan.Subjects}); err == nil {
				fresh, err = r.guard(ctx, p, plan, s.Needs, fresh, s.Host)
			}
		}
		*v = fresh
		return err
	}
	return nil
}

// guardAct is guard right before a change. Looks between changes of files leave the
// members alone, but no safeguard goes by what they said before the last change.
func (r *Runner) guardAct(ctx context.Context, p Procedure, plan Plan, needs []Safeguard, v View, name string) (View, error) {
	if len(needs) > 0 && !v.asked.After(r.acted) {
		fresh, err := r.Site.Observe(ctx, ScopeOf(p, Scope{Subjects: plan.Subjects}))
		if err != nil {
			return v, err
		}
		v = fresh.after(v)
	}
	return r.guard(ctx, p, plan, needs, v, name)
}

// guard looks at safeguards and waits for those that only need time.
func (r *Runner) guard(ctx context.Context, p Procedure, plan Plan, needs []Safeguard, v View, name string) (View, error) {
	const rounds = 5 // in case two safeguards take turns
	for i, round := 0, 0; i < len(needs); i++ {
		s := needs[i]
		why := s.Holds(v)
		if why == nil {
			continue
		}
		left := s.unwaived(why, r.Waive)
		if left == nil {
			if err := r.record(Record{Procedure: p.String(), State: Warned, Host: name, Safeguard: s.Name, Detail: "waived " + s.Name + ": " + found(why) + r.because()}); err != nil {
				return v, err
			}
			continue
		}
		why = left
		if s.Passing != Brief && !certain(why) {
			fresh, err := r.wait(ctx, Record{Procedure: p.String(), Title: s.Name, Safeguard: s.Name, Host: name, Etcd: true}, s.Holds, r.untilThen(r.Site.Deadlines[s.Passing]), ScopeOf(p, Scope{Host: name, Also: s.Also, Ports: s.Ports, Subjects: plan.Subjects}), v)
			v = fresh.after(v)
			if round++; err == nil && round <= rounds {
				i = -1 // the others are looked at again, in a View as fresh
				continue
			}
			if ctx.Err() != nil {
				return v, err
			}
			if late := r.timely(); late != nil {
				return v, late
			}
			if again := s.Holds(v); again != nil {
				why = again
			}
		}
		return v, refusalOf(s, why)
	}
	return v, nil
}

// unwaived is what is left of a safeguard's answer; nil when it is to be passed over: by
// its name, or by its name and each host that it refuses for:
// "references-reachable:10.10.10.9". Who waives one host has not looked at the others.
func (s Safeguard) unwaived(why error, names []string) error {
	if why == nil || s.Risk == "" {
		return why
	}
	if slices.Contains(names, s.Name) {
		return nil
	}
	all := refusalsIn(why)
	for _, r := range all {
		if !slices.Contains(names, s.Name+":"+r.Host) {
			return r
		}
	}
	if len(all) > 0 {
		return nil
	}
	return why
}

// refusalsIn are those of a safeguard's answer; none where it is of another kind.
func refusalsIn(why error) refusals {
	var all refusals
	var one *Refusal
	if !errors.As(why, &all) && errors.As(why, &one) {
		return refusals{one}
	}
	return all
}

// found is what a safeguard found, on each host, without the word of a refusal that it
// is not.
func found(why error) string {
	all := refusalsIn(why)
	if len(all) == 0 {
		return why.Error()
	}
	var texts []string
	for _, r := range all {
		text := r.Found
		if len(all) > 1 && !strings.Contains(text, r.Host) {
			text = r.Host + ": " + text
		}
		if !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	return strings.Join(texts, "; ")
}

func certain(why error) bool {
	var ref *Refusal
	return errors.As(why, &ref) && ref.certain
}

func refusalOf(s Safeguard, why error) error {
	var already *Refusal
	if errors.As(why, &already) {
		r := *already
		r.Safeguard = s.Name
		if r.Show == "" {
			r.Show = s.Show
		}
		r.Risk = s.Risk
		return &r
	}
	var h *Hidden
	if errors.As(why, &h) {
		return &Refusal{Safeguard: s.Name, Host: h.Host, Found: h.Path + " cannot be read there by the user who looks", Needed: "root's rights, for a run that is to change something",
			Show: s.Show, Risk: s.Risk, Hint: "let sudo do it (ansible_become: true), or log in as root"}
	}
	r := &Refusal{Safeguard: s.Name, Found: fmt.Sprint(why), Show: s.Show, Risk: s.Risk}
	if s.Passing != Brief {
		r.Hint = "it was waited for; when it has passed, run the same command again"
	}
	return r
}

func (r *Runner) steps(ctx context.Context, p Procedure, plan Plan, v View) (View, error) {
	n, of := 0, len(plan.Steps())
	for _, stage := range plan.Stages {
		var all []numbered
		for _, s := range stage.Steps {
			n++
			all = append(all, numbered{s, Record{Procedure: p.String(), Step: n, Of: of, Stage: stage.Title, StepID: s.ID, Title: s.Title, Host: s.Host, Etcd: s.Etcd}})
		}
		for len(all) > 0 {
			next, take := 1, r.inTurn
			if all[0].Abreast {
				take = r.abreast
			}
			for next < len(all) && all[next].Abreast == all[0].Abreast {
				next++
			}
			err := r.Site.catchUp(ctx, v, func(why string) { _ = r.record(Record{Procedure: p.String(), State: Waiting, Detail: why}) })
			if err != nil {
				return v, lockRefusal(err)
			}
			if v, err = take(ctx, p, plan, all[:next], v); err != nil {
				return v, err
			}
			all = all[next:]
		}
	}
	return v, nil
}

// postponements is how often a change that etcd put off is asked for again: after
// a postponement first, then after twice as long each time, 16 s in all. What is
// waited for is the rest of etcd's HealthInterval, which is short where the first part
// was waited out: only etcd knows when its members were connected.
const (
	postponements = 6
	postponement  = 250 * time.Millisecond
)

// repeats is how often a change that does no harm twice is made again where nobody
// knows whether it was made.
const repeats = 4

func (r *Runner) step(ctx context.Context, p Procedure, plan Plan, s Step, rec Record, v View) (View, error) {
	traits := traitsOf(s.Act)
	scope := ScopeOf(p, Scope{Host: s.Host, Also: s.Also, Subjects: plan.Subjects, Still: traits.filesOnly, Ports: traits.installs})
	wide := scope
	wide.Shake, wide.Try, wide.Hash = s.Shake, s.Try, wide.Hash || s.Hash
	if traits.membership {
		wide.AllHosts, wide.Reach, wide.NoClients = true, traits.joins, true // its safeguards ask about all members' hosts
		for _, n := range s.Needs {
			wide.Also = append(slices.Clip(wide.Also), n.Also...)
		}
	}
	wide.Ports = wide.Ports || asksPorts(s.Needs)
	if s.Act == nil {
		scope.Glimpse = s.Sees
	}
	if traits.local {
		scope.Host, wide.Host = "", ""
	}
	began := r.Site.Now()
	for try := 0; ; try++ {
		if err := ctx.Err(); err != nil {
			return v, err
		}
		partly := len(s.Needs) == 0 && len(s.Also) == 0 && (s.Sees != nil || glimpseOf(s.Act, v.layout()) != nil)
		if try > 0 || !r.fresh(v, wide, partly) {
			fresh, err := r.Site.Observe(ctx, wide)
			if err != nil {
				return v, err
			}
			v = fresh
		}
		var err error
		if s.Until(v) == nil {
			state := Skipped
			if try > 0 {
				state = Done
			}
			r.skipped, r.skippedAt = wide, v.Taken
			return v, r.record(rec.with(state, "", r.Site.Now().Sub(began)))
		}
		if s.Act == nil {
			until := s.Until
			if s.Nudge {
				until = r.nudging(ctx, until)
			}
			if s.Rest > 0 {
				until = either(until, r.rested(s.Rest))
			}
			v, err = r.wait(ctx, rec, until, r.untilThen(r.Site.Deadlines[s.Patience]+s.Longer), scope, v)
			if err != nil {
				if late := r.timely(); late != nil && ctx.Err() == nil {
					return v, late
				}
				return v, err
			}
			return v, r.record(rec.with(Done, "", r.Site.Now().Sub(began)))
		}
		if v, err = r.guardAct(ctx, p, plan, s.Needs, v, s.Host); err != nil {
			return v, err
		}
		if name, costs := v.costsVote(s.Act); costs {
			// One whose disk hangs since the run began answers as ever, and is no help to
			// those who are left.
			waiting := func(why string) { _ = r.record(rec.with(Waiting, why, 0)) }
			if err := r.probe(ctx, v, append(slices.Clone(plan.Parting), name), waiting); err != nil {
				return v, err
			}
		}
		if traits.membership {
			// The wide look waited for hosts; what the members say must be of now.
			if v, err = r.Site.Observe(ctx, Scope{Subjects: plan.Subjects}); err != nil {
				return v, err
			}
			if v, err = r.guard(ctx, p, plan, s.Needs, v, s.Host); err != nil {
				return v, err
			}
		}
		if !plan.NoCluster && !plan.ReadOnly { // after all that may have been waited for
			if err := r.lockHeld(ctx, v); err != nil {
				return v, err
			}
		}
		if err := r.timely(); err != nil {
			return v, err
		}
		if err := r.noteOn(ctx, p, s.Act, v); err != nil {
			return v, err
		}
		outcome, err := r.act(ctx, s, rec, v)
		switch {
		case (outcome == Rejected || outcome == Postponed) && ctx.Err() != nil: // a snapshot that was cut off, a change that was put off
			return v, fmt.Errorf("%s: %w: %w", s.Title, ctx.Err(), err)
		case outcome == Rejected:
			return v, fmt.Errorf("%s: %w", s.Title, explained{err})
		case outcome == Postponed && try < postponements:
			pause := postponement << try
			why := fmt.Sprintf("etcd said %q: waiting %v, then looking again", err, pause)
			if err := r.record(rec.with(Waiting, why, 0)); err != nil {
				return v, err
			}
			if err := sleep(ctx, pause); err != nil {
				return v, err
			}
			continue
		case outcome == Postponed:
			return v, fmt.Errorf("%s: %w", s.Title, explained{err})
		case outcome == Unknown && traits.idempotent && try < repeats && ctx.Err() == nil:
			if err := r.record(rec.with(Waiting, "nobody knows whether it was done; to do it twice does no harm", 0)); err != nil {
				return v, err
			}
			continue
		}
		after := scope
		after.Glimpse = glimpseOf(s.Act, v.layout())
		v, werr := r.wait(ctx, rec, s.Until, r.Site.Deadlines[s.Patience]+s.Longer, after, v)
		if werr != nil {
			if err != nil {
				return v, fmt.Errorf("%s: %w (%w), and %w", s.Title, explained{err}, ErrUndecided, werr)
			}
			return v, werr
		}
		return v, r.record(rec.with(Done, "", r.Site.Now().Sub(began)))
	}
}

// fresh reports whether a View, taken after the last change to end the step
// before, already tells what the next one has to know. A step that has no
// safeguard and changes one file knows enough of its host, by a part of it, when that
// was seen whole earlier in this run, and since then only changed by us. What was
// looked at on all hosts for a step that there was no need to take serves the next
// that asks the same.
func (r *Runner) fresh(v View, scope Scope, partly bool) bool {
	if scope.AllHosts && v.Taken.Equal(r.skippedAt) && reflect.DeepEqual(scope, r.skipped) {
		return true
	}
	if scope.AllHosts || scope.Ports || scope.Shake || scope.Try || scope.Compacted || scope.Hash || scope.Serving || scope.Auth || !v.Taken.After(r.acted) || r.acted.IsZero() {
		return false
	}
	for _, name := range append([]string{scope.Host}, scope.Also...) {
		h, ok := v.Host(name)
		seen := h.Taken
		if partly {
			seen = h.lastSeen()
		}
		if name != "" && (!ok || !seen.After(r.acted)) {
			return false
		}
	}
	return true
}

// explained adds what etcd's words mean, and keeps the error.
type explained struct{ err error }

func (e explained) Error() string { return Explain(e.err) }
func (e explained) Unwrap() error { return e.err }

// lockHeld looks at the lock right before a change. A cluster that cannot be
// asked because of what this very run does to it cannot be changed by another
// operator either.
func (r *Runner) lockHeld(ctx context.Context, v View) error {
	if !v.Votes().HasQuorum() {
		return nil
	}
	return r.Site.held(ctx)
}

// act writes the change down, makes it, and writes down what came of it. A
// change in flight is not cut off by ctx: it has a deadline of its own.
func (r *Runner) act(ctx context.Context, s Step, rec Record, v View) (Outcome, error) {
	traits := traitsOf(s.Act)
	rec = rec.withAct(s.Act)
	r.point(rec, Began)
	if err := r.record(rec.with(Recorded, "", 0)); err != nil {
		return Rejected, err
	}
	if !traits.readOnly {
		r.change()
	}
	r.point(rec, Recorded)
	began := r.Site.Now()
	timeout := r.Site.Deadlines[traits.timeout]
	own, done := r.inFlight(ctx, timeout)
	if traits.readOnly {
		done()
		own, done = context.WithTimeout(ctx, timeout) // it changes nothing, so it may be cut off
	}
	answer, err := r.Site.do(own, s.Act, v)
	done()
	r.acted = r.Site.Now()
	r.point(rec, Sent)
	outcome := traits.judge(err)
	if err != nil {
		answer = strings.TrimSpace(answer + " " + Explain(err))
	}
	if jerr := r.record(rec.with(Answered, answer, r.Site.Now().Sub(began))); jerr != nil {
		return Rejected, jerr
	}
	r.point(rec, Answered)
	return outcome, err
}

// inFlight gives a change a context of its own. That a step on another host has
// failed does not hurry it.
func (r *Runner) inFlight(ctx context.Context, patience time.Duration) (context.Context, func()) {
	if run, ok := ctx.Value(wholeRun{}).(context.Context); ok {
		ctx = run
	}
	own, stop := context.WithTimeout(context.WithoutCancel(ctx), patience)
	hurry := context.AfterFunc(ctx, func() {
		if sleep(own, r.Site.Deadlines[Acting]) == nil {
			stop() // what is let to take its time is not once we are to stop
		}
	})
	return own, func() {
		hurry()
		stop()
	}
}

// wait looks until a condition holds. The last answer is the timeout's message.
func (r *Runner) wait(ctx context.Context, rec Record, until Condition, patience time.Duration, scope Scope, v View) (View, error) {
	began := r.Site.Now()
	deadline := began.Add(patience)
	var told string
	var fallen falls
	for {
		looked := r.Site.Now()
		fresh, err := r.Site.Observe(ctx, scope)
		if err != nil {
			return v, err
		}
		v = fresh
		why := until(v)
		if why == nil {
			return v, nil
		}
		if fallen.hopeless(why) {
			return v, fmt.Errorf("%s: %w", strings.TrimSpace(rec.Title+" "+rec.Host), why)
		}
		last := deadline
		if h, ok := v.Host(rec.Host); ok && !h.Reachable() && r.hasChanged() {
			last = last.Add(blip)
		}
		if !r.Site.Now().Before(last) {
			return v, fmt.Errorf("%s: not within %v: %w", strings.TrimSpace(rec.Title+" "+rec.Host), patience, why)
		}
		if text := found(why); text != told {
			told = text
			if err := r.record(rec.with(Waiting, text, 0)); err != nil {
				return v, err
			}
		}
		if err := sleep(ctx, r.pause(scope, looked.Sub(began), r.Site.Now().Sub(looked))); err != nil {
			return v, err
		}
	}
}

// pause is how long to wait for the next look, after one that was taken so late and
// took so long. A host that is looked at without rest has less time for what is
// waited for; and to who has waited long, a twentieth more is nothing.
func (r *Runner) pause(scope Scope, late, took time.Duration) time.Duration {
	rest := max(r.Poll, min(max(took, late/20), longestRest))
	if len(scope.Also) > 0 {
		rest = max(rest, manyHosts)
	}
	return rest
}

// longestRest is short enough to see a process that ends as soon as it is started.
const longestRest = 200 * time.Millisecond

// blip is how much longer a step waits for its host where that does not answer any
// more, once something was changed: a network that is away for some seconds, or a
// host that has too much to do, is no reason to leave a procedure half done.
const blip = 20 * time.Second

// manyHosts is the pause between two looks that ask several hosts.
const manyHosts = 500 * time.Millisecond

// nudging writes something small every now and then until a condition holds.
func (r *Runner) nudging(ctx context.Context, until Condition) Condition {
	const every = 500 * time.Millisecond
	last := r.Site.Now()
	return func(v View) error {
		why := until(v)
		if why != nil && r.Site.Now().Sub(last) >= every {
			last = r.Site.Now()
			_ = r.Site.nudge(ctx) // a cluster that takes no write is found out by others
		}
		return why
	}
}

// rested holds when the last change of this run is so long ago. A rerun that has
// made none yet need not rest.
func (r *Runner) rested(d time.Duration) Condition {
	return func(View) error {
		if past := r.Site.Now().Sub(r.acted); !r.acted.IsZero() && past < d {
			return fmt.Errorf("soaking: %v of %v", past.Round(time.Second), d)
		}
		return nil
	}
}

func (r *Runner) point(rec Record, state State) {
	r.pointed.take()
	defer r.pointed.give()
	r.points++
	if r.Point != nil {
		r.Point(Point{N: r.points, Step: rec.Step, StepID: rec.StepID, ActKind: rec.ActKind, Title: rec.Title, Host: rec.Host, State: state})
	}
}

func (r *Runner) record(rec Record) error {
	r.writing.take()
	defer r.writing.give()
	r.seq++
	rec.Time, rec.Run, rec.Group, rec.Seq, rec.Called = r.Site.Now(), r.Run, r.Site.Group, r.seq, r.Site.Meter.take()
	return r.Journal.Append(rec)
}

// withAct returns the record with the fields that describe an action.
func (rec Record) withAct(a Act) Record {
	rec.Act, rec.ActKind, rec.ActHost = a.String(), KindOf(a), HostOfAct(a)
	return rec
}

func (rec Record) with(state State, detail string, took time.Duration) Record {
	rec.State, rec.Detail, rec.Took = state, detail, took
	return rec
}

// refused marks a refusal that came after a change, which is no clean one, and
// writes the end of the run down.
func (r *Runner) refused(p Procedure, err error) error {
	rec := Record{Procedure: p.String(), State: Failed}
	var ref *Refusal
	if errors.As(err, &ref) {
		if ref.Safeguard == certificateGiven && !r.hasChanged() {
			r.Site.request(ref)
		}
		ref.Changed = r.hasChanged()
		rec.State, rec.Safeguard = Refused, ref.Safeguard
	}
	rec.Detail = err.Error()
	if jerr := r.record(rec); jerr != nil {
		return errors.Join(err, jerr)
	}
	return err
}
