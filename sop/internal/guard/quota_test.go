package guard_test

import (
	"fmt"
	"testing"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

const gibibyte = 1 << 30

func databaseOf(bytes int64, names ...string) Change {
	return Reports(func(l *view.Look) { l.DBSize = bytes }, names...)
}

func TestQuotaHasHeadroom(t *testing.T) {
	row := ErrorRows(t, guard.QuotaHasHeadroom().Holds)
	row("half of the default quota", Voters(1).Edit(databaseOf(gibibyte)), passes)
	row("all of it", Voters(1).Edit(databaseOf(2*gibibyte)), "of its quota")
	row("the quota is turned off", Voters(1).Edit(databaseOf(2*gibibyte)).Set(plan.QuotaSetting, "-1", A), passes)
}

func TestQuotaFits(t *testing.T) {
	inInventory := func(bytes int64) Change { return Variable(B, varname.QuotaBackendBytes, fmt.Sprint(bytes)) }
	startedWith := func(bytes int64) Change { return Reports(func(l *view.Look) { l.Quota = bytes }, A) }
	joining := func() *Site { return Voters(2).Unlist(B).Stop(B) }
	row := ErrorRows(t, guard.QuotaFits(B).Holds)
	row("it gets the members' quota", joining().Set(plan.QuotaSetting, fmt.Sprint(8*gibibyte), A), passes)
	row("the inventory gives it the same",
		joining().Set(plan.QuotaSetting, fmt.Sprint(8*gibibyte), A).Edit(inInventory(8*gibibyte)), passes)
	row("the inventory gives it less",
		joining().Set(plan.QuotaSetting, fmt.Sprint(8*gibibyte), A).Edit(inInventory(gibibyte)), "the inventory gives")
	row("a member runs with more than its file has", joining().Edit(startedWith(8*gibibyte)), "would get a quota")
	row("the database has outgrown the quota", joining().Edit(databaseOf(3*gibibyte)), "would get a quota")
	row("the members have turned the quota off", joining().Set(plan.QuotaSetting, "-1", A), passes)
	row("only the new member would have a quota",
		joining().Set(plan.QuotaSetting, "-1", A).Edit(inInventory(gibibyte)), "the inventory gives")
}

func TestFreeSpace(t *testing.T) {
	fits := func(v view.View) error {
		return guard.CheckFreeSpace(v, A, map[string]int64{DataDir: gibibyte}, "", "")
	}
	row := ErrorRows(t, fits)
	row("enough", Voters(1), passes)
	row("a full disk", Voters(1).Edit(DirOn(A, DataDir, host.Dir{})), "are free for")
	row("only root can measure it", Voters(1).Edit(hiddenData(A)), needsRoot)
	row("it is measured without root",
		Voters(1).Edit(DirOn(A, DataDir, host.Dir{Problem: Denied, FreeBytes: gibibyte})), passes)
}
