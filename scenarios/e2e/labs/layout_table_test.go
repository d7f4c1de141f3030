package labs

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
)

var everyHost = flag.Bool("every-host", false, "TestLayoutsHaveWhatTheManualSays: survey all hosts, in both labs")

// noLayout is the table's name for Pigsty's installation.
const noLayout = "none"

// The test writes each row of the table in labs.md from what a script finds on the hosts. So it notices what
// the hosts lack, and also what the table lacks. Without -every-host, it surveys one member and one spare
// host of each layout, on the embedded lab.
func TestLayoutsHaveWhatTheManualSays(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	names := []string{noLayout}
	for _, l := range layout.All() {
		names = append(names, l.Name)
	}
	rows := layoutTable(t)
	require.Len(t, rows, len(names))
	for i, name := range names {
		t.Run("embedded/"+name, func(t *testing.T) {
			t.Parallel()
			checkLayout(t, runner.SuiteSpec{Lab: rig.EmbeddedLab}, name, rows[i])
		})
		if *everyHost {
			t.Run("container/"+name, func(t *testing.T) {
				spec := runner.SuiteSpec{Lab: rig.ContainerLab, Machines: labtest.ContainerSuite(t).Machines}
				checkLayout(t, spec, name, rows[i])
			})
		}
	}
}

// layoutTable returns the cells of each row of the table of layouts.
func layoutTable(t *testing.T) (rows [][]string) {
	table := regexp.MustCompile(`(?m)^\| layout \|.*\n.*\n((?:\|.*\n)+)`)
	match := table.FindStringSubmatch(repository.ReadFile(t, "docs/lab/labs.md"))
	require.NotNil(t, match)
	for line := range strings.Lines(match[1]) {
		rows = append(rows, strings.Split(strings.Trim(line, "| \n"), " | "))
	}
	return rows
}

func checkLayout(t *testing.T, spec runner.SuiteSpec, name string, row []string) {
	c := setUpForScript(t, spec, name)
	require.Len(t, c.Members(), 3)
	require.Len(t, c.Spares(), 3)
	n := 1
	if *everyHost {
		n = 3
	}
	members, spares := surveyHosts(t, c, c.Members()[:n]), surveyHosts(t, c, c.Spares()[:n])
	if name != noLayout {
		name = code(name)
	}
	for i, m := range members {
		spare := spares[i]
		assert.Equal(t, row, []string{
			name, members[0].hostname(), m.programs(), m.user(), m.settings(), code(m["data"]...), m.urls(),
			m.certificate(), spare.hasUnit(), m.database(),
		})
		assert.Equal(t, "active", m.one("ActiveState"))
		assert.Equal(t, m.one("User") == "etcd", m.hasAccount("etcd"), "the user etcd")
		assert.True(t, m["service"] == nil || m.hasAccount("postgres"), "the user postgres")

		assert.Equal(t, m.programs(), spare.programs(), "the programs of a spare host")
		assert.Equal(t, m.hasAccount("etcd"), spare.hasAccount("etcd"), "the user etcd on a spare host")
		assert.Equal(t, "inactive", spare.one("ActiveState"))
		assert.Empty(t, slices.Concat(spare["settings"], spare["data"], spare["key"], spare["client"], spare["service"]))
	}
}

// setUpForScript returns the cluster of a scenario file at the moment at which its script would begin.
func setUpForScript(t *testing.T, spec runner.SuiteSpec, name string) *execute.Cluster {
	start := "layout: " + name
	if name == noLayout {
		start = "hosts: [10.10.10.13, 10.10.10.14, 10.10.10.15]"
		spec.Inventory = "testdata/layouts/inventory.yml"
	}
	spec.Pattern, spec.Report = filepath.Join(t.TempDir(), "layout.yml"), t.Output()
	require.NoError(t, os.WriteFile(spec.Pattern, []byte("script: hostname\n"+start), 0o644))
	c, err := execute.HandOverCluster(t.Context(), labtest.PlaySpec(t), func(ctx context.Context, play execute.PlaySpec) error {
		spec.PlaySpec = play
		res, err := runner.RunSuite(ctx, spec)
		if err != nil || len(res.Results[0].Reasons) == 0 {
			return err
		}
		return errors.New(strings.Join(res.Results[0].Reasons, "\n"))
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close(context.WithoutCancel(t.Context()))) })
	return c
}

// A survey has the values that survey.sh has printed on a host, by name.
type survey map[string][]string

func surveyHosts(t *testing.T, c *execute.Cluster, hosts []string) []survey {
	dir, err := filepath.Abs("testdata/layouts")
	require.NoError(t, err)
	out := t.TempDir()
	require.NoError(t, parallel.Each(hosts, func(h string) error {
		output, err := os.Create(filepath.Join(out, h))
		if err != nil {
			return err
		}
		defer output.Close()
		spec := rig.ShellSpec{Line: "ssh " + h + " sudo bash <survey.sh", Dir: dir, Stdout: output, Stderr: output}
		p, err := c.Executor.Rig.StartShell(t.Context(), spec)
		if err != nil {
			return err
		}
		status, err := p.WaitAndRelease(t.Context())
		if status != 0 || p.Unsupported != "" {
			text, _ := os.ReadFile(output.Name())
			return fmt.Errorf("survey.sh on %s: exit status %d, unsupported: %q\n%s", h, status, p.Unsupported, text)
		}
		return err
	}))
	var surveys []survey
	for _, h := range hosts {
		text, err := os.ReadFile(filepath.Join(out, h))
		require.NoError(t, err)
		s := survey{}
		for line := range strings.Lines(string(text)) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			s[name] = append(s[name], value)
		}
		surveys = append(surveys, s)
	}
	return surveys
}

// code formats words as the table does.
func code(words ...string) string { return "`" + strings.Join(words, "`, `") + "`" }

// one returns a value that a host has once. If it has several, the result matches no cell of the table.
func (s survey) one(name string) string { return strings.Join(s[name], " and ") }

func (s survey) hasAccount(name string) bool { return slices.Contains(s["account"], name) }

func (s survey) hostname() string {
	if regexp.MustCompile(`^host(-\d+)+$`).MatchString(s.one("hostname")) {
		return "named after its address"
	}
	return code(s.one("hostname"))
}

func (s survey) programs() string {
	var names, dirs []string
	for _, program := range s["program"] {
		names = append(names, path.Base(program))
		dirs = append(dirs, path.Dir(program))
	}
	return code(names...) + " in " + code(slices.Compact(dirs)...)
}

func (s survey) user() string { return code(cmp.Or(s.one("User"), "root")) }

func (s survey) settings() string {
	form := "YAML"
	switch setting := s.one("advertised"); {
	case strings.HasPrefix(setting, "ETCD_"):
		form = "variables"
	case strings.HasPrefix(setting, "--"):
		form = "flags"
	}
	return form + " in " + code(s["settings"]...)
}

func (s survey) urls() string {
	u, err := url.Parse(regexp.MustCompile(`http.*`).FindString(s.one("advertised")))
	if err != nil {
		return err.Error()
	}
	if _, err := netip.ParseAddr(u.Hostname()); err != nil {
		return strings.ToUpper(u.Scheme) + ", host names"
	}
	return strings.ToUpper(u.Scheme) + ", addresses"
}

func (s survey) certificate() string {
	if s["certificate"] == nil {
		return "none"
	}
	return code(strings.ReplaceAll(s.one("certificate"), s.one("hostname"), "HOST"))
}

func (s survey) hasUnit() string {
	if s.one("LoadState") == "loaded" {
		return "yes"
	}
	return "no"
}

func (s survey) database() string {
	if s["service"] == nil && s["client"] == nil {
		return "no such host"
	}
	noun := "unit "
	if len(s["service"]) > 1 {
		noun = "units "
	}
	return noun + code(s["service"]...) + "; " + code(s["client"]...)
}
