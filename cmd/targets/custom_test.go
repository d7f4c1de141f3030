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
	"github.com/etcdrill/etcdrill/sop"
)

// A walkthrough is the module of docs/lab/go-procedures.md, with the additions in testdata.
type walkthrough struct {
	page, dir string
	env       []string
}

func newWalkthrough(t *testing.T) walkthrough {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "bash")
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	if err := embedded.Namespaces(t.Context(), self); err != nil {
		t.Skip("NOT TESTED: the page's addresses need a lab with namespaces:", err)
	}
	w := walkthrough{page: repository.ReadFile(t, "docs/lab/go-procedures.md"), dir: newModule(t)}
	ops := filepath.Join(w.dir, "ops")
	require.NoError(t, os.Mkdir(ops, 0o700))
	registerMore := strings.NewReplacer(
		"Register(ops.PatchHost, ops.AddPgUser)", "Register(append(ops.More, ops.PatchHost, ops.AddPgUser)...)",
		"Register(PatchHost, AddPgUser)", "Register(append(More, PatchHost, AddPgUser)...)")
	for _, block := range w.blocks("go|yaml") {
		comment, content, _ := strings.Cut(block, "\n")
		file := strings.Fields(comment)[1]
		require.Less(t, strings.Count(strings.TrimLeft(content, "\n"), "\n"), 80, "lines of %s", file)
		require.NoError(t, os.WriteFile(filepath.Join(w.dir, file), []byte(registerMore.Replace(block)), 0o600))
	}
	copyFile(t, "testdata/mistakes.go", ops)
	copyFile(t, "testdata/mistakes_test.go", ops)
	copyFile(t, "testdata/calls_drain.go", w.dir)
	mage := runGo(t, w.dir, "tool", "-n", "mage")
	w.env = append(os.Environ(), "CGO_ENABLED=0", "GOPROXY=off", "GOWORK=off", "INVENTORY=",
		"GOCACHE="+runGo(t, w.dir, "env", "GOCACHE"), "XDG_CACHE_HOME="+w.dir,
		"MAGEFILE_HASHFAST=1", "MAGEFILE_CACHE="+filepath.Join(w.dir, ".mage"), // link only once
		"PATH="+filepath.Dir(mage)+string(os.PathListSeparator)+os.Getenv("PATH"))
	return w
}

func (w walkthrough) blocks(language string) (all []string) {
	for _, m := range regexp.MustCompile("(?s)```(?:"+language+")\n(.*?)```").FindAllStringSubmatch(w.page, -1) {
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
	mayBeUndecided := got == sop.ExitUndecided || got == sop.ExitOK // a skipped Go test exits with 0
	if got != status && mayBeUndecided && regexp.MustCompile(`starved\s+of\s+CPU`).Match(out) {
		testenv.Starved(t, script)
		t.SkipNow()
	}
	require.Equal(t, status, got, "%s: %v", script, err)
	return string(out)
}

func TestCustomTarget(t *testing.T) {
	w := newWalkthrough(t)
	t.Cleanup(func() { w.run(t, 0, "mage etcdrill lab:down") })
	out := w.run(t, 0, strings.Join(w.blocks("sh"), ""))
	require.Contains(t, out, "patchHost patches and reboots a host")
	require.Regexp(t, `cannot tell what this command does: run sh -c\s+'apt-get`, out)
	require.Contains(t, out, " mage etcdrill patchHost 10.10.10.11 -expect=")
	require.Contains(t, out, "addPgUser pg-shop: done", "the rehearsal has left it something to do")
	for _, row := range []struct {
		line   string
		status int
		prints string
	}{
		{"cat results.xml", 0, `<testcase name="user`},
		{"mage addPgUser pg-shop", 0, "nothing to do"},
		{"mage patchHost 10.10.10.11", 1, `(?s)does\s+not\s+support\s+.apt-get.*etcd\s+was\s+started\s+again`},
		{"PATCH='etcdutl version' mage patchHost 10.10.10.11", 0, "patchHost 10.10.10.11: done"},
		{"mage drain 10.10.10.11", 0, "drain 10.10.10.11: done"},
		{"mage patchHost 10.10.10.12", 3, "safeguard votes"},
		{"mage status", 0, "my own status"},
		{"mage etcdrill drain --json 10.10.10.11", 0, `"procedure":"drain 10.10.10.11"`},
		{"mage status drain 10.10.10.11", 0, "nothing to do"},
		{"mage status drain 10.10.10.12 -plan", 2, "Mage does not pass -plan"},
		{"mage drain", 2, "HOST is missing"},
		{"mage drain 10.10.10.12 -rehearse -fault=pause@handover", 2, "drain has no step handover; .*hand-over"},
		{"mage etcd:scenario:list -match=user.yml", 0, "addPgUser pg-shop"},
		{"mage etcdrill help", 0, `Your own procedures +drain`},
		{"mage etcdrill startMember 10.10.10.11", 0, "the goal is reached"},
		{"mage crash", 1, `(?s)crash panicked in Until of step wait: a bug.*mistakes\.go:\d+`},
		{"mage crash -json 2>/dev/null", 1, `"state":"failed".*crash panicked in Until of step wait: a bug.*\n$`},
	} {
		require.Regexp(t, row.prints, w.run(t, row.status, row.line))
	}
}

var bothSweeps = flag.Bool("both-sweeps", false, "also kill the page's procedures at each step, which takes about 30 more labs")

func TestKillCustom(t *testing.T) {
	w := newWalkthrough(t)
	runGo(t, w.dir, "test", "-vet=off", "-ldflags=-s -w", "-c", "./ops")
	if *bothSweeps {
		w.run(t, 0, "./ops.test -test.v -test.run=Resumes$")
	}

	out := w.run(t, 1, "./ops.test -test.run=TestHastyDrain")
	require.Regexp(t, `^--- FAIL.*\n.*: hastydrain LEADER did not pass when it was killed at step hand-over `, out)
	require.Contains(t, out, "at step hand-over (answered) and run again.")
	require.NotContains(t, out, "kill.hand-over.began.1: violation", "it can resume before its first change")
	require.Contains(t, out, "etcd still runs on")
	require.Contains(t, out, "add stop to its Target.Steps")
}
