package engine

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestTLSFileIsBackedUpOnlyIfItChanges(t *testing.T) {
	write := func(content string) (host.WriteFile, []host.Act) {
		r := newStubRun(t, Voters(3).Edit(FileOn(C, config.ServerCertPath, TextFile("old"))).View())
		w := host.WriteFile{Path: config.ServerCertPath, Content: []byte(content)}
		w, err := perform.PrepareTLSWrite(t.Context(), r.observer, plan.Install{Host: C, File: view.ServerCert}, w, r.view)
		require.NoError(t, err)
		return w, r.hosts[C].done
	}
	w, backups := write("new")
	require.Len(t, backups, 1)
	require.False(t, w.Secret)

	_, backups = write("old")
	require.Empty(t, backups)

	w, _ = write("-----BEGIN EC PRIVATE KEY-----")
	require.True(t, w.Secret, "a certificate file that has the key too")
}

func TestKeyIsReadUnlessItIsKnownToBeMissing(t *testing.T) {
	asked := OnHost(A, func(h *view.HostView) { h.LastQuestion.Sums = []string{config.ServerKeyPath} })
	exists := FactsOf(A, func(f *host.Facts) { f.Sums[config.ServerKeyPath] = "1" })
	isRead := func(v view.View) bool {
		r := newStubRun(t, v)
		_, err := perform.ReadTLSFile(t.Context(), r.observer, v, A, config.ServerKeyPath)
		require.NoError(t, err)
		return r.hosts[A].questions > 0
	}
	row := Rows(t, isRead)
	row("it exists", Voters(1).Edit(asked, exists), true)
	row("it is missing", Voters(1).Edit(asked), false)
	row("nobody has asked for it", Voters(1), true)
}

func TestOwnerOfANewKey(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	ca, err := pki.NewCA(random, Now())
	require.NoError(t, err)
	sibling := func(name string, key host.File) Change {
		pair, err := ca.Issue(random, Now(), pki.Leaf{Name: "etcd", Host: name})
		require.NoError(t, err)
		return Together(FileOn(name, config.ServerCertPath, TextFile(string(pair.CertPEM))), FileOn(name, config.ServerKeyPath, key))
	}
	second := sibling(B, host.File{Exists: true, Owner: "root", Group: "etcd", Mode: 0o640})
	owner := func(v view.View) string {
		f, err := perform.SiblingOwnership(t.Context(), newStubRun(t, v).observer, v, plan.Install{Host: C, File: view.ServerKey})
		require.NoError(t, err)
		return f.Owner + ":" + f.Group
	}
	row := Rows(t, owner)
	row("the first sibling's", Voters(3).Edit(sibling(A, TextFile("key")), second), "etcd:etcd")
	row("the first has no key", Voters(3).Edit(sibling(A, host.File{}), second), "root:etcd")
	row("its key cannot be read",
		Voters(3).Edit(sibling(A, host.File{Exists: true, Problem: Denied}), second), "root:etcd")
}

func TestDirectoryOfASeparatePair(t *testing.T) {
	const own, shared = "/etc/etcd/peer", "/etc/ssl/etcd"
	v := Voters(1).Edit(DirOn(A, "/etc/ssl", host.Dir{Exists: true}),
		Installation(A, func(in *member.Installation) { in.Cert = shared + "/server.crt" })).View()
	makes := func(dir string, lookErr error) bool {
		r := newStubRun(t, v)
		r.hosts[A].lookErr = lookErr
		require.ErrorIs(t, perform.MakeTLSDir(t.Context(), r.observer, v, plan.Install{Host: A, At: dir + "/peer.crt"}), lookErr)
		return len(r.hosts[A].done) > 0
	}
	require.True(t, makes(own, nil))
	require.False(t, makes(own, host.ErrUnreachable), "it may exist")
	require.False(t, makes("/etc/ssl", nil), "an existing directory keeps its owner")
	require.False(t, makes(shared, nil), "an earlier step has made it")
}
