package engine

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Every PostgreSQL cluster waits for the precautions that come before a repair of etcd. So those of all clusters
// run at the same time, and none waits for long for a host that dies meanwhile.

func isPrecaution(s numberedStep) bool { return s.Step.IsPrecaution }

// runPrecautions gives each host a lane, and each scope that is paused. A failure stops no other lane, so that the
// next plan knows of all failures.
func (r *run) runPrecautions(ctx context.Context, group []numberedStep) error {
	ofLanes := context.WithValue(ctx, runContextKey{}, ctx)
	lanes := lanesBy(group, func(s numberedStep) string { return cmp.Or(s.Host, prefixOf(s)) })
	return r.runLanes(lanes, observe.ParallelHosts(), func(l lane) error {
		name := l.steps[0].Host
		watched, stop := l.untilSilenceLimit(ofLanes, name)
		defer stop()
		failed := l.runInOrder(watched, l.steps)
		if failed != nil && !isSetback(failed) && watched.Err() != nil && ctx.Err() == nil {
			return l.onFirstFailure(view.Attempt{Host: name}, errors.New(name+" has stopped answering"))
		}
		return failed
	}, func() {})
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
