package view

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
)

// InstanceState says what a PostgreSQL instance is doing.
func (v View) InstanceState(h HostView, i clients.PatroniInstance) activity.State {
	if !h.Reachable() {
		return activity.State{Activity: activity.Unknown, Evidence: "its host was not inspected"}
	}
	return activity.Classify(InstanceSources(v, h, i))
}

// PostgresStateOn is InstanceState for the instance that etcdrill manages on a host.
func (v View) PostgresStateOn(name string) activity.State {
	h := v.HostOrZero(name)
	return v.InstanceState(h, h.ManagedPatroni())
}

// InstanceSources collects what an observation has read about an instance.
func InstanceSources(v View, h HostView, i clients.PatroniInstance) activity.Sources {
	s := activity.Sources{
		PatroniRuns: h.RunsClient(i.Client),
		Clock:       h.Facts.Clock,
		Processes:   h.PostgresProcesses[i.Path],
	}
	s.Report, _ = InstanceStatus(v, h, i) // it is zero without an answer
	keys := PatroniKeysOf(v, i.Prefix)
	if s.Report.Runs() && (s.Report.Leads() || keys.Leader() != i.Name) { // the member key adds nothing then
		return s
	}
	if key, err := keys.Member(i.Name); err == nil && isWrittenBy(key, h, i) {
		s.Key = key
		s.HoldsLeaderKey = keys.Leader() == i.Name
	}
	return s
}

// isWrittenBy does not go by the name alone: a cloned host, or a cluster on another etcd, can have the same one.
func isWrittenBy(key dcs.MemberKey, h HostView, i clients.PatroniInstance) bool {
	own := append([]string{h.Name, HostOfURL(i.REST.Connect), HostOfURL(i.REST.Listen)}, h.Facts.Addrs...)
	return key.Address() != "" && slices.Contains(own, key.Address())
}
