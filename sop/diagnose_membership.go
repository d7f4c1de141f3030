package sop

import (
	"fmt"
	"slices"
	"strings"
)

// The diagnoses in this file are repaired by adding or removing members.

func membershipRules() []rule {
	pending := memberSafeguards("nothing-pending", "inventory-agrees", "references-reachable", "known-host")
	drift := []string{"inventory-agrees", "references-reachable", "reachable", "blank-host"}
	return []rule{
		{id: "member-unstarted", severity: SeverityError, explains: pending, detect: unstartedMembers,
			cause: "A member was added and never started, or its peer URL is mistyped; it blocks every other membership change."},
		{id: "learner-left", severity: SeverityError, explains: pending, detect: leftLearners,
			cause: "A learner was added and neither promoted nor removed; it blocks every other membership change."},
		{id: "member-not-in-inventory", severity: SeverityError, explains: memberSafeguards(drift...), detect: membersNotInInventory,
			cause: "The member was added by other means, or this copy of the inventory is outdated."},
		{id: "host-not-member", severity: SeverityError, explains: append(drift, "one-cluster", "member-data"), detect: hostsNotMembers,
			cause: "The host's member was removed or never added, or this copy of the inventory is outdated."},
	}
}

// skippingClients lets a call go on without the hosts that cannot be reached. Their files
// are recorded as pending updates.
func (v View) skippingClients(a advice, subject string) advice {
	away := slices.DeleteFunc(v.referenceHosts(), func(h string) bool {
		hv, observed := v.Host(h)
		return h == subject || observed && hv.Reachable()
	})
	return a.waiving("status", perHost("references-reachable", away)...)
}

// besideOthers lets a call go on although other hosts than its subject differ between the
// inventory and the member list: two such hosts would block each other.
func (v View) besideOthers(a advice, subject string, alsoMissing ...string) advice {
	missing, extra := v.drift(subject)
	if len(missing)+len(extra)+len(alsoMissing) > 0 {
		return a.waiving("status", "inventory-agrees")
	}
	return a
}

// removing removes one member.
func (v View) removing(m Member) advice {
	a := runTarget(targetRemoveMember, v.removalOperand(m))
	if !v.inInventory(m) && m.pends() {
		return a
	}
	return v.besideOthers(v.skippingClients(a, v.HostOf(m)), v.HostOf(m))
}

func (v View) adding(name string, alsoMissing ...string) advice {
	return v.besideOthers(v.skippingClients(runTarget(targetAddMember, name), name), name, alsoMissing...)
}

// mustRebuild reports whether a member has to be removed and added again.
func (v View) mustRebuild(s memberState) bool {
	return s.listed && s.expected(v) && s.reachable && (s.dataLost() && !v.servesOthers(s) || v.provedWrong(s.host) != nil || v.crashesUnexplained(s))
}

// servesOthers reports whether a host runs a member of another cluster that has more members.
func (v View) servesOthers(s memberState) bool {
	return s.data == dataForeign && s.look.Answers() && slices.ContainsFunc(s.look.Members, func(m Member) bool {
		_, ours := v.Wanted.Host(v.HostOf(m))
		return !ours
	})
}

// clearing stops what runs on a host, removes its member if it has one, and sets its data
// aside. The host stays in the inventory with its variables.
func (v View) clearing(s memberState, alsoMissing ...string) (remedy []advice) {
	remove := v.besideOthers(v.skippingClients(runTarget(targetRemoveMember, s.host).withValue(flagInventory, "none"), s.host), s.host, alsoMissing...)
	if s.data == dataForeign {
		remove = remove.waiving("status", "own-data:"+s.host)
	}
	if s.data == dataForeign && s.look.Answers() {
		remedy = append(remedy, runTarget(targetStopMember, s.host).waiving("status", "own-data:"+s.host))
	}
	if s.wrongPeerURL(v) {
		remedy = append(remedy, v.removing(s.member))
	}
	return append(remedy, remove)
}

// rebuilding replaces every member whose data is unusable with a new one on the same host.
// All are removed first: no member can be added while a voter is down.
func (v View) rebuilding() (remedy []advice) {
	if !v.Linear {
		return nil
	}
	broken := slices.Concat( // a member that answers cannot be removed while another is down
		v.statesWhere(func(s memberState) bool { return !s.alive && v.mustRebuild(s) }),
		v.statesWhere(func(s memberState) bool { return s.alive && v.mustRebuild(s) }))
	var names []string
	for _, s := range broken {
		remedy, names = append(remedy, v.clearing(s, names...)...), append(names, s.host)
	}
	remedy = stopsFirst(remedy)
	for i, h := range names {
		remedy = append(remedy, v.adding(h, names[i+1:]...))
	}
	return remedy
}

// stopsFirst moves stopMember to the front: a foreign member that answers blocks every removal.
func stopsFirst(remedy []advice) []advice {
	slices.SortStableFunc(remedy, func(a, b advice) int {
		return slices.Index([]bool{true, false}, a.calls(targetStopMember)) - slices.Index([]bool{true, false}, b.calls(targetStopMember))
	})
	return remedy
}

// without returns the View that is expected after these members were removed.
func (v View) without(removed []memberState) View {
	gone := func(id uint64) bool {
		return slices.ContainsFunc(removed, func(s memberState) bool { return s.member.ID == id })
	}
	corrupt := slices.ContainsFunc(removed, func(s memberState) bool { return v.provedWrong(s.host) != nil })
	remaining := func(all []Member) []Member {
		return slices.DeleteFunc(slices.Clone(all), func(m Member) bool { return gone(m.ID) })
	}
	v.Members = remaining(v.Members)
	v.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l Look) bool {
		return slices.ContainsFunc(removed, func(s memberState) bool { return s.host == l.Host })
	})
	for i, l := range v.Looks {
		v.Looks[i].Members = remaining(l.Members)
		v.Looks[i].Alarms = slices.DeleteFunc(slices.Clone(l.Alarms), func(text string) bool {
			a := parseAlarm(text)
			return a.Kind == "CORRUPT" && (gone(a.Member) || corrupt)
		})
	}
	return v
}

func foreignData(v View, s memberState) *finding {
	f := &finding{message: fmt.Sprintf("%s has data of cluster %s, and this is cluster %s (cluster ID mismatch)", s.host, ID(s.owner.Cluster), ID(v.ownID())),
		manual: "Check that you no longer need cluster " + ID(s.owner.Cluster) + ".", loses: "nothing of this cluster; the other cluster's data on " + s.host + " is set aside", remedy: v.rebuilding()}
	if v.servesOthers(s) || !s.reachable {
		f.manual = fmt.Sprintf("The host is in use by another cluster. Remove its member from this cluster with etcdctl member remove "+
			"%s, and remove the host from the inventory.", ID(s.member.ID))
		f.loses, f.remedy = "", nil
	}
	return f
}

func wiped(v View, s memberState) *finding {
	f := &finding{remedy: v.rebuilding()}
	switch {
	case s.data == dataMissing:
		f.message = fmt.Sprintf("the member on %s has no data in %s", s.host, strings.Join(dataDirs(v.Spec(s.host)), " or "))
		f.manual = "If its data disk is not mounted, mount it and run status again."
	case s.data == dataRemoved && (!s.listed || s.member.ID == s.owner.Member):
		f.message = fmt.Sprintf("%s has the data of member %s, which was removed from the cluster", s.host, ID(s.owner.Member))
	case s.data == dataRemoved:
		f.message = fmt.Sprintf("%s has the data of member %s, but its member is %s", s.host, ID(s.owner.Member), ID(s.member.ID))
	default:
		f.message = "the member on " + s.host + " has lost raft entries that it had acknowledged"
	}
	if s.crash.line != "" {
		f.message += ": " + s.crash.line
	}
	return f
}

func damaged(v View, s memberState) *finding {
	return &finding{message: s.exits(), remedy: v.rebuilding()}
}

// hostFor returns the host of the inventory that a member belongs to.
func (v View) hostFor(m Member) (memberState, bool) {
	on := v.statesWhere(func(s memberState) bool { return s.listed && s.member.ID == m.ID })
	if len(on) == 0 {
		return memberState{host: v.HostOf(m)}, false
	}
	return on[0], true
}

func unstartedMembers(v View) (all []finding) {
	for _, m := range v.some(func(m Member) bool { return !m.Started() && !v.Alive(m) }) {
		s, wanted := v.hostFor(m)
		if wanted && s.expected(v) && !m.Learner { // it has data, so a rule for members applies
			continue
		}
		f := finding{host: s.host, message: describeMembers([]Member{m}) + " has never joined"}
		if s.crash.line != "" {
			f.message += ": " + s.crash.line
		}
		switch {
		case !v.Linear:
		case wanted && !s.wrongPeerURL(v) && s.reachable:
			again := append(v.clearing(s), v.adding(s.host))
			if f.remedy = again; s.crash.kind == crashNone && !s.dataLost() || s.data == dataMissing {
				f.remedy = v.firstAccepted([]advice{v.adding(s.host)}, again)
			}
		default:
			f.remedy = []advice{v.removing(m)}
		}
		all = append(all, f)
	}
	return all
}

func leftLearners(v View) (all []finding) {
	for _, m := range v.some(func(m Member) bool { return m.Learner && (m.Started() || v.Alive(m)) }) {
		s, wanted := v.hostFor(m)
		f := finding{host: s.host, message: describeMembers([]Member{m}) + " was not promoted", remedy: []advice{v.removing(m)}}
		switch {
		case v.Alive(m) && v.addressable(m):
			f.manual = "If the member is not wanted, run " + v.removeCommand(m) + " instead."
			f.remedy = v.firstAccepted([]advice{v.adding(s.host)}, f.remedy)
		case wanted && s.reachable && !s.wrongPeerURL(v): // a rule for members brings it back
			f.remedy, f.manual = nil, "Bring it back as described above, or run "+v.removeCommand(m)+"."
		default:
			f.message += ", and does not answer"
		}
		all = append(all, f)
	}
	return all
}

func membersNotInInventory(v View) (all []finding) {
	if inventoryURLMismatch(v) != "" || v.usurped() {
		return nil
	}
	for _, m := range v.some(func(m Member) bool { return !m.pends() }) {
		s, wanted := v.hostFor(m)
		if wanted {
			continue
		}
		f := finding{host: s.host, message: describeMembers([]Member{m}) + " is not in the inventory", manual: "If there is a newer copy of the inventory, use that instead."}
		switch {
		case v.Alive(m) && sameHash().Holds(v) != nil: // addMember would refuse, and the repair needs its host
			f.manual += " Otherwise add " + s.host + " to the inventory."
		case !v.Alive(m) && v.Linear && (!v.Votes().HasQuorum() || slices.ContainsFunc(v.Looks, func(l Look) bool { return l.Leader == m.ID })):
			f.message += ", and does not answer"
			f.manual = "It may be part of the quorum that serves. Repair the network between the admin host and " + s.host + ", and add " + s.host + " to the inventory."
		case v.Alive(m) && v.addressable(m):
			f.remedy = []advice{v.adding(s.host)}
		case v.Alive(m):
			f.manual = "Add its host to the inventory, with the etcd_peer_port that it uses."
		case v.Linear:
			f.message += ", and does not answer"
			f.manual, f.remedy = "If it can be brought back, do that. Run the command only if it is gone for good.", []advice{v.removing(m)}
		}
		all = append(all, f)
	}
	return all
}

func hostsNotMembers(v View) (all []finding) {
	if !v.Linear || inventoryURLMismatch(v) != "" || v.usurped() {
		return nil
	}
	outside := v.statesWhere(func(s memberState) bool { return !s.listed })
	var clear, add []advice
	var later []string
	for _, s := range slices.Backward(outside) {
		switch {
		case !s.reachable, v.Admin.departing[s.host] != "":
			clear = append(clear, v.besideOthers(v.skippingClients(runTarget(targetRemoveMember, s.host), s.host), s.host))
			continue
		case v.servesOthers(s):
			continue
		case s.data == dataRemoved || s.data == dataForeign || s.unit.Runs():
			clear = append(clear, v.clearing(s)...)
		}
		add = append([]advice{runTarget(targetAddMember, s.host)}, add...)
		if add[0] = v.skippingClients(add[0], s.host); len(later) > 0 || slices.ContainsFunc(outside, v.servesOthers) || len(v.strays()) > 0 {
			add[0] = add[0].waiving("status", "inventory-agrees")
		}
		later = append(later, s.host)
	}
	for _, s := range outside {
		f := finding{host: s.host, message: s.host + " is in the inventory but is not a member", remedy: slices.Concat(clear, add),
			manual: "If the host is not meant to be a member, remove it from " + v.Inventory.Path + " instead."}
		switch {
		case v.Admin.departing[s.host] != "":
			f.message, f.manual = f.message+": "+v.Admin.departing[s.host]+" was interrupted after it had removed the member", "If that command has further work, run it again instead."
		case !s.reachable:
			f.message, f.manual = f.message+", and cannot be reached", "If the host is meant to be a member, bring it back and run status again."
		case v.servesOthers(s):
			f.message, f.manual, f.remedy = f.message+": it serves cluster "+ID(s.owner.Cluster), "Remove it from "+v.Inventory.Path+".", nil
		case s.data == dataRemoved:
			f.message += fmt.Sprintf(": its member %s has been permanently removed", ID(s.owner.Member))
			f.loses = unconfirmedLoss(v)
		case s.data == dataForeign:
			f.message, f.loses = f.message+": it has data of cluster "+ID(s.owner.Cluster), "nothing of this cluster; the other cluster's data on "+s.host+" is set aside"
		}
		if len(f.remedy) > 0 && slices.ContainsFunc(outside, func(o memberState) bool { return o.reachable && dataHidden(v, o.host) }) {
			f = askRoot(f.message) // that data may have to be set aside, and may be a last copy
			f.host = s.host
		}
		all = append(all, f)
	}
	return all
}

// unconfirmedLoss says what is lost with the data of removed members, if only one voter is left, as
// after force-new-cluster, or was left by a removal. Later voters have only copied its data.
func unconfirmedLoss(v View) string {
	removed := v.statesWhere(func(s memberState) bool { // without a quorum, an unlisted member is not known to be removed
		return !s.listed && (s.data == dataRemoved || v.Exists() && !v.Linear && s.owner.Cluster == v.ClusterID())
	})
	leftOneVoter := func(s memberState) bool {
		conf, err := v.installation(s.host).Configured() // its database is too costly to read for this
		return len(v.some(func(m Member) bool { return !m.Learner && m.Started() })) == 1 || err == nil && len(conf.Initial) == 2
	}
	if !slices.ContainsFunc(removed, leftOneVoter) {
		return ""
	}
	return "any writes that the only remaining voter had lost, since no other voter confirmed its data; the data on " + hostList(removed) + " is set aside"
}

// strays are the members that belong to no host of the inventory.
func (v View) strays() []Member {
	return v.some(func(m Member) bool { _, wanted := v.hostFor(m); return !wanted })
}
