package etcdtest

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/target"
)

// maxSweepLabs does not grow with the CPUs, because the members of all labs sync to one disk.
const maxSweepLabs = 4

var oneSweep sync.Mutex

// KillAtEachStep tests that a command, such as "patchHost LEADER", can resume. It first runs the command without
// interruption. Then it kills the command before, during and after the action of each step, each time in a new
// lab under load, and runs it again. Every second run must succeed, pass the built-in checks, and leave the
// same state as the uninterrupted run.
//
// The first member, 10.10.10.10, is the leader when the command starts, so that all runs have the same steps.
// At most four labs exist at once, or two with one CPU, however many tests call it in parallel.
// For checks of your own, or a sample of the kills, use RunScenario with [scenarios.Sweep].
func KillAtEachStep(t testing.TB, command string, options ...Option) {
	t.Helper()
	sweep(t, command, scenarios.Sweep{}, options)
}

// KillAtEachStepWithElection is KillAtEachStep with another leader for each second run. That finds a procedure
// whose steps depend on who leads.
func KillAtEachStepWithElection(t testing.TB, command string, options ...Option) {
	t.Helper()
	sweep(t, command, scenarios.Sweep{Unseat: true}, options)
}

func sweep(t testing.TB, command string, kills scenarios.Sweep, options []Option) {
	t.Helper()
	sameLeader := WithStart(func(s *scenarios.Start) {
		if s.Hosts != 1 && !s.Blank {
			s.Before = slices.Concat([]string{"moveLeader -to=10.10.10.10"}, s.Before)
		}
	})
	sc := scenarios.Scenario{Name: "kill", Procedure: withConsent(command), Sweep: &kills}
	fewLabs := func(s *settings) error {
		s.AtOnce = min(maxSweepLabs, 2*runtime.GOMAXPROCS(0))
		return nil
	}
	oneSweep.Lock()
	defer oneSweep.Unlock()
	uninterrupted := RunScenario(t, sc, append(slices.Clip(options), sameLeader, fewLabs)...)
	if missing := undeclaredSteps(uninterrupted); len(missing) > 0 {
		t.Errorf("etcdtest: %s has steps that faults and scenario:explore cannot use: add %s to its Target.Steps",
			command, strings.Join(missing, ", "))
	}
}

// withConsent confirms the deletions of a runbook, as a scenario file does.
func withConsent(command string) string {
	name, _, _ := strings.Cut(command, " ")
	if target, _ := target.CustomNamed(name); target.Runbook != nil && !strings.Contains(command, " -confirm=") {
		return command + " -confirm=CONSENT"
	}
	return command
}

// undeclaredSteps returns the steps in which a custom target has acted, and which its declaration lacks.
func undeclaredSteps(r scenarios.Result) (ids []string) {
	name, _, _ := strings.Cut(r.Scenario.Procedure, " ")
	target, isCustom := target.CustomNamed(name)
	if !isCustom || target.Runbook != nil { // a runbook declares nothing
		return nil
	}
	for _, m := range r.Points {
		if id := string(m.StepID); m.State == journal.Recorded && !slices.Contains(target.Steps, plan.StepID(id)) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// describeKill returns a sentence that names the step at which a run of a sweep was killed. It is empty
// for any other run.
func describeKill(sweep, run scenarios.Scenario) string {
	if sweep.Sweep == nil || run.Sweep != nil {
		return ""
	}
	at := run.Strikes[len(sweep.Strikes)].At // the kill follows the sweep's own faults
	return fmt.Sprintf("%s did not pass when it was killed at step %s (%s) and run again.\n",
		sweep.Procedure, at.Step, at.State)
}
