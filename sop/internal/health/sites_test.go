package health

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file has the situations that several tables use.

const A, B, C, D, E = viewtest.A, viewtest.B, viewtest.C, viewtest.D, viewtest.E

type (
	site = viewtest.Site
	node = viewtest.Node
)

func healthy() *site { return viewtest.New() }
func stopped() *site { return viewtest.New().Stop() }

// blank is three hosts that have never had etcd.
func blank() *site { return viewtest.New().Blank().Unrecorded() }

// The errors of members.
const (
	clientRejected   = "remote error: tls: bad certificate"
	unknownAuthority = "x509: certificate signed by unknown authority"
	lostEntries      = "tocommit(9) is out of range"
	damagedWAL       = "walpb: crc mismatch"
	otherError       = "failed to start"
)

func noKeys(c *copies.Copy) { c.Empty, c.UnusedLog = true, true }
func noSurvey(v *view.View) { v.Survey = nil }
func partitioned(n *node)   { n.IsPartitioned = true }
func hiddenConfig(n *node) {
	n.Facts.Files[config.ConfPath] = host.File{Problem: viewtest.Denied}
	n.Installation.Problem = &view.Hidden{}
}

func withConfigFile(n *node) { n.Facts.Files[config.ConfPath] = host.File{Exists: true} }
func withoutConfigFile(n *node) {
	n.Facts.Files[config.ConfPath] = host.File{}
	n.Installation.Next.Values = nil
}

func runningWithDefaults(n *node) { n.Installation.Running = &settings.Config{} }

// movedToD is a cluster that has left the inventory's hosts, and answers on D.
func movedToD(s *view.CopySurvey) {
	answer := view.Look{Leader: 4, Members: []view.Member{{ID: 4, PeerURLs: []string{viewtest.PeerURL(D)}}}}
	s.Successors = []view.Successor{{Answer: answer}}
}

// hiddenPeer is a member that the admin host cannot reach. It runs if another host can connect to it.
func hiddenPeer(name, reachableFrom string) func(*view.CopySurvey) {
	return func(s *view.CopySurvey) {
		s.HiddenPeers = append(s.HiddenPeers, view.HiddenPeer{Host: name, ReachableFrom: reachableFrom})
	}
}

// discovered sets what was found of an installation that does not describe a member.
func discovered(conf string, origin member.Origin) func(*node) {
	return func(n *node) {
		found := &view.Discovery{}
		found.Unit, found.Conf, found.Origin = config.UnitName, conf, origin
		n.HostView.FoundInstallation = found
	}
}

// askedOnItsHost sets the reply of a member to a request from its own host.
func askedOnItsHost(reply host.Reply) func(*node) {
	return func(n *node) { n.Facts.HTTP[viewtest.ClientURL(n.Name)+member.VersionPage] = reply }
}

// withDataIn puts the WAL of a member into a further directory.
func withDataIn(dir string, cluster, member uint64) func(*node) {
	return func(n *node) {
		head := viewtest.WALHead(cluster, member)
		n.Facts.Dirs[dir] = host.Dir{Exists: true, WAL: true, WALHead: head, Changed: viewtest.Now()}
	}
}

// listedAt sets the peer URL that the member list has.
func listedAt(url string) func(*node) { return func(n *node) { n.Entry.PeerURLs = []string{url} } }

// storedAt sets the peer URL that the database of a stopped member has for it.
func storedAt(url string) func(*copies.Copy) {
	return func(c *copies.Copy) { c.OwnPeerURLs = []string{url} }
}

// caValidFor returns a CA's certificate that expires after the time of the observation, or before it.
func caValidFor(left time.Duration) []byte {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: viewtest.Now().Add(left),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	template.Subject.CommonName = "ca"
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func expiredCA(v *view.View) { v.Admin.Signer = caValidFor(-time.Hour) }

// withOwnCA gives the admin host the CA that the members trust, and that has signed their certificates.
func withOwnCA(s *site) *site {
	ca := caValidFor(time.Hour)
	s.Set("trusted-ca-file", config.CAPath).With(func(n *node) {
		n.Facts.Files[config.CAPath] = host.File{Exists: true, Content: ca}
		n.Facts.Files[config.ServerCertPath] = host.File{Exists: true, Content: ca}
	})
	return s.Edit(func(v *view.View) { v.Admin.CACert, v.Admin.Signer = ca, ca })
}

func withoutCAFile(n *node) { n.Facts.Files[config.CAPath] = host.File{} }
