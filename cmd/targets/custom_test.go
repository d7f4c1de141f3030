package targets_test

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/embedded"
)

const teamDir, tutorialPage = "docs/lab/team", "docs/lab/runbooks.md"

// A walkthrough is a copy of the module in teamDir, with the planner of its page and the additions in testdata.
type walkthrough struct {
	dir string
	env []string
}

func newWalkthrough(t *testing.T) walkthrough {
	w := newEmptyWalkthrough(t)
	team := filepath.Join(repository.Root(t), teamDir)
	ops := filepath.Join(w.dir, "ops")
	require.NoError(t, os.CopyFS(ops, os.DirFS(filepath.Join(team, "ops"))))
	require.NoError(t, os.CopyFS(filepath.Join(w.dir, "scenarios"), os.DirFS(filepath.Join(team, "scenarios"))))
	copyFile(t, filepath.Join(team, "magefile.go"), w.dir)
	copyFile(t, filepath.Join(team, "magefile_list.go"), w.dir)
	copyFile(t, "testdata/mistakes.go", ops)
	copyFile(t, "testdata/mistakes_test.go", ops)
	copyFile(t, "testdata/calls_drain.go", w.dir)
	return w
}

// newEmptyWalkthrough returns a module without Go files.
func newEmptyWalkthrough(t *testing.T) walkthrough {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "bash")
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	if err := embedded.Namespaces(t.Context(), self); err != nil {
		t.Skip("NOT TESTED: the page's addresses need a lab with namespaces:", err)
	}
	w := walkthrough{dir: newModule(t)}
	mage := runGo(t, w.dir, "tool", "-n", "mage")
	w.env = append(os.Environ(), "CGO_ENABLED=0", "GOPROXY=off", "GOWORK=off", "INVENTORY=",
		"GOCACHE="+runGo(t, w.dir, "env", "GOCACHE"), "XDG_CACHE_HOME="+w.dir,
		"MAGEFILE_HASHFAST=1", "MAGEFILE_CACHE="+filepath.Join(w.dir, ".mage"), // link only once
		"PATH="+filepath.Dir(mage)+string(os.PathListSeparator)+os.Getenv("PATH"))
	return w
}

func blocksOf(t *testing.T, page, language string) (all []string) {
	for _, m := range regexp.MustCompile("(?s)```(?:"+language+")\n(.*?)```").FindAllStringSubmatch(repository.ReadFile(t, page), -1) {
		all = append(all, m[1])
	}
	return all
}

// run runs a script with the variables that earlier ones have exported.
func (w walkthrough) run(t *testing.T, status int, script string) string {
	t.Helper()
	sh := exec.Command("bash", "-ec", "touch .env; . ./.env; trap 'export -p >.env' EXIT\n"+script)
	sh.Dir = w.dir
	sh.Env = w.env
	out, err := sh.CombinedOutput()
	t.Logf("$ %s\n%s", script, out)
	got := sh.ProcessState.ExitCode()
	const lastBytes = 3000 // a summary of CI may show only this message
	require.Equal(t, status, got, "%s: %v, after\n%s", script, err, out[max(0, len(out)-lastBytes):])
	return string(out)
}

func TestTutorialShowsTheModule(t *testing.T) {
	blocks := blocksOf(t, tutorialPage, "go|yaml")
	require.NotEmpty(t, blocks)
	for _, block := range blocks {
		comment, content, _ := strings.Cut(block, "\n")
		file := strings.Fields(comment)[1]
		require.Equal(t, repository.ReadFile(t, teamDir+"/"+file), strings.TrimLeft(content, "\n"), file)
	}
}

func TestCustomTarget(t *testing.T) {
	w := newWalkthrough(t)
	t.Cleanup(func() { w.run(t, 0, "mage etcdrill lab:down") })
	out := w.run(t, 0, strings.Join(blocksOf(t, tutorialPage, "sh"), ""))
	require.Regexp(t, `\n  offboardPg +deletes the keys`, out, "mage -l")
	require.Regexp(t, `-skip\S* +hosts to leave out`, out)
	require.Regexp(t, `\n +run sh -c\s+'apt-get`, out)
	require.Contains(t, out, "does not know what your own commands")
	require.Contains(t, out, " mage patchHosts -skip=10.10.10.10 -expect=")
	require.Contains(t, out, "maintain: done")
	require.Contains(t, out, "setMotd: done")
	require.Contains(t, out, `authentication-kept: user "pg-shop" was deleted`, "the twin had that user")
	for _, row := range []struct {
		line   string
		status int
		prints string
	}{
		{"cat results.xml", 0, `<testcase name="offboard-killed`},
		{"mage addPgUser pg-shop", 0, "nothing to do"},
		{"mage addPgUser 'pg;shop'", 2, "is not the name of a cluster"},
		{"mage setMotd -waive=three-voters -reason=test", 0, "nothing to do"},
		{"mage etcdrill lab:exec -- etcdctl put /ops/freeze audit", 0, "OK"},
		{"mage maintain", 3, `(?s)safeguard no-freeze.*frozen: audit`},
		{"mage maintain -plan", 3, "refused by safeguard no-freeze"},
		{"mage maintain -rehearse", 3, "refused by safeguard no-freeze"},
		{"mage maintain -plan -waive=no-freeze -reason=test", 0, "not planned until its turn comes"},
		{"mage patchHosts", 1, `(?s)does\s+not\s+support\s+.apt-get.*etcd\s+was\s+started\s+again`},
		{"mage etcdrill status", 0, `(?s)runbook-unfinished.* mage patchHosts`},
		{"mage patchHosts -resume=start-over", 1, `mage patchHosts( +#.*)?\n`},
		{"mage patchHosts -resume=abandon", 0, "patchHosts: done"},
		{"UPGRADE='etcdutl version' mage patchHosts -skip=10.10.10.10,10.10.10.12", 0, "10.10.10.12: done"},
		{"mage drain 10.10.10.11", 0, "drain 10.10.10.11: done"},
		{"mage patchHosts -skip=10.10.10.1", 2, `has\s+no\s+such\s+host`},
		{"mage patchHosts -skip=10.10.10.10,10.10.10.11", 3, "safeguard votes"},
		{"mage version", 0, "my own version"},
		{"mage etcdrill drain --json 10.10.10.11", 0, `"procedure":"drain 10.10.10.11"`},
		{"mage version drain 10.10.10.11", 0, "nothing to do"},
		{"mage version drain 10.10.10.12 -plan", 2, "Mage does not pass -plan"},
		{"mage drain", 2, "HOST is missing"},
		{"mage drain 10.10.10.12 -rehearse -fault=pause@handover", 2, "drain has no step handover; .*hand-over"},
		{"mage version scenario:list -match=scenarios/offboard-refused.yml", 0, "offboardPg pg-shop"},
		{"mage etcdrill help", 0, `Your own procedures +drain`},
		{"mage etcdrill startMember 10.10.10.11", 0, "the goal is reached"},
		{"export ETCDCTL_PASSWORD=example; mage etcdrill enableAuth", 0, "enableAuth: done"},
		{"mage grow -rehearse", 0, `(?s)10\.10\.10\.13 was added.*\npass`},
		{"mage crash", 1, `(?s)crash panicked in Until of step wait: a bug.*mistakes\.go:\d+`},
		{"mage crash -json 2>/dev/null", 1, `"state":"failed".*crash panicked in Until of step wait: a bug.*\n$`},
	} {
		require.Regexp(t, row.prints, w.run(t, row.status, row.line))
	}
}

var bothSweeps = flag.Bool("both-sweeps", false, "also kill the tutorial's runbooks at each step, which takes a lab for each kill")

func TestKillCustom(t *testing.T) {
	w := newWalkthrough(t)
	runGo(t, w.dir, "test", "-vet=off", "-ldflags=-s -w", "-c", "./ops")
	if *bothSweeps {
		w.run(t, 0, "./ops.test -test.v -test.run=Resume$")
	}

	out := w.run(t, 1, "./ops.test -test.run=TestHastyDrain")
	require.Regexp(t, `^--- FAIL.*\n.*: hastydrain LEADER did not pass when it was killed at step hand-over `, out)
	require.Contains(t, out, "at step hand-over (answered) and run again.")
	require.NotContains(t, out, "kill.hand-over.began.1: violation", "it can resume before its first change")
	require.Contains(t, out, "etcd still runs on")
	require.Contains(t, out, "add stop to its Target.Steps")
}
