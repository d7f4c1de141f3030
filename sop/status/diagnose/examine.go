package diagnose

import (
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/service"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Examine observes a cluster for Diagnose. If a member seems to have a problem, it
// observes again a second later, so that an election is not taken for a failure, and then
// collects the evidence of Investigate. It changes nothing.
func Examine(ctx context.Context, s *observe.Observer) (view.View, error) {
	defer s.RememberSilence(ctx)()
	holder, running := s.LocalRun()
	everything := view.Scope{AllHosts: true, Hash: true, DiskLatency: true}
	everything.ProbesLinks = true
	v, err := s.Observe(ctx, everything)
	if err != nil {
		return v, err
	}
	v.Examined = true
	first := v
	slow := s.SlowHosts(ctx, v)
	if len(slow) > 0 || v.Exists() && (!v.Linear || view.CheckLeaderAgreed(v) != nil || len(v.SuspectLinks()) > 0 || guard.SameMemberList().Holds(v) != nil) {
		if err := wait.Sleep(ctx, observe.ProgressGap); err != nil {
			return v, err
		}
		members := view.Scope{DiskLatency: true}
		members.AllowsSlowMembers = len(slow) > 0
		again, err := s.Observe(ctx, members)
		if err != nil {
			return v, err
		}
		v = view.WithCostlyFields(again, v)
		v.Examined = true
		if v.SlowHosts = slow; !v.AllMembersServe() {
			v.SlowHosts = append(slow, s.SlowHosts(ctx, v)...)
		} else if s.Now().Sub(again.Taken) < s.Deadlines[plan.Looking] { // one late answer is not a failure
			v.SlowHosts = slices.DeleteFunc(slow, func(h string) bool { return v.LookAt(h).Fsync < time.Second })
		}
	}
	if v, err = withPausedScopes(ctx, s, s.TryReads(ctx, v)); err != nil {
		return v, err
	}
	if !running && v.Linear {
		holder, running = s.RemoteRun(ctx)
	}
	v = s.ReadPatroniVersions(ctx, Investigate(ctx, s, v))
	v = s.ProbeClients(ctx, v, view.Scope{}.ProbeClients())
	v = readFirewalls(ctx, s, investigateClients(ctx, s, v))
	v = s.MeasureProgress(ctx, readUnprovenInstances(ctx, s, v))
	v = s.ReadRoster(ctx, v)
	v.OldMembers = s.FindOldMembers(ctx, first)
	v.Admin.UnfinishedRunbooks = s.StateDir().UnfinishedRunbooks()
	v = examineBackups(s.StateDir(), v)
	if !running { // one may have begun meanwhile
		holder, running = s.LocalRun()
	}
	if running && s.Run().Lock.Load() == nil {
		v.Admin.ActiveRun = holder.String()
	}
	return v, ctx.Err()
}

// withPausedScopes adds the scopes that a recovery has left paused, those in which a primary has to be
// chosen, and the data of their instances.
func withPausedScopes(ctx context.Context, s *observe.Observer, v view.View) (view.View, error) {
	if len(v.Wanted.Postgres) == 0 && v.Admin.LastSeed == nil {
		return v, nil
	}
	v = observe.AddPausedScopes(ctx, s, v)
	needsChoice := hasPausedPatroniWithoutLeader(v) || hasLeaderlessCluster(v)
	mayHaveDeadPrimary := needsChoice && clientadvice.ClientsOf(v).HasUnreachableHost()
	isLeftBehind := len(recovery.PausedScopes(v)) > 0 || len(recovery.FencedInstances(v)) > 0
	if v.Linear && needsChoice {
		v = observe.AddLiveScopes(ctx, s, v, nil)
	} else if !mayHaveDeadPrimary && !isLeftBehind {
		return v, nil
	}
	withData := s.During(&observe.RunState{ReadsPostgresData: true})
	hosts, err := withData.Observe(ctx, view.Scope{KeepsMembers: true, OtherHosts: plan.PostgresHosts(v)})
	if err != nil {
		return v, err
	}
	v.Hosts = slices.Clone(v.Hosts)
	for at, h := range v.Hosts {
		if _, isListed := v.Wanted.PostgresOn(h.Name); isListed {
			v.Hosts[at] = hosts.HostOrZero(h.Name)
		}
	}
	return v, nil
}

// Investigate returns v with what is too expensive to collect from a healthy cluster: the
// logs and limits of members that do not answer, whether they answer on their own hosts, and which
// peer ports each host can reach. What a host does not report in time is left out. It also
// compares the copies of the data, and checks that the members would start again.
func Investigate(ctx context.Context, s *observe.Observer, v view.View) view.View {
	if missing, _ := guard.InventoryDrift(v); len(missing) > 0 {
		v.Admin.DepartingHosts = s.StateDir().History().DepartingHosts()
	}
	var troubled []service.Service
	for _, state := range v.MemberStatesWhere(health.IsTroubled) {
		troubled = append(troubled, health.MemberService(v, state))
	}
	if !v.Exists() {
		v.Admin.StoppedCluster = s.StateDir().History().LastChangeBy(string(advice.TargetStopCluster))
	}
	if len(troubled) > 0 || !v.AllMembersServe() {
		v.Admin.FailedRun = s.StateDir().History().LastFailure()
	}
	for _, state := range v.MemberStates() {
		if !health.IsTroubled(state) && health.HasJustStarted(v, state) {
			troubled = append(troubled, health.MemberService(v, state))
		}
	}
	v = s.ReadServices(ctx, s.InvestigateHosts(ctx, v), troubled)
	v = s.CheckOnlyPatroni(ctx, s.FindMisplacedData(ctx, s.SurveyCopies(ctx, v)))
	var lost []string // the remedies set their data aside
	for _, state := range v.MemberStatesWhere(view.MemberState.HasLostData) {
		lost = append(lost, state.Host)
	}
	return s.CheckRestarts(ctx, s.CheckWrites(ctx, v, lost), nil)
}

// investigateClients adds the evidence about the clients that seem to fail, and the keys of their scopes.
// It also adds the keys of scopes that have no known instance.
func investigateClients(ctx context.Context, s *observe.Observer, v view.View) view.View {
	var services []service.Service
	v, prefixes := s.ReadNamespaces(ctx, v)
	v = readKeptSlots(ctx, s, v)
	troubled := troubledClients(v, v.Hosts...)
	if len(troubled) > 0 {
		v = s.ReadClusterVersion(ctx, v)
		v.Admin.FailedRun = s.StateDir().History().LastFailure()
	}
	v = askOwnClients(ctx, s, v, troubled)
	for _, c := range troubled {
		services = append(services, c.Service)
		if c.Prefix != "" && !slices.Contains(prefixes, c.Prefix) {
			prefixes = append(prefixes, c.Prefix)
		}
	}
	v = withLoggedRejections(s.ReadServices(ctx, v, services))
	return clientadvice.WithFailedProxies(s.ReadScopes(ctx, v, prefixes))
}
