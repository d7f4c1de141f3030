package sop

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
	"github.com/etcdrill/etcdrill/sop/internal/certs"
	"github.com/etcdrill/etcdrill/sop/pki"
)

const peerCert, peerKey = "/etc/ssl/peers/peer.crt", "/etc/ssl/peers/peer.key"

func (g *ground) pki() pki.Dir { return pki.Dir(filepath.Join(g.dir, "files/pki")) }

// withForeignCerts starts three members with a server pair and a peer pair from another tool,
// valid for 100 days. files/pki has only the CA.
func (g *ground) withForeignCerts() {
	g.up()
	ca, err := g.pki().Load()
	require.NoError(g.t, err)
	for i, h := range hosts[:3] {
		lay := func(certFile, keyFile, commonName string, usages ...x509.ExtKeyUsage) {
			key, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
			require.NoError(g.t, err)
			cert, err := ca.Sign(rand.Reader, time.Now(), &x509.Certificate{Subject: pkix.Name{CommonName: commonName, Organization: []string{"acme"}}, PublicKey: key.Public(),
				IPAddresses: []net.IP{net.ParseIP(h)}, DNSNames: []string{"dcs.test", fmt.Sprintf("etcd-%d.test", i+1)}, ExtKeyUsage: usages}, 100*24*time.Hour)
			require.NoError(g.t, err)
			text, err := certs.EncodeKey(key)
			require.NoError(g.t, err)
			g.w.machines[h].lay(certFile, "root", "etcd", 0o440, string(cert))
			g.w.machines[h].lay(keyFile, "root", "etcd", 0o640, string(text))
		}
		lay(config.ServerCertPath, config.ServerKeyPath, fmt.Sprintf("server-etcd-%d", i+1), x509.ExtKeyUsageServerAuth)
		lay(peerCert, peerKey, "peers", x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
		_, peers, _ := strings.Cut(g.fileOn(h, config.ConfPath), "peer-transport-security")
		g.replaceInConf(h, peers, strings.NewReplacer(config.ServerCertPath, peerCert, config.ServerKeyPath, peerKey).Replace(peers))
	}
	require.NoError(g.t, os.RemoveAll(filepath.Dir(g.pki().CertPath("any"))))
	g.settle()
	g.must(Restart{Since: time.Now()})
	g.settle()
}

// requireForeignPattern checks that the nth host has valid pairs like those of withForeignCerts.
func (g *ground) requireForeignPattern(n int) {
	g.t.Helper()
	h := hosts[n-1]
	for _, p := range []struct {
		cert, key, commonName string
		usages                int
	}{{config.ServerCertPath, config.ServerKeyPath, fmt.Sprintf("server-etcd-%d", n), 1}, {peerCert, peerKey, "peers", 2}} {
		cert, key := g.w.machines[h].file(p.cert), g.w.machines[h].file(p.key)
		require.NoError(g.t, pki.CheckLeafFor(pki.Pair{CertPEM: cert.Content, KeyPEM: key.Content}, []byte(g.fileOn(h, config.CAPath)), nil, nil, time.Now(), 0))
		c := certs.Leaf(cert.Content)
		require.Equal(g.t, "CN="+p.commonName+",O=acme", c.Subject.String())
		require.Equal(g.t, []string{h, "dcs.test", fmt.Sprintf("etcd-%d.test", n)}, certs.Names(c))
		require.Len(g.t, c.ExtKeyUsage, p.usages)
		require.Equal(g.t, elliptic.P384(), c.PublicKey.(*ecdsa.PublicKey).Curve)
		require.Equal(g.t, "root:etcd 440 root:etcd 640", fmt.Sprintf("%s:%s %o %s:%s %o", cert.Owner, cert.Group, cert.Mode, key.Owner, key.Group, key.Mode))
	}
	require.Equal(g.t, peerCert, g.settingsOn(h)["peer-cert-file"])
}

func (g *ground) backupsOf(h, file string) (contents []string) {
	for p, n := range g.w.machines[h].files {
		if strings.HasPrefix(p, config.KeptPath(file)) {
			contents = append(contents, string(n.content))
		}
	}
	return contents
}

func TestRestoreKeepsCertsWithoutTheCAKey(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.withForeignCerts()
		require.NoError(t, os.Remove(g.pki().CAKeyPath()))
		was := g.certOn(hosts[0])
		g.loseQuorum()
		g.must(g.restore(time.Now()))
		require.Equal(t, was, g.certOn(hosts[0]))
		g.requireForeignPattern(1)
	})
}

func TestRestoreReplacesOnlyBrokenCerts(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.withForeignCerts()
		g.loseQuorum()
		was, wrongKey := g.certOn(hosts[0]), g.fileOn(hosts[1], peerKey)
		g.w.machines[hosts[0]].files[peerKey].content = []byte(wrongKey)
		op := g.operator()
		_, err := op.do(g.restore(time.Now()))
		require.NoError(t, err, op.story())
		require.Equal(t, was, g.certOn(hosts[0]))
		g.requireForeignPattern(1)
		require.Equal(t, []string{wrongKey}, g.backupsOf(hosts[0], peerKey))
		require.NotContains(t, op.story(), "PRIVATE KEY")
	})
}

func TestRepairKeepsCertIdentityAndEveryBackup(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.withForeignCerts()
		damaged := []string{"damaged once", "damaged twice"}
		for _, key := range damaged {
			g.w.machines[hosts[1]].files[config.ServerKeyPath].content = []byte(key)
			g.refusal(g.operator(), RotateCerts{Since: time.Now()}, "own-key")
			g.must(RepairMember{Hosts: hosts[1:2], Since: time.Now()})
			g.requireForeignPattern(2)
		}
		require.ElementsMatch(t, damaged, g.backupsOf(hosts[1], config.ServerKeyPath))
	})
}

func TestNewMemberFollowsSiblingCerts(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withForeignCerts()
		g.must(AddMember{Host: hosts[3]})
		g.requireForeignPattern(4)
	})
}

func TestRotateCertsWithOnlyTheCA(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.withForeignCerts()
		original, key := g.fileOn(hosts[0], peerCert), g.fileOn(hosts[0], peerKey)
		p, from := RotateCerts{Since: time.Now()}, len(g.w.sent)
		g.killAtNth(p, "write server.crt", 4)
		g.settle()
		g.must(p)
		written := regexp.MustCompile(`write \S+\.crt(\s|$)`).FindAllString(strings.Join(g.w.sent[from:], "\n"), -1)
		require.Len(t, written, 6, "the second run continues the first")
		g.nothingToDo(p)
		for _, phase := range []Stride{Trust, Sign, Retire} {
			g.stride(phase)
		}
		g.requireForeignPattern(1)
		require.Equal(t, key, g.fileOn(hosts[0], peerKey))
		require.Equal(t, []string{original}, g.backupsOf(hosts[0], peerCert), "etcdrill's own files are not backed up")
	})
}

func TestRotateCertsIgnoresFileTimes(t *testing.T) {
	bubble(t, 1, func(g *ground) {
		g.up()
		was, later := g.certOn(hosts[0]), time.Now().Add(time.Hour)
		require.NoError(t, os.Chtimes(g.pki().CertPath("etcd-1"), later, later))
		g.must(RotateCerts{Since: time.Now()})
		require.NotEqual(t, was, g.certOn(hosts[0]))
	})
}

func TestRotateCARestartsVIPManagerWithMemberCerts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		g.postgres("main", "10.10.10.99", hosts[0])
		file := g.w.machines[hosts[0]].files[config.VIPManagerPath]
		file.content = bytes.ReplaceAll(file.content, []byte("/pg/cert"), []byte(config.ConfDir))
		g.certs()
		g.settle()
		g.trusting()
		g.signing()
		g.stride(Retire)
		g.allGotIn()
	})
}
