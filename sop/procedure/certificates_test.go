package procedure_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

const peerCert, peerKey = "/etc/ssl/peers/peer.crt", "/etc/ssl/peers/peer.key"

// withForeignCerts starts three members with a server pair and a peer pair from another tool,
// valid for 100 days. files/pki has only the CA.
func withForeignCerts(g *fake.Rig) {
	g.UpWith()
	ca, err := g.PKI().Load()
	require.NoError(g.T, err)
	for i, h := range fake.Hosts[:3] {
		lay := func(certFile, keyFile, commonName string, usages ...x509.ExtKeyUsage) {
			key, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
			require.NoError(g.T, err)
			cert, err := ca.Sign(rand.Reader, time.Now(), &x509.Certificate{Subject: pkix.Name{CommonName: commonName, Organization: []string{"acme"}}, PublicKey: key.Public(),
				IPAddresses: []net.IP{net.ParseIP(h)}, DNSNames: []string{"dcs.test", fmt.Sprintf("etcd-%d.test", i+1)}, ExtKeyUsage: usages}, 100*24*time.Hour)
			require.NoError(g.T, err)
			text, err := certs.EncodeKey(key)
			require.NoError(g.T, err)
			g.World.Machines[h].Lay(certFile, "root", "etcd", 0o440, string(cert))
			g.World.Machines[h].Lay(keyFile, "root", "etcd", 0o640, string(text))
		}
		lay(config.ServerCertPath, config.ServerKeyPath, fmt.Sprintf("server-etcd-%d", i+1), x509.ExtKeyUsageServerAuth)
		lay(peerCert, peerKey, "peers", x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
		_, peers, _ := strings.Cut(g.FileOn(h, config.ConfPath), "peer-transport-security")
		g.ReplaceInConf(h, peers, strings.NewReplacer(config.ServerCertPath, peerCert, config.ServerKeyPath, peerKey).Replace(peers))
	}
	require.NoError(g.T, os.RemoveAll(filepath.Dir(g.PKI().CertPath("any"))))
	g.Settle()
	g.Must(maintenance.Restart{Since: time.Now()})
	g.Settle()
}

// requireForeignPattern checks that the nth host has valid pairs like those of withForeignCerts.
func requireForeignPattern(g *fake.Rig, n int) {
	g.T.Helper()
	h := fake.Hosts[n-1]
	for _, p := range []struct {
		cert, key, commonName string
		usages                int
	}{{config.ServerCertPath, config.ServerKeyPath, fmt.Sprintf("server-etcd-%d", n), 1}, {peerCert, peerKey, "peers", 2}} {
		cert, key := g.World.Machines[h].File(p.cert), g.World.Machines[h].File(p.key)
		require.NoError(g.T, pki.CheckLeafFor(pki.Pair{CertPEM: cert.Content, KeyPEM: key.Content}, []byte(g.FileOn(h, config.CAPath)), nil, nil, time.Now(), 0))
		c := certs.Leaf(cert.Content)
		require.Equal(g.T, "CN="+p.commonName+",O=acme", c.Subject.String())
		require.Equal(g.T, []string{h, "dcs.test", fmt.Sprintf("etcd-%d.test", n)}, certs.Names(c))
		require.Len(g.T, c.ExtKeyUsage, p.usages)
		require.Equal(g.T, elliptic.P384(), c.PublicKey.(*ecdsa.PublicKey).Curve)
		require.Equal(g.T, "root:etcd 440 root:etcd 640", fmt.Sprintf("%s:%s %o %s:%s %o", cert.Owner, cert.Group, cert.Mode, key.Owner, key.Group, key.Mode))
	}
	require.Equal(g.T, peerCert, g.SettingsOn(h)["peer-cert-file"])
}

func backupsOf(g *fake.Rig, h, file string) (contents []string) {
	for p, n := range g.World.Machines[h].Files {
		if strings.HasPrefix(p, config.KeptPath(file)) {
			contents = append(contents, string(n.Content))
		}
	}
	return contents
}

func TestRestoreKeepsCertsWithoutTheCAKey(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withForeignCerts(g)
		require.NoError(t, os.Remove(g.PKI().CAKeyPath()))
		was := g.CertOn(fake.Hosts[0])
		g.LoseQuorum()
		g.Must(g.Restore(time.Now()))
		require.Equal(t, was, g.CertOn(fake.Hosts[0]))
		requireForeignPattern(g, 1)
	})
}

func TestRestoreReplacesOnlyBrokenCerts(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withForeignCerts(g)
		g.LoseQuorum()
		was, wrongKey := g.CertOn(fake.Hosts[0]), g.FileOn(fake.Hosts[1], peerKey)
		g.World.Machines[fake.Hosts[0]].Files[peerKey].Content = []byte(wrongKey)
		op := g.Operator()
		_, err := op.Do(g.Restore(time.Now()))
		require.NoError(t, err, op.Transcript())
		require.Equal(t, was, g.CertOn(fake.Hosts[0]))
		requireForeignPattern(g, 1)
		require.Equal(t, []string{wrongKey}, backupsOf(g, fake.Hosts[0], peerKey))
		require.NotContains(t, op.Transcript(), "PRIVATE KEY")
	})
}

func TestRepairKeepsCertIdentityAndEveryBackup(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withForeignCerts(g)
		damaged := []string{"damaged once", "damaged twice"}
		for _, key := range damaged {
			g.World.Machines[fake.Hosts[1]].Files[config.ServerKeyPath].Content = []byte(key)
			g.Refusal(g.Operator(), rotation.RotateCerts{Since: time.Now()}, "own-key")
			g.Must(membership.RepairMember{Hosts: fake.Hosts[1:2], Since: time.Now()})
			requireForeignPattern(g, 2)
		}
		require.ElementsMatch(t, damaged, backupsOf(g, fake.Hosts[1], config.ServerKeyPath))
	})
}

func TestNewMemberFollowsSiblingCerts(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withForeignCerts(g)
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		requireForeignPattern(g, 4)
	})
}

func TestRotateCertsWithOnlyTheCA(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		withForeignCerts(g)
		original, key := g.FileOn(fake.Hosts[0], peerCert), g.FileOn(fake.Hosts[0], peerKey)
		p, from := rotation.RotateCerts{Since: time.Now()}, len(g.World.Sent)
		g.KillAtNth(p, "write "+peerCert, 2)
		g.Settle()
		g.Must(p)
		written := regexp.MustCompile(`write \S+\.crt(\s|$)`).FindAllString(strings.Join(g.World.Sent[from:], "\n"), -1)
		require.Len(t, written, 6, "the second run continues the first")
		g.NothingToDo(p)
		for _, phase := range []view.CAPhase{view.Trust, view.Sign, view.Retire} {
			g.RotationPhase(phase)
		}
		requireForeignPattern(g, 1)
		require.Equal(t, key, g.FileOn(fake.Hosts[0], peerKey))
		require.Equal(t, []string{original}, backupsOf(g, fake.Hosts[0], peerCert), "etcdrill's own files are not backed up")
	})
}

func TestRotateCertsIgnoresFileTimes(t *testing.T) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		was, later := g.CertOn(fake.Hosts[0]), time.Now().Add(time.Hour)
		require.NoError(t, os.Chtimes(g.PKI().CertPath("etcd-1"), later, later))
		g.Must(rotation.RotateCerts{Since: time.Now()})
		require.NotEqual(t, was, g.CertOn(fake.Hosts[0]))
	})
}

func TestRotateCARestartsVIPManagerWithMemberCerts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Postgres("main", "10.10.10.99", fake.Hosts[0])
		file := g.World.Machines[fake.Hosts[0]].Files[config.VIPManagerPath]
		file.Content = bytes.ReplaceAll(file.Content, []byte("/pg/cert"), []byte(config.ConfDir))
		g.Certs()
		g.Settle()
		g.Trusting()
		g.Signing()
		g.RotationPhase(view.Retire)
		g.AllGotIn()
	})
}
