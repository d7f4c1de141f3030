package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// QuietWindow is the length of the quiet window before each procedure of a drill or
// rehearsal, in which only the workload runs.
const QuietWindow = 1500 * time.Millisecond

// A RunSpec holds the settings that drills, rehearsals and benchmarks have in common.
type RunSpec struct {
	Name        string
	Description string // a description for the report; may be empty
	Rerun       string // the command that reproduces it
	Seed        int64  // the value of -seed; lab and workload use Rig.Seed
	Out         string
	Report      io.Writer
	Quiet       time.Duration
	Profile     workload.Profile // the workload's profile
	Rig         rig.Spec
	Limits      []string
	Phases      func(ctx context.Context, ex *Executor) (Phases, error)
	// Postgres, if not nil, runs the inventory's PostgreSQL cluster with these settings of
	// Patroni. A lab that cannot do that skips the run, unless postgresOptional is set.
	Postgres         *postgres.Settings
	postgresOptional bool
	// Ended, if not nil, is called after all steps have been run and checked, while the lab is
	// still up.
	Ended func(ctx context.Context, ex *Executor)
	// Expect, if not nil, derives from the final results what to expect in production.
	Expect func(sum result.Summary) []string
	// Next, if not nil, derives Summary.Next from them.
	Next func(sum result.Summary) []result.NextStep
	// Text, if not nil, formats the final report in place of Summary.Text.
	Text func(sum result.Summary) string
}

// Run builds the rig, runs the phases and the checkers, and saves the results.
func Run(ctx context.Context, spec RunSpec) (result.Summary, error) {
	if spec.Report == nil {
		spec.Report = io.Discard
	}
	began := time.Now()
	sum := result.Summary{Verdict: result.Pass, Seed: spec.Seed, Name: spec.Name, Began: began, EtcdVersion: machine.EmbeddedVersion(),
		Description: spec.Description, Rerun: spec.Rerun, Unknown: spec.Limits, Procedures: []result.Procedure{}, Checks: []result.Finding{}}
	dir, err := result.MakeDir(spec.Out, began)
	if err != nil {
		result.Blame(&sum, result.Infra, "%v", err)
		return sum, err
	}
	sum.Dir = string(dir)
	if err := dir.Begin(sum); err != nil {
		result.Blame(&sum, result.Infra, "%v", err)
		return sum, err
	}
	ex := &Executor{Evidence: judge.Evidence{Dir: dir, Summary: &sum, Seed: spec.Rig.Seed}, Quiet: spec.Quiet, Profile: spec.Profile}
	ex.Executor, ex.Meter = ex, starvation.Start()
	ex.Progress = func(format string, args ...any) {
		fmt.Fprintf(spec.Report, "%6.1f s  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	}
	fmt.Fprintf(spec.Report, "%s, seed %d, in %s\n", spec.Name, spec.Seed, dir)

	failed := ex.runOnLab(ctx, spec)
	ex.Meter.Stop()
	sum.StarvedSeconds = result.Seconds(ex.Meter.Since(began))
	if err := dir.MakePortable(); failed == nil && err != nil {
		failed = fmt.Errorf("rename the files of the run: %w", err)
	}
	ex.summarize()
	result.Locate(&sum, ex.History, ex.Moments)
	if spec.Expect != nil {
		sum.Expect = spec.Expect(sum)
	}
	if spec.Next != nil {
		sum.Next = spec.Next(sum)
	}
	sum.Seconds = result.Seconds(time.Since(began))
	// Time that is not attributed to any etcdrill run counts as the drill's own.
	sum.Time.Own += max(sum.Seconds-result.TotalTime(sum.Time), 0)
	if err := result.WriteSummary(&sum); failed == nil {
		failed = err
	}
	if err := dir.SaveEvidence(ex.Collected); failed == nil {
		failed = err
	}
	if err := dir.WriteReport(sum, ex.Collected); failed == nil {
		failed = err
	}
	text := sum.Text()
	if spec.Text != nil {
		text = spec.Text(sum)
	}
	if _, err := io.WriteString(spec.Report, "\n"+text); failed == nil && err != nil {
		failed = fmt.Errorf("report: %w", err)
	}
	return sum, failed
}

// runOnLab is the part of Run during which the lab is up.
func (ex *Executor) runOnLab(ctx context.Context, spec RunSpec) error {
	ex.Progress("starting the lab")
	r, err := rig.Build(ctx, spec.Rig)
	if err != nil {
		result.Blame(ex.Summary, ex.UnlessInterrupted(ctx, result.Infra), "%v", err)
		return err
	}
	ex.Rig = r
	defer func() {
		down, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		if err := r.Backend.Leave(down); err != nil {
			result.Blame(ex.Summary, result.Infra, "take the lab down: %v", err)
		}
	}()
	phases, err := spec.Phases(ctx, ex)
	if err != nil {
		result.Blame(ex.Summary, ex.UnlessInterrupted(ctx, result.Infra), "%v", err)
	} else {
		ex.runPhases(ctx, ex.withPostgres(spec, phases))
	}
	if spec.Ended != nil {
		spec.Ended(ctx, ex)
	}
	ex.voidIfSetUpFailed()
	ex.VoidIfUnreached()
	ex.voidIfLimited()
	if ex.Env["ETCDRILL_MUTANT"] == "" { // a mutant's status proves nothing
		ex.Diagnose(ctx)
	}
	result.Conclude(ex.Summary)
	result.AddHint(ex.Summary, ex.script.hint)
	return errors.Join(rig.SaveMemberLogs(context.WithoutCancel(ctx), ex.Dir, r), ex.savePostgresLogs(context.WithoutCancel(ctx)))
}

// RunOn is Run on a kind of lab that ChooseLab has returned.
func (spec RunSpec) RunOn(ctx context.Context, kind string, machines rig.MachineSpec) (sum result.Summary, err error) {
	spec.Rig.Loopback = kind == rig.LoopbackLab
	databases := rig.PostgresHosts(spec.Rig.Inventory, spec.Rig.Group)
	if kind != rig.ContainerLab || len(databases) == 0 {
		spec.Postgres = nil
	} else {
		spec.Postgres, spec.postgresOptional = cmp.Or(spec.Postgres, new(postgres.DefaultSettings())), true
	}
	if kind != rig.ContainerLab {
		spec.Limits = append(spec.Limits, "real SSH, systemd and sudo: the lab simulates them")
		return Run(ctx, spec)
	}
	if spec.Rig.Stand, err = rig.NewStandFor(ctx, machines, spec.Rig, spec.Report); err != nil {
		return result.Summary{Verdict: result.Infra, Seed: spec.Seed}, err
	}
	defer func() { err = errors.Join(err, rig.RemoveStand(ctx, spec.Rig.Stand)) }()
	return Run(ctx, spec)
}
