package view_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestWhatIsKnownOfAHost(t *testing.T) {
	row := onC(t, func(v view.View, name string) bool { return view.IsFullyObserved(v.HostOrZero(name)) })
	row("every connection was answered", New().Dial(C, "", A).Dial(C, Refused, B), true)
	row("one timed out", New().Dial(C, TimedOut, A), false)
	row("SSH fails", New().CutSSH(C), false)
	row("it was not inspected", New().NotInspected(C), false)

	row = onC(t, func(v view.View, name string) bool { return view.CheckReadableOn(v, name, "/x") != nil })
	sum := func(text string) func(*Node) { return func(n *Node) { n.Facts.Sums = map[string]string{"/x": text} } }
	row("a file needs root", New().With(hasFile("/x", host.File{Problem: Denied})), true)
	row("a directory does", New().With(hasDir("/x", host.Dir{Problem: Denied})), true)
	row("a checksum does", New().With(sum("")), true)
	row("it was read", New().With(sum("ab")), false)
	row("it has another error", New().With(sum("")).With(hasFile("/x", host.File{Problem: "I/O error"})), false)
	row("it was not asked for", New(), false)

	gone := counts(t, view.View.GoneHosts)
	gone("a host is gone if neither SSH nor etcd answers", New().CutSSH(A).Stop(B).Lose(C), 1)

	indexed := func(at int) Change { return func(v *view.View) { v.HostIndex = map[string]int{C: at} } }
	row = onC(t, func(v view.View, name string) bool {
		return v.HasAddress(name, C) && !v.HasAddress(name, B)
	})
	row("a caller has reordered the hosts", New().Edit(indexed(0)), true)
	row("or has removed one", New().Edit(indexed(3)), true)

	before := New().With(func(n *Node) { n.Dir.Aside = []host.Aside{{Path: "old"}} }).View()
	view.RememberSetAside(&before, view.View{})
	aside := counts(t, func(v view.View) []host.Aside {
		view.RememberSetAside(&v, before)
		return v.SetAsideIn(C, DataDir)
	})
	aside("set-aside data was deleted", New(), 0)
	aside("it cannot be seen now", New().NeedRoot(), 1)
}

func TestWhatHasChangedSinceTheStart(t *testing.T) {
	ownEdit := func(v *view.View) {
		v.Admin.Clients.MemberLists = map[string]string{C: v.MemberListEntry(C, nil)}
	}
	row := onC(t, func(v view.View, name string) bool { return v.ChangedSinceStart(name, config.ConfPath) })
	row("someone has edited the file", New().With(editedConfig), true)
	row("we have updated only its member list", New().With(editedConfig).Edit(ownEdit), false)

	row = onC(t, view.HasUnloadedSettings)
	row("a setting of the cluster", New().With(runsAsConfigured).Set("max-txn-ops", "256"), true)
	row("it has started with that", New().Set("max-txn-ops", "256").With(runsAsConfigured), false)
	row("a setting of the member", New().With(runsAsConfigured).Set("name", "other"), false)
	row("the process is hidden", New().Set("max-txn-ops", "256"), false)
}

func TestWhetherADirectorySurvivesAReboot(t *testing.T) {
	const byHand, inMemory = "mounts at boot", "in memory"
	mounted := func(m host.Mount, fstab string) *Site {
		return New().With(hasText(view.Fstab, fstab)).With(func(n *Node) {
			n.Facts.Mounts = []host.Mount{m, {Path: "/"}, {Path: "/data"}}
		})
	}
	disk := host.Mount{Path: "/ssd", Type: "xfs"}
	row := saysOfC(t, func(v view.View, name string) string { return view.WhyGoneAfterReboot(v, name, "/ssd/etcd") })
	row("a disk in fstab", mounted(disk, "/dev/a / xfs defaults\n/dev/b /ssd xfs defaults\n/dev/c /other xfs"), "")
	row("one that was mounted by hand", mounted(disk, ""), byHand)
	row("its line is a comment", mounted(disk, "#/dev/b /ssd xfs defaults"), byHand)
	row("it has noauto", mounted(disk, "/dev/b /ssd xfs noauto"), byHand)
	row("and an automount", mounted(disk, "/dev/b /ssd xfs noauto,x-systemd.automount"), "")
	row("the data is on it already",
		mounted(disk, "").With(func(n *Node) { n.Installation.DataDir = "/ssd/old" }), "")
	row("fstab names a link to it",
		mounted(host.Mount{Path: "/mnt/b"}, "/dev/b /ssd xfs").With(hasDir("/ssd/etcd", host.Dir{Real: "/mnt/b/etcd"})),
		"")
	row("ZFS mounts itself", mounted(host.Mount{Path: "/ssd", Type: "zfs"}, ""), "")
	row("the root file system", mounted(host.Mount{Path: "/boot"}, ""), "")
	row("the disk is not mounted now", mounted(host.Mount{Path: "/boot"}, "/dev/b /ssd xfs"), "would hide")
	row("tmpfs", mounted(host.Mount{Path: "/ssd", Type: "tmpfs"}, ""), inMemory)
	row("a RAM disk", mounted(host.Mount{Path: "/ssd", Source: "/dev/ram0"}, ""), inMemory)
	row("a compressed one", mounted(host.Mount{Path: "/ssd", Source: "/dev/zram0"}, ""), inMemory)

	row = onC(t, func(v view.View, name string) string { return view.LateMountOption(v, name, "/ssd/etcd") })
	row("services do not wait for the disk", mounted(disk, "/dev/b /ssd xfs _netdev"), "_netdev")
	row("an automount makes them", mounted(disk, "/dev/b /ssd xfs nofail,x-systemd.automount"), "")
	row("the root is always there", mounted(host.Mount{Path: "/boot"}, "/dev/a / xfs nofail"), "")
}

func worksIn(dir string) func(*Node) {
	return func(n *Node) {
		unit := TextFile("[Service]\nExecStart=/usr/bin/etcd\nWorkingDirectory=" + dir + "\n")
		n.Facts.Files[config.UnitPath], n.Installation.Template.Unit.File = unit, unit
	}
}

func TestDirectoriesOfAnInstallation(t *testing.T) {
	row := onC(t, func(v view.View, name string) string { return view.WorkingDir(view.InstallationOn(v, name)) })
	row("a working directory of its own", New().With(worksIn("/opt/site")), "/opt/site")
	row("one above the data", New().With(worksIn("/data")), "")
	row("the user's home", New().With(worksIn("~")), "")
	row("one with a specifier", New().With(worksIn("/opt/site/%i")), "")

	logs := settings.Values{"log-outputs": "stderr,/dev/stdout,/log/a,/log/b"}
	require.Equal(t, []string{"/log"}, view.LogDirs(logs))

	in := &member.Installation{Layout: config.Layout{User: "etcd", Conf: "/etc/etcd.env"}, Template: member.Template{From: A}}
	require.NotContains(t, view.InstallationDirs(in), "/etc")
	require.NotContains(t, view.InstallationDirs(in), "")
	require.Equal(t, "root", view.LocalOwner(in, C, "root"))
	require.Equal(t, "dba", view.LocalOwner(in, A, "dba"))
	require.Equal(t, "etcd", view.LocalOwner(in, C, "dba"), "another host may lack that user")
}

func TestWhichModeAnObservationHas(t *testing.T) {
	const former, asked, usual = "/srv/former", "/srv/asked", DataDir
	// The hosts have only the kept copies of removed members.
	removed := func(n *Node) {
		found := &view.Discovery{}
		found.Origin, found.DataDir = member.FromCopies, former
		n.HostView.FoundInstallation = found
	}
	asks := func(n *Node) { n.Spec.Vars[varname.Data], n.Spec.DataDir = asked, asked }
	gone := func() *Site { return New().Blank().With(removed) }
	pigsty := hasVar(varname.Seq, "1")
	in := func(mode member.Mode) Row[string] {
		return Rows(t, func(v view.View) string { return view.WithInstallations(v, mode).Spec(C).DataDir })
	}
	row := in(member.AsFound)
	row("a new cluster is laid out as the last one", gone().With(asks), former)
	row("Pigsty's inventory describes it", gone().With(pigsty), usual)
	row("beside a cluster, copies are leftovers", New().Blank(C).Unlist(C).With(removed, C), usual)
	row("a restore takes etcd_data",
		gone().With(asks).Edit(func(v *view.View) { v.Restoring = true }), asked)
	row("so does an interrupted one", gone().With(asks).Restoring(), asked)
	row("a finished one does not", gone().With(asks).Restoring(finished), former)
	row = in(member.Recall)
	row("a purge looks where the data was", gone().With(asks).Restoring(), former)
	row = in(member.Vacate)
	row("a rebuild keeps the layout", gone(), former)
	row("except on a site of Pigsty", gone().With(pigsty), usual)
}
