package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/plan/fact"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Every PostgreSQL cluster waits for the precautions that come before a repair of etcd. So those of all clusters
// run at the same time, and a host that dies meanwhile ends the repair only for its own clusters.

func isPrecaution(s numberedStep) bool { return plan.StepExtrasOf(&s.Step).IsPrecaution }

// runPrecautions gives each host a lane, and each scope that is paused.
func (r *run) runPrecautions(ctx context.Context, group []numberedStep) error {
	ofLanes, stop := context.WithCancel(context.WithValue(ctx, runContextKey{}, ctx))
	defer stop()
	var lost sync.Map // has the names of hosts
	lanes := lanesBy(group, func(s numberedStep) string { return cmp.Or(s.Host, prefixOf(s)) })
	err := r.runLanes(lanes, observe.ParallelHosts(), func(l lane) error {
		isLost, err := l.runUnlessHostDies(ofLanes, l.steps)
		if isLost {
			lost.Store(l.steps[0].Host, true)
		}
		return err
	}, stop)
	if err != nil {
		return err
	}
	return r.goOnWithoutStops(slices.DeleteFunc(slices.Clone(group), func(s numberedStep) bool {
		_, isLost := lost.Load(s.Host)
		return !isLost || s.ID != plan.StepStopPatroni
	}))
}

// runUnlessHostDies runs the steps of one host. It runs them again, once, if that host was away for a short time.
func (r *run) runUnlessHostDies(ctx context.Context, steps []numberedStep) (isLost bool, _ error) {
	name := steps[0].Host
	isReachable := func() bool { return view.HostOrZero(r.view, name).Reachable() }
	for isRetry := false; ; isRetry = true {
		watched, stop := r.untilSilenceLimit(ctx, name)
		failed := r.runInOrder(watched, steps)
		stop()
		if failed == nil || name == "" || ctx.Err() != nil {
			return false, failed
		}
		wasAway := errors.Is(failed, host.ErrUnreachable) || !isReachable()
		scope := r.scope(fact.OtherHosts(name), fact.MembersAsBefore)
		rec := steps[len(steps)-1].rec
		if err := r.await(ctx, rec, r.answersOrStaysSilent(name), 2*r.observer.SilenceLimit(), scope); err != nil {
			return false, err
		}
		if !isReachable() {
			return true, r.warn(name + " has stopped answering")
		}
		if isRetry || !wasAway {
			return false, failed
		}
	}
}

// untilSilenceLimit returns a context that ends once a host has been silent for Observer.SilenceLimit. A step
// would wait for minutes, which PostgreSQL may need to stop.
func (r *run) untilSilenceLimit(ctx context.Context, name string) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	observer := r.observer
	var watching sync.WaitGroup
	watching.Go(func() {
		for wait.Sleep(ctx, manyHostsPollDelay) == nil {
			if silence, wasSilent := observer.SilentFor(name); wasSilent && silence >= observer.SilenceLimit() {
				cancel()
			}
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}

// goOnWithoutStops gives up the scopes of some Patronis that were not seen to stop. Their lanes will only pause
// them. The risk is that of a host which is silent from the start, so the user is asked in the same way.
func (r *run) goOnWithoutStops(stops []numberedStep) error {
	var risks []string
	for _, stop := range stops {
		prefix := prefixOf(stop)
		scope := recovery.PresentScope(r.result.View, prefix).Name()
		failure := fmt.Errorf("%s stopped answering before its Patroni of %s was seen to stop", stop.Host, scope)
		pausesIt := func(s plan.Step) bool { return s.ID == plan.StepPausePatroni && plan.StepExtrasOf(&s).Prefix == prefix }
		if !slices.ContainsFunc(r.plan.Steps(), pausesIt) { // the stops are the goal of the plan
			return failure
		}
		r.unstopped[prefix] = fmt.Errorf("%w. This run may have blocked its start, so run the same command "+
			"once more when that host is back", failure)
		risks = append(risks, fmt.Sprintf("%v. If that Patroni still runs, it may promote its instance as soon as "+
			"etcd is back, and the rows that this instance lacks are lost", failure))
	}
	for _, risk := range risks {
		if err := r.warn(risk); err != nil {
			return err
		}
	}
	if len(risks) == 0 || r.Ask == nil {
		return nil
	}
	return r.Ask(risks)
}

// runScope runs the steps that follow a repair for one scope. If one of its Patronis was not seen to stop, the
// scope is only paused: that instance has been compared with the others, and may have the most rows.
func (r *run) runScope(ctx context.Context, steps []numberedStep) error {
	failure := r.unstopped[prefixOf(steps[0])]
	if failure == nil {
		return r.runInOrder(ctx, steps)
	}
	pause := slices.IndexFunc(steps, func(s numberedStep) bool { return s.ID == plan.StepPausePatroni })
	return errors.Join(failure, r.runInOrder(ctx, steps[:pause+1]))
}
