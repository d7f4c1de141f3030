package judge

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// explainHosts says why etcd does not serve on the hosts of a script, whether or not the inventory lists
// them. It returns the diagnoses of status that still add something.
func (ev *Evidence) explainHosts(ctx context.Context, found []report.Diagnosis) []report.Diagnosis {
	if len(ev.Quorum.Scripts) == 0 {
		return found
	}
	hosts := ev.readHostEnds(ctx)
	if slices.ContainsFunc(hosts, rules.HostEnd.NeverJoined) {
		found = slices.DeleteFunc(found, func(d report.Diagnosis) bool { return d.ID == "member-unstarted" })
	}
	found = slices.DeleteFunc(found, ev.precedesFailedScript)
	explained := rules.ExplainHosts(hosts, found, ev.Quorum.Scripts[0].Began)
	for _, at := range explained.Moments {
		ev.noteMoment(result.LogsCheck, at)
	}
	for _, cause := range wording.FoldHosts(explained.Causes) {
		ev.blameCause(result.LogsCheck, cause)
	}
	result.AddCircumstances(ev.Summary, wording.FoldHosts(explained.Undone))
	return found
}

// precedesFailedScript reports whether a diagnosis only describes the scenario's own disaster, and the
// script has an error that says why it has not repaired that.
func (ev *Evidence) precedesFailedScript(d report.Diagnosis) bool {
	if ev.Disaster == nil || d.ID != "member-wiped" || !slices.Contains(ev.Disaster.Destroyed, d.Host) {
		return false
	}
	return slices.ContainsFunc(ev.Summary.Blamed, func(f result.Finding) bool {
		return f.Checker == "" && f.Verdict == result.Violation
	})
}

// HasFailedStart reports whether the logs say why an etcd does not start or join. More time would not have
// helped a script that waits for it.
func (ev *Evidence) HasFailedStart(ctx context.Context) bool {
	return len(rules.ExplainHosts(ev.readHostEnds(ctx), nil, ev.Quorum.Scripts[0].Began).Causes) > 0
}

// readHostEnds reads every host of the lab.
func (ev *Evidence) readHostEnds(ctx context.Context) []rules.HostEnd {
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return nil
	}
	ctx, stop := ev.Meter.WithTimeout(ctx, time.Minute)
	defer stop()
	list := ev.listWithJoins(ctx, dial)
	ends := make([]rules.HostEnd, len(ev.Rig.Backend.Hosts()))
	var reading sync.WaitGroup
	for i, name := range ev.Rig.Backend.Hosts() {
		reading.Go(func() { ends[i] = ev.readHostEnd(ctx, dial, name, list) })
	}
	reading.Wait()
	return ends
}

func (ev *Evidence) readHostEnd(ctx context.Context, dial workload.Dial, name string, list *clientv3.MemberListResponse) rules.HostEnd {
	h := rules.HostEnd{Name: name, Entry: ev.entryOf(name, list)}
	unit, err := ev.ReadUnit(ctx, name)
	if h.IsDown = err != nil; h.IsDown {
		return h
	}
	h.IsStopped = unit.Active == "inactive"
	var log strings.Builder
	_ = ev.Rig.Backend.Logs(ctx, name, &log) // a part of the log may have the cause
	h.Log = log.String()
	if status, err := ev.Rig.Status(ctx, dial, name); err == nil && list != nil {
		h.Serves = status.Leader != 0 && status.Header.ClusterId == list.Header.ClusterId
	}
	return h
}

// entryOf says what the member list has for a host. The list is nil if no member answers.
func (ev *Evidence) entryOf(name string, list *clientv3.MemberListResponse) rules.ListEntry {
	var member *pb.Member
	if list != nil {
		if i := slices.IndexFunc(list.Members, func(m *pb.Member) bool { return ev.hostOrPeer(m) == name }); i >= 0 {
			member = list.Members[i]
		}
	}
	switch {
	case member != nil && member.Name == "":
		return rules.AddedEntry
	case member != nil && member.IsLearner:
		return rules.LearnerEntry
	case member != nil, list == nil && slices.Contains(ev.Members, name):
		return rules.VoterEntry
	case slices.Contains(ev.FormerMembers, name):
		return rules.RemovedEntry
	}
	return rules.NoEntry
}

// listWithJoins returns a member list without needing a quorum, or nil. It prefers one with a member that
// has not joined, because that member may answer with a list of its own.
func (ev *Evidence) listWithJoins(ctx context.Context, dial workload.Dial) (best *clientv3.MemberListResponse) {
	for _, name := range ev.Members {
		list, err := ev.localMemberList(ctx, dial, name)
		if err != nil {
			continue
		}
		if best == nil || slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return m.Name == "" }) {
			best = list
		}
	}
	return best
}

func (ev *Evidence) localMemberList(ctx context.Context, dial workload.Dial, name string) (*clientv3.MemberListResponse, error) {
	ctx, stop := ev.Meter.WithTimeout(ctx, 2*time.Second)
	defer stop()
	url, err := ev.Rig.ClientURL(name)
	if err != nil {
		return nil, err
	}
	etcd, err := dial(ctx, url)
	if err != nil {
		return nil, err
	}
	defer etcd.Close()
	return etcd.MemberList(ctx, clientv3.WithSerializable())
}
