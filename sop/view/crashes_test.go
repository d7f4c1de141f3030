package view_test

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

// exitsWith logs a fatal error, a few minutes before the observation.
func exitsWith(message string) func(*Node) {
	return func(n *Node) { n.Journal = `{"level":"fatal","ts":"2026-01-02T03:00:00.000Z","msg":"` + message + `"}` }
}

func logged(text string) func(*Node) { return func(n *Node) { n.Journal = text } }
func betweenStarts(n *Node)          { n.Unit.Active, n.Unit.Sub = "activating", "auto-restart" }
func crashed(message string) *Site   { return Voters(3).Crash("", C).With(exitsWith(message), C) }

func TestWhetherAMemberCrashes(t *testing.T) {
	row := RowsOn(t, C, func(_ view.View, s view.MemberState) bool { return s.Crash.Kind != view.CrashNone })
	row("its unit has failed without a log", New().Stop(C).UnitIs("failed", C), true)
	row("systemd restarts it", New().Stop(C).With(betweenStarts, C), true)
	row("it was stopped after an error", crashed("failed").UnitIs("inactive", C), false)
	row("it starts after an error", crashed("failed").UnitIs("activating", C), true)
	row("it answers, whatever its unit says", New().UnitIs("failed", C), false)

	row("its file was edited since", crashed("failed").With(editedConfig), false)
	row("no edit repairs a WAL", crashed("walpb: crc mismatch").With(editedConfig), true)
	row("the error has no time", Voters(3).Crash("failed", C).With(editedConfig), true)
	const noData = "member has already been bootstrapped"
	row("data-dir leads to its data again", Voters(3).Crash(noData, C), false)
	row("there is still no data", Voters(3).Crash(noData, C).Wipe(C), true)
	row("no file is newer than that error", crashed(noData), true)
	rejected := func() *Site { return crashed("").With(logged(`invalid value "loud" for flag -log-level`), C) }
	row("the rejected value is gone", rejected(), false)
	row("it is still there", rejected().Edit(ConfLine(C, "log-level: loud")), true)
	row("the file cannot be parsed now", rejected().With(brokenConfig), true)

	const full = "write " + DataDir + "/member/wal/0.tmp: no space left on device"
	row("the disk has space again", crashed(full), false)
	row("it has too little", crashed(full).With(func(n *Node) { n.Dir.FreeBytes = 1 << 20 }), true)
	row("another disk is full", crashed("write /var/log/etcd: no space left on device"), true)
	row("free space says nothing about a quota", crashed("write "+DataDir+"/x: disk quota exceeded"), true)
	const inUse = "listen tcp " + C + ":2380: bind: address already in use"
	asked := func(n *Node) { n.HostView.LastQuestion.Ports = []int{2380} }
	row("the port is free again", crashed(inUse).With(asked), false)
	row("it is still taken",
		crashed(inUse).With(asked).With(func(n *Node) { n.Facts.Ports = map[int]string{2380: "nc"} }), true)
	row("nobody has looked", crashed(inUse), true)
	row("the error names no port", crashed("address already in use"), true)
	row("the host has its address again",
		crashed("listen tcp "+C+":2380: bind: cannot assign requested address"), false)
	row("it may not bind that port", crashed("listen tcp "+C+":80: bind: permission denied"), true)
}

func TestUnexplainedCrash(t *testing.T) {
	row := RowsOn(t, C, view.View.HasUnexplainedCrash)
	row("an unknown error", crashed("failed"), true)
	row("a known one", crashed("permission denied"), false)
	row("no log", crashed("").With(logged("")), false)
	row("no data", crashed("failed").Wipe(C), false)
	row("a wrong peer URL", crashed("failed").ListedAt(C, movedURL), false)
	row("no binary", crashed("failed").With(hasBinary("")), false)
	row("a broken file", crashed("failed").With(brokenConfig), false)
	row("a wrong listener", crashed("failed").Set(listenClient, behindProxy), false)
	row("no certificate", crashed("failed").With(hasText(config.ServerCertPath, "")), false)
	row("no CA", newAuthority(t, 1).secure(crashed("failed")).With(hasText(config.CAPath, "")), false)
}

func TestBinaryProblem(t *testing.T) {
	row := saysOfC(t, view.BinaryProblem)
	missing := func() *Site { return Voters(3).With(hasBinary(""), C) }
	row("it is missing", missing().Stop(C), "does not exist")
	row("the member still runs", missing(), "")
	row("it cannot be run by our user", missing().Stop(C).With(func(n *Node) { n.Facts.Etcd.Problem = Denied }), "")
	row("the unit starts another", missing().Stop(C).With(func(n *Node) { n.Unit.Args = []string{"/opt/etcd"} }), "")
	upgraded := func() *Site { return Voters(3).With(func(n *Node) { n.Look.Storage = "3.7.0" }).Stop(C) }
	row("it fits the data", upgraded(), "")
	row("it is older", upgraded().With(hasBinary("3.6.16"), C), "needs 3.7")
	row("during a downgrade",
		upgraded().With(hasBinary("3.6.16"), C).With(func(n *Node) { n.Look.Downgrading = true }), "")
}

func TestProcessOutsideTheUnit(t *testing.T) {
	row := onC(t, view.PIDOutsideUnit)
	open := []string{database}
	byHand := hasProcess(host.Process{PID: 7, Open: open})
	hidden := hasProcess(host.Process{PID: 7, Problem: Denied})
	stopped := func() *Site { return New().UnitIs("inactive") }
	row("it was started by hand", stopped().With(byHand), 7)
	row("it does not serve", New().Stop(C).With(byHand), 0)
	row("the unit's main process", New().With(hasProcess(host.Process{PID: 100, Open: open})), 0)
	row("its child", New().With(hasProcess(host.Process{PID: 7, Unit: config.UnitName, Open: open})), 0)
	row("an etcd with other data", stopped().With(hasProcess(host.Process{PID: 7})), 0)
	row("only root sees its files", stopped().With(hidden), 7)
	row("so, beside the running unit", New().With(hidden), 0)
	row("so, in another unit",
		stopped().With(hasProcess(host.Process{PID: 7, Problem: Denied, Unit: "k.service"})), 0)
}
