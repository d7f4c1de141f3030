package view

import (
	"cmp"
	"slices"
)

// Several clusters can answer one observation, also under one ID: force-new-cluster keeps the cluster ID, and
// raises the term. This file decides which of them is the inventory's cluster. All other code asks IsOwnAnswer.

// ChooseCluster returns the reports of v, with those of other clusters marked. last is the previous
// observation of the same run.
//
// The inventory's hosts decide, together with the hosts that the cluster is known to have moved to. Any other
// host counts only if those list it, and it lists them. Otherwise its answer is no report of a member, and is
// left to ReportOn. An answer with another cluster ID stays, so that safeguard one-cluster can refuse.
func ChooseCluster(v, last View) []Look {
	c := chooser{v: v, last: last}
	id := mostFrequentID(v, c.isOnInventoryHost)
	if id == 0 {
		id = mostFrequentID(v, c.mayDecide)
	}
	own := c.bestOf(c.sidesOf(id))
	looks := slices.Clone(v.Looks)
	for i, l := range looks {
		hasOtherID := id != 0 && l.ClusterID != id
		if !l.Answers() || hasOtherID || c.belongsTo(own, l) {
			continue
		}
		l.isSeparate = true
		looks[i] = l
		if !c.isOnInventoryHost(l) && !c.v.ListsHostOf(own, l) {
			looks[i] = Look{Endpoint: l.Endpoint, Host: l.Host, Problem: "it answers for a cluster outside the inventory"}
			looks[i].outsider = &l
		}
	}
	return looks
}

// IsOwnAnswer reports whether a report comes from the inventory's cluster.
func (v View) IsOwnAnswer(l Look) bool {
	return l.Answers() && !l.isSeparate && l.ClusterID == v.ClusterID()
}

// LeadsSeparateCluster reports whether an answer has the cluster's ID, and comes from the leader of another one.
func (l Look) LeadsSeparateCluster() bool { return l.isSeparate && l.Leader == l.MemberID }

// Outsiders returns the answers that ChooseCluster has taken out of the reports.
func Outsiders(v View) (all []Look) {
	for _, l := range v.Looks {
		if l.outsider != nil {
			all = append(all, *l.outsider)
		}
	}
	return all
}

// ChoiceNeedsHosts reports whether ChooseCluster depends on the files and units of the inventory's hosts.
func (v View) ChoiceNeedsHosts() bool {
	return slices.ContainsFunc(v.Looks, Look.Answers) && !chooser{v: v}.inventoryAnswers()
}

// OwnVoterReports returns the reports that have the cluster's member list, the most current first: by term, and
// the leader before its followers.
func OwnVoterReports(v View) []Look {
	lacksList := func(l Look) bool { return !v.IsOwnAnswer(l) || len(l.Members) == 0 }
	own := slices.DeleteFunc(slices.Clone(v.Looks), lacksList)
	slices.SortStableFunc(own, func(a, b Look) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), CompareBools(b.Leader == b.MemberID, a.Leader == a.MemberID))
	})
	return own
}

// mostFrequentID returns the cluster ID of most answers that count, or zero. The recorded ID wins a tie.
func mostFrequentID(v View, counts func(Look) bool) (best uint64) {
	if id, isOnly := onlyClusterID(v.Looks); isOnly {
		isCounted := func(l Look) bool { return l.Answers() && counts(l) }
		if slices.ContainsFunc(v.Looks, isCounted) {
			return id
		}
		return 0
	}
	count := map[uint64]int{}
	for _, l := range v.Looks {
		if l.Answers() && counts(l) {
			count[l.ClusterID]++
		}
	}
	for id, n := range count {
		isRecorded := CompareBools(id == v.Admin.ClusterID, best == v.Admin.ClusterID)
		if cmp.Or(cmp.Compare(n, count[best]), isRecorded, cmp.Compare(best, id)) > 0 {
			best = id
		}
	}
	return best
}

// onlyClusterID reports whether all answers have one cluster ID. Nearly every question about a member asks for
// the cluster's ID, and this usual case needs no counting.
func onlyClusterID(reports []Look) (id uint64, isOnly bool) {
	for i := range reports {
		switch l := &reports[i]; {
		case !l.Answers():
		case !isOnly:
			id, isOnly = l.ClusterID, true
		case l.ClusterID != id:
			return 0, false
		}
	}
	return id, isOnly
}

type chooser struct{ v, last View }

// A side is the answers of voters that take each other for members of one cluster.
type side []Look

func (c chooser) isOnInventoryHost(l Look) bool { return isInInventory(c.v, l.Host) }

// isOnCurrentHost leaves out the hosts that the inventory still lists after their removal.
func (c chooser) isOnCurrentHost(l Look) bool {
	return c.isOnInventoryHost(l) && !isRecordedAsRemoved(c.v, l.Host)
}

func (c chooser) inventoryAnswers() bool {
	return slices.ContainsFunc(c.v.Looks, func(l Look) bool { return l.Answers() && c.isOnCurrentHost(l) })
}

// mayDecide reports whether an answer has a say in the choice.
func (c chooser) mayDecide(l Look) bool {
	if c.isOnInventoryHost(l) || c.last.HadMember(l) {
		return true
	}
	if c.inventoryAnswers() {
		return false
	}
	isOnListedHost := func(m Member) bool { return isInInventory(c.v, c.v.HostOf(m)) }
	return slices.ContainsFunc(l.Members, isOnListedHost) || isForwardedTo(c.v, l.Endpoint)
}

// HadMember reports whether a later answer comes from a member of this observation that has not left the others.
// A run follows its cluster in this way, also if it does not edit the inventory.
func (v View) HadMember(l Look) bool {
	if _, listed := v.ByID(l.MemberID); !listed || l.ClusterID != v.ClusterID() || v.hadSeparate(l) {
		return false
	}
	kept := MembersWhere(v, func(m Member) bool { return !m.Learner && hasMember(l, m.ID) })
	return 2*len(kept) >= len(v.Voters())
}

// hadSeparate reports whether this observation found the process of a later answer in another cluster.
func (v View) hadSeparate(l Look) bool {
	return slices.ContainsFunc(slices.Concat(v.Looks, Outsiders(v)), func(o Look) bool {
		return o.isSeparate && o.Endpoint == l.Endpoint && o.MemberID == l.MemberID && o.ClusterID == l.ClusterID
	})
}

// sidesOf groups the answers with a cluster ID, and returns the groups that have a say.
func (c chooser) sidesOf(id uint64) (sides []side) {
	rest := slices.DeleteFunc(slices.Clone(c.v.Looks), func(l Look) bool {
		return !l.Answers() || l.ClusterID != id || len(l.Members) == 0
	})
	for len(rest) > 0 {
		s := side{rest[0]}
		rest = rest[1:]
		for i := 0; i < len(s); i++ {
			rest = slices.DeleteFunc(rest, func(l Look) bool {
				joins := ListEachOther(s[i], l)
				if joins {
					s = append(s, l)
				}
				return joins
			})
		}
		if slices.ContainsFunc(s, c.mayDecide) {
			sides = append(sides, s)
		}
	}
	return sides
}

// ListEachOther reports whether two answers come from one cluster. Those with one member ID are from one process,
// or from a clone. A clone has published other URLs, or has dropped the other members.
func ListEachOther(a, b Look) bool {
	if a.MemberID != b.MemberID {
		areBothListed := hasMember(a, b.MemberID) && hasMember(b, a.MemberID)
		return areBothListed || follows(a, b) || follows(b, a)
	}
	isSameEntry := func(m, o Member) bool { return m.ID == o.ID && slices.Equal(m.ClientURLs, o.ClientURLs) }
	isSameHost := a.Host != "" && a.Host == b.Host
	return isSameHost || slices.EqualFunc(a.Members, b.Members, isSameEntry)
}

// follows reports whether a member takes its log from a leader that lists it, even if its own list is damaged.
func follows(follower, leader Look) bool {
	return follower.Leader == leader.MemberID && hasMember(leader, follower.MemberID)
}

func hasMember(l Look, id uint64) bool {
	_, listed := MemberByID(l.Members, id)
	return listed
}

// bestOf returns the inventory's side, or nil. No term is compared: the first of equal sides wins.
func (c chooser) bestOf(sides []side) side {
	if len(sides) == 0 {
		return nil
	}
	return slices.MaxFunc(sides, func(a, b side) int {
		return cmp.Or(
			CompareBools(c.wasOwn(a), c.wasOwn(b)),
			CompareBools(!c.isLeftBehind(a, sides), !c.isLeftBehind(b, sides)),
			cmp.Compare(c.countHosts(a, sides), c.countHosts(b, sides)),
			CompareBools(a.hasLeader(), b.hasLeader()),
		)
	})
}

// wasOwn keeps a run from changing sides while its own one answers.
func (c chooser) wasOwn(s side) bool {
	return slices.ContainsFunc(s, func(l Look) bool { return !c.last.hadSeparate(l) })
}

// isLeftBehind reports whether a side has no quorum, and still lists a member that serves without it. Its own
// members were then removed, or that member was forced to go on after the quorum was lost.
func (c chooser) isLeftBehind(s side, sides []side) bool {
	goesOn := func(o side) bool { return o.hasLeader() && o.hasQuorum() && c.listsSide(s, o) }
	return !s.hasQuorum() && slices.ContainsFunc(sides, goesOn)
}

// countHosts counts the hosts that speak for a side. A host of the inventory that does not answer speaks for the
// side that lists it, unless that list is shown to be outdated.
func (c chooser) countHosts(s side, sides []side) int {
	counted := map[string]bool{}
	for _, l := range s {
		if !hasMember(l, l.MemberID) { // it is no member even by its own list
			continue
		}
		if c.isOnCurrentHost(l) {
			counted[l.Host] = true
		} else if !c.isOnInventoryHost(l) && c.mayDecide(l) {
			counted[HostOfURL(l.Endpoint)] = true
		}
	}
	if slices.ContainsFunc(sides, func(o side) bool { return c.listsSide(s, o) }) {
		return len(counted)
	}
	for _, m := range s[0].Members {
		if name := c.v.HostOf(m); isInInventory(c.v, name) && !ReportOn(c.v, name).Answers() {
			counted[name] = true
		}
	}
	return len(counted)
}

// listsSide reports whether s lists a member that answers for another side, o.
func (c chooser) listsSide(s, o side) bool {
	isOther := s[0].Endpoint != o[0].Endpoint
	return isOther && slices.ContainsFunc(o, func(l Look) bool { return c.v.ListsHostOf(s, l) })
}

// ListsHostOf reports whether one of some reports lists the member of an answer, at the address that has answered.
func (v View) ListsHostOf(reports []Look, l Look) bool {
	return slices.ContainsFunc(reports, func(own Look) bool {
		m, listed := MemberByID(own.Members, l.MemberID)
		if !listed {
			return false
		}
		return v.HostOf(m) == l.Host || slices.Contains(ReachableClientURLs(v, m), l.Endpoint)
	})
}

// belongsTo reports whether an answer is one of a side's members. A learner has no member list that could tell.
func (c chooser) belongsTo(s side, l Look) bool {
	if len(l.Members) > 0 {
		return slices.ContainsFunc(s, func(own Look) bool { return own.Endpoint == l.Endpoint })
	}
	isListed := slices.ContainsFunc(s, func(own Look) bool { return hasMember(own, l.MemberID) })
	return isListed || c.mayDecide(l)
}

func (s side) hasLeader() bool {
	return slices.ContainsFunc(s, func(l Look) bool { return l.Leader != 0 })
}

// hasQuorum reports whether a quorum of the voters in one of the side's lists answers.
func (s side) hasQuorum() bool {
	return slices.ContainsFunc(s, func(own Look) bool {
		voters := slices.DeleteFunc(slices.Clone(own.Members), func(m Member) bool { return m.Learner })
		quorum := Quorum(len(voters))
		answering := slices.DeleteFunc(voters, func(m Member) bool {
			return !slices.ContainsFunc(s, func(l Look) bool { return l.MemberID == m.ID })
		})
		return len(answering) >= quorum
	})
}

func isInInventory(v View, name string) bool {
	_, found := v.Wanted.Host(name)
	return found && name != ""
}

// CompareBools orders false before true.
func CompareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
