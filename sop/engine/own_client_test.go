package engine_test

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

const opensslRejects = "certificate verify failed: invalid CA certificate"

// withPatronictl gives each Patroni a patronictl that fails while rejects holds for the member that it asks.
func withPatronictl(g *fake.Rig, rejects func(member *fake.Machine) bool) (calls *int) {
	calls = new(int)
	for _, h := range fake.PgHosts {
		g.World.Machines[h].Patroni.Python = func(t host.Trial) host.Tried {
			*calls++
			for _, name := range fake.Hosts[:3] {
				if slices.Contains(t.Env, "PATRONI_ETCD3_HOSTS=['"+name+":2379']") && rejects(g.World.Machines[name]) {
					return host.Tried{Status: 1, Said: opensslRejects}
				}
			}
			return host.Tried{}
		}
	}
	return calls
}

func TestCertificateThatOnlyPatroniRejectsIsRolledBack(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		before := map[string]string{}
		for _, h := range fake.Hosts[:3] {
			before[h] = g.Content(h, config.ServerCertPath)
		}
		withPatronictl(g, func(m *fake.Machine) bool { return m.Text(config.ServerCertPath) != before[m.Name] })
		r := g.Refused(g.Operator(), rotation.RotateCerts{Since: time.Now()}, "clients-accepted")
		require.Contains(t, r.Found, "with patronictl: "+opensslRejects)
		require.Contains(t, r.Found, "The change is rolled back")
		require.NotContains(t, r.Found, "Even so")
		for h, cert := range before {
			require.Equal(t, cert, g.Content(h, config.ServerCertPath))
		}
	})
}

func TestRotationReturnsFromACAThatPatroniRejects(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		oldCA := g.Content(fake.Hosts[0], config.CAPath)
		withPatronictl(g, func(m *fake.Machine) bool {
			return !pki.SignedBy([]byte(m.Text(config.ServerCertPath)), []byte(oldCA))
		})
		g.Trusting()
		g.Refused(g.Operator(), rotation.RotateAuthority{Phase: view.Sign}, "clients-accepted")

		abandon := rotation.RotateAuthority{Phase: view.Abandon}
		old, next := g.PKI().Root+"/ca/old", g.PKI().Root+"/ca/next"
		require.Contains(t, g.Refusal(g.Operator(), abandon, "ca-rotation").Hint.String(), "mv "+old+" "+next)
		require.NoError(t, os.Rename(old, next))
		require.Contains(t, g.Refusal(g.Operator(), abandon, "ca-rotation").Found, "must stay trusted")
		g.RotationPhase(view.Sign)
		g.RotationPhase(view.Retire)
		g.AllGotIn()
		require.Equal(t, oldCA, g.Content(fake.Hosts[0], config.CAPath))
	})
}

func TestNextCAWithTheSameKeyCanBeAbandoned(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		ca, err := g.PKI().Load()
		require.NoError(t, err)
		require.NoError(t, g.PKI().SaveNext(ca))
		_, _, err = g.Operator().Runner.Explain(g.T.Context(), rotation.RotateAuthority{Phase: view.Abandon})
		require.NoError(t, err)
	})
}

func TestPatronictlThatFailedBeforeStopsNoChange(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		withPatronictl(g, func(*fake.Machine) bool { return true })
		op := g.Operator()
		_, err := op.Do(rotation.RotateCerts{Since: time.Now()})
		require.NoError(t, err)
		require.Contains(t, op.Transcript(), "cannot be checked for Patroni")
	})
}

func TestPatronictlRunsOnlyForChangesOfAccess(t *testing.T) {
	testenv.Slow(t)
	const tlsVersion = "tls-min-version: TLS1.3\n"
	for name, c := range map[string]struct {
		prepare func(g *fake.Rig)
		runs    bool
	}{
		"no change":     {func(*fake.Rig) {}, false},
		"other setting": {func(g *fake.Rig) { wantSetting(g, harmless) }, false},
		"TLS setting":   {func(g *fake.Rig) { wantSetting(g, tlsVersion) }, true},
		"edit by hand":  {func(g *fake.Rig) { g.AddSettings(strings.TrimSpace(tlsVersion), fake.Hosts[:3]...) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				time.Sleep(2 * time.Second)
				calls := withPatronictl(g, func(*fake.Machine) bool { return false })
				c.prepare(g)
				if strings.Contains(g.Read(), "etcd_extra_config") {
					g.Must(rollout.ReloadConfig{Settings: true})
				}
				g.Must(maintenance.Restart{Since: time.Now()})
				require.Equal(t, c.runs, *calls > 0)
			})
		})
	}
}

func TestAuthenticationThatOnlyPatroniRejectsIsRolledBack(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.GiveClientsLogin("pg")
		cluster := g.Etcd()
		withPatronictl(g, func(*fake.Machine) bool { return cluster.Auth })
		r := g.Refused(g.AsRoot(), auth.EnableAuth{}, "clients-accepted")
		require.Contains(t, r.Found, "with patronictl")
		require.False(t, cluster.Auth)
	})
}

// supplyCAWithoutKeyUsage does what a plain openssl req -x509 does.
func supplyCAWithoutKeyUsage(g *fake.Rig) {
	require.NoError(g.T, g.PKI().SaveNext(fake.NewCA(g, "company-ca")))
	dir := filepath.Join(g.PKI().Root, "ca/next")
	text, err := os.ReadFile(filepath.Join(dir, "ca.key"))
	require.NoError(g.T, err)
	key, err := certs.ParseKey(text)
	require.NoError(g.T, err)
	like := &x509.Certificate{Subject: pkix.Name{CommonName: "company-ca"}, SerialNumber: big.NewInt(1),
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(30, 0, 0), IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, like, like, key.Public(), key)
	require.NoError(g.T, err)
	require.NoError(g.T, os.WriteFile(filepath.Join(dir, "ca.crt"), certs.Encode(&x509.Certificate{Raw: der}), 0o644))
}

func TestFlawedCAIsNamedBeforeTheFirstChange(t *testing.T) {
	testenv.Slow(t)
	const flaw = `the CA "company-ca" in files/pki/ca/next/ca.crt has no keyUsage`
	trust := rotation.RotateAuthority{Phase: view.Trust}
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		supplyCAWithoutKeyUsage(g)
		require.Contains(t, g.Refusal(g.Operator(), trust, "certificate-strict").Found, "may reject it")

		strictOn := fake.PgHosts[1]
		for _, h := range fake.PgHosts {
			g.World.Machines[h].Patroni.Python = func(t host.Trial) host.Tried {
				if h == strictOn && slices.Contains(t.Args, clients.StrictTLSTrialName) {
					return host.Tried{Said: "strict\n"}
				}
				return host.Tried{Said: "lenient\n"}
			}
		}
		r := g.Refusal(g.Operator(), trust, "certificate-strict")
		require.Equal(t, flaw+", and Patroni on "+strictOn+" would reject it", r.Found)
		require.Contains(t, r.Hint.String(), "keyUsage=critical,keyCertSign")

		strictOn = ""
		op := g.Operator()
		_, err := op.Do(trust)
		require.NoError(t, err)
		require.Contains(t, op.Transcript(), flaw)

		strictOn = fake.PgHosts[0] // an upgrade between the phases
		r = g.Refusal(g.Operator(), rotation.RotateAuthority{Phase: view.Sign}, "certificate-strict")
		require.Contains(t, r.Hint.String(), "-ca=abandon")
		g.RotationPhase(view.Abandon)
	})
}

func TestFlawedSuppliedCertificateIsRefused(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		ca, err := g.PKI().Load()
		require.NoError(t, err)
		text, err := os.ReadFile(filepath.Join(g.PKI().Root, "ca/ca.key"))
		require.NoError(t, err)
		key, err := certs.ParseKey(text)
		require.NoError(t, err)
		like, issuer := certs.Like(certs.Leaf(g.CertOn(fake.Hosts[0]))), *ca.Cert
		like.SerialNumber, like.NotBefore, like.NotAfter = big.NewInt(1), time.Now(), time.Now().AddDate(5, 0, 0)
		issuer.SubjectKeyId = nil
		der, err := x509.CreateCertificate(rand.Reader, like, &issuer, like.PublicKey, key)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(g.PKI().CertPath("etcd-1"), certs.Encode(&x509.Certificate{Raw: der}), 0o644))
		r := g.Refusal(g.Operator(), rotation.RotateCerts{Since: time.Now()}, "certificate-strict")
		require.Contains(t, r.Found, "files/pki/etcd/etcd-1.crt has no authorityKeyIdentifier")
	})
}
