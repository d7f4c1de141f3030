package explore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/file"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestExploreMoments(t *testing.T) {
	r := execute.Result{Scenario: scenario.Scenario{Procedure: "script ./add.sh"}, VotersAtStart: 3}
	for i, step := range []plan.StepID{"etcdctl-member-add", "etcdctl-get", "etcdctl-member-add", moment.MemberAdded, moment.LearnerAdded, "ssh", "ssh", moment.Promoted} {
		r.Points = append(r.Points, moment.Moment{N: i + 1, Step: i + 1, StepID: step, State: journal.Began, Host: "10.20.0.4"})
	}
	var names []string
	var voters []int
	moments := momentsOf(r)
	for _, m := range moments {
		names, voters = append(names, m.String()), append(voters, m.Voters)
	}
	require.Equal(t, []string{"", "etcdctl-member-add", "etcdctl-get", moment.LearnerAdded, "ssh", "ssh#2", moment.Promoted}, names)
	require.Equal(t, []int{3, 3, 3, 3, 3, 3, 4}, voters)
	for _, trial := range search.Plan(moments, search.Kinds(), 1) {
		_, err := scenario.ParseFaults(trial.String(), r.Scenario.Procedure)
		require.NoError(t, err)
		require.NotRegexp(t, `(kill-operator|unreachable:\w+)@promoted`, trial.String(), "the script may have ended")
	}
	r.Scenario.Sweep = &scenario.Sweep{}
	require.Len(t, runner.PointScenarios(r.Scenario, r, 1), len(r.Points), "a sweep kills a script at each call")
}

func TestExploreFindsLoopsOverHosts(t *testing.T) {
	for _, c := range []struct{ run, repeats string }{
		{"etcdctl-get scp:a ssh:a ssh:a etcdctl-get scp:b ssh:b leader-changed:c ssh:b etcdctl-get", "scp#2=scp ssh#3=ssh ssh#4=ssh#2 etcdctl-get#3=etcdctl-get#2"},
		{"ssh:a ssh:b member-added:b", ""}, // the hosts have different parts
		{"ssh ssh", ""},
	} {
		r := execute.Result{Scenario: scenario.Scenario{Procedure: "script ./loop.sh"}}
		for i, call := range strings.Fields(c.run) {
			step, host, _ := strings.Cut(call, ":")
			r.Points = append(r.Points, moment.Moment{N: i + 1, Step: i + 1, StepID: plan.StepID(step), State: journal.Began, Host: host})
		}
		var repeats []string
		for _, m := range momentsOf(r) {
			if m.Repeats != "" {
				repeats = append(repeats, m.String()+"="+m.Repeats)
			}
		}
		require.Equal(t, c.repeats, strings.Join(repeats, " "), c.run)
	}
}

func TestIdleShare(t *testing.T) {
	before := parseCPUTimes("cpu  100 0 50 1000 10 0 5 0 0 0\ncpu0 50 0 25 500 5 0 2 0 0 0\n")
	require.InDelta(t, 0.25, parseCPUTimes("cpu  200 0 90 1040 20 0 5 10 0 0\n").idleShareSince(before), 1e-9)
	require.Zero(t, parseCPUTimes("").idleShareSince(parseCPUTimes("")))
}

func TestExploreOutcomes(t *testing.T) {
	for _, c := range []struct {
		main   result.Procedure
		failed []string
		want   search.Status
		cause  string
	}{
		{result.Procedure{}, nil, search.Passed, ""},
		{result.Procedure{Status: 1}, nil, search.Stopped, ""},
		{result.Procedure{}, []string{"available", result.QuorumCheck, judge.RecoversCheck}, search.Violation, result.QuorumCheck},
		{result.Procedure{Status: 1}, []string{judge.RecoversCheck}, search.Violation, judge.RecoversCheck},
		{result.Procedure{Killed: true}, []string{judge.RecoversCheck}, search.Warning, result.RerunWarning},
	} {
		c.main.Main = true
		sum := result.Summary{Verdict: result.Pass, Procedures: []result.Procedure{c.main}}
		for _, name := range c.failed {
			result.BlameFinding(&sum, result.Finding{Checker: name, Verdict: result.Violation, Reason: "why"})
		}
		o := outcomeOf(nil, execute.Result{Scenario: scenario.Scenario{Procedure: "script x"}, Verdict: sum.Verdict, Summary: sum})
		require.Equal(t, c.want, o.Status, "%+v", c)
		require.Equal(t, c.cause, o.Cause, "%+v", c)
	}
}

func TestExploreWritesFilesThatRunElsewhere(t *testing.T) {
	fake.ChdirToFiles(t, "in/a.yml", "script: 'true'\nexpect: {voters: 3, max-write-gap: 1s}\n")
	sc := selected(t, runner.SuiteSpec{Pattern: "in/a.yml", Inventory: "pigsty.yml"})
	d, err := file.DocumentOf(sc)
	require.NoError(t, err)
	x := exploration{scenario: sc, document: d}
	d = x.documentFor(search.Trial{{Kind: search.Kinds()[0]}})
	path, err := d.Save("out/deep")
	require.NoError(t, err)
	saved := selected(t, runner.SuiteSpec{Pattern: path})
	require.Equal(t, sc.Dir, saved.Dir)
	require.Equal(t, scenario.MembersOf(sc.Start), scenario.MembersOf(saved.Start))
	require.True(t, saved.Ending.MayStop)
	require.Zero(t, saved.MaxWriteGap)
	require.Len(t, saved.Strikes, 1)
	require.Less(t, saved.Load.Rate, scenario.DefaultLoad().Rate)
	require.Len(t, runner.SmallerDocuments(d.WithFaults([]string{"pause,crash@/a,b/"})), 2)

	require.NoError(t, os.WriteFile(path, []byte("edited"), 0o644))
	second, err := d.Save(filepath.Dir(path))
	require.NoError(t, err)
	require.NotEqual(t, path, second)
}

// selected returns the one scenario of a spec, which must be valid.
func selected(t *testing.T, spec runner.SuiteSpec) scenario.Scenario {
	t.Helper()
	all, err := spec.Select(t.Context())
	require.NoError(t, err)
	require.Len(t, all, 1)
	require.NoError(t, all[0].Check())
	return all[0]
}

// explored returns a search whose trials have ended with these statuses. The others were not tried.
func explored(statuses ...search.Status) *exploration {
	crash, pause := search.Kinds()[0], search.Kinds()[1]
	x := &exploration{baseline: execute.Result{Verdict: result.Pass}, results: map[string]execute.Result{}, began: time.Now()}
	x.moments = []search.Moment{{}, {Step: "ssh", Nth: 1}, {Step: "ssh", Nth: 2}}
	for _, kind := range []search.Kind{crash, pause} {
		for _, m := range x.moments {
			x.found.Outcomes = append(x.found.Outcomes, search.Outcome{Trial: search.Trial{{Kind: kind, Moment: m}}, Status: search.NotTried})
		}
	}
	for i, status := range statuses {
		x.found.Outcomes[i].Status = status
		x.results[x.found.Outcomes[i].Trial.String()] = execute.Result{Verdict: result.Pass}
	}
	return x
}

func TestPassSaysWhatItCovers(t *testing.T) {
	x := explored(search.Passed, search.Stopped, search.Inconclusive)
	require.Equal(t, result.Pass, x.verdict())
	require.Equal(t, "covers 2 of 6 trials", x.headline())
	require.Subset(t, x.coverage(), []string{"steps not tried: ssh#2", "faults not tried: pause:bystander", "trials: 2 did no harm, 1 had no result"})
	junit, err := x.suiteResult().JUnit(x.SuiteSpec)
	require.NoError(t, err)
	require.Contains(t, string(junit), "covers 2 of 6 trials")
}

func TestUnconfirmedViolationIsUnknown(t *testing.T) {
	x := explored(search.Passed, search.Unconfirmed, search.Passed)
	require.Equal(t, result.Unknown, x.verdict())
	require.Contains(t, x.headline(), "1 failed and could not be confirmed")
	require.Contains(t, x.text(), "not confirmed, in 1 trial\n  fault: crash:bystander@ssh+8s")
	junit, err := x.suiteResult().JUnit(x.SuiteSpec)
	require.NoError(t, err)
	require.Contains(t, string(junit), `errors="1"`)
}
