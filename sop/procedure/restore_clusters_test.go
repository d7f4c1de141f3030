package procedure_test

import (
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestOnlyDataThatWasReadIsUntouched(t *testing.T) {
	const A, B, C = viewtest.A, viewtest.B, viewtest.C
	written := func(ago time.Duration) func(*viewtest.Node) {
		return func(n *viewtest.Node) { n.Dir.Changed = viewtest.Now().Add(-ago) }
	}
	idle := func() *viewtest.Site { return viewtest.New().With(written(2*time.Hour), A, B, C).Stop(A, C) }
	wiped := func(n *viewtest.Node) { n.Dir = host.Dir{Exists: true} }
	diskFails := func(n *viewtest.Node) { n.Dir = host.Dir{Exists: true, Problem: "input/output error"} }
	refusesLogin := viewtest.OnHost(B, func(h *view.HostView) { h.LacksSudo = true })

	row := viewtest.Rows(t, func(v view.View) bool { return backup.UntouchedSince(v, viewtest.Now().Add(-time.Hour)) })
	row("no member has written", idle().Stop(B), true)
	row("one has", idle().Stop(B).With(written(time.Minute), B), false)
	row("one is wiped", idle().Stop(B).With(wiped, B), true)
	row("all are wiped", idle().Stop(B).With(wiped, A, B, C), false)
	row("one host is lost", idle().Lose(B), true)
	row("a member answers on a host without SSH", idle().CutSSH(B), false)
	row("a host is up, and refuses sudo", idle().Lose(B).Edit(refusesLogin), false)
	row("only root can read a directory", idle().Stop(B).NeedRoot(B), false)
	row("a directory cannot be read", idle().Stop(B).With(diskFails, B), false)
	row("a host was not inspected", idle().Stop(B).NotInspected(B), false)
}
