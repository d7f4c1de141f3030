package scenarios

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/runner"
)

// A Cluster is a running etcd cluster in a lab. It comes from [StartCluster], or is passed to a
// check that [NewInspection] made. In a test, use package cmd/etcdtest. Its methods are:
//
//	Client()                a *clientv3.Client of all members
//	ClientConfig(hosts...)  the configuration for a client of your own
//	Endpoints()             the members' URLs, as ports on 127.0.0.1
//	Members(), Spares()     hosts
//	Leader(ctx)             the leader's host
//	Run(ctx, args...)       runs etcdrill, and returns an Outcome
//	Inject(ctx, specs)      starts faults, such as "isolate:leader"
//	Heal(ctx)               removes them, and waits for the members
//	Close(ctx)              closes the client; after StartCluster it also removes the lab
//
// Call them from one goroutine at a time. Its clients are safe for concurrent use, also while Run
// is in progress.
type Cluster = execute.Cluster

// StartCluster creates the cluster that a scenario with this start would begin with, and
// leaves it running until Close. No load runs on it, and no checker judges it. Of the spec,
// PlaySpec, Lab, Machines, Report and the fields about the inventory apply. The context
// limits only the start.
func StartCluster(ctx context.Context, spec SuiteSpec, start Start) (*Cluster, error) {
	return runner.StartCluster(ctx, spec, start)
}

// An Outcome is the result of an etcdrill process. Its fields are:
//
//	Status          int           the exit status; 128+9 if it was killed
//	Killed          bool
//	Stdout, Stderr  string
//	Journal         []sop.Record  empty if the target writes no journal
//	Began, Ended    time.Time
//	CPU             time.Duration
//	Others          []Other       processes that a fault ran in the meantime
type Outcome = rig.Outcome

// An Other is a second process that ran during a Command.
type Other = rig.Other
