package observe_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/output/describe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An elsewhere is an external CA: its key is not on the admin host.
type elsewhere struct {
	g    *fake.Rig
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// takeKey removes the CA's key from the admin host.
func takeKey(g *fake.Rig) elsewhere {
	g.T.Helper()
	dir := pki.DirAt(g.Dir + "/files/pki")
	if _, err := dir.Load(); err != nil {
		ca, err := pki.NewCA(rand.Reader, time.Now())
		require.NoError(g.T, err)
		require.NoError(g.T, dir.Save(ca))
	}
	e := elsewhere{g: g}
	certPEM, err := os.ReadFile(dir.CACertPath())
	require.NoError(g.T, err)
	block, _ := pem.Decode(certPEM)
	e.cert, err = x509.ParseCertificate(block.Bytes)
	require.NoError(g.T, err)
	keyPEM, err := os.ReadFile(dir.CAKeyPath())
	require.NoError(g.T, err)
	block, _ = pem.Decode(keyPEM)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	require.NoError(g.T, err)
	e.key = key.(*ecdsa.PrivateKey)
	require.NoError(g.T, os.Remove(dir.CAKeyPath()))
	return e
}

// sign signs a certificate request, as an external CA would.
func (e elsewhere) sign(name string, validity time.Duration, usages ...x509.ExtKeyUsage) {
	e.g.T.Helper()
	dir := pki.DirAt(e.g.Dir + "/files/pki")
	text, err := os.ReadFile(dir.CSRPath(name))
	require.NoError(e.g.T, err)
	block, _ := pem.Decode(text)
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	require.NoError(e.g.T, err)
	require.NoError(e.g.T, csr.CheckSignature())
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: csr.Subject, IPAddresses: csr.IPAddresses, DNSNames: csr.DNSNames,
		NotBefore: time.Now().Add(-time.Minute), NotAfter: time.Now().Add(validity), KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: usages,
	}, e.cert, csr.PublicKey, e.key)
	require.NoError(e.g.T, err)
	require.NoError(e.g.T, os.WriteFile(dir.CertPath(name), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644))
}

const year = 365 * 24 * time.Hour

func both() []x509.ExtKeyUsage {
	return []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
}

// If the CA's key is not on the admin host, certificates are signed externally. A missing
// certificate is requested before anything is changed, and a supplied one is used.
func TestCertificatesFromElsewhere(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		e := takeKey(g)
		dir := pki.DirAt(g.Dir + "/files/pki")

		p, v, err := g.Operator().Runner.Explain(context.Background(), membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err)
		require.Len(g.T, p.Objections(v), 1)
		require.NotContains(g.T, p.Text(v), "issue the certificate")
		require.NoFileExists(g.T, dir.KeyPath("etcd-4"), "a plan writes nothing")

		refused := func(found string) *plan.Refusal {
			g.T.Helper()
			op := g.Operator()
			sent := len(g.World.Sent)
			_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
			var r *plan.Refusal
			require.ErrorAs(g.T, err, &r, op.Transcript())
			require.Equal(g.T, "certificate-given", r.Safeguard)
			require.Equal(g.T, fake.Hosts[3], r.Host)
			require.Contains(g.T, r.Found, found)
			require.False(g.T, r.Changed)
			require.Len(g.T, g.World.Sent, sent, "no host was touched")
			require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
			return r
		}
		r := refused("no certificate was issued for etcd-4")
		require.Contains(g.T, r.Hint.String(), dir.CSRPath("etcd-4"))
		require.Contains(g.T, r.Hint.String(), dir.CertPath("NAME"))
		info, err := os.Stat(dir.KeyPath("etcd-4"))
		require.NoError(g.T, err)
		require.Equal(g.T, "-rw-------", info.Mode().String())
		key, err := os.ReadFile(dir.KeyPath("etcd-4"))
		require.NoError(g.T, err)

		refused("no certificate")
		again, err := os.ReadFile(dir.KeyPath("etcd-4"))
		require.NoError(g.T, err)
		require.Equal(g.T, key, again, "the request that is on its way stays good")

		// A supplied certificate must be usable.
		e.sign("etcd-4", 24*time.Hour, both()...)
		refused("at least 30 are needed")
		e.sign("etcd-4", year, x509.ExtKeyUsageServerAuth)
		refused("may not be used as client")
		e.sign("etcd-4", year, both()...)
		other, err := pki.NewCA(rand.Reader, time.Now())
		require.NoError(g.T, err)
		stray, err := other.Issue(rand.Reader, time.Now(), pki.Leaf{Name: "etcd-4", Host: fake.Hosts[3]})
		require.NoError(g.T, err)
		require.NoError(g.T, os.WriteFile(dir.KeyPath("etcd-4"), stray.KeyPEM, 0o600))
		refused("private key does not match public key")
		require.NoError(g.T, os.WriteFile(dir.KeyPath("etcd-4"), key, 0o600))

		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
		given, err := os.ReadFile(dir.CertPath("etcd-4"))
		require.NoError(g.T, err)
		require.Equal(g.T, string(given), string(g.World.Machines[fake.Hosts[3]].File(config.ServerCertPath).Content))
		require.Equal(g.T, string(key), string(g.World.Machines[fake.Hosts[3]].File(config.ServerKeyPath).Content))
	})
}

func TestCreateWithCertificatesFromElsewhere(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		e := takeKey(g)
		_, err := g.Operator().Do(g.Create())
		var r *plan.Refusal
		require.ErrorAs(g.T, err, &r)
		require.Equal(g.T, "certificate-given", r.Safeguard)
		require.Empty(g.T, g.World.Sent)
		for _, name := range []string{"etcd-1", "etcd-2", "etcd-3"} {
			require.Contains(g.T, r.Found, name)
			require.Contains(g.T, r.Hint.String(), name+".csr")
			e.sign(name, year, both()...)
		}
		g.Must(g.Create())
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
		require.NoFileExists(g.T, g.Dir+"/files/pki/ca/ca.key")
	})
}

// A certificate that does not match its key is issued again. A run that is interrupted between
// writing the two files leaves this state.
func TestKeyOfAnotherCertificate(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		dir := pki.DirAt(g.Dir + "/files/pki")
		ca, err := dir.Load()
		require.NoError(g.T, err)
		for range 2 {
			p, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: "etcd-4", Host: fake.Hosts[3]})
			require.NoError(g.T, err)
			if _, err := os.Stat(dir.CertPath("etcd-4")); err != nil {
				require.NoError(g.T, dir.SavePair("etcd-4", p))
			} else {
				require.NoError(g.T, os.WriteFile(dir.KeyPath("etcd-4"), p.KeyPEM, 0o600))
			}
		}
		g.Write(fake.InventoryText(4, "", ""))
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		p, err := dir.LoadPair("etcd-4")
		require.NoError(g.T, err)
		require.NoError(g.T, p.Matches())
	})
}

func TestClientCertificateOrder(t *testing.T) {
	dir := t.TempDir()
	s := (&observe.Site{Inventory: filepath.Join(dir, "pigsty.yml"), PKI: filepath.Join(dir, "files/pki"), Now: time.Now, Random: rand.Reader}).Observer()
	group := &inventory.Group{}
	_, _, err := s.ClientTLS(group, view.ClientFiles{}, false)
	require.ErrorContains(t, err, "no client certificate was found")
	require.ErrorContains(t, err, "etcd_client_cert")

	ca, err := pki.NewCA(rand.Reader, time.Now())
	require.NoError(t, err)
	require.NoError(t, pki.DirAt(s.PKI).Save(ca))
	subject := func(named view.ClientFiles) (string, string) {
		t.Helper()
		c, from, err := s.ClientTLS(group, named, false)
		require.NoError(t, err)
		return c.Certificates[0].Leaf.Subject.CommonName, from
	}
	name, from := subject(view.ClientFiles{})
	require.Equal(t, "etcdrill", name)
	require.Contains(t, from, "issued for a day")
	entries, err := os.ReadDir(filepath.Join(dir, "files/pki"))
	require.NoError(t, err)
	require.Len(t, entries, 1, "it is kept nowhere")

	for _, n := range []string{"etcd-1", "ops", "env"} {
		p, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: n, Host: "10.10.10.11"})
		require.NoError(t, err)
		require.NoError(t, pki.DirAt(s.PKI).SavePair(n, p))
	}
	// With an external CA, a member's certificate is used.
	keep, err := os.ReadFile(pki.DirAt(s.PKI).CAKeyPath())
	require.NoError(t, err)
	require.NoError(t, os.Remove(pki.DirAt(s.PKI).CAKeyPath()))
	require.NoError(t, os.WriteFile(pki.DirAt(s.PKI).KeyPath("env"), []byte("damaged"), 0o600))
	require.NoError(t, os.Rename(pki.DirAt(s.PKI).CertPath("ops"), filepath.Join(dir, "ops.crt")))
	name, from = subject(view.ClientFiles{})
	require.Equal(t, "etcd-1", name)
	require.Equal(t, pki.DirAt(s.PKI).CertPath("etcd-1"), from)
	require.NoError(t, os.WriteFile(pki.DirAt(s.PKI).CAKeyPath(), keep, 0o600))

	// An explicitly configured certificate takes precedence, with no fallback.
	group.ClientCert, group.ClientKey = "ops.crt", "files/pki/etcd/ops.key"
	name, from = subject(view.ClientFiles{})
	require.Equal(t, "ops", name)
	require.Equal(t, "etcd_client_cert and etcd_client_key", from)
	name, _ = subject(view.ClientFiles{Cert: pki.DirAt(s.PKI).CertPath("etcd-1"), Key: pki.DirAt(s.PKI).KeyPath("etcd-1")})
	require.Equal(t, "etcd-1", name)
	_, _, err = s.ClientTLS(group, view.ClientFiles{Cert: pki.DirAt(s.PKI).CertPath("env"), Key: pki.DirAt(s.PKI).KeyPath("env")}, true)
	require.ErrorContains(t, err, "client certificate named by ETCDCTL_CERT and ETCDCTL_KEY")
	require.False(t, strings.Contains(err.Error(), "damaged"), "nothing of a key is told")
	group.ClientKey = "none.key"
	_, _, err = s.ClientTLS(group, view.ClientFiles{}, true)
	require.ErrorContains(t, err, "none.key")
}

func TestCertificateWithoutClientUseIsNotPresented(t *testing.T) {
	s := (&observe.Site{PKI: t.TempDir(), Now: time.Now, Random: rand.Reader}).Observer()
	ca, err := pki.NewCA(rand.Reader, time.Now())
	require.NoError(t, err)
	require.NoError(t, pki.DirAt(s.PKI).Save(ca))
	require.NoError(t, os.Remove(pki.DirAt(s.PKI).CAKeyPath()))
	save := func(name string, validity time.Duration, usage x509.ExtKeyUsage) {
		p, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: name, Host: "10.10.10.11"})
		require.NoError(t, err)
		like := certs.Like(certs.Leaf(p.CertPEM))
		like.ExtKeyUsage = []x509.ExtKeyUsage{usage}
		p.CertPEM, err = ca.Sign(rand.Reader, time.Now(), like, validity)
		require.NoError(t, err)
		require.NoError(t, pki.DirAt(s.PKI).SavePair(name, p))
	}
	save("a", 0, x509.ExtKeyUsageServerAuth)
	for want, named := range map[error]view.ClientFiles{
		view.ErrNoClientCertificate:    {},
		view.ErrNamedClientCertificate: {Cert: pki.DirAt(s.PKI).CertPath("a"), Key: pki.DirAt(s.PKI).KeyPath("a")},
	} {
		c, _, err := s.ClientTLS(&inventory.Group{}, named, false)
		require.NoError(t, err, "the members may not ask for one")
		require.Empty(t, c.Certificates)
		_, err = c.GetClientCertificate(nil)
		require.ErrorIs(t, err, want)
		require.ErrorContains(t, err, pki.DirAt(s.PKI).CertPath("a")+" is not for client authentication")
	}
	for _, better := range []struct {
		name     string
		validity time.Duration
	}{{"b-expired", time.Nanosecond}, {"c-valid", 0}} {
		save(better.name, better.validity, x509.ExtKeyUsageClientAuth)
		_, from, err := s.ClientTLS(&inventory.Group{}, view.ClientFiles{}, false)
		require.NoError(t, err)
		require.Equal(t, pki.DirAt(s.PKI).CertPath(better.name), from)
	}
}

// Files that a shell profile sets for all users do not count as the user's choice if they
// cannot be read.
func TestChosenFiles(t *testing.T) {
	own := view.ClientFiles{CA: "/my/ca.crt", Cert: "/my/me.crt", Key: "/my/me.key"}
	require.Equal(t, own, own.Chosen())
	for _, key := range []string{config.ServerKeyPath, config.InfraKeyPath} {
		require.Empty(t, view.ClientFiles{CA: config.CAPath, Cert: config.ServerCertPath, Key: key}.Chosen())
	}
}

// If the configured key is unreadable, the error says so, instead of only reporting that no
// member answers.
func TestUnreadableKey(t *testing.T) {
	key := filepath.Join(t.TempDir(), "me.key")
	require.NoError(t, os.WriteFile(key, nil, 0))
	if os.Geteuid() == 0 {
		fake.ObeyFileModes(t)
	}
	named := view.ClientFiles{CA: "/my/ca.crt", Cert: "/my/me.crt", Key: key}
	told := "the current user cannot read " + key + ": use sudo"
	for _, c := range []struct {
		by    string
		site  *observe.Observer
		group inventory.Group
	}{
		{"ETCDCTL_KEY", (&observe.Site{Named: named}).Observer(), inventory.Group{}},
		{"etcd_client_key", (&observe.Site{}).Observer(), inventory.Group{ClientCA: named.CA, ClientCert: named.Cert, ClientKey: key}},
	} {
		files, notes := describe.ReadableClient(c.site, view.View{Wanted: c.group}, true)
		require.Equal(t, named, files, "it is what etcdctl is to use")
		require.Len(t, notes, 1, c.by)
		require.Contains(t, notes[0], told)

		_, _, err := c.site.ClientTLS(&c.group, c.site.Named, true)
		require.ErrorContains(t, err, told)
		require.ErrorContains(t, err, c.by)
		_, err = describe.CheckClient(t.Context(), c.site, view.View{Looks: []view.Look{{Problem: err.Error()}}})
		require.ErrorContains(t, err, "no voter answers: client certificate named by")
		require.ErrorContains(t, err, told)
	}
}

func TestOwnCertificateIsValidOnAHostWhoseClockIsBehind(t *testing.T) {
	now := time.Now()
	s := (&observe.Site{PKI: t.TempDir(), Now: func() time.Time { return now }, Random: rand.Reader}).Observer()
	ca, err := pki.NewCA(rand.Reader, now.AddDate(-1, 0, 0))
	require.NoError(t, err)
	require.NoError(t, pki.DirAt(s.PKI).Save(ca))
	c, _, err := s.ClientTLS(&inventory.Group{}, view.ClientFiles{}, false)
	require.NoError(t, err)
	require.WithinDuration(t, ca.Cert.NotBefore, c.Certificates[0].Leaf.NotBefore, time.Second)
	require.WithinDuration(t, now.Add(24*time.Hour), c.Certificates[0].Leaf.NotAfter, time.Second)

	now = ca.Cert.NotAfter
	_, _, err = s.ClientTLS(&inventory.Group{}, view.ClientFiles{}, false)
	require.ErrorContains(t, err, "the CA expired")
}
