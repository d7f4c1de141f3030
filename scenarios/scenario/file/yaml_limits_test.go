package file

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

func TestEndlessScenarioIsNotReadWhole(t *testing.T) {
	_, _, err := ReadAll(t.Context(), []string{"/dev/zero"}, &scenario.Inventories{})
	require.ErrorContains(t, err, "at most 1 MiB")
}

func TestLargeScenariosAreRefused(t *testing.T) {
	for content, want := range map[string]string{
		"run: restart\nfaults: [&a \"" + strings.Repeat("kill,", 100) + "\"" + strings.Repeat(",*a", 100) + "]": "s.yml:2: the scenario is too large",
		"name: a\nrun: restart\n---\ncluster: {vars: &a {x: *a}}":                                               "s.yml:4: the scenario is too large",
		"run: restart\nfaults: &a [*a]":                                                                         "too large",
		"run: restart\nhosts: [" + strings.Repeat("a,", 1<<20) + "]":                                            "may have 1 MiB",
		"all: {vars: {x: [" + strings.Repeat("a,", 1<<20) + "]}}":                                               "",
	} {
		r := yamlReader{path: "s.yml"}
		require.Empty(t, r.documents([]byte(content)))
		if want == "" {
			require.NoError(t, r.err(), "an inventory in the same directory is ignored")
		} else {
			require.ErrorContains(t, r.err(), want)
		}
	}
}
