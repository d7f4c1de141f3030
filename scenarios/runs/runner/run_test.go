package runner

import (
	"encoding/xml"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

// A scenario that a kill sweep runs as its baseline is not run twice.
func TestTwinsArePlayedOnce(t *testing.T) {
	all, err := suite.All("", 0)
	require.NoError(t, err)
	picked, err := Pick(all, "restart,sample-restart,remove,sample-remove-leader")
	require.NoError(t, err)
	left, twins := SuiteSpec{}.withoutDuplicates(picked)
	require.Len(t, twins, 1)
	require.Equal(t, "skipped    restart: the sweep sample-restart runs it first", resultLine(twins[0]), "it is in the report")
	require.Len(t, left, 3, "a sweep that begins with a strike is no twin of a row without")
	picked, err = Pick(all, "restart,remove")
	require.NoError(t, err)
	left, twins = SuiteSpec{}.withoutDuplicates(picked)
	require.Empty(t, twins)
	require.Equal(t, picked, left)
}

// A random walk uses the requested mutant. Otherwise it would run the correct code and pass.
func TestWalkOfAMutant(t *testing.T) {
	t.Setenv("PATH", "") // the drawn scenario is skipped because its etcd cannot be built
	spec := SuiteSpec{PlaySpec: execute.PlaySpec{Cache: t.TempDir()}, Pattern: "soak", Count: 1, Mutant: "no-lock"}
	for suite.WalkScenario(spec.Seed, 0).Start.Etcd == "" {
		spec.Seed++
	}
	res, err := RunSuite(t.Context(), spec)
	require.NoError(t, err)
	require.Len(t, res.Results, 1)
	require.Contains(t, execute.RerunCommand(res.Results[0], ""), "-mutant=no-lock")
}

// The scenario name and the seed in a rerun command are enough to reproduce a run, including
// the later runs of a repeated scenario.
func TestPlayedAgainItIsTheSame(t *testing.T) {
	drawn := func(seed int64) []scenario.Scenario {
		all, err := suite.All("walk-7", seed)
		require.NoError(t, err)
		picked, err := Pick(all, "walk-7,add")
		require.NoError(t, err)
		for i := range picked {
			picked[i].Mutant = "no-lock"
		}
		return picked
	}
	acts := SuiteSpec{PlaySpec: execute.PlaySpec{Seed: 3}, Count: 5}.jobsOf(drawn(3))
	require.Len(t, acts, 10)
	for i, a := range acts {
		require.Equal(t, int64(3+i%5), a.seed)
		require.Equal(t, drawn(a.seed)[i/5].Source(), a.sc.Source())
	}
	require.NotEqual(t, acts[0].sc.Source(), acts[1].sc.Source())

	// If a seed was given, every repetition uses it.
	for _, a := range (SuiteSpec{PlaySpec: execute.PlaySpec{Seed: 3}, Count: 5, Same: true}).jobsOf(drawn(3)[:1]) {
		require.Equal(t, int64(3), a.seed)
		require.Equal(t, acts[0].sc.Source(), a.sc.Source())
	}
}

func results() SuiteResult {
	struck := execute.Struck{Procedure: "addMember", Step: "promote", Band: fault.Process, Fault: "kill", Role: "leader", Detail: "kill leader (10.10.10.10)"}
	of := func(name string, v result.Verdict, why string) execute.Result {
		s := struck
		s.Verdict = v
		if v == result.Unknown {
			s.Verdict = result.Skipped
		}
		r := execute.Result{Scenario: scenario.Scenario{Name: name, Suites: []string{"learner"}, Procedure: "addMember " + fake.Host13}, Seed: 7, Verdict: v, Seconds: 1.5, Strikes: []execute.Struck{s},
			Points: []moment.Moment{{Title: "promote to voter"}, {Title: "write ca.crt"}}}
		if why != "" {
			r.Reasons = []string{why}
		}
		if v == result.Skipped {
			r.Strikes = nil
		}
		return r
	}
	res := SuiteResult{Seed: 7, Results: []execute.Result{of("a", result.Pass, ""), of("b", result.Violation, "a write is \x00missing"), of("c", result.Unknown, "kill leader never bit"), of("d", result.Infra, "no lab"), of("e", result.Skipped, "the lab cannot")}}
	Finish(&res, time.Now())
	return res
}

func TestVerdicts(t *testing.T) {
	res := results()
	require.Equal(t, result.Violation, res.Verdict)
	text := res.Text(SuiteSpec{Prefix: "etcdrill "})
	for _, want := range []string{
		"again: etcdrill scenario:run b -seed=7", "SKIPPED e: the lab cannot", "1 passed, 1 failed, 1 inconclusive, 1 infrastructure errors, 1 skipped",
		"addMember  promote        process   kill   leader  1       1       1        1", "addMember  write-ca-cert  -         -      -                                by any fault",
	} {
		require.Contains(t, text, want)
	}
	require.Greater(t, strings.Index(text, "violation  b"), strings.LastIndex(text, "by any fault"), "what failed is told after the table")
	for _, c := range []struct {
		of   []result.Verdict
		want result.Verdict
	}{
		{[]result.Verdict{result.Pass, result.Pass}, result.Pass},
		{[]result.Verdict{result.Pass, result.Skipped}, result.Pass},
		{[]result.Verdict{result.Skipped}, result.Unknown}, // nothing was tested
		{nil, result.Unknown},
		{[]result.Verdict{result.Pass, result.Unknown}, result.Unknown},
		{[]result.Verdict{result.Unknown, result.Infra}, result.Infra},
		{[]result.Verdict{result.Infra, result.Violation, result.Pass}, result.Violation},
	} {
		var res SuiteResult
		for _, v := range c.of {
			res.Results = append(res.Results, execute.Result{Verdict: v})
		}
		Finish(&res, time.Now())
		require.Equal(t, c.want, res.Verdict, "%v", c.of)
	}
}

// A fault in a run with an infrastructure error counts as neither hit nor missed.
func TestCoverage(t *testing.T) {
	var c Coverage
	struck := execute.Struck{Procedure: "addMember", Step: "write-ca-cert", Band: fault.Operator, Fault: "operator kill", Role: "operator", Verdict: result.Pass}
	c.add(execute.Result{Verdict: result.Pass, Strikes: []execute.Struck{struck}, Scenario: scenario.Scenario{Procedure: "addMember " + fake.Host13}, Points: []moment.Moment{{Title: "write ca.crt"}}})
	struck.Verdict = result.Skipped
	c.add(execute.Result{Verdict: result.Infra, Strikes: []execute.Struck{struck}, Scenario: scenario.Scenario{Procedure: "addMember " + fake.Host13}})
	require.Equal(t, `procedure  step           category  fault          role      passed  failed  unknown  not hit
addMember  write-ca-cert  operator  operator kill  operator  1               1
`, c.Text())
}

func TestJUnit(t *testing.T) {
	res := results()
	b, err := res.JUnit(SuiteSpec{Pattern: "learner", Prefix: "etcdrill "})
	require.NoError(t, err)
	var read junitSuites
	require.NoError(t, xml.Unmarshal(b, &read))
	s := read.Suites[0]
	require.Equal(t, []int{5, 1, 2, 1}, []int{s.Tests, s.Failures, s.Errors, s.Skipped})
	require.Contains(t, s.Properties, junitProperty{"seed", "7"})
	require.Contains(t, s.Cases[1].Properties, junitProperty{"rerun", "etcdrill scenario:run b -seed=7"})
	require.Equal(t, "a write is missing", s.Cases[1].Failure.Message)
	require.Equal(t, "unknown", s.Cases[2].Error.Type)
	require.Equal(t, "infra", s.Cases[3].Error.Type)
	require.NotNil(t, s.Cases[4].Skipped)
	require.Nil(t, s.Cases[0].Failure)
	require.True(t, strings.HasSuffix(s.Cases[0].Out, "\nkill leader (10.10.10.10)\n"), s.Cases[0].Out)
}

// GitLab and Jenkins do not show properties.
func TestJUnitTextSaysHowToRunAgain(t *testing.T) {
	for want, spec := range map[string]execute.PlaySpec{
		"seed: 7\nlab: embedded\nagain: etcdrill scenario:run a -seed=7\nrun directory: runs/1\n":                 {},
		"seed: 7\nlab: loopback\nagain: etcdrill scenario:run a -seed=7 -lab=loopback\nrun directory: runs/1\n":   {Loopback: true},
		"seed: 7\nlab: container\nagain: etcdrill scenario:run a -seed=7 -lab=container\nrun directory: runs/1\n": {Stand: &rig.Stand{}},
	} {
		r := execute.SkippedResult(spec, scenario.Scenario{Name: "a"}, 7, "a write is missing")
		r.Verdict = result.Violation
		r.Dir = "runs/1"
		res := SuiteResult{Results: []execute.Result{r}}
		b, err := res.JUnit(SuiteSpec{Prefix: "etcdrill "})
		require.NoError(t, err)
		var read junitSuites
		require.NoError(t, xml.Unmarshal(b, &read))
		require.Equal(t, want, read.Suites[0].Cases[0].Out)
		require.Equal(t, "a write is missing\n\n"+want, read.Suites[0].Cases[0].Failure.Text)
	}
}

func TestFailureLeadsToTheOperators(t *testing.T) {
	r := execute.Result{Scenario: scenario.Scenario{Name: "a"}, Verdict: result.Violation, Dir: "runs/1",
		Reasons: []string{"exit status 3, 0 was wanted: " + rig.ErrorMessage("looking\nError: refused\n  found    a learner\n")},
		Summary: result.Summary{Procedures: []result.Procedure{
			{Command: "restart", Output: "operators/01", Killed: true, Steps: []result.Step{{Title: "restart etcd", Host: fake.Host12, State: "began"}}},
			{Command: "restart", Output: "operators/02", Status: 3},
			{Name: "come to rest"},
		}}}
	require.Equal(t, "violation  a: exit status 3, 0 was wanted: Error: refused", resultLine(r))
	require.Contains(t, Failure(r, "mage "), `
  why: exit status 3, 0 was wanted: Error: refused
       | found    a learner
  report: runs/1/report.html
  files: runs/1
        operators/01.err: restart: killed, steps taken: 1, the last "restart etcd 10.10.10.12" (began)
        operators/02.err: restart: status 3, no step taken
  again: mage scenario:run a -seed=0
`)
}

// Steps on hosts that run in parallel finish in any order. That order must not change the kind
// of a failure, or shrinking would stop.
func TestMissingRefusalFailsAlikeEachTime(t *testing.T) {
	one := result.Finding{Reason: rig.ErrorMessage("refresh etcd.conf\nrefresh etcdctl.sh\ndone")}
	other := result.Finding{Reason: rig.ErrorMessage("refresh etcdctl.sh\nrefresh etcd.conf\ndone")}
	require.Equal(t, result.FindingKind(one), result.FindingKind(other))
}

func TestReproduced(t *testing.T) {
	var res SuiteResult
	for _, v := range []result.Verdict{result.Violation, result.Pass, result.Unknown, result.Violation, result.Pass} {
		res.Results = append(res.Results, execute.Result{Scenario: scenario.Scenario{Name: "a"}, Verdict: v})
	}
	res.Results = append(res.Results, execute.Result{Scenario: scenario.Scenario{Name: "b"}, Verdict: result.Skipped})
	require.Equal(t, "a: violation in 2 of 5, unknown in 1 of 5\nb: violation in 0 of 1, skipped in 1 of 1\n", res.reproduced(5))
	require.Empty(t, res.reproduced(1))
}

// If Go is not installed, a scenario that needs an etcd built from source is skipped, not
// failed.
func TestWithoutGo(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	spec := SuiteSpec{PlaySpec: execute.PlaySpec{Cache: t.TempDir()}}
	for _, start := range []scenario.Start{{Etcd: "3.6.18"}, {Points: true}} {
		r := RunOne(t.Context(), spec, scenario.Scenario{Name: "x", Start: start, Procedure: "restart"}, 7)
		require.Equal(t, result.Skipped, r.Verdict)
		require.Contains(t, resultLine(r), "install Go")
	}
	require.NoError(t, spec.checkPrerequisites(t.Context(), scenario.Scenario{Procedure: "restart"}))
	spec.Stand = &rig.Stand{}
	require.Equal(t, "scenario:run x -seed=7 -lab=container", execute.RerunCommand(execute.SkippedResult(spec.PlaySpec, scenario.Scenario{Name: "x"}, 7, "interrupted"), ""))
}
