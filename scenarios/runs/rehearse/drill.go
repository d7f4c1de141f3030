package rehearse

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
)

// A LabSpec says where and how a drill or a rehearsal runs.
type LabSpec struct {
	Executable string    // the etcdrill binary, which runs commands, lab and members
	Root       string    // absolute path of the directory of labs
	Out        string    // absolute path of the directory for .etcdrill/runs
	Seed       int64     // seed of the workload and the lab
	Rate       float64   // total calls per second; 0 for a closed loop
	Report     io.Writer // receives progress and the final report; may be nil
	// Lab is the kind of lab, as ChooseLab takes it. A container lab also needs Machines.
	Lab      string
	Machines rig.MachineSpec
}

// drillBaseline is how long the load runs alone before each command of the drill.
const drillBaseline = 500 * time.Millisecond

// drillInvocations returns the invocations of the standard drill.
func drillInvocations() []execute.Invocation {
	const refused = 3
	dies := &rig.Kill{StepID: plan.StepStart, State: journal.Answered}
	invocations := []execute.Invocation{
		{Command: "createCluster"},
		{Command: "createCluster", Name: "createCluster again: no change", Output: "nothing to do", Untouched: true},
		{Command: "createCluster -clean=true -safeguard=true", Name: "createCluster over it: refused", Status: refused, Output: "safeguard", Untouched: true},
		{Command: "destroyCluster -safeguard=true", Name: "destroyCluster, protected: refused", Status: refused, Output: "safeguard", Untouched: true},
		{Command: "destroyCluster -confirm=abad1dea", Name: "destroyCluster, bad code: refused", Status: refused, Output: "consent", Untouched: true},

		{Command: "status", UnderLoad: true, Output: "leader"},
		{Command: "clientEnv", UnderLoad: true, Check: checkClientEnv},
		{Command: "clientEnv -check=true", Name: "clientEnv -check", UnderLoad: true, Output: "put, get and delete"},
		{Command: "addMember 10.10.10.13", Name: "addMember, killed", UnderLoad: true, Kill: dies},
		{Command: "addMember 10.10.10.13", Name: "addMember again: resumes", UnderLoad: true},
		{Command: "removeMember LEADER", Name: "removeMember of the leader", UnderLoad: true},
		{Command: "purgeHost LEFT -confirm=CONSENT", Name: "purgeHost of the removed leader", UnderLoad: true},
		{Command: "migrate 10.10.10.13,10.10.10.14,10.10.10.15", Name: "migrate", UnderLoad: true},
		{Command: "reloadConfig -restart=true", Name: "reloadConfig -restart", UnderLoad: true},

		// The load has stopped, so the restore must bring back every write.
		{Command: "snapshot DIR/snapshot.db", Name: "snapshot", Check: checkSnapshot},
		{Command: "restore DIR/snapshot.db -waive=living-quorum -reason=drill -confirm=CLUSTERID", Name: "restore",
			Output: "no write is known to be lost", Check: checkRestored},

		{Command: "destroyCluster -confirm=CLUSTERID", Name: "destroyCluster"},
		{Command: "purgeCluster -confirm=CONSENT", Name: "purgeCluster"},
	}
	for i := range invocations {
		invocations[i].LimitGaps = true
	}
	return invocations
}

// Drill runs the standard drill: the procedures of a cluster's life, on the built-in
// inventory, under load, with one run killed halfway. The summary has the verdict. An
// error means that the drill could not run or that its results could not be saved; there
// may still be a summary.
func Drill(ctx context.Context, spec LabSpec) (result.Summary, error) {
	kind, err := rig.ChooseLab(ctx, spec.Lab, spec.Executable, spec.Report)
	if err != nil {
		return result.Summary{Verdict: result.Infra, Seed: spec.Seed}, err
	}
	rerun := fmt.Sprint("etcdrill rehearse -seed=", spec.Seed)
	if kind != rig.EmbeddedLab {
		rerun += " -lab=" + kind
	}
	inventory, spares := rig.BuiltIn()
	return execute.RunSpec{
		Name: "drill", Rerun: rerun, Seed: spec.Seed, Out: spec.Out, Report: spec.Report, Quiet: drillBaseline,
		Text:    drillText,
		Profile: workload.Profile{Rate: spec.Rate},
		Rig:     rig.Spec{Root: spec.Root, Executable: spec.Executable, Inventory: inventory, Group: "etcd", Spares: spares, Seed: spec.Seed},
		Limits: []string{
			"etcd versions other than " + machine.EmbeddedVersion() + ", which is built in",
			"production's load, data size, disks and network",
		},
		Phases: func(context.Context, *execute.Executor) (execute.Phases, error) {
			return execute.Phases{Test: execute.Steps(drillInvocations()...)}, nil
		},
	}.RunOn(ctx, kind, spec.Machines)
}

// checkClientEnv checks that a shell can evaluate the output of clientEnv, and that the output
// lists the members' endpoints.
func checkClientEnv(ctx context.Context, ex *execute.Executor, o rig.Outcome) error {
	env, err := config.ParseClientEnv([]byte(o.Stdout))
	if err != nil {
		return fmt.Errorf("clientEnv: %w", err)
	}
	var want []string
	for _, h := range ex.Members {
		url, err := ex.Rig.ClientURL(h)
		if err != nil {
			return err
		}
		want = append(want, url)
	}
	slices.Sort(want)
	if !slices.Equal(env.Endpoints, want) {
		return fmt.Errorf("clientEnv lists the endpoints %v, but the members are %v", env.Endpoints, want)
	}
	shell := exec.CommandContext(ctx, "/bin/sh", "-euc", `eval "$1"; printf %s "$ETCDCTL_ENDPOINTS"`, "sh", o.Stdout)
	shell.Env, shell.Dir = []string{"PATH=/usr/bin:/bin"}, string(ex.Dir)
	said, err := shell.CombinedOutput()
	if err != nil || string(said) != strings.Join(want, ",") {
		return fmt.Errorf("a shell evaluated the output of clientEnv to %q: %w", said, err)
	}
	return nil
}

// checkSnapshot verifies the snapshot file again, and checks that it contains keys.
func checkSnapshot(_ context.Context, ex *execute.Executor, _ rig.Outcome) error {
	saved, err := snapshotfile.VerifySnapshot(filepath.Join(string(ex.Dir), "snapshot.db"))
	if err == nil && saved.Keys == 0 {
		err = fmt.Errorf("snapshot %s contains no keys", saved.Path)
	}
	return err
}

// checkRestored checks that each member has as many keys as the snapshot.
func checkRestored(ctx context.Context, ex *execute.Executor, _ rig.Outcome) error {
	saved, err := snapshotfile.VerifySnapshot(filepath.Join(string(ex.Dir), "snapshot.db"))
	if err != nil {
		return err
	}
	for _, h := range ex.Members {
		keys, err := countKeys(ctx, ex, h)
		if err != nil {
			return fmt.Errorf("count the keys on %s: %w", h, err)
		}
		if keys != int64(saved.Keys) {
			return fmt.Errorf("%w: the member on %s has %d keys, and the snapshot has %d", fault.ErrBroken, h, keys, saved.Keys)
		}
	}
	return nil
}

func countKeys(ctx context.Context, ex *execute.Executor, name string) (int64, error) {
	etcd, err := ex.Rig.Client(ctx, name)
	if err != nil {
		return 0, err
	}
	defer etcd.Close()
	all, err := etcd.Get(ctx, "", clientv3.WithFromKey(), clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return all.Count, nil
}
