package engine

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ExplainedError wraps an error, and adds the meaning of etcd's message to its text.
type ExplainedError struct{ Err error }

func (e ExplainedError) Error() string { return observe.Explain(e.Err) }
func (e ExplainedError) Unwrap() error { return e.Err }

// applyAction journals a change, applies it, and journals the result. Canceling ctx does not interrupt
// a change in flight, which has its own deadline.
func (r *run) applyAction(ctx context.Context, s plan.Step, rec journal.Record, v view.View) (plan.Outcome, error) {
	traits := plan.TraitsOfAction(s.Act)
	rec = journal.RecordWithAction(rec, s.Act)
	if e, _ := plan.EffectOf[plan.ChangesMember](s.Act, v); e.Change == plan.Leaves {
		m, _ := v.ByID(e.ID)
		rec.Member, rec.MemberName = view.ID(e.ID), m.Name
	}
	r.killPoint(rec, journal.Began)
	if err := r.record(journal.RecordWithState(rec, journal.Recorded, "", 0)); err != nil {
		return plan.Rejected, err
	}
	if !traits.ReadOnly {
		r.changed.Store(true)
	}
	r.killPoint(rec, journal.Recorded)
	if err := r.checkLockAgain(ctx, s.Act); err != nil {
		return plan.Rejected, cmp.Or(r.record(journal.RecordWithState(rec, journal.Answered, observe.Explain(err), 0)), err)
	}
	began := r.observer.Now()
	timeout := r.observer.Deadlines[traits.Timeout]
	if traits.IsOpaque {
		timeout += s.Longer
	}
	own, done := r.actionContext(ctx, cmp.Or(s.Tracker().Timeout, timeout))
	if traits.ReadOnly {
		done()
		own, done = context.WithTimeout(r.withByteProgress(ctx, rec), timeout) // it changes nothing, so it may be interrupted
	}
	stopWatching := r.watchQuorumDuring(own, s.Act, v)
	answer, finish := r.executeTracked(own, s, v)
	stopWatching()
	done()
	r.actedAt = r.observer.Now()
	r.killPoint(rec, journal.Sent)
	err := finish()
	if harmless, ok := errors.AsType[perform.HarmlessFailure](err); ok {
		err = r.warn(harmless.Error())
	}
	outcome := outcomeOf(s.Act, err)
	if err != nil {
		answer = strings.TrimSpace(answer + " " + observe.Explain(err))
	}
	if jerr := r.record(journal.RecordWithState(rec, journal.Answered, answer, r.observer.Now().Sub(began))); jerr != nil {
		return plan.Rejected, jerr
	}
	r.killPoint(rec, journal.Answered)
	return outcome, err
}

// actionContext returns a separate context for a change. The failure of a step on another host does
// not shorten its deadline.
func (r *run) actionContext(ctx context.Context, patience time.Duration) (context.Context, func()) {
	if run, ok := ctx.Value(runContextKey{}).(context.Context); ok {
		ctx = run
	}
	own, stop := context.WithTimeout(context.WithoutCancel(ctx), patience)
	hurry := context.AfterFunc(ctx, func() {
		if wait.Sleep(own, r.observer.Deadlines[plan.Acting]) == nil {
			stop() // once the run is canceled, even a slow action gets only the Acting timeout
		}
	})
	return own, func() {
		hurry()
		stop()
	}
}

// executeAll applies actions on one host in order, and returns how many were applied.
func executeAll(ctx context.Context, s *observe.Observer, rule *perform.CertRule, all []plan.Act, v view.View) (int, error) {
	defer s.InvalidateAdminState()
	var acts []host.Act
	var bad error
	for _, a := range all {
		w, err := perform.PrepareHostAction(ctx, s, rule, a, v)
		if err != nil {
			bad = err // the earlier actions are still applied
			break
		}
		acts = append(acts, w)
	}
	h, err := s.HostConn(v.Spec(plan.HostOfAct(all[0])))
	if err != nil {
		return 0, err
	}
	made, err := host.DoAll(ctx, h, acts)
	if err == nil {
		err = bad
	}
	return made, err
}
