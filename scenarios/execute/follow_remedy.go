package execute

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// remedyRounds is how often status may find something that needs action.
const remedyRounds = 3

// followRemedies checks the first report of status, and then alternates between remedies and status.
func (p *scenarioRunner) followRemedies(ctx context.Context, ex *Executor, first rig.Outcome) error {
	d := p.sc.Ending.Diagnosis
	if d.Removed != "" { // the checkers know the members from what the earlier commands left
		ex.SetMembers(ex.MembersWithout(ex.Rig.InLab(d.Removed)))
		for i := range ex.Results {
			ex.Results[i].after = slices.Clone(ex.Members)
		}
	}
	due, err := judge.NeedingAction(first)
	switch {
	case err != nil:
		return err
	case len(due) == 0:
		return fmt.Errorf("status found nothing that needs action; want %s", d.ID)
	case due[0].ID != d.ID:
		return fmt.Errorf("the first diagnosis is %s (%s); want %s", due[0].ID, due[0].Message, d.ID)
	case !strings.Contains(due[0].Message, ex.Rig.InLab(d.Message)):
		return fmt.Errorf("the first diagnosis is %s (%s); want %s (%s)", due[0].ID, due[0].Message, d.ID, d.Message)
	case d.Loses && underCondition(due[0]).Loses == "":
		return fmt.Errorf("%s does not announce that its remedy loses writes", d.ID)
	}
	for round := 1; round <= remedyRounds; round++ {
		for _, found := range due {
			for _, line := range underCondition(found).Remedy {
				if err := p.runRemedyLine(ctx, ex, line); err != nil {
					return fmt.Errorf("round %d, remedy of %s: %w", round, found.ID, err)
				}
			}
		}
		o, err := ex.RunNow(ctx, Invocation{Command: "status -json -check", Statuses: []int{output.ExitOK, output.ExitFailed}})
		if err != nil {
			return err
		}
		if due, err = judge.NeedingAction(o); err != nil {
			return err
		}
		if (o.Status == output.ExitOK) != (len(due) == 0) {
			return fmt.Errorf("status -check exits with %d, and %d diagnoses need action", o.Status, len(due))
		}
		if len(due) == 0 {
			ex.Summary.Checks = append(ex.Summary.Checks, result.Finding{Checker: "remedy-works", Verdict: result.Pass, Reason: fmt.Sprintf("healthy after round %d", round)})
			return nil
		}
	}
	return fmt.Errorf("after %d rounds status still reports %s: %s %s", remedyRounds, due[0].ID, due[0].Message, due[0].Manual)
}

// underCondition takes the commands that depend on a condition for the remedy. A fault that lasts meets it.
func underCondition(d report.Diagnosis) report.Diagnosis {
	if len(d.Choices) > 0 && d.Choices[0].OnlyIf != "" {
		d.Remedy, d.Loses = d.Choices[0].Commands, d.Choices[0].Loses
	}
	return d
}

// runRemedyLine runs one line of a remedy. A call of etcdrill gets the consent that it asks for.
func (p *scenarioRunner) runRemedyLine(ctx context.Context, ex *Executor, line string) error {
	words, err := ssh.Words(line)
	if err != nil {
		return fmt.Errorf("%s: %w", line, err)
	}
	prefix := []string{"INVENTORY=" + ex.Rig.Inventory(), "CLUSTER=" + ex.Rig.Group, "etcdrill"}
	if ex.Rig.Group == "" {
		prefix = slices.Delete(prefix, 1, 2)
	}
	if !slices.Contains(words, "etcdrill") {
		if out, err := exec.CommandContext(ctx, "sh", "-c", line).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", line, err, out)
		}
		return nil
	}
	if len(words) <= len(prefix) || !slices.Equal(words[:len(prefix)], prefix) {
		return fmt.Errorf("%s: it does not begin with %s", line, strings.Join(prefix, " "))
	}
	args := words[len(prefix):]
	if scenario.ProcedureOf(args[0]).WholeCluster {
		args = append(args, "-confirm=CONSENT")
	}
	if _, err = ex.RunNow(ctx, Invocation{Args: args}); err == nil && args[0] == "removeMember" {
		p.injector.noteRemoved(args[1])
	}
	return err
}
