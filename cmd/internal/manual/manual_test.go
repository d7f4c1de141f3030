package manual

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/target"
)

func TestEveryTargetHasValidExamples(t *testing.T) {
	call := regexp.MustCompile(`(?:etcdrill|go tool mage) ((?:'[^']*'|[^')|#])*)`)
	word := regexp.MustCompile(`(?:'[^']*'|\S)+`)
	for _, declared := range target.All() {
		require.NotEmpty(t, declared.Examples, declared.Name)
		for _, example := range declared.Examples {
			words := word.FindAllString(call.FindStringSubmatch(example)[1], -1)
			for i := range words {
				words[i] = strings.ReplaceAll(words[i], "'", "")
			}
			require.NoError(t, command.Check(words, target.All()), example)
		}
	}
}

func TestHelpIsCompleteAndFits(t *testing.T) {
	targets := target.All()
	overview := Overview(targets, "etcdrill ")
	require.LessOrEqual(t, strings.Count(Overview(targets, "go tool mage "), "\n"), 50, overview)
	all := overview
	for topic, want := range map[string]string{
		"targets": "Change the members:", "options": "-t DURATION", "environment": "INVENTORY", "exit-status": "130",
	} {
		require.Contains(t, overview, "\n  "+topic+" ")
		text, err := Topic(topic, targets, "etcdrill ")
		require.NoError(t, err)
		require.Contains(t, text, want)
		all += text
	}
	listed := all
	for _, target := range targets {
		require.Contains(t, strings.Fields(overview), target.Name)
		require.Regexp(t, `(?m)^  `+target.Name+`\b`, listed)
		text, err := Topic(target.Name, targets, "etcdrill ")
		require.NoError(t, err)
		for _, f := range target.Flags {
			require.Contains(t, text, "\n  -"+f.Name, target.Name)
		}
		all += text
	}
	for line := range strings.SplitSeq(all, "\n") {
		require.LessOrEqual(t, len(line), width, line)
	}
}

func TestHelpBeginsWithTheMainTargets(t *testing.T) {
	_, listed, _ := strings.Cut(Overview(target.All(), "etcdrill "), "[OPTIONS]\n")
	var names []string
	for _, m := range regexp.MustCompile(`(?m)^  (\S+)`).FindAllStringSubmatch(listed, 5) {
		names = append(names, m[1])
	}
	require.Equal(t, []string{"status", "addMember", "removeMember", "migrate", "rehearse"}, names)
}

func TestReferenceEscapesMarkdown(t *testing.T) {
	targets := []target.Target{{Name: "lab:new", Summary: "does <a|b>", Flags: []target.Flag{{Name: "colour", Type: "string", Help: "a|b *"}}}}
	require.Contains(t, Reference(targets), "| `-colour=COLOUR` | a\\|b \\* |\n")
}

func TestHelpOfASafeguard(t *testing.T) {
	text, err := Topic("spare", target.All(), "")
	require.NoError(t, err)
	require.Contains(t, text, "-waive=spare -reason=TEXT")
	text, err = Topic("quorum", target.All(), "")
	require.NoError(t, err)
	require.Contains(t, text, "cannot be waived")
	_, err = Topic("fly", target.All(), "")
	require.ErrorIs(t, err, command.ErrUsage)
}

func TestHelpOfADiagnosis(t *testing.T) {
	testenv.Slow(t)
	for _, id := range diagnose.DiagnosisIDs() {
		text, err := Topic(id, target.All(), "etcdrill ")
		require.NoError(t, err)
		require.Contains(t, text, "Diagnosis "+id+": ")
		require.NotContains(t, text, id+": The cause is not known", "it must first say what was seen")
		require.Regexp(t, `severity is \w+: \w`, text)
	}
	text, err := Topic("[quorum-lost]", target.All(), "etcdrill ")
	require.NoError(t, err)
	require.Contains(t, text, "Fewer than a majority of the voters work")
}

func TestCompletion(t *testing.T) {
	const noFiles, files = ":4", ":0"
	for line, want := range map[string][]string{
		"addM":                             {"addMember", noFiles},
		"add-":                             {"add-member", noFiles},
		"-t 5m alarm:":                     {"alarm:disarm", "alarm:list", noFiles},
		"help moveL":                       {"moveLeader", noFiles},
		"completion z":                     {"zsh", noFiles},
		"add-member -pl":                   {"-plan", noFiles},
		"addMember h --dr":                 {"--dry-run", noFiles},
		"addMember h --not-":               {"--not-after", noFiles},
		"addMember h -inventory=p":         {"patch", noFiles},
		"addMember h --inventory n":        {"none", noFiles},
		"addMember h -waive=disk,spa":      {"disk,spare", noFiles},
		"createCluster -clean=f":           {"false", noFiles},
		"createCluster -clean ":            {noFiles},
		"lab up --inventory ":              {files},
		"status -i ":                       {files},
		"-i x.yml addM":                    {"addMember", noFiles},
		"restore ":                         {files},
		"addMember h -rehearse -snapshot=": {files},
	} {
		var out strings.Builder
		asked, err := Complete(&out, append([]string{"__completeNoDesc"}, strings.Split(line, " ")...), target.All())
		require.NoError(t, err)
		require.True(t, asked)
		got := strings.Fields(out.String())
		slices.Sort(got[:len(got)-1])
		require.Equal(t, want, got, line)
	}
}

func TestHelpNamesSimilarDiagnoses(t *testing.T) {
	_, err := Topic("no-quorum", target.All(), "etcdrill ")
	require.ErrorIs(t, err, command.ErrUsage)
	require.ErrorContains(t, err, "quorum-lost")
}
