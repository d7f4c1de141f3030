package step

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// SkippingClients lets a call go on without the hosts that cannot be reached. Their files
// are recorded as pending updates.
func SkippingClients(v view.View, a advice.Command, subject string) advice.Command {
	away := slices.DeleteFunc(plan.EndpointListHosts(v), func(h string) bool {
		hv, observed := v.Host(h)
		return h == subject || observed && hv.Reachable()
	})
	return a.WithWaivers("status", advice.WaiversPerHost(safeguard.ReferencesReachable, away)...)
}

// ReloadAdvice returns the reloadConfig command, with a waiver for the hosts that cannot be reached.
func ReloadAdvice(v view.View) []advice.Command {
	return []advice.Command{SkippingClients(v, advice.Run(advice.TargetReloadConfig), "")}
}
