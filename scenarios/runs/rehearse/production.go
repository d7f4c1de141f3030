package rehearse

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/output/describe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/target"
)

// Production is what a rehearsal has read from the real cluster.
type Production struct {
	// Capture describes the cluster. It is not needed if the Preflight has a Problem. If both are
	// missing, production was not reached, and the verdict is unknown.
	Capture *capture.Capture
	// Preflight is how the procedure would begin there. A rehearsal of status has none.
	Preflight Preflight
	// Status is the cluster's status, for a rehearsal of its remedy.
	Status report.Report
	// TwinData is what the twin of a runbook needs.
	TwinData target.TwinData `json:"-"`
}

// A Preflight is the result of sop.Runner.Preflight.
type Preflight struct {
	Plan plan.PlanRecord `json:"plan"`
	// Problem is the text that the run would end with before its first change, and Status its
	// exit status. Problem is empty if the run would begin.
	Problem   string `json:"problem,omitempty"`
	Status    int    `json:"status"`
	Safeguard string `json:"safeguard,omitempty"` // the one that would refuse
	// ChangesPasswords is set if the run also changes passwords, and Plan lacks those steps.
	ChangesPasswords bool `json:"-"`
}

// PreflightHook is the environment variable that makes a dry run in a lab print its Preflight
// as JSON.
const PreflightHook = "ETCDRILL_PREFLIGHT"

// wouldNotBegin reports a procedure that production would not begin.
func wouldNotBegin(spec RehearseSpec) (result.Summary, error) {
	pre := spec.Production.Preflight
	reason := "production would refuse it"
	if pre.Status != output.ExitRefused {
		reason = "it would fail in production before its first change"
	}
	again := result.NextStep{Purpose: "remove that cause, and rehearse again", Command: spec.commandLine(spec.Args...)}
	return endWithoutTwin(spec, reason, pre, []result.NextStep{again})
}

// notReached reports a rehearsal that knows nothing about production.
func notReached(spec RehearseSpec) (result.Summary, error) {
	next := []result.NextStep{{Purpose: "find out why", Command: spec.commandLine(StatusVerb)}}
	if len(spec.Args) > 0 && spec.Args[0] != StatusVerb { // a healthy twin needs no remedy
		next = append(next, result.NextStep{
			Purpose: "or rehearse it on a twin from the inventory alone",
			Command: spec.commandLine(append(withoutFlags(spec.Args, "inventoryonly"), "-inventoryOnly")...),
		})
	}
	pre := Preflight{Problem: describe.ErrNothingToCapture.Error(), Status: output.ExitUndecided}
	return endWithoutTwin(spec, "production was not reached", pre, next)
}

// endWithoutTwin gives a rehearsal the verdict unknown. That needs no lab. It still makes a run
// directory, so that runs/latest is not an earlier pass.
func endWithoutTwin(spec RehearseSpec, reason string, pre Preflight, next []result.NextStep) (result.Summary, error) {
	began := time.Now()
	line := strings.Join(withoutProduction(spec.Args), " ")
	sum := result.Summary{Verdict: result.Pass, Seed: spec.Seed, Name: "rehearsal of " + line, Began: began, Rerun: spec.rerun(), Refused: pre.Safeguard, Checks: []result.Finding{}, Unknown: []string{},
		Procedures: []result.Procedure{{Name: line, Command: line, Main: true, Verdict: result.Unknown, Reason: reason, Status: pre.Status, Steps: []result.Step{}}}}
	result.Blame(&sum, result.Unknown, "%s: %s: %s", line, reason, pre.Problem)
	sum.Next = next
	dir, err := result.MakeDir(spec.Out, began)
	if err != nil {
		return sum, err
	}
	sum.Dir = string(dir)
	err = errors.Join(dir.Begin(sum), result.WriteSummary(&sum), dir.SaveEvidence(check.Evidence{}), dir.WriteReport(sum, check.Evidence{}))
	nextText := result.NextStepsText(&sum)
	if len(next) == 1 && strings.Contains(pre.Problem, next[0].Command) { // a refusal ends with the command that was typed
		nextText = ""
	}
	_, failed := fmt.Fprintf(spec.Report, "report: %s\n%s: %s, so no twin was built\n%s\n%s",
		dir.Path(result.ReportFile), sum.Verdict, reason, pre.Problem, nextText)
	return sum, errors.Join(err, failed)
}

// ask runs a command that only reads the twin, and decodes the JSON that it prints.
func ask[T Preflight | report.Report](ctx context.Context, ex *execute.Executor, args []string, hooks ...string) (answer T, err error) {
	env := map[string]string{}
	maps.Copy(env, ex.Env)
	for _, name := range hooks {
		env[name] = "1"
	}
	o, err := ex.Rig.Command(ctx, rig.Command{Args: args, Env: env, Out: ex.Dir.Path("operators", "read-"+result.PortableName(args[0]))})
	if err != nil {
		return answer, fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	}
	if err := json.Unmarshal([]byte(o.Stdout), &answer); err != nil {
		return answer, fmt.Errorf("%w: %s: exit status %d: %s", rig.ErrInfrastructure, strings.Join(args, " "), o.Status, rig.ErrorMessage(o.Stderr))
	}
	return answer, nil
}

func twinStatus(ctx context.Context, ex *execute.Executor) (report.Report, error) {
	return ask[report.Report](ctx, ex, []string{"status", "-json=true", "-sudo=true"})
}

// preflight returns the action that plans the main command on the twin and compares the plan
// with production's. It changes main to give the consent that this plan asks for.
func (rh *rehearsal) preflight(main *execute.Invocation) execute.Action {
	words, say, consent := main.Args, main.LateArgs, ""
	if say == nil {
		say = func() []string { return words }
	}
	main.Args, main.LateArgs = nil, func() []string { return slices.Concat(say(), ListOf(consent)) }
	return execute.Action{Name: "plan on the twin", UnderLoad: main.UnderLoad, Do: func(ctx context.Context, ex *execute.Executor) error {
		args, err := ex.Fill(ctx, say())
		if err != nil {
			return err
		}
		own, err := ask[Preflight](ctx, ex, append(args, "-plan=true"), PreflightHook)
		if err != nil {
			return err
		}
		if own.Plan.Consent != "" {
			consent = "-confirm=" + own.Plan.Consent
		}
		if rh.production != nil {
			rh.comparePlans(ex, own, main.UnderLoad)
		}
		return nil
	}}
}

// comparePlans compares what production would change with what the twin will.
func (rh *rehearsal) comparePlans(ex *execute.Executor, own Preflight, isUnderLoad bool) {
	hosts, pl := rh.sampledProduction()
	c := planComparison{hosts: hosts, inLab: ex.Rig.Backend.Here, databases: rh.Captured.Databases}
	c.isList = rh.isList()
	c.notCaptured = rh.Captured.Unknown
	c.lackedDiagnoses = rh.Captured.LackedDiagnoses
	c.postgresRuns = ex.Postgres != nil && ex.Postgres.Database != nil
	d := c.compare(pl, own.Plan)
	rh.mismatch = c.mismatchOf(d, own.Problem)
	rh.leftOut = d.stepsLeftOut
	rh.backupsLeftOut = d.backupsLeftOut
	rh.settingsLeftOut = d.settingsLeftOut
	isOnDatabase := func(step plan.StepRecord) bool { return slices.Contains(rh.Captured.PostgresHosts, step.Host) }
	rh.containersRunMore = ex.Postgres == nil && isUnderLoad && slices.ContainsFunc(rh.leftOut, isOnDatabase)
}

// sampledProduction returns production's hosts and plan, without the hosts that the twin leaves out.
func (rh *rehearsal) sampledProduction() ([]capture.Host, plan.PlanRecord) {
	leavesOut := rh.Captured.LeavesOut
	hosts := slices.DeleteFunc(slices.Clone(rh.production.Capture.Hosts), func(h capture.Host) bool { return leavesOut(h.Name) })
	pl := rh.production.Preflight.Plan
	pl.Steps = slices.DeleteFunc(slices.Clone(pl.Steps), func(s plan.StepRecord) bool { return leavesOut(s.Host) })
	return hosts, pl
}

// PlanCheck is the name of the comparison with production.
const PlanCheck = "same-as-production"

// compareWithProduction records whether the twin planned as production would. If it did not, even a
// violation says nothing about production.
func (rh *rehearsal) compareWithProduction(sum *result.Summary) {
	for _, s := range slices.Concat(rh.leftOut, rh.backupsLeftOut) {
		sum.NotRehearsed = append(sum.NotRehearsed, string(s.ID)+" "+s.Host)
	}
	if rh.production != nil && rh.production.Preflight.ChangesPasswords {
		sum.NotRehearsed = append(sum.NotRehearsed, string(plan.StepChangePassword))
	}
	for _, name := range rh.settingsLeftOut {
		sum.NotRehearsed = append(sum.NotRehearsed, result.SettingNotRehearsed+name)
	}
	switch {
	case rh.differs():
		found := result.Finding{Checker: PlanCheck, Verdict: result.Unknown, Reason: rh.mismatch.reason()}
		sum.Checks = append(sum.Checks, found)
		if result.BlameFinding(sum, found); sum.Verdict == result.Violation {
			sum.Verdict = result.Unknown
		}
		last := len(sum.Reasons) - 1 // it explains the others, so it goes first
		sum.Reasons = slices.Concat(sum.Reasons[last:], sum.Reasons[:last])
	case rh.production != nil && sum.Verdict == result.Pass:
		sum.Checks = append(sum.Checks, result.Finding{Checker: PlanCheck, Verdict: result.Pass})
	}
}
