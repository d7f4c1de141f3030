package plan

import "slices"

// AwaitBefore makes a run wait longer for some silent hosts before it begins, because the plan gives up their data.
func AwaitBefore(p *Plan, hosts ...string) { p.awaitedHosts = slices.Concat(p.awaitedHosts, hosts) }

// AwaitedHostsOf returns the hosts that AwaitBefore has added.
func AwaitedHostsOf(p Plan) []string { return p.awaitedHosts }

// An AwaitedPrimary is a silent last primary, for which a step waits while a leader key or a pause prevents a failover.
type AwaitedPrimary struct {
	Host string
	// TooLate holds once the wait could no longer save a row.
	TooLate Condition
	// Pause is run if that host answers. The next plan then compares its WAL with that of the replicas.
	Pause Step
}
