package observe

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Observe observes the cluster once. It changes nothing.
func (s *Observer) Observe(ctx context.Context, scope view.Scope) (view.View, error) {
	ctx = etcdclient.ForbidChanges(ctx)
	v := view.WithCaller(view.View{Taken: s.Now()}, s.Caller)
	*view.ExtrasOf(&v) = view.Extras{
		WaivedSafeguards:  s.run.Waived,
		Recovering:        s.run.Recovers,
		Restoring:         s.run.Restores,
		ReadsPostgresData: s.run.ReadsPostgresData,
		BadDonors:         s.run.FailedDonors,
		Survey:            s.survey.Load(),
		DisabledRules:     s.rulesOff,
	}
	if err := s.readInventory(ctx, &v, scope); err != nil {
		return view.View{}, err
	}
	last := s.LastObservation()
	view.ExtrasOf(&v).LockCheck = s.beginLockCheck()
	s.readAdminState(ctx, &v, scope)

	view.ExtrasOf(&v).Installations = view.ExtrasOf(&last).Installations
	view.ExtrasOf(&v).ResolvedAddresses = view.ExtrasOf(&last).ResolvedAddresses
	if view.InventoryExtrasOf(&v.Inventory).LoadedInventory == view.InventoryExtrasOf(&last.Inventory).LoadedInventory && view.HasSubjects(last, scope.Subjects) {
		v.Wanted = last.Wanted
	} else {
		expected := v
		expected.Hosts, expected.Members, expected.Looks = last.Hosts, last.Members, last.Looks
		expected = view.WithInstallations(expected, member.AsFound)
		v.Wanted = expected.Wanted
		view.ExtrasOf(&v).Installations = view.ExtrasOf(&expected).Installations
	}

	hosts := hostsToObserve(v, scope, last)
	var wg sync.WaitGroup
	v.Hosts = make([]view.HostView, len(hosts))
	view.ExtrasOf(&v).HostIndex = make(map[string]int, len(hosts))
	var asked []int
	for i, h := range hosts {
		old, ok := last.Host(h.Name)
		if !ok {
			old = view.HostView{Name: h.Name, Problem: "not inspected"}
		}
		v.Hosts[i], view.ExtrasOf(&v).HostIndex[h.Name] = old, i
		if scopeIncludes(scope, h.Name, isOnlyClient(v, h.Name, scope, last)) {
			asked = append(asked, i)
		}
	}
	// Hosts and members are asked concurrently, so both sides work on copies: v has the hosts
	// as they were last seen until all of them have answered.
	wanted, looked := v, slices.Clone(v.Hosts)
	wg.Go(func() {
		s.forEachHost(ctx, len(asked), func(i int) {
			looked[asked[i]] = s.observeHost(ctx, wanted, hosts[asked[i]], scope)
		}, func(i int) {
			looked[asked[i]] = view.HostView{Name: hosts[asked[i]].Name, Problem: ctx.Err().Error()}
		})
	})
	if scope.Still && !last.Taken.IsZero() {
		v.Looks, v.Members, v.Linear, v.Before, v.Lags = last.Looks, last.Members, last.Linear, last.Before, last.Lags
		view.ExtrasOf(&v).MembersQueriedAt = view.ExtrasOf(&last).MembersQueriedAt
		view.ExtrasOf(&v).ObservedAuth = view.ExtrasOf(&last).ObservedAuth
		view.ExtrasOf(&v).FirstView = view.ExtrasOf(&last).FirstView
		wg.Wait()
		v.Hosts = looked
		v = view.WithInstallations(v, member.AsFound)
		s.readDefaultClusters(ctx, &v)
		s.readPatroniPages(ctx, &v, scope, last)
		s.readRecovery(ctx, &v, scope, last)
		s.observeCerts(ctx, &v, scope, last)
		s.probeConnections(ctx, &v, scope)
		s.storeView(&v)
		return s.reobserveIfNeeded(ctx, v, scope)
	}
	endpoints := s.memberTargets(v, hosts, last)
	leader, stop := s.queryLastLeader(ctx, last, scope)
	defer stop()
	view.ExtrasOf(&v).MembersQueriedAt = v.Taken
	v.Looks = s.queryMembers(ctx, endpoints, scope)
	v.Looks = view.WithoutDefaultClusters(v)
	// Query the members that are not in the inventory.
	var more []memberTarget
	for _, l := range v.Looks {
		for _, m := range l.Members {
			for _, u := range view.ReachableClientURLs(v, m) {
				t := memberTarget{endpoint: u}
				if !slices.ContainsFunc(endpoints, t.equal) && !slices.ContainsFunc(more, t.equal) {
					more = append(more, t)
				}
			}
		}
	}
	v.Looks = append(v.Looks, s.queryMembers(ctx, more, scope)...)
	evidence := v
	if view.ChoiceNeedsHosts(v) {
		wg.Wait()
		evidence = withUnderstoodHosts(v, looked)
	}
	v.Looks = view.ChooseCluster(evidence, last)
	if s.Now().Sub(v.Taken) > ProgressGap { // a member was slow, and the quorum may have been lost since
		leader = leaderAnswers{}
	}
	if last.Taken.IsZero() {
		var stopFirst func()
		leader, stopFirst = s.queryFirstLeader(ctx, v, scope)
		defer stopFirst()
	}
	v.Members, v.Linear = s.readMemberList(ctx, v, scope, leader)
	view.ExtrasOf(&v).ObservedAuth = s.observeAuthMode(ctx, v, last, scope, leader)
	s.queryDetails(ctx, &v, scope)
	for i := range v.Looks { // Stored is too expensive to read twice, and changes only with the membership
		if j := slices.IndexFunc(last.Looks, func(o view.Look) bool { return o.Stored != nil && o.MemberID == v.Looks[i].MemberID }); j >= 0 && v.Looks[i].Stored == nil {
			v.Looks[i].Stored = last.Looks[j].Stored
		}
	}
	for i, l := range v.Looks {
		if l.Host == "" && l.Answers() {
			v.Looks[i].Host = hostOfAnswer(v, l)
		}
	}
	wg.Wait()
	v.Hosts = looked
	if err := ctx.Err(); err != nil {
		return view.View{}, err
	}
	view.ExtrasOf(&v).ResolvedAddresses = s.memberAddresses(ctx, v)
	v = view.WithInstallations(v, member.AsFound)
	if s.adoptPassword(ctx, &v, scope) {
		return s.Observe(ctx, scope)
	}
	s.readDefaultClusters(ctx, &v)
	s.readPatroniPages(ctx, &v, scope, last)
	s.readRecovery(ctx, &v, scope, last)
	s.observeCerts(ctx, &v, scope, last)
	s.probeConnections(ctx, &v, scope)
	s.probeLogins(ctx, v, last, scope)
	v.Admin.Connections = s.localAddrs() // includes the connections of this observation
	before, first := s.earlierViews(v)
	v.Before = before
	view.ExtrasOf(&v).FirstView = first
	v.Lags = s.sampleLags(v)
	s.storeView(&v)
	return s.reobserveIfNeeded(ctx, v, scope)
}

// storeView stores v as the last observation. It first merges in the newer host data of concurrent
// observations.
func (s *Observer) storeView(v *view.View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	merged := false
	for i, h := range v.Hosts {
		if o, ok := s.lastView.Host(h.Name); ok && view.LastObserved(o).After(view.LastObserved(h)) {
			v.Hosts[i], merged = o, true
		}
	}
	if merged {
		*v = view.WithInstallations(*v, member.AsFound)
	}
	view.RememberSetAside(v, s.lastView)
	s.lastView = *v
}

// LastObservation returns the last observation.
func (s *Observer) LastObservation() view.View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastView
}

// sampleLags records each learner's lag behind the leader, one sample per observation. The
// samples of a learner that does not respond are discarded.
func (s *Observer) sampleLags(v view.View) map[uint64][]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	leader, ok := v.Leader()
	kept := map[uint64][]uint64{}
	for _, m := range v.Learners() {
		l := v.LookOf(m.ID)
		if !ok || !v.Alive(m) {
			continue
		}
		var lag uint64
		if head := v.LookOf(leader.ID).Index; head > l.Applied {
			lag = head - l.Applied
		}
		all := append(slices.Clone(s.learnerLags[m.ID]), lag)
		kept[m.ID] = all[max(0, len(all)-guard.LagSamples):]
	}
	s.learnerLags = kept
	return kept
}

// ProgressGap is the minimum interval between two observations that distinguishes progress from a
// stall.
const ProgressGap = time.Second

// earlierViews returns the observation to compare v with, which is the newest one that is at least a
// second older, and stores v for later calls. If none is that old, it returns the first
// observation instead.
func (s *Observer) earlierViews(v view.View) (found, first *view.View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.recentViews {
		if v.Taken.Sub(s.recentViews[i].Taken) < ProgressGap {
			break
		}
		found = &s.recentViews[i]
	}
	if found == nil && len(s.recentViews) > 0 {
		first = &s.recentViews[0]
	}
	young := slices.IndexFunc(s.recentViews, func(o view.View) bool { return v.Taken.Sub(o.Taken) < ProgressGap })
	if young < 0 {
		young = len(s.recentViews)
	}
	s.recentViews = append(slices.Clone(s.recentViews[max(0, young-1):]), v)
	return found, first
}

// askedWrongPaths reports whether a host was inspected for another installation than it turned out
// to have.
func askedWrongPaths(v view.View, h view.HostView) bool {
	if view.HostExtrasOf(&h).FoundInstallation == nil || !h.Reachable() {
		return false
	}
	in, paths := view.InstallationOn(v, h.Name), view.HostExtrasOf(&h).FoundInstallation.NeededPaths
	return view.HostExtrasOf(&h).FoundInstallation.Assumed != placementOf(in) || !member.AsksNothing(member.Extend(&paths, installationQuestion(in)))
}

// withUnderstoodHosts returns v with those of the hosts that were inspected in the right places. The others
// would seem to have no etcd.
func withUnderstoodHosts(v view.View, hosts []view.HostView) view.View {
	v.Hosts = hosts
	v = view.WithInstallations(v, member.AsFound)
	v.Hosts = slices.DeleteFunc(slices.Clone(hosts), func(h view.HostView) bool { return askedWrongPaths(v, h) })
	return v
}

// reobserveIfNeeded repeats an observation that has looked in the wrong places. That happens once in
// a run, unless the layout is the one that the inventory describes.
func (s *Observer) reobserveIfNeeded(ctx context.Context, v view.View, scope view.Scope) (view.View, error) {
	const most = 3
	again := false
	for _, h := range v.Hosts {
		if askedWrongPaths(v, h) {
			again, scope.Also = true, append(slices.Clip(scope.Also), h.Name)
		}
	}
	view.ScopeExtrasOf(&scope).RepeatCount = view.ScopeExtrasOf(&scope).RepeatCount + 1
	if !again || view.ScopeExtrasOf(&scope).RepeatCount > most || ctx.Err() != nil {
		v = s.ProbeClients(ctx, v, scope)
		return v, ctx.Err()
	}
	scope.Still, scope.Ports = false, true
	return s.Observe(ctx, scope)
}
