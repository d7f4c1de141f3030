package procedure_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestARemovedHostKeepsOnlyCredentialsThatItNeeds(t *testing.T) {
	testenv.Slow(t)
	leaving := fake.Hosts[0]
	remove := membership.RemoveMember{Host: leaving, Stamp: "20260102T150405Z"}
	for _, c := range []struct {
		name                    string
		procedure               plan.Procedure
		prepare                 func(g *fake.Rig)
		keepsKey, keepsPassword bool
		says                    string
	}{
		{name: "a removal", procedure: remove},
		{name: "a replacement", procedure: fake.Replace(1, 5)},
		{name: "a migration", procedure: fake.To(2, 3, 5)},
		{
			name: "a program there is connected to another member", procedure: remove,
			prepare:  func(g *fake.Rig) { g.World.Machines[fake.Hosts[1]].Callers = []string{leaving + ":4000"} },
			keepsKey: true, keepsPassword: true, says: "an unknown program there is connected",
		},
		{
			name: "it has the only copy of the password", procedure: remove,
			prepare: func(g *fake.Rig) {
				for _, other := range fake.Hosts[1:4] {
					delete(g.World.Machines[other].Files, config.PassPath)
				}
			},
			keepsPassword: true, says: "nor another member has root's password",
		},
		{
			name: "files/pki has neither its key nor that of the CA", procedure: remove,
			prepare: func(g *fake.Rig) {
				require.NoError(g.T, os.Remove(filepath.Join(g.Dir, "files/pki/ca/ca.key")))
				require.NoError(g.T, os.RemoveAll(filepath.Join(g.Dir, "files/pki/etcd")))
			},
			keepsKey: true, says: "could not replace it",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			fake.InFakeTime(t, 4, func(g *fake.Rig) {
				g.UpWith()
				g.MustAs(g.AsRoot(), auth.EnableAuth{})
				files := g.World.Machines[leaving].Files
				require.Contains(t, files, config.PassPath)
				if c.prepare != nil {
					c.prepare(g)
				}
				pl, v, err := g.AsRoot().Runner.ExplainFully(g.T.Context(), c.procedure)
				require.NoError(t, err)
				op := g.AsRoot()
				op.Runner.Expect = pl.Digest(v)
				g.MustAs(op, c.procedure)
				require.Equal(t, c.keepsKey, files[config.ServerKeyPath] != nil, op.Transcript())
				require.Equal(t, c.keepsPassword, files[config.PassPath] != nil)
				require.Contains(t, op.Transcript(), c.says)
			})
		})
	}
}

func TestARemovedHostKeepsTheKeyOfItsPatroni(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		m := g.World.Machines[fake.Hosts[1]]
		m.Lay(config.PatroniPath, "postgres", "postgres", 0o600, m.Text(config.PatroniPath)+"ctl: {keyfile: "+config.ServerKeyPath+"}\n")
		op := g.Operator()
		op.Runner.Waive = []string{safeguard.Spare}
		g.MustAs(op, membership.RemoveMember{Host: m.Name, Stamp: "20260102T150405Z"})
		require.Contains(t, m.Files, config.ServerKeyPath)
	})
}
