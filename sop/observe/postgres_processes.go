package observe

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/view"
)

// readPostgresProcesses adds the processes of each instance on a host whose Patroni does not settle what it does.
func (s *Observer) readPostgresProcesses(ctx context.Context, on host.Host, h view.HostView, v view.View) view.HostView {
	h.PostgresProcesses = nil
	isSettled := func(i clients.PatroniInstance) bool {
		report, _ := view.InstanceStatus(v, h, i) // it is zero without an answer
		mayBeOfOther := report.Name != "" && report.Name != i.Name
		hasNothingToRead := i.DataDir == "" && i.MainPID(h.Facts) == 0 && i.Unreadable == nil
		return hasNothingToRead || (!activity.NeedsProcesses(report) && !mayBeOfOther)
	}
	instances := slices.DeleteFunc(h.PatroniInstances(), isSettled)
	if !h.Reachable() || len(instances) == 0 {
		return h
	}
	q := processesQuestion(v, h, instances, false)
	limited, stop := context.WithTimeout(ctx, s.timeoutOf(q))
	defer stop()
	facts, _ := on.Look(limited, q) // the activity may stay unknown then
	return withProcesses(h, instances, facts)
}

// MeasureProgress reads the processes of the instances again whose activity has lasted long, and watches
// whether it makes progress. It also reads those of a promotion that only the keys have shown.
func (s *Observer) MeasureProgress(ctx context.Context, v view.View) view.View {
	var slow []int
	instances := map[int][]clients.PatroniInstance{}
	for n, h := range v.Hosts {
		instances[n] = slices.DeleteFunc(h.PatroniInstances(), func(i clients.PatroniInstance) bool {
			state := v.InstanceState(h, i)
			_, wasRead := h.PostgresProcesses[i.Path]
			isRecent := wasRead && state.Lasted < activity.StallTime
			return !state.EndsByItself() || isRecent
		})
		if len(instances[n]) > 0 {
			slow = append(slow, n)
		}
	}
	hosts := slices.Clone(v.Hosts)
	s.ForEachHost(ctx, len(slow), func(at int) {
		n := slow[at]
		q := processesQuestion(v, hosts[n], instances[n], true)
		facts, _ := s.QueryHost(ctx, v, hosts[n].Name, q) // the earlier result stays then
		hosts[n] = withProcesses(hosts[n], instances[n], facts)
	}, func(int) {})
	v.Hosts = hosts
	return v
}

func processesQuestion(v view.View, h view.HostView, instances []clients.PatroniInstance, measuresProgress bool) (q host.Question) {
	declared, _ := v.Wanted.PostgresOn(h.Name)
	for _, i := range instances {
		instance := activity.Instance{DataDir: i.DataDir, User: i.RunsAs, PatroniPID: i.MainPID(h.Facts)}
		if len(h.PatroniInstances()) == 1 {
			instance.ClusterName = cmp.Or(i.Scope, declared.Cluster)
		}
		q.Trials = append(q.Trials, instance.Trial(measuresProgress))
	}
	return q
}

func withProcesses(h view.HostView, instances []clients.PatroniInstance, answer host.Facts) view.HostView {
	found := map[string]activity.Processes{}
	for n, tried := range answer.Trials {
		found[instances[n].Path] = activity.ParseProcesses(tried)
	}
	h.PostgresProcesses = view.MergeFacts(h.PostgresProcesses, found)
	return h
}
