package scenario

import (
	"cmp"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestParseFaults(t *testing.T) {
	for spec, want := range map[string][]Strike{
		"isolate:leader@promote+3s":     {{At: moment.Before(plan.StepPromote), Fault: fault.Isolate(fault.Leader), For: 3 * time.Second}},
		"pause":                         {{Fault: fault.Pause(fault.Leader)}},
		"crash:fd00::12@start#2+1m1s":   {{At: moment.Nth(moment.Before(plan.StepStart), 2), Fault: fault.Crash("fd00::12"), For: 61 * time.Second}},
		"loss=25%:subject":              {{Fault: fault.Degrade(fault.Subject, fault.Everyone, netswitch.Rule{Loss: 0.25})}},
		"slow-disk:follower":            {{Fault: fault.SlowSync(fault.Follower, 300*time.Millisecond)}},
		"kill:leader@promote.applied#2": {{At: moment.Nth(moment.OnceApplied(plan.StepPromote), 2), Fault: fault.Kill(fault.Leader)}},
		"crash:voters@exit+end":         {{At: moment.Afterwards(), Fault: fault.Crash(fault.Voters), Stays: true}},
		"quota=64KiB:subject@1.5s":      {{At: moment.Before("1.5s"), Fault: fault.SmallQuota(fault.Subject, 1<<16)}},
		"lose-reply@add-learner, kill-operator@start": {
			{At: moment.OnceRecorded(plan.StepAddLearner), Fault: fault.LoseReply()}, {At: moment.Before(plan.StepStart), Fault: fault.KillOperator()},
		},
	} {
		got, err := ParseFaults(spec, "addMember")
		require.NoError(t, err, spec)
		require.Len(t, got, len(want), spec)
		for i := range want {
			require.Equal(t, want[i].Fault.Source(), got[i].Fault.Source(), spec)
			require.Equal(t, want[i].At, got[i].At, spec)
			require.Equal(t, want[i].For, got[i].For, spec)
			require.Equal(t, want[i].Stays, got[i].Stays, spec)
		}
	}
}

func TestWrongFaults(t *testing.T) {
	for spec, want := range map[string]string{
		"isolate,":                 "write NAME",
		"pause+3s@restart":         "+3s@restart is not a positive duration",
		"isolat:leader":            "there is no fault isolat; did you mean isolate?",
		"pause:boss":               "neither an IP address nor a role; use one of leader,",
		"pause@0s":                 "is not a time after the start",
		"cut=10.0.0.1:10.0.0.1":    "has no link to itself",
		"pause@promote":            "restart has no step promote; use one of",
		"pause@restart#0":          "write NAME",
		"pause+0s":                 "not a positive duration",
		"pause=3s":                 "takes no value",
		"loss=0.1":                 "such as loss=10%",
		"loss=NaN%":                "such as loss=10%",
		"delay=fast":               "such as delay=100ms",
		"kill+3s":                  "takes no duration",
		"kill-operator":            "needs a step",
		"kill-operator:leader@x":   "takes no target",
		"pause:target":             "needs @STEP",
		"pause@restart.don":        "did you mean done?",
		"pause@restart.applied":    "has no state",
		"interrupt@exit":           "is not a step",
		"interrupt@restart+end":    "takes no duration",
		"write=5:leader":           "takes no target",
		"quota=64":                 "such as quota=64KiB",
		"delete=/a/../../b":        "absolute path",
		"edit=/etc/etcd/etcd.conf": "needs the option old",
		"pause:subject":            "has no subject",
	} {
		_, err := ParseFaults(spec, "restart")
		require.ErrorIs(t, err, ErrScenario, spec)
		require.ErrorContains(t, err, want, spec)
	}
}

func TestFaultBeforeAStepThatOnlyWaits(t *testing.T) {
	skipped := func(id plan.StepID) moment.Moment { return moment.Moment{StepID: id, State: journal.Skipped} }
	require.True(t, moment.Matches(moment.Before(plan.StepWaitCaughtUp), skipped(plan.StepWaitCaughtUp)))
	require.True(t, moment.Matches(moment.Before(plan.StepSoak), moment.Moment{StepID: plan.StepSoak, State: journal.Waiting}))
	require.True(t, moment.Matches(moment.After(plan.StepWaitCaughtUp), skipped(plan.StepWaitCaughtUp)))
	require.False(t, moment.Matches(moment.Before(plan.StepPromote), skipped(plan.StepPromote)))
}

func TestFaultsOfScripts(t *testing.T) {
	got, err := ParseFaults(`pause:target@learner-started+3s, isolate@/^a{1,2}\/b+ #1/#2+1s,kill-operator@promoted`, "script ./add.sh")
	require.NoError(t, err)
	require.Len(t, got, 3)
	require.Equal(t, moment.Before(moment.LearnerStarted), got[0].At)
	require.Equal(t, moment.Nth(moment.Before(`/^a{1,2}\/b+ #1/`), 2), got[1].At)
	require.Equal(t, time.Second, got[1].For)
	require.NoError(t, Scenario{Name: "add", Procedure: "script ./add.sh", Strikes: got}.Check())

	for spec, want := range map[string]string{
		"pause@promote":       "promoted",
		"pause@/(/":           "missing closing )",
		"pause:target@/x/":    "has no target",
		"lose-reply@promoted": "own procedures",
	} {
		_, err := ParseFaults(spec, "script ./add.sh")
		require.ErrorIs(t, err, ErrScenario, spec)
		require.ErrorContains(t, err, want, spec)
	}
	_, err = ParseFaults("pause@/x/", "restart")
	require.ErrorContains(t, err, "only a script takes a pattern")
}

func TestEveryKindOfFaultCanBeWrittenAgain(t *testing.T) {
	sample := func(p parameter) string {
		switch {
		case p.form == pathValue:
			return "/etc/a"
		case p.name == "run":
			return "restart -soak=1s"
		}
		return cmp.Or(cmp.Or(p.choices...), p.shown)
	}
	for _, k := range faultKinds() {
		spec := FaultSpec{Text: termText(k.name, sample(k.value)) + "@promote.recorded#2"}
		for _, p := range k.options {
			spec.Options = append(spec.Options, FaultOption{p.name, sample(p)})
		}
		strikes, err := spec.Parse("addMember")
		require.NoError(t, err)
		written, err := SpecOf(strikes[0])
		require.NoError(t, err)
		again, err := written.Parse("addMember")
		require.NoError(t, err)
		require.Equal(t, strikes[0].Fault.Source(), again[0].Fault.Source())
		require.Equal(t, strikes[0].At, again[0].At, written.Text)
	}
	_, err := SpecOf(Strike{Fault: fault.Waste(1)})
	require.ErrorContains(t, err, "is not from a fault spec")
}

func TestManualNamesEveryTerm(t *testing.T) {
	page, err := os.ReadFile("../../docs/lab/scenarios.md")
	require.NoError(t, err)
	for _, term := range append(StartTerms(), CheckTerms()...) {
		require.Regexp(t, "`"+term.Name+"[`=]", string(page))
	}
}

func TestFaultList(t *testing.T) {
	list := FaultList()
	require.Regexp(t, `\npause +embedded, container +`, list)
	require.Regexp(t, `\ndelay=100ms +embedded  +delays`, list)
	require.Regexp(t, `\npower-loss +embedded\*  +`, list)
	common, last, _ := strings.Cut(list, "For etcdrill's own suites:")
	for _, name := range ownSuitesFaults {
		require.Regexp(t, `\n`+name+`[ =]`, last)
		require.NotRegexp(t, `\n`+name+`[ =]`, common)
	}
	for line := range strings.Lines(list) {
		require.LessOrEqual(t, len(line), 81, line)
	}
}
