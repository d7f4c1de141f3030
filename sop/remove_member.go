package sop

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// RemoveMember removes the member on a host from the cluster. It also rolls back an
// interrupted AddMember.
//
// It first updates the endpoint lists, so that no client is left with the endpoint. It
// then transfers the leadership if necessary and removes the member. Only when the others
// have committed the removal does it stop etcd and set the data aside. An unreachable host
// is skipped with a warning.
//
// A member that was added for the host with a wrong scheme or port, and has never started,
// counts as the host's. To remove a member by ID or name, use Site.Removal.
//
// A member whose hash differs from the majority's is removed like a member that is down,
// and its CORRUPT alarm is disarmed; see ReplaceMember. etcd serves no clients under that
// alarm, so the endpoint lists are updated afterwards.
type RemoveMember struct {
	Host string // inventory name of the host whose member is removed
	// Stamp is the timestamp in the names of data that is set aside:
	// time.Format("20060102T150405Z").
	Stamp string

	keepHost bool // leave etcd and its data on the host as they are
}

// String implements Procedure.
func (p RemoveMember) String() string { return removeMemberTitle(p.Host) }

func (p RemoveMember) traits() procedureTraits {
	return procedureTraits{removesHost: true, changesVoters: func(v View) bool { return inEndpointLists(v.At(p.Host)) }}
}

// Subject implements SingleHost.
func (p RemoveMember) Subject() string { return p.Host }

// Asks implements ScopeWidener: the plan depends on the members' hashes.
func (p RemoveMember) Asks(s *Scope) { s.Hash, s.subjectTools = s.Hash || s.AllHosts, true }

// Refuses implements Prechecker. It refuses an unknown host, unless it was removed from
// this admin host, which makes this a rerun.
func (p RemoveMember) Refuses(v View) error {
	if err := v.unclear(p.Host); err != nil {
		return err
	}
	_, listed := v.leaving(p.Host)
	_, inFile := v.Wanted.Host(p.Host)
	if listed || inFile || !v.Exists() || validHost(p.Host) != nil || v.wasOurs(p.Host) {
		return nil
	}
	return refuse("known-host", p.Host, "give a host, a member ID or a member name; to list the members: status", "%s is not in the inventory and is not a member", p.Host)
}

// Plan implements Procedure.
func (p RemoveMember) Plan(v View) (Plan, error) {
	h := p.Host
	if err := v.named(h); err != nil {
		return Plan{}, refuse("valid-host", h, "write the host exactly as in the inventory", "%v", err)
	}
	if !v.Exists() {
		return Plan{}, v.nobody(cmp.Or(v.asItWas(), "to diagnose the cluster: status; to take the whole cluster down: destroyCluster"))
	}
	m, listed := v.leaving(h)
	_, inFile := v.Wanted.Host(h)
	hv, _ := v.Host(h)
	refs := v.refreshmentOf(change{without: []string{h}})
	needs := p.needs(v, m, listed)
	var outlived []Alarm
	if !m.Learner { // a learner can be removed under any alarm
		outlived = v.outlived(h)
		needs = v.underAlarm(h, outlived, needs)
	}
	if listed && v.inTheWay(m, outlived) {
		needs = instead(needs, onlyFull())
	}
	plan := Plan{
		Needs:    slices.Concat(needs, []Safeguard{inventoryWritable()}, membersReachable(v, h)),
		Subjects: []string{h},
		Parting:  []string{h},
		GiveUp:   p.giveUp(v, m, listed),
	}
	if listed && !m.Learner && len(v.Voters()) > 1 && len(v.Voters())%2 == 1 {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("an even number of voters (%d) tolerates no more failures than one voter fewer", len(v.Voters())-1))
	}
	if wrong := v.provedWrong(h); wrong != nil {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("%v. It is treated as a failed member, and none of its data is copied; "+
			"to add it again afterwards: addMember %s", wrong, h))
	}
	if !hv.Reachable() {
		plan.warnOfFollowUp(fmt.Sprintf("%s cannot be reached, so its etcd is not stopped and its data is left in "+
			"place; run purgeHost %s when the host is back", h, h))
	}
	references := func() {
		if listed || !v.fresh(h) {
			plan.Needs, plan.Warnings = append(plan.Needs, refs.needs...), append(plan.Warnings, refs.warnings()...)
			plan.Stages = append(plan.Stages, Stage{"remove from the endpoint lists", refs.steps()})
		}
	}
	if len(outlived) == 0 {
		references()
	}
	if listed {
		plan.Stages = append(plan.Stages, Stage{"remove the member", append([]Step{snapshotBefore(isGone(m.ID), v)}, p.leave(v, m, outlived)...)})
	}
	if len(outlived) > 0 {
		for _, a := range outlived {
			plan.Stages = append(plan.Stages, Stage{"disarm the alarm", []Step{disarm(v, a)}})
		}
		references()
		plan.Needs, plan.GiveUp = beforeServing(plan.Needs), ""
	}
	// A pending member may never have started on its host, or may have created another cluster
	// there.
	if own := ownData(h); listed && m.pends() && hv.Reachable() {
		if why := own.unwaived(own.Holds(v), v.waived); errors.Is(why, ErrRefused) {
			p.keepHost = true
			plan.Finishes = p
			plan.warnOfFollowUp(fmt.Sprintf("%s is left unchanged: %s; to stop etcd there and set that data aside "+
				"afterwards: removeMember %s -waive=own-data -reason=TEXT", h, plain(why), h))
		}
	}
	if hv.Reachable() && !p.keepHost && (listed && v.addressable(m) || v.leftovers(h)) {
		plan.Warnings = append(plan.Warnings, dataWarnings(v, h)...)
		plan.Stages = append(plan.Stages, Stage{"stop etcd and set its data aside", retire(v, h, p.Stamp)})
	}
	if inFile {
		plan.Stages = append(plan.Stages, Stage{"remove from the inventory", []Step{strike(h)}})
	}
	return plan.ifOpen(v), nil
}

// giveUp returns the command that rolls back an interrupted removal. Until the member is
// removed, only the endpoint lists have changed. Once its data is set aside, the host can be
// added again. For a pending member, the command finishes adding it.
func (p RemoveMember) giveUp(v View, m Member, listed bool) string {
	switch {
	case listed && !m.pends():
		return "reloadConfig"
	case !listed && v.leftovers(p.Host), listed && !v.addressable(m):
		return ""
	}
	return "addMember " + p.Host
}

// needs returns the preflight checks. They require nothing of the member that is removed: it
// may be dead, partitioned or slow, or may have raised the alarm itself.
func (p RemoveMember) needs(v View, m Member, listed bool) []Safeguard {
	common := []Safeguard{notKubeadm(), votersAdmit(p.Host), quorate(), oneCluster(p.Host), sameCluster(), sameList(p.Host), nothingBeside(m), inventoryAgrees(p.Host), votersKeepUp(p.Host)}
	if !listed || m.pends() {
		common = instead(common, ignoringStranger(p.Host))
	}
	switch {
	case !listed:
		return append(common, noMember(p.Host))
	case m.Learner:
		return common
	}
	common = append(common, noAlarm())
	if v.counts(m) { // not for a dead member: no upgrade can finish until it is removed
		common = append(common, oneMinor())
	}
	return slices.Concat(common, []Safeguard{canRemove(m.ID)}, v.spares(m), []Safeguard{othersAnswer(m.ID)})
}

// inTheWay reports whether m is a voter that counts as dead and may be removed under a NOSPACE
// alarm. While it is in the member list, the cluster cannot be defragmented.
func (v View) inTheWay(m Member, outlived []Alarm) bool {
	return !m.Learner && !v.counts(m) && len(outlived) == 0 && onlyFull().Holds(v) == nil
}

// leave returns the steps that remove the member.
func (p RemoveMember) leave(v View, m Member, outlived []Alarm) []Step {
	if m.Learner {
		return insteadIn([]Step{giveUp(v, m)}, nothingBeside(m), ignoringStranger(p.Host))
	}
	alarm := noAlarmBut(outlived)
	if v.inTheWay(m, outlived) {
		alarm = onlyFull()
	}
	steps := insteadIn(expel(v, m, nil, v.spares(m)...), alarm, nothingBeside(m))
	if m.pends() {
		steps = insteadIn(steps, ignoringStranger(p.Host))
	}
	return steps
}

// spares returns keepsSpare, unless the member's data is proven to be corrupt and the member
// is of no use anyway.
func (v View) spares(m Member) []Safeguard {
	if v.provedWrong(v.HostOf(m)) != nil {
		return nil
	}
	return []Safeguard{keepsSpare(m.ID)}
}

// giveUp returns the step that removes a learner from the member list.
func giveUp(v View, m Member) Step {
	h := v.HostOf(m)
	return Step{ID: StepRemoveMember, Title: "remove member " + ID(m.ID), Act: Expel{ID: m.ID, Host: h}, Until: isGone(m.ID), Etcd: true,
		Needs: []Safeguard{quorate(), oneCluster(h), sameList(h), nothingPending(h)}}
}

// expel returns the steps that transfer the leadership away from a voter and remove it. The
// transferee is on one of the hosts in to, or on any host if to is empty.
func expel(v View, m Member, to []string, more ...Safeguard) []Step {
	h := v.HostOf(m)
	if len(v.Wanted.Postgres) > 0 {
		more = append(more, knowsAnother(m.ID, v.IDs()))
	}
	return []Step{
		{ID: StepTransferLeader, Title: "transfer the leadership", Act: MoveLeader{From: h, To: to}, Until: either(isGone(m.ID), leadsAmongOthers(m.ID, h)),
			Patience: Electing, Etcd: true, Sees: &Glimpse{Unit: true}, Needs: changeNeeds(h, hasHeir(h, to...))},
		{ID: StepRemoveMember, Title: "remove member " + ID(m.ID), Act: Expel{ID: m.ID, Host: h}, Until: isGone(m.ID), Etcd: true,
			Needs: slices.Concat(changeNeeds(h, othersAnswer(m.ID), canRemove(m.ID)), more, []Safeguard{settledToRemove(m.ID), notLeading(m.ID)})},
	}
}

// strike returns the step that removes a host from the inventory.
func strike(h string) Step {
	return Step{ID: StepRemoveFromInventory, Title: "remove from the inventory", Act: EditInventory{Host: h, Remove: true}, Until: unwanted(h)}
}

// leadsAmongOthers holds when all voters except the one on a host agree on a leader on another
// host. That voter need not agree: it may be partitioned, which may be the reason for removing
// it.
func leadsAmongOthers(id uint64, name string) Condition {
	return func(v View) error {
		if m, ok := v.ByID(id); ok && !v.Alive(m) {
			return v.agreed()
		}
		if err := v.agreed(name); err != nil {
			return err
		}
		leader, _ := v.Leader()
		if l := v.LookOf(id); leader.ID == id || l.Answers() && l.Leader == id {
			return fmt.Errorf("the leader is on %s", name)
		}
		return nil
	}
}

// othersAnswer checks that every voter responds, except the one to be removed. If that one is
// dead, others may be dead too: one of them has to be removed first, and that does not reduce
// the failure tolerance.
func othersAnswer(id uint64) Safeguard {
	s := everyVoterAnswers()
	s.Holds = func(v View) error {
		m, ok := v.ByID(id)
		if !ok || !v.counts(m) {
			return nil
		}
		return everyVoterAnswers(v.HostOf(m)).Holds(v)
	}
	return s
}

// notLeading checks that the member to be removed is not the leader.
func notLeading(id uint64) Safeguard {
	return Safeguard{Name: "leader-handed-over", Show: "etcdctl endpoint status --cluster -w table",
		Holds: func(v View) error {
			if l, ok := v.Leader(); ok && l.ID == id && len(v.Voters()) > 1 {
				return &Refusal{Host: v.HostOf(l), Found: "this member is the leader", Needed: "another member as the leader", Hint: "run the same command again"}
			}
			return nil
		}}
}

// heir picks the transferee for the leadership of the host from. It considers live voters that
// are within MaxLag of the leader and, if among is not empty, on those hosts. It prefers a
// voter that has been up for some time, and then the one that lags least.
func (v View) heir(from string, among ...string) (Member, bool) {
	var head uint64
	for _, m := range v.LivingVoters() {
		head = max(head, v.LookOf(m.ID).Index)
	}
	var best Member
	var most uint64
	var longest time.Duration
	for _, m := range v.LivingVoters() {
		h, l := v.HostOf(m), v.LookOf(m.ID)
		if h == from || len(among) > 0 && !slices.Contains(among, h) || l.Leader == 0 || l.Applied+MaxLag < head || distrusted(v, h) || cutOffFromQuorum(v, h) {
			continue
		}
		// A member that has just started rejects membership changes for a while.
		up, known := v.uptime(h)
		if up = min(up, HealthInterval+settledMargin); !known {
			up = HealthInterval + settledMargin
		}
		if best.ID == 0 || up > longest || up == longest && l.Applied > most {
			best, most, longest = m, l.Applied, up
		}
	}
	return best, best.ID != 0
}

// hasHeir checks that another voter can become the leader.
func hasHeir(from string, among ...string) Safeguard {
	return Safeguard{Name: "heir", Show: "etcdctl endpoint status --cluster -w table", Passing: Electing,
		Holds: func(v View) error {
			if _, ok := v.heir(from, among...); !ok {
				linked := ""
				if len(linksKnownBroken(v)) > 0 {
					linked = " and connected to a quorum"
				}
				return fmt.Errorf("no other available voter%s is within %d entries of the leader%s", onOneOf(among), MaxLag, linked)
			}
			return nil
		}}
}

// onOneOf formats the hosts that the transferee must be on, if there are any.
func onOneOf(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return " on " + strings.Join(names, " or ")
}

// fresh reports whether the host without has been removed from all endpoint lists.
func (v View) fresh(without string) bool {
	for _, s := range v.refreshmentOf(change{without: []string{without}}).steps() {
		if s.Until(v) != nil {
			return false
		}
	}
	return true
}

func guarded(s Step, needs ...Safeguard) Step {
	s.Needs = append(s.Needs, needs...)
	return s
}

// noMember checks that no member of this cluster is on a host. The member list may have the
// machine under a different name, address or port than the inventory.
func noMember(name string) Safeguard {
	return Safeguard{Name: "no-member", Show: "etcdctl member list",
		Holds: func(v View) error {
			m, lives := v.livesOn(name)
			if !lives || servesElsewhere(v, m, name) {
				return nil
			}
			hint := "to remove the member, give its host as the member list has it: removeMember " + v.HostOf(m)
			if !v.addressable(m) {
				hint = "to remove the member, give its ID: " + v.removeCommand(m)
			}
			if _, inFile := v.Wanted.Host(name); inFile {
				hint = "correct the inventory: the host's name, etcd_peer_port and etcd_scheme must match the URL in the member list; " +
					"if the member's URL is the wrong one: " + v.removeCommand(m)
			}
			return &Refusal{Host: name, Found: fmt.Sprintf("member %s of cluster %s runs on this host, but its peer URL is %s, not %s", ID(m.ID), ID(v.ClusterID()), strings.Join(m.PeerURLs, ","), v.PeerURL(name)),
				Needed: "a host without a member", Hint: hint}
		}}
}

// servesElsewhere reports whether a member serves from its own data on another machine, so that
// a host has only a copy of that data.
func servesElsewhere(v View, m Member, name string) bool {
	home := v.HostOf(m)
	here, there := v.hostView(name).Facts, v.hostView(home).Facts
	who, _ := Identify(logOf(there, v.Spec(home)))
	return v.hostView(name).Reachable() && v.counts(m) && who.Member == m.ID && there.Units[v.unit(home)].Active == "active" &&
		(here.BootID != there.BootID || here.System.Hostname != there.System.Hostname)
}

// livesOn returns the member that responds on a host, or whose data is there.
func (v View) livesOn(name string) (Member, bool) {
	if l := v.LookAt(name); l.Answers() && l.ClusterID == v.ClusterID() {
		return v.ByID(l.MemberID)
	}
	h, _ := v.Host(name)
	who, err := Identify(logOf(h.Facts, v.Spec(name)))
	if err != nil || who.Cluster != v.ClusterID() {
		return Member{}, false
	}
	return v.ByID(who.Member)
}

// ownData checks that the data and the running etcd on a host belong to this cluster. The host
// may have been reassigned to another cluster.
func ownData(name string) Safeguard {
	const hint = "if this host belongs to another cluster, correct the inventory; if a new member started its own cluster by mistake, " +
		"add -waive=own-data"
	return waivable(Safeguard{Name: "own-data", Show: "ETCDCTL_ENDPOINTS=HOST:2379 etcdctl endpoint status -w json",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			own := v.ownID()
			if l := v.LookAt(name); l.Answers() && l.ClusterID != own {
				return &Refusal{Host: name, Found: fmt.Sprintf("a member of cluster %s answers on this host, but this is cluster %s", ID(l.ClusterID), ID(own)), Needed: "a host of this cluster", Hint: hint}
			}
			head := logOf(facts, v.Spec(name))
			if len(head) == 0 {
				// A member of this cluster has a WAL here before systemd reports it as active.
				if hidden := hiddenIn(name, facts, dataDirs(v.Spec(name))...); hidden != nil || v.LookAt(name).Answers() || facts.Units[v.unit(name)].Active != "active" {
					return hidden
				}
				return &Refusal{Host: name, Found: fmt.Sprintf("etcd is running on this host, but it does not answer and has no data in %s", strings.Join(dataDirs(v.Spec(name)), " or ")), Needed: "a member of this cluster on the host, or no etcd at all",
					Hint: hint, Show: "systemctl status etcd; ss -ltnp"}
			}
			if who, err := Identify(head); err != nil || who.Cluster != own {
				return &Refusal{Host: name, Found: fmt.Sprintf("the data on this host belongs to cluster %s, but this is cluster %s", ID(who.Cluster), ID(own)), Needed: "data of this cluster", Hint: hint}
			}
			return nil
		}})
}

// isStopped checks that etcd is stopped, so that no data is moved while a process uses it.
func isStopped(name string) Safeguard {
	return Safeguard{Name: "stopped", Show: "systemctl is-active etcd; ss -ltnp", Passing: Looking, Ports: true,
		Holds: func(v View) error {
			if err := stopped(name)(v); err != nil {
				return err
			}
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			spec := v.Spec(name)
			for _, port := range []int{spec.ClientPort, spec.PeerPort} {
				if by, taken := facts.Ports[port]; taken {
					return fmt.Errorf("%s still listens on port %d of %s", by, port, name)
				}
			}
			return nil
		}}
}

// Stamp formats a time for the names of directories that are set aside.
func Stamp(t time.Time) string { return t.UTC().Format("20060102T150405Z") }
