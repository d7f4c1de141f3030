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

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
)

// A DrillSpec says how to run the drill.
type DrillSpec struct {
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

// drillInvocations returns the invocations of the standard drill.
func drillInvocations() []execute.Invocation {
	const refused = 3
	const blink = 300 * time.Millisecond // about as long as these commands take
	dies := &rig.Kill{StepID: sop.StepStart, State: sop.Answered}
	invocations := []execute.Invocation{
		{Command: "createCluster"},
		{Command: "createCluster", Name: "createCluster again", Output: "nothing to do", Untouched: true},
		{Command: "createCluster -clean=true -safeguard=true", Name: "createCluster over it, safeguarded", Status: refused, Output: "safeguard", Untouched: true},
		{Command: "destroyCluster -safeguard=true", Name: "destroyCluster, safeguarded", Status: refused, Output: "safeguard", Untouched: true},
		{Command: "destroyCluster -confirm=abad1dea", Name: "destroyCluster, wrong consent", Status: refused, Output: "consent", Untouched: true},

		{Command: "status", UnderLoad: true, Quiet: blink, Output: "leader"},
		{Command: "clientEnv", UnderLoad: true, Quiet: blink, Check: checkClientEnv},
		{Command: "clientEnv -check=true", UnderLoad: true, Quiet: blink, Output: "put, get and delete"},
		{Command: "addMember 10.10.10.13", UnderLoad: true},
		{Command: "addMember 10.10.10.14", UnderLoad: true},
		{Command: "reloadConfig -restart=true", UnderLoad: true},
		{Command: "removeMember LEADER", Name: "removeMember of the leader", UnderLoad: true},
		{Command: "purgeHost LEFT -confirm=CONSENT", Name: "purgeHost of the removed leader", UnderLoad: true},
		{Command: "snapshot DIR/snapshot.db", Name: "snapshot", UnderLoad: true, Check: checkSnapshot},
		{Command: "addMember 10.10.10.15", Name: "addMember 10.10.10.15, killed", UnderLoad: true, Kill: dies},
		{Command: "addMember 10.10.10.15", Name: "addMember 10.10.10.15 again", UnderLoad: true},
		{Command: "restart", UnderLoad: true},

		{Command: "destroyCluster -safeguard=true", Name: "destroyCluster, safeguarded again", Status: refused, Output: "safeguard", Untouched: true},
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
func Drill(ctx context.Context, spec DrillSpec) (result.Summary, error) {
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
		Name: "drill", Rerun: rerun, Seed: spec.Seed, Out: spec.Out, Report: spec.Report, Quiet: execute.QuietWindow,
		Profile: workload.Profile{Rate: spec.Rate},
		Rig:     rig.Spec{Root: spec.Root, Executable: spec.Executable, Inventory: inventory, Group: "etcd", Spares: spares, Seed: spec.Seed},
		Limits: []string{
			"etcd versions other than " + machine.EmbeddedVersion() + ", which is built in",
			"production's load, data size, disks and network",
		},
		Invocations: func(context.Context, *execute.Executor) ([]execute.Invocation, error) { return drillInvocations(), nil },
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
	saved, err := sop.VerifySnapshot(filepath.Join(string(ex.Dir), "snapshot.db"))
	if err == nil && saved.Keys == 0 {
		err = fmt.Errorf("snapshot %s contains no keys", saved.Path)
	}
	return err
}
