package view

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A Member is an entry of the member list.
type Member struct {
	ID         uint64
	Name       string // empty until the member has started for the first time
	PeerURLs   []string
	ClientURLs []string
	Learner    bool
}

// Started reports whether the member has ever run, which is when it publishes its name. It
// may not be running now.
func (m Member) Started() bool { return m.Name != "" }

// IsJoining reports whether the member is a learner or has never started. Its addition must be
// finished or canceled.
func (m Member) IsJoining() bool { return m.Learner || !m.Started() }

// SharesName reports whether another member has published the same name. etcd allows that.
func (v View) SharesName(m Member) bool {
	return m.Name != "" && slices.ContainsFunc(v.Members, func(o Member) bool { return o.ID != m.ID && o.Name == m.Name })
}

// MemberName returns the name that the member on a host has or would have.
func (v View) MemberName(name string) string { return InstallationOn(v, name).Name }

// At returns the member on a host, matched by peer URL and never by name.
func (v View) At(name string) (Member, bool) {
	return MemberByPeerURL(v.Members, v.PeerURL(name))
}

// MemberByPeerURL returns the first member that has exactly this peer URL.
func MemberByPeerURL(members []Member, peerURL string) (Member, bool) {
	for _, m := range members {
		if slices.Contains(m.PeerURLs, peerURL) {
			return m, true
		}
	}
	return Member{}, false
}

// HostOf returns the name of a member's host: the name in the inventory if the peer URL
// matches one of its hosts or resolves to one, or else the host part of the URL. A URL on loopback names no host,
// so such a member is on the host where it answers.
func (v View) HostOf(m Member) string {
	for _, hosts := range [][]inventory.Host{v.Wanted.Hosts, v.Newcomers} {
		for i := range hosts {
			if name := hosts[i].Name; slices.Contains(m.PeerURLs, v.PeerURL(name)) {
				return name
			}
		}
	}
	if len(m.PeerURLs) == 0 {
		return ""
	}
	if IsHostLocal(m.PeerURLs[0]) {
		for _, l := range answersOf(v, m) {
			if l.Host != "" {
				return l.Host
			}
		}
	}
	return v.listedNameOf(HostOfURL(m.PeerURLs[0]))
}

// listedNameOf returns the name under which another group lists the host that has an address, or that a host name
// resolves to. Otherwise it returns its argument.
func (v View) listedNameOf(hostName string) string {
	if v.Inventory.LoadedInventory == nil || v.Inventory.LoadedInventory.Inventory == nil {
		return hostName
	}
	for _, address := range slices.Concat([]string{hostName}, v.ResolvedAddresses[hostName]) {
		if name, isListed := v.Inventory.LoadedInventory.Inventory.NameOf(address); isListed && !isInInventory(v, name) {
			return name
		}
	}
	return hostName
}

// answersOf returns the answers that come from a member. Separate clusters can have the same IDs, so
// an answer with other client URLs for that member counts only if none has the same.
func answersOf(v View, m Member) []Look {
	isSameEntry := func(own Member) bool { return own.ID == m.ID && slices.Equal(own.ClientURLs, m.ClientURLs) }
	var withID, withEntry []Look
	for _, l := range v.Looks {
		if !l.Answers() || l.MemberID != m.ID {
			continue
		}
		withID = append(withID, l)
		if slices.ContainsFunc(l.Members, isSameEntry) {
			withEntry = append(withEntry, l)
		}
	}
	if len(withEntry) > 0 {
		return withEntry
	}
	return withID
}

// ByID returns the member with the given ID.
func (v View) ByID(id uint64) (Member, bool) {
	return MemberByID(v.Members, id)
}

// Alive reports whether a member answers now, as a member of this cluster.
func (v View) Alive(m Member) bool {
	l := v.LookOf(m.ID)
	return l.MemberID == m.ID && v.IsOwnAnswer(l)
}

// Voters are the members with a vote, in the order of their IDs.
func (v View) Voters() []Member {
	return MembersWhere(v, func(m Member) bool { return !m.Learner })
}

// Learners are the members without a vote.
func (v View) Learners() []Member {
	return MembersWhere(v, func(m Member) bool { return m.Learner })
}

// LivingVoters are the voters that answer.
func (v View) LivingVoters() []Member {
	return MembersWhere(v, func(m Member) bool { return !m.Learner && v.Alive(m) })
}

// MembersWhere returns the members for which keep is true, in the order of the view.
func MembersWhere(v View, keep func(Member) bool) []Member {
	var kept []Member
	for _, m := range v.Members {
		if keep(m) {
			kept = append(kept, m)
		}
	}
	return kept
}

// Leader returns the leader that a quorum of the voters reports, at the highest raft term
// that any of them knows. A partitioned voter reports none and does not count.
func (v View) Leader() (Member, bool) {
	var term uint64
	for _, m := range v.LivingVoters() {
		if l := v.LookOf(m.ID); l.Leader != 0 {
			term = max(term, l.Term)
		}
	}
	named := map[uint64]int{}
	for _, m := range v.LivingVoters() {
		if l := v.LookOf(m.ID); l.Leader != 0 && l.Term == term {
			named[l.Leader]++
		}
	}
	for id, n := range named {
		if n >= Quorum(len(v.Voters())) {
			return v.ByID(id)
		}
	}
	return Member{}, false
}

// CheckLeaderAgreed holds when every living voter, except those on the hosts in except, reports the same
// living leader at the same raft term.
func CheckLeaderAgreed(v View, except ...string) error {
	leader, ok := v.Leader()
	if !ok {
		return errors.New("the voters do not agree on a leader")
	}
	if !v.Alive(leader) {
		return fmt.Errorf("the leader on %s does not answer", v.HostOf(leader))
	}
	term := v.LookOf(leader.ID).Term
	for _, m := range v.LivingVoters() {
		h, l := v.HostOf(m), v.LookOf(m.ID)
		if !slices.Contains(except, h) && (l.Leader != leader.ID || l.Term != term) {
			return fmt.Errorf("the voters do not agree on a leader: the voter on %s reports a different leader or term than the voter on %s", h, v.HostOf(leader))
		}
	}
	return nil
}

// IDs are the members' IDs, sorted.
func (v View) IDs() []uint64 {
	ids := make([]uint64, 0, len(v.Members))
	for _, m := range v.Members {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	return ids
}

// MembersByHost returns the members sorted by host. The member list is ordered by ID, and IDs differ
// in each new cluster.
func (v View) MembersByHost() []Member {
	all := slices.Clone(v.Members)
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(v.HostOf(a), v.HostOf(b)) })
	return all
}

// PresentClusters returns the cluster IDs of the responding members and of the data on the
// hosts.
func PresentClusters(v View) []uint64 {
	ids := []uint64{v.ClusterID()}
	for _, h := range v.Wanted.Hosts {
		hv, _ := v.Host(h.Name)
		if who, err := Identify(WALHead(hv.Facts, h)); err == nil {
			ids = append(ids, who.Cluster)
		}
		if l := ReportOn(v, h.Name); l.Answers() { // this needs no root
			ids = append(ids, l.ClusterID)
		}
	}
	return SortedIDs(ids)
}

// SortedIDs sorts ids in place, and returns them without duplicates and without 0.
func SortedIDs(ids []uint64) []uint64 {
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id uint64) bool { return id == 0 })
}

// MemberResidingOn returns the member that responds on a host, or whose data is there.
func MemberResidingOn(v View, name string) (Member, bool) {
	if l := v.LookAt(name); l.Answers() && l.ClusterID == v.ClusterID() {
		return v.ByID(l.MemberID)
	}
	h, _ := v.Host(name)
	who, err := Identify(WALHead(h.Facts, v.Spec(name)))
	if err != nil || who.Cluster != v.ClusterID() {
		return Member{}, false
	}
	return v.ByID(who.Member)
}

// Versions returns the versions that the members run, sorted, without duplicates.
func (v View) Versions() []string {
	var all []string
	for _, l := range v.Looks {
		if l.Answers() && l.Version != "" {
			all = append(all, l.Version)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Revision returns the highest revision of any available voter.
func (v View) Revision() int64 {
	var newest int64
	for _, m := range v.LivingVoters() {
		newest = max(newest, v.LookOf(m.ID).Revision)
	}
	return newest
}

// MemberByID returns the member with an ID, and whether the list has it.
func MemberByID(members []Member, id uint64) (Member, bool) {
	for _, m := range members {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// MatchesID reports whether word is id, in hexadecimal as in etcdctl's tables or in decimal
// as in its JSON.
func MatchesID(word string, id uint64) bool {
	hex, err := strconv.ParseUint(strings.TrimPrefix(word, "0x"), 16, 64)
	return err == nil && hex == id || word == strconv.FormatUint(id, 10)
}

// IsServingVoter reports whether the member on a host responds and is a voter.
func (v View) IsServingVoter(name string) bool {
	m, listed := v.At(name)
	return listed && !m.Learner && v.Alive(m)
}

// NeverServed reports whether m is a founding member that has never served. Such a member has
// its name from initial-cluster, and no client URL.
func (m Member) NeverServed() bool { return m.Started() && len(m.ClientURLs) == 0 }

// CompareMemberIDs orders members by ascending ID, for slices.SortFunc.
func CompareMemberIDs(a, b Member) int { return cmp.Compare(a.ID, b.ID) }
