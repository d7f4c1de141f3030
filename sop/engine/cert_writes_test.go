package engine

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

func newPairs(t *testing.T) (first, second pki.Pair) {
	random := rand.NewChaCha8([32]byte{})
	ca, err := pki.NewCA(random, Now())
	require.NoError(t, err)
	first, err = ca.Issue(random, Now(), pki.Leaf{Name: "etcd-3", Host: C})
	require.NoError(t, err)
	second, err = ca.Issue(random, Now(), pki.Leaf{Name: "etcd-3", Host: C})
	require.NoError(t, err)
	return first, second
}

func pairOnC(p pki.Pair) Change {
	return Together(FileOn(C, config.ServerCertPath, TextFile(string(p.CertPEM))), FileOn(C, config.ServerKeyPath, TextFile(string(p.KeyPEM))))
}

const keyMismatch = "would not match the key"

func TestKeyWithoutItsCertificate(t *testing.T) {
	present, other := newPairs(t)
	const target = "/etc/ssl/private/etcd.key"
	linked := EditFile(C, config.ServerKeyPath, func(f *host.File) { f.Real = target })
	write := func(v view.View, path string) error {
		_, err := newStubRun(t, v).certRule().Admit(t.Context(), v, C, host.WriteFile{Path: path, Content: other.KeyPEM})
		return err
	}
	require.ErrorContains(t, write(Voters(3).Edit(pairOnC(present)).View(), config.ServerKeyPath), keyMismatch)
	require.ErrorContains(t, write(Voters(3).Edit(pairOnC(present), linked).View(), target), keyMismatch, "at the end of a link")
	require.NoError(t, write(Voters(3).Edit(pairOnC(present)).Unlist(C).View(), config.ServerKeyPath), "the host has no member yet")
}

func TestCertificateOfAClientWithAnEncryptedKey(t *testing.T) {
	present, other := newPairs(t)
	replace := func(onHost pki.Pair, cert []byte) error {
		v := Voters(3).Edit(pairOnC(onHost)).View()
		rule := newStubRun(t, v).certRule()
		rule.Unsent[config.ServerCertPath], rule.Purpose = cert, plan.RestoresCerts
		_, err := rule.CheckPair(t.Context(), v, guard.CertReplacement{Pair: guard.ServerPair(v, C), IsClient: true})
		return err
	}
	encrypted := pki.Pair{CertPEM: present.CertPEM, KeyPEM: []byte("encrypted")}
	require.NoError(t, replace(encrypted, present.CertPEM), "the present certificate stands for the key")
	require.ErrorContains(t, replace(encrypted, other.CertPEM), keyMismatch)
	require.ErrorContains(t, replace(pki.Pair{KeyPEM: encrypted.KeyPEM}, present.CertPEM), keyMismatch, "nothing stands for the key")
	require.NoError(t, replace(pki.Pair{CertPEM: present.CertPEM, KeyPEM: other.KeyPEM}, other.CertPEM), "a readable key decides")
}

func TestRollbackKeepsCertificateAndKeyTogether(t *testing.T) {
	present, earlier := newPairs(t)
	v := Voters(3).Edit(pairOnC(present)).View()
	c := changeOnC(func(c *statedir.Change) {
		written := []string{rules.DigestOf(TextFile(string(present.CertPEM)))}
		c.Files = []statedir.ReplacedFile{{Path: config.ServerCertPath, Old: TextFile(string(earlier.CertPEM)), Written: written}}
	})
	acts, obstacle, err := newStubRun(t, v).rollback().undoActions(t.Context(), v, C, c)
	require.NoError(t, err)
	require.Empty(t, acts)
	require.Contains(t, obstacle, keyMismatch, "someone has replaced the key since")
}
