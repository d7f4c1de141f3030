package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/view"
)

// shop is a PostgreSQL cluster with the instance a on A, and the replica b on B.
func shop(a ...func(*viewtest.Patroni)) *site {
	return healthy().PigstyPostgres("shop", A, B).Patroni("a", A, a...).Patroni("b", B)
}

// listing sets the one member on the page /cluster of the Patroni on B.
func listing(role, name, on string, age time.Duration) func(*node) {
	return func(n *node) {
		page := fmt.Appendf(nil, `{"members":[{"name":%q,"role":%q,"host":%q}]}`, name, role, on)
		n.Facts.HTTP["http://"+B+":8008/cluster"] = host.Reply{Status: 200, Body: page}
		n.HostView.PatroniClusterReadAt = viewtest.Now().Add(-age)
	}
}

func TestWhichHostLeadsPostgres(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string { return PostgresState(v, "shop").Leader })
	primary, silent := viewtest.Answering("primary", "running", ""), viewtest.NotListening
	notPigsty := func(n *node) { clear(n.Spec.Vars) }
	row("a primary runs", shop(primary), A)
	row("the primary is stopped", shop(viewtest.Answering("primary", "stopped", "")), "")
	row("its Patroni is silent, and a replica lists it", shop(silent).With(listing("leader", "a", A, 0), B), A)
	row("that list is of an earlier observation", shop(silent).With(listing("leader", "a", A, time.Minute), B), "")
	row("that list has only a replica", shop(silent).With(listing("replica", "a", A, 0), B), "")
	row("that list has it at another address", shop().With(listing("leader", "a", "10.9.9.9", 0), B), A)
	row("the leader is on a host that Pigsty does not list", shop().With(listing("leader", "x", D, 0), B), "")
	row("another inventory need not list it", shop().With(listing("leader", "x", D, 0), B).With(notPigsty), D)
}

func TestTheProblemOfAPostgresCluster(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string { return PostgresState(v, "shop").Problem })
	const noKey = "Patroni on 10.0.0.1 does not see the leader key of shop in etcd"
	row("a primary runs", shop(viewtest.Answering("primary", "running", "")), "")
	row("it is in failsafe mode", shop(viewtest.Answering("primary", "running", `,"failsafe_mode_is_active":true`)), noKey)
	row("it sees no leader key", shop(viewtest.Answering("primary", "running", `,"cluster_unlocked":true`)), noKey)
	row("only replicas run",
		shop(viewtest.Answering("replica", "running", `,"cluster_unlocked":true`)), "there is no leader in shop")
	row("a replica lists the leader", shop(viewtest.NotListening).With(listing("leader", "a", A, 0), B), "")
	row("no Patroni answers", shop().CutSSH(), "")
}

func TestThePostgresLeaderComesLast(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string { return strings.Join(PostgresState(v, "shop").Hosts, ",") })
	beganAsPrimary := func(n int) func(*view.View) { return func(v *view.View) { v.Wanted.Postgres[n].Role = "primary" } }
	row("it has taken over", shop(viewtest.Answering("primary", "running", "")).Edit(beganAsPrimary(1)), B+","+A)
	row("only the inventory names one", shop().Edit(beganAsPrimary(0)), B+","+A)
}

func TestWhetherPatroniHasAppliedAReload(t *testing.T) {
	reloaded := viewtest.Now()
	for name, c := range map[string]struct {
		lastLoop, lastSeen time.Duration
		want               bool
	}{
		"its main loop has run since":              {lastLoop: time.Second, want: true},
		"it has reached etcd only for our request": {lastSeen: time.Second},
		"it has reached etcd after loop_wait":      {lastSeen: dcs.DefaultLoopWait + time.Second, want: true},
	} {
		var h view.HostView
		h.PatroniLastLoop = reloaded.Add(c.lastLoop)
		m := dcs.Report{Member: dcs.Member{LastSeen: reloaded.Add(c.lastSeen)}}
		require.Equal(t, c.want, ReloadApplied(view.View{}, h, m, reloaded), name)
	}
}

func TestWhichEndpointsPatroniStartedWith(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string { return strings.Join(PatroniStartOn(v, A).Endpoints, ",") })
	recorded := func(bootID string, pid int) func(*view.View) {
		start := view.PatroniStart{BootID: bootID, PID: pid, Endpoints: []string{"recorded"}}
		return func(v *view.View) { v.Admin.Clients.Started = map[string]view.PatroniStart{A: start} }
	}
	const inFile = A + ":2379"
	row("its file is older than its process", shop(), inFile)
	row("its file is newer", shop(func(p *viewtest.Patroni) { p.File.Changed = viewtest.Now() }), "")
	row("its start was recorded", shop().Edit(recorded("", 200)), "recorded")
	row("it was restarted since", shop().Edit(recorded("", 199)), inFile)
	row("its host was rebooted since", shop().Edit(recorded("earlier", 200)), inFile)
	row("it is stopped", shop(viewtest.Stopped), inFile)
}

func TestWhetherPatroniSeesTheLeaderKey(t *testing.T) {
	h := view.HostView{Facts: host.Facts{Clock: viewtest.Now()}}
	require.True(t, SeesLeaderKey(h, dcs.Report{Member: dcs.Member{LastSeen: viewtest.Now()}}))
	require.False(t, SeesLeaderKey(h, dcs.Report{Member: dcs.Member{Unlocked: true}}), "there is no key")
	require.False(t, SeesLeaderKey(h, dcs.Report{Member: dcs.Member{Failsafe: true}}), "it is in failsafe mode")
	require.False(t, SeesLeaderKey(h, dcs.Report{Member: dcs.Member{LastSeen: viewtest.Now().Add(-time.Hour)}}), "its main loop hangs")
}
