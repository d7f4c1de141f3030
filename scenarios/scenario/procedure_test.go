package scenario

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
)

func TestEveryProcedureHasARecord(t *testing.T) {
	var targets, records []string
	for _, declared := range target.All() {
		if slices.ContainsFunc(declared.Flags, func(f target.Flag) bool { return f.Name == "plan" }) {
			targets = append(targets, declared.Name)
		}
	}
	for _, p := range Procedures() {
		records = append(records, p.Name)
		require.NotEmpty(t, p.Steps, p.Name)
		for _, id := range p.Steps {
			require.True(t, id.Known(), "%s: %s", p.Name, id)
		}
	}
	require.ElementsMatch(t, targets, records, "every procedure needs one record in procedure_*.go")
}

// plannedSteps returns the steps in the golden plans of package sop, by procedure.
func plannedSteps(t *testing.T) map[string][]moment.Moment {
	files, err := filepath.Glob("../../sop/testdata/plan/*.txt")
	require.NoError(t, err)
	step := regexp.MustCompile(`^ +[-=] (?:[0-9.]+ +)?(.*) \[([a-z-]+)\]$`)
	all := map[string][]moment.Moment{}
	for _, file := range files {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		name := ""
		for _, line := range strings.Split(string(content), "\n") {
			if typed, ok := strings.CutPrefix(line, "plan "); ok {
				name = ProcedureOf(typed).Name
			} else if m := step.FindStringSubmatch(line); m != nil {
				all[name] = append(all[name], moment.Moment{Title: m[1], StepID: plan.StepID(m[2])})
			}
		}
	}
	require.NotEmpty(t, all["addMember"])
	return all
}

func TestRecordsAgreeWithThePlans(t *testing.T) {
	planned := plannedSteps(t)
	for _, p := range Procedures() {
		for _, m := range planned[p.Name] {
			require.Contains(t, p.Steps, m.StepID, "the record of %s lacks a step of its plans", p.Name)
		}
		require.NoError(t, p.checkInvariants())
		for _, w := range p.Invariants {
			if p.Name == "reloadConfig" {
				continue // its golden plans are without -restart, which plans the steps of restart
			}
			require.True(t, slices.ContainsFunc(planned[p.Name], func(m moment.Moment) bool { return moment.MatchesStep(w.At, m) }), "no golden plan of %s has the step of invariant %s", p.Name, w.Name)
		}
	}
}

func TestInvariantAtAStepThatCannotOccur(t *testing.T) {
	p := ProcedureOf("restart")
	for _, w := range []Invariant{{At: moment.Before(plan.StepPromote)}, {At: moment.Before("restrat")}, {At: moment.OnceApplied(plan.StepRestart)}, {At: moment.Before(plan.StepRestart), also: refreshSteps()}, {}} {
		w.Name = "x"
		p.Invariants = []Invariant{w}
		require.ErrorContains(t, p.checkInvariants(), "invariant x: ", "%v", w.At)
	}
}
