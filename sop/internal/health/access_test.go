package health

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/internal/viewtest"
)

func TestWhetherTheAdminHostIsLockedOut(t *testing.T) {
	row := viewtest.Rows(t, AdminHostLockedOut)
	row("all members are stopped", stopped(), false)
	row("they ask for a password", healthy().Deny(), true)
	row("only one asks for a password", healthy().Deny(A), false)
	row("the CA has expired", healthy().Hang().Edit(expiredCA), true)
	row("the CA has expired, and the members do not use TLS", healthy().Hang().Edit(expiredCA).Edit(withoutTLS), false)
	row("files/pki has another CA", healthy().Fail(unknownAuthority), true)
	row("files/pki has the CA that signed their files", withOwnCA(healthy().Fail(unknownAuthority)), false)
	row("one member has another TLS error", healthy().Fail(unknownAuthority).Fail("x509: expired", B), false)
	row("they reject its certificate", healthy().Fail(clientRejected), true)
	row("they listen on another port",
		healthy().Fail(viewtest.Refused).Set("listen-client-urls", "https://0.0.0.0:4001"), true)
}

func withoutTLS(v *view.View) { view.InstallationOn(*v, view.AnyHost).TLS = false }

func TestWhetherTheClientCertificateIsToBlame(t *testing.T) {
	row := viewtest.Rows(t, ClientCertificateProblem)
	rejecting := func() *site { return withOwnCA(healthy().Fail(clientRejected)) }
	mayNotOpenFiles := func(s *view.CopySurvey) {
		s.Restarts = map[string]view.RestartCheck{B: {Pid: 100, Fault: view.FaultAccess}}
	}
	hasNewCAFile := func(n *node) {
		file := n.Facts.Files[config.CAPath]
		file.Changed = viewtest.Now()
		n.Facts.Files[config.CAPath] = file
	}
	row("every member rejects it", rejecting(), clientRejected)
	row("the other members are stopped", rejecting().Stop(B, C), clientRejected)
	row("one member accepts it", healthy().Fail(clientRejected, A, B), "")
	row("no member has data", rejecting().UnitIs("activating").Wipe(), "")
	row("a member has lost its CA file", rejecting().With(withoutCAFile, B), "")
	row("a member may not open its files", rejecting().Survey(mayNotOpenFiles), "")
	row("a member has not loaded its CA file", rejecting().With(hasNewCAFile, B), "")
	row("the members listen only on localhost", rejecting().With(discovered("", member.FromInventory)), "")
}
