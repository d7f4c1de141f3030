package procedure_test

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

const clientKey = "/pg/cert/server.key"

// writeFiles is a user's procedure, without a safeguard of its own.
type writeFiles struct {
	host  string
	files []host.WriteFile
}

func (writeFiles) String() string { return "writeFiles" }

func (p writeFiles) Plan(v view.View) (plan.Plan, error) {
	var steps []plan.Step
	for _, w := range p.files {
		w.Owner, w.Group, w.Mode = "etcd", "etcd", 0o644
		sum := func(v view.View) string { return v.HostOrZero(p.host).Facts.Sums[w.Path] }
		before := sum(v)
		isWritten := func(v view.View) error {
			if sum(v) != before {
				return nil
			}
			return guard.HasContent(p.host, w.Path, w.Content)(v)
		}
		steps = append(steps, plan.Step{ID: plan.StepWriteCert, Title: "write", Host: p.host,
			Act: plan.On{Host: p.host, Act: w}, Until: isWritten})
	}
	if last := len(steps) - 1; steps[last].Until(v) == nil {
		return plan.Plan{}, nil
	}
	return step.UnlessDone(plan.Plan{NoCluster: true, Stages: []plan.Stage{{Title: "write", Steps: steps}}}, v), nil
}

func newKey(t testing.TB) (crypto.PublicKey, []byte) {
	key, err := certs.NewKey(rand.Reader, nil)
	require.NoError(t, err)
	text, err := certs.EncodeKey(key)
	require.NoError(t, err)
	return key.Public(), text
}

// ownCA returns the CA in files/pki.
func ownCA(g *fake.Rig) *companyCA {
	cert, err := os.ReadFile(g.PKI().CACertPath())
	require.NoError(g.T, err)
	text, err := os.ReadFile(g.PKI().CAKeyPath())
	require.NoError(g.T, err)
	key, err := certs.ParseKey(text)
	require.NoError(g.T, err)
	return &companyCA{certs.Leaf(cert), key}
}

// like returns a certificate with the key, names and usages of another, after some changes.
func (ca *companyCA) like(g *fake.Rig, model []byte, changes ...func(*x509.Certificate)) []byte {
	t := certs.Like(certs.Leaf(model))
	for _, change := range changes {
		change(t)
	}
	return certs.Encode(ca.sign(g.T, t, 400))
}

func forKey(key crypto.PublicKey) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.PublicKey = key }
}

func TestCertRuleAppliesToAnyWrite(t *testing.T) {
	t.Parallel()
	h := fake.Hosts[0]
	public, key := newKey(t)
	writeKey := host.WriteFile{Path: config.ServerKeyPath, Content: key}
	without := func(name string) func(*x509.Certificate) {
		return func(c *x509.Certificate) {
			c.DNSNames = slices.DeleteFunc(c.DNSNames, func(o string) bool { return o == name })
			c.IPAddresses = slices.DeleteFunc(c.IPAddresses, net.ParseIP(name).Equal)
		}
	}
	only := func(usage x509.ExtKeyUsage) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{usage} }
	}
	renamed := func(c *x509.Certificate) { c.RawSubject, c.Subject.CommonName = nil, "other" }
	for name, c := range map[string]struct {
		ca             string // the name of another CA
		change         func(*x509.Certificate)
		keyFirst       bool
		waive          string
		refusal, found string
	}{
		"renewed":                {},
		"unused name lost":       {change: without("etcd-1")},
		"new pair":               {change: forKey(public), keyFirst: true},
		"other CA, waived":       {ca: "company", waive: safeguard.SameCertificate},
		"other key":              {change: forKey(public), refusal: safeguard.OwnKey},
		"other key, waived":      {change: forKey(public), waive: safeguard.OwnKey, refusal: safeguard.OwnKey},
		"key for another one":    {keyFirst: true, refusal: safeguard.OwnKey},
		"other CA":               {ca: "company", refusal: safeguard.SameCertificate, found: `"company"`},
		"other CA of that name":  {ca: pki.CAName, refusal: safeguard.SameCertificate, found: "another CA"},
		"new pair from other CA": {ca: "company", change: forKey(public), keyFirst: true, refusal: safeguard.SameCertificate},
		"other common name":      {change: renamed, refusal: safeguard.SameCertificate, found: "common name"},
		"address lost":           {change: without(h), refusal: safeguard.SameCertificate, found: "lacks the name " + h},
		"listen name lost":       {change: without("127.0.0.1"), refusal: safeguard.SameCertificate, found: "127.0.0.1"},
		"no client usage":        {change: only(x509.ExtKeyUsageServerAuth), refusal: safeguard.SameCertificate, found: "for client"},
		"no server usage":        {change: only(x509.ExtKeyUsageClientAuth), refusal: safeguard.SameCertificate, found: "for server"},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 1, func(g *fake.Rig) {
				g.UpWith()
				ca, oldCert, oldKey := ownCA(g), g.CertOn(h), g.FileOn(h, config.ServerKeyPath)
				if c.ca != "" {
					ca = newCompanyCA(g.T, c.ca, nil)
				}
				cert := ca.like(g, oldCert)
				if c.change != nil {
					cert = ca.like(g, oldCert, c.change)
				}
				p := writeFiles{h, []host.WriteFile{{Path: config.ServerCertPath, Content: cert}}}
				if c.keyFirst {
					p.files = slices.Insert(p.files, 0, writeKey)
				}
				g.Waive = []string{c.waive}
				if c.refusal == "" {
					g.Must(p)
					require.Equal(g.T, cert, g.CertOn(h))
					return
				}
				require.Contains(g.T, g.Refused(g.Operator(), p, c.refusal).Found, c.found)
				require.Equal(g.T, oldCert, g.CertOn(h))
				require.Equal(g.T, oldKey, g.FileOn(h, config.ServerKeyPath))
			})
		})
	}
}

func TestCertRuleAppliesToClients(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		h := fake.Hosts[0]
		g.Postgres("main", "10.10.10.99", h)
		g.Certs()
		old := []byte(g.FileOn(h, fake.ClientCert))
		public, key := newKey(g.T)
		write := func(cert []byte) writeFiles {
			return writeFiles{h, []host.WriteFile{{Path: fake.ClientCert, Content: cert}}}
		}
		nameless := func(c *x509.Certificate) { c.DNSNames = nil }
		g.Refused(g.Operator(), write(ownCA(g).like(g, old, forKey(public))), safeguard.OwnKey)
		g.Refused(g.Operator(), write(ownCA(g).like(g, old, nameless)), safeguard.SameCertificate)
		g.Refused(g.Operator(), write(newCompanyCA(g.T, "company", nil).like(g, old)), safeguard.SameCertificate)
		require.Equal(g.T, string(old), g.FileOn(h, fake.ClientCert))

		// The client's present key cannot be read, so its certificate stands for it.
		otherKey := host.WriteFile{Path: clientKey, Content: key}
		g.Refused(g.Operator(), writeFiles{h, []host.WriteFile{otherKey}}, safeguard.OwnKey)
	})
}

// withCompanyCerts starts three members, and moves them to a company's CA by hand. The CA in files/pki is
// still trusted, and has its key.
func withCompanyCerts(t *testing.T, test func(g *fake.Rig, company *companyCA)) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		time.Sleep(time.Hour)
		company := newCompanyCA(g.T, "company", nil)
		saveCerts(g, g.PKI().CACertPath(), ownCA(g).cert, company.cert)
		for _, h := range fake.Hosts[:3] {
			g.PutFile(h, config.CAPath, string(certs.Encode(ownCA(g).cert, company.cert)))
		}
		g.Settle()
		g.Must(maintenance.Restart{Since: time.Now()})
		for _, h := range fake.Hosts[:3] {
			public, key := newKey(g.T)
			g.PutFile(h, config.ServerCertPath, string(company.like(g, g.CertOn(h), forKey(public))))
			g.PutFile(h, config.ServerKeyPath, string(key))
		}
		g.Settle()
		test(g, company)
	})
}

func TestNoProcedureLeavesTheCompanyCA(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	h := fake.Hosts[1]
	repair := func() plan.Procedure { return membership.RepairMember{Hosts: []string{h}, Since: time.Now()} }
	for name, prepare := range map[string]func(g *fake.Rig) plan.Procedure{
		"rotateCerts":   func(*fake.Rig) plan.Procedure { return rotation.RotateCerts{Since: time.Now()} },
		"addMember":     func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} },
		"replaceMember": func(*fake.Rig) plan.Procedure { return fake.Replace(3, 4) },
		"migrate":       func(*fake.Rig) plan.Procedure { return fake.To(4, 5, 6) },
		"repair of a key": func(g *fake.Rig) plan.Procedure {
			g.PutFile(h, config.ServerKeyPath, "damaged")
			return repair()
		},
		"repair of a certificate": func(g *fake.Rig) plan.Procedure {
			g.PutFile(h, config.ServerCertPath, "damaged")
			return repair()
		},
		"restore": func(g *fake.Rig) plan.Procedure {
			g.LoseQuorum()
			g.PutFile(h, config.ServerKeyPath, "damaged")
			return g.Restore(time.Now())
		},
		"sign": func(g *fake.Rig) plan.Procedure {
			g.RotationPhase(view.Trust)
			return rotation.RotateAuthority{Phase: view.Sign}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCompanyCerts(t, func(g *fake.Rig, _ *companyCA) {
				r := g.Refusal(g.Operator(), prepare(g), safeguard.SameCertificate)
				require.Contains(g.T, r.Found, `"company"`)
			})
		})
	}
}

func TestSharedCertificateOfTheCompanyCAStays(t *testing.T) {
	t.Parallel()
	withCompanyCerts(t, func(g *fake.Rig, _ *companyCA) {
		add := membership.AddMember{Host: fake.Hosts[3]}
		pl, followUps := followUpsOf(g, add, observedAsAutobase(g, add))
		for _, s := range pl.Steps() {
			require.False(g.T, s.ID == plan.StepWriteCert && s.Host != add.Host, "%s on %s", s.Title, s.Host)
		}
		require.Contains(g.T, followUps, "would copy the certificate")
		require.Contains(g.T, followUps, "have their CA renew")
	})
}

func TestRenewalByTheCompanyCAIsInstalled(t *testing.T) {
	t.Parallel()
	withCompanyCerts(t, func(g *fake.Rig, company *companyCA) {
		renewed := map[string][]byte{}
		for i, member := range []string{"etcd-1", "etcd-2", "etcd-3"} {
			renewed[fake.Hosts[i]] = company.like(g, g.CertOn(fake.Hosts[i]))
			require.NoError(g.T, os.WriteFile(g.PKI().CertPath(member), renewed[fake.Hosts[i]], 0o644))
		}
		g.Must(rotation.RotateCerts{Since: time.Now()})
		for h, cert := range renewed {
			require.Equal(g.T, certs.Leaf(cert), certs.Leaf(g.CertOn(h)))
		}
	})
}

func TestCompanyCAThatOnlyTheMembersTrustIsKept(t *testing.T) {
	t.Parallel()
	withCompanyCerts(t, func(g *fake.Rig, _ *companyCA) {
		own := ownCA(g)
		saveCerts(g, g.PKI().CACertPath(), own.cert)
		g.PutFile(fake.Hosts[0], config.ServerCertPath, string(own.like(g, g.CertOn(fake.Hosts[0]))))
		g.Refusal(g.Operator(), membership.RepairMember{Hosts: fake.Hosts[1:2], Since: time.Now()}, safeguard.SameCertificate)
	})
}

func TestOlderCertificateInThePKIDoesNotChangeTheIssuer(t *testing.T) {
	t.Parallel()
	withCompanyCerts(t, func(g *fake.Rig, _ *companyCA) {
		for i, member := range []string{"etcd-1", "etcd-2", "etcd-3"} {
			h := fake.Hosts[i]
			like := certs.Completed(certs.Leaf(g.CertOn(h)), []string{"former.test"}, nil)
			supplyCert(g, member, like, time.Now().Add(-time.Hour))
		}
		g.Refusal(g.Operator(), rotation.RotateCerts{Since: time.Now()}, safeguard.SameCertificate)
	})
}

func TestCertificateOfAnUntrustedCAIsRepaired(t *testing.T) {
	t.Parallel()
	withWish(t, "", func(g *fake.Rig) {
		h, stranger := fake.Hosts[1], newCompanyCA(g.T, "stranger", nil)
		g.PutFile(h, config.ServerCertPath, string(stranger.like(g, g.CertOn(h))))
		g.PutFile(h, config.CAPath, string(certs.Encode(stranger.cert)))
		g.Must(membership.RepairMember{Hosts: []string{h}, Since: time.Now()})
		require.True(g.T, pki.SignedBy(g.CertOn(h), certs.Encode(ownCA(g).cert)))
	})
}

func TestOnlyTheSignPhaseMovesAWorkingMemberToTheNewCA(t *testing.T) {
	t.Parallel()
	withWish(t, "", func(g *fake.Rig) {
		h := fake.Hosts[0]
		g.RotationPhase(view.Trust)
		g.KillAt(rotation.RotateAuthority{Phase: view.Sign}, "issue the certificate")
		r := g.Refused(g.Operator(), rotation.RotateCerts{Since: time.Now()}, safeguard.SameCertificate)
		require.Contains(g.T, r.Hint.String(), "-ca=sign")

		g.PutFile(h, config.ServerKeyPath, "damaged")
		g.Must(membership.RepairMember{Hosts: []string{h}, Since: time.Now()})
	})
}

func TestPairThatIsReplacedJustBeforeTheWriteStays(t *testing.T) {
	t.Parallel()
	withWish(t, "", func(g *fake.Rig) {
		h := fake.Hosts[0]
		public, key := newKey(g.T)
		cert := ownCA(g).like(g, g.CertOn(h), forKey(public))
		op := g.Operator()
		op.Runner.Point = func(pt engine.Point) {
			if pt.State == journal.Began && pt.Host == h && pt.Title == "write server.crt" {
				g.PutFile(h, config.ServerCertPath, string(cert))
				g.PutFile(h, config.ServerKeyPath, string(key))
			}
		}
		g.Refused(op, rotation.RotateCerts{Since: time.Now()}, safeguard.OwnKey)
		require.Equal(g.T, cert, g.CertOn(h))

		g.Settle()
		g.Must(rotation.RotateCerts{Since: time.Now()})
		require.NotEqual(g.T, cert, g.CertOn(h))
		require.NoError(g.T, pki.Pair{CertPEM: g.CertOn(h), KeyPEM: key}.Matches())
	})
}

func TestClientWithItsKeyInTheCertificateFileIsReissued(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.WithCerts(1)
		h := fake.PgHosts[0]
		public, key := newKey(g.T)
		old := ownCA(g).like(g, []byte(g.FileOn(h, fake.ClientCert)), forKey(public))
		g.PutFile(h, fake.ClientCert, string(old)+string(key))
		for _, file := range []string{config.PatroniPath, config.VIPManagerPath} {
			g.PutFile(h, file, strings.ReplaceAll(g.FileOn(h, file), clientKey, fake.ClientCert))
		}
		require.Contains(g.T, g.FileOn(h, config.PatroniPath), "key: "+fake.ClientCert)
		withoutKey := writeFiles{h, []host.WriteFile{{Path: fake.ClientCert, Content: old}}}
		g.Refused(g.Operator(), withoutKey, safeguard.OwnKey)

		g.RotationPhase(view.Trust)
		g.RotationPhase(view.Sign)
		file := []byte(g.FileOn(h, fake.ClientCert))
		require.NoError(g.T, certs.Leaf(file).CheckSignatureFrom(ownCA(g).cert))
		require.NoError(g.T, pki.Pair{CertPEM: file, KeyPEM: file}.Matches())
	})
}
