package rules

import (
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// dataInUse returns a refusal for each of some steps that takes the data from a member that still serves then.
func dataInUse(v view.View, steps []plan.Step) (failing []plan.Safeguard) {
	hasEnded := map[string]bool{}
	for _, s := range steps {
		t := plan.TraitsOfAction(s.Act)
		stops := t.Kind == plan.ActStopEtcd && plan.IsEtcdUnit(v, s.Act)
		if stops || t.Kind == plan.ActRemoveMember {
			hasEnded[t.Host] = true
		}
		if hasEnded[t.Host] || !discardsMemberFiles(v, t) || !v.IsServingVoter(t.Host) {
			continue
		}
		failing = append(failing, plan.Check(safeguard.MemberData, func(view.View) error {
			return &plan.Refusal{
				Host:   t.Host,
				Found:  "the plan takes " + t.DiscardedPath + " away while the member is running",
				Needed: "a member that is stopped before its data is moved or deleted",
				Hint:   advice.Say("add a step to the procedure that stops the member first"),
			}
		}))
	}
	return failing
}

// discardsMemberFiles is discardsData without the other files that a data directory may have.
func discardsMemberFiles(v view.View, t plan.ActionTraits) bool {
	return t.DiscardedPath != "" && slices.ContainsFunc(view.DataDirs(v.Spec(t.Host)), func(dir string) bool {
		return view.IsWithin(dir, t.DiscardedPath) || view.IsWithin(t.DiscardedPath, path.Join(dir, "member"))
	})
}

// startsWithItsData is guard.HasMemberData for any start of a member that has run before.
func startsWithItsData(name string) plan.Safeguard {
	s := guard.HasMemberData(name)
	stopped := s.Holds
	s.Holds = func(v view.View) error {
		if why := view.DataLossAtRestart(v, name); why != "" {
			hint := advice.Say("do not stop it; save its data with %s; to see how to repair it: %s",
				advice.Snapshot(), advice.StatusAsRoot())
			if v.RestartCheckOf(name).WALDamage != "" { // status reads only the newest segment
				hint = advice.Say("save its data with %s; then restore that file or, "+
					"if the other voters are a quorum: %s; %s; %s",
					advice.Snapshot(), advice.StopMember(name),
					advice.RemoveMember(name).WithValue(advice.FlagInventory, "none"), advice.AddMember(name))
			}
			return &plan.Refusal{
				Host:   name,
				Found:  "the member is running, but would start again without its data: " + why,
				Needed: "the member's own data where its next start reads it",
				Hint:   hint,
			}
		}
		if isYetToJoin(v, name) {
			return nil
		}
		return stopped(v)
	}
	return s
}

// isYetToJoin reports whether the member list shows that a host has no voter that has run.
func isYetToJoin(v view.View, name string) bool {
	m, _ := v.At(name) // a member that is not listed has not started either
	return v.Exists() && m.IsJoining()
}

func lastCopySafeguard(holds plan.Condition) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.LastCopy, holds))
}

// notOverwritten requires that a member that starts meets no leader with another history.
func (e PlanEffects) notOverwritten(name string) plan.Safeguard {
	return lastCopySafeguard(func(v view.View) error {
		if err := checkNewestDirectory(v, name); err != nil {
			return err
		}
		why := e.conflictAtStart(v, name)
		if why == "" {
			return nil
		}
		return &plan.Refusal{
			Host:   name,
			Found:  why + "; the leader would overwrite one of the copies",
			Needed: "members with one history",
			Hint: advice.Say("to save this copy: %s; to choose between the copies: %s",
				advice.Snapshot().WithValue(advice.FlagFrom, name), advice.StatusAsRoot()),
		}
	})
}

// conflictAtStart returns the evidence that a member that starts would meet another history, or "".
func (e PlanEffects) conflictAtStart(v view.View, name string) string {
	if v.Linear {
		return view.RivalEvidenceOn(v, name)
	}
	own, _ := view.CopyOn(v, name)
	for _, other := range slices.Backward(view.HostCopies(v)) {
		willRun := slices.Contains(e.Started, other.Host) || view.MemberStateOn(v, other.Host).Unit.Runs()
		meets := willRun && other.Cluster == own.Cluster
		if verdict := copies.Compare(own, other); meets && verdict.Conflict() {
			return verdict.Why
		}
	}
	return ""
}

// checkNewestDirectory refuses a start from the older end of an unfinished move.
func checkNewestDirectory(v view.View, name string) error {
	why := view.NewerDataElsewhere(v, name, view.InstallationOn(v, name).Next.Values)
	if why == "" {
		return nil
	}
	return &plan.Refusal{
		Host:   name,
		Found:  why + ", from which etcd would start",
		Needed: "a member that starts with its latest data",
		Hint: advice.Say("set data-dir and wal-dir in " + v.LayoutOn(name).Conf +
			" to the directories that it has used last"),
	}
}

// survivesStop requires that data that exists only in a process is also somewhere else.
func (e PlanEffects) survivesStop(name string) plan.Safeguard {
	return lastCopySafeguard(func(v view.View) error {
		why := view.DataLossAtRestart(v, name)
		if why == "" {
			return nil
		}
		isInCluster := e.ClusterRemains(v, name) && view.RivalEvidenceOn(v, name) == ""
		if isInCluster || isInSnapshot(v, name) {
			return nil
		}
		return &plan.Refusal{
			Host:   name,
			Found:  "the member's data exists only as long as its process runs: " + why,
			Needed: "a quorum of other voters with the data, or a snapshot of its last revision",
			Hint:   advice.Say("save its data first: %s", advice.Snapshot().WithValue(advice.FlagFrom, name)),
		}
	})
}

// isInSnapshot reports whether the newest snapshot has all that the member on a host has.
func isInSnapshot(v view.View, name string) bool {
	saved, l := v.Admin.Snapshot, view.ReportOn(v, name)
	if saved == nil {
		return false
	}
	isOfMember := saved.From == l.Endpoint && saved.ClusterID == l.ClusterID
	return isOfMember && saved.Revision >= l.Revision
}

// NoSecondCluster requires that the members that cannot be stopped from here are no quorum.
func NoSecondCluster() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.SecondCluster, checkNoSecondCluster))
}

func checkNoSecondCluster(v view.View) error {
	const needed = "an old cluster that cannot serve"
	if names := unreachableQuorum(v); names != nil {
		return &plan.Refusal{
			Found:  "the members on " + strings.Join(names, ", ") + " are a quorum, and cannot be stopped from here",
			Needed: needed,
			Hint:   advice.Say("add those hosts to the inventory and make them reachable over SSH, or stop etcd there"),
		}
	}
	evidence, mayRun := health.RunningHiddenPeers(v)
	if mayRun == 0 || mayRun < view.Quorum(oldClusterSize(v)) {
		return nil
	}
	return &plan.Refusal{
		Found:  evidence + "; they may have a quorum",
		Needed: needed,
		Hint:   advice.Say(health.HiddenPeersHint(v)).Add(", or stop etcd there, then run %s", advice.StatusAsRoot()),
	}
}

// oldClusterSize counts the voters of a cluster that has hidden peers. Counting too many would hide a quorum.
func oldClusterSize(v view.View) int {
	size := len(v.MemberStatesWhere(func(s view.MemberState) bool { return s.Reachable && hadVote(v, s) }))
	for _, p := range v.Survey.HiddenPeers {
		if !isSpareHost(v, p) {
			size++
		}
	}
	return size
}

// isSpareHost reports whether a hidden host runs no etcd, and is not among the known voters.
func isSpareHost(v view.View, p view.HiddenPeer) bool {
	voters := view.StoredVoterURLs(v)
	for _, m := range v.Voters() {
		voters = append(slices.Clip(voters), v.PeerURL(v.HostOf(m)))
	}
	runsNoEtcd := p.Refused && p.ReachableFrom == ""
	isKnownNonVoter := voters != nil && !slices.Contains(voters, v.PeerURL(p.Host))
	return runsNoEtcd && isKnownNonVoter
}

// hadVote reports whether a reachable host shows that it has, or had, a voter.
func hadVote(v view.View, s view.MemberState) bool {
	hasJoinDropIn := v.HostOrZero(s.Host).Facts.Files[v.LayoutOn(s.Host).JoinDropInPath()].Exists
	if s.Member.Learner || hasJoinDropIn {
		return false
	}
	if s.Listed || s.Data != view.DataMissing {
		return true
	}
	in := view.InstallationOn(v, s.Host)
	isRestoring := v.Admin.Restoring != nil && !v.Admin.Restoring.Done
	wasSetAside := isRestoring && in.Own()
	isConfigured := in.Next.Values["initial-cluster"] != ""
	return wasSetAside || isConfigured
}

// unreachableQuorum returns the hosts of a quorum that answers, and on which no procedure can act.
func unreachableQuorum(v view.View) []string {
	for _, l := range v.Looks {
		voters := slices.DeleteFunc(slices.Clone(l.Members), func(m view.Member) bool { return m.Learner })
		var names []string
		for _, m := range voters {
			h := v.HostOf(m)
			answers := v.LookOf(m.ID).MemberID == m.ID
			if answers && !slices.Contains(guard.ReachableHostNames(v), h) {
				names = append(names, h)
			}
		}
		if len(names) >= view.Quorum(len(voters)) {
			return names
		}
	}
	return nil
}

// sourceAgrees requires that an action can take its data from members that agree with the
// majority. Where the member is picked when the action runs, that choice skips the others.
func (e PlanEffects) sourceAgrees(a plan.Act) plan.Safeguard {
	s := guard.SameHash()
	s.Holds = func(v view.View) error {
		if save, saves := a.(plan.SaveSnapshot); saves && mayComeFromAnyCopy(v, save) {
			return nil
		}
		sources := e.possibleSources(v, a)
		isTrusted := func(h string) bool { return !plan.IsDistrusted(v, h) }
		if len(sources) > 0 && !slices.ContainsFunc(sources, isTrusted) {
			return &plan.Refusal{
				Host:   sources[0],
				Found:  view.DivergenceEvidence(v, sources[0]).Error(),
				Needed: "a member that has the majority's data",
				Hint:   advice.Say("to rebuild that member: %s", advice.StatusAsRoot()),
			}
		}
		return guard.IgnoringReports(guard.SameHash(), func(v view.View, l view.Look) bool {
			_, listed := v.ByID(l.MemberID)
			isOtherLearner := l.Learner && l.Host != plan.HostOfAct(a)
			return !listed || isOtherLearner || plan.IsDistrusted(v, l.Host)
		}).Holds(v)
	}
	return s
}

// mayComeFromAnyCopy reports whether a snapshot is worth having although the members disagree. Any backup before a
// change is better than none. The user may also choose a copy, unless it is merely corrupt.
func mayComeFromAnyCopy(v view.View, a plan.SaveSnapshot) bool {
	if a.To == "" {
		return true
	}
	isMerelyCorrupt := plan.IsDistrusted(v, a.From) && view.RivalEvidenceOn(v, a.From) == ""
	return plan.DonorChosen(a) && !isMerelyCorrupt
}

// possibleSources returns the hosts of which an action has to use one; none if it may use any.
func (e PlanEffects) possibleSources(v view.View, a plan.Act) []string {
	switch a := a.(type) {
	case plan.SaveSnapshot:
		if a.Only {
			return []string{a.From}
		}
		return nil
	case plan.MoveLeader:
		return a.To
	}
	leader, exists := v.Leader() // a new member gets its data from the leader
	if !exists || slices.Contains(e.Removed, v.HostOf(leader)) {
		return nil
	}
	return []string{v.HostOf(leader)}
}
