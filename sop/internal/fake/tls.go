package fake

import (
	"fmt"
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The TLS model. A member presents the certificate that is currently in its certificate file.
// It trusts the CAs that were in its CA file when it started.

// A TLSParty is one side of a connection.
type TLSParty struct{ Trust, Cert []byte }

// Handshake simulates a connection to a member and returns the error text, if any. A nil field
// of the party is not checked.
func (w *world) Handshake(c TLSParty, p *Process) string {
	if !w.strict {
		return ""
	}
	switch shown := p.M.File(p.Conf.CertFile).Content; {
	case c.Trust != nil && !w.signedBy(shown, c.Trust):
		return "tls: failed to verify certificate: x509: certificate signed by unknown authority"
	case c.Cert != nil && p.Conf.CAFile != "" && !w.signedBy(c.Cert, p.trust):
		return "remote error: tls: unknown certificate authority"
	}
	return ""
}

// VerifyCertificates makes every handshake from now on check both sides.
func (w *world) VerifyCertificates() { w.strict = true }

var hashSeed = maphash.MakeSeed()

// signedBy caches pki.SignedBy, which is slow and is called repeatedly with the same
// arguments.
func (w *world) signedBy(cert, authorities []byte) bool {
	key := [2]uint64{maphash.Bytes(hashSeed, cert), maphash.Bytes(hashSeed, authorities)}
	is, known := w.signed[key]
	if !known {
		if w.signed == nil {
			w.signed = map[[2]uint64]bool{}
		}
		is = pki.SignedBy(cert, authorities)
		w.signed[key] = is
	}
	return is
}

// stranger returns the reason why the run's handshake with a member fails, or "". The run
// keeps the CA bundle and the certificate from its first call.
func (op *Operator) stranger(p *Process) string {
	w := op.Rig.World
	if !w.strict {
		return ""
	}
	if op.shows == nil {
		ca, err := pki.DirAt(op.Site.PKI).Load()
		if err != nil {
			return ""
		}
		pair, err := ca.Issue(rand.NewChaCha8([32]byte{7}), time.Now(), pki.Leaf{Name: "etcdrill", Host: "127.0.0.1"})
		if err != nil {
			return err.Error()
		}
		op.shows = &TLSParty{Trust: ca.CertPEM, Cert: pair.CertPEM}
	}
	return w.Handshake(*op.shows, p)
}

// watchTrust records who is locked out of a member now. It checks w.clients, the members
// themselves, Patroni and the running vip-managers. The caller must hold w.mu.
func (w *world) watchTrust() {
	if !w.strict || len(w.CutOff) > 3 {
		return
	}
	parties := maps.Clone(w.clients)
	if parties == nil {
		parties = map[string]TLSParty{}
	}
	for name, m := range w.Machines {
		if m.Proc != nil && m.Proc.Ready {
			parties["the member on "+name] = TLSParty{Trust: m.Proc.trust, Cert: m.File(m.Proc.Conf.CertFile).Content}
		}
		if v := m.VIP; v != nil && v.On {
			parties["vip-manager on "+name] = v.TLSParty
		}
		if m.Patroni != nil {
			parties["Patroni on "+name] = TLSParty{Trust: m.File(ClientCA).Content, Cert: m.File(ClientCert).Content}
		}
	}
	names := slices.Sorted(maps.Keys(w.Machines))
	for _, who := range slices.Sorted(maps.Keys(parties)) {
		for _, name := range names {
			m := w.Machines[name]
			if m.Proc == nil || !m.Proc.Ready {
				continue
			}
			if problem := w.Handshake(parties[who], m.Proc); problem != "" {
				w.CutOff = append(w.CutOff, fmt.Sprintf("%s: %s does not get in on %s: %s", time.Now().Format(time.TimeOnly), who, name, problem))
			}
		}
	}
}

// The TLS files of Patroni and vip-manager.
const (
	ClientCA   = "/pg/cert/ca.crt"
	ClientCert = "/pg/cert/server.crt"
)

// WithCerts starts n members and their clients. All have certificates from one CA and verify
// the other side.
func (g *Rig) WithCerts(n int) *Postgres {
	g.T.Helper()
	pg := g.WithClients(n)
	g.Certs()
	time.Sleep(15 * time.Second) // certs restarted the vip-managers
	return pg
}

// Certs issues the clients' certificates and enables verification everywhere.
func (g *Rig) Certs() {
	g.T.Helper()
	ca, err := pki.DirAt(filepath.Join(g.Dir, "files/pki")).Load()
	require.NoError(g.T, err)
	issue := func(name, host string) []byte {
		pair, err := ca.Issue(rand.NewChaCha8([32]byte{8}), time.Now(), pki.Leaf{Name: name, Host: host})
		require.NoError(g.T, err)
		return pair.CertPEM
	}
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	for name, m := range g.World.Machines {
		if m.Patroni != nil {
			m.Lay(ClientCA, "postgres", "postgres", 0o644, string(ca.CertPEM))
			m.Lay(ClientCert, "postgres", "postgres", 0o644, string(issue("pg", name)))
			m.StartVIP(time.Now())
		}
		if m.Files[config.PatronictlInfraPath] != nil {
			m.Lay(config.InfraCAPath, "root", "root", 0o644, string(ca.CertPEM))
			m.Lay(ClientCA, "root", "root", 0o644, string(ca.CertPEM)) // for patronictl
			m.Lay(config.InfraCertPath, "root", "root", 0o644, string(issue("infra", name)))
		}
	}
	g.World.strict = true
	g.World.clients = map[string]TLSParty{"one who was never told": {Trust: ca.CertPEM, Cert: issue("client", "127.0.0.1")}}
}

// RotationPhase runs one phase of a CA rotation.
func (g *Rig) RotationPhase(s view.CAPhase) {
	g.T.Helper()
	g.Must(rotation.RotateAuthority{Phase: s, Clients: s == view.Sign, Stamp: StampNow()})
	time.Sleep(15 * time.Second)
}

// Trusting runs the first phase and checks that no one was locked out, including the client
// that still has the old CA bundle. Then it gives that client the new bundle.
func (g *Rig) Trusting() {
	g.T.Helper()
	g.RotationPhase(view.Trust)
	g.AllGotIn()
	g.reloadedClients()
}

// reloadedClients gives the admin host's CA bundle to the client that is not in the inventory.
func (g *Rig) reloadedClients() {
	g.T.Helper()
	bundle, err := os.ReadFile(filepath.Join(g.Dir, "files/pki/ca/ca.crt"))
	require.NoError(g.T, err)
	for _, p := range g.World.clients {
		g.World.clients = map[string]TLSParty{"one who was told": {Trust: bundle, Cert: p.Cert}}
	}
}

// Signing runs the second phase, then gives the client a certificate from the new CA.
func (g *Rig) Signing() {
	g.T.Helper()
	g.RotationPhase(view.Sign)
	g.AllGotIn()
	ca, err := pki.DirAt(filepath.Join(g.Dir, "files/pki")).Load()
	require.NoError(g.T, err)
	for _, p := range g.World.clients {
		cert, err := ca.Resign(rand.NewChaCha8([32]byte{6}), time.Now(), p.Cert)
		require.NoError(g.T, err)
		g.World.clients = map[string]TLSParty{"one who has the new": {Trust: p.Trust, Cert: cert}}
	}
}

func (g *Rig) AllGotIn() {
	g.T.Helper()
	require.Empty(g.T, g.World.CutOff)
}

// dumpCAs lists files/pki/ca and the number of CAs that each file and process trusts.
func (g *Rig) dumpCAs() string {
	var b strings.Builder
	count := func(text []byte) int { return strings.Count(string(text), "BEGIN CERTIFICATE") }
	paths, _ := filepath.Glob(filepath.Join(g.Dir, "files/pki/ca/*"))
	for _, p := range paths {
		fmt.Fprintf(&b, "CA: %s\n", filepath.Base(p))
	}
	bundle, _ := os.ReadFile(filepath.Join(g.Dir, "files/pki/ca/ca.crt"))
	fmt.Fprintf(&b, "trusted here: %d\n", count(bundle))
	for _, name := range slices.Sorted(maps.Keys(g.World.Machines)) {
		m := g.World.Machines[name]
		for _, p := range []string{config.CAPath, ClientCA, config.InfraCAPath} {
			if f := m.File(p); f.Exists {
				fmt.Fprintf(&b, "trusted by %s on %s: %d\n", p, name, count(f.Content))
			}
		}
		if m.Proc != nil {
			fmt.Fprintf(&b, "trusted by the member on %s: %d\n", name, count(m.Proc.trust))
		}
		if m.VIP != nil {
			fmt.Fprintf(&b, "trusted by vip-manager on %s: %d\n", name, count(m.VIP.Trust))
		}
		for _, p := range []string{config.ServerCertPath, ClientCert, config.InfraCertPath} {
			if f := m.File(p); f.Exists && g.World.strict {
				fmt.Fprintf(&b, "signed by the first of them: %s on %s: %v\n", p, name, pki.SignedBy(f.Content, pki.First(bundle)))
			}
		}
	}
	return b.String()
}

// NewCA creates a CA with the given name.
func NewCA(g *Rig, name string) *pki.CA {
	g.T.Helper()
	ca, err := pki.NewCANamed(rand.NewChaCha8([32]byte{5}), time.Now(), name)
	require.NoError(g.T, err)
	return ca
}

// OldCert returns a certificate issued by ca. If ca is nil, it uses the previous CA.
func (g *Rig) OldCert(ca *pki.CA) []byte {
	g.T.Helper()
	if ca == nil {
		var err error
		ca, err = pki.DirAt(filepath.Join(g.Dir, "files/pki")).LoadOld()
		require.NoError(g.T, err)
	}
	pair, err := ca.Issue(rand.NewChaCha8([32]byte{4}), time.Now(), pki.Leaf{Name: "etcd-2", Host: Hosts[1]})
	require.NoError(g.T, err)
	return pair.CertPEM
}

// HasExpiredCert reports whether new connections to the member on a host fail.
func (m *Machine) HasExpiredCert() bool {
	file := config.ServerCertPath
	if m.Proc != nil {
		file = m.Proc.Conf.CertFile
	}
	return time.Now().After(pki.NotAfter(m.File(file).Content))
}
