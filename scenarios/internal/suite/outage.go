package suite

import (
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
)

const stopCluster = "stopCluster -confirm=CLUSTERID"

// outageScenarios stop the whole cluster on purpose, and start it again.
func outageScenarios() []Scenario {
	etcdOnly := Scenario{
		Name: "planned-outage", Suites: []string{"recovery"}, Tier: Nightly, Quiet: true,
		Strikes: []Strike{
			from(fault.Write(10)), at(afterwards(), fault.PowerOff(firstHost)), at(afterwards(), fault.PowerOff(secondHost)),
		},
		Procedure:   stopCluster,
		Ending:      followedBy(completes(), elsewhere+"startCluster"),
		Inspections: []Inspection{judge.KeepsKeys(10)},
	}
	return []Scenario{etcdOnly, siteOutage()}
}

// siteOutage cuts the power of every host while both primaries take writes. The replicas go first, so they lack rows.
func siteOutage() Scenario {
	sc := Scenario{
		Name: "postgres-planned-outage", Suites: []string{"postgres"}, Tier: Nightly,
		Quiet:     true, // that is etcd's own load; the SQL load runs nevertheless
		Start:     Start{Postgres: &postgres.Settings{TTL: 20, LoopWait: 2, RetryTimeout: 3}},
		Procedure: stopCluster,
		Ending:    followedBy(completes(), "startCluster"),
	}
	scenario.AddSynchronousCluster(&sc.Start)
	for _, h := range []fault.Role{
		"10.10.10.22", "10.10.10.23", "10.10.10.32", firstHost, secondHost, thirdHost, "10.10.10.21", "10.10.10.31",
	} {
		sc.Strikes = append(sc.Strikes, at(afterwards(), fault.PowerOff(h)))
	}
	extras := scenario.ExtrasOf(&sc)
	extras.Postgres.SwitchOverAfter = true
	extras.PostgresLimits = rules.PostgresLimits{Demotions: 1} // the restart of the primary, and no failover
	return sc
}
