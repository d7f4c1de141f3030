package runner

import (
	"context"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestMutantsAreToBeCaught(t *testing.T) {
	all, err := suite.All("", 0)
	require.NoError(t, err)
	seen := map[string]bool{}
	for _, m := range Mutants() {
		require.NotEmpty(t, m.Does, m.Name)
		require.NotEmpty(t, m.Caught, "%s is found out by nothing", m.Name)
		require.False(t, seen[m.Name], m.Name)
		seen[m.Name] = true
		for _, name := range m.Caught {
			i := slices.IndexFunc(all, func(s scenario.Scenario) bool { return s.Name == name })
			require.GreaterOrEqual(t, i, 0, "%s: there is no scenario %s", m.Name, name)
		}
		found, err := MutantNamed(m.Name)
		require.NoError(t, err)
		require.Equal(t, m.Name, found.Name)
	}
	require.GreaterOrEqual(t, len(seen), 25)
	_, err = RunMutants(t.Context(), SuiteSpec{}, []string{"kind"})
	require.ErrorIs(t, err, scenario.ErrScenario)
}

// Every safeguard that a mutant disables by name still exists.
func TestMutantsForgetWhatThereIs(t *testing.T) {
	var source strings.Builder
	files := repository.LayerSources(t)
	for _, name := range files {
		b, err := os.ReadFile(name)
		require.NoError(t, err)
		source.Write(b)
	}
	mutants := repository.ReadFile(t, "scenarios/moment/hook/mutant.go")
	named := regexp.MustCompile(`forget\(((?:"[^"]*"(?:, )?)+)\)`).FindAllStringSubmatch(mutants, -1)
	require.Greater(t, len(named), 20)
	for _, call := range named {
		for _, name := range strings.Split(call[1], ", ") {
			require.True(t, strings.Contains(source.String(), name), "nothing is called %s any more", name)
		}
	}
}

// drawer is a fake host that has only files.
type drawer map[string][]byte

func (drawer) Name() string                                   { return fake.Host13 }
func (drawer) Fetch(context.Context, string, io.Writer) error { return nil }

func (p drawer) Look(_ context.Context, q host.Question) (host.Facts, error) {
	facts := host.Facts{Files: map[string]host.File{}}
	for _, path := range q.Files {
		content, there := p[path]
		facts.Files[path] = host.File{Exists: there, Content: content}
	}
	return facts, nil
}

func (p drawer) Do(_ context.Context, a host.Act) error {
	w := a.(host.WriteFile)
	p[w.Path] = w.Content
	return nil
}

// The mutant writes a wrong etcd.conf for a new member, but etcdrill reads back the correct
// content, so the error must be detected in another way. An existing member's file is written
// correctly.
func TestWhoWritesAWrongConf(t *testing.T) {
	m, err := MutantNamed("state-new")
	require.NoError(t, err)
	const right, wrong = "name: etcd-4\ninitial-cluster-state: existing\n", "name: etcd-4\ninitial-cluster-state: new\n"
	for _, c := range []struct {
		disk drawer
		want string
	}{{drawer{}, wrong}, {drawer{config.ConfPath: []byte("name: etcd-4\n")}, right}} {
		site := &observe.Site{Hosts: func(inventory.Host) (host.Host, error) { return c.disk, nil }}
		m.InjectInto(site)
		h, err := site.Hosts(inventory.Host{})
		require.NoError(t, err)
		require.NoError(t, h.Do(t.Context(), host.WriteFile{Path: config.ConfPath, Content: []byte(right)}))
		require.Equal(t, c.want, string(c.disk[config.ConfPath]))
		facts, err := h.Look(t.Context(), host.Question{Files: []string{config.ConfPath}})
		require.NoError(t, err)
		require.Equal(t, right, string(facts.Files[config.ConfPath].Content))
	}
}

func TestMutantsOfOneProcedureLeaveOthersAlone(t *testing.T) {
	m, err := MutantNamed("ca-without-restart")
	require.NoError(t, err)
	require.IsNotType(t, rotation.RotateAuthority{}, m.Procedure(rotation.RotateAuthority{Phase: view.Trust}))
	require.IsType(t, rotation.RotateAuthority{}, m.Procedure(rotation.RotateAuthority{Phase: view.Sign}))
	for _, m := range Mutants() {
		require.True(t, m.bug.Of == "" || scenario.ProcedureOf(m.bug.Of).Steps != nil, "%s is of %s", m.Name, m.bug.Of)
	}
}

func TestMutantsKeepTheTraits(t *testing.T) {
	m, err := MutantNamed("ignore-clocks")
	require.NoError(t, err)
	upgrade := m.Procedure(maintenance.Upgrade{Version: "3.7.5"})
	require.IsNotType(t, maintenance.Upgrade{}, upgrade)
	require.Equal(t, "3.7.5", plan.TraitsOf(upgrade).TargetVersion)
}
