package scenarios

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
)

// A diagnosisTest is the ending of a scenario whose command is "status -json": the advice
// is followed to the letter until the cluster is healthy.
type diagnosisTest struct {
	id      string // of the first diagnosis
	says    string // is in its message
	loses   bool   // the remedy may lose acknowledged writes, and has to announce that
	removed string // the host whose member a fault has removed, if any
}

// remedyRounds is how often status may find something that needs action.
const remedyRounds = 3

// diagnosed: the first diagnosis has this ID, and the remedies make the cluster healthy.
func diagnosed(id, says string) Ending { return Ending{diagnosis: &diagnosisTest{id: id, says: says}} }

// followRemedies checks the first report of status, and then alternates between remedies and status.
func (p *scenarioRunner) followRemedies(ctx context.Context, s *executor, first Outcome) error {
	d := p.sc.Ending.diagnosis
	if d.removed != "" { // the checkers know the members from what the earlier commands left
		s.becomes(s.membersWithout(s.rig.here(d.removed)))
		for i := range s.results {
			s.results[i].after = slices.Clone(s.intended)
		}
	}
	due, err := needingAction(first)
	switch {
	case err != nil:
		return err
	case len(due) == 0:
		return fmt.Errorf("status found nothing that needs action; want %s", d.id)
	case due[0].ID != d.id || !strings.Contains(due[0].Message, s.rig.here(d.says)):
		return fmt.Errorf("the first diagnosis is %s (%s); want %s (%s)", due[0].ID, due[0].Message, d.id, d.says)
	case d.loses && due[0].Loses == "":
		return fmt.Errorf("%s does not announce that its remedy loses writes", d.id)
	}
	for round := 1; round <= remedyRounds; round++ {
		for _, found := range due {
			for _, line := range found.Remedy {
				if err := p.paste(ctx, s, line); err != nil {
					return fmt.Errorf("round %d, remedy of %s: %w", round, found.ID, err)
				}
			}
		}
		o, err := s.playNow(ctx, invocation{command: "status -json -check", statuses: []int{sop.ExitOK, sop.ExitFailed}})
		if err != nil {
			return err
		}
		if due, err = needingAction(o); err != nil {
			return err
		}
		if (o.Status == sop.ExitOK) != (len(due) == 0) {
			return fmt.Errorf("status -check exits with %d, and %d diagnoses need action", o.Status, len(due))
		}
		if len(due) == 0 {
			s.summary.Checks = append(s.summary.Checks, Finding{Checker: "remedy-works", Verdict: Pass, Reason: fmt.Sprintf("healthy after round %d", round)})
			return nil
		}
	}
	return fmt.Errorf("after %d rounds status still reports %s: %s %s", remedyRounds, due[0].ID, due[0].Message, due[0].Manual)
}

// needingAction reads the output of status -json.
func needingAction(o Outcome) ([]sop.Diagnosis, error) {
	var report sop.Report
	if err := json.Unmarshal([]byte(o.Stdout), &report); err != nil {
		return nil, fmt.Errorf("read the output of status: %w: %s", err, lastWords(o.Stderr))
	}
	return slices.DeleteFunc(report.Diagnoses, func(d sop.Diagnosis) bool { return !d.NeedsAction() }), nil
}

// paste runs one line of a remedy. A call of etcdrill gets the consent that it asks for.
func (p *scenarioRunner) paste(ctx context.Context, s *executor, line string) error {
	words, err := ssh.Words(line)
	if err != nil {
		return fmt.Errorf("%s: %w", line, err)
	}
	prefix := []string{"INVENTORY=" + s.rig.Inventory(), "CLUSTER=" + s.rig.Group, "etcdrill"}
	if s.rig.Group == "" {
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
	if procedureOf(args[0]).wholeCluster {
		args = append(args, "-confirm=CONSENT")
	}
	if _, err = s.playNow(ctx, invocation{args: args}); err == nil && args[0] == "removeMember" {
		p.injector.outlived(args[1])
	}
	return err
}

// outlived notes that the member on a host was removed, and with it any damage to its data.
func (k *injector) outlived(name string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if p.wound != nil && slices.Contains(p.wound.Hosts, name) && p.over.IsZero() {
			p.over = time.Now()
		}
	}
}

// playNow runs a command that was not known when the scenario began.
func (s *executor) playNow(ctx context.Context, r invocation) (Outcome, error) {
	const afterPlanned = 50 // in the names of the output files
	p := s.perform(ctx, afterPlanned+len(s.results), r)
	s.results = append(s.results, p)
	if p.verdict != Pass {
		return p.outcome, fmt.Errorf("%s: %s", r.title(), p.reason)
	}
	return p.outcome, nil
}
