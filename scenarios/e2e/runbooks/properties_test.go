package runbooks

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
)

var (
	variantSeed   = flag.Uint64("runbooks.seed", 1, "seed of TestRunbookProperties")
	variantSample = flag.Int("runbooks.sample", 1, "how many variants of each property it runs; 0 runs all")
)

// The properties of verdicts.
const (
	harmlessChange = "harmless-change" // it keeps the verdict
	omittedStep    = "omitted-step"    // it changes the verdict, and the first sentence names what is missing
	slip           = "slip"            // the first sentence names a step that is wrong
)

// A variant is an example runbook with one edit.
type variant struct {
	runbook exampleRunbook
	name    string
	edit    func(file, text string) string // of each script; nil for none
	atEnd   string                         // a command that follows the script, and has its arguments
	names   string                         // a pattern for the first sentence; empty if the verdict must stay
}

// The variants fill the machine, so the test runs alone.
func TestRunbookProperties(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedNamespaces(t)
	if os.Getuid() != 0 {
		t.Skip("NOT TESTED: the runbooks copy etcd's files, which the embedded lab judges only as root")
	}
	random := rand.New(rand.NewPCG(*variantSeed, 0))
	runbooks := slices.DeleteFunc(exampleRunbooks(), func(r exampleRunbook) bool { return r.isLong && *variantSample == 1 })
	variants := allVariants(t, runbooks, random)
	var mu sync.Mutex
	ran, held := map[string]int{}, map[string]int{}
	properties := []string{harmlessChange, omittedStep, slip}
	t.Cleanup(func() {
		for _, property := range properties {
			t.Logf("%s: %d of %d variants, seed %d", property, held[property], ran[property], *variantSeed)
		}
	})
	for _, property := range properties {
		for _, v := range sampleOf(variants[property], *variantSample, random) {
			t.Run(property+"/"+v.runbook.scenario+"/"+moment.Slug(v.name), func(t *testing.T) {
				t.Parallel()
				t.Cleanup(func() {
					mu.Lock()
					defer mu.Unlock()
					ran[property]++
					if !t.Failed() {
						held[property]++
					}
				})
				sums := labtest.RunScenarios(t, runner.SuiteSpec{Lab: "embedded"}, v.write(t))
				v.verify(t, sums[v.runbook.scenario])
			})
		}
	}
}

func TestEveryRunbookStepHasAnExpectation(t *testing.T) {
	variants := allVariants(t, exampleRunbooks(), rand.New(rand.NewPCG(1, 0)))
	for _, v := range slices.Concat(variants[harmlessChange], variants[omittedStep], variants[slip]) {
		v.write(t)
	}
	files, err := filepath.Glob(runbookDir + "/*-care*.yml")
	require.NoError(t, err)
	require.Len(t, exampleRunbooks(), len(files))
}

func sampleOf(all []variant, size int, random *rand.Rand) []variant {
	if size == 0 {
		return all
	}
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:min(size, len(all))]
}

func allVariants(t *testing.T, runbooks []exampleRunbook, random *rand.Rand) map[string][]variant {
	all, isOmitted := map[string][]variant{}, map[runbookStep]bool{}
	for _, r := range runbooks {
		steps := stepsOfRunbook(t, r)
		all[harmlessChange] = append(all[harmlessChange], harmlessVariants(r, steps[random.IntN(len(steps))])...)
		for name, s := range r.slips {
			edit := func(_, text string) string { return strings.Replace(text, s.right, s.wrong, 1) }
			all[slip] = append(all[slip], variant{runbook: r, name: name, edit: edit, names: s.names})
		}
		for _, s := range steps {
			want := r.without[s.title]
			isOmitted[s] = isOmitted[s] || want != absence{}
			if want != (absence{}) {
				v := variant{runbook: r, name: s.title, edit: s.replacedBy(":\n"), names: want.names}
				all[omittedStep] = append(all[omittedStep], v)
			}
		}
	}
	for s, omitted := range isOmitted {
		require.True(t, omitted, "%s: what happens without the step %q?", s.file, s.title)
	}
	slices.SortFunc(all[slip], func(a, b variant) int { return strings.Compare(a.name, b.name) })
	return all
}

// harmlessVariants has a long pause before one step, the first time that the script reaches it.
func harmlessVariants(r exampleRunbook, paused runbookStep) []variant {
	const longPause = "[ -e paused ] || { touch paused; sleep 15; }\n"
	all := []variant{{runbook: r, name: "unchanged"}}
	if r.without == nil && strings.HasPrefix(r.outcome, passes) { // it differs from the careful one only under faults
		return all
	}
	pauseAtEach := func(_, text string) string { return stepComment.ReplaceAllString(text, "sleep 1\n$0") }
	all = append(all,
		variant{runbook: r, name: "pause at the end", atEnd: "sleep 20"},
		variant{runbook: r, name: "pause at each step", edit: pauseAtEach},
		variant{runbook: r, name: "long pause", edit: paused.replacedBy(longPause + paused.text)},
	)
	if r.editInventory != "" {
		all = append(all, variant{runbook: r, name: "inventory updated", atEnd: r.editInventory})
	}
	if r.deleteData != "" {
		all = append(all, variant{runbook: r, name: "old data deleted", atEnd: r.deleteData})
	}
	return all
}

// A runbookStep reaches from its comment to an empty line, the next step or the end of its block.
type runbookStep struct{ file, title, text string }

var stepComment = regexp.MustCompile(`(?m)^(\t*)# Step: (.*)\.\n`)

func stepsOfRunbook(t *testing.T, r exampleRunbook) (steps []runbookStep) {
	for _, file := range r.scripts {
		content, err := os.ReadFile(filepath.Join(runbookDir, file))
		require.NoError(t, err)
		for _, m := range stepComment.FindAllStringSubmatch(string(content), -1) {
			s, indent := runbookStep{file: file, title: m[2], text: m[0]}, m[1]
			_, rest, _ := strings.Cut(string(content), s.text)
			for line := range strings.Lines(rest) {
				if line == "\n" || !strings.HasPrefix(line, indent) || stepComment.MatchString(line) {
					break
				}
				s.text += line
			}
			steps = append(steps, s)
		}
	}
	return steps
}

func (s runbookStep) replacedBy(commands string) func(file, text string) string {
	return func(file, text string) string {
		if file != s.file {
			return text
		}
		return strings.Replace(text, s.text, commands, 1)
	}
}

// write copies the runbooks with the edit, and returns the scenario file.
func (v variant) write(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(runbookDir)))
	rewrite := func(file string, edit func(file, text string) string) (hasChanged bool) {
		content, err := os.ReadFile(filepath.Join(dir, file))
		require.NoError(t, err)
		edited := edit(file, string(content))
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(edited), 0o755))
		return edited != string(content)
	}
	if v.edit != nil {
		changed := slices.DeleteFunc(slices.Clone(v.runbook.scripts), func(file string) bool { return !rewrite(file, v.edit) })
		require.NotEmpty(t, changed, "%s: %s changes nothing", v.runbook.scenario, v.name)
	}
	scenarioFile := v.runbook.scenario + ".yml"
	if v.atEnd != "" {
		wrapper := fmt.Sprintf("#!/usr/bin/env bash\n\"$@\"\nstatus=$?\nshift\nset -e\n%s\nexit $status\n", v.atEnd)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "variant.sh"), []byte(wrapper), 0o755))
		wrap := func(_, text string) string { return strings.Replace(text, "\nscript: ", "\nscript: ./variant.sh ", 1) }
		require.True(t, rewrite(scenarioFile, wrap))
	}
	return filepath.Join(dir, scenarioFile)
}

func (v variant) verify(t *testing.T, sum *result.Summary) {
	if v.names == "" {
		require.Equal(t, v.runbook.outcome, labtest.OutcomeOf(sum), sum.Text())
		require.Regexp(t, v.runbook.first, firstSentence(sum))
		return
	}
	require.Contains(t, []result.Verdict{result.Pass, result.Violation}, sum.Verdict, sum.Text())
	require.NotEqual(t, v.runbook.outcome, labtest.OutcomeOf(sum), sum.Text())
	require.Regexp(t, v.names, firstSentence(sum))
}

// firstSentence returns the first line of the first reason, or else of the first warning.
func firstSentence(sum *result.Summary) (sentence string) {
	switch {
	case len(sum.Reasons) > 0:
		sentence = sum.Reasons[0]
	case len(sum.Warnings) > 0:
		sentence = sum.Warnings[0].Reason
	}
	sentence, _, _ = strings.Cut(sentence, "\n")
	return sentence
}
