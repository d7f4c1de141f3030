package sop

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
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A full CA rotation locks no one out: neither members, nor known clients, nor an unknown
// client that is updated between the phases.
func TestRotateCA(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		pg := g.withCerts(3)
		keys := pki.Dir(filepath.Join(g.dir, "files/pki"))
		was, err := keys.Load()
		require.NoError(g.t, err)
		bearers := g.bearers()

		g.trusting()
		now, err := keys.Load()
		require.NoError(g.t, err)
		require.True(g.t, now.Cert.Equal(was.Cert), "nothing is signed by the other one yet")
		require.Contains(g.t, strings.Join(g.look().findings(), "\n"), "is in progress: continue with")
		g.nothingToDo(RotateAuthority{Stride: Trust})

		g.signing()
		now, err = keys.Load()
		require.NoError(g.t, err)
		require.False(g.t, now.Cert.Equal(was.Cert))
		require.Contains(g.t, now.Cert.Subject.CommonName, pki.CAName+"-")
		for _, h := range hosts[:3] {
			require.True(g.t, pki.SignedBy(g.certOn(h), now.SigningPEM()))
		}
		require.Contains(g.t, strings.Join(g.look().findings(), "\n"), "is still trusted: finish the rotation with")
		g.nothingToDo(RotateAuthority{Stride: Sign, Clients: true})
		g.nothingToDo(RotateAuthority{Stride: Trust})

		g.stride(Retire)
		g.allGotIn()
		now, err = keys.Load()
		require.NoError(g.t, err)
		require.Equal(g.t, string(now.SigningPEM()), string(now.CertPEM))
		for _, h := range hosts[:3] {
			require.Equal(g.t, string(now.CertPEM), g.content(h, config.CAPath))
		}
		require.Equal(g.t, string(now.CertPEM), g.content(pgHosts[0], clientCA))
		require.Equal(g.t, string(now.CertPEM), g.content(infraHost, config.InfraCAPath))
		require.Equal(g.t, bearers, g.bearers())
		require.Equal(g.t, 1, pg.timeline)
		require.NotContains(g.t, strings.Join(g.look().findings(), "\n"), "CA: ")
		g.nothingToDo(RotateAuthority{Stride: Retire})
		kept, err := filepath.Glob(filepath.Join(g.dir, "files/pki/ca/retired-*/ca.key"))
		require.NoError(g.t, err)
		require.Len(g.t, kept, 1)

		// A certificate from the old CA is rejected, and other procedures still work.
		require.NotEmpty(g.t, g.w.handshake(party{trust: now.CertPEM, cert: g.oldCert(was)}, g.w.machines[hosts[0]].proc))
		g.must(AddMember{Host: hosts[3]})
		g.must(Restart{Since: time.Now()})
		g.allGotIn()
	})
}

// Members can be added and removed between the phases.
func TestRotateCAWithChanges(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, s := range []Stride{Trust, Sign} {
		t.Run(string(s), func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.withCerts(3)
				g.trusting()
				if s == Sign {
					g.signing()
				}
				g.must(AddMember{Host: hosts[3]})
				g.must(RemoveMember{Host: hosts[1], Stamp: stampNow()})
				g.must(RotateCerts{Since: time.Now()})
				g.must(Restart{Since: time.Now()})
				if s == Trust {
					g.signing()
				}
				g.stride(Retire)
				g.allGotIn()
			})
		})
	}
}

// If the user puts a CA next to the signing CA, the rotation uses it.
func TestRotateCAToAGivenOne(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withCerts(3)
		keys := pki.Dir(filepath.Join(g.dir, "files/pki"))
		next := newCA(g, "our-own-ca")
		require.NoError(g.t, keys.SaveNext(next))
		g.trusting()
		g.signing()
		now, err := keys.Load()
		require.NoError(g.t, err)
		require.Equal(g.t, "our-own-ca", now.Cert.Subject.CommonName)
	})
}

// An abandoned rotation leaves the trusted CA bundle as it was before.
func TestAbandonCA(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withCerts(3)
		was := g.content(hosts[0], config.CAPath)
		g.killAt(RotateAuthority{Stride: Trust}, "restart etcd")
		g.stride(Abandon)
		g.allGotIn()
		require.Equal(g.t, was, g.content(hosts[0], config.CAPath))
		g.nothingToDo(RotateAuthority{Stride: Abandon})
		g.trusting()
		g.signing()
		g.refusal(g.operator(), RotateAuthority{Stride: Abandon}, "ca-rotation")
	})
}

// A vip-manager that fails after its restart stops this run and the next. The vip-manager on
// the VIP's host would fail in the same way and leave the VIP up but unmanaged.
func TestRotateCAWhereVIPManagerEnds(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withCerts(3)
		bearer, replica := g.w.machines[pgHosts[0]], g.w.machines[pgHosts[1]]
		bearer.vip.dies, replica.vip.dies = clientURLs(1)[0], clientURLs(1)[0]
		trust := RotateAuthority{Stride: Trust, Stamp: stampNow()}
		op := g.operator()
		_, err := op.do(trust)
		require.ErrorContains(g.t, err, "vip-manager on "+replica.name+" is failed", op.story())
		require.Equal(g.t, replica.name, g.refusal(g.operator(), trust, "vip-managers-run").Host)
		require.True(g.t, bearer.vip.on)

		bearer.vip.dies, replica.vip.dies = "", ""
		replica.startVIP(time.Now())
		g.must(trust)
		require.Equal(g.t, []string{bearer.name}, g.bearers())
	})
}

// The vip-manager on the VIP's host is restarted last. If it fails, no step remains, but
// neither the run nor status may report success.
func TestRotateCAWhereTheLastVIPManagerEnds(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withCerts(3)
		bearer := g.w.machines[pgHosts[0]]
		bearer.vip.dies = clientURLs(1)[0]
		trust := RotateAuthority{Stride: Trust, Stamp: stampNow()}
		op := g.operator()
		_, err := op.do(trust)
		require.ErrorContains(g.t, err, "vip-manager on "+bearer.name+" is failed", op.story())
		for _, p := range []RotateAuthority{trust, {Stride: Sign}} {
			require.Equal(g.t, bearer.name, g.refusal(g.operator(), p, "vip-managers-run").Host)
		}
		require.Contains(g.t, g.lookedAt(), "vip: vip-manager on "+bearer.name+" has failed, exit status 1: the VIP 10.10.10.2 does not follow a failover from or to that host")

		bearer.vip.dies = ""
		bearer.startVIP(time.Now())
		g.must(trust)
		require.NotContains(g.t, g.lookedAt(), "vip:")
	})
}

func TestRotateCARefusals(t *testing.T) {
	testenv.Slow(t)
	trusted := func(g *ground) { g.withCerts(3); g.trusting() }
	signed := func(g *ground) { trusted(g); g.signing() }
	plain := func(g *ground) { g.withCerts(3) }
	write := func(name, path, text string) func(g *ground) {
		return func(g *ground) {
			n := *g.w.machines[name].files[path]
			n.content, n.since = []byte(text), time.Now()
			g.w.machines[name].files[path] = &n
		}
	}
	for _, c := range []struct {
		name, safeguard string
		stride          Stride
		prepare, spoil  func(g *ground)
	}{
		{"sign before trust", "ca-rotation", Sign, plain, nil},
		{"retire before sign", "ca-rotation", Retire, trusted, nil},
		{"abandon after sign", "ca-rotation", Abandon, signed, nil},
		{"a next CA without its key", "ca-rotation", Trust, plain, func(g *ground) {
			require.NoError(g.t, pki.Dir(filepath.Join(g.dir, "files/pki")).SaveNext(newCA(g, "half")))
			require.NoError(g.t, os.Remove(filepath.Join(g.dir, "files/pki/ca/next/ca.key")))
		}},
		{"a next CA that is below another", "ca-rotation", Trust, plain, caBelow},
		{"a third CA", "ca-rotation", Trust, signed, func(g *ground) {
			require.NoError(g.t, pki.Dir(filepath.Join(g.dir, "files/pki")).SaveNext(newCA(g, "third")))
		}},
		{"somebody else signs", "ca-key", Trust, plain, func(g *ground) { require.NoError(g.t, os.Remove(filepath.Join(g.dir, "files/pki/ca/ca.key"))) }},
		{"a voter is dead", "voters-answer", Trust, plain, func(g *ground) { g.w.machines[hosts[2]].kill(); time.Sleep(6 * time.Second) }},
		{"a CA file for clients alone", "named-files", Trust, plain, func(g *ground) {
			write(hosts[1], config.ConfPath, strings.Replace(g.content(hosts[1], config.ConfPath), config.CAPath, "/etc/pki/ca.crt", 1))(g)
		}},
		{"a certificate for peers alone", "named-files", Retire, signed, func(g *ground) {
			clients, peers, _ := strings.Cut(g.content(hosts[2], config.ConfPath), "peer-transport-security")
			write(hosts[2], config.ConfPath, clients+"peer-transport-security"+strings.Replace(peers, config.ServerCertPath, "/etc/etcd/peer.crt", 1))(g)
		}},
		{"a separate peer CA file on a member with its own configuration path", "named-files", Trust, plain, func(g *ground) {
			const moved = "/etc/etcd/member.yml"
			clients, peers, _ := strings.Cut(g.content(hosts[2], config.ConfPath), "peer-transport-security")
			g.putFile(hosts[2], moved, clients+"peer-transport-security"+strings.Replace(peers, config.CAPath, "/etc/etcd/peer-ca.crt", 1))
			g.putFile(hosts[2], "/etc/etcd/peer-ca.crt", g.content(hosts[2], config.CAPath))
			write(hosts[2], config.UnitPath, strings.ReplaceAll(g.content(hosts[2], config.UnitPath), config.ConfPath, moved))(g)
			delete(g.w.machines[hosts[2]].files, config.ConfPath)
		}},
		{"a client's host is away", "clients-reachable", Trust, plain, func(g *ground) { g.w.machines[pgHosts[1]].reach = false }},
		{"a client's CA is not to be read", "trust-file", Trust, plain, write(pgHosts[1], clientCA, "none")},
		{"a client has another CA", "trust-file", Trust, plain, func(g *ground) { write(pgHosts[1], clientCA, string(newCA(g, "other").CertPEM))(g) }},
		{"a member's CA was put back", "members-trust", Sign, trusted, func(g *ground) {
			old, err := os.ReadFile(filepath.Join(g.dir, "files/pki/ca/ca.crt"))
			require.NoError(g.t, err)
			write(hosts[1], config.CAPath, string(pki.First(old)))(g)
		}},
		{"a member was not restarted since", "members-trust", Sign, trusted, func(g *ground) { write(hosts[1], config.CAPath, g.content(hosts[1], config.CAPath))(g) }},
		{"a client's CA was put back", "clients-trust", Sign, trusted, func(g *ground) {
			write(infraHost, config.InfraCAPath, string(pki.First([]byte(g.content(infraHost, config.InfraCAPath)))))(g)
		}},
		{"vip-manager was not restarted since", "clients-trust", Sign, trusted, func(g *ground) { write(pgHosts[1], clientCA, g.content(pgHosts[1], clientCA))(g) }},
		{"a client's host is away before sign", "clients-reachable", Sign, trusted, func(g *ground) { g.w.machines[pgHosts[1]].reach = false }},
		{"somebody is connected", "unknown-clients", Sign, trusted, func(g *ground) { g.w.machines[hosts[1]].callers = []string{"10.10.10.99:4711"} }},
		{"a member has an old certificate", "members-renewed", Retire, signed, func(g *ground) { write(hosts[1], config.ServerCertPath, string(g.oldCert(nil)))(g) }},
		{"a member shows another than it has", "members-renewed", Retire, signed, func(g *ground) { g.etcd().stuck = map[uint64][]byte{g.idOn(hosts[1]): g.certOn(hosts[0])} }},
		{"a client has an old certificate", "clients-renewed", Retire, signed, func(g *ground) { write(infraHost, config.InfraCertPath, string(g.oldCert(nil)))(g) }},
		{"vip-manager has not read the new one", "clients-renewed", Retire, signed, func(g *ground) { write(pgHosts[1], clientCert, g.content(pgHosts[1], clientCert))(g) }},
		{"somebody is connected still", "unknown-clients", Retire, signed, func(g *ground) { g.w.machines[hosts[1]].callers = []string{"10.10.10.99:4711"} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			bubble(t, 3, func(g *ground) {
				c.prepare(g)
				if c.spoil != nil {
					c.spoil(g)
				}
				time.Sleep(time.Second)
				g.refusal(g.operator(), RotateAuthority{Stride: c.stride, Stamp: stampNow()}, c.safeguard)
			})
		})
	}
}

// Another cluster with the same CA must complete each phase before any cluster starts the next
// one, because etcdrill connects to it with a certificate from that CA too.
func TestRotateCAOfTwoClusters(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withCerts(3)
		g.write(g.read() +
			"    etcd-b: { hosts: { 10.10.20.10: { etcd_seq: 1 } }, vars: { etcd_cluster: etcd-b } }\n" +
			"    etcd-c: { hosts: { 10.10.30.10: { etcd_seq: 1 } }, vars: { etcd_cluster: etcd-c } } # never met\n")
		require.NoError(g.t, os.WriteFile(filepath.Join(g.dir, ".etcdrill/cluster-id.etcd-b"), []byte("b0b\n"), 0o600))
		other := func(s Stride) { // records a phase of etcd-b on this admin host
			op := g.operator()
			j := op.journal(RotateAuthority{Stride: s})
			for _, r := range []Record{{State: Began, Detail: "cluster b0b, plan 0"}, {State: Finished}} {
				r.Procedure = RotateAuthority{Stride: s}.String()
				require.NoError(g.t, j.Append(r))
			}
		}
		other(Trust) // from an earlier rotation to another CA
		g.trusting()
		r := g.refusal(g.operator(), RotateAuthority{Stride: Sign, Clients: true}, "other-clusters")
		require.Equal(g.t, "first: CLUSTER=etcd-b etcdrill rotateCerts -ca=trust", r.Hint)
		other(Trust)
		g.signing()
		r = g.refusal(g.operator(), RotateAuthority{Stride: Retire, Stamp: stampNow()}, "other-clusters")
		require.Contains(g.t, r.Hint, "-ca=sign")
		other(Sign)
		g.stride(Retire)
		g.allGotIn()
	})
}

// caBelow installs an intermediate CA as the next CA.
func caBelow(g *ground) {
	g.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(g.t, err)
	below := *newCA(g, "below").Cert
	der, err := x509.CreateCertificate(rand.Reader, &below, &x509.Certificate{Subject: pkix.Name{CommonName: "above"}}, key.Public(), key)
	require.NoError(g.t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(g.t, err)
	next := filepath.Join(g.dir, "files/pki/ca/next")
	require.NoError(g.t, os.MkdirAll(next, 0o700))
	require.NoError(g.t, os.WriteFile(filepath.Join(next, "ca.crt"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	require.NoError(g.t, os.WriteFile(filepath.Join(next, "ca.key"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), 0o600))
}

// Without root, the plan reports the clients whose files it cannot read.
func TestPlanRotateCAWithoutRoot(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.withCerts(3)
		plan, v, err := g.plain().Runner.Explain(context.Background(), RotateAuthority{Stride: Trust})
		require.NoError(g.t, err)
		require.Empty(g.t, plan.Objections(v))
		require.Contains(g.t, plan.Text(v), "? clients-reachable: "+config.PatroniPath+" on 10.10.10.15, 10.10.10.16 is not known without root")
	})
}

// TLS files that were explicitly given to etcdrill must be at the same phase of the rotation
// as all other files.
func TestRotateCAWithOwnFiles(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withCerts(3)
		was, err := pki.Dir(filepath.Join(g.dir, "files/pki")).Load()
		require.NoError(g.t, err)
		own := ClientFiles{CA: filepath.Join(g.dir, "own-ca.crt"), Cert: filepath.Join(g.dir, "own.crt")}
		require.NoError(g.t, os.WriteFile(own.CA, was.CertPEM, 0o600))
		require.NoError(g.t, os.WriteFile(own.Cert, g.oldCert(was), 0o600))
		as := func() *operator {
			op := g.operator()
			op.Site.Named = own
			return op
		}
		g.trusting()
		g.refusal(as(), RotateAuthority{Stride: Sign}, "own-files")
		g.signing()
		bundle, err := os.ReadFile(filepath.Join(g.dir, "files/pki/ca/ca.crt"))
		require.NoError(g.t, err)
		require.NoError(g.t, os.WriteFile(own.CA, bundle, 0o600))
		g.refusal(as(), RotateAuthority{Stride: Retire}, "own-files")
	})
}

// A client certificate that is also a server certificate is re-signed only on request.
func TestRotateCALeavesServersAlone(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withCerts(3)
		g.trusting()
		was := g.content(pgHosts[0], clientCert)
		op := g.operator()
		res, err := op.do(RotateAuthority{Stride: Sign})
		require.NoError(g.t, err, op.story())
		require.Contains(g.t, res.Plan.Warnings[0], "so it is not changed")
		require.Equal(g.t, was, g.content(pgHosts[0], clientCert))
		g.refusal(g.operator(), RotateAuthority{Stride: Retire}, "clients-renewed")
		g.must(RotateAuthority{Stride: Sign, Clients: true})
		require.NotEqual(g.t, was, g.content(pgHosts[0], clientCert))
		g.allGotIn()
	})
}
