package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A user's procedure can run a command on a host, and call a function with a client of etcd. What those do
// is not known, so their only rules are the general ones, and what a command declares.

// withOpaqueActions names each such action in a warning. The plan then takes the lock, and is refused
// where every built-in one would be.
func withOpaqueActions(pl plan.Plan, v view.View) plan.Plan {
	pl.Stages = slices.Clone(pl.Stages)
	for i := range pl.Stages {
		steps := slices.Clone(pl.Stages[i].Steps)
		for j, s := range steps {
			if !plan.TraitsOfAction(s.Act).IsOpaque {
				continue
			}
			pl.ReadOnly = false
			steps[j].Batched = false                              // it has a timeout of its own
			steps[j].Host = cmp.Or(plan.HostOfAct(s.Act), s.Host) // the gate observes the host of the step
			if s.Until(v) == nil {
				continue
			}
			plan.Warn(&pl, v, advice.Note{Host: plan.HostOfAct(s.Act), Details: describeOpaque(v, s.Act)})
			holds := func(need plan.Safeguard) bool { return need.Holds(v) == nil }
			pl.Needs = slices.Concat(pl.Needs, slices.DeleteFunc(basicSafeguards(pl, s.Act), holds))
		}
		pl.Stages[i].Steps = steps
	}
	return pl
}

func basicSafeguards(pl plan.Plan, a plan.Act) []plan.Safeguard {
	needs := []plan.Safeguard{guard.CredentialsValid(), guard.ClusterIDAsRecorded()}
	if name := plan.HostOfAct(a); name != "" {
		return append(needs, hostIsKnown(name), guard.HostsReachable(name))
	}
	if pl.NoCluster { // an earlier step may start the members
		return needs
	}
	return append(needs, guard.QuorumHolds())
}

func hostIsKnown(name string) plan.Safeguard {
	return plan.Check(safeguard.KnownHost, func(v view.View) error {
		if _, isObserved := v.Host(name); isObserved {
			return nil
		}
		return &plan.Refusal{
			Found: fmt.Sprintf("%q is not among the inventory's hosts of members and of their clients", name),
			Hint:  advice.Say("check the name; for another host, give the procedure the method Subject"),
		}
	})
}

func describeOpaque(v view.View, a plan.Act) string {
	switch {
	case plan.KindOf(a) == plan.ActCallEtcd:
		return "etcdrill cannot tell what this Go function does to etcd: " + a.String()
	case !plan.TakesDown(a):
		return "etcdrill cannot tell what this command does: " + a.String()
	}
	if name := plan.HostOfAct(a); plan.IsReboot(a) {
		text := "the run includes a reboot on " + name
		if services := v.ServicesOn(name); len(services) > 0 {
			text += ", which takes down " + strings.Join(services, ", ")
		}
		return text
	}
	text := "etcdrill cannot tell what this command does, except that it takes the member down: " + a.String()
	if v.PostgresStateOn(plan.HostOfAct(a)).Leads() {
		text += "; that host has a PostgreSQL primary"
	}
	return text
}

// checkOpaqueActions returns an error for an action that could only fail once earlier steps have run.
func checkOpaqueActions(pl plan.Plan) error {
	for _, s := range pl.Steps() {
		on, _ := s.Act.(plan.On)
		if command, ok := on.Act.(host.Command); ok && (on.Host == "" || len(command.Args) == 0) {
			return fmt.Errorf("the plan is invalid: the command of step %q needs both a Host and Args", s.Title)
		}
		if call, ok := s.Act.(plan.CallEtcd); ok && (call.Summary == "" || call.Func == nil) {
			return fmt.Errorf("the plan is invalid: the CallEtcd of step %q needs both a Summary and a Func", s.Title)
		}
	}
	return nil
}

// withQuorumForCommands lets no command begin while the cluster is down, unless the plan declares an outage.
// A command can take long, and the member that the run has stopped may be the missing vote. A cluster of
// one or two voters is down whenever one of them is.
func withQuorumForCommands(pl plan.Plan, v view.View) plan.Plan {
	if declaresOutage(pl, v) || v.ClusterSize() < 3 {
		return pl
	}
	pl.Stages = slices.Clone(pl.Stages)
	for i := range pl.Stages {
		steps := slices.Clone(pl.Stages[i].Steps)
		for j, s := range steps {
			if plan.KindOf(s.Act) != plan.ActCommand {
				continue
			}
			steps[j] = step.WithSafeguards(s, guard.QuorumHolds())
			if !v.Linear && s.Until(v) != nil {
				pl.Needs = append(slices.Clip(pl.Needs), guard.QuorumHolds())
			}
		}
		pl.Stages[i].Steps = steps
	}
	return pl
}

// callFunction calls a user's function with a client that it may close without harm to the run.
func callFunction(ctx context.Context, conn observe.Etcd, a plan.CallEtcd) error {
	c := clientv3.NewCtxClient(ctx)
	defer c.Close()
	c.KV = conn.KV()
	c.Lease = sharedLease{conn.Lease()}
	c.Auth = clientv3.NewAuthFromAuthClient(conn.Auth(), c)
	if upstream, ok := conn.KV().(*clientv3.Client); ok {
		c.Cluster = upstream.Cluster
		c.Maintenance = upstream.Maintenance
		c.Watcher = clientv3.NewWatcher(upstream)
	}
	return a.Func(ctx, c)
}

type sharedLease struct{ clientv3.Lease }

func (sharedLease) Close() error { return nil }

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
	err := ApplyOnHost(ctx, w.observer, name, host.Command{}, v)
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
