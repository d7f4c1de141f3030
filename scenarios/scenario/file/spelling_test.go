package file_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

const spellingSample = `description: A sample
script: echo 10.10.10.13
timeout: 5m
postgres: {ttl: 40, failsafe_mode: false}
load:
  rate: 9
before:
  - shell: |
      # Prepare a key.
      etcdctl put a 1
faults:
  - kill:leader
expect:
  voters: 4
  rerun: true
  exit-status: [0, 3]
  max-write-gap: 10s
  changes: {units: true}
`

// readText reads a directory with one file, where a file that is taken for no scenario would go unnoticed.
func readText(t *testing.T, text string) (scenario.Scenario, error) {
	fake.ChdirToFiles(t, "s/a.yml", text, "s/b.yml", "run: restart")
	all, err := runner.SuiteSpec{Pattern: "s/"}.Select(t.Context())
	if err != nil {
		return scenario.Scenario{}, err
	}
	require.Len(t, all, 2, "%q", text)
	return all[0], nil
}

func respelled(t *testing.T, old, with string) string {
	require.Contains(t, spellingSample, old)
	return strings.ReplaceAll(spellingSample, old, with)
}

func TestSpellingsOfTheSameScenario(t *testing.T) {
	meaning := func(text string) string {
		sc, err := readText(t, text)
		require.NoError(t, err, "%q", text)
		x := &sc
		return fmt.Sprint(sc.Procedure, sc.Start.Before, sc.Start.Postgres, len(sc.Strikes), scenario.CheckNames(sc),
			sc.Ending.Statuses, sc.Ending.Reruns, x.ScriptTimeout, x.MaxWriteGap, x.Load.Rate, x.IntendedChanges)
	}
	want := meaning(spellingSample)
	for _, c := range [][2]string{
		{"voters: 4", `voters: "4"`},
		{"rate: 9", `rate: '9'`},
		{"rate: 9", `rate: " 9 "`},
		{"rate: 9", "rate:\t9"},
		{"[0, 3]", `["0", "3"]`},
		{"ttl: 40", `ttl: "40"`},
		{"true", `"true"`},
		{"true", "yes"},
		{"true", "'True'"},
		{"false", `"False"`},
		{"false", "off"},
		{"5m", `"5m "`},
		{"10s", `'10s'`},
		{"\n", "\r\n"},
		{"description", "\ufeffdescription"},
		{"A sample", "A\u00a0sample # of\u00a0mine"},
	} {
		require.Equal(t, want, meaning(respelled(t, c[0], c[1])), "%q", c[1])
	}
	require.NotEqual(t, want, meaning(respelled(t, "rate: 9", `rate: "8"`)))
	require.NotEqual(t, want, meaning(respelled(t, "rerun: true", `rerun: "no"`)))

	for text, hasPostgres := range map[string]bool{`"true"`: true, `"false"`: false} {
		sc, err := readText(t, "run: restart\npostgres: "+text)
		require.NoError(t, err)
		require.Equal(t, hasPostgres, sc.Start.Postgres != nil)
	}
}

func TestMisspelledScenariosNameTheCause(t *testing.T) {
	const nbsp = "it has a non-breaking space (U+00A0); replace it with ordinary spaces"
	for _, c := range []struct{ old, with, want string }{
		{"  rate", "\trate", "a.yml:6: it has a tab (U+0009); replace it with ordinary spaces"},
		{"  rerun", "  \trerun", "a.yml:15: it has a tab"},
		{"  rate", "\u00a0\u00a0rate", "a.yml:6: " + nbsp},
		{"voters: 4", "voters:\u00a04", "a.yml:14: " + nbsp},
		{"voters: 4", "voters: 4\u00a0", "a.yml:14: " + nbsp},
		{"- kill", "-\u00a0kill", "a.yml:12: " + nbsp},
		{"echo 10", "echo\u00a010", "a.yml:2: " + nbsp},
		{"put a", "put\u00a0a", "a.yml:10: " + nbsp},
		{"echo 10.10.10.13", "echo a; ls\u00a0-l", "a.yml:2: " + nbsp},
		{spellingSample, "script: |\n  cat <<END\n  a\n  END\n  ls\u00a0-l\n", "a.yml:5: " + nbsp},
		{spellingSample, "script: |\n  cat <<<a\n  ls\u00a0-l\n", "a.yml:3: " + nbsp},
		{"kill:", "kill\u200b:", "a.yml:12: it has a zero-width space (U+200B); delete it"},
		{"voters: 4", "voters:\xa04", "a.yml:14: the text is not valid UTF-8"},
		{spellingSample, "run:\u00a0restart\n", "a.yml:1: " + nbsp},
		{spellingSample, "run\u00a0: restart\n", "a.yml:1: " + nbsp},
		{"voters: 4", `voters: "four"`, "a.yml:14: expected a whole number"},
		{"voters: 4", `voters: ""`, "a.yml:14: expected a whole number"},
		{"rate: 9", `rate: "0"`, "a.yml:6: expected a whole number from 1"},
		{"rerun: true", `rerun: ""`, "a.yml:15: expected true or false"},
		{"rerun: true", `rerun: [true]`, "a.yml:15: expected true or false"},
	} {
		_, err := readText(t, respelled(t, c.old, c.with))
		require.ErrorIs(t, err, scenario.ErrScenario, "%q", c.with)
		require.ErrorContains(t, err, c.want, "%q", c.with)
	}
}

func TestInvisibleCharactersThatDoNoHarm(t *testing.T) {
	for _, text := range []string{
		respelled(t, "Prepare a", "Prepare\u00a0a"),
		respelled(t, "echo 10.10.10.13", "'echo a\u00a0b'"),
		respelled(t, "echo 10.10.10.13", "echo 'a\u00a0b'"),
		respelled(t, "echo 10.10.10.13", "echo 10\u00a0MB"),
		"script: |\n  cat >a <<'END'\n  10\u00a0MB\n  END\n",
	} {
		_, err := readText(t, text)
		require.NoError(t, err, "%q", text)
	}
	fake.ChdirToFiles(t, "s/a.yml", "run: restart", "s/playbook.yml", "- name: a\u00a0play\n  hosts: all")
	require.Len(t, validFiles(t, runner.SuiteSpec{Pattern: "s/"}), 1)
}
