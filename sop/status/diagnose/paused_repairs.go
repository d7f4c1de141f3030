package diagnose

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/view"
)

// In a cluster without a primary, the first Patroni that reaches etcd may be promoted. Pasted commands cannot
// check anything, so a repair by hand stands between pausePatroni and startCluster.

// isInLeaderlessCluster reports whether a Patroni's cluster has other instances, and none runs as the primary.
// It is false if all Patronis run, and etcdrill cannot use their REST APIs.
func (s siteClients) isInLeaderlessCluster(c siteClient) bool {
	rows := s.clusterOf(c)
	leads := func(r census.Instance) bool { return r.State.LeadsUnderPatroni() }
	if c.Kind != clients.Patroni || slices.ContainsFunc(rows, leads) {
		return false
	}
	isKnownNotToLead := func(r census.Instance) bool { return r.Answer.WasRead() || !r.Process.IsPresent() }
	mayHaveOthers := len(rows) > 1 || s.hasUnreachableHost()
	return mayHaveOthers && slices.ContainsFunc(rows, isKnownNotToLead)
}

func (s siteClients) clusterOf(c siteClient) []census.Instance {
	return slices.Clone(s.byPrefix[c.row.Config.Prefix])
}

func (s siteClients) hasUnreachableHost() bool {
	return slices.ContainsFunc(s.view.Hosts, func(h view.HostView) bool { return !h.Reachable() })
}

// hasLeaderlessCluster leaves out a cluster whose Patronis were all stopped on purpose, unless that was for a repair.
func hasLeaderlessCluster(v view.View) bool {
	s := clientsOf(v)
	return slices.ContainsFunc(s.rows, func(r census.Instance) bool {
		c := s.withFile(r.Host, r.Config.Path)
		isInUse := r.Process.IsPresent() || c.host.Facts.Units[c.Unit].Active == "failed" || c.isHeld()
		return isInUse && s.isInLeaderlessCluster(c)
	})
}

// needsPause reports whether the repair of a client needs those two commands, and they can bring a primary back.
func (s siteClients) needsPause(c siteClient) bool {
	if !s.isInLeaderlessCluster(c) || c.row.Config.Store != "etcd3" {
		return false
	}
	scope, hasKeys := recovery.LiveScope(s.view, c.row.Config.Prefix)
	paused, _ := recovery.PausedScope(s.view, c.row.Config.Prefix)
	hasOtherPause := scope.IsPaused() && !paused.IsForRepair()
	hasSilentLeader := scope.WhyPrimaryMayServe() != "" && scope.Choice(s.view).Leader() != ""
	return hasKeys && !hasOtherPause && !hasSilentLeader
}

// restartMayStopWrites is true for a Patroni that startCluster does not restart.
func (s siteClients) restartMayStopWrites(c siteClient) bool {
	scope, _ := recovery.LiveScope(s.view, c.row.Config.Prefix)
	return s.instanceOf(c).MayRunAsPrimary() || scope.WhyPrimaryMayServe() != ""
}

// mayBePromotedUnchecked reports whether a Patroni would need a pause, and cannot get one.
func (s siteClients) mayBePromotedUnchecked(c siteClient) bool {
	if !s.isInLeaderlessCluster(c) || c.row.Status.Paused || s.needsPause(c) {
		return false
	}
	scope, _ := recovery.LiveScope(s.view, c.row.Config.Prefix)
	return !scope.IsPaused()
}

// isHeld reports whether a fence keeps a Patroni from starting.
func (c siteClient) isHeld() bool { return view.FenceOf(c.host, c.Unit).Stopped }

func startCluster() advice.Command { return advice.Run(advice.TargetStartCluster) }

func pausePatroni(scope string) advice.Command { return advice.Run(advice.TargetPausePatroni, scope) }

// A pausedRepair has the commands of all findings that offer the same decision.
type pausedRepair struct {
	scopes []string
	parts  []*[]advice.Command
}

// pauseDuringRepairs adapts the findings of a rule about clients that cannot use etcd.
func (s siteClients) pauseDuringRepairs(all []advice.Finding) {
	type decision struct{ keeps, onlyIf string }
	repairs := map[decision]pausedRepair{}
	remedies := make([]advice.Remedy, len(all))
	choices := make([]advice.Choices, len(all))
	for i, f := range s.primariesFirst(all) {
		remedies[i] = f.Remedy()
		choices[i] = f.Choices()
		c := s.withFile(f.Host, f.Client.File)
		needsPause := f.Severity != advice.SeverityInfo && s.needsPause(c)
		add := func(d decision, commands *[]advice.Command) {
			if !slices.ContainsFunc(*commands, isPartOfRepairByHand) {
				return
			}
			r := repairs[d]
			r.parts = append(r.parts, commands)
			if needsPause {
				r.scopes = append(r.scopes, c.row.Config.Scope)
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
			scope, _ := recovery.LiveScope(s.view, c.row.Config.Prefix)
			all[i].Add(describeDoubt(scope.Choice(s.view)))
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
		whole = append(whole, pausePatroni(scope))
	}
	for n, part := range r.parts {
		isSame := func(earlier *[]advice.Command) bool { return areSame(*earlier, *part) }
		if !slices.ContainsFunc(r.parts[:n], isSame) {
			whole = append(whole, *part...)
		}
	}
	whole = slices.Clip(append(slices.DeleteFunc(whole, isStartCluster), startCluster()))
	for _, part := range r.parts {
		*part = whole
	}
}

// describeDoubt is empty if nothing is known to speak against the instance that the rule chooses.
func describeDoubt(choice recovery.Paused) string {
	doubt := choice.DescribeDoubt()
	if doubt == "" || choice.NeedsRoot() {
		return ""
	}
	return choice.Primary.String() + " only seems to have the newest data: " + doubt + "."
}

// primariesFirst orders findings as their clients have to get etcd back. vip-manager comes last.
func (s siteClients) primariesFirst(all []advice.Finding) []advice.Finding {
	ranks := map[clientFile]int{}
	for _, f := range all {
		switch c := s.withFile(f.Host, f.Client.File); {
		case c.Kind != clients.Patroni:
			ranks[clientFile{f.Host, f.Client.File}] = 1
		case c.row.State.Leads():
			ranks[clientFile{f.Host, f.Client.File}] = -1
		}
	}
	slices.SortStableFunc(all, func(a, b advice.Finding) int {
		return ranks[clientFile{a.Host, a.Client.File}] - ranks[clientFile{b.Host, b.Client.File}]
	})
	return all
}

// pauseDuringOutage adds the two commands to the first diagnosis with which a person may end an outage of etcd.
func pauseDuringOutage(v view.View, all []Diagnosed) {
	if recovery.AcceptsWrites(v) || health.AdminHostLockedOut(v) || mayBeInPlannedOutage(v) {
		return
	}
	at := slices.IndexFunc(all, Diagnosed.isRepairOfEtcdByHand)
	if at < 0 {
		return
	}
	d := &all[at]
	for _, scope := range clientsOf(v).scopesWithSilentInstance() {
		if d.Condition() == "" {
			d.Advise(d.Remedy().Afterwards())
		}
		d.Add(scope+" has no primary under Patroni, and may promote a replica that lacks rows as soon as etcd is back. "+
			"So before you change anything, run %s; after the repair, run %s", pausePatroni(scope), startCluster())
	}
}

func (d Diagnosed) isRepairOfEtcdByHand() bool {
	replacesCluster := advice.CallsAny(d.Commands(), advice.TargetRestore, advice.TargetCreateCluster)
	if !d.needsAction() || d.Depends.On != "" || d.Client.File != "" {
		return false
	}
	isShell := func(c advice.Command) bool { return !c.IsCall() }
	isByHand := d.NeedsPerson() || slices.ContainsFunc(d.Commands(), isShell)
	return isByHand && (!replacesCluster || d.Condition() != "")
}

// scopesWithSilentInstance returns the leaderless scopes in which a Patroni runs, and one reports no WAL position.
func (s siteClients) scopesWithSilentInstance() (names []string) {
	isSilent := func(r census.Instance) bool { return !r.State.IsConfirmed }
	for _, r := range s.rows {
		c := s.withFile(r.Host, r.Config.Path)
		name := cmp.Or(r.Config.Scope, r.Status.Scope)
		mayPromote := r.Process.IsPresent() && !r.Status.Paused && s.isInLeaderlessCluster(c)
		if name != "" && mayPromote && slices.ContainsFunc(s.clusterOf(c), isSilent) {
			names = append(names, name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
