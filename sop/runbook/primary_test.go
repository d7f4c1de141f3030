package runbook

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestNoPrimaryOn(t *testing.T) {
	const host = viewtest.A
	answering := func(role, state string) *viewtest.Site {
		return viewtest.New().Patroni("pg1", host, viewtest.Answering(role, state, ""))
	}
	row := viewtest.Rows(t, func(v view.View) bool { return NoPrimaryOn(host).inView(v, host) == nil })
	row("the host has no PostgreSQL", viewtest.New(), true)
	row("it has a replica", answering("replica", "running"), true)
	row("it has a primary", answering("primary", "running"), false)
	row("it has a standby leader, which accepts no writes", answering("standby_leader", "running"), false)
	row("its Patroni reports an unknown state", answering("replica", "unheard-of"), false)
	row("the host cannot be inspected", answering("replica", "running").CutSSH(host), false)
}
