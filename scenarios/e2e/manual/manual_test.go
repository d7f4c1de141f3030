package manual

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/output"
)

// TestManual types the command lines of the README, three other pages, docs/tasks and docs/lab as a reader
// would, in one lab for each page. It checks each exit status, and the output that the page shows.
// manualSettings has what a page assumes. A block that cannot run has a comment before it:
// <!-- not run: REASON -->.
func TestManual(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	require.Subset(t, manualPages(t), slices.Collect(maps.Keys(manualSettings)))
	for _, page := range manualPages(t) {
		blocks := manualBlocks(repository.ReadFile(t, page))
		if !slices.ContainsFunc(blocks, func(b manualBlock) bool { return len(b.commands) > 0 && b.notRun == "" }) {
			continue
		}
		t.Run(strings.TrimPrefix(page, "docs/"), func(t *testing.T) {
			t.Parallel()
			r := newReader(t, page)
			for _, b := range blocks {
				r.follow(b)
			}
			require.Empty(t, r.unused, "these settings are for lines that the page no longer has")
		})
	}
}

func manualPages(t *testing.T) []string {
	return slices.DeleteFunc(repository.Pages(t), func(name string) bool {
		isInGuides := strings.HasPrefix(name, "docs/tasks/") || strings.HasPrefix(name, "docs/lab/")
		return !isInGuides && !slices.Contains([]string{"README.md", clientsPage, firstChangePage, outagePage}, name)
	})
}

const (
	clientsPage     = "docs/reference/clients.md"
	firstChangePage = "docs/operating/first-change.md"
	outagePage      = "docs/operating/outage.md"
)

// rehearsalsPage runs the rehearsals that other pages repeat. They are slow, and change nothing for later lines.
const rehearsalsPage = "docs/lab/rehearsals.md"

// A reader follows one page in one shell.
type reader struct {
	t       *testing.T
	page    string
	setting pageSetting
	unused  map[string]lineSetting
	home    string
	run     func(script string) (string, error)
}

func newReader(t *testing.T, page string) *reader {
	setting := manualSettings[page]
	r := &reader{t: t, page: page, setting: setting, unused: maps.Clone(setting.lines)}
	if setting.network != "" {
		labtest.ContainerSuite(t) // skips the test without Docker
	}
	r.home, r.run = readersShell(t)
	if setting.network != "" {
		require.NoError(t, os.MkdirAll(labtest.EtcdCache(t), 0o755))
		r.prepare("mkdir -p .cache/etcdrill; ln -s '" + labtest.EtcdCache(t) + "' .cache/etcdrill/images")
	}
	r.prepare("export SOURCE='" + repository.Root(t) + "'")
	if len(setting.etcds) > 0 {
		built, err := rig.Etcds(t.Context(), labtest.EtcdCache(t), t.Output(), setting.etcds...)
		require.NoError(t, err)
		r.prepare("export ETCDRILL_ETCD='" + strings.Join(slices.Sorted(maps.Values(built)), ":") + "'")
	}
	for name, source := range setting.programs {
		build := exec.CommandContext(t.Context(), "go", "build", "-o", filepath.Join(r.home, name), source)
		build.Dir = repository.Root(t)
		out, err := build.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	if setting.start == "" {
		setting.start = withCluster("")
	}
	r.prepare(setting.start)
	return r
}

// shell runs a script with the variables that earlier ones have exported.
func (r *reader) shell(script string) (output string, status int) {
	output, err := r.run("touch .env; . ./.env; trap 'export -p >~/.env' EXIT\n" + script)
	if exit, failed := errors.AsType[*exec.ExitError](err); failed {
		return output, exit.ExitCode()
	}
	require.NoError(r.t, err)
	return output, 0
}

func (r *reader) prepare(script string) {
	output, status := r.shell(script)
	require.Zero(r.t, status, "%s\n%s", script, output)
}

func (r *reader) follow(b manualBlock) {
	switch {
	case b.file != "":
		require.NoError(r.t, os.WriteFile(filepath.Join(r.home, b.file), []byte(b.content), 0o600))
	case b.notRun == "":
		var printed string
		isComplete := true
		for _, line := range b.commands {
			output, ran := r.enter(line)
			printed, isComplete = printed+output, isComplete && ran
		}
		if isComplete {
			missing := r.setting.missing(b.shown, printed)
			require.Empty(r.t, missing, "the page shows lines that are not in:\n%s", printed)
		}
	}
}

var (
	consentCode = regexp.MustCompile(`(?m)^Go on: .* (-confirm=\w+)$`)
	// bareEtcdctl matches a call that has to run on the lab's admin host, because this machine has another network.
	bareEtcdctl = regexp.MustCompile(`(?m)^ *etcdctl `)
)

// enter runs one command of the page. It reports false if that has no output to compare.
func (r *reader) enter(line string) (out string, ran bool) {
	if r.page != rehearsalsPage && strings.Contains(line, " -rehearse") && hasCommand(r.t, rehearsalsPage, line) {
		return "", false
	}
	setting := r.settingOf(line)
	if setting.needsRoot && os.Geteuid() != 0 {
		r.t.Logf("NOT TESTED: %s needs root", line)
		return "", false
	}
	if setting.before != "" {
		r.prepare(setting.before)
	}
	typed := strings.NewReplacer(setting.replace...).Replace(line)
	if r.setting.network != "" {
		typed = strings.ReplaceAll(typed, r.setting.network, "${NETWORK}")
	}
	if bareEtcdctl.MatchString(typed) {
		typed = onAdminHost(typed)
	}
	out, status := r.shell(typed)
	if code := consentCode.FindStringSubmatch(out); code != nil && status == output.ExitRefused {
		out, status = r.shell(typed + " " + code[1]) // at a terminal, the reader is asked
	}
	r.t.Logf("$ %s\n%s", line, out) // with -v, for the writer of a page
	require.Equal(r.t, setting.status, status, "%s\n%s", line, out)
	require.Regexp(r.t, setting.prints, out, line)
	if setting.after != "" {
		r.prepare(setting.after)
	}
	return out, true
}

// settingOf returns the setting for the first command that contains its key.
func (r *reader) settingOf(line string) lineSetting {
	for _, key := range slices.Sorted(maps.Keys(r.unused)) {
		if strings.Contains(line, key) {
			delete(r.unused, key)
			return r.setting.lines[key]
		}
	}
	return lineSetting{}
}

func hasCommand(t *testing.T, page, line string) bool {
	return slices.ContainsFunc(manualBlocks(repository.ReadFile(t, page)), func(b manualBlock) bool {
		return b.notRun == "" && slices.Contains(b.commands, line)
	})
}

// readersShell returns an empty home directory, and a function that runs a script there with etcdrill
// on its PATH. The labs of its scripts are removed when the test ends.
func readersShell(t *testing.T) (home string, run func(script string) (string, error)) {
	testenv.NeedPrograms(t, "bash")
	home, err := os.MkdirTemp("", "start") // paths of sockets must be short
	require.NoError(t, err)
	env := []string{"HOME=" + home, "PATH=" + filepath.Dir(labtest.Program(t)) + string(os.PathListSeparator) + os.Getenv("PATH")}
	run = func(script string) (string, error) {
		sh := exec.Command("bash", "-ec", script)
		sh.Dir, sh.Env = home, env
		out, err := sh.CombinedOutput()
		return string(out), err
	}
	t.Cleanup(func() {
		out, err := run(`for lab in .cache/etcdrill/{labs,containers}/*/; do [ ! -d "$lab" ] || etcdrill lab:down -name="$(basename "$lab")"; done`)
		require.NoError(t, err, out)
		require.NoError(t, os.RemoveAll(home))
	})
	return home, run
}
