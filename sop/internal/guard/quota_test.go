package guard_test

import (
	"fmt"
	"testing"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/varname"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	. "github.com/etcdrill/etcdrill/sop/internal/viewtest"
)

const gibibyte = 1 << 30

func databaseOf(bytes int64, names ...string) Change {
	return Reports(func(l *view.Look) { l.DBSize = bytes }, names...)
}

func quotaSetting(bytes int64, names ...string) Change {
	return func(v *view.View) {
		for _, name := range names {
			Setting(name, plan.QuotaSetting, fmt.Sprint(bytes))(v)
		}
	}
}

func TestQuotaHasHeadroom(t *testing.T) {
	checkRows(t, guard.QuotaHasHeadroom().Holds, []row{
		{"half of the default quota", Voters(1, databaseOf(gibibyte)), passes},
		{"all of it", Voters(1, databaseOf(2*gibibyte)), "of its quota"},
		{"the quota is turned off", Voters(1, databaseOf(2*gibibyte), quotaSetting(-1, A)), passes},
	})
}

func TestQuotaFits(t *testing.T) {
	inInventory := func(bytes int64) Change { return Variable(B, varname.QuotaBackendBytes, fmt.Sprint(bytes)) }
	startedWith := func(bytes int64) Change { return Reports(func(l *view.Look) { l.Quota = bytes }, A) }
	joining := func(changes ...Change) view.View { return Voters(2, NotListed(B), Down(B), Together(changes...)) }
	checkRows(t, guard.QuotaFits(B).Holds, []row{
		{"it gets the members' quota", joining(quotaSetting(8*gibibyte, A)), passes},
		{"the inventory gives it the same", joining(quotaSetting(8*gibibyte, A), inInventory(8*gibibyte)), passes},
		{"the inventory gives it less", joining(quotaSetting(8*gibibyte, A), inInventory(gibibyte)), "the inventory gives"},
		{"a member runs with more than its file has", joining(startedWith(8 * gibibyte)), "would get a quota"},
		{"the database has outgrown the quota", joining(databaseOf(3 * gibibyte)), "would get a quota"},
		{"the members have turned the quota off", joining(quotaSetting(-1, A)), passes},
		{"only the new member would have a quota", joining(quotaSetting(-1, A), inInventory(gibibyte)), "the inventory gives"},
	})
}

func TestFreeSpace(t *testing.T) {
	fits := func(v view.View) error {
		return guard.CheckFreeSpace(v, A, map[string]int64{DataDir: gibibyte}, "", "")
	}
	checkRows(t, fits, []row{
		{"enough", Voters(1), passes},
		{"a full disk", Voters(1, DirOn(A, DataDir, host.Dir{})), "are free for"},
		{"only root can measure it", Voters(1, hiddenData(A)), needsRoot},
		{"it is measured without root", Voters(1, DirOn(A, DataDir, host.Dir{Problem: Denied, FreeBytes: gibibyte})), passes},
	})
}
