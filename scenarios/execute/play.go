package execute

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/command"
)

// A PlaySpec says where scenarios run.
type PlaySpec struct {
	Executable string // the etcdrill binary, which runs the commands, the lab and the members
	Root       string // absolute path of the directory for labs
	Out        string // absolute path of the directory in which .etcdrill/runs is created
	Seed       int64  // seed of the run; each scenario derives its own from it
	// Lean removes the history of a scenario that passed, to save space.
	Lean bool
	// Cache is the directory for etcd binaries of other versions; see Etcds.
	Cache string
	// Stand is the container lab to run on. If it is nil, each scenario gets its own embedded
	// lab.
	Stand *rig.Stand
	// Loopback makes each embedded lab one without namespaces; see embedded.Spec.
	Loopback bool

	handOver     *handOver   // set by StartCluster
	Turn         Turn        // if set, the scenario waits for it after its set-up
	FallbackLock *sync.Mutex // allows a second run on the container lab, one at a time; nil forbids it
	limit        string      // see AsFallback
	UserPath     string      // PATH of the user's shell commands; empty is the system's
}

// labKind returns the kind of lab that the scenarios run on.
func (spec PlaySpec) labKind() string {
	if spec.Stand != nil {
		return rig.ContainerLab
	}
	if spec.Loopback {
		return rig.LoopbackLab
	}
	return rig.EmbeddedLab
}

// LabOf returns the kind of lab of a result.
func LabOf(r Result) string { return cmp.Or(r.lab, rig.EmbeddedLab) }

// fallbackNote says why a scenario runs on the container lab. It is empty if the user chose the lab.
func (spec PlaySpec) fallbackNote() string {
	if spec.limit == "" {
		return ""
	}
	return "container, because " + spec.limit
}

// FaultFilter returns the filter for the faults that this kind of lab can inject.
func FaultFilter(spec PlaySpec) func(fault.Fault) bool {
	if spec.Stand != nil {
		return scenario.ContainerSupports
	}
	if spec.Loopback {
		return scenario.LoopbackSupports
	}
	return scenario.EmbeddedSupports
}

// A Result is the result of one scenario.
type Result struct {
	Scenario scenario.Scenario
	Seed     int64 // the seed of the PlaySpec
	Verdict  result.Verdict
	Reasons  []string
	Strikes  []Struck
	Seconds  float64
	Dir      string // directory of the saved results
	Summary  result.Summary
	Points   []moment.Moment   // the points that the procedure reached
	Remains  map[string]string // the final state, for a sweep

	lab             string // the kind of lab
	VotersAtStart   int    // at the start of the procedure
	Limit           string // which limit of its lab has made it unknown; empty if none has
	Fallback        string // why it ran on the container lab although the user had not chosen that
	MissedTurn      bool   // a run with a Turn has ended before it got its scenario
	StoppingMoments []int  // the numbers of the moments whose calls have stopped a member

	FailsOnlyStrictly bool // the result comes from FailStrictly
}

// Struck is the result of one Strike of a scenario.
type Struck struct {
	Procedure string         // the procedure's name
	Step      string         // the step at which the fault was to be injected
	Fault     string         // the kind of fault
	Role      string         // the roles that the fault targets
	Verdict   result.Verdict // the scenario's verdict; Skipped if the fault never took effect
	Detail    string         // a description, with the hosts and the times of injection and removal
	Band      fault.Band
}

// Play runs a scenario on a lab of its own. Errors are part of the result.
func Play(ctx context.Context, sc scenario.Scenario, spec PlaySpec) Result {
	began := time.Now()
	sc = scenario.ExpandSwarm(sc, spec.Seed, FaultFilter(spec))
	r := Result{Scenario: sc, Seed: spec.Seed, Verdict: result.Skipped, lab: spec.labKind(), Fallback: spec.fallbackNote()}
	end := func(v result.Verdict, format string, args ...any) Result {
		r.Verdict, r.Seconds = v, result.Seconds(time.Since(began))
		r.Reasons = append(r.Reasons, fmt.Sprintf(format, args...))
		return r
	}
	if err := sc.Check(); err != nil {
		return end(result.Infra, "%v", err)
	}
	versions, err := rig.Etcds(ctx, spec.Cache, io.Discard, scenario.EtcdVersions(sc)...)
	if err != nil {
		return end(result.Infra, "%v", err)
	}
	if sc.Start.Points && spec.Stand == nil {
		if versions, err = rig.WithFailpoints(ctx, spec.Cache, versions, sc.Start.Etcd); err != nil {
			return end(result.Infra, "%v", err)
		}
	}
	sc.Start.ForScripts = scenario.UsesShell(sc)
	t, err := scenario.TwinOf(ctx, sc.Start)
	if err != nil {
		return end(result.Infra, "%v", err)
	}
	if err := t.CheckMayHaveRealData(spec.labKind()); err != nil && sc.Start.Snapshot != "" {
		return end(result.Infra, "%v", err)
	}
	if sc.Start.Snapshot != "" && t.Captured == nil {
		remove, err := t.LoadSnapshot(ctx, sc.Start.Snapshot, spec.Out)
		if err != nil {
			return end(result.Infra, "%v", err)
		}
		defer remove()
	}
	p := &scenarioRunner{twin: t, spec: spec}
	p.setScenario(sc)
	quiet := quietBeforeScenario
	if p.scope.IsFile { // people read its report, and compare with the time before the command
		quiet = QuietWindow
	}
	name, description, rerun := p.labels()
	sum, err := Run(ctx, RunSpec{
		Name: name, Seed: spec.Seed, Out: spec.Out, Report: io.Discard, Quiet: quiet,
		Description: description, Rerun: rerun,
		Rig: t.RigSpec(rig.Spec{Root: spec.Root, Executable: spec.Executable, Group: scenario.GroupOf(sc.Start), Seed: p.seed, Crowded: true,
			Disks: sc.Start.Disks && baddisk.Possible() == nil, Points: sc.Start.Points, Stand: spec.Stand, Loopback: spec.Loopback, Version: sc.Start.Etcd, Versions: versions,
			Renumber: spec.handOver != nil && t.ServesPlainText(), Instances: len(sc.InstanceHosts())}),
		Limits: append(spec.limitsOf(sc), t.Limits...),
		Phases: p.phases, Ended: p.finish, Postgres: sc.Start.Postgres,
	})
	r.Scenario, r.Limit, r.StoppingMoments = p.sc, p.limit(), p.stoppingMoments()
	r.MissedTurn = p.spec.Turn != nil
	r.Summary, r.Dir, r.Verdict, r.Reasons = sum, sum.Dir, sum.Verdict, sum.Reasons
	if err != nil && sum.Verdict == result.Pass {
		r.Verdict, r.Reasons = result.Infra, append(r.Reasons, err.Error())
	}
	r.Strikes, r.Points, r.Remains, r.VotersAtStart = p.faultResults(r.Verdict), p.points(), p.remains, p.voters
	if r.Verdict == result.Pass && spec.Lean {
		_ = os.Remove(filepath.Join(sum.Dir, result.HistoryFile)) // a failure only wastes space
		_ = os.Remove(filepath.Join(sum.Dir, result.RunFile))     // useless without the history
		_ = os.RemoveAll(filepath.Join(sum.Dir, "kept"))
	}
	r.Seconds = result.Seconds(time.Since(began))
	return r
}

// labels returns the name and the description of the run, and the command that reproduces it.
func (p *scenarioRunner) labels() (name, description, rerun string) {
	description = scenario.Description(p.sc)
	if note := p.spec.fallbackNote(); note != "" {
		description += ". Lab: " + note
	}
	r := Result{Scenario: p.sc, Seed: p.spec.Seed, lab: p.spec.labKind()}
	return "scenario " + p.sc.Name, description, RerunCommand(r, "etcdrill ")
}

// limitsOf lists what a scenario does not test on this kind of lab.
func (spec PlaySpec) limitsOf(sc scenario.Scenario) []string {
	named := strings.Join(scenario.EtcdVersions(sc), ", ")
	if spec.Stand != nil {
		return []string{"etcd versions other than " + cmp.Or(named, image.DefaultEtcd)}
	}
	return []string{"etcd versions other than " + cmp.Or(named, machine.EmbeddedVersion())}
}

// RerunCommand returns the command that reproduces a result.
func RerunCommand(r Result, prefix string) string {
	what := r.Scenario.Name
	if file := r.Scenario.File; file != "" {
		what = command.Quoted(file + r.Scenario.Selector)
	}
	again := fmt.Sprintf("%sscenario:run %s%s -seed=%d", prefix, what, r.Scenario.WorkloadFlags+r.Scenario.InventoryFlag+r.Scenario.EtcdFlag, r.Seed)
	if lab := LabOf(r); lab != rig.EmbeddedLab {
		again += " -lab=" + lab
	}
	if r.FailsOnlyStrictly {
		again += " -strict"
	}
	if m := r.Scenario.Mutant; m != "" {
		again += " -mutant=" + m
	}
	return again
}

// FailStrictly returns a result as a violation, for reasons that only -strict gives.
func FailStrictly(r Result, reasons []string) Result {
	r.Verdict = result.Violation
	r.Reasons = reasons
	r.FailsOnlyStrictly = true
	return r
}

// LimitedResult returns the result of a scenario that is not run, because it would meet a limit of its lab.
func LimitedResult(spec PlaySpec, sc scenario.Scenario, limit string) Result {
	return Result{Scenario: sc, Seed: spec.Seed, Verdict: result.Unknown, Reasons: []string{limit}, lab: spec.labKind(), Limit: limit}
}

// SkippedResult returns the result of a scenario that is not run.
func SkippedResult(spec PlaySpec, sc scenario.Scenario, seed int64, why string) Result {
	return Result{Scenario: sc, Seed: seed, Verdict: result.Skipped, Reasons: []string{why}, lab: spec.labKind()}
}
