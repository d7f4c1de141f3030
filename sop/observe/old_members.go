package observe

import (
	"context"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// FindOldMembers inspects the hosts that were given up, and the clients' hosts on which an etcd runs or
// starts at boot. v must be an observation of all hosts.
func (s *Observer) FindOldMembers(ctx context.Context, v view.View) (search view.OldMemberSearch) {
	ctx = etcdclient.ForbidChanges(ctx)
	names := hostsToSearch(v)
	installations, answers := make([]*view.Discovery, len(names)), make([]view.Look, len(names))
	var queries sync.WaitGroup
	for i, name := range names {
		if lost, wasLost := view.LostHostNamed(v, name); wasLost { // no other etcd gets our login
			queries.Go(func() {
				answers[i] = s.queryMember(ctx, memberTarget{endpoint: lost.ClientURL, host: name}, view.Scope{AllHosts: true})
			})
		}
	}
	inspect := func(i int) { installations[i], _ = s.discoverOutsideGroup(ctx, v, names[i]) } // nil if it fails
	s.ForEachHost(ctx, len(names), inspect, func(int) {})
	queries.Wait()

	for i, name := range names {
		lost, wasLost := view.LostHostNamed(v, name)
		m, isOld := view.IdentifyOldMember(v, name, installations[i], answers[i])
		switch {
		case isOld:
			search.Found = append(search.Found, m)
		case !wasLost:
		case installations[i] == nil:
			search.Unreachable = append(search.Unreachable, lost)
		case m.Cluster == 0 && view.IsUnidentified(installations[i]):
			search.Unidentified = append(search.Unidentified, lost)
		}
	}
	return search
}

func hostsToSearch(v view.View) (names []string) {
	for _, h := range v.Admin.LostHosts {
		names = append(names, h.Name)
	}
	for _, h := range v.Hosts {
		if member.ShowsUse(h.Facts) {
			names = append(names, h.Name)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !v.MayHaveOldMember(name) })
}

// discoverOutsideGroup reads the installation on a host, without making that host part of later observations.
func (s *Observer) discoverOutsideGroup(ctx context.Context, v view.View, name string) (*view.Discovery, error) {
	spec, err := specOutsideGroup(ctx, v, name)
	if err != nil {
		return nil, err
	}
	h, err := s.HostConn(spec)
	if err != nil {
		return nil, err
	}
	asked := member.UseQuestion()
	member.Extend(&asked, ask.InstallationQuestion(view.InstallationOn(v, name)))
	facts, err := s.askHost(ctx, name, h, asked, s.Deadlines[plan.Inspecting])
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
	defer stop()
	return readNamedFiles(ctx, v, h, spec, false, nil, &facts, &asked)
}

// specOutsideGroup returns a client's entry, or else the one that the host would have as a member.
func specOutsideGroup(ctx context.Context, v view.View, name string) (inventory.Host, error) {
	if _, wasObserved := v.Host(name); wasObserved {
		_, err := view.HostFacts(v, name)
		return v.Spec(name), err
	}
	loaded := v.Inventory.LoadedInventory
	entry, err := resolveNewMember(ctx, loaded, name, loaded.Group.NextSeq())
	return entry.Host, err
}
