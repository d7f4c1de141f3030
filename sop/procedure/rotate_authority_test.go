package procedure_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A full CA rotation locks no one out: neither members, nor known clients, nor an unknown
// client that is updated between the phases.
func TestRotateCA(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithCerts(3)
		keys := pki.DirAt(filepath.Join(g.Dir, "files/pki"))
		was, err := keys.Load()
		require.NoError(g.T, err)
		bearers := g.Bearers()

		g.Trusting()
		now, err := keys.Load()
		require.NoError(g.T, err)
		require.True(g.T, now.Cert.Equal(was.Cert), "nothing is signed by the other one yet")
		require.Contains(g.T, strings.Join(diagnose.RawFindings(g.Look()), "\n"), "is in progress: continue with")
		g.NothingToDo(rotation.RotateAuthority{Phase: view.Trust})

		g.Signing()
		now, err = keys.Load()
		require.NoError(g.T, err)
		require.False(g.T, now.Cert.Equal(was.Cert))
		require.Contains(g.T, now.Cert.Subject.CommonName, pki.CAName+"-")
		for _, h := range fake.Hosts[:3] {
			require.True(g.T, pki.SignedBy(g.CertOn(h), now.SigningPEM()))
		}
		require.Contains(g.T, strings.Join(diagnose.RawFindings(g.Look()), "\n"), "is still trusted: finish the rotation with")
		g.NothingToDo(rotation.RotateAuthority{Phase: view.Sign, Clients: true})
		g.NothingToDo(rotation.RotateAuthority{Phase: view.Trust})

		g.RotationPhase(view.Retire)
		g.AllGotIn()
		now, err = keys.Load()
		require.NoError(g.T, err)
		require.Equal(g.T, string(now.SigningPEM()), string(now.CertPEM))
		for _, h := range fake.Hosts[:3] {
			require.Equal(g.T, string(now.CertPEM), g.Content(h, config.CAPath))
		}
		require.Equal(g.T, string(now.CertPEM), g.Content(fake.PgHosts[0], fake.ClientCA))
		require.Equal(g.T, string(now.CertPEM), g.Content(fake.InfraHost, config.InfraCAPath))
		require.Equal(g.T, bearers, g.Bearers())
		require.Equal(g.T, 1, pg.Timeline)
		require.NotContains(g.T, strings.Join(diagnose.RawFindings(g.Look()), "\n"), "CA: ")
		g.NothingToDo(rotation.RotateAuthority{Phase: view.Retire})
		kept, err := filepath.Glob(filepath.Join(g.Dir, "files/pki/ca/retired-*/ca.key"))
		require.NoError(g.T, err)
		require.Len(g.T, kept, 1)

		// A certificate from the old CA is rejected, and other procedures still work.
		require.NotEmpty(g.T, g.World.Handshake(fake.TLSParty{Trust: now.CertPEM, Cert: g.OldCert(was)}, g.World.Machines[fake.Hosts[0]].Proc))
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		g.Must(maintenance.Restart{Since: time.Now()})
		g.AllGotIn()
	})
}

// Members can be added and removed between the phases.
func TestRotateCAWithChanges(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, s := range []view.CAPhase{view.Trust, view.Sign} {
		t.Run(string(s), func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithCerts(3)
				g.Trusting()
				if s == view.Sign {
					g.Signing()
				}
				g.Must(membership.AddMember{Host: fake.Hosts[3]})
				g.Must(membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()})
				g.Must(rotation.RotateCerts{Since: time.Now()})
				g.Must(maintenance.Restart{Since: time.Now()})
				if s == view.Trust {
					g.Signing()
				}
				g.RotationPhase(view.Retire)
				g.AllGotIn()
			})
		})
	}
}

// If the user puts a CA next to the signing CA, the rotation uses it.
func TestRotateCAToAGivenOne(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		keys := pki.DirAt(filepath.Join(g.Dir, "files/pki"))
		next := fake.NewCA(g, "our-own-ca")
		require.NoError(g.T, keys.SaveNext(next))
		g.Trusting()
		g.Signing()
		now, err := keys.Load()
		require.NoError(g.T, err)
		require.Equal(g.T, "our-own-ca", now.Cert.Subject.CommonName)
	})
}

// An abandoned rotation leaves the trusted CA bundle as it was before.
func TestAbandonCA(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		was := g.Content(fake.Hosts[0], config.CAPath)
		g.KillAt(rotation.RotateAuthority{Phase: view.Trust}, "restart etcd")
		g.RotationPhase(view.Abandon)
		g.AllGotIn()
		require.Equal(g.T, was, g.Content(fake.Hosts[0], config.CAPath))
		g.NothingToDo(rotation.RotateAuthority{Phase: view.Abandon})
		g.Trusting()
		g.Signing()
		g.Refusal(g.Operator(), rotation.RotateAuthority{Phase: view.Abandon}, "ca-rotation")
	})
}

// A vip-manager that fails after its restart stops this run and the next. The vip-manager on
// the VIP's host would fail in the same way and leave the VIP up but unmanaged.
func TestRotateCAWhereVIPManagerEnds(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		bearer, replica := g.World.Machines[fake.PgHosts[0]], g.World.Machines[fake.PgHosts[1]]
		bearer.VIP.Dies, replica.VIP.Dies = fake.ClientURLs(1)[0], fake.ClientURLs(1)[0]
		trust := rotation.RotateAuthority{Phase: view.Trust, Stamp: fake.StampNow()}
		op := g.Operator()
		_, err := op.Do(trust)
		require.ErrorContains(g.T, err, "vip-manager on "+replica.Name+" is failed", op.Transcript())
		require.Equal(g.T, replica.Name, g.Refusal(g.Operator(), trust, "vip-managers-run").Host)
		require.True(g.T, bearer.VIP.On)

		bearer.VIP.Dies, replica.VIP.Dies = "", ""
		replica.StartVIP(time.Now())
		g.Must(trust)
		require.Equal(g.T, []string{bearer.Name}, g.Bearers())
	})
}

// The vip-manager on the VIP's host is restarted last. If it fails, no step remains, but
// neither the run nor status may report success.
func TestRotateCAWhereTheLastVIPManagerEnds(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		bearer := g.World.Machines[fake.PgHosts[0]]
		bearer.VIP.Dies = fake.ClientURLs(1)[0]
		trust := rotation.RotateAuthority{Phase: view.Trust, Stamp: fake.StampNow()}
		op := g.Operator()
		_, err := op.Do(trust)
		require.ErrorContains(g.T, err, "vip-manager on "+bearer.Name+" is failed", op.Transcript())
		for _, p := range []rotation.RotateAuthority{trust, {Phase: view.Sign}} {
			require.Equal(g.T, bearer.Name, g.Refusal(g.Operator(), p, "vip-managers-run").Host)
		}
		require.Contains(g.T, g.LookedAt(), "vip: vip-manager on "+bearer.Name+" has failed, exit status 1: the VIP 10.10.10.2 does not follow a failover from or to that host")

		bearer.VIP.Dies = ""
		bearer.StartVIP(time.Now())
		g.Must(trust)
		require.NotContains(g.T, g.LookedAt(), "vip:")
	})
}

func TestRotateCARefusals(t *testing.T) {
	testenv.Slow(t)
	trusted := func(g *fake.Rig) { g.WithCerts(3); g.Trusting() }
	signed := func(g *fake.Rig) { trusted(g); g.Signing() }
	plain := func(g *fake.Rig) { g.WithCerts(3) }
	write := func(name, path, text string) func(g *fake.Rig) {
		return func(g *fake.Rig) {
			n := *g.World.Machines[name].Files[path]
			n.Content, n.Since = []byte(text), time.Now()
			g.World.Machines[name].Files[path] = &n
		}
	}
	for _, c := range []struct {
		name, safeguard string
		stride          view.CAPhase
		prepare, spoil  func(g *fake.Rig)
	}{
		{"sign before trust", "ca-rotation", view.Sign, plain, nil},
		{"retire before sign", "ca-rotation", view.Retire, trusted, nil},
		{"abandon after sign", "ca-rotation", view.Abandon, signed, nil},
		{"a next CA without its key", "ca-rotation", view.Trust, plain, func(g *fake.Rig) {
			require.NoError(g.T, pki.DirAt(filepath.Join(g.Dir, "files/pki")).SaveNext(fake.NewCA(g, "half")))
			require.NoError(g.T, os.Remove(filepath.Join(g.Dir, "files/pki/ca/next/ca.key")))
		}},
		{"a next CA that is below another", "ca-rotation", view.Trust, plain, caBelow},
		{"a third CA", "ca-rotation", view.Trust, signed, func(g *fake.Rig) {
			require.NoError(g.T, pki.DirAt(filepath.Join(g.Dir, "files/pki")).SaveNext(fake.NewCA(g, "third")))
		}},
		{"somebody else signs", "ca-key", view.Trust, plain, func(g *fake.Rig) { require.NoError(g.T, os.Remove(filepath.Join(g.Dir, "files/pki/ca/ca.key"))) }},
		{"a voter is dead", "voters-answer", view.Trust, plain, func(g *fake.Rig) { g.World.Machines[fake.Hosts[2]].Kill(); time.Sleep(6 * time.Second) }},
		{"a CA file for clients alone", "named-files", view.Trust, plain, func(g *fake.Rig) {
			write(fake.Hosts[1], config.ConfPath, strings.Replace(g.Content(fake.Hosts[1], config.ConfPath), config.CAPath, "/etc/pki/ca.crt", 1))(g)
		}},
		{"a certificate for peers alone", "named-files", view.Retire, signed, func(g *fake.Rig) {
			clients, peers, _ := strings.Cut(g.Content(fake.Hosts[2], config.ConfPath), "peer-transport-security")
			write(fake.Hosts[2], config.ConfPath, clients+"peer-transport-security"+strings.Replace(peers, config.ServerCertPath, "/etc/etcd/peer.crt", 1))(g)
		}},
		{"a separate peer CA file on a member with its own configuration path", "named-files", view.Trust, plain, func(g *fake.Rig) {
			const moved = "/etc/etcd/member.yml"
			clients, peers, _ := strings.Cut(g.Content(fake.Hosts[2], config.ConfPath), "peer-transport-security")
			g.PutFile(fake.Hosts[2], moved, clients+"peer-transport-security"+strings.Replace(peers, config.CAPath, "/etc/etcd/peer-ca.crt", 1))
			g.PutFile(fake.Hosts[2], "/etc/etcd/peer-ca.crt", g.Content(fake.Hosts[2], config.CAPath))
			write(fake.Hosts[2], config.UnitPath, strings.ReplaceAll(g.Content(fake.Hosts[2], config.UnitPath), config.ConfPath, moved))(g)
			delete(g.World.Machines[fake.Hosts[2]].Files, config.ConfPath)
		}},
		{"a client's host is away", "clients-reachable", view.Trust, plain, func(g *fake.Rig) { g.World.Machines[fake.PgHosts[1]].Reach = false }},
		{"a client's CA is not to be read", "trust-file", view.Trust, plain, write(fake.PgHosts[1], fake.ClientCA, "none")},
		{"a client has another CA", "trust-file", view.Trust, plain, func(g *fake.Rig) { write(fake.PgHosts[1], fake.ClientCA, string(fake.NewCA(g, "other").CertPEM))(g) }},
		{"a member's CA was put back", "members-trust", view.Sign, trusted, func(g *fake.Rig) {
			old, err := os.ReadFile(filepath.Join(g.Dir, "files/pki/ca/ca.crt"))
			require.NoError(g.T, err)
			write(fake.Hosts[1], config.CAPath, string(pki.First(old)))(g)
		}},
		{"a member was not restarted since", "members-trust", view.Sign, trusted, func(g *fake.Rig) { write(fake.Hosts[1], config.CAPath, g.Content(fake.Hosts[1], config.CAPath))(g) }},
		{"a client's CA was put back", "clients-trust", view.Sign, trusted, func(g *fake.Rig) {
			write(fake.InfraHost, config.InfraCAPath, string(pki.First([]byte(g.Content(fake.InfraHost, config.InfraCAPath)))))(g)
		}},
		{"vip-manager was not restarted since", "clients-trust", view.Sign, trusted, func(g *fake.Rig) { write(fake.PgHosts[1], fake.ClientCA, g.Content(fake.PgHosts[1], fake.ClientCA))(g) }},
		{"a client's host is away before sign", "clients-reachable", view.Sign, trusted, func(g *fake.Rig) { g.World.Machines[fake.PgHosts[1]].Reach = false }},
		{"somebody is connected", "unknown-clients", view.Sign, trusted, func(g *fake.Rig) { g.World.Machines[fake.Hosts[1]].Callers = []string{"10.10.10.99:4711"} }},
		{"a member has an old certificate", "members-renewed", view.Retire, signed, func(g *fake.Rig) { write(fake.Hosts[1], config.ServerCertPath, string(g.OldCert(nil)))(g) }},
		{"a member shows another than it has", "members-renewed", view.Retire, signed, func(g *fake.Rig) { g.Etcd().Stuck = map[uint64][]byte{g.IDOn(fake.Hosts[1]): g.CertOn(fake.Hosts[0])} }},
		{"a client has an old certificate", "clients-renewed", view.Retire, signed, func(g *fake.Rig) { write(fake.InfraHost, config.InfraCertPath, string(g.OldCert(nil)))(g) }},
		{"vip-manager has not read the new one", "clients-renewed", view.Retire, signed, func(g *fake.Rig) {
			write(fake.PgHosts[1], fake.ClientCert, g.Content(fake.PgHosts[1], fake.ClientCert))(g)
		}},
		{"somebody is connected still", "unknown-clients", view.Retire, signed, func(g *fake.Rig) { g.World.Machines[fake.Hosts[1]].Callers = []string{"10.10.10.99:4711"} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				c.prepare(g)
				if c.spoil != nil {
					c.spoil(g)
				}
				time.Sleep(time.Second)
				g.Refusal(g.Operator(), rotation.RotateAuthority{Phase: c.stride, Stamp: fake.StampNow()}, c.safeguard)
			})
		})
	}
}

// Another cluster with the same CA must complete each phase before any cluster starts the next
// one, because etcdrill connects to it with a certificate from that CA too.
func TestRotateCAOfTwoClusters(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		g.Write(g.Read() +
			"    etcd-b: { hosts: { 10.10.20.10: { etcd_seq: 1 } }, vars: { etcd_cluster: etcd-b } }\n" +
			"    etcd-c: { hosts: { 10.10.30.10: { etcd_seq: 1 } }, vars: { etcd_cluster: etcd-c } } # never met\n")
		require.NoError(g.T, os.WriteFile(filepath.Join(g.Dir, ".etcdrill/cluster-id.etcd-b"), []byte("b0b\n"), 0o600))
		other := func(s view.CAPhase) { // records a phase of etcd-b on this admin host
			op := g.Operator()
			j := op.Journal(rotation.RotateAuthority{Phase: s})
			for _, r := range []journal.Record{{State: journal.Began, Detail: "cluster b0b, plan 0"}, {State: journal.Finished}} {
				r.Procedure = rotation.RotateAuthority{Phase: s}.String()
				require.NoError(g.T, j.Append(r))
			}
		}
		other(view.Trust) // from an earlier rotation to another CA
		g.Trusting()
		r := g.Refusal(g.Operator(), rotation.RotateAuthority{Phase: view.Sign, Clients: true}, "other-clusters")
		require.Equal(g.T, "first: CLUSTER=etcd-b etcdrill rotateCerts -ca=trust", r.Hint.Inline(func(c advice.Command) string {
			return plan.FormatCommand(advice.Caller{}, view.View{}, c)
		}))
		other(view.Trust)
		g.Signing()
		r = g.Refusal(g.Operator(), rotation.RotateAuthority{Phase: view.Retire, Stamp: fake.StampNow()}, "other-clusters")
		require.Contains(g.T, r.Hint.String(), "-ca=sign")
		other(view.Sign)
		g.RotationPhase(view.Retire)
		g.AllGotIn()
	})
}

// caBelow installs an intermediate CA as the next CA.
func caBelow(g *fake.Rig) {
	g.T.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(g.T, err)
	below := *fake.NewCA(g, "below").Cert
	der, err := x509.CreateCertificate(rand.Reader, &below, &x509.Certificate{Subject: pkix.Name{CommonName: "above"}}, key.Public(), key)
	require.NoError(g.T, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(g.T, err)
	next := filepath.Join(g.Dir, "files/pki/ca/next")
	require.NoError(g.T, os.MkdirAll(next, 0o700))
	require.NoError(g.T, os.WriteFile(filepath.Join(next, "ca.crt"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	require.NoError(g.T, os.WriteFile(filepath.Join(next, "ca.key"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), 0o600))
}

// Without root, the plan reports the clients whose files it cannot read.
func TestPlanRotateCAWithoutRoot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		plan, v, err := g.Plain().Runner.Explain(context.Background(), rotation.RotateAuthority{Phase: view.Trust})
		require.NoError(g.T, err)
		require.Empty(g.T, plan.Objections(v))
		require.Contains(g.T, plan.Text(v), "? clients-reachable: "+config.PatroniPath+" on 10.10.10.15, 10.10.10.16 is not known without root")
	})
}

// TLS files that were explicitly given to etcdrill must be at the same phase of the rotation
// as all other files.
func TestRotateCAWithOwnFiles(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		was, err := pki.DirAt(filepath.Join(g.Dir, "files/pki")).Load()
		require.NoError(g.T, err)
		own := view.ClientFiles{CA: filepath.Join(g.Dir, "own-ca.crt"), Cert: filepath.Join(g.Dir, "own.crt")}
		require.NoError(g.T, os.WriteFile(own.CA, was.CertPEM, 0o600))
		require.NoError(g.T, os.WriteFile(own.Cert, g.OldCert(was), 0o600))
		as := func() *fake.Operator {
			op := g.Operator()
			op.Site.Named = own
			return op
		}
		g.Trusting()
		g.Refusal(as(), rotation.RotateAuthority{Phase: view.Sign}, "own-files")
		g.Signing()
		bundle, err := os.ReadFile(filepath.Join(g.Dir, "files/pki/ca/ca.crt"))
		require.NoError(g.T, err)
		require.NoError(g.T, os.WriteFile(own.CA, bundle, 0o600))
		g.Refusal(as(), rotation.RotateAuthority{Phase: view.Retire}, "own-files")
	})
}

// A client certificate that is also a server certificate is re-signed only on request.
func TestRotateCALeavesServersAlone(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		g.Trusting()
		was := g.Content(fake.PgHosts[0], fake.ClientCert)
		op := g.Operator()
		res, err := op.Do(rotation.RotateAuthority{Phase: view.Sign})
		require.NoError(g.T, err, op.Transcript())
		require.Contains(g.T, res.Plan.WarningTexts()[0], "so it is not changed")
		require.Equal(g.T, was, g.Content(fake.PgHosts[0], fake.ClientCert))
		g.Refusal(g.Operator(), rotation.RotateAuthority{Phase: view.Retire}, "clients-renewed")
		g.Must(rotation.RotateAuthority{Phase: view.Sign, Clients: true})
		require.NotEqual(g.T, was, g.Content(fake.PgHosts[0], fake.ClientCert))
		g.AllGotIn()
	})
}
