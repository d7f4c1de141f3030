package scenarios

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/search"
	"github.com/etcdrill/etcdrill/sop"
)

func TestExploreExamplesAreValid(t *testing.T) { validFiles(t, SuiteSpec{Pattern: "runbooks/"}) }

func TestEtcdFlagReplacesTheVersion(t *testing.T) {
	for _, sc := range validFiles(t, SuiteSpec{Pattern: "etcd-bugs/", Etcd: "3.5.35"}) {
		require.Equal(t, "3.5.35", sc.versions()[0])
		require.Contains(t, Result{Scenario: sc}.rerun(""), " -etcd=3.5.35")
	}
	_, err := SuiteSpec{Pattern: "etcd-bugs/", Etcd: "3.4.0"}.Select(t.Context())
	require.ErrorContains(t, err, "from 3.5.0 on")
}

func TestExploreMoments(t *testing.T) {
	r := Result{Scenario: Scenario{Procedure: "script ./add.sh"}, voters: 3}
	for i, step := range []sop.StepID{"etcdctl-member-add", "etcdctl-get", "etcdctl-member-add", memberAdded, learnerAdded, "ssh", "ssh", promoted} {
		r.Points = append(r.Points, Moment{N: i + 1, Step: i + 1, StepID: step, State: sop.Began, Host: "10.20.0.4"})
	}
	var names []string
	var voters []int
	moments := momentsOf(r)
	for _, m := range moments {
		names, voters = append(names, m.String()), append(voters, m.Voters)
	}
	require.Equal(t, []string{"", "etcdctl-member-add", "etcdctl-get", learnerAdded, "ssh", "ssh#2", promoted}, names)
	require.Equal(t, []int{3, 3, 3, 3, 3, 3, 4}, voters)
	for _, trial := range search.Plan(moments, search.Kinds(), 1) {
		_, err := ParseFaults(trial.String(), r.Scenario.Procedure)
		require.NoError(t, err)
	}
	r.Scenario.Sweep = &Sweep{}
	require.Len(t, r.Scenario.points(r, 1), len(r.Points), "a sweep kills a script at each call")
}

func TestExploreOutcomes(t *testing.T) {
	for _, c := range []struct {
		main   Procedure
		failed []string
		want   search.Status
		cause  string
	}{
		{Procedure{}, nil, search.Passed, ""},
		{Procedure{Status: 1}, nil, search.Stopped, ""},
		{Procedure{}, []string{"available", quorumCheck, recoversCheck}, search.Violation, quorumCheck},
		{Procedure{Status: 1}, []string{recoversCheck}, search.Violation, recoversCheck},
		{Procedure{Killed: true}, []string{recoversCheck}, search.Warning, rerunWarning},
	} {
		c.main.Main = true
		sum := Summary{Verdict: Pass, Procedures: []Procedure{c.main}}
		for _, name := range c.failed {
			sum.blamed(Finding{Checker: name, Verdict: Violation, Reason: "why"})
		}
		o := outcomeOf(nil, Result{Scenario: Scenario{Procedure: "script x"}, Verdict: sum.Verdict, Summary: sum})
		require.Equal(t, c.want, o.Status, "%+v", c)
		require.Equal(t, c.cause, o.Cause, "%+v", c)
	}
}

func TestExploreWritesFilesThatRunElsewhere(t *testing.T) {
	inDirWith(t, "in/a.yml", "script: 'true'\nexpect: {voters: 3, max-write-gap: 1s}\n")
	sc := selected(t, SuiteSpec{Pattern: "in/a.yml", Inventory: "pigsty.yml"})
	d, err := documentOf(sc)
	require.NoError(t, err)
	x := exploration{scenario: sc, document: d}
	d = x.documentFor(search.Trial{{Kind: search.Kinds()[0]}})
	path, err := d.save("out/deep")
	require.NoError(t, err)
	saved := selected(t, SuiteSpec{Pattern: path})
	require.Equal(t, sc.Dir, saved.Dir)
	require.Equal(t, sc.Start.members(), saved.Start.members())
	require.True(t, saved.Ending.mayStop)
	require.Zero(t, saved.extras.maxWriteGap)
	require.Len(t, saved.Strikes, 1)
	require.Len(t, smallerDocuments(d.withFaults([]string{"pause,crash@/a,b/"})), 2)

	require.NoError(t, os.WriteFile(path, []byte("edited"), 0o644))
	second, err := d.save(filepath.Dir(path))
	require.NoError(t, err)
	require.NotEqual(t, path, second)
}

func TestScriptCallSteps(t *testing.T) {
	for line, want := range map[string][2]string{
		"etcdctl --endpoints x member remove 1": {"etcdctl-member-remove", ""},
		"etcdctl put get 1":                     {"etcdctl-put", ""},
		"etcdctl version":                       {"etcdctl-other", ""},
		"ssh -n admin@10.0.0.1 true":            {"ssh", "10.0.0.1"},
		"scp a 10.0.0.1:/tmp":                   {"scp", "10.0.0.1"},
		"ssh 10.0.0.12":                         {"ssh", ""},
	} {
		step, host := callStep(line, []string{"10.0.0.1"})
		require.Equal(t, want, [2]string{step, host}, line)
	}
}

func TestScenarioFileFaultsAndLoad(t *testing.T) {
	inDirWith(t, "a.yml", "run: restart\nload: {rate: 9, mix: {put: 2, get: 1}}\nworkload: ./app\nfaults:\n- pause@40s*2+1s\n- kill@restart#2*2\n- cut-to=followers\n- failpoint=beforeCommit\n")
	sc := validFiles(t, SuiteSpec{Pattern: "a.yml"})[0]
	require.Equal(t, []At{before("40s"), before("1m20s"), before(sop.StepRestart).nth(2), before(sop.StepRestart).nth(3)},
		[]At{sc.Strikes[0].At, sc.Strikes[1].At, sc.Strikes[2].At, sc.Strikes[3].At})
	require.Equal(t, fault.CutOneWay(fault.Leader, fault.Followers).Source(), sc.Strikes[4].Fault.Source())
	require.True(t, sc.Start.Points)
	require.Equal(t, workload.Mix{Put: 2, Get: 1}, sc.extras.load.Mix)
	require.Contains(t, sc.checkNames(), workloadCheck)

	for line, want := range map[string]string{
		"faults: [kill-operator@5s]":            "is a time",
		"faults: [failpoint=beforeComit]":       "did you mean beforeCommit?",
		"faults: [cut]":                         "write cut=ROLE",
		"load: {rate: 0}":                       "from 1 to",
		"load: {mix: {get: 1}}":                 "need writes and reads",
		"dir: nowhere":                          "not a directory",
		"expect: {may-stop: true, rerun: true}": "remove rerun",
	} {
		require.NoError(t, writeFile("b.yml", []byte("run: restart\n"+line)))
		_, err := SuiteSpec{Pattern: "b.yml"}.Select(t.Context())
		require.ErrorContains(t, err, want, line)
	}
}

// selected returns the one scenario of a spec, which must be valid.
func selected(t *testing.T, spec SuiteSpec) Scenario {
	t.Helper()
	all, err := spec.Select(t.Context())
	require.NoError(t, err)
	require.Len(t, all, 1)
	require.NoError(t, all[0].Check())
	return all[0]
}
