package scenarios

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/workload"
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
	Machines MachineSpec
}

// drill returns the invocations of the standard drill.
func drill() []invocation {
	const refused = 3
	const blink = 300 * time.Millisecond // about as long as these commands take
	dies := &Kill{StepID: sop.StepStart, State: sop.Answered}
	invocations := []invocation{
		{command: "createCluster"},
		{command: "createCluster", name: "createCluster again", says: "nothing to do", untouched: true},
		{command: "createCluster -clean=true -safeguard=true", name: "createCluster over it, safeguarded", status: refused, says: "safeguard", untouched: true},
		{command: "destroyCluster -safeguard=true", name: "destroyCluster, safeguarded", status: refused, says: "safeguard", untouched: true},
		{command: "destroyCluster -confirm=abad1dea", name: "destroyCluster, wrong consent", status: refused, says: "consent", untouched: true},

		{command: "status", loaded: true, quiet: blink, says: "leader"},
		{command: "clientEnv", loaded: true, quiet: blink, check: evaluates},
		{command: "clientEnv -check=true", loaded: true, quiet: blink, says: "put, get and delete"},
		{command: "addMember 10.10.10.13", loaded: true},
		{command: "addMember 10.10.10.14", loaded: true},
		{command: "reloadConfig -restart=true", loaded: true},
		{command: "removeMember LEADER", name: "removeMember of the leader", loaded: true},
		{command: "purgeHost LEFT -confirm=CONSENT", name: "purgeHost of the removed leader", loaded: true},
		{command: "snapshot DIR/snapshot.db", name: "snapshot", loaded: true, check: verifies},
		{command: "addMember 10.10.10.15", name: "addMember 10.10.10.15, killed", loaded: true, kill: dies},
		{command: "addMember 10.10.10.15", name: "addMember 10.10.10.15 again", loaded: true},
		{command: "restart", loaded: true},

		{command: "destroyCluster -safeguard=true", name: "destroyCluster, safeguarded again", status: refused, says: "safeguard", untouched: true},
		{command: "destroyCluster -confirm=CLUSTERID", name: "destroyCluster"},
		{command: "purgeCluster -confirm=CONSENT", name: "purgeCluster"},
	}
	for i := range invocations {
		invocations[i].available = true
	}
	return invocations
}

// quietBeforeEach is the length of the quiet window before each procedure of a drill or
// rehearsal, in which only the workload runs.
const quietBeforeEach = 1500 * time.Millisecond

// Drill runs the standard drill: the procedures of a cluster's life, on the built-in
// inventory, under load, with one run killed halfway. The summary has the verdict. An
// error means that the drill could not run or that its results could not be saved; there
// may still be a summary.
func Drill(ctx context.Context, spec DrillSpec) (Summary, error) {
	kind, err := ChooseLab(ctx, spec.Lab, spec.Executable, spec.Report)
	if err != nil {
		return Summary{Verdict: Infra, Seed: spec.Seed}, err
	}
	rerun := fmt.Sprint("etcdrill rehearse -seed=", spec.Seed)
	if kind != embeddedLab {
		rerun += " -lab=" + kind
	}
	inventory, spares := BuiltIn()
	return runSpec{
		name: "drill", rerun: rerun, seed: spec.Seed, out: spec.Out, report: spec.Report, quiet: quietBeforeEach,
		profile: workload.Profile{Rate: spec.Rate},
		rig:     RigSpec{Root: spec.Root, Executable: spec.Executable, Inventory: inventory, Group: "etcd", Spares: spares, Seed: spec.Seed},
		unknown: []string{
			"etcd versions other than " + machine.EmbeddedVersion() + ", which is built in",
			"production's load, data size, disks and network",
		},
		invocations: func(context.Context, *executor) ([]invocation, error) { return drill(), nil },
	}.performOn(ctx, kind, spec.Machines)
}

// A runSpec holds the settings that drills, rehearsals and benchmarks have in common.
type runSpec struct {
	name        string
	about       string // a description for the report; may be empty
	rerun       string // the command that reproduces it
	seed        int64  // the value of -seed; lab and workload use rig.Seed
	out         string
	report      io.Writer
	quiet       time.Duration
	profile     workload.Profile // the workload's profile
	rig         RigSpec
	unknown     []string
	invocations func(ctx context.Context, s *executor) ([]invocation, error)
	// postgres, if not nil, runs the inventory's PostgreSQL cluster with these settings of
	// Patroni. A lab that cannot do that skips the run, unless postgresOptional is set.
	postgres         *postgres.Settings
	postgresOptional bool
	postgresLimits   postgresLimits
	// ended, if not nil, is called after all invocations have been run and checked, while the lab is
	// still up.
	ended func(ctx context.Context, s *executor)
	// expect, if not nil, derives from the final results what to expect in production.
	expect func(sum Summary) []string
	// next, if not nil, derives Summary.Next from them.
	next func(sum Summary) []NextStep
	// text, if not nil, formats the final report in place of Summary.Text.
	text func(sum Summary) string
}

// perform builds the rig, runs the invocations and the checkers, and saves the results.
func perform(ctx context.Context, sh runSpec) (Summary, error) {
	if sh.report == nil {
		sh.report = io.Discard
	}
	began := time.Now()
	sum := Summary{Verdict: Pass, Seed: sh.seed, Name: sh.name, Began: began, EtcdVersion: machine.EmbeddedVersion(),
		Description: sh.about, Rerun: sh.rerun, Unknown: sh.unknown, Procedures: []Procedure{}, Checks: []Finding{}}
	dir, err := makeRunDir(sh.out, began)
	if err != nil {
		sum.blame(Infra, "%v", err)
		return sum, err
	}
	sum.Dir = string(dir)
	if err := dir.begin(sum); err != nil {
		sum.blame(Infra, "%v", err)
		return sum, err
	}
	s := &executor{evidence: evidence{dir: dir, summary: &sum, seed: sh.rig.Seed}, quiet: sh.quiet, profile: sh.profile}
	s.admin = s
	s.progress = func(format string, args ...any) {
		fmt.Fprintf(sh.report, "%6.1f s  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	}
	fmt.Fprintf(sh.report, "%s, seed %d, in %s\n", sh.name, sh.seed, dir)

	failed := s.runOnLab(ctx, sh)
	if err := dir.makePortable(); failed == nil && err != nil {
		failed = fmt.Errorf("rename the files of the run: %w", err)
	}
	s.account()
	if sh.expect != nil {
		sum.Expect = sh.expect(sum)
	}
	if sh.next != nil {
		sum.Next = sh.next(sum)
	}
	sum.Seconds = seconds(time.Since(began))
	// Time that is not attributed to any etcdrill run counts as the drill's own.
	sum.Time.Own += max(sum.Seconds-sum.Time.total(), 0)
	if err := sum.write(); failed == nil {
		failed = err
	}
	if err := dir.keep(s.taken); failed == nil {
		failed = err
	}
	if err := dir.writeReport(sum, s.taken); failed == nil {
		failed = err
	}
	text := sum.Text()
	if sh.text != nil {
		text = sh.text(sum)
	}
	if _, err := io.WriteString(sh.report, "\n"+text); failed == nil && err != nil {
		failed = fmt.Errorf("report: %w", err)
	}
	return sum, failed
}

// runOnLab is the part of perform during which the lab is up.
func (s *executor) runOnLab(ctx context.Context, sh runSpec) error {
	s.progress("starting the lab")
	rig, err := Build(ctx, sh.rig)
	if err != nil {
		s.summary.blame(s.causeOf(ctx, Infra), "%v", err)
		return err
	}
	s.rig = rig
	defer func() {
		down, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		if err := rig.backend.Leave(down); err != nil {
			s.summary.blame(Infra, "take the lab down: %v", err)
		}
	}()
	invocations, err := sh.invocations(ctx, s)
	if err != nil {
		s.summary.blame(s.causeOf(ctx, Infra), "%v", err)
	} else {
		s.play(ctx, s.withPostgres(sh, invocations))
	}
	if sh.ended != nil {
		sh.ended(ctx, s)
	}
	s.voidIfUnsupported()
	if s.env["ETCDRILL_MUTANT"] == "" { // a mutant's status proves nothing
		s.diagnose(ctx)
	}
	s.summary.causeFirst()
	return errors.Join(s.dir.members(context.WithoutCancel(ctx), rig), s.savePostgresLogs(context.WithoutCancel(ctx)))
}

// evaluates checks that a shell can evaluate the output of clientEnv, and that the output
// lists the members' endpoints.
func evaluates(ctx context.Context, s *executor, o Outcome) error {
	env, err := config.ParseClientEnv([]byte(o.Stdout))
	if err != nil {
		return fmt.Errorf("clientEnv: %w", err)
	}
	var want []string
	for _, h := range s.intended {
		url, err := s.rig.clientURL(h)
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
	shell.Env, shell.Dir = []string{"PATH=/usr/bin:/bin"}, string(s.dir)
	said, err := shell.CombinedOutput()
	if err != nil || string(said) != strings.Join(want, ",") {
		return fmt.Errorf("a shell evaluated the output of clientEnv to %q: %w", said, err)
	}
	return nil
}

// verifies verifies the snapshot file again, and checks that it contains keys.
func verifies(_ context.Context, s *executor, _ Outcome) error {
	saved, err := sop.VerifySnapshot(filepath.Join(string(s.dir), "snapshot.db"))
	if err == nil && saved.Keys == 0 {
		err = fmt.Errorf("snapshot %s contains no keys", saved.Path)
	}
	return err
}
