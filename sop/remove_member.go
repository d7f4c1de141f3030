package sop

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// RemoveMember takes one host's member out of the cluster, and gives up an add
// that was cut off.
//
// The references go first, so that no client is left with an endpoint that is
// about to vanish; then the leadership, if it is there; then the member; only
// when the others have agreed on that is its etcd stopped and its data set
// aside. A host that is dead is passed over, and named.
//
// A member that was announced for the host with a wrong scheme or port, and has never
// started, counts as the host's. To remove a member by ID or name, use Site.Removal.
//
// A member whose data is proved to be wrong counts as dead, and an alarm of
// etcd's about it does not keep it; see ReplaceMember. Under that alarm nobody is
// served, so the references wait until it is taken back.
type RemoveMember struct {
	Host string // inventory name of the host whose member is to go
	// Stamp names what is set aside: time.Format("20060102T150405Z").
	Stamp string

	keepHost bool // leave etcd and its data on the host as they are
}

// String implements Procedure.
func (p RemoveMember) String() string { return "removeMember " + p.Host }

// Subject is the host that may be in neither inventory nor member list.
func (p RemoveMember) Subject() string { return p.Host }

// Asks for what the members' data hashes to, which the plan depends on.
func (p RemoveMember) Asks(s *Scope) { s.Hash = s.Hash || s.AllHosts }

// Refuses a host that nobody knows, unless it was removed from here: then this
// is a rerun.
func (p RemoveMember) Refuses(v View) error {
	if err := v.unclear(p.Host); err != nil {
		return err
	}
	_, listed := v.leaving(p.Host)
	_, inFile := v.Wanted.Host(p.Host)
	if listed || inFile || !v.Exists() || validHost(p.Host) != nil || v.wasOurs(p.Host) {
		return nil
	}
	return refuse("known-host", p.Host, "name a host, or a member by its ID or name; look at the members with: status", "%s is in neither inventory nor member list", p.Host)
}

// Plan implements Procedure.
func (p RemoveMember) Plan(v View) (Plan, error) {
	h := p.Host
	if err := v.named(h); err != nil {
		return Plan{}, refuse("valid-host", h, "name the host as in the inventory", "%v", err)
	}
	if !v.Exists() {
		return Plan{}, v.nobody(cmp.Or(v.asItWas(), "look at it with: status; to take a whole cluster down: destroyCluster"))
	}
	m, listed := v.leaving(h)
	_, inFile := v.Wanted.Host(h)
	hv, _ := v.Host(h)
	refs := v.refreshmentOf(change{without: []string{h}})
	needs := p.needs(v, m, listed)
	var outlived []Alarm
	if !m.Learner { // giving up an add works under any alarm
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
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("an even number of voters (%d) bears no more failures than one less", len(v.Voters())-1))
	}
	if wrong := v.provedWrong(h); wrong != nil {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("%v: it counts as dead, and nothing of it is copied; afterwards it can be made anew: addMember %s", wrong, h))
	}
	if !hv.Reachable() {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("%s cannot be reached: its etcd is not stopped and its data stays; purgeHost %s when it is back", h, h))
	}
	references := func() {
		if listed || !v.fresh(h) {
			plan.Needs, plan.Warnings = append(plan.Needs, refs.needs...), append(plan.Warnings, refs.warnings()...)
			plan.Stages = append(plan.Stages, Stage{"take it out of the references", refs.steps()})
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
			plan.Stages = append(plan.Stages, Stage{"take back the alarm", []Step{disarm(v, a)}})
		}
		references()
		plan.Needs, plan.GiveUp = beforeServing(plan.Needs), ""
	}
	// A pending member may never have got to its host, or have founded another cluster there.
	if own := ownData(h); listed && m.pends() && hv.Reachable() {
		if why := own.unwaived(own.Holds(v), v.waived); errors.Is(why, ErrRefused) {
			p.keepHost = true
			plan.Finishes = p
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("%s is left as it is: %s; to stop etcd there and set that data aside afterwards: removeMember %s -waive=own-data", h, plain(why), h))
		}
	}
	if hv.Reachable() && !p.keepHost && (listed && v.addressable(m) || v.leftovers(h)) {
		plan.Warnings = append(plan.Warnings, v.dataWarnings(h)...)
		plan.Stages = append(plan.Stages, Stage{"stop it and set its data aside", retire(v, h, p.Stamp)})
	}
	if inFile {
		plan.Stages = append(plan.Stages, Stage{"take it out of the inventory", []Step{strike(h)}})
	}
	return plan.ifOpen(v), nil
}

// giveUp takes back what was done: until the member is gone only references
// were changed; once its data is set aside it can be added again. One that pends is
// finished instead.
func (p RemoveMember) giveUp(v View, m Member, listed bool) string {
	switch {
	case listed && !m.pends():
		return "reloadConfig"
	case !listed && v.leftovers(p.Host), listed && !v.addressable(m):
		return ""
	}
	return "addMember " + p.Host
}

// needs leaves out what a member that is to go cannot be asked for: it may be
// dead, cut off or slow, or have raised the alarm itself.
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
	if v.counts(m) { // else no upgrade could be finished before it is gone
		common = append(common, oneMinor())
	}
	return slices.Concat(common, []Safeguard{canRemove(m.ID)}, v.spares(m), []Safeguard{othersAnswer(m.ID)})
}

// inTheWay reports whether a voter that counts as dead may go under NOSPACE: as long as it
// is listed nothing can be defragmented.
func (v View) inTheWay(m Member, outlived []Alarm) bool {
	return !m.Learner && !v.counts(m) && len(outlived) == 0 && onlyFull().Holds(v) == nil
}

// leave removes the member.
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

// spares is keepsSpare for one that is any help now.
func (v View) spares(m Member) []Safeguard {
	if v.provedWrong(v.HostOf(m)) != nil {
		return nil
	}
	return []Safeguard{keepsSpare(m.ID)}
}

// giveUp takes a learner off the list.
func giveUp(v View, m Member) Step {
	h := v.HostOf(m)
	return Step{ID: StepRemoveMember, Title: "remove member " + ID(m.ID), Act: Expel{ID: m.ID, Host: h}, Until: isGone(m.ID), Etcd: true,
		Needs: []Safeguard{quorate(), oneCluster(h), sameList(h), nothingPending(h)}}
}

// expel hands the leadership over, to a voter on one of some hosts or to anyone,
// and removes a voter.
func expel(v View, m Member, to []string, more ...Safeguard) []Step {
	h := v.HostOf(m)
	if len(v.Wanted.Postgres) > 0 {
		more = append(more, knowsAnother(m.ID, v.IDs()))
	}
	return []Step{
		{ID: StepTransferLeader, Title: "hand over the leadership", Act: MoveLeader{From: h, To: to}, Until: either(isGone(m.ID), leadsAmongOthers(m.ID, h)),
			Patience: Electing, Etcd: true, Needs: changeNeeds(h, hasHeir(h, to...))},
		{ID: StepRemoveMember, Title: "remove member " + ID(m.ID), Act: Expel{ID: m.ID, Host: h}, Until: isGone(m.ID), Etcd: true,
			Needs: slices.Concat(changeNeeds(h, othersAnswer(m.ID), canRemove(m.ID)), more, []Safeguard{settledToRemove(m.ID), notLeading(m.ID)})},
	}
}

// strike takes a host out of the inventory.
func strike(h string) Step {
	return Step{ID: StepRemoveFromInventory, Title: "remove from the inventory", Act: EditInventory{Host: h, Remove: true}, Until: unwanted(h)}
}

// leadsAmongOthers holds when the voters but for the one on a host agree on a
// leader that is not there. What that one itself says does not matter: it may
// be cut off, and that may be why it is to go.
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

// othersAnswer: each voter is there but for the one that is to go. Where that one is
// dead, others may be: one of them has to be the first to go, and it lowers nothing.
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

// notLeading: the member to go does not lead.
func notLeading(id uint64) Safeguard {
	return Safeguard{Name: "leader-handed-over", Show: "etcdctl endpoint status --cluster -w table",
		Holds: func(v View) error {
			if l, ok := v.Leader(); ok && l.ID == id && len(v.Voters()) > 1 {
				return &Refusal{Host: v.HostOf(l), Found: "it leads", Needed: "another leader", Hint: "run the same command again"}
			}
			return nil
		}}
}

// heir picks the voter that the leadership of a host goes to: of those that have
// been up for some time the living one that is closest behind, if it is close; of
// those on some hosts, where they are named.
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
		if h == from || len(among) > 0 && !slices.Contains(among, h) || l.Leader == 0 || l.Applied+MaxLag < head {
			continue
		}
		// One that has just started has to wait before it lets members change.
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

// hasHeir: another voter can take the leadership over.
func hasHeir(from string, among ...string) Safeguard {
	return Safeguard{Name: "heir", Show: "etcdctl endpoint status --cluster -w table", Passing: Electing,
		Holds: func(v View) error {
			if _, ok := v.heir(from, among...); !ok {
				return fmt.Errorf("no other living voter%s is at most %d entries behind", onOneOf(among), MaxLag)
			}
			return nil
		}}
}

// onOneOf says among whom it has to be, where it has to.
func onOneOf(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return " on " + strings.Join(names, " or ")
}

// fresh reports whether no reference names a host any more.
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

// noMember: no member of this cluster lives on a host. The others may know the machine
// by another name, address or port than the inventory.
func noMember(name string) Safeguard {
	return Safeguard{Name: "no-member", Show: "etcdctl member list",
		Holds: func(v View) error {
			m, lives := v.livesOn(name)
			if !lives {
				return nil
			}
			hint := "to take it out, name it as the member list does: removeMember " + v.HostOf(m)
			if !v.addressable(m) {
				hint = "to take it out, name it by its ID: " + v.removeCommand(m)
			}
			if _, inFile := v.Wanted.Host(name); inFile {
				hint = "correct the inventory: its name of the host, etcd_peer_port and etcd_scheme have to give the URL that the member list has; if the member's URL is the wrong one: " + v.removeCommand(m)
			}
			return &Refusal{Host: name, Found: fmt.Sprintf("member %s of cluster %s lives there, and is listed at %s, not %s", ID(m.ID), ID(v.ClusterID()), strings.Join(m.PeerURLs, ","), v.PeerURL(name)),
				Needed: "a host without a member", Hint: hint}
		}}
}

// livesOn gives the member that answers on a host, or whose data is there.
func (v View) livesOn(name string) (Member, bool) {
	if l := v.LookAt(name); l.Answers() && l.ClusterID == v.ClusterID() {
		return v.ByID(l.MemberID)
	}
	h, _ := v.Host(name)
	who, err := Identify(logOf(h.Facts, v.onDisk(name)))
	if err != nil || who.Cluster != v.ClusterID() {
		return Member{}, false
	}
	return v.ByID(who.Member)
}

// ownData: what lies or runs on a host is of this cluster. A host may have been
// given to another one meanwhile.
func ownData(name string) Safeguard {
	const hint = "correct the inventory if this host is another cluster's; a newcomer that founded one of its own by mistake is what the waiver is for"
	return Safeguard{Name: "own-data", Show: "ETCDCTL_ENDPOINTS=HOST:2379 etcdctl endpoint status -w json",
		Risk: "a member of another cluster is stopped, and its data is set aside",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			own := v.ownID()
			if l := v.LookAt(name); l.Answers() && l.ClusterID != own {
				return &Refusal{Host: name, Found: fmt.Sprintf("a member of cluster %s answers there, this is cluster %s", ID(l.ClusterID), ID(own)), Needed: "a host of this cluster", Hint: hint}
			}
			head := logOf(facts, v.onDisk(name))
			if len(head) == 0 {
				// One of ours has a log here before systemd calls it active.
				if hidden := hiddenIn(name, facts, dataDirs(v.onDisk(name))...); hidden != nil || v.LookAt(name).Answers() || facts.Units[v.unit()].Active != "active" {
					return hidden
				}
				return &Refusal{Host: name, Found: fmt.Sprintf("an etcd runs there that does not answer us, and it has no data in %s", strings.Join(dataDirs(v.onDisk(name)), " or ")), Needed: "a member of this cluster, or none",
					Hint: hint, Show: "systemctl status etcd; ss -ltnp"}
			}
			if who, err := Identify(head); err != nil || who.Cluster != own {
				return &Refusal{Host: name, Found: fmt.Sprintf("its data is of cluster %s, this is cluster %s", ID(who.Cluster), ID(own)), Needed: "data of this cluster", Hint: hint}
			}
			return nil
		}}
}

// isStopped: nothing is moved away under a running process.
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

// Stamp names what is set aside at a moment.
func Stamp(t time.Time) string { return t.UTC().Format("20060102T150405Z") }
