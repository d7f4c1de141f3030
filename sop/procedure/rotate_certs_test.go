package procedure_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The manual commands issue a certificate with the same validity as etcdrill does.
func TestSignByHand(t *testing.T) {
	v := view.View{}
	for _, a := range []plan.Act{plan.RenewCert{Host: fake.Hosts[0]}, plan.IssueCert{Host: fake.Hosts[0]}} {
		require.Contains(t, strings.Join(a.ByHand(v), "\n"), "-days 7300 -CA ")
	}
	v.Wanted.CertValidity = 365 * 24 * time.Hour
	require.Contains(t, plan.RenewCert{Host: fake.Hosts[0]}.ByHand(v)[1], "-days 365 -CA ")
	require.Contains(t, plan.IssueCert{Host: fake.Hosts[0]}.ByHand(v)[0], ",IP:"+fake.Hosts[0]+",")
	require.Contains(t, plan.IssueCert{Host: "node-1"}.ByHand(v)[0], ",DNS:node-1")
}

func TestRotateCerts(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		time.Sleep(time.Hour)
		was, pids := map[string][]byte{}, map[string]int{}
		for _, h := range fake.Hosts[:3] {
			was[h], pids[h] = g.CertOn(h), g.World.Machines[h].Proc.Pid
		}
		p := rotation.RotateCerts{Since: time.Now(), Soak: 20 * time.Second}
		began := time.Now()
		var order []string
		g.World.Hazards = func(where, what string) fake.Fault {
			if strings.HasPrefix(what, "write "+config.ServerCertPath) {
				order = append(order, where)
			}
			return fake.Fault{}
		}
		g.Must(p)
		require.Equal(g.T, []string{fake.Hosts[1], fake.Hosts[2], fake.Hosts[0]}, order)
		require.GreaterOrEqual(g.T, time.Since(began), 2*p.Soak)
		ca, err := os.ReadFile(filepath.Join(g.Dir, "files/pki/ca/ca.crt"))
		require.NoError(g.T, err)
		for _, h := range fake.Hosts[:3] {
			require.NotEqual(g.T, was[h], g.CertOn(h))
			require.Equal(g.T, pids[h], g.World.Machines[h].Proc.Pid, "nothing is restarted")
			pair := pki.Pair{CertPEM: g.CertOn(h), KeyPEM: g.World.Machines[h].File(config.ServerKeyPath).Content}
			require.NoError(g.T, pki.CheckLeaf(pair, ca, h, time.Now(), 0), "key and certificate fit")
		}
		g.NothingToDo(p)
		time.Sleep(time.Hour)
		res := g.Must(rotation.RotateCerts{Since: time.Now()})
		require.False(g.T, res.Plan.Empty(), "another rotation is another event")
	})
}

// A voter that dies between two file changes is detected before the second change.
func TestRotateCertsMissesAVoter(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		time.Sleep(time.Hour)
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.State == journal.Answered && r.Title == "issue the certificate" {
				g.World.Machines[fake.Hosts[(slices.Index(fake.Hosts, r.Host)+1)%3]].PowerOff()
			}
		}
		from := len(g.World.Sent)
		g.Refused(op, rotation.RotateCerts{Since: time.Now()}, "voters-answer")
		require.Empty(g.T, g.Acts(from))
	})
}

// Certificates that are about to expire block a new member, but not the rotation.
func TestRotateCertsThatExpireSoon(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", "        cert_validity: 40d\n"))
		g.UpWith()
		time.Sleep(20 * 24 * time.Hour)
		g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "certificates")
		g.Must(rotation.RotateCerts{Since: time.Now()})
		g.Must(maintenance.Restart{Since: time.Now()})
	})
}

func rejectingExpiredCerts(g *fake.Rig, op *fake.Operator) *fake.Operator {
	dial := op.Site.Dial
	op.Site.Dial = func(ctx context.Context, endpoint string) (observe.Etcd, error) {
		g.World.Mu.Lock()
		defer g.World.Mu.Unlock()
		if m := g.World.Machines[view.HostOfURL(endpoint)]; m != nil && m.Proc != nil && m.HasExpiredCert() {
			return nil, errors.New("tls: failed to verify certificate: x509: certificate has expired or is not yet valid")
		}
		return dial(ctx, endpoint)
	}
	return op
}

// An expired certificate locks all clients out of an otherwise healthy member. The rotation
// renews it without removing the member, even if the certificates of all members have expired.
func TestRotateExpiredCerts(t *testing.T) {
	testenv.Slow(t)
	for name, ended := range map[string][]string{"one": fake.Hosts[:1], "two": fake.Hosts[:2], "all": fake.Hosts[:3]} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.Write(fake.InventoryText(3, "", "        cert_validity: 40d\n"))
				g.UpWith()
				time.Sleep(15 * 24 * time.Hour)
				old := map[string][]byte{}
				for _, h := range ended {
					old[h] = g.CertOn(h)
				}
				g.Must(rotation.RotateCerts{Since: time.Now()})
				for h, text := range old {
					g.World.Machines[h].Files[config.ServerCertPath].Content = text
				}
				time.Sleep(26 * 24 * time.Hour)
				g.Lead(fake.Hosts[0])
				op := rejectingExpiredCerts(g, g.Operator())
				res, err := op.Do(rotation.RotateCerts{Since: time.Now()})
				require.NoError(t, err, op.Transcript())
				require.Len(t, res.View.LivingVoters(), 3)
				require.Empty(t, rotation.HostsWithExpiredCerts(res.View))
			})
		})
	}
}

func TestRotateCertsRefusals(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name, safeguard string
		spoil           func(g *fake.Rig)
	}{
		{"a voter is dead", "voters-answer", func(g *fake.Rig) { g.World.Machines[fake.Hosts[2]].Kill() }},
		{"a host cannot be reached", "reachable", func(g *fake.Rig) { g.World.Machines[fake.Hosts[2]].Reach = false }},
		{"another key is there", "own-key", func(g *fake.Rig) {
			g.World.Machines[fake.Hosts[1]].Files[config.ServerKeyPath].Content = []byte("another")
		}},
		{"another CA is there", "ca", func(g *fake.Rig) {
			other, err := pki.NewCA(rand.NewChaCha8([32]byte{9}), time.Now())
			require.NoError(g.T, err)
			g.World.Machines[fake.Hosts[1]].Files[config.CAPath].Content = other.CertPEM
		}},
		{"the CA is about to end", "ca-key", endingCA},
		{"somebody else signs", "ca-key", func(g *fake.Rig) { require.NoError(g.T, os.Remove(filepath.Join(g.Dir, "files/pki/ca/ca.key"))) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				c.spoil(g)
				time.Sleep(time.Minute)
				g.Refusal(g.Operator(), rotation.RotateCerts{Since: time.Now()}, c.safeguard)
			})
		})
	}
}

// If a member still presents its old certificate, the rotation stops before the next member.
func TestRotateCertsThatAreNotTaken(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		time.Sleep(time.Hour)
		g.Lead(fake.Hosts[0])
		old := g.CertOn(fake.Hosts[1])
		g.Etcd().Stuck = map[uint64][]byte{g.IDOn(fake.Hosts[1]): old}
		op := g.Operator()
		_, err := op.Do(rotation.RotateCerts{Since: time.Now()})
		require.ErrorContains(g.T, err, "still presents a different certificate")
		require.Equal(g.T, 1, strings.Count(strings.Join(g.World.Sent, "\n"), "write "+config.ServerCertPath)-3, "three were written when it was created")
	})
}
