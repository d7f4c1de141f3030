package suite

import (
	"time"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig/layout"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
)

// A patroniMode decides what an outage of etcd does to the primary.
type patroniMode string

const (
	withFailsafe    patroniMode = "failsafe"
	withoutFailsafe patroniMode = "no-failsafe"
	paused          patroniMode = "paused" // and without failsafe mode
)

// postgresScenarios lose etcd and bring it back under real Patroni and SQL load. Each moves the
// primary before that, and ends with a switchover that the VIP has to follow.
func postgresScenarios() (all []Scenario) {
	const (
		restore   = "restore DIR/s.db -confirm=CONSENT"
		rebuild   = "createCluster -clean=true -confirm=CONSENT"
		survivors = "snapshot DIR/s.db -survivors -reason=scenario -waive=survivors:" + firstHost + ",survivors:" + secondHost
		// outage is long enough for Patroni to give up on etcd: loop_wait and two retry_timeouts.
		outage = 8 * time.Second
	)
	lose := func(roles ...fault.Role) (strikes []Strike) {
		for _, r := range roles {
			strikes = append(strikes, lasts(At{}, fault.Crash(r)))
		}
		for _, r := range roles {
			strikes = append(strikes, from(fault.LoseData(r)))
		}
		return append(strikes, from(fault.Rest(outage)))
	}
	add := func(name string, mode patroniMode, sc Scenario) *scenario.Extras {
		sc.Name, sc.Suites, sc.Tier = "postgres-"+name+"-"+string(mode), []string{"postgres"}, Nightly
		sc.Quiet = true // etcd's own clients would lose writes; the SQL load runs nevertheless
		sc.Start.Postgres = &postgres.Settings{TTL: 20, LoopWait: 2, RetryTimeout: 3, FailsafeMode: mode == withFailsafe}
		all = append(all, sc)
		extras := scenario.ExtrasOf(&all[len(all)-1])
		extras.Postgres = scenario.PostgresSteps{SwitchOverBefore: true, Pause: mode == paused, SwitchOverAfter: true}
		if extras.PostgresLimits = (rules.PostgresLimits{MaxGap: 2 * time.Second}); mode == withoutFailsafe {
			extras.PostgresLimits = rules.PostgresLimits{Demotions: 1} // and no failover: the same instance is the primary afterwards
		}
		return extras
	}
	fromSnapshot := Scenario{Start: Start{Before: []string{"snapshot DIR/s.db"}}, Strikes: lose(firstHost, secondHost, thirdHost),
		Procedure: restore, Ending: Ending{Says: "Safe to walk away"}}
	empty := Scenario{Strikes: lose(firstHost, secondHost, thirdHost), Procedure: rebuild, Ending: Ending{Says: "Safe to walk away"}}
	for _, mode := range []patroniMode{withFailsafe, withoutFailsafe, paused} {
		add("restore", mode, fromSnapshot)
		add("rebuild", mode, empty)
		add("survivors", mode, Scenario{Strikes: lose(firstHost, secondHost), Procedure: "stopMember " + thirdHost, Ending: followedBy(completes(), survivors, restore)})
	}
	// The snapshot's "sync" key names the old primary, and an empty cluster has no such key.
	for _, mode := range []patroniMode{withFailsafe, withoutFailsafe} {
		add("restore-synchronous", mode, fromSnapshot).Postgres.Synchronous = true
		add("rebuild-synchronous", mode, empty).Postgres.Synchronous = true
	}
	// Debian 13 has Patroni 4.0.
	add("restore-patroni-4.0", withFailsafe, fromSnapshot)
	all[len(all)-1].Start.Postgres.Version = "4.0"
	// Patroni uses only the gateway. The change has to be undone on the first member.
	lockOut := add("lock-out", withFailsafe, Scenario{Procedure: "reloadConfig -settings -restart -soak=0s", Ending: Ending{Statuses: []int{1}, Says: "clients-accepted"}})
	lockOut.Postgres.SwitchOverBefore, lockOut.Postgres.Var = false, "etcd_extra_config: {enable-grpc-gateway: false}"
	// Without failsafe mode, any gap in Patroni's access to etcd shows as a demotion.
	ports := add("ports", withoutFailsafe, Scenario{Procedure: "reloadConfig -settings -restart -soak=0s", Ending: Ending{Says: "Safe to walk away"}})
	ports.Postgres.SwitchOverBefore, ports.Postgres.Var = false, "etcd_port: 2179\netcd_peer_port: 2180"
	ports.PostgresLimits = rules.PostgresLimits{MaxGap: 2 * time.Second}
	// Patroni and vip-manager begin without a login. The VIP is down while its vip-manager restarts.
	auth := add("enable-auth", withoutFailsafe, Scenario{Start: Start{Users: true}, Procedure: "enableAuth",
		Ending: Ending{Says: "Safe to walk away"}, Inspections: []Inspection{judge.AuthEnabled()}})
	auth.Postgres.SwitchOverBefore, auth.Postgres.WithoutLogin = false, true
	auth.PostgresLimits = rules.PostgresLimits{MaxGap: 2 * time.Second}
	for _, l := range layout.All() {
		if l.HasDatabase() {
			all = append(all, everydayProcedures(l))
		}
	}
	return all
}

// everydayProcedures changes the members on hosts that also run Patroni. The first host has the primary.
// Without failsafe mode, a gap in its access to etcd restarts it.
func everydayProcedures(l layout.Layout) Scenario {
	sc := Scenario{
		Name: "layout-" + l.Name + "-patroni", Suites: []string{"postgres"}, Tier: Nightly,
		Start:       Start{Layout: l.Name, Spares: 1, Postgres: &postgres.Settings{TTL: 22, LoopWait: 2, RetryTimeout: 10}},
		Procedure:   addSpare,
		Quiet:       true, // only the SQL load runs; the suite layouts has these procedures under etcd's
		Ending:      followedBy(completes(), "restart", "removeMember "+firstHost, "status -check"),
		Inspections: []Inspection{judge.NewInspection("like-siblings", judge.LikeSiblings)},
	}
	extras := scenario.ExtrasOf(&sc)
	extras.PostgresLimits.NoRestart = true
	extras.Postgres.SwitchOverAfter = l.HasVIP()
	return sc
}
