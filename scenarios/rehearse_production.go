package scenarios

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
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/capture"
)

// Production is what a rehearsal has read from the real cluster.
type Production struct {
	// Capture describes the cluster. It is not needed if the Preflight has a Problem.
	Capture *capture.Capture
	// Preflight is how the procedure would begin there. A rehearsal of status has none.
	Preflight Preflight
	// Status is the cluster's status, for a rehearsal of its remedy.
	Status sop.Report
}

// A Preflight is the result of sop.Runner.Preflight.
type Preflight struct {
	Plan sop.PlanRecord `json:"plan"`
	// Problem is the text that the run would end with before its first change, and Status its
	// exit status. Problem is empty if the run would begin.
	Problem   string `json:"problem,omitempty"`
	Status    int    `json:"status"`
	Safeguard string `json:"safeguard,omitempty"` // the one that would refuse
}

// PreflightHook is the environment variable that makes a dry run in a lab print its Preflight
// as JSON.
const PreflightHook = "ETCDRILL_PREFLIGHT"

// wouldNotBegin reports a procedure that production would not begin. That needs no lab. It
// still makes a run directory, so that runs/latest is not an earlier pass.
func wouldNotBegin(spec RehearseSpec) (Summary, error) {
	began, line, pre := time.Now(), strings.Join(withoutProduction(spec.Args), " "), spec.Production.Preflight
	reason := "production would refuse it"
	if pre.Status != sop.ExitRefused {
		reason = "it would fail in production before its first change"
	}
	sum := Summary{Verdict: Pass, Seed: spec.Seed, Name: "rehearsal of " + line, Began: began, Rerun: spec.rerun(), Refused: pre.Safeguard, Checks: []Finding{}, Unknown: []string{},
		Procedures: []Procedure{{Name: line, Command: line, Main: true, Verdict: Unknown, Reason: reason, Status: pre.Status, Steps: []Step{}}}}
	sum.blame(Unknown, "%s: %s: %s", line, reason, pre.Problem)
	sum.Next = []NextStep{{"remove that cause, and rehearse again", spec.commandLine(spec.Args...)}}
	dir, err := makeRunDir(spec.Out, began)
	if err != nil {
		return sum, err
	}
	sum.Dir = string(dir)
	err = errors.Join(dir.begin(sum), sum.write(), dir.keep(check.Evidence{}), dir.writeReport(sum, check.Evidence{}))
	_, failed := fmt.Fprintf(spec.Report, "report: %s\n%s: %s, so no twin was built\n%s\n%s", dir.path(reportFile), sum.Verdict, reason, pre.Problem, sum.nextText())
	return sum, errors.Join(err, failed)
}

// ask runs a command that only reads the twin, and decodes the JSON that it prints.
func ask[T Preflight | sop.Report](ctx context.Context, s *executor, args []string, hooks ...string) (answer T, err error) {
	env := map[string]string{}
	maps.Copy(env, s.env)
	for _, name := range hooks {
		env[name] = "1"
	}
	o, err := s.rig.Command(ctx, Command{Args: args, Env: env, Out: s.dir.path("operators", "read-"+portableName(args[0]))})
	if err != nil {
		return answer, fmt.Errorf("%w: %w", errLab, err)
	}
	if err := json.Unmarshal([]byte(o.Stdout), &answer); err != nil {
		return answer, fmt.Errorf("%w: %s: exit status %d: %s", errLab, strings.Join(args, " "), o.Status, lastWords(o.Stderr))
	}
	return answer, nil
}

func (s *executor) twinStatus(ctx context.Context) (sop.Report, error) {
	return ask[sop.Report](ctx, s, []string{"status", "-json=true", "-sudo=true"})
}

// preflight returns the invocation that plans the main command on the twin and compares the plan
// with production's. It changes main to give the consent that this plan asks for.
func (rh *rehearsal) preflight(main *invocation) invocation {
	words, say, consent := main.args, main.say, ""
	if say == nil {
		say = func() []string { return words }
	}
	main.args, main.say = nil, func() []string { return slices.Concat(say(), listOf(consent)) }
	return invocation{name: "plan on the twin", loaded: main.loaded, check: func(ctx context.Context, s *executor, _ Outcome) error {
		args, err := s.fill(ctx, say())
		if err != nil {
			return err
		}
		own, err := ask[Preflight](ctx, s, append(args, "-plan=true"), PreflightHook)
		if err != nil {
			return err
		}
		if own.Plan.Consent != "" {
			consent = "-confirm=" + own.Plan.Consent
		}
		switch {
		case rh.production == nil:
		case own.Problem != "":
			rh.differs = "production would begin the procedure, but the twin does not: " + own.Problem
		default:
			c := planComparison{hosts: rh.production.Capture.Hosts, inLab: s.rig.backend.Here, databases: rh.captured.databases}
			c.postgresRuns = s.postgres != nil && s.postgres.database != nil
			rh.differs, rh.leftOut = c.compare(rh.production.Preflight.Plan, own.Plan)
			rh.containersRunMore = s.postgres == nil && main.loaded && slices.ContainsFunc(rh.leftOut, func(step sop.StepRecord) bool {
				return slices.Contains(rh.captured.postgresHosts, step.Host)
			})
		}
		return nil
	}}
}

// differences describes what only one of two lists has, or returns "". Their order is ignored,
// because it follows member IDs.
func differences(what string, production, twin []string) string {
	onlyTwin := slices.Clone(twin)
	var onlyProduction []string
	for _, entry := range production {
		if i := slices.Index(onlyTwin, entry); i >= 0 {
			onlyTwin = slices.Delete(onlyTwin, i, i+1)
		} else {
			onlyProduction = append(onlyProduction, entry)
		}
	}
	if len(onlyProduction)+len(onlyTwin) == 0 {
		return ""
	}
	text := fmt.Sprintf("the twin's %s differs from production's, so this run does not predict the real one", what)
	if len(onlyProduction) > 0 {
		text += "\nonly in production: " + strings.Join(onlyProduction, ", ")
	}
	if len(onlyTwin) > 0 {
		text += "\nonly in the twin: " + strings.Join(onlyTwin, ", ")
	}
	return text
}

// planCheck is the name of the comparison with production.
const planCheck = "same-as-production"

// judgeLikeness records whether the twin planned as production would. If it did not, even a
// violation says nothing about production.
func (rh *rehearsal) judgeLikeness(sum *Summary) {
	for _, s := range rh.leftOut {
		sum.NotRehearsed = append(sum.NotRehearsed, string(s.ID)+" "+s.Host)
	}
	switch {
	case rh.differs != "":
		found := Finding{Checker: planCheck, Verdict: Unknown, Reason: rh.differs}
		sum.Checks = append(sum.Checks, found)
		if sum.blamed(found); sum.Verdict == Violation {
			sum.Verdict = Unknown
		}
		last := len(sum.Reasons) - 1 // it explains the others, so it goes first
		sum.Reasons = slices.Concat(sum.Reasons[last:], sum.Reasons[:last])
	case rh.production != nil && sum.Verdict == Pass:
		sum.Checks = append(sum.Checks, Finding{Checker: planCheck, Verdict: Pass})
	}
}
