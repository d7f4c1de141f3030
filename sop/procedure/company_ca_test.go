package procedure_test

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
)

// A companyCA keeps its key elsewhere, and signs requests.
type companyCA struct {
	cert *x509.Certificate
	key  crypto.Signer
}

// newCompanyCA returns a root CA if parent is nil.
func newCompanyCA(t testing.TB, name string, parent *companyCA) *companyCA {
	key, err := certs.NewKey(rand.Reader, nil)
	require.NoError(t, err)
	like := &x509.Certificate{Subject: pkix.Name{CommonName: name}, PublicKey: key.Public(),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	if parent == nil {
		parent = &companyCA{like, key}
	}
	return &companyCA{parent.sign(t, like, 3000), key}
}

func (ca *companyCA) sign(t testing.TB, like *x509.Certificate, days int) *x509.Certificate {
	like.SerialNumber, like.NotBefore = big.NewInt(time.Now().UnixNano()), time.Now()
	like.NotAfter = time.Now().AddDate(0, 0, days)
	der, err := x509.CreateCertificate(rand.Reader, like, ca.cert, like.PublicKey, ca.key)
	require.NoError(t, err)
	signed, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return signed
}

// answer signs the request that a refusal's hint names for a member.
func (ca *companyCA) answer(g *fake.Rig, hint, member string) *x509.Certificate {
	require.Contains(g.T, hint, g.PKI().CSRPath(member))
	text, err := os.ReadFile(g.PKI().CSRPath(member))
	require.NoError(g.T, err)
	block, _ := pem.Decode(text)
	request, err := x509.ParseCertificateRequest(block.Bytes)
	require.NoError(g.T, err)
	return ca.sign(g.T, &x509.Certificate{RawSubject: request.RawSubject, PublicKey: request.PublicKey,
		DNSNames: request.DNSNames, IPAddresses: request.IPAddresses}, 400)
}

func saveCerts(g *fake.Rig, file string, all ...*x509.Certificate) {
	require.NoError(g.T, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(g.T, os.WriteFile(file, certs.Encode(all...), 0o644))
}

func TestCompanyCAFromCreationToRenewal(t *testing.T) {
	t.Parallel()
	first := fake.Hosts[0]
	for _, c := range []struct{ bundle, file string }{
		{"root", "leaf issuing"},
		{"root", "root issuing leaf"},
		{"root issuing", "leaf"},
		{"issuing root", "leaf"},
	} {
		fake.InFakeTime(t, 1, func(g *fake.Rig) {
			root := newCompanyCA(g.T, "root", nil)
			issuing := newCompanyCA(g.T, "issuing", root)
			save := func(file, order string, leaf *x509.Certificate) {
				named := map[string]*x509.Certificate{"root": root.cert, "issuing": issuing.cert, "leaf": leaf}
				var all []*x509.Certificate
				for _, name := range strings.Fields(order) {
					all = append(all, named[name])
				}
				saveCerts(g, file, all...)
			}
			supply := func(hint string) []*x509.Certificate {
				leaf := issuing.answer(g, hint, "etcd-1")
				save(g.PKI().CertPath("etcd-1"), c.file, leaf)
				return []*x509.Certificate{leaf, issuing.cert}
			}
			save(g.PKI().CACertPath(), c.bundle, nil)
			chain := supply(g.Refused(g.Operator(), g.Create(), safeguard.CertificateGiven).Hint.String())
			g.UpWith()
			require.Equal(g.T, chain, certs.All(g.CertOn(first))[:2], "%+v", c)

			g.PutFile(first, config.CAPath, string(certs.Encode(root.cert))) // that is enough
			require.NoError(g.T, os.Remove(g.PKI().CSRPath("etcd-1")))
			time.Sleep(time.Hour)
			chain = supply(g.Refused(g.Operator(), rotation.RotateCerts{Since: time.Now()}, safeguard.CAKey).Hint.String())
			g.Must(rotation.RotateCerts{Since: time.Now()})
			require.Equal(g.T, chain, certs.All(g.CertOn(first))[:2], "%+v", c)
		})
	}
}

// withCompanyCA starts one member, whose certificate has a chain to the root in files/pki.
func withCompanyCA(t *testing.T, test func(g *fake.Rig, root, issuing *companyCA)) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		root := newCompanyCA(g.T, "root", nil)
		issuing := newCompanyCA(g.T, "issuing", root)
		saveCerts(g, g.PKI().CACertPath(), root.cert)
		hint := g.Refused(g.Operator(), g.Create(), safeguard.CertificateGiven).Hint.String()
		saveCerts(g, g.PKI().CertPath("etcd-1"), issuing.answer(g, hint, "etcd-1"), issuing.cert)
		g.UpWith()
		time.Sleep(time.Hour)
		test(g, root, issuing)
	})
}

func TestRenewalByAnotherIssuingCAWithTheKeyOnlyOnTheHost(t *testing.T) {
	t.Parallel()
	withCompanyCA(t, func(g *fake.Rig, root, _ *companyCA) {
		require.NoError(g.T, os.RemoveAll(filepath.Dir(g.PKI().KeyPath("etcd-1"))))
		hint := g.Refused(g.Operator(), rotation.RotateCerts{Since: time.Now()}, safeguard.CAKey).Hint.String()
		next := newCompanyCA(g.T, "next", root)
		chain := []*x509.Certificate{next.answer(g, hint, "etcd-1"), next.cert}
		saveCerts(g, g.PKI().CertPath("etcd-1"), chain...)

		require.Contains(g.T, g.Ending(rotation.RotateCerts{Since: time.Now()}), `"next"`)
		require.Equal(g.T, chain, certs.All(g.CertOn(fake.Hosts[0])))
		require.NoFileExists(g.T, g.PKI().KeyPath("etcd-1"))
	})
}

func TestUnfitCertificateIsRefusedWithItsFileAndTheReason(t *testing.T) {
	t.Parallel()
	withCompanyCA(t, func(g *fake.Rig, root, issuing *companyCA) {
		before := g.CertOn(fake.Hosts[0])
		renewed := func(by *companyCA, change func(*x509.Certificate)) []byte {
			like := certs.Like(certs.Leaf(before))
			change(like)
			return certs.Encode(by.sign(g.T, like, 700))
		}
		unchanged := func(*x509.Certificate) {}
		expired := &companyCA{root.sign(g.T, issuing.cert, 0), issuing.key}
		for reason, file := range map[string][]byte{
			"lacks the name 127.0.0.1": renewed(issuing, func(c *x509.Certificate) { c.IPAddresses = c.IPAddresses[1:] }),
			"not for the key":          renewed(issuing, func(c *x509.Certificate) { c.PublicKey = root.key.Public() }),
			"may not be used as client": renewed(issuing, func(c *x509.Certificate) {
				c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
			}),
			`from its issuer "other"`:      renewed(newCompanyCA(g.T, "other", root), unchanged),
			`issuing CA "issuing" expired`: slices.Concat(renewed(expired, unchanged), certs.Encode(expired.cert)),
			"no certificate in PEM form":   certs.Leaf(renewed(issuing, unchanged)).Raw,
		} {
			require.NoError(g.T, os.WriteFile(g.PKI().CertPath("etcd-1"), file, 0o644))
			r := g.Refused(g.Operator(), rotation.RotateCerts{Since: time.Now()}, safeguard.CertificateGiven)
			require.Contains(g.T, r.Found, "files/pki/etcd/etcd-1.crt cannot be installed")
			require.Contains(g.T, r.Found, reason)
			require.Equal(g.T, before, g.CertOn(fake.Hosts[0]))
		}
	})
}

func TestMigrateWritesAllSigningRequestsAtOnce(t *testing.T) {
	t.Parallel()
	withCompanyCA(t, func(g *fake.Rig, _, _ *companyCA) {
		hint := g.Refused(g.Operator(), fake.To(1, 2, 3), safeguard.CertificateGiven).Hint.String()
		for _, member := range []string{"etcd-2", "etcd-3"} {
			require.Contains(g.T, hint, g.PKI().CSRPath(member))
			require.FileExists(g.T, g.PKI().CSRPath(member))
		}
	})
}
