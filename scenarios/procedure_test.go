package scenarios

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/backend"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestEveryProcedureHasARecord(t *testing.T) {
	var targets, records []string
	for _, target := range command.Targets() {
		if slices.ContainsFunc(target.Flags, func(f command.Flag) bool { return f.Name == "plan" }) {
			targets = append(targets, target.Name)
		}
	}
	for _, p := range procedures() {
		records = append(records, p.name)
		require.NotEmpty(t, p.steps, p.name)
		for _, id := range p.steps {
			require.True(t, id.Known(), "%s: %s", p.name, id)
		}
	}
	require.ElementsMatch(t, targets, records, "every procedure needs one record in procedure_*.go")
}

// plannedSteps returns the steps in the golden plans of package sop, by procedure.
func plannedSteps(t *testing.T) map[string][]Moment {
	files, err := filepath.Glob("../sop/testdata/plan/*.txt")
	require.NoError(t, err)
	step := regexp.MustCompile(`^ +[-=] (?:[0-9.]+ +)?(.*) \[([a-z-]+)\]$`)
	all := map[string][]Moment{}
	for _, file := range files {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		name := ""
		for _, line := range strings.Split(string(content), "\n") {
			if typed, ok := strings.CutPrefix(line, "plan "); ok {
				name = procedureOf(typed).name
			} else if m := step.FindStringSubmatch(line); m != nil {
				all[name] = append(all[name], Moment{Title: m[1], StepID: sop.StepID(m[2])})
			}
		}
	}
	require.NotEmpty(t, all["addMember"])
	return all
}

func TestRecordsAgreeWithThePlans(t *testing.T) {
	planned := plannedSteps(t)
	for _, p := range procedures() {
		for _, m := range planned[p.name] {
			require.Contains(t, p.steps, m.StepID, "the record of %s lacks a step of its plans", p.name)
		}
		require.NoError(t, p.checkInvariants())
		for _, w := range p.invariants {
			if p.name == "reloadConfig" {
				continue // its golden plans are without -restart, which plans the steps of restart
			}
			require.True(t, slices.ContainsFunc(planned[p.name], w.At.names), "no golden plan of %s has the step of invariant %s", p.name, w.Name)
		}
	}
}

func TestBuiltInScenariosUseStepIDs(t *testing.T) {
	all, err := All("", 0)
	require.NoError(t, err)
	for n := range 100 {
		all = append(all, draw(1, n))
	}
	for _, s := range all {
		steps := slices.Clone(s.Swarm)
		for _, k := range s.Strikes {
			steps = append(steps, k.At.Step, k.Until.Step)
		}
		require.Subset(t, append(procedureOf(s.Procedure).stepNames(), ""), steps, s.Name)
	}
}

func TestInvariantAtAStepThatCannotOccur(t *testing.T) {
	p := procedureOf("restart")
	for _, w := range []Watch{{At: before(sop.StepPromote)}, {At: before("restrat")}, {At: applied(sop.StepRestart)}, {At: before(sop.StepRestart), also: refreshSteps()}, {}} {
		w.Name = "x"
		p.invariants = []Watch{w}
		require.ErrorContains(t, p.checkInvariants(), "invariant x: ", "%v", w.At)
	}
}

func TestInvariantsThatWereNeverEvaluatedAreReported(t *testing.T) {
	holds := func(context.Context, *evidence, Moment, string) error { return nil }
	k := &injector{env: &fault.Ground{}, counted: visits{}, verdict: Pass,
		strikes: []*pending{{Strike: Strike{At: before(sop.StepStart), Fault: posed{Fault: fault.Pause(host12)}}}},
		watches: []Watch{
			{Name: "early", At: before(sop.StepAddLearner), Look: holds},
			{Name: "under-fault", At: before(sop.StepPromote), Look: holds},
			{Name: "late", At: before(sop.StepRefreshConfig), Look: holds},
		}}
	for i, id := range []sop.StepID{sop.StepAddLearner, sop.StepStart, sop.StepPromote} {
		k.moment(t.Context(), nil, Moment{N: i + 1, Step: i + 1, StepID: id, State: sop.Began})
	}
	sum := Summary{Verdict: Pass, Invariants: k.invariantUse()}
	require.Equal(t, []InvariantUse{{"early", "add-learner", 1, 0}, {"under-fault", "promote", 0, 1}, {"late", "refresh-config", 0, 0}}, sum.Invariants)
	require.Contains(t, unfolded(sum.Text()), "invariant never evaluated: under-fault (a fault was active at step promote) invariant never evaluated: late (step refresh-config was not reached)")
	require.NotContains(t, sum.Text(), "early")
}

func TestInvariantsThatNoScenarioEvaluatedAreReported(t *testing.T) {
	sum := Summary{Invariants: []InvariantUse{{"early", "add-learner", 1, 0}, {"under-fault", "promote", 0, 1}, {"late", "refresh-config", 0, 0}}}
	other := Summary{Invariants: []InvariantUse{{"early", "add-learner", 0, 0}, {"under-fault", "promote", 2, 0}}}
	add := Scenario{Procedure: "addMember " + host13}
	res := SuiteResult{Results: []Result{{Scenario: add, Summary: sum}, {Scenario: add, Summary: other}}}
	text := res.Text(SuiteSpec{})
	require.Contains(t, text, "NEVER EVALUATED addMember: invariant late (step refresh-config was not reached)\n")
	require.Equal(t, 1, strings.Count(text, "NEVER EVALUATED"))
}

// switchable is a lab in which faults do nothing.
type switchable struct{ fault.Lab }

func (switchable) Host(name string) host.Host                                 { return backend.Unreachable(name, errors.New("off")) }
func (switchable) Power(context.Context, string, bool) error                  { return nil }
func (switchable) Link(context.Context, string, string, netswitch.Rule) error { return nil }
func (switchable) Counters(context.Context) (map[netswitch.Link]netswitch.Counter, error) {
	return nil, nil
}

func TestOnlyTheLabExemptsAHostFromGoals(t *testing.T) {
	hosts := []string{host10, host12}
	for _, c := range []struct {
		fault  fault.Fault
		healed bool // before the operator began
		want   []string
	}{
		{fault.PowerOff(host12), false, hosts[:1]},
		{fault.Blackhole(host12), false, hosts[:1]},
		{fault.Blackhole(host12), true, hosts},
		{fault.Cut(host10, host12), false, hosts},
		{fault.Degrade(fault.Admin, host12, fault.Slow(time.Millisecond, 0)), false, hosts},
	} {
		p := &pending{Strike: Strike{Fault: c.fault}}
		k := &injector{strikes: []*pending{p}, env: &fault.Ground{Lab: switchable{}, Cast: fault.Troupe{Hands: [2]string{embedded.Admin, embedded.Client}}}}
		require.NoError(t, k.begin(t.Context()))
		if c.healed {
			require.NoError(t, k.heal(t.Context(), p))
		}
		run := invocationResult{outcome: Outcome{Stderr: host10 + " cannot be reached\n" + host12 + " cannot be reached"}}
		run.unreachable = k.unreachable(window{time.Now(), time.Now().Add(time.Second)})
		require.Equal(t, c.want, new(executor).completed(run).answersFor(hosts), "%s, healed: %t", c.fault, c.healed)
	}
}

func TestMutantsOfOneProcedureLeaveOthersAlone(t *testing.T) {
	m, err := MutantNamed("ca-without-restart")
	require.NoError(t, err)
	require.IsNotType(t, sop.RotateAuthority{}, m.Procedure(sop.RotateAuthority{Stride: sop.Trust}))
	require.IsType(t, sop.RotateAuthority{}, m.Procedure(sop.RotateAuthority{Stride: sop.Sign}))
	for _, m := range Mutants() {
		require.True(t, m.bug.Of == "" || procedureOf(m.bug.Of).steps != nil, "%s is of %s", m.Name, m.bug.Of)
	}
}

func TestMutantsKeepTheOptionalMethods(t *testing.T) {
	m, err := MutantNamed("ignore-clocks")
	require.NoError(t, err)
	upgrade := m.Procedure(sop.Upgrade{Version: "3.7.3"})
	require.IsNotType(t, sop.Upgrade{}, upgrade)
	target, ok := sop.ProcedureAs[sop.VersionTargeter](upgrade)
	require.True(t, ok)
	require.Equal(t, "3.7.3", target.Target())
	_, ok = sop.ProcedureAs[sop.BackendInspector](upgrade)
	require.True(t, ok)
	_, ok = sop.ProcedureAs[sop.Destructive](upgrade)
	require.False(t, ok)
}
