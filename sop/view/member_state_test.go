package view_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestWhoseDataAHostHas(t *testing.T) {
	row := RowsOn(t, C, func(_ view.View, s view.MemberState) string {
		return [...]string{
			view.DataUnknown: "unknown", view.DataOwn: "own", view.DataMissing: "missing",
			view.DataForeign: "foreign", view.DataRemoved: "removed",
		}[s.Data]
	})
	row("a stopped member", New().Stop(C), "own")
	row("an emptied directory", New().Stop(C).Wipe(C), "missing")
	row("a lost host", New().Lose(C), "unknown")
	row("a host that was not inspected", New().Stop(C).NotInspected(C), "unknown")
	row("only root can read it", New().Stop(C).NeedRoot(C), "unknown")
	row("a running member may have it elsewhere", New().Hang(C).Wipe(C), "unknown")
	row("not one that has started without its settings", New().Hang(C).Wipe(C).With(runsWithDefaults, C), "missing")
	row("such an etcd may be somebody else's", New().Hang(C).Wipe(C).With(runsWithDefaults, C).Unlist(C), "unknown")
	row("another cluster's", New().Stop(C).Foreign(C), "foreign")
	row("nothing says which cluster is ours", New().Stop().Unrecorded(), "own")
	row("the member was removed", New().Stop(C).Unlist(C), "removed")
	row("it was replaced", New().Stop(C).With(hasDataOf(9), C), "removed")
	row("a list without a quorum may be old", New().Stop(C).With(hasDataOf(9), C).Leaderless(), "own")
	row("but a new entry is newer than the data", New().Unstarted(C).With(hasDataOf(9), C).Leaderless(), "removed")
	row("a new member has yet to publish its name", New().Unstarted(C).With(hasDataOf(3), C), "own")
}

func TestWhetherAMemberHasLostItsData(t *testing.T) {
	row := RowsOn(t, C, func(_ view.View, s view.MemberState) bool { return s.HasLostData() })
	row("it is stopped", New().Stop(C), false)
	row("its directory is empty", New().Stop(C).Wipe(C), true)
	row("it has another cluster's", New().Stop(C).Foreign(C), true)
	row("it was removed", New().Stop(C).Unlist(C), true)
	row("it lacks entries", New().Crash("tocommit(9) is out of range", C), true)
	row("etcd finds its WAL damaged", New().Crash("walpb: crc mismatch", C), true)
	damaged := func(c *copies.Copy) { c.WALDamage = "crc mismatch" }
	row("we do", New().Stop(C).Surveyed(damaged, C), true)
	row("while etcd writes to it", New().Hang(C).Surveyed(damaged, C), false)
	row("while etcd names another cause", New().Crash("permission denied", C).Surveyed(damaged, C), false)
	unused := func(c *copies.Copy) { c.Empty, c.UnusedLog = true, true }
	outage := func() *Site { return New().Stop(B, C) }
	row("it began a new log during an outage", outage().Surveyed(unused, C), true)
	row("and exits for another reason", New().Stop(B).Crash("panic: need non-empty snapshot", C).Surveyed(unused, C), true)
	row("a quorum will fill that", New().Stop(C).Surveyed(unused, C), false)
	row("it has never served", outage().Unpublished(C).Surveyed(unused, C), false)
	row("it is a learner", outage().Learner(C).Surveyed(unused, C), false)
	row("the log is another member's", outage().With(hasDataOf(9), C).Surveyed(unused, C), false)
	row("its log is in use", outage().Surveyed(func(c *copies.Copy) { c.Empty = true }, C), false)
	row("its database is", outage().Surveyed(func(c *copies.Copy) { c.UnusedLog = true }, C), false)
}

func TestStateOfAMember(t *testing.T) {
	row := stateOfC(t, view.MemberState.IsExpected)
	row("a member that has run is expected", New().Blank(C), true)
	row("one that was only added is not", New().Unstarted(C), false)
	row("unless it has its data", New().Unstarted(C).With(hasDataOf(3), C), true)
	row("nor one that is not listed", New().Stop(C).Unlist(C).Leaderless(), false)
	row("without a list, every host is", New().Blank(), true)

	row = stateOfC(t, view.MemberState.RunsWithDefaults)
	row("it has started without its settings", New().Silent(C).With(runsWithDefaults), true)
	row("it has its settings", New().Silent(C).With(runsAsConfigured), false)
	row("it answers all the same", New().With(runsWithDefaults), false)
	row("it asks for a password", New().Deny(C).With(runsWithDefaults), false)
	row("a single member needs no peer URL", new(Site).Add(C).Silent().With(runsWithDefaults), false)

	row = stateOfC(t, view.MemberState.WorksAsListed)
	row("it works as listed", New(), true)
	row("it is stopped", New().Stop(C), false)
	row("it is listed at another address", New().ListedAt(C, movedURL), false)

	row = RowsOn(t, C, func(_ view.View, s view.MemberState) bool { return s.WaitsForQuorum() })
	starting := func() *Site { return New().Hang(C).UnitIs("activating", C) }
	row("it waits for a quorum", starting(), true)
	row("it has just got one", New().UnitIs("activating", C), false)
	row("it hangs after it was ready", New().Hang(C), false)
	row("it has no process", New().Stop(C).UnitIs("activating", C), false)
	row("it has no data", starting().Wipe(C), false)
	row("it is about to exit", starting().With(exitsWith("failed"), C), false)

	row = RowsOn(t, C, func(_ view.View, s view.MemberState) bool { return s.AwaitsStart() })
	row("a stopped unit awaits a start", New().Stop(C), true)
	row("a crash loop does not", starting().With(exitsWith("failed"), C).With(betweenStarts, C), false)
	repaired := func() *Site { return starting().With(exitsWith("failed"), C).With(editedConfig, C) }
	row("unless its file was repaired", repaired().With(betweenStarts, C), true)
	row("and has not been read yet", repaired(), false)

	row = RowsOn(t, C, view.View.ServesOtherCluster)
	row("another cluster has more members", New().Foreign(C).With(lists(9, movedURL), C), true)
	row("they are on our hosts", New().Foreign(C).With(lists(9, PeerURL(B)), C), false)
	row("it lists only itself", New().Foreign(C).With(lists(0xf3, movedURL), C), false)
	row("our own has a member elsewhere", New().ListedAt(B, movedURL), false)
}

func lists(id uint64, url string) func(*Node) {
	return func(n *Node) { n.Look.Members = []view.Member{{ID: id, PeerURLs: []string{url}}} }
}

func TestStaleClientURL(t *testing.T) {
	const old = "https://" + C + ":4001"
	missed := Reports(func(l *view.Look) { l.Members[2].ClientURLs = nil }, B)
	row := stateOfC(t, view.MemberState.HasStaleClientURL)
	row("it has published its URL", New(), false)
	row("it was not restarted after a repair", New().With(advertises(old), C), true)
	row("its file is not repaired", New().With(advertises(old), C).Set("advertise-client-urls", old, C), false)
	row("it is stopped", New().With(advertises(old), C).Stop(C).Edit(missed), false)
	row("one voter has missed its URL", New().Edit(missed), true)
	row("that voter is partitioned", New().Partition(B).Edit(missed), false)
	row("there is no quorum", New().Unconfirmed().Edit(missed), false)
	row("that voter does not list it yet",
		New().Edit(Reports(func(l *view.Look) { l.Members = l.Members[:2] }, B)), false)
}

func TestURLsThatDoNotFit(t *testing.T) {
	const listenPeer, advertiseClient = "listen-peer-urls", "advertise-client-urls"
	const second = "https://192.168.7.3:2379"
	row := onC(t, func(v view.View, name string) (keys string) {
		for _, c := range view.URLChanges(v, name) {
			keys += c.Key
		}
		return keys
	})
	row("all fit", New(), "")
	row("peers cannot reach localhost", New().Set(listenPeer, ""), listenPeer)
	row("a single member has none", new(Site).Add(C).Set(listenPeer, ""), "")
	row("but it listens on another port", new(Site).Add(C).Set(listenPeer, "https://"+C+":7001"), listenPeer)
	row("another address is advertised", New().Set(advertiseClient, second), advertiseClient)
	row("it answers there too", New().Set(advertiseClient, second).Edit(alsoAnswersAt(second)), "")
	row("another member answers there", New().Set(advertiseClient, ClientURL(B)), advertiseClient)
	row("it is stopped", New().Stop(C).Set(listenClient, behindProxy), listenClient)
	const local = "https://127.0.0.1:2379"
	row("only the admin host reaches it on loopback",
		New().Set(advertiseClient, local).Edit(alsoAnswersAt(local)), advertiseClient)
	row("a proxy forwards to it", New().Set(listenClient, behindProxy), "")
	row("the listener was edited since its start",
		New().With(runsAsConfigured).Set(listenClient, behindProxy), listenClient)
	row("a rollout advertises the new port", New().With(wantsPort4001).Set(advertiseClient, port4001), "")
	row("it has closed the old one too early",
		New().With(wantsPort4001).Stop(C).Set(listenClient, port4001), listenClient)
}

func TestConfigProblem(t *testing.T) {
	row := saysOfC(t, func(v view.View, name string) string { return view.ConfigProblem(v, view.MemberStateOn(v, name)) })
	found := func(isOpaque bool) func(*Node) {
		return func(n *Node) {
			n.HostView.FoundInstallation = &view.Discovery{Reading: member.Reading{Opaque: isOpaque}}
		}
	}
	row("the file is missing", New().With(hasFile(config.ConfPath, host.File{})), "does not exist")
	row("it was not asked for", New(), "")
	row("only root can read it", Voters(3).Edit(Unreadable(C, config.ConfPath)), "")
	row("it cannot be parsed", Voters(3).With(brokenConfig).With(found(false)), "not valid YAML")
	row("a script may use another", Voters(3).With(brokenConfig).With(found(true)), "")
}

func TestWipedMemberKeepsTheReasonForItsExit(t *testing.T) {
	const exit = "panic: need non-empty snapshot"
	unused := func(c *copies.Copy) { c.Empty, c.UnusedLog = true, true }
	v := New().Stop(B).Crash(exit, C).Surveyed(unused, C).View()
	require.Contains(t, view.MemberStateOn(v, C).Crash.Line, exit)
}
