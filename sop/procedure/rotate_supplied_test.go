package procedure_test

import (
	"crypto/x509"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
)

// supplyCert signs a certificate at some time, and puts it into files/pki for a member.
func supplyCert(g *fake.Rig, member string, like *x509.Certificate, at time.Time) []byte {
	ca, err := g.PKI().Load()
	require.NoError(g.T, err)
	cert, err := ca.Sign(rand.NewChaCha8([32]byte{7}), at, like, 700*24*time.Hour)
	require.NoError(g.T, err)
	require.NoError(g.T, os.WriteFile(g.PKI().CertPath(member), cert, 0o644))
	return cert
}

func TestSuppliedCertificateLacksAName(t *testing.T) {
	t.Parallel()
	first := fake.Hosts[0]
	for _, c := range []struct {
		lost, clientOn string
		isInstalled    bool
	}{
		{"127.0.0.1", "", false}, // of a listen URL
		{"etcd-1", fake.Hosts[1], false},
		{"localhost", first, false},
		{"localhost", fake.Hosts[1], true}, // that client means another member
	} {
		withWish(t, "", func(g *fake.Rig) {
			time.Sleep(time.Hour)
			if c.clientOn != "" {
				env := g.Content(c.clientOn, config.EnvPath)
				g.PutFile(c.clientOn, config.EnvPath, strings.Replace(env, "//"+first, "//"+c.lost, 1))
			}
			like := certs.Like(certs.Leaf(g.CertOn(first)))
			like.DNSNames = slices.DeleteFunc(like.DNSNames, func(name string) bool { return name == c.lost })
			like.IPAddresses = slices.DeleteFunc(like.IPAddresses, net.ParseIP(c.lost).Equal)
			supplyCert(g, "etcd-1", like, time.Now())

			renew := rotation.RotateCerts{Since: time.Now()}
			if c.isInstalled {
				require.Contains(g.T, strings.Join(textfmt.Strings(g.Must(renew).Plan.FollowUps()), "\n"), c.lost)
			} else {
				require.Contains(g.T, g.Refusal(g.Operator(), renew, safeguard.CertificateGiven).Found, c.lost)
			}
			require.Equal(g.T, c.isInstalled, !pki.IssuedTo(g.CertOn(first), c.lost), "%+v", c)
		})
	}
}

func TestStoredCertificateThatIsNotNewerIsKept(t *testing.T) {
	t.Parallel()
	withWish(t, "", func(g *fake.Rig) {
		before := time.Now()
		time.Sleep(time.Hour)
		g.Must(rotation.RotateCerts{Since: time.Now()})
		time.Sleep(time.Hour)
		supplied := supplyCert(g, "etcd-1", certs.Leaf(g.CertOn(fake.Hosts[0])), before)
		g.Must(rotation.RotateCerts{Since: time.Now()})

		copies, _ := filepath.Glob(g.PKI().CertPath("*") + ".supplied-*") // the pattern is valid
		require.Len(g.T, copies, 1)
		kept, err := os.ReadFile(copies[0])
		require.NoError(g.T, err)
		require.Equal(g.T, supplied, kept)
	})
}

func TestSuppliedCertificatesReplaceExpiredOnesWithoutTheCAKey(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", "        cert_validity: 40d\n"))
		g.UpWith()
		time.Sleep(41 * 24 * time.Hour)
		var supplied [][]byte
		for i, member := range []string{"etcd-1", "etcd-2", "etcd-3"} {
			supplied = append(supplied, supplyCert(g, member, certs.Leaf(g.CertOn(fake.Hosts[i])), time.Now()))
		}
		last := g.PKI().CertPath("etcd-3")
		require.NoError(g.T, os.Remove(filepath.Join(filepath.Dir(last), "../ca/ca.key")))

		require.NoError(g.T, os.WriteFile(last, g.CertOn(fake.Hosts[2]), 0o644))
		r := g.Refusal(g.Operator(), rotation.RotateCerts{Since: time.Now()}, safeguard.CAKey)
		require.Contains(g.T, r.Hint.String(), g.PKI().CSRPath("etcd-3"))
		require.NotContains(g.T, r.Hint.String(), "etcd-1")

		require.NoError(g.T, os.WriteFile(last, supplied[2], 0o644))
		g.Must(rotation.RotateCerts{Since: time.Now()})
		for i, cert := range supplied {
			require.Equal(g.T, string(cert), string(g.CertOn(fake.Hosts[i])))
		}
	})
}
