package file_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/file"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// The schema is read before any test changes the working directory.
var schema, errSchema = os.ReadFile("../../scenario.schema.json")

func validate(t *testing.T, content []byte) error {
	t.Helper()
	require.NoError(t, errSchema)
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(schema))
	require.NoError(t, err)
	c := jsonschema.NewCompiler()
	require.NoError(t, c.AddResource("scenario.schema.json", doc))
	compiled, err := c.Compile("scenario.schema.json")
	require.NoError(t, err)
	for document := range bytes.SplitSeq(content, []byte("\n---\n")) {
		if document, err = yaml.YAMLToJSONStrict(document); err != nil {
			return err
		}
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(document))
		require.NoError(t, err)
		if value == nil { // only comments
			continue
		}
		if err := compiled.Validate(value); err != nil {
			return err
		}
	}
	return nil
}

// validFiles returns the scenarios of a pattern, which the schema and Check must accept too.
func validFiles(t *testing.T, spec runner.SuiteSpec) []scenario.Scenario {
	t.Helper()
	all, err := spec.Select(t.Context())
	require.NoError(t, err)
	require.NotEmpty(t, all)
	for _, sc := range all {
		content, err := os.ReadFile(sc.File)
		require.NoError(t, err)
		require.NoError(t, validate(t, content), sc.File)
		require.NoError(t, sc.Check())
	}
	return all
}

func TestScenarioFileExamples(t *testing.T) {
	validFiles(t, runner.SuiteSpec{Pattern: "../../examples/"})
}

func TestScenarioFileBecomesScenario(t *testing.T) {
	fake.ChdirToFiles(t, "s/Add Member.yml", `
inventory: ../pigsty.yml
before:
  - etcdrill SNAPSHOT /backup/etcd.db
  - shell: etcdctl put a 1
run: addMember 10.20.0.4 -waive=clocks -reason="ticket 12"
faults: ["isolate:leader@promote+3s", "slow-disk:10.20.0.4"]
after: [moveLeader]
expect: {rerun: true, voters: 4, members: [10.20.0.1], max-write-gap: 1.5s, violations: [members, mine]}
checks: [./check.sh, {name: mine, shell: "false"}]
`)
	sc := validFiles(t, runner.SuiteSpec{Pattern: "s"})[0]
	require.Equal(t, "add-member", sc.Name)
	require.Equal(t, []string{"snapshot DIR/etcd.db", scenario.ShellPrefix + "etcdctl put a 1"}, sc.Start.Before)
	require.Equal(t, []string{"addMember", "10.20.0.4", "-waive=clocks", "-reason=ticket 12"}, scenario.CommandWords(sc.Procedure))
	require.Equal(t, []string{"10.20.0.4"}, sc.Start.SpareHosts)
	require.Equal(t, 3*time.Second, sc.Strikes[0].For)
	require.True(t, sc.Start.Disks)
	require.True(t, sc.Ending.Reruns)
	require.Equal(t, []string{"moveLeader"}, sc.Ending.Then)
	require.Equal(t, 1500*time.Millisecond, sc.MaxWriteGap)
	require.Equal(t, []string{"members", "mine"}, sc.Violations)
	require.Subset(t, scenario.CheckNames(sc), []string{"voters", "./check.sh", "linearizable"})
	require.Equal(t, "etcdrill scenario:run 's/Add Member.yml' -seed=7", execute.RerunCommand(execute.Result{Scenario: sc, Seed: 7}, "etcdrill "))
}

func TestScenarioFilePreparesItsCommand(t *testing.T) {
	for text, holds := range map[string]func(scenario.Scenario) bool{
		"run: createCluster":                                         func(s scenario.Scenario) bool { return s.Start.Blank && s.Quiet },
		"run: destroyCluster":                                        func(s scenario.Scenario) bool { return s.Procedure == "destroyCluster -confirm=CONSENT" && s.Quiet },
		"run: destroyCluster\nexpect: {refusal: consent}":            func(s scenario.Scenario) bool { return s.Procedure == "destroyCluster" && s.Ending.Untouched },
		"run: add-member --reason x 10.20.0.4":                       func(s scenario.Scenario) bool { return s.Procedure == "addMember 10.20.0.4 -reason=x" },
		"run: enableAuth":                                            func(s scenario.Scenario) bool { return s.Start.Users },
		"before: [snapshot a.db]\nrun: restore a.db":                 func(s scenario.Scenario) bool { return strings.HasPrefix(s.Procedure, "restore DIR/a.db ") },
		"run: addMember 10.20.0.3":                                   func(s scenario.Scenario) bool { return len(scenario.MembersOf(s.Start)) == 2 },
		"before: [removeMember 10.20.0.3]\nrun: addMember 10.20.0.3": func(s scenario.Scenario) bool { return len(scenario.MembersOf(s.Start)) == 3 },
	} {
		fake.ChdirToFiles(t, "a.yml", text)
		sc := validFiles(t, runner.SuiteSpec{Pattern: "a.yml", Inventory: "pigsty.yml"})[0]
		require.True(t, holds(sc), "%s\n%+v", text, sc)
		require.Contains(t, execute.RerunCommand(execute.Result{Scenario: sc}, ""), "a.yml -inventory=pigsty.yml")
	}
}

func TestScenarioFileErrors(t *testing.T) {
	const run = "run: restart\n"
	for _, c := range []struct {
		text, want string
		schema     bool // the schema rejects it too
	}{
		{run + "fault: [kill]", `a.yml:2: unknown key "fault"; did you mean faults?`, true},
		{run + "expect:\n  voter: 3", `a.yml:3: unknown key "voter"; did you mean voters?`, true},
		{run + "layout: ubuntu", `a.yml:2: there is no layout "ubuntu"; use one of autobase,`, true},
		{run + "layout: debian\ngroup: etcd", "a.yml:3: a layout has its own inventory; remove group or layout", false},
		{"run: enableAuth\nlayout: debian", "a.yml:2: enableAuth needs a password in the inventory", false},
		{"run: createCluster\nlayout: debian", "a.yml:2: a layout has its own inventory and a running cluster", false},
		{run + "run: status", "a.yml:2: run is already set in line 1", true},
		{"faults: [kill]", "a.yml:1: run is missing", true},
		{"name: a\nrnu: restart", `a.yml:2: unknown key "rnu"; did you mean run?`, true},
		{run + "faults: [kill", "invalid YAML", true},
		{run + "faults: kill", "a.yml:2: expected a list", true},
		{run + "faults:\n  - isolate: leader", "a.yml:3: expected text", true},
		{run + "name: My Test", "a.yml:2: a name has lower-case letters, digits, dots and hyphens; write my-test", true},
		{run + "lab: containers", "did you mean container?", true},
		{run + "etcd: 3.6", "a.yml:2: labs have no etcd 3.6", true},
		{run + "hosts: [10.0.0.1, 10.0.0.1]", "listed twice", true},
		{run + "expect: {rerun: maybe}", "a.yml:2: expected true or false", true},
		{run + "expect: {voters: -1}", "a.yml:2: expected a whole number", true},
		{run + "expect: {exit-status: []}", "a.yml:2: expected a whole number", true},
		{run + "expect: {max-write-gap: 10}", "a.yml:2: max-write-gap is a positive duration", true},
		{run + "expect: {refusal: spare, exit-status: 3}", "remove exit-status", true},
		{run + "checks: [{name: a}]", "a.yml:2: this check has no shell command", true},
		{run + "---\n" + run, "a.yml:3: this file has several scenarios, so each needs the key name", false},
		{"name: a\n" + run + "---\nname: a\n" + run, "a.yml:4: an earlier scenario of this file has the name a", false},
		{run + "tier: nigtly", "did you mean nightly?", true},
		{run + "cluster: mine", "expected built-in", true},
		{run + "cluster: {members: 0}", "from 1 to 9", true},
		{run + "cluster: built-in\nhosts: [10.0.0.1]", "remove hosts", false},
		{"run: addMember 10.10.10.14\ncluster: {spares: 1}", "a.yml:1: the lab has no host 10.10.10.14", false},
		{run + "with: [pasword]", "did you mean passwords?", false},
		{run + "with: [switchover]", "switchover needs PostgreSQL", false},
		{run + "with: [stale-clients=1]", "needs infra-host", false},
		{run + "before: [do: write=5, status]", `move this above the first "do:"`, false},
		{run + "before: [do: kill@restart]", "move this to faults", false},
		{run + "before: [vars: {a: 1}]", "vars needs the key cluster", false},
		{run + "faults:\n- delay: {jiter: 1s}", "did you mean jitter?", false},
		{run + "faults:\n- second-run@restart: {run: restrat, exit-status: 3}", "restrat", false},
		{run + "random-faults: [restart]", "write after: [AGAIN]", false},
		{run + "expect: {outcome: stop}", "did you mean stops?", true},
		{run + "expect: {outcome: stops, exit-status: 1}", "keep one of them", false},
		{run + "expect: {outcome: killed}", "no fault kills the command", false},
		{run + "expect: {diagnosis: member-stopped}", `make "status -json" the last command`, false},
		{"run: status -json\nexpect: {diagnosis: member-stoped}", "did you mean member-stopped?", false},
		{"run: status -json\nexpect: {diagnosis: {message: a}}", "the id of the diagnosis is missing", true},
		{run + "expect: {checks: [like-siblings]}", "needs a layout", false},
		{run + "expect: {checks: [fresh-token]}", "write fresh-token=HOST", false},
		{"run: destroyCluster\nexpect: {checks: [no-alarm]}", "leaves none running", false},
		{run + "name: walk", "reserved", false},
		{"run: addMembr 10.0.0.1", "did you mean addMember?", false},
		{"run: lab:down", "is not an etcdrill command for a cluster", false},
		{"run: restart -sook=1s", "did you mean -soak?", false},
		{"run: restart -rehearse", "remove -rehearse", false},
		{"run: upgrade 3.7.5", "set it with etcd:", false},
		{run + "before: [etcdctl put a 1]", `write "shell: etcdctl put a 1"`, false},
		{run + "faults:\n  - kill\n  - pause@restat", "a.yml:4: fault \"pause@restat\": restart has no step restat; did you mean restart?", false},
		{run + "faults: ['kill:10.9.9.9']", "the lab has no host 10.9.9.9", false},
		{run + "faults: [kill-operator@restart]", "add rerun: true", false},
		{run + "expect: {refusal: voter-answer}", "did you mean voters-answer?", false},
		{run + "expect: {voters: [10.9.9.9]}", "the lab has no host 10.9.9.9", false},
		{run + "expect: {violations: [linearisable]}", "did you mean linearizable?", false},
		{run + "expect: {warnings: [key-kept]}", `a.yml:2: there is no warning "key-kept"; did you mean keys-kept?`, false},
		{run + "expect: {skipped-on: [containers]}", "did you mean container?", true},
		{run + "expect: {skipped-on: embedded}", "a.yml:2: expected a list", true},
		{run + "checks: ['true', 'true']", "two checks are named", false},
		{run + "inventory: pigsty.yaml", "a.yml:2: inventory pigsty.yaml does not exist; did you mean pigsty.yml?", false},
		{run + "inventory: pigsty.yml\ngroup: dcs", "dcs", false},
		{run + "snapshot: pigsty.yml", "a.yml:2: ", false},
		{"run: destroyCluster\nexpect: {max-write-gap: 1s}", "cannot be measured", false},
	} {
		fake.ChdirToFiles(t, "a.yml", c.text)
		_, err := runner.SuiteSpec{Pattern: "a.yml"}.Select(t.Context())
		require.ErrorIs(t, err, scenario.ErrScenario, c.text)
		require.ErrorContains(t, err, c.want, c.text)
		require.Equal(t, c.schema, validate(t, []byte(c.text)) != nil, c.text)
	}
}

func TestNegatedCommandNeedsQuotes(t *testing.T) {
	for text, place := range map[string]string{
		"run: restart\nchecks:\n  - ! etcdctl get old | grep -q old": "a.yml:3",
		"script: ! ./runbook.sh":                               "a.yml:1",
		"run: restart\nworkload: !false":                       "a.yml:2",
		"run: restart\nbefore: [shell: ! false]":               "a.yml:2",
		"name: a\nrun: restart\n---\nname: b\nscript: ! false": "a.yml:5",
	} {
		fake.ChdirToFiles(t, "a.yml", text)
		_, err := runner.SuiteSpec{Pattern: "a.yml"}.Select(t.Context())
		require.ErrorContains(t, err, place+": a value begins with !, which YAML reads as a tag and not as text; put the whole value in quotes")
	}

	fake.ChdirToFiles(t, "s/a.yml", "script: '! false'", "s/vault.yml", "password: !vault abc")
	require.Len(t, validFiles(t, runner.SuiteSpec{Pattern: "s"}), 1, "a file of another kind may have its own tags")
}

func TestScenarioFileDirectories(t *testing.T) {
	fake.ChdirToFiles(t, "s/a.yml", "run: restart\ninventory: ../pigsty.yml", "s/more/b.yaml", "run: restart", "s/.hidden/c.yml", "run: restart",
		"s/playbook.yml", "- hosts: all", "s/group_vars/all.yml", "hosts: []", "twice/a.yml", "run: status", "learner/x.yml", "run: status")
	spec := runner.SuiteSpec{Pattern: "s,add,s/a.yml", UnusedInventory: "my.yml"}
	picked, ignored, err := runner.SelectScenarios(t.Context(), spec)
	require.NoError(t, err)
	require.Len(t, picked, 3)
	require.Equal(t, `inventory: built-in, for 2 scenarios
inventory: twin of pigsty.yml, group etcd (10.20.0.1, 10.20.0.2, 10.20.0.3), for 1 scenario
note: INVENTORY does not apply to scenarios; to run them on a twin of it, add -inventory=my.yml
note: ignoring YAML files that are not scenarios: s/playbook.yml
`, runner.Preamble(spec, picked, ignored))

	for pattern, want := range map[string]string{
		"s,twice": "twice/a.yml: the name a is also used by s/a.yml", "s/b.yml": "did you mean s/a.yml?", "pigsty.yml": "has no scenario", "lerner": "did you mean learner?",
	} {
		_, err := runner.SuiteSpec{Pattern: pattern}.Select(t.Context())
		require.ErrorIs(t, err, scenario.ErrScenario)
		require.ErrorContains(t, err, want)
	}
	require.Len(t, validFiles(t, runner.SuiteSpec{Pattern: "./learner"}), 1)
}

func TestSeveralScenariosInOneFile(t *testing.T) {
	fake.ChdirToFiles(t, "a.yml", "name: one\ntier: pr\nrun: restart\n---\nname: two\nsuites: [mine]\nrun: moveLeader\n")
	for pattern, want := range map[string][]string{
		"a.yml":            {"one", "two"},
		"a.yml#two":        {"two"},
		"a.yml#pr":         {"one"},
		"./#mine":          {"two"},
		"a.yml,a.yml#mine": {"one", "two"},
	} {
		var names []string
		for _, sc := range validFiles(t, runner.SuiteSpec{Pattern: pattern}) {
			names = append(names, sc.Name)
		}
		require.Equal(t, want, names, pattern)
	}
	two := validFiles(t, runner.SuiteSpec{Pattern: "a.yml#two"})[0]
	require.Contains(t, execute.RerunCommand(execute.Result{Scenario: two}, ""), "a.yml#two")
	d, err := file.DocumentOf(two)
	require.NoError(t, err)
	require.Equal(t, "moveLeader", d.Get("run").Value)
	_, err = runner.SuiteSpec{Pattern: "a.yml#twoo"}.Select(t.Context())
	require.ErrorContains(t, err, "did you mean two?")
}

func TestBuiltInAddressesStandForThoseOfAnInventory(t *testing.T) {
	const text = "cluster: {spares: 1}\nrun: replaceMember 10.10.10.12 10.10.10.13\nfaults: [crash:10.10.10.12+end]\n"
	fake.ChdirToFiles(t, "a.yml", text, "own.yml", text+"inventory: pigsty.yml", "five.yml", "cluster: {members: 5}\nrun: restart")
	for _, spec := range []runner.SuiteSpec{{Pattern: "a.yml", Inventory: "pigsty.yml"}, {Pattern: "own.yml"}} {
		sc := validFiles(t, spec)[0]
		require.Equal(t, "replaceMember 10.20.0.3 10.20.0.4", sc.Procedure)
		require.Equal(t, []fault.Role{"10.20.0.3"}, sc.Strikes[0].Fault.Roles())
	}
	five := validFiles(t, runner.SuiteSpec{Pattern: "five.yml", Inventory: "pigsty.yml"})[0]
	require.Contains(t, five.SkipReason, "it needs 5 members")
}

// -shrink saves a built-in scenario that ran on a twin.
func TestSavedScenarioKeepsItsInventory(t *testing.T) {
	fake.ChdirToFiles(t)
	picked, err := runner.SuiteSpec{Pattern: "replace-dead", Inventory: "pigsty.yml"}.Select(t.Context())
	require.NoError(t, err)
	d, err := file.DocumentOf(picked[0])
	require.NoError(t, err)
	path, err := d.Save("saved")
	require.NoError(t, err)
	saved := validFiles(t, runner.SuiteSpec{Pattern: path})[0]
	require.Contains(t, scenario.Sentence(saved), "crash 10.20.0.3")
	require.Equal(t, scenario.Sentence(picked[0]), scenario.Sentence(saved))
}

func TestBuiltInFilesMatchTheSchema(t *testing.T) {
	paths, err := filepath.Glob("../../suites/*/*.yml")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, validate(t, content), path)
	}
}

func TestScenarioFileStarters(t *testing.T) {
	for want, hosts := range map[int][]string{5: {"10.20.0.252", "10.20.0.2", "10.20.0.254"}, 3: {"fd00::1"}} {
		fake.ChdirToFiles(t, "my: #1.yml", fake.InventoryOf("", hosts...))
		inv, err := inventory.Read("my: #1.yml")
		require.NoError(t, err)
		written, err := file.WriteStarters(t.Context(), "a/b", inv, "etcd", schema)
		require.NoError(t, err)
		require.Contains(t, written, filepath.Join("a/b", "scenario.schema.json"))
		all := validFiles(t, runner.SuiteSpec{Pattern: "a/"})
		require.Len(t, all, want)
		require.Equal(t, hosts, scenario.MembersOf(all[0].Start))
		require.Contains(t, []string{"10.20.0.3", "fd00::2"}, all[0].Start.SpareHosts[0])

		require.Equal(t, "script ./runbook.sh "+strings.Join(hosts, " "), all[want-1].Procedure)

		require.NoError(t, os.Remove(written[0]))
		_, err = file.WriteStarters(t.Context(), "a/b", inv, "etcd", schema)
		require.ErrorIs(t, err, scenario.ErrScenario)
		require.NoFileExists(t, written[0])
	}
}

func TestExploreExamplesAreValid(t *testing.T) {
	validFiles(t, runner.SuiteSpec{Pattern: "../../runbooks/"})
	validFiles(t, runner.SuiteSpec{Pattern: "../../playbooks/"})
}

func TestEtcdFlagReplacesTheVersion(t *testing.T) {
	for _, sc := range validFiles(t, runner.SuiteSpec{Pattern: "../../etcd-bugs/", Etcd: "3.5.37"}) {
		require.Equal(t, "3.5.37", scenario.EtcdVersions(sc)[0])
		require.Contains(t, execute.RerunCommand(execute.Result{Scenario: sc}, ""), " -etcd=3.5.37")
	}
	_, err := runner.SuiteSpec{Pattern: "../../etcd-bugs/", Etcd: "3.4.0"}.Select(t.Context())
	require.ErrorContains(t, err, "from 3.5.0 on")
}

func TestScenarioFileFaultsAndLoad(t *testing.T) {
	fake.ChdirToFiles(t, "a.yml", "run: restart\nload: {rate: 9, mix: {put: 2, get: 1}}\nworkload: ./app\nfaults:\n- pause@40s*2+1s\n- kill@restart#2*2\n- cut-to=followers\n- failpoint=beforeCommit\n")
	sc := validFiles(t, runner.SuiteSpec{Pattern: "a.yml"})[0]
	require.Equal(t, []moment.At{moment.Before("40s"), moment.Before("1m20s"), moment.Nth(moment.Before(plan.StepRestart), 2), moment.Nth(moment.Before(plan.StepRestart), 3)},
		[]moment.At{sc.Strikes[0].At, sc.Strikes[1].At, sc.Strikes[2].At, sc.Strikes[3].At})
	require.Equal(t, fault.CutOneWay(fault.Leader, fault.Followers).Source(), sc.Strikes[4].Fault.Source())
	require.True(t, sc.Start.Points)
	require.Equal(t, workload.Mix{Put: 2, Get: 1}, sc.Load.Mix)
	require.Contains(t, scenario.CheckNames(sc), judge.WorkloadCheck)

	for line, want := range map[string]string{
		"faults: [kill-operator@5s]":            "is a time",
		"faults: [failpoint=beforeComit]":       "did you mean beforeCommit?",
		"faults: [cut]":                         "write cut=ROLE",
		"load: {rate: 0}":                       "from 1 to",
		"load: {mix: {get: 1}}":                 "need writes and reads",
		"dir: nowhere":                          "not a directory",
		"expect: {may-stop: true, rerun: true}": "remove rerun",
	} {
		require.NoError(t, result.WriteFile("b.yml", []byte("run: restart\n"+line)))
		_, err := runner.SuiteSpec{Pattern: "b.yml"}.Select(t.Context())
		require.ErrorContains(t, err, want, line)
	}
}

func TestPostgresInScenarioFile(t *testing.T) {
	fake.ChdirToFiles(t, "a.yml", `
inventory: pigsty.yml
hosts: [10.20.0.22]
postgres: {ttl: 40, failsafe_mode: false}
run: restart
faults: ["power-off:10.20.0.21"]
expect: {failovers: 1, demotions: 2, max-sql-gap: 5s, violations: [max-sql-gap]}
`)
	sc := validFiles(t, runner.SuiteSpec{Pattern: "a.yml"})[0]
	require.Equal(t, &postgres.Settings{TTL: 40, LoopWait: 10, RetryTimeout: 10}, sc.Start.Postgres)
	require.Equal(t, rules.PostgresLimits{Failovers: 1, Demotions: 2, MaxGap: 5 * time.Second}, sc.PostgresLimits)
	twin, err := scenario.TwinOf(t.Context(), sc.Start)
	require.NoError(t, err)
	require.Equal(t, []string{"10.20.0.21", "10.20.0.23", "10.20.0.24"}, rig.PostgresHosts(twin.FoundingInventory, "etcd"))

	for text, says := range map[string]string{
		"postgres: yes please":             "expected true, false, or Patroni's settings",
		"postgres: {ttl: 20}":              "raise ttl to 30",
		"postgres: {ttl: 30s}":             "whole number of seconds",
		"postgres: {failsafe: true}":       "unknown key",
		"expect: {failovers: 0}":           "add postgres: true",
		"postgres: true\nlab: embedded":    "only in the container lab",
		"postgres: true\nlayout: hard-way": "layout hard-way has no database hosts",
	} {
		require.NoError(t, result.WriteFile("bad.yml", []byte(text+"\nrun: restart\n")))
		_, err := runner.SuiteSpec{Pattern: "bad.yml"}.Select(t.Context())
		require.ErrorContains(t, err, says, text)
	}
}
