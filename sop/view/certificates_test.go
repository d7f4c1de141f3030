package view_test

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/view"
)

const peerCert, peerKey = "/etc/etcd/peer.crt", "/etc/etcd/peer.key"

type authority struct {
	*pki.CA
	t      *testing.T
	random *rand.ChaCha8
	issued map[string][]byte // by address
}

func newAuthority(t *testing.T, seed byte) authority {
	random := rand.NewChaCha8([32]byte{seed})
	ca, err := pki.NewCA(random, Now())
	require.NoError(t, err)
	return authority{ca, t, random, map[string][]byte{}}
}

func (a authority) certFor(address string) []byte {
	if a.issued[address] == nil {
		pair, err := a.Issue(a.random, Now(), pki.Leaf{Name: "etcd", Host: address})
		require.NoError(a.t, err)
		a.issued[address] = pair.CertPEM
	}
	return a.issued[address]
}

// secure gives the members certificates of the CA, which the admin host has.
func (a authority) secure(s *Site) *Site {
	return s.With(a.signs).With(a.isTrusted).Edit(a.isOnAdminHost)
}

func (a authority) isOnAdminHost(v *view.View) { v.Admin.CACert, v.Admin.Signer = a.CertPEM, a.CertPEM }
func (a authority) isTrusted(n *Node)          { hasText(config.CAPath, string(a.CertPEM))(n) }

func (a authority) signs(n *Node) {
	hasText(config.ServerCertPath, string(a.certFor(n.Name)))(n)
	n.Facts.Sums = map[string]string{config.ServerKeyPath: "key of " + n.Name}
}

func (a authority) signsPeerCert(n *Node) {
	hasText(peerCert, string(a.certFor(n.Name)))(n)
	maps.Copy(n.Installation.Next.Values, settings.Values{"peer-cert-file": peerCert, "peer-key-file": peerKey})
}

func TestCertificateAndTrust(t *testing.T) {
	ours, other := newAuthority(t, 1), newAuthority(t, 2)
	site := func() *Site { return ours.secure(Voters(3)) }
	hidden := host.File{Exists: true, Problem: Denied}
	stored := func(address, keySum string) Change {
		return OnAdminHost(func(a *view.AdminView) {
			a.Issued = map[string][]byte{"etcd-3": ours.certFor(address)}
			a.KeySums = map[string]string{"etcd-3": keySum}
		})
	}
	mismatch, missing := pki.ErrKeyMismatch.Error(), view.ErrTLSFileMissing.Error()
	row := ErrorRows(t, func(v view.View) error { return view.CertProblem(v, C) })
	row("a valid certificate", site(), "")
	row("with the key that files/pki has", site().Edit(stored(C, "key of "+C)), "")
	row("with another key", site().Edit(stored(C, "other")), mismatch)
	row("with another certificate's key", site().Edit(stored(B, "key of "+C)), mismatch)
	row("with a key that only root can read",
		site().Edit(stored(C, "other")).With(func(n *Node) { n.Facts.Sums[config.ServerKeyPath] = "" }), "")
	row("without a key", site().With(func(n *Node) { n.Facts.Sums = nil }), missing)
	row("one that only root can read", site().With(hasFile(config.ServerCertPath, hidden), C), "")
	row("one of another CA", site().With(other.signs, C), config.ServerCertPath)
	row("which the configuration does not name", site().With(other.signs, C).Set("cert-file", ""), "")
	row("the admin host has another site's CA", site().Edit(other.isOnAdminHost), "")

	const distrusts = "does not contain the CA"
	// files/pki trusts the members' CA, and signs with another.
	twoCAs := func() *Site { return site().Edit(func(v *view.View) { v.Admin.Signer = other.CertPEM }) }
	row = ErrorRows(t, func(v view.View) error { return view.TrustProblem(v, C) })
	row("it trusts the CA", site(), "")
	row("it trusts another", site().With(other.isTrusted, C), distrusts)
	row("in a file that it does not use", site().With(other.isTrusted, C).Set("trusted-ca-file", ""), "")
	row("its CA file is empty", site().With(hasText(config.CAPath, ""), C), missing)
	row("the admin host has no CA to compare", Voters(3).With(hasText(config.CAPath, ""), C), "")
	row("only root can read the file", site().With(hasFile(config.CAPath, hidden), C), "")
	row("it was not asked for", Voters(3).With(ours.signs).Edit(ours.isOnAdminHost), "")
	row("no member needs the signing CA", twoCAs(), "")
	row("a member has a third one's certificate", twoCAs().With(newAuthority(t, 3).signs, B), distrusts)
	row("a rotation has begun",
		twoCAs().Edit(func(v *view.View) { v.Admin.Rotation.Next = other.CertPEM }), distrusts)
	row("a rotation is to end", twoCAs().Edit(func(v *view.View) { v.Admin.Rotation.Old = ours.CertPEM }), distrusts)

	is := Rows(t, view.View.HasForeignSigningCA)
	is("the signing CA is another site's", twoCAs(), true)
	is("the members trust it too",
		twoCAs().With(hasText(config.CAPath, string(ours.CertPEM)+string(other.CertPEM))), false)
	is("only one member is wrong", site().With(other.isTrusted, C), false)
	is("the hosts have no certificates", twoCAs().With(hasText(config.ServerCertPath, "")), false)

	is = RowsOn(t, C, view.View.HasUnloadedCA)
	rejects := func() *Site { return site().Fail("remote error: tls: bad certificate", C) }
	replaced := Touched(C, config.CAPath)
	is("it has not read its new CA file", rejects().Edit(replaced), true)
	is("the file is older than the process", rejects(), false)
	is("the new file is wrong", rejects().With(other.isTrusted, C).Edit(replaced), false)
	is("the admin host is wrong", rejects().Edit(replaced, other.isOnAdminHost), false)
	is("it accepts the admin host", site().Edit(replaced), false)
	require.Equal(t, []string{config.CAPath}, view.UnloadedCAFiles(site().Edit(replaced).View(), C))
}

func TestPairsOfAMember(t *testing.T) {
	ours, other := newAuthority(t, 1), newAuthority(t, 2)
	site := func() *Site { return ours.secure(Voters(3)) }
	separate := func(hosts ...string) *Site { return site().With(ours.signsPeerCert, hosts...) }
	recorded := func(r *view.Restoring) {
		r.Settings = map[string]map[string]string{C: {"peer-cert-file": peerCert, "peer-key-file": peerKey}}
	}
	row := counts(t, func(v view.View) []view.KeyPair { return view.PlannedPairs(v, C) })
	row("one for all roles", site(), 1)
	row("one for the peers", separate(), 2)
	row("with a relative path", separate().Set("peer-cert-file", "peer.crt"), 1)
	row("without a key", separate().Set("peer-key-file", ""), 1)
	row("a restore has recorded it", site().Restoring(recorded), 2)
	row("that restore is over", site().Restoring(recorded, finished), 1)
	row("a restore has recorded nothing", separate().Restoring(), 2)
	row("only the others have one", separate(A, B), 1)
	row("a new member gets one too", separate(A, B).Unstarted(C), 2)
	row("so does one without its configuration", separate(A, B).Blank(C), 2)
	row("not one without TLS", separate(A, B).Unstarted(C).With(func(n *Node) { n.Installation.TLS = false }, C), 0)
	row("leftovers are no model", separate(B).Unstarted(B, C), 1)
	row("in a recovery they are",
		separate(B).Stop().Blank(C).Edit(func(v *view.View) { v.Recovering = true }), 2)
	row("nor is another CA's pair", site().With(other.signsPeerCert, A, B).Unstarted(C), 1)

	row = counts(t, func(v view.View) []view.KeyPair { return v.ManagedPairs(C) })
	row("we issue the peers' pair", separate(), 2)
	row("not if it is another CA's", site().With(other.signsPeerCert), 1)
	row("the server's in any case", site().With(other.signs), 1)

	row = counts(t, view.KeyPair{Host: C}.Siblings)
	row("the others' pairs for the same role", separate(), 2)
	row("not one that names another host", site().With(hasText(config.ServerCertPath, string(ours.certFor(D))), B), 1)
	row("nor a missing one", site().With(hasText(config.ServerCertPath, ""), B), 1)

	usages := func(p view.KeyPair, s *Site) int {
		_, all := p.RequiredNamesAndUsages(s.View())
		return len(all)
	}
	require.Equal(t, 2, usages(view.KeyPair{Host: C}, site()), "a single certificate is also the peers' client")
	require.Equal(t, 1, usages(view.KeyPair{Host: C}, separate()))
	require.Equal(t, 2, usages(view.KeyPair{Host: C, Role: view.PeerRole}, separate()))
	for _, role := range view.SeparateRoles[1:] {
		require.True(t, view.KeyPair{Host: C, Role: role}.MatchesHost(site().View(), ours.certFor(D)), "a client needs no name")
	}
}
