package procedure_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

// The cluster is healthy, and the admin host has another site's CA.
func TestNoMemberIsRestartedForAFaultOfTheAdminHost(t *testing.T) {
	t.Parallel()
	for name, keepsOwnCA := range map[string]bool{"instead of its own": false, "in front of its own": true} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Certs()
				read := func(file string) []byte {
					content, err := os.ReadFile(file)
					require.NoError(g.T, err)
					return content
				}
				other := pki.DirAt(filepath.Join(g.Dir, "other"))
				require.NoError(g.T, other.Save(fake.NewCA(g, "staging")))
				bundle := read(other.CACertPath())
				if keepsOwnCA {
					bundle = slices.Concat(bundle, read(g.PKI().CACertPath()))
				}
				require.NoError(g.T, os.WriteFile(g.PKI().CACertPath(), bundle, 0o600))
				require.NoError(g.T, os.WriteFile(g.PKI().CAKeyPath(), read(other.CAKeyPath()), 0o600))
				time.Sleep(time.Minute)

				_, status := g.Status(g.Operator())
				require.NotContains(g.T, status, "repairMember")
				g.Refusal(g.Operator(), membership.RepairMember{Hosts: fake.Hosts[:3], Since: time.Now()}, safeguard.VotersAnswer)

				op := g.Operator()
				op.Site.Dial = func(context.Context, string) (observe.Etcd, error) { return nil, syscall.EPIPE }
				g.Refusal(op, membership.RepairMember{Hosts: fake.Hosts[:3], Since: time.Now()}, safeguard.VotersAnswer)
			})
		})
	}
}

func TestAHostWithOtherDataIsRefusedBeforeAnyChange(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		stranger := fake.Hosts[3]
		g.KillAt(membership.AddMember{Host: stranger}, "promote to voter")
		beginAnother(g, stranger)
		g.Must(removal(g, stranger))
		g.StopEtcd(stranger)
		time.Sleep(time.Minute)
		g.Refusal(g.Operator(), removal(g, stranger), safeguard.OwnData)
	})
}
