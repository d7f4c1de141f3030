package health

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

const oldDir = "/old"

func withOwnDataInOldDir(n *node) { withDataIn(oldDir, viewtest.ClusterID, n.Entry.ID)(n) }

func editDir(name string, change func(*host.Dir)) func(*node) {
	return func(n *node) {
		dir := n.Facts.Dirs[name]
		change(&dir)
		n.Facts.Dirs[name] = dir
	}
}

func TestWhetherAMemberHasDataInAnotherDirectory(t *testing.T) {
	row := viewtest.RowsOn(t, C, func(v view.View, s view.MemberState) bool { return MisplacedData(v, s) != "" })
	old := func() *site { return healthy().With(withOwnDataInOldDir, C) }
	opens := func(file string) func(*node) {
		return func(n *node) { n.Facts.Processes[member.Program] = []host.Process{{Open: []string{file}}} }
	}
	leadsTo := func(real string) func(*host.Dir) { return func(d *host.Dir) { d.Real = real } }
	const walDir = viewtest.DataDir + "/member/wal"
	row("it has only its data directory", healthy(), false)
	row("another directory has its WAL", old(), true)
	row("that directory has no WAL",
		healthy().Unrecorded().Stop().With(editDir(oldDir, func(d *host.Dir) { d.Changed = viewtest.Now() })), false)
	row("that WAL is of another cluster", healthy().With(withDataIn(oldDir, viewtest.OtherClusterID, 3), C), false)
	row("that WAL is of another member", healthy().With(withDataIn(oldDir, viewtest.ClusterID, 9), C), false)
	row("no member list says which member it is", stopped().With(withDataIn(oldDir, viewtest.ClusterID, 9), C), true)
	row("the member list does not have its host", healthy().Stop(C).Unlist(C).Wipe(C).With(withOwnDataInOldDir, C), true)
	row("nothing says which cluster it is",
		stopped().Unrecorded().With(withDataIn(oldDir, viewtest.OtherClusterID, 9), C), true)
	row("that WAL is of the recorded cluster, and another answers",
		healthy().Recorded(viewtest.OtherClusterID).With(withDataIn(oldDir, viewtest.OtherClusterID, 9), C), true)
	row("both are one mounted directory", old().With(func(n *node) { n.Dir.Changed = viewtest.Now() }, C), false)
	row("only the times of an empty directory agree",
		old().Wipe(C).With(func(n *node) { n.Dir.Changed = viewtest.Now() }, C), true)
	row("that directory is a link to the data directory", old().With(editDir(oldDir, leadsTo(viewtest.DataDir)), C), false)
	row("the data directory is a link", healthy().Stop(C).With(func(n *node) { n.Dir.Real = "/mnt/etcd" }, C), false)
	row("member/wal is a link",
		healthy().With(withDataIn(walDir, viewtest.ClusterID, 3), C).With(editDir(walDir, leadsTo("/mnt/wal")), C),
		false)
	row("etcd writes its WAL there", old().With(opens(oldDir+"/member/wal/0.wal"), C), false)
	row("etcd has only its database there", old().With(opens(oldDir+"/member/snap/db"), C), true)
	row("etcd writes its WAL elsewhere", old().With(opens(walDir+"/0.wal"), C), true)
}

func TestTheDataDirectoryIsInUseEvenBehindALink(t *testing.T) {
	v := healthy().Stop(C).Wipe(C).With(func(n *node) { n.Dir.Real = "/mnt/etcd" }, C).View()
	require.True(t, isInUse(v, C, viewtest.DataDir))
}

func TestWhetherMissingDataMayBeElsewhere(t *testing.T) {
	row := viewtest.RowsOn(t, C, DataMayBeElsewhere)
	wiped := func() *site { return healthy().Stop(C).Wipe(C) }
	mounted := func(n *node) { n.Dir.Mount = true }
	asRoot := func(n *node) { n.Installation.User, n.Dir.Owner = "root", "root" }
	row("it has its data", healthy().Stop(C).With(withOwnDataInOldDir, C), false)
	row("its directory was emptied, and the others serve", wiped(), false)
	row("another directory has its WAL", wiped().With(withOwnDataInOldDir, C), true)
	row("its directory does not exist", wiped().With(func(n *node) { n.Dir.Exists = false }, C), true)
	row("its directory belongs to root", wiped().With(func(n *node) { n.Dir.Owner = "root" }, C), true)
	row("etcd runs as root, who also owns mount points", wiped().With(asRoot), true)
	row("it has a wal-dir", wiped().Set("wal-dir", "/wal", C), true)
	row("its data was renamed", wiped().With(renamedData, C), true)
	row("the others use another path", wiped().With(func(n *node) { n.Installation.DataDir = "/etcd" }, A), true)
	row("the others have a disk mounted there", wiped().With(mounted, A, B), true)
	row("it has that disk too", wiped().With(mounted), false)
	row("it has started empty, and its directory cannot be read",
		healthy().Crash(lostEntries, C).With(func(n *node) { n.Dir.Problem = viewtest.Denied }, C), true)

	modified := func(ago time.Duration) func(*node) {
		return func(n *node) {
			n.Dir.Modified = viewtest.Now().Add(-ago)
			n.Facts.Files[config.ConfPath] = host.File{Exists: true, Changed: viewtest.Now().Add(-100 * time.Hour)}
		}
	}
	newConfig := func(n *node) { n.Facts.Files[config.ConfPath] = host.File{Exists: true, Changed: viewtest.Now()} }
	withoutQuorum := func() *site { return wiped().Stop(B) }
	row("there is no quorum, and its directory has just changed", withoutQuorum().With(modified(time.Hour), C), false)
	row("there is no quorum, and it has its data", healthy().Stop(B, C), false)
	row("that change is two days old", withoutQuorum().With(modified(48*time.Hour), C), true)
	row("its configuration has changed since", withoutQuorum().With(modified(time.Hour), C).With(newConfig, C), true)
	row("etcd itself has made that change",
		withoutQuorum().With(modified(time.Hour), C).With(withEntries("member"), C), true)
}
