package view_test

import (
	"testing"

	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestSeparateClusters(t *testing.T) {
	row := Rows(t, func(v view.View) (hosts []string) {
		for _, c := range view.SeparateClusters(v) {
			hosts = append(hosts, c.Hosts...)
		}
		return hosts
	})
	otherClusterOn := func(hosts ...string) *Site {
		var members []view.Member
		for _, name := range hosts {
			members = append(members, view.Member{ID: 0xf0 + IDOf(name), PeerURLs: []string{PeerURL(name)}})
		}
		return Voters(5).Unlist(D, E).Foreign(D, E).Edit(Reports(func(l *view.Look) { l.Members = members }, D, E))
	}
	row("one cluster", New(), nil)
	row("two hosts of the group form their own", otherClusterOn(D, E), []string{D, E})
	row("a host has started alone, and has no client", otherClusterOn(D), nil)
	row("the other cluster lists one of our hosts, as after a split", otherClusterOn(C, D, E), nil)
	row("a restore is replacing it",
		otherClusterOn(D, E).Restoring(func(r *view.Restoring) { r.Former = []uint64{OtherClusterID} }), nil)
}
