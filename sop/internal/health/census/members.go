package census

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Member is the row of one etcd.
type Member struct {
	// MemberState has the facts behind the cells. Procedures read it too, so they agree on who is who.
	view.MemberState

	InInventory bool
	Process     Cell // of its unit
	Directory   Cell // this member's data
	Entry       Cell // a voter in the member list
	Answer      Cell // this member's, at its client URL

	// Name is the one that it has published, or else the one in its configuration. It may be empty.
	Name string
	// NeverStarted is set if its host was read, and no source shows that it has ever served.
	NeverStarted bool
}

// Members returns a row for each host of the inventory, and then for each other entry of the member list.
func Members(v view.View) (rows []Member) {
	for _, s := range v.MemberStates() {
		rows = append(rows, MemberOf(v, s))
	}
	for _, m := range v.Members {
		hasEntry := func(r Member) bool { return r.Listed && r.Member.ID == m.ID }
		if !slices.ContainsFunc(rows, hasEntry) {
			s := view.MemberState{Host: v.HostOf(m), Member: m, Listed: true, Report: v.LookOf(m.ID), Alive: v.Alive(m)}
			row := MemberOf(v, s)
			row.InInventory = false // a host with its address has another member
			rows = append(rows, row)
		}
	}
	return rows
}

// MembersWhere returns the rows that satisfy keep.
func MembersWhere(v view.View, keep func(Member) bool) []Member {
	return slices.DeleteFunc(Members(v), func(r Member) bool { return !keep(r) })
}

// MemberOn returns the row of the member on a host, which need not be in the inventory.
func MemberOn(v view.View, host string) Member {
	row := MemberOf(v, view.MemberStateOn(v, host))
	_, row.InInventory = v.Wanted.Host(host)
	return row
}

// ServingVoters returns the rows of the voters that answer as themselves.
func ServingVoters(v view.View) []Member {
	return MembersWhere(v, func(r Member) bool { return r.IsVoter() && r.Alive })
}

// IsVoter reports whether the member list has a voter for the row.
func (r Member) IsVoter() bool { return r.Listed && !r.Member.Learner }

// MemberOf returns the row of one host of the inventory.
func MemberOf(v view.View, s view.MemberState) Member {
	return Member{
		MemberState:  s,
		InInventory:  true,
		Process:      processCell(v, s),
		Directory:    directoryCell(v, s),
		Entry:        entryCell(v, s),
		Answer:       answerCell(s),
		Name:         cmp.Or(s.Member.Name, view.InstallationOn(v, s.Host).Next.Values["name"]),
		NeverStarted: NeverStarted(v, s),
	}
}

// IsConsistent reports whether the member was seen to serve, and no source contradicts that.
func (r Member) IsConsistent() bool {
	serves := r.Entry.IsPresent() && r.Answer.IsPresent()
	return r.InInventory && serves && !r.Directory.IsAbsent() // a member that answers has a process
}

// String shows the cells.
func (r Member) String() string {
	return fmt.Sprintf("etcd on %s: process: %s; data: %s; member list: %s; answer: %s",
		r.Host, r.Process, r.Directory, r.Entry, r.Answer)
}

func processCell(v view.View, s view.MemberState) Cell {
	unit := v.UnitName(s.Host)
	switch {
	case !s.Reachable:
		return unreadHost(v, s.Host)
	case s.Unit.Runs():
		return present(unit + " is " + s.Unit.Active)
	case s.Report.Answers(): // in a container, for example
		return notRead("it runs outside " + unit)
	}
	if s.Unit.Load == "not-found" {
		return absent(unit + " is not installed")
	}
	return absent(unit + " is " + s.Unit.Active)
}

func directoryCell(v view.View, s view.MemberState) Cell {
	if !s.Reachable {
		return unreadHost(v, s.Host)
	}
	dirs := view.DataDirs(v.Spec(s.Host))
	switch loss := view.DataLossAtRestart(v, s.Host); {
	case view.CheckReadableOn(v, s.Host, dirs...) != nil:
		return notRead("that needs root")
	case s.Data == view.DataUnknown:
		return notRead("no WAL could be identified in " + dirs[0])
	case s.Data == view.DataMissing:
		return absent("none in " + dirs[0])
	case loss != "":
		return absent(loss)
	case s.Data != view.DataOwn:
		return absent(describeIdentity(s.Owner))
	}
	return present(describeIdentity(s.Owner))
}

func entryCell(v view.View, s view.MemberState) Cell {
	entry := view.ID(s.Member.ID) + " at " + strings.Join(s.Member.PeerURLs, ",")
	switch {
	case !v.Linear:
		return notRead("no quorum confirms it")
	case !s.Listed:
		return absent("no entry")
	case s.Member.IsJoining():
		return absent(entry + ", which has not joined")
	}
	return present(entry)
}

func answerCell(s view.MemberState) Cell {
	who := describeIdentity(view.Identity{Member: s.Report.MemberID, Cluster: s.Report.ClusterID})
	switch {
	case s.Alive:
		return present(who)
	case s.Report.Denied != "":
		return notRead("that needs credentials")
	case s.Report.Answers():
		return absent(who)
	}
	return absent(textfmt.FirstLine(s.Report.Problem))
}

func describeIdentity(who view.Identity) string {
	return "member " + view.ID(who.Member) + " of cluster " + view.ID(who.Cluster)
}

// NeverStarted reports whether a host was read, and neither the member list, its data nor its log shows
// that its member has served. Without a member list that is no proof: the data may have been deleted.
func NeverStarted(v view.View, s view.MemberState) bool {
	isNoMember := v.Linear && !s.Listed
	if !s.Reachable || isNoMember {
		return false
	}
	return !hasServed(v, s) && hasUnusedData(v, s)
}

// hasServed asks the member list. Without one, it asks the journal, which may be that of an earlier member.
func hasServed(v view.View, s view.MemberState) bool {
	if v.Exists() {
		return len(s.Member.ClientURLs) > 0
	}
	return view.HasServed(v.HostOrZero(s.Host).Facts.Journals[v.UnitName(s.Host)])
}

// hasUnusedData reports whether a member has no data, or only what it writes before it finds a leader.
func hasUnusedData(v view.View, s view.MemberState) bool {
	c, hasCopy := view.CopyOn(v, s.Host)
	hasNoWAL := s.Data == view.DataMissing
	switch {
	case !hasCopy:
		return hasNoWAL
	case !c.Empty:
		return false
	case s.Report.Answers():
		return s.Report.Leader == 0
	}
	return c.UnusedLog || hasNoWAL
}

// SharingNames returns the rows whose name another row has too.
func SharingNames(rows []Member) []Member {
	count := map[string]int{}
	for _, r := range rows {
		count[r.Name]++
	}
	return slices.DeleteFunc(slices.Clone(rows), func(r Member) bool { return r.Name == "" || count[r.Name] < 2 })
}

// FormerAddresses returns the addresses that a source still has for a member of the inventory, and that
// belong to none of its hosts.
func FormerAddresses(v view.View) (all []string) {
	var initial []config.Peer
	for _, h := range v.Wanted.Hosts {
		conf, _ := view.InstallationOn(v, h.Name).Configured() // one that cannot be read names none
		initial = append(initial, conf.Initial...)
	}
	for _, s := range v.MemberStates() {
		stored, _ := view.CopyOn(v, s.Host)
		urls := slices.Clone(stored.OwnPeerURLs)
		if s.Listed {
			urls = append(urls, s.Member.PeerURLs...)
		}
		for _, peer := range initial {
			if s.Listed && peer.Name == s.Member.Name {
				urls = append(urls, peer.URL)
			}
		}
		for _, url := range urls {
			name := v.HostOf(view.Member{PeerURLs: []string{url}})
			if _, isInInventory := v.Wanted.Host(name); !isInInventory {
				all = append(all, name)
			}
		}
	}
	return all
}
