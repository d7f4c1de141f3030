package health

import (
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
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

func TestWhetherAClockIsToBlame(t *testing.T) {
	row := viewtest.RowsOn(t, C, ClockProblem)
	failing := func(problem string, skew time.Duration) *site {
		return withOwnCA(healthy().Fail(problem, C)).With(func(n *node) { n.Skew = skew }, C)
	}
	const behind = -3 * time.Hour
	row("it is behind", failing(clientRejected, behind), "the clock of "+C+" is 3h0m0s behind the admin host's")
	row("it is ahead", failing(clientRejected, 48*time.Hour), "the clock of "+C+" is 48h0m0s ahead of the admin host's")
	row("it is a minute off", failing(clientRejected, time.Minute), "")
	row("the port is closed", failing(viewtest.Refused, behind), "")
	row("the member does not know the CA", failing("remote error: tls: unknown certificate authority", behind), "")
	row("it has lost its CA file", failing(clientRejected, behind).With(withoutCAFile, C), "")
}

func TestALoginWithoutAQuorumIsNoFaultOfTheNetwork(t *testing.T) {
	failing := func(err error, names ...string) *site {
		return healthy().Fail(err.Error(), names...).With(askedOnItsHost(host.Reply{Status: 200}), names...)
	}
	leaderless := func(names ...string) *site { return failing(etcdclient.ErrLoginWithoutLeader, names...) }
	fault, outage := faultRows(t), outageRows(t)
	fault("the others are stopped", leaderless(C).Stop(A, B), noFault)
	fault("the others serve", leaderless(C), FaultPartitioned)
	fault("it has a leader", failing(etcdclient.ErrLoginTimeout, C), FaultUnresponsive)
	outage("two are stopped", leaderless(C).Stop(A, B), OutageVotersDown)
	outage("two hosts are lost", leaderless(C).Lose(A, B), outageDataLost)
	outage("none has a leader", leaderless(A, B, C), OutageVotersDown)
	outage("all have a leader", failing(etcdclient.ErrLoginTimeout, A, B, C), OutageVotersSilent)
}
