package clientadvice

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/view"
)

// In a cluster without a primary, the first Patroni that reaches etcd may be promoted. Pasted commands cannot
// check anything, so a repair by hand stands between pausePatroni and startCluster.

// IsInLeaderlessCluster reports whether a Patroni's cluster has other instances, and none runs as the primary.
// It is false if all Patronis run, and etcdrill cannot use their REST APIs.
func (s SiteClients) IsInLeaderlessCluster(c SiteClient) bool {
	rows := s.clusterOf(c)
	leads := func(r census.Instance) bool { return r.State.LeadsUnderPatroni() }
	if c.Kind != clients.Patroni || slices.ContainsFunc(rows, leads) {
		return false
	}
	isKnownNotToLead := func(r census.Instance) bool { return r.Answer.WasRead() || !r.Process.IsPresent() }
	mayHaveOthers := len(rows) > 1 || s.HasUnreachableHost()
	return mayHaveOthers && slices.ContainsFunc(rows, isKnownNotToLead)
}

func (s SiteClients) clusterOf(c SiteClient) []census.Instance {
	return slices.Clone(s.byPrefix[c.Row.Config.Prefix])
}

// HasUnreachableHost reports whether any host of the site could not be read.
func (s SiteClients) HasUnreachableHost() bool {
	return slices.ContainsFunc(s.view.Hosts, func(h view.HostView) bool { return !h.Reachable() })
}

// needsPause reports whether the repair of a client needs those two commands, and they can bring a primary back.
func (s SiteClients) needsPause(c SiteClient) bool {
	if !s.IsInLeaderlessCluster(c) || c.Row.Config.Store != "etcd3" {
		return false
	}
	scope, hasKeys := recovery.LiveScope(s.view, c.Row.Config.Prefix)
	paused, _ := recovery.PausedScope(s.view, c.Row.Config.Prefix)
	hasOtherPause := scope.IsPaused() && !paused.IsForRepair()
	hasSilentLeader := scope.WhyPrimaryMayServe() != "" && scope.Choice(s.view).Leader() != ""
	return hasKeys && !hasOtherPause && !hasSilentLeader
}

// restartMayStopWrites is true for a Patroni that startCluster does not restart.
func (s SiteClients) restartMayStopWrites(c SiteClient) bool {
	scope, _ := recovery.LiveScope(s.view, c.Row.Config.Prefix)
	return s.instanceOf(c).MayRunAsPrimary() || scope.WhyPrimaryMayServe() != ""
}

// mayBePromotedUnchecked reports whether a Patroni would need a pause, and cannot get one.
func (s SiteClients) mayBePromotedUnchecked(c SiteClient) bool {
	if !s.IsInLeaderlessCluster(c) || c.Row.Status.Paused || s.needsPause(c) {
		return false
	}
	scope, _ := recovery.LiveScope(s.view, c.Row.Config.Prefix)
	return !scope.IsPaused()
}

// IsHeld reports whether a fence keeps a Patroni from starting.
func (c SiteClient) IsHeld() bool { return view.FenceOf(c.Host, c.Unit).Stopped }

// StartCluster is the command that ends a repair by hand.
func StartCluster() advice.Command { return advice.Run(advice.TargetStartCluster) }

// PausePatroni is the command that comes before a repair by hand.
func PausePatroni(scope string) advice.Command { return advice.Run(advice.TargetPausePatroni, scope) }

// A pausedRepair has the commands of all findings that offer the same decision.
type pausedRepair struct {
	scopes []string
	parts  []*[]advice.Command
}

// PauseDuringRepairs adapts the findings of a rule about clients that cannot use etcd.
func (s SiteClients) PauseDuringRepairs(all []advice.Finding) {
	type decision struct{ keeps, onlyIf string }
	repairs := map[decision]pausedRepair{}
	remedies := make([]advice.Remedy, len(all))
	choices := make([]advice.Choices, len(all))
	for i, f := range s.PrimariesFirst(all) {
		remedies[i] = f.Remedy()
		choices[i] = f.Choices()
		c := s.WithFile(f.Host, f.Client.File)
		needsPause := f.Severity != advice.SeverityInfo && s.needsPause(c)
		add := func(d decision, commands *[]advice.Command) {
			if !slices.ContainsFunc(*commands, isPartOfRepairByHand) {
				return
			}
			r := repairs[d]
			r.parts = append(r.parts, commands)
			if needsPause {
				r.scopes = append(r.scopes, c.Row.Config.Scope)
			}
			repairs[d] = r
		}
		add(decision{onlyIf: f.Condition()}, &remedies[i].Commands)
		for n, choice := range choices[i] {
			add(decision{choice.Keeps, choice.OnlyIf}, &choices[i][n].Commands)
		}
		if needsPause {
			if f.Condition() == "" { // the caution is no alternative to the commands
				remedies[i] = remedies[i].Afterwards()
			}
			isAutomatic := len(choices[i]) == 1 && advice.CallsAny(choices[i][0].Commands, advice.TargetEnableAuth)
			if isRepairedByEdit := len(choices[i]) < 2 && !isAutomatic; isRepairedByEdit {
				all[i].Add("Run pausePatroni before any edit, or a replica that lacks rows may be promoted.")
			}
			scope, _ := recovery.LiveScope(s.view, c.Row.Config.Prefix)
			all[i].Add(DescribeDoubt(scope.Choice(s.view)))
		}
	}
	for _, r := range repairs {
		r.join()
	}
	for i := range all {
		all[i].Advise(remedies[i], choices[i])
	}
}

// isPartOfRepairByHand is false for a target that takes the precautions itself.
func isPartOfRepairByHand(c advice.Command) bool { return !c.IsCall() || isStartCluster(c) }

func isStartCluster(c advice.Command) bool { return c.Calls(advice.TargetStartCluster) }

// join gives each part the commands of the whole repair, which a report prints once.
func (r pausedRepair) join() {
	if len(r.scopes) == 0 {
		return
	}
	var whole []advice.Command
	for _, scope := range slices.Compact(slices.Sorted(slices.Values(r.scopes))) {
		whole = append(whole, PausePatroni(scope))
	}
	for n, part := range r.parts {
		isSame := func(earlier *[]advice.Command) bool { return AreSame(*earlier, *part) }
		if !slices.ContainsFunc(r.parts[:n], isSame) {
			whole = append(whole, *part...)
		}
	}
	whole = slices.Clip(append(slices.DeleteFunc(whole, isStartCluster), StartCluster()))
	for _, part := range r.parts {
		*part = whole
	}
}

// DescribeDoubt is empty if nothing is known to speak against the instance that the rule chooses.
func DescribeDoubt(choice recovery.Paused) string {
	doubt := choice.DescribeDoubt()
	if doubt == "" || choice.NeedsRoot() {
		return ""
	}
	return choice.Primary.String() + " only seems to have the newest data: " + doubt + "."
}

// PrimariesFirst orders findings as their clients have to get etcd back. vip-manager comes last.
func (s SiteClients) PrimariesFirst(all []advice.Finding) []advice.Finding {
	ranks := map[ClientFile]int{}
	for _, f := range all {
		switch c := s.WithFile(f.Host, f.Client.File); {
		case c.Kind != clients.Patroni:
			ranks[ClientFile{f.Host, f.Client.File}] = 1
		case c.Row.State.Leads():
			ranks[ClientFile{f.Host, f.Client.File}] = -1
		}
	}
	slices.SortStableFunc(all, func(a, b advice.Finding) int {
		return ranks[ClientFile{a.Host, a.Client.File}] - ranks[ClientFile{b.Host, b.Client.File}]
	})
	return all
}

// ScopesWithSilentInstance returns the leaderless scopes in which a Patroni runs, and one reports no WAL position.
func (s SiteClients) ScopesWithSilentInstance() (names []string) {
	isSilent := func(r census.Instance) bool { return !r.State.IsConfirmed }
	for _, r := range s.Rows {
		c := s.WithFile(r.Host, r.Config.Path)
		name := cmp.Or(r.Config.Scope, r.Status.Scope)
		mayPromote := r.Process.IsPresent() && !r.Status.Paused && s.IsInLeaderlessCluster(c)
		if name != "" && mayPromote && slices.ContainsFunc(s.clusterOf(c), isSilent) {
			names = append(names, name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
