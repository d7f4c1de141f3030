package step_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestPrimaryOnASharedHost(t *testing.T) {
	const replicaHost, sharedHost = viewtest.B, viewtest.C
	row := viewtest.Rows(t, func(v view.View) bool {
		return slices.ContainsFunc(step.PostgresProblems(v), func(p step.PostgresProblem) bool {
			return p.Cluster == viewtest.Scope && strings.Contains(p.Text, "does not run as the primary")
		})
	})
	listsLeader := func(v *view.View) {
		const page = `{"members":[{"name":"pg2","role":"leader","host":"` + sharedHost + `"}]}`
		h := &v.Hosts[slices.IndexFunc(v.Hosts, func(h view.HostView) bool { return h.Name == replicaHost })]
		h.Facts.HTTP[v.PatroniRESTURL(*h, "cluster")] = host.Reply{Status: 200, Body: []byte(page)}
		h.PatroniClusterReadAt = h.Taken
	}
	withRoles := func(ofOtherCluster, ofKeyHolder string) *viewtest.Site {
		other := func(p *viewtest.Patroni) { p.Scope = "other" }
		second := func(p *viewtest.Patroni) {
			p.Path, p.Unit, p.DataDir, p.Listen = "/etc/patroni/2.yml", "patroni2.service", "/pg/2", sharedHost+":8009"
		}
		return viewtest.New().Patroni("pg1", replicaHost).Postgres(viewtest.Scope, replicaHost).
			Patroni("other1", sharedHost, other, viewtest.Answering(ofOtherCluster, "running", "")).
			Patroni("pg2", sharedHost, second, viewtest.Answering(ofKeyHolder, "running", "")).
			Postgres("other", sharedHost).Edit(listsLeader)
	}
	row("a replica of another cluster is beside the primary", withRoles("replica", "primary"), false)
	row("only the other cluster has a primary", withRoles("primary", "replica"), true)
}
