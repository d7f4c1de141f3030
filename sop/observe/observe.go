package observe

import (
	"context"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An observation is one call of Observe.
type observation struct {
	*Observer
	scope view.Scope
	last  view.View
	v     view.View // the result, so far
}

// Observe observes the cluster once. It changes nothing.
func (s *Observer) Observe(ctx context.Context, scope view.Scope) (view.View, error) {
	ctx = etcdclient.ForbidChanges(ctx)
	o := &observation{Observer: s, scope: scope, v: s.newView()}
	if err := o.readAdminHost(ctx); err != nil {
		return view.View{}, err
	}
	o.expectInstallations()

	hosts := hostsToObserve(o.v, scope, o.last)
	awaitHosts := o.beginInspections(ctx, hosts)
	asksMembers := !o.reuseMembers()
	if asksMembers {
		stop := o.askMembers(ctx, hosts, awaitHosts)
		defer stop()
	}
	o.v.Hosts = awaitHosts()
	if err := ctx.Err(); err != nil {
		return view.View{}, err
	}

	o.deriveInstallations(ctx, asksMembers)
	if asksMembers && o.adoptOtherLogin(ctx) {
		return s.Observe(ctx, scope)
	}
	o.readWhatTheAnswersName(ctx)
	if asksMembers {
		o.completeMembers(ctx)
	}
	s.identifyCallers(ctx, &o.v)
	s.storeView(&o.v)
	return s.reobserveIfNeeded(ctx, o.v, scope)
}

// newView returns a View that has only the state of the run.
func (s *Observer) newView() view.View {
	return view.View{
		Caller:            s.Caller,
		Taken:             s.Now(),
		WaivedSafeguards:  s.run.Waived,
		Recovering:        s.run.Recovers,
		CreatesCluster:    s.run.CreatesCluster,
		Restoring:         s.run.Restores,
		ReadsPostgresData: s.run.ReadsPostgresData,
		OnlyRepairs:       s.run.OnlyRepairs,
		FailedAttempts:    s.run.FailedAttempts,
		FormerPasswords:   s.run.FormerPasswords,
		BadDonors:         s.run.FailedDonors,
		Survey:            s.survey.Load(),
		DisabledRules:     s.rulesOff,
		Focus:             s.focus,
		Derived:           new(view.Derivations),
	}
}

func (o *observation) readAdminHost(ctx context.Context) error {
	if err := o.readInventory(ctx, &o.v, o.scope); err != nil {
		return err
	}
	o.last = o.LastObservation()
	o.v.LockCheck = o.beginLockCheck()
	o.readAdminState(ctx, &o.v, o.scope)
	return nil
}

// adoptOtherLogin reports whether the observation has to be made again, with another password.
func (o *observation) adoptOtherLogin(ctx context.Context) bool {
	return o.adoptPassword(ctx, &o.v, o.scope) || o.adoptWantedPassword(o.v, o.scope) || o.adoptFormerPassword(ctx, &o.v, o.scope)
}

// expectInstallations decides where to look: where the last observation and the inventory put each member.
func (o *observation) expectInstallations() {
	o.v.Installations = o.last.Installations
	o.v.ResolvedAddresses = o.last.ResolvedAddresses
	loaded := o.v.Inventory.LoadedInventory
	isSameInventory := loaded == o.last.Inventory.LoadedInventory
	if isSameInventory && o.last.HasSubjects(o.scope.Subjects) {
		o.v.Wanted = o.last.Wanted
		return
	}
	expected := o.v
	expected.Hosts, expected.Members, expected.Looks = o.last.Hosts, o.last.Members, o.last.Looks
	expected = view.WithInstallations(expected, member.AsFound)
	o.v.Wanted = expected.Wanted
	o.v.Installations = expected.Installations
}

// beginInspections inspects the hosts of the scope in the background. Until the caller takes the result of
// await, the View has the hosts as they were last seen.
func (o *observation) beginInspections(ctx context.Context, hosts []inventory.Host) (await func() []view.HostView) {
	o.reuseHosts(hosts)
	var asked []int
	for i, h := range hosts {
		if scopeIncludes(o.scope, h.Name, ask.IsOnlyClient(o.v, h.Name, o.scope, o.last)) {
			asked = append(asked, i)
		}
	}
	expected := o.v // a copy, because the members' answers change the View meanwhile
	results := slices.Clone(o.v.Hosts)
	inspect := func(i int) {
		results[asked[i]] = o.observeHost(ctx, expected, hosts[asked[i]], o.scope)
	}
	giveUp := func(i int) {
		results[asked[i]] = view.HostView{Name: hosts[asked[i]].Name, Problem: ctx.Err().Error()}
	}
	var inspections sync.WaitGroup
	inspections.Go(func() { o.ForEachHost(ctx, len(asked), inspect, giveUp) })
	return func() []view.HostView {
		inspections.Wait()
		return results
	}
}

// askMembers reads the members' reports and their list. stop ends the requests that were sent ahead.
func (o *observation) askMembers(ctx context.Context, hosts []inventory.Host, awaitHosts func() []view.HostView) (stop func()) {
	targets := o.memberTargets(o.v, hosts, o.last)
	leader, stopLast := o.queryLastLeader(ctx, o.last, o.scope)
	o.collectReports(ctx, targets)
	o.chooseCluster(awaitHosts)

	stopFirst := func() {}
	switch {
	case o.last.Taken.IsZero():
		leader, stopFirst = o.queryFirstLeader(ctx, o.v, o.scope)
	case o.Now().Sub(o.v.Taken) > ProgressGap: // a member was slow, and the quorum may have been lost since
		leader = leaderAnswers{}
	}
	o.v.Members, o.v.Linear = o.readMemberList(ctx, o.v, o.scope, leader)
	o.v.ObservedAuth = o.observeAuthMode(ctx, o.v, o.last, o.scope, leader)
	o.queryDetails(ctx, &o.v, o.scope)
	o.reuseStoredMembers()
	o.nameHostsOfAnswers()
	return func() {
		stopFirst()
		stopLast()
	}
}

// collectReports asks some endpoints, and then the further ones in their member lists.
func (o *observation) collectReports(ctx context.Context, targets []memberTarget) {
	o.v.MembersQueriedAt = o.v.Taken
	o.v.Looks = o.queryMembers(ctx, targets, o.scope)
	o.v.Looks = view.WithoutDefaultClusters(o.v)
	o.v.Looks = append(o.v.Looks, o.queryMembers(ctx, unaskedMembers(o.v, targets), o.scope)...)
}

func unaskedMembers(v view.View, asked []memberTarget) (more []memberTarget) {
	for _, l := range v.Looks {
		for _, m := range l.Members {
			for _, url := range view.ReachableClientURLs(v, m) {
				t := memberTarget{endpoint: url}
				if !slices.ContainsFunc(asked, t.equal) && !slices.ContainsFunc(more, t.equal) {
					more = append(more, t)
				}
			}
		}
	}
	return more
}

// chooseCluster marks the reports of other clusters. It waits for the hosts only if they decide.
func (o *observation) chooseCluster(awaitHosts func() []view.HostView) {
	evidence := o.v
	if o.v.ChoiceNeedsHosts() {
		evidence = withUnderstoodHosts(o.v, awaitHosts())
	}
	o.v.Looks = view.ChooseCluster(evidence, o.last)
}

func (o *observation) nameHostsOfAnswers() {
	for i, l := range o.v.Looks {
		if l.Host == "" && l.Answers() {
			o.v.Looks[i].Host = hostOfAnswer(o.v, l)
		}
	}
}

// deriveInstallations replaces the expected installations by those that the answers show.
func (o *observation) deriveInstallations(ctx context.Context, hasNewList bool) {
	if hasNewList {
		o.v.ResolvedAddresses = o.memberAddresses(ctx, o.v)
	}
	o.v = view.WithInstallations(o.v, member.AsFound)
}

// readWhatTheAnswersName adds the facts that can be asked for only after both hosts and members have answered.
func (o *observation) readWhatTheAnswersName(ctx context.Context) {
	o.readDefaultClusters(ctx, &o.v)
	o.readPatroniPages(ctx, &o.v, o.scope, o.last)
	o.readRecovery(ctx, &o.v, o.scope, o.last)
	o.observeCerts(ctx, &o.v, o.scope, o.last)
	o.probeConnections(ctx, &o.v, o.scope)
	o.traceRoutes(ctx, &o.v, o.scope, o.last)
}

// completeMembers tries the clients' logins, and relates the members' new answers to their earlier ones.
func (o *observation) completeMembers(ctx context.Context) {
	o.probeLogins(ctx, o.v, o.last, o.scope)
	o.testWantedPasswords(ctx, o.v, o.scope)
	o.v.Admin.Connections = o.localAddrs() // includes the connections of this observation
	o.v.Before, o.v.FirstView = o.earlierViews(o.v)
	o.v.Lags = o.sampleLags(o.v)
}

// askedWrongPaths reports whether a host was inspected for another installation than it turned out
// to have.
func askedWrongPaths(v view.View, h view.HostView) bool {
	found := h.FoundInstallation
	if found == nil || !h.Reachable() {
		return false
	}
	in := view.InstallationOn(v, h.Name)
	return found.Assumed != ask.PlacementOf(in) || !covers(found.NeededPaths, ask.InstallationQuestion(in))
}

// hasUnaskedAddress reports whether a member is silent at its name, and the hosts have given that name an address since.
func hasUnaskedAddress(v view.View) bool {
	isUnasked := func(url string) bool {
		return !slices.ContainsFunc(v.Looks, func(l view.Look) bool { return l.Endpoint == url })
	}
	return slices.ContainsFunc(v.Members, func(m view.Member) bool {
		return !v.Alive(m) && slices.ContainsFunc(view.ClientURLsByAddress(v, m), isUnasked)
	})
}

// covers reports whether a question has all the paths of another.
func covers(asked, needed host.Question) bool {
	return member.AsksNothing(member.Extend(&asked, needed))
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
			again = true
			scope.OtherHosts = append(slices.Clip(scope.OtherHosts), h.Name)
		}
	}
	again = again || hasUnaskedAddress(v)
	scope.RepeatCount++
	if !again || scope.RepeatCount > most || ctx.Err() != nil {
		v = s.ProbeClients(ctx, v, scope)
		return v, ctx.Err()
	}
	scope.KeepsMembers = false
	scope.Tools = true
	return s.Observe(ctx, scope)
}
