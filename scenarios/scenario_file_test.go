package scenarios

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

//go:embed scenario.schema.json
var schemaJSON []byte

func validate(t *testing.T, content []byte) error {
	t.Helper()
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(schemaJSON))
	require.NoError(t, err)
	c := jsonschema.NewCompiler()
	require.NoError(t, c.AddResource(schemaFile, doc))
	compiled, err := c.Compile(schemaFile)
	require.NoError(t, err)
	if content, err = yaml.YAMLToJSONStrict(content); err != nil {
		return err
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(content))
	require.NoError(t, err)
	return compiled.Validate(value)
}

// validFiles returns the scenarios of a pattern, which the schema and Check must accept too.
func validFiles(t *testing.T, spec SuiteSpec) []Scenario {
	t.Helper()
	all, err := spec.Select(t.Context())
	require.NoError(t, err)
	require.NotEmpty(t, all)
	for _, sc := range all {
		content, err := os.ReadFile(sc.extras.file)
		require.NoError(t, err)
		require.NoError(t, validate(t, content), sc.extras.file)
		require.NoError(t, sc.Check())
	}
	return all
}

func TestScenarioFileKeysAreInSchemaAndManual(t *testing.T) {
	var s struct {
		Properties map[string]struct{ Properties map[string]any }
	}
	require.NoError(t, json.Unmarshal(schema, &s))
	f := &scenarioFile{}
	keys, expect := slices.Sorted(maps.Keys(f.keys())), slices.Sorted(maps.Keys(f.expectKeys()))
	require.Equal(t, keys, slices.Sorted(maps.Keys(s.Properties)))
	require.Equal(t, expect, slices.Sorted(maps.Keys(s.Properties["expect"].Properties)))
	manual, err := os.ReadFile("../docs/scenarios.md")
	require.NoError(t, err)
	for _, key := range append(keys, expect...) {
		require.Contains(t, string(manual), "\n| `"+key)
	}
}

func TestScenarioFileExamples(t *testing.T) {
	validFiles(t, SuiteSpec{Pattern: "examples/"})
}

func TestScenarioFileBecomesScenario(t *testing.T) {
	inDirWith(t, "s/Add Member.yml", `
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
	sc := validFiles(t, SuiteSpec{Pattern: "s"})[0]
	require.Equal(t, "add-member", sc.Name)
	require.Equal(t, []string{"snapshot DIR/etcd.db", inShell + "etcdctl put a 1"}, sc.Start.Before)
	require.Equal(t, []string{"addMember", "10.20.0.4", "-waive=clocks", "-reason=ticket 12"}, commandWords(sc.Procedure))
	require.Equal(t, []string{"10.20.0.4"}, sc.Start.SpareHosts)
	require.Equal(t, 3*time.Second, sc.Strikes[0].For)
	require.True(t, sc.Start.Disks)
	require.True(t, sc.Ending.rerun)
	require.Equal(t, []string{"moveLeader"}, sc.Ending.Then)
	require.Equal(t, 1500*time.Millisecond, sc.extras.maxWriteGap)
	require.Equal(t, []string{"members", "mine"}, sc.extras.violations)
	require.Subset(t, sc.checkNames(), []string{"voters", "./check.sh", "linearizable"})
	require.Equal(t, "etcdrill scenario:run 's/Add Member.yml' -seed=7", Result{Scenario: sc, Seed: 7}.rerun("etcdrill "))
}

func TestScenarioFilePreparesItsCommand(t *testing.T) {
	for text, holds := range map[string]func(Scenario) bool{
		"run: createCluster":                                         func(s Scenario) bool { return s.Start.Blank && s.Quiet },
		"run: destroyCluster":                                        func(s Scenario) bool { return s.Procedure == "destroyCluster -confirm=CONSENT" && s.Quiet },
		"run: destroyCluster\nexpect: {refusal: consent}":            func(s Scenario) bool { return s.Procedure == "destroyCluster" && s.Ending.Untouched },
		"run: add-member --reason x 10.20.0.4":                       func(s Scenario) bool { return s.Procedure == "addMember 10.20.0.4 -reason=x" },
		"run: enableAuth":                                            func(s Scenario) bool { return s.Start.Users },
		"before: [snapshot a.db]\nrun: restore a.db":                 func(s Scenario) bool { return strings.HasPrefix(s.Procedure, "restore DIR/a.db ") },
		"run: addMember 10.20.0.3":                                   func(s Scenario) bool { return len(s.Start.members()) == 2 },
		"before: [removeMember 10.20.0.3]\nrun: addMember 10.20.0.3": func(s Scenario) bool { return len(s.Start.members()) == 3 },
	} {
		inDirWith(t, "a.yml", text)
		sc := validFiles(t, SuiteSpec{Pattern: "a.yml", Inventory: "pigsty.yml"})[0]
		require.True(t, holds(sc), "%s\n%+v", text, sc)
		require.Contains(t, Result{Scenario: sc}.rerun(""), "a.yml -inventory=pigsty.yml")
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
		{run + "---\n" + run, "a.yml:3: a file holds one scenario", false},
		{run + "name: walk", "reserved", false},
		{"run: addMembr 10.0.0.1", "did you mean addMember?", false},
		{"run: lab:down", "is not an etcdrill command for a cluster", false},
		{"run: restart -sook=1s", "did you mean -soak?", false},
		{"run: restart -rehearse", "remove -rehearse", false},
		{"run: upgrade 3.7.3", "set it with etcd:", false},
		{run + "before: [etcdctl put a 1]", `write "shell: etcdctl put a 1"`, false},
		{run + "faults:\n  - kill\n  - pause@restat", "a.yml:4: fault \"pause@restat\": restart has no step restat; did you mean restart?", false},
		{run + "faults: ['kill:10.9.9.9']", "the lab has no host 10.9.9.9", false},
		{run + "faults: [kill-operator@restart]", "add rerun: true", false},
		{run + "expect: {refusal: voter-answer}", "did you mean voters-answer?", false},
		{run + "expect: {voters: [10.9.9.9]}", "the lab has no host 10.9.9.9", false},
		{run + "expect: {violations: [linearisable]}", "did you mean linearizable?", false},
		{run + "checks: ['true', 'true']", "two checks are named", false},
		{run + "inventory: pigsty.yaml", "a.yml:2: inventory pigsty.yaml does not exist; did you mean pigsty.yml?", false},
		{run + "inventory: pigsty.yml\ngroup: dcs", "dcs", false},
		{run + "snapshot: pigsty.yml", "a.yml:2: ", false},
		{"run: destroyCluster\nexpect: {max-write-gap: 1s}", "cannot be measured", false},
	} {
		inDirWith(t, "a.yml", c.text)
		_, err := SuiteSpec{Pattern: "a.yml"}.Select(t.Context())
		require.ErrorIs(t, err, ErrScenario, c.text)
		require.ErrorContains(t, err, c.want, c.text)
		require.Equal(t, c.schema, validate(t, []byte(c.text)) != nil, c.text)
	}
}

func TestScenarioFileDirectories(t *testing.T) {
	inDirWith(t, "s/a.yml", "run: restart\ninventory: ../pigsty.yml", "s/more/b.yaml", "run: restart", "s/.hidden/c.yml", "run: restart",
		"s/playbook.yml", "- hosts: all", "s/group_vars/all.yml", "hosts: []", "twice/a.yml", "run: status", "learner/x.yml", "run: status")
	spec := SuiteSpec{Pattern: "s,add,s/a.yml", UnusedInventory: "my.yml"}
	picked, ignored, err := spec.pick(t.Context())
	require.NoError(t, err)
	require.Len(t, picked, 3)
	require.Equal(t, `inventory: built-in, for 2 scenarios
inventory: twin of pigsty.yml, group etcd (10.20.0.1, 10.20.0.2, 10.20.0.3), for 1 scenario
note: INVENTORY does not apply to scenarios; to run them on a twin of it, add -inventory=my.yml
note: ignoring YAML files that are not scenarios: s/playbook.yml
`, spec.preamble(picked, ignored))

	for pattern, want := range map[string]string{
		"s,twice": "twice/a.yml: the name a is also used by s/a.yml", "s/b.yml": "did you mean s/a.yml?", "pigsty.yml": "has no scenario", "lerner": "did you mean learner?",
	} {
		_, err := SuiteSpec{Pattern: pattern}.Select(t.Context())
		require.ErrorIs(t, err, ErrScenario)
		require.ErrorContains(t, err, want)
	}
	require.Len(t, validFiles(t, SuiteSpec{Pattern: "./learner"}), 1)
}

func TestScenarioFileStarters(t *testing.T) {
	for want, hosts := range map[int][]string{4: {"10.20.0.252", "10.20.0.2", "10.20.0.254"}, 2: {"fd00::1"}} {
		inDirWith(t, "my: #1.yml", inventoryOf("", hosts...))
		inv, err := inventory.Read("my: #1.yml")
		require.NoError(t, err)
		written, err := WriteStarters(t.Context(), "a/b", inv, "etcd")
		require.NoError(t, err)
		require.Contains(t, written, filepath.Join("a/b", schemaFile))
		all := validFiles(t, SuiteSpec{Pattern: "a/"})
		require.Len(t, all, want)
		require.Equal(t, hosts, all[0].Start.members())
		require.Contains(t, []string{"10.20.0.3", "fd00::2"}, all[0].Start.SpareHosts[0])

		require.NoError(t, os.Remove(written[0]))
		_, err = WriteStarters(t.Context(), "a/b", inv, "etcd")
		require.ErrorIs(t, err, ErrScenario)
		require.NoFileExists(t, written[0])
	}
}

func TestScenarioOnTwin(t *testing.T) {
	// These addresses overlap with the built-in ones, and are shifted by one.
	inDirWith(t, "three.yml", inventoryOf("etcd_peer_port: 12380, etcd_data: /srv/etcd", "10.10.10.11", "10.10.10.12", "10.10.10.13"),
		"five.yml", inventoryOf("", "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"))
	on := func(file, name string) Scenario {
		all, err := SuiteSpec{Pattern: name, Inventory: file}.Select(t.Context())
		require.NoError(t, err)
		return all[0]
	}
	sc := on("three.yml", "replace-dead")
	require.Equal(t, "replaceMember 10.10.10.13 10.10.10.14", sc.Procedure)
	require.Equal(t, fault.Crash("10.10.10.13").String(), sc.Strikes[0].Fault.String())
	require.Equal(t, "addMember 10.0.0.6", on("five.yml", "add").Procedure)
	for _, c := range [][3]string{
		{"three.yml", "add-from-one", "it needs 1 member, and the inventory has 3"},
		{"three.yml", "add-with-quota", "variables of its own"},
		{"three.yml", "firewall-before-promote", "ports"},
		{"three.yml", "add-on-copied-data", "data directory"},
		{"five.yml", "remove-without-spare", "it needs 3 members"},
	} {
		r := SuiteSpec{}.play(t.Context(), on(c[0], c[1]), 1)
		require.Equal(t, Skipped, r.Verdict)
		require.Contains(t, r.Reasons[0], c[2])
	}
}

func TestExpectedViolations(t *testing.T) {
	verdict := func(found ...Finding) Verdict {
		s := Summary{Verdict: Pass, ExpectedViolations: []string{"voters"}, Checks: found}
		for _, f := range found {
			if f.Verdict != Pass {
				s.blamed(f)
			}
		}
		s.requireViolations()
		return s.Verdict
	}
	voters := func(v Verdict) Finding { return Finding{Checker: "voters", Verdict: v} }
	require.Equal(t, Pass, verdict(voters(Violation)))
	require.Equal(t, Violation, verdict(voters(Pass)))
	require.Equal(t, Infra, verdict(voters(Infra)))
	require.Equal(t, Violation, verdict(voters(Violation), Finding{Checker: "linearizable", Verdict: Violation}))
}

func TestMarkdownSummary(t *testing.T) {
	res := SuiteResult{Verdict: Violation, Results: []Result{
		{Scenario: Scenario{Name: "good"}, Verdict: Pass, Summary: Summary{AckedWrites: 12, MaxWriteGapMS: 30}},
		{Scenario: Scenario{Name: "bad"}, Verdict: Violation, Reasons: []string{"a | <b>\n```\n# c"}},
	}}
	text := res.markdown(SuiteSpec{Pattern: "s/"})
	require.Contains(t, text, "| violation | bad | - | - | - | 0 s | a \\| \\<b\\> |\n| pass | good | 12 | 0 | 30 ms |")
	require.NotRegexp(t, "(?m)^ {0,3}(```|# c)", text)
}
