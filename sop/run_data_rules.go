package sop

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// The Runner applies three rules to every plan. They follow from the traits of its actions, so no
// procedure can leave one out. Their safeguards are checked before the first change and again
// before each action; a plan lists them only if they refuse.

// dataRules is a set of those rules. Tests switch one off to show that it is needed.
type dataRules uint8

const (
	ruleKeepCopies   dataRules = 1 << iota // no copy is discarded without evidence, a backup or consent
	ruleOneCluster                         // no cluster is started while another may be serving
	ruleAgreedSource                       // a copy that disagrees with the majority is not a source or a leader
)

func (r dataRules) appliesIn(v View) bool { return v.rulesOff&r == 0 }

// planEffects is what a whole plan does to the copies.
type planEffects struct {
	founds, backsUp, confirmed, noCluster bool
	started, stopped, promoted, expelled  []string // hosts
}

// replaces reports whether the plan gives up the serving cluster, so that its quorum does not matter.
func (e planEffects) replaces() bool { return e.founds || e.confirmed && e.noCluster }

func effectsOf(p Plan) planEffects {
	e := planEffects{confirmed: p.Consent != nil, noCluster: p.NoCluster}
	for _, s := range p.Steps() {
		t := traitsOf(s.Act)
		e.founds, e.backsUp = e.founds || t.founds, e.backsUp || t.kind == ActSaveSnapshot
		switch {
		case t.startsEtcd:
			e.started = append(e.started, t.host)
		case t.kind == ActStopEtcd:
			e.stopped = append(e.stopped, t.host)
		case t.kind == ActPromote:
			e.promoted = append(e.promoted, t.host)
		case t.kind == ActRemoveMember:
			e.expelled = append(e.expelled, t.host)
		}
	}
	return e
}

// guardData applies the rules to a plan.
func (p Plan) guardData(v View) Plan {
	e, open := effectsOf(p), openSteps(p, v)
	reconfigured := map[string]bool{} // where these hosts look for their data is checked at the start itself
	for _, s := range open {
		name, t := HostOfAct(s.Act), traitsOf(s.Act)
		reconfigured[name] = reconfigured[name] || s.ID == StepWriteConfig && dirWithLogOf(v, v.stateOf(name)) != ""
		if (t.kind == ActStopEtcd || t.kind == ActRestartEtcd) && !e.confirmed && !slices.Contains(e.expelled, name) {
			p.Warnings = slices.Concat(p.Warnings, restartWarnings(v, name))
		}
		if t.discards != "" && touchesData(v.Spec(name), t.discards) && v.Admin.departing[name] == "" && v.stateOf(name).data == dataRemoved {
			if loss := unconfirmedLoss(v); loss != "" && !slices.Contains(p.Warnings, "this loses "+loss) {
				p.Warnings = append(slices.Clip(p.Warnings), "this loses "+loss)
			}
		}
		for _, need := range e.needs(v, s.Act) {
			if need.Holds(v) != nil && !(reconfigured[name] && need.Name == hasItsData(name).Name) {
				p.Needs = append(slices.Clip(p.Needs), need)
			}
		}
	}
	if len(open) > 0 && !e.confirmed {
		for _, r := range rivals(v) {
			p.Warnings = append(slices.Clip(p.Warnings), "the hosts do not have the same data: "+r.why+"; to compare the copies: status")
		}
	}
	for _, name := range emptiedBy(v, open) {
		if unchecked := writesCheckOf(v, name).unchecked; unchecked != "" {
			p.Warnings = append(slices.Clip(p.Warnings), unchecked)
		}
	}
	if ruleKeepCopies.appliesIn(v) {
		p.Consent = e.consent(v, p.Consent, open)
	}
	return p
}

// guardData checks the rules immediately before an action.
func (r *Runner) guardData(ctx context.Context, p Procedure, plan Plan, v View, a Act) error {
	e := effectsOf(plan)
	e.expelled = nil // a member that is still listed now counts
	if !e.replaces() && voterTakenBy(v, a) != "" {
		// A member that has just restarted needs a moment to connect. The guard reports the rest.
		_ = r.patiently(ctx, func() (final bool, err error) {
			v = r.Site.probeLinks(ctx, v)
			return false, e.staysLinked(a).Holds(v)
		}, r.looksAgain(p))
	}
	_, err := r.guard(ctx, p, plan, e.needs(v, a), v, HostOfAct(a))
	return err
}

// needs returns the safeguards of one action.
func (e planEffects) needs(v View, a Act) (needs []Safeguard) {
	t := traitsOf(a)
	if on, ok := a.(On); ok && isEtcdUnit(v, on) && ruleKeepCopies.appliesIn(v) {
		switch {
		case t.startsEtcd && !e.founds && !slices.Contains(e.promoted, t.host):
			needs = append(needs, startsWithItsData(t.host), e.notOverwritten(t.host))
		case t.kind == ActStopEtcd && !e.confirmed:
			needs = append(needs, e.survivesStop(t.host))
		}
	}
	if (t.founds || t.kind == ActRemoveFromInventory && e.noCluster) && ruleOneCluster.appliesIn(v) {
		needs = append(needs, noSecondCluster())
	}
	if !e.replaces() && voterTakenBy(v, a) != "" && (t.kind != ActStopEtcd || !slices.Contains(e.expelled, t.host)) {
		needs = append(needs, e.staysLinked(a))
	}
	if t.spreads && ruleAgreedSource.appliesIn(v) {
		needs = append(needs, e.agreedSource(a))
	}
	return needs
}

// --- rule 1 ---

// clusterRemains reports whether a quorum of durable voters is left without the data on some hosts.
func (e planEffects) clusterRemains(v View, without ...string) bool {
	voters, durable := slices.Clone(e.promoted), slices.Concat(durableVoters(v), e.promoted)
	for _, m := range v.Voters() {
		if h := v.HostOf(m); !slices.Contains(e.expelled, h) && !slices.Contains(voters, h) {
			voters = append(voters, h)
		}
	}
	left := slices.DeleteFunc(slices.Clone(voters), func(h string) bool {
		// With a confirmed quorum, a voter that only the admin host cannot reach may be part of it.
		return slices.Contains(without, h) || !slices.Contains(durable, h) && !(v.Linear && v.reachedByPeers(h) && !answerOn(v, h).Answers())
	})
	return v.Exists() && len(left) >= Quorum(len(voters))
}

// startsWithItsData is hasItsData for any start of a member that has run before.
func startsWithItsData(name string) Safeguard {
	s := hasItsData(name)
	stopped := s.Holds
	s.Holds = func(v View) error {
		if why := lostAtRestart(v, name); why != "" {
			hint := "do not stop it; save its data with snapshot FILE, and status -sudo shows how to repair it"
			if restartCheckOf(v, name).walDamage != "" { // status reads only the newest segment
				hint = fmt.Sprintf("save its data with snapshot FILE; then restore that file or, if the other voters are a quorum: stopMember %[1]s; removeMember %[1]s -inventory=none; addMember %[1]s", name)
			}
			return &Refusal{Host: name, Found: "the member is running, but would start again without its data: " + why, Needed: "the member's own data where its next start reads it", Hint: hint}
		}
		if m, listed := v.At(name); v.Exists() && (!listed || m.pends()) {
			return nil
		}
		return stopped(v)
	}
	return s
}

func lastCopy(holds Condition) Safeguard {
	return waivable(Safeguard{Name: "last-copy", Show: "status -sudo", Holds: holds})
}

// notOverwritten requires that a member that starts meets no leader with another history.
func (e planEffects) notOverwritten(name string) Safeguard {
	return lastCopy(func(v View) error {
		own, _ := copyOn(v, name)
		why := ""
		if v.Linear {
			why = rivalOn(v, name)
		} else {
			for _, o := range hostCopies(v) {
				meets := o.Cluster == own.Cluster && (slices.Contains(e.started, o.Host) || v.stateOf(o.Host).unit.Runs())
				if verdict := copies.Compare(own, o); meets && verdict.Conflict() {
					why = verdict.Why
				}
			}
		}
		if why == "" {
			return nil
		}
		return &Refusal{Host: name, Found: why + "; the leader would overwrite one of the copies", Needed: "members with one history",
			Hint: "to save this copy: snapshot FILE -from=" + name + "; to choose between the copies: status -sudo"}
	})
}

// survivesStop requires that data that exists only in a process is also somewhere else.
func (e planEffects) survivesStop(name string) Safeguard {
	return lastCopy(func(v View) error {
		why, l, saved := lostAtRestart(v, name), answerOn(v, name), v.Admin.Snapshot
		if why == "" || e.clusterRemains(v, name) && rivalOn(v, name) == "" || saved != nil && saved.From == l.Endpoint && saved.ClusterID == l.ClusterID && saved.Revision >= l.Revision {
			return nil
		}
		return &Refusal{Host: name, Found: "the member's data exists only as long as its process runs: " + why, Needed: "a quorum of other voters with the data, or a snapshot of its last revision",
			Hint: "save its data first: snapshot FILE -from=" + name}
	})
}

// consent adds to a plan's consent, which may be nil, the copies that its open steps discard and
// that the remaining cluster does not replace.
func (e planEffects) consent(v View, given *Consent, open []Step) *Consent {
	var lines, sole []string
	emptied, deletes := emptiedBy(v, open), false
	for _, t := range discardsIn(v, open) {
		deletes = deletes || t.kind != ActSetAside
		if t.kind != ActSetAside && len(v.hostView(t.host).Facts.Dirs[t.discards].Aside) > 0 {
			lines = append(lines, "the data that was set aside on "+t.host+" is deleted too; it may be the last copy of an earlier cluster")
		}
	}
	for _, h := range emptied {
		c, exists := copyOn(v, h)
		switch why := rivalOn(v, h); {
		case !exists && v.hiddenOn(h, dataDirs(v.Spec(h))...) == nil:
		case why != "":
			lines = append(lines, fmt.Sprintf("LAST COPY: %s may have writes that the cluster lacks: %s", h, why))
		case missingWrites(v, h) != "":
			lines = append(lines, "LAST COPY: this loses "+missingWrites(v, h))
		case !e.clusterRemains(v, emptied...), deletes && exists && c.Cluster != v.ClusterID():
			if deletes || given == nil || lostAtRestart(v, h) != "" { // other data that is set aside can be moved back
				sole = append(sole, h)
			}
		}
	}
	if len(sole) > 0 {
		lines = append(lines, fmt.Sprintf("LAST COPY: no cluster remains that has the data on %s; %s", strings.Join(sole, ", "), e.backup(v)))
	}
	if len(lines) == 0 {
		return given
	}
	c := Consent{Verb: "set aside", Code: v.consent("", strings.Join(emptied, ",")).Code, Shown: []string{"inventory: " + v.Inventory.Path}}
	if given != nil {
		c = *given
	} else if deletes {
		c.Verb = "delete"
	}
	c.Shown = slices.Concat(c.Shown, lines)
	return &c
}

// discardsIn returns, for each host, the first of some steps' actions that discards its copy.
func discardsIn(v View, steps []Step) (all []actTraits) {
	for _, s := range steps {
		t := traitsOf(s.Act)
		again := slices.ContainsFunc(all, func(o actTraits) bool { return o.host == t.host })
		if t.discards != "" && !again && touchesData(v.Spec(t.host), t.discards) {
			all = append(all, t)
		}
	}
	return all
}

// emptiedBy returns the hosts whose copies some steps discard.
func emptiedBy(v View, steps []Step) (names []string) {
	for _, t := range discardsIn(v, steps) {
		names = append(names, t.host)
	}
	return names
}

// touchesData reports whether discarding a path takes files of a member's data with it.
func touchesData(spec inventory.Host, discarded string) bool {
	within := func(p, dir string) bool { return strings.HasPrefix(path.Clean(p)+"/", path.Clean(dir)+"/") }
	return slices.ContainsFunc(dataDirs(spec), func(d string) bool { return within(d, discarded) || within(discarded, d) })
}

// backup says which snapshot is left after the plan.
func (e planEffects) backup(v View) string {
	switch s := v.Admin.Snapshot; {
	case e.backsUp:
		return "only a snapshot on the admin host is kept"
	case s != nil:
		return fmt.Sprintf("the newest snapshot is of cluster %s at revision %d", ID(s.ClusterID), s.Revision)
	}
	return "no snapshot is known"
}

// --- rule 2 ---

// noSecondCluster requires that the members that cannot be stopped from here are no quorum.
func noSecondCluster() Safeguard {
	return waivable(Safeguard{Name: "second-cluster", Show: "nc -z HOST PEER_PORT",
		Holds: func(v View) error {
			const needed = "an old cluster that cannot serve"
			if names := quorumOutOfReach(v); names != nil {
				return &Refusal{Found: "the members on " + strings.Join(names, ", ") + " are a quorum, and cannot be stopped from here", Needed: needed,
					Hint: "add those hosts to the inventory and make them reachable over SSH, or stop etcd there"}
			}
			evidence, mayRun := runningUnseen(v)
			if mayRun == 0 {
				return nil
			}
			restoring := v.Admin.Restoring != nil && !v.Admin.Restoring.Done // it has set data and configurations aside
			voters := storedVoters(v)
			for _, m := range v.Voters() {
				voters = append(slices.Clip(voters), v.PeerURL(v.HostOf(m)))
			}
			hidden := slices.DeleteFunc(slices.Clone(v.survey.hidden), func(p hiddenPeer) bool { // a spare host has no vote
				return p.closed && p.from == "" && voters != nil && !slices.Contains(voters, v.PeerURL(p.host))
			})
			size := len(hidden) + len(v.statesWhere(func(s memberState) bool {
				joining := s.member.Learner || v.hostView(s.host).Facts.Files[v.layout(s.host).JoinDropInPath()].Exists // it may have no vote
				return s.reachable && !joining && (s.listed || s.data != dataMissing || restoring && v.installation(s.host).Own() ||
					len(v.installation(s.host).Next.Values["initial-cluster"]) > 0)
			}))
			if mayRun < Quorum(size) {
				return nil
			}
			return &Refusal{Found: evidence + "; they may have a quorum", Needed: needed,
				Hint: reachUnseen(v) + ", or stop etcd there, then run status"}
		}})
}

// quorumOutOfReach returns the hosts of a quorum that answers, and on which no procedure can act.
func quorumOutOfReach(v View) []string {
	for _, l := range v.Looks {
		voters := slices.DeleteFunc(slices.Clone(l.Members), func(m Member) bool { return m.Learner })
		var names []string
		for _, m := range voters {
			if h := v.HostOf(m); v.LookOf(m.ID).MemberID == m.ID && !slices.Contains(v.reachableNames(), h) {
				names = append(names, h)
			}
		}
		if len(names) >= Quorum(len(voters)) {
			return names
		}
	}
	return nil
}

// --- rule 3 ---

// distrusted reports whether the member on a host must not provide a snapshot or become the leader.
func distrusted(v View, name string) bool {
	return ruleAgreedSource.appliesIn(v) && v.provedWrong(name) != nil
}

// agreedSource requires that an action can take its data from members that agree with the
// majority. Where the member is picked when the action runs, givers and heir skip the others.
func (e planEffects) agreedSource(a Act) Safeguard {
	s := sameHash()
	s.Holds = func(v View) error {
		var named []string // the action has to use one of these
		switch a := a.(type) {
		case SaveSnapshot:
			if a.To == "" || a.chosen && (!distrusted(v, a.From) || rivalOn(v, a.From) != "") {
				return nil // any backup before a change is better than none
			}
			if a.Only {
				named = []string{a.From}
			}
		case MoveLeader:
			named = a.To
		default: // a new member gets its data from the leader
			if leader, ok := v.Leader(); ok && !slices.Contains(e.expelled, v.HostOf(leader)) {
				named = []string{v.HostOf(leader)}
			}
		}
		if len(named) > 0 && !slices.ContainsFunc(named, func(h string) bool { return !distrusted(v, h) }) {
			return &Refusal{Host: named[0], Found: v.provedWrong(named[0]).Error(), Needed: "a member that has the majority's data", Hint: "to rebuild that member: status"}
		}
		return ignoring(sameHash(), func(v View, l Look) bool {
			_, listed := v.ByID(l.MemberID)
			return !listed || distrusted(v, l.Host) || l.Learner && l.Host != HostOfAct(a)
		}).Holds(v)
	}
	return s
}
