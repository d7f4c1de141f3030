package view_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestWhichCopyOfAMoveIsNewer(t *testing.T) {
	const original, copied = DataDir + "/member/wal", "/ssd/wal"
	written := func(dir string, after time.Duration) func(*Node) {
		return hasDir(dir, host.Dir{Changed: Now().Add(after)})
	}
	moving := func() *Site {
		return New().With(written(original, 0)).With(written(copied, 0)).With(func(n *Node) {
			n.Installation.Rollout.Moves = []member.Move{{From: member.Place{Path: original}, To: member.Place{Path: copied}}}
			n.Installation.Rollout.Copied = map[string]time.Time{copied: Now()}
		})
	}
	row := saysOfC(t, func(v view.View, name string) string {
		return view.NewerDataElsewhere(v, name, view.InstallationOn(v, name).Next.Values)
	})
	row("it stays with the original", moving(), "")
	row("it goes on with the copy", moving().Set("wal-dir", copied), "")
	row("the original has grown since",
		moving().Set("wal-dir", copied).With(written(original, time.Minute)), original+" has writes")
	row("both have",
		moving().With(written(copied, time.Minute)).With(written(original, time.Hour)), copied+" has writes")
	row("a link leads to the copy",
		moving().With(written(original, time.Minute)).With(func(n *Node) { n.Dir.WALLink = copied }), "")
	row("it uses neither", moving().Set("wal-dir", "/third").With(written(copied, time.Minute)), "")

	paths := view.PathsInUse(New().With(worksIn("/opt/site")).View(), C, nil)
	require.Equal(t, "/opt/site/default.etcd/member/snap", paths[0], "without a name and a data directory")
}

func TestWhatARolloutLeavesBehind(t *testing.T) {
	const aside = "/old/.removed-1"
	recorded := func(d host.Dir) *Site {
		return New().With(hasDir(aside, d)).With(func(n *Node) { n.Installation.Rollout.OldCopies = []string{aside} })
	}
	count := counts(t, func(v view.View) []host.Aside { return view.OldCopiesOn(v, C) })
	count("an old copy", recorded(host.Dir{Entries: []string{"member"}}), 1)
	count("it was deleted", recorded(host.Dir{}), 0)
	count("it is a link to the data now", recorded(host.Dir{Entries: []string{"member"}, Real: DataDir}), 0)

	wants := func(dir string) func(*Node) { return func(n *Node) { n.Installation.Wanted.DataDir = dir } }
	left := func() *Site {
		return New().With(wants(DataDir)).With(worksIn("/old")).
			With(listed("/old/.removed-*", aside)).With(listed("/old/*", aside, "/old/lost+found"))
	}
	row := onC(t, view.AbandonedWorkingDir)
	row("a working directory with only an old copy", left(), "/old")
	row("without one", left().With(listed("/old/.removed-*")).With(listed("/old/*")), "")
	row("with other files", left().With(listed("/old/*", "/old/notes")), "")
	row("the data goes back there", left().With(wants("/old/etcd")), "")
	row("data-dir is relative to it", left().Set("data-dir", "../data/etcd"), "")
	row("the unit no longer names it", left().With(hasText(config.UnitPath, "[Service]\n")), "")
	row("the host has no member", left().With(wants("")), "")

	require.Equal(t, []string{C + ":2379"}, view.OldEndpointsOn(New().With(wantsPort4001, C).View(), A))
	require.Equal(t, []int{4001}, view.PortsIn(port4001+",unix://etcd,"+behindProxy))
}

func TestOtherScheme(t *testing.T) {
	row := onC(t, func(v view.View, name string) bool {
		_, differs := view.OtherScheme(v, name)
		return differs
	})
	advertised := func(url string) *Site { return New().Set("advertise-client-urls", url) }
	asks := hasVar(varname.Scheme, "https")
	row("the member has the inventory's", New().With(asks), false)
	row("it has the other", advertised("http://"+C+":2379").With(asks), true)
	row("the inventory sets none", advertised("http://"+C+":2379"), false)
	row("it advertises nothing", advertised("").With(asks), false)
}
