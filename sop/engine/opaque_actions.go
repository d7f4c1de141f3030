package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// awaitEarlierCommand lets an action wait for the command of an interrupted run, of any admin host. It then
// observes the scope again.
func (r *run) awaitEarlierCommand(ctx context.Context, scope view.Scope, a plan.Act) error {
	if mayMeet, err := r.mayMeetCommand(ctx, a); err != nil || !mayMeet {
		return err
	}
	began := r.observer.Now()
	err := r.awaitCommands(ctx, r.view, plan.HostOfAct(a))
	if err != nil || r.observer.Now().Sub(began) < observe.ProgressGap {
		return err
	}
	return r.look(ctx, scope)
}

// mayMeetCommand reports whether an action is a command, or needs the data of a stopped member on a host that may
// ever have run one.
func (r *run) mayMeetCommand(ctx context.Context, a plan.Act) (bool, error) {
	name := plan.HostOfAct(a)
	if plan.KindOf(a) == plan.ActCommand {
		return true, nil
	}
	if name == "" || !usesMemberData(r.view, a) || view.ReportOn(r.view, name).Answers() {
		return false, nil
	}
	facts, err := r.observer.QueryHost(ctx, r.view, name, host.Question{Globs: []string{host.CommandLog}})
	if err != nil { // a command may be why the host is slow; the action reports one that is down
		return r.view.HostOrZero(name).Reachable(), ctx.Err()
	}
	return len(facts.Globs[host.CommandLog]) > 0, nil
}

// usesMemberData reports whether an action starts etcd, or changes its data directory.
func usesMemberData(v view.View, a plan.Act) bool {
	dataDir := v.Spec(plan.HostOfAct(a)).DataDir
	return plan.TraitsOfAction(a).StartsEtcd || slices.ContainsFunc(plan.ChangedPaths(a, v), func(changed string) bool {
		return changed != "" && view.IsWithin(changed, dataDir)
	})
}

// awaitCommands returns when no command runs on a host.
func (w waiter) awaitCommands(ctx context.Context, v view.View, name string) error {
	ctx, stop := context.WithTimeout(ctx, w.observer.Deadlines[plan.Installing])
	defer stop()
	stillRuns := "an earlier command still runs on " + name + "; its output is in " + host.CommandLog
	report := time.AfterFunc(waitRecordInterval, func() {
		_ = w.record(journal.Record{State: journal.Waiting, Host: name, Detail: stillRuns})
	})
	defer report.Stop()
	err := perform.ApplyOnHost(ctx, w.observer, name, host.Command{}, v)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return errors.New(stillRuns + ". Wait for it or end it, and run the same command again")
	}
	return err
}

// watchQuorumDuring warns at once if the cluster loses its quorum while a command runs, and the run has
// that host's member stopped. It does not start the member, whose files the command may be working on.
func (r *run) watchQuorumDuring(ctx context.Context, a plan.Act, v view.View) (stop func()) {
	name := plan.HostOfAct(a)
	if plan.KindOf(a) != plan.ActCommand || !v.Linear {
		return func() {}
	}
	c, _ := changeOn(r.observer, name) // the gate has just read it
	if !isDownForChange(v, name, c) {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		const enoughForAnElection = 2
		for misses := 0; wait.Sleep(ctx, 2*observe.ProgressGap) == nil; {
			if now, err := r.observer.Observe(ctx, fact.Scope()); err != nil || now.Linear {
				misses = 0
			} else if misses++; misses == enoughForAnElection {
				start := plan.CommandOnHost(v, name, shell.Join("systemctl", "start", v.UnitName(name)))
				_ = r.warn("etcd has lost its quorum, and the member on " + name + " stays stopped until " +
					"the command has ended; if the command does not need that, start it now: " + start)
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// withRunningCommands adds to the error of an interrupted run what a command has left behind.
func (ct changeTracker) withRunningCommands(failed error) error {
	for _, name := range ct.states.pending() {
		c, _ := changeOn(ct.observer, name) // the next run reports the error
		if c.Commands && c.Restarts {
			failed = fmt.Errorf("%w; etcd on %s stays stopped, and a command may still run there: "+
				"the same etcdrill command waits for it and goes on", failed, name)
		}
	}
	return failed
}
