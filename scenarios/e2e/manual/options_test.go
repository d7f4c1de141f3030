package manual

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A test that builds a spec in Go does not show that an option reaches the code: -snapshot was broken that
// way. An option that several targets share, with the same description, counts once.
func TestEveryOptionIsUsedOnACommandLine(t *testing.T) {
	type option struct{ name, help string }
	used := map[option]bool{}
	for _, c := range testedCalls(t) {
		target, err := command.Find(c.Target, target.All())
		require.NoError(t, err)
		for _, f := range target.Flags {
			used[option{f.Name, f.Help}] = used[option{f.Name, f.Help}] || c.Has(f.Name)
		}
	}
	var unused []string
	for _, target := range target.All() {
		for _, f := range target.Flags {
			if !used[option{f.Name, f.Help}] {
				unused = append(unused, target.Name+" -"+f.Name)
				used[option{f.Name, f.Help}] = true
			}
		}
	}
	require.Empty(t, unused, "use them in testdata/mage/options.txtar, or in the manual")
}

// testedCalls returns the calls that get past the parser in TestManual, TestMage and .ci/rehearsal.
func testedCalls(t *testing.T) (calls []command.Call) {
	var scripts []string
	for _, page := range manualPages(t) {
		for _, b := range manualBlocks(repository.ReadFile(t, page)) {
			if b.notRun == "" {
				scripts = append(scripts, b.commands...)
			}
		}
	}
	for _, name := range repository.Files(t) {
		if path.Dir(name) == "scenarios/e2e/manual/testdata/mage" || name == ".ci/rehearsal" {
			scripts = append(scripts, repository.ReadFile(t, name))
		}
	}
	call := regexp.MustCompile(`(?m)^(?:(?:ends|exec|interrupted) .*?|export .*?|INVENTORY=.*?)?\betcdrill ((?:'[^'\n]*'|[^')|>\n])+)`)
	word := regexp.MustCompile(`(?:'[^']*'|\S)+`)
	for _, line := range call.FindAllStringSubmatch(strings.Join(scripts, "\n"), -1) {
		if parsed, err := command.Read(word.FindAllString(line[1], -1), target.All()); err == nil {
			calls = slices.Concat(calls, parsed.Calls)
		}
	}
	return calls
}
