package fake

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// NothingToDo runs a procedure again and requires an empty plan and no change.
func (g *Rig) NothingToDo(p plan.Procedure) {
	g.T.Helper()
	before := g.Fingerprint()
	res := g.Must(p)
	require.True(g.T, res.Plan.Empty(), "%s", res.Plan.Text(res.View))
	require.False(g.T, res.Changed)
	require.Equal(g.T, before, g.Fingerprint())
}

func (g *Rig) Conf(name string) config.Member {
	g.T.Helper()
	c, err := config.ParseMember(g.World.Machines[name].File(config.ConfPath).Content)
	require.NoError(g.T, err)
	return c
}

func (g *Rig) Env(name string) []string {
	g.T.Helper()
	c, err := config.ParseClientEnv(g.World.Machines[name].File(config.EnvPath).Content)
	require.NoError(g.T, err)
	return c.Endpoints
}

func ClientURLs(seqs ...int) []string {
	var urls []string
	for _, s := range seqs {
		urls = append(urls, "https://"+Hosts[s-1]+":2379")
	}
	return urls
}

// ReferencesName checks that every member's files list exactly these hosts, and that a wiped
// host could not bootstrap a second cluster.
func (g *Rig) ReferencesName(seqs ...int) {
	g.T.Helper()
	for _, s := range seqs {
		name := Hosts[s-1]
		require.ElementsMatch(g.T, ClientURLs(seqs...), g.Env(name), "endpoints on %s", name)
		c := g.Conf(name)
		require.Equal(g.T, config.StateExisting, c.State)
		require.Len(g.T, c.Initial, len(seqs), "initial-cluster on %s", name)
		for _, o := range seqs {
			require.Contains(g.T, c.Initial, config.Peer{Name: fmt.Sprintf("etcd-%d", o), URL: "https://" + Hosts[o-1] + ":2380"})
		}
	}
}

// checkIdentified is applied to every record of every run on the fake cluster.
func checkIdentified(t testing.TB, r journal.Record) {
	if r.Step > 0 && !r.StepID.Known() {
		t.Errorf("step %q has the unknown ID %q", r.Title, r.StepID)
	}
	if r.Act != "" && r.ActKind == "" {
		t.Errorf("action %q has no kind", r.Act)
	}
}
