package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/text/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A user's procedure can run a command on a host, and call a function with a client of etcd. What those do
// is not known, so their only rules are the general ones, and what a command declares.

// withOpaqueActions names each such action in a warning, and makes the plan take the lock.
func withOpaqueActions(pl plan.Plan, v view.View) plan.Plan {
	pl.Stages = slices.Clone(pl.Stages)
	for i := range pl.Stages {
		steps := slices.Clone(pl.Stages[i].Steps)
		for j, s := range steps {
			if !plan.TraitsOfAction(s.Act).IsOpaque {
				continue
			}
			pl.ReadOnly = false
			steps[j].Together = false                             // it has a timeout of its own
			steps[j].Host = cmp.Or(plan.HostOfAct(s.Act), s.Host) // the gate observes the host of the step
			if s.Until(v) != nil {
				pl.Warnings = textfmt.AppendNew(slices.Clip(pl.Warnings), describeOpaque(s.Act))
			}
		}
		pl.Stages[i].Steps = steps
	}
	return pl
}

func describeOpaque(a plan.Act) string {
	switch {
	case plan.KindOf(a) == plan.ActCallEtcd:
		return "etcdrill cannot tell what this Go function does to etcd: " + a.String()
	case plan.TakesDown(a):
		return "etcdrill cannot tell what this command does, except that it takes the member down: " + a.String()
	}
	return "etcdrill cannot tell what this command does: " + a.String()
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
	if declaresOutage(pl, v) || view.ClusterSize(v) < 3 {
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

// awaitCommands returns an action that ends once no command runs on a host, since those run one at a time.
func awaitCommands(name string) plan.Act {
	return plan.On{Host: name, Act: host.Command{Args: []string{"true", "wait until the last command has ended"}}}
}
