package recovery

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

func TestWhenStoppedPatronisDelayAFailover(t *testing.T) {
	row := viewtest.RowsOf(t, func(o *outage) bool {
		v := o.site.View()
		return o.scope().returnAfter(v, o.repair).HoldDelaysFailover(v)
	})
	const unpromotable = "stopped replica nofailover"
	withoutThird := func() *outage { return newOutage().a("silent").b(unpromotable, portIsClosed, followsA) }
	doubt := func() *outage { return withoutThird().c(aReplica, followsA) }
	waiving := func(waiver string) *outage {
		o := doubt()
		o.site.Edit(func(v *view.View) { view.ExtrasOf(v).WaivedSafeguards = []string{waiver} })
		return o
	}
	withFourth := func(words string, changes ...func(*Instance)) *outage {
		o := doubt()
		o.instances = append(o.instances, placed("10.10.10.99", instance("d "+words, 1, 3), changes))
		return o
	}
	row("all are stopped", doubt(), true)
	row("one is off for good", withFourth("disabled replica", followsA), true)
	row("one has no data", withFourth("empty", portIsClosed), true)
	row("one goes on with a copy", withFourth("empty", portIsClosed, busyWith(activity.BaseBackup)), false)
	row("another host is silent", withFourth("silent"), false)
	row("the chosen one keeps running", doubt().b(aReplica, followsA).full(), false)
	row("a stop is waived", waiving(safeguard.OnHost(safeguard.PatroniPaused, hostC)), false)
	row("something else is waived", waiving(safeguard.PatroniVersion), true)
	row("no replica can take over", withoutThird(), false)
	row("etcd serves already", newOutage().a("silent").b(aDownReplica, followsA, heldBy("startMember")).serving(), false)
	row("the silent host has a replica", newOutage().a("empty").b(aReplica, followsA).c("silent"), false)
	row("the replicas follow nobody", withoutThird().b(unpromotable, portIsClosed).c(aReplica), false)
}
