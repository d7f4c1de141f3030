package remedy

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func using(bytes, quota int64) func(*node) {
	return func(n *node) { n.Look.DBSize, n.Look.DBUsed, n.Look.Quota = bytes, bytes, quota }
}

func unreadableSettings(n *node) { n.Installation.Problem = &view.Hidden{} }

func TestHowADatabaseIsShrunk(t *testing.T) {
	const mib = 1 << 20
	row := outlineRows(t, func(v view.View) []advice.Command {
		commands, _ := Shrink(v, 10, 0.5)
		return commands
	})
	full := func() *site { return healthy().With(using(40*mib, 100*mib)).With(using(70*mib, 100*mib), A) }
	row("most of it is free", healthy().With(using(40*mib, 100*mib)), "defrag")
	row("one member uses most of its quota", full(), "compact; defrag")
	row("its figure is out of date", full().With(using(35*mib, 100*mib), B), "defrag")
	row("its history was compacted already", full().With(func(n *node) { n.Look.Compacted = viewtest.Revision - 10 }), "")
	twoFreePages := func(n *node) { n.Look.DBSize += 8 << 10 }
	row("only the pages that defrag leaves are too many", healthy().With(using(50*mib, 100*mib)).With(twoFreePages), "compact; defrag")
	row("the quota is tiny", healthy().With(using(12<<10, 32<<10)).With(twoFreePages), "")
	row("defrag would be refused", full().Stop(C), "compact")
	row("the quota is not known", healthy().With(using(90*mib, 0)).With(unreadableSettings), "defrag")
}

func TestWhenOnlyAMembersOwnQuotaIsTooSmall(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string {
		switch manual, restart := RaiseOwnQuota(v, C); {
		case manual != "":
			return "edit"
		case restart != nil:
			return "restart"
		}
		return ""
	})
	full := func(inFile string) *site { return healthy().With(using(99, 100)).Set(plan.QuotaSetting, inFile) }
	row("all have the same quota", full("100"), "")
	row("its file has a larger one", full("200"), "restart")
	row("that one is nearly full too", full("110"), "")
	row("its quota has room already", full("100").With(using(10, 100)), "")
	row("its file cannot be read", full("200").With(unreadableSettings, C), "")
	row("another voter has a larger one", full("100").With(using(99, 200), A), "edit")
}
