package runbook

import (
	"errors"
	"testing"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestEachClusterOnAHostNeedsItsOwnReplica(t *testing.T) {
	const host, other = viewtest.A, viewtest.B
	inSecondCluster := func(on string) func(*viewtest.Patroni) {
		return func(p *viewtest.Patroni) {
			p.Scope = "crm"
			p.Path = "/etc/patroni/crm.yml"
			p.Unit = "patroni@crm.service"
			p.Listen = on + ":8009"
		}
	}
	sendingTo := func(name string) func(*viewtest.Patroni) {
		return viewtest.Answering("primary", "running", `,"replication":[{"application_name":"`+name+`","state":"streaming"}]`)
	}
	twoPrimaries := func() *viewtest.Site { // the replicas of both have the same name
		return viewtest.New().Patroni("pg1", host, sendingTo("pg2")).Patroni("pg2", other).
			Patroni("pg1", host, inSecondCluster(host), sendingTo("pg2"))
	}
	withReplica := func(state, more string) *viewtest.Site {
		return twoPrimaries().Patroni("pg2", other, inSecondCluster(other), viewtest.Answering("replica", state, more))
	}
	row := viewtest.ErrorRows(t, func(v view.View) (err error) {
		for _, cluster := range clustersOn(v, host) {
			err = errors.Join(err, cluster.obstacle(dcs.Failover{}), cluster.checkReplicas(0))
		}
		return err
	})
	row("both have a replica", withReplica("running", ""), "")
	row("only the first has one", twoPrimaries(), "the primary of crm cannot be moved")
	row("that of the second is starting", withReplica("starting", ""), "the primary of crm cannot be moved")
	row("it has the priority 0", withReplica("running", `,"tags":{"failover_priority":0}`), "failover_priority 0")
}
