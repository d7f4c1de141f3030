package judge

import (
	"context"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// checkOneCluster checks that a script has left no second cluster. After a disaster, the cluster must also
// have as many voters as before, unless the scenario states them.
func (ev *Evidence) checkOneCluster(ctx context.Context) error {
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	found := rules.Clusters{Hosts: ev.servingHosts(ctx, dial), Members: ev.Members}
	if ev.Disaster != nil && !ev.Scope.statesMembers() {
		found.VotersBefore = len(ev.Disaster.Voters)
	}
	ev.isSplit = rules.NoSplit(found) != nil
	return ev.noteOutcome(rules.OneCluster(found))
}

// servingHosts asks the members, and the other hosts on which etcd has a process.
func (ev *Evidence) servingHosts(ctx context.Context, dial workload.Dial) []rules.ServingHost {
	others := slices.DeleteFunc(slices.Clone(ev.Rig.Backend.Hosts()), ev.isMember)
	hosts := slices.Concat(ev.withoutLost(ev.Members), ev.hostsWhere(ctx, others, hasProcess))
	found := make([]rules.ServingHost, len(hosts))
	var asking sync.WaitGroup
	for i, name := range hosts {
		asking.Go(func() { found[i] = ev.askWhatServes(ctx, dial, name) })
	}
	asking.Wait()
	return found
}

func (ev *Evidence) isMember(name string) bool { return slices.Contains(ev.Members, name) }

// askWhatServes waits for a host that is no member, because a fault's end may just have switched it on.
func (ev *Evidence) askWhatServes(ctx context.Context, dial workload.Dial, name string) rules.ServingHost {
	asking, stop := ev.Meter.WithTimeout(ctx, rig.MaxOutage)
	defer stop()
	for {
		status, err := ev.Rig.Status(asking, dial, name)
		switch {
		case err == nil:
			isApart := !ev.isMember(name) && ev.hasQuorumApart(asking, dial, name)
			return rules.ServingHost{Name: name, Cluster: status.Header.ClusterId, IsApart: isApart}
		case ev.isMember(name) || len(ev.hostsWhere(ctx, []string{name}, hasProcess)) == 0:
			return rules.ServingHost{} // cluster-recovers reports a member
		case workload.IsLoginRejected(err):
			return rules.ServingHost{Name: name, RejectsLogin: true}
		case rig.Pause(asking, pollEvery) != nil:
			return rules.ServingHost{Name: name, IsSilent: true}
		}
	}
}

func (ev *Evidence) hasQuorumApart(ctx context.Context, dial workload.Dial, name string) bool {
	url, err := ev.Rig.ClientURL(name)
	if err != nil {
		return false
	}
	list, err := rig.MemberList(ctx, dial, url)
	return err == nil && !slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return ev.isMember(ev.hostOrPeer(m)) })
}
