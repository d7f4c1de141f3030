package view

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
)

// withSurveyResult returns what the survey has found out about a copy, if it is still the same copy.
func withSurveyResult(v View, c copies.Copy) copies.Copy {
	if v.Survey == nil {
		return c
	}
	for _, o := range v.Survey.OnHosts {
		if o.Host == c.Host && o.Cluster == c.Cluster && o.Member == c.Member && (o.Kind == copies.Running) == (c.Kind == copies.Running) {
			o.Voter, o.Hashes = c.Voter, slices.Concat(c.Hashes, o.Hashes)
			return o
		}
	}
	return c
}

func runningCopy(v View, l Look) copies.Copy {
	m, listed := v.ByID(l.MemberID)
	c := copies.Copy{Kind: copies.Running, Host: l.Host, Cluster: l.ClusterID, Member: l.MemberID, Voter: listed && !m.Learner,
		Term: l.Term, Last: l.Index, Commit: l.Index, Bound: l.Index, Revision: l.Revision, Empty: l.Revision <= 1}
	if slices.Contains(HostsSharingID(v), l.Host) && v.LookOf(l.MemberID).Host != l.Host { // a member has one vote
		c.Voter = false
	}
	if l.Hashed {
		c.Hashes = []copies.Hash{{Since: l.HashSince, To: l.HashTo, Sum: l.Hash}}
	}
	return c
}

// RunningCopies returns the members that answer with the cluster's ID.
func RunningCopies(v View) (all []copies.Copy) {
	id := v.ClusterID()
	for _, l := range v.Looks {
		again := func(c copies.Copy) bool { return c.Host == l.Host && c.Member == l.MemberID } // at a second URL
		if l.Answers() && l.ClusterID == id && !slices.ContainsFunc(all, again) {
			all = append(all, withSurveyResult(v, runningCopy(v, l)))
		}
	}
	return all
}

// CopyOn returns the copy that the etcd on a host serves, or would start with.
func CopyOn(v View, name string) (copies.Copy, bool) {
	if l := ReportOn(v, name); l.Answers() {
		return withSurveyResult(v, runningCopy(v, l)), true
	}
	facts, spec := v.HostOrZero(name).Facts, v.Spec(name)
	who, err := Identify(WALHead(facts, spec))
	c := copies.Copy{Kind: copies.Directory, Host: name, Path: BackendPath(spec.DataDir), Cluster: who.Cluster, Member: who.Member}
	exits := CrashFromLog(facts.Units[v.UnitName(name)], facts.Journals[v.UnitName(name)])
	switch {
	case err != nil && len(facts.Globs[c.Path]) == 0, HoldsOnlyUnusedCluster(v, name, spec.DataDir):
		return copies.Copy{}, false
	case err != nil:
		c.Kind, c.WALDamage = copies.Database, "the WAL is missing or has no valid header"
	case exits.Kind == CrashDamaged && textfmt.ContainsAny(strings.ToLower(exits.Line), "wal", "crc", "proto:", "failed to recover v3 backend", "does not match with snapshot"):
		c.Kind, c.WALDamage = copies.Database, exits.Line
	}
	return withSurveyResult(v, c), true
}

// HostCopies returns the copies of the members that answer, and those on the other hosts of the
// inventory. A host that serves a cluster with members elsewhere is not ours.
func HostCopies(v View) []copies.Copy {
	all := RunningCopies(v)
	for _, h := range v.Wanted.Hosts {
		if slices.ContainsFunc(all, func(c copies.Copy) bool { return c.Host == h.Name }) {
			continue
		}
		if c, ok := CopyOn(v, h.Name); ok && (c.Kind != copies.Running || !v.ServesOtherCluster(MemberStateOn(v, h.Name))) {
			all = append(all, c)
		}
	}
	slices.SortStableFunc(all, func(a, b copies.Copy) int { return strings.Compare(a.Host, b.Host) })
	return all
}

// BackupCopies returns the data that was set aside, and the newest snapshot.
func BackupCopies(v View) (all []copies.Copy) {
	if s := v.Admin.Snapshot; s != nil {
		all = append(all, copies.Copy{Kind: copies.Snapshot, Path: s.Path, Cluster: s.ClusterID, Last: s.Index, Commit: s.Index, Revision: s.Revision, Keys: s.Keys, Verified: true})
	}
	if v.Survey != nil {
		all = append(all, v.Survey.SetAside...)
	}
	return all
}

// AbandonedCopies returns the members' data in unused directories that has writes which the cluster lacks.
func (v View) AbandonedCopies() []copies.Copy {
	if v.Survey == nil {
		return nil
	}
	return v.Survey.Abandoned
}

// ServingCopy returns a copy that stands for the cluster that has a quorum.
func ServingCopy(v View) (copies.Copy, bool) {
	var best Look
	for _, m := range v.LivingVoters() {
		l := v.LookOf(m.ID)
		// A voter from an earlier history can follow a leader, and have a higher revision.
		follows := l.Leader != 0 && !listsAsNeverServed(v.LookOf(l.Leader), m.ID)
		isNewer := cmp.Or(cmp.Compare(l.Revision, best.Revision), cmp.Compare(l.Applied, best.Applied)) > 0
		if follows && isNewer && DivergenceEvidence(v, l.Host) == nil {
			best = l
		}
	}
	if !v.Linear || best.MemberID == 0 {
		return copies.Copy{}, false
	}
	c := runningCopy(v, best)
	known := withSurveyResult(v, c)
	if c.Hashes, c.Leader, c.Applied = known.Hashes, known.Leader, known.Applied; v.Survey != nil && v.Survey.Serving.Cluster == c.Cluster {
		c = v.Survey.Serving
	}
	c.Log, c.Unpublished = slices.Concat(c.Log, known.Log), nil
	for _, m := range MembersWhere(v, Member.NeverServed) {
		c.Unpublished = append(c.Unpublished, m.ID)
	}
	return c, true
}

func listsAsNeverServed(l Look, id uint64) bool {
	m, listed := MemberByID(l.Members, id)
	return listed && m.NeverServed()
}

// DisagreeOnWhoServed reports whether one member lists a voter as having served, and another does not.
// Either the second is behind, or the two have different histories.
func DisagreeOnWhoServed(v View) bool {
	for _, l := range v.Looks {
		for _, m := range l.Members {
			denies := func(other Look) bool { return other.ClusterID == l.ClusterID && listsAsNeverServed(other, m.ID) }
			if !m.Learner && !m.NeverServed() && slices.ContainsFunc(v.Looks, denies) {
				return true
			}
		}
	}
	return false
}

// StoredPeerURLs returns the peer URLs in the databases that were read, if no member answers. If no
// host has data, it returns those in the cluster's newest snapshot.
func StoredPeerURLs(v View) (urls []string) {
	if v.Survey == nil || v.Exists() {
		return nil
	}
	for _, c := range v.Survey.OnHosts {
		urls = append(urls, c.Peers...)
	}
	if s := v.Admin.Snapshot; s != nil && len(v.Survey.OnHosts) == 0 && s.ClusterID == cmp.Or(v.Admin.ClusterID, v.Admin.LastSeenCopy.Cluster) {
		return s.PeerURLs
	}
	return urls
}

// StoredVoterURLs returns the peer URLs of the voters in the best database, if no member answers and
// that database was read. The inventory may be ahead of the member list, or behind it.
func StoredVoterURLs(v View) []string {
	if v.Survey == nil || v.Exists() {
		return nil
	}
	own := slices.DeleteFunc(slices.Clone(v.Survey.OnHosts), func(c copies.Copy) bool {
		return v.Admin.ClusterID != 0 && c.Cluster != v.Admin.ClusterID
	})
	best, usable := copies.Best(own)
	if !usable && len(own) == 1 { // a database without keys has a member list too
		best = own[0]
	}
	voters := atNewAddresses(best.Voters, FoundAddressChanges(v))
	if !slices.Contains(voters, v.PeerURL(best.Host)) { // it is a learner's, or has other ports
		return nil
	}
	return voters
}

// Stored is the member list in a member's backend. Up to 3.5, a member uses the list in
// its v2 store instead; from 3.6 on, it uses this one. An upgrade exposes any difference
// between them.
type Stored struct {
	Members []StoredMember // sorted by ID
	Auth    bool           // authentication is enabled
	Problem string         // why the backend could not be read; empty on success
}

// A StoredMember is an entry of a Stored list.
type StoredMember struct {
	ID      uint64
	Name    string
	Learner bool
}

// A CopySurvey is the evidence about the copies of the data that is too expensive for every
// observation. It is collected once, by status and before a plan is made, and later Views share
// it. On a healthy cluster it costs at most one request to each voter.
type CopySurvey struct {
	OnHosts     []copies.Copy // at most one for each host
	SetAside    []copies.Copy
	Abandoned   []copies.Copy // see observe.Observer.findAbandonedData
	Serving     copies.Copy   // the serving cluster, read after the others; zero if it was not needed
	LastSeen    copies.Copy
	HiddenPeers []HiddenPeer
	Successors  []Successor // see MoveOf
	Unchecked   []advice.Note
	Restarts    map[string]RestartCheck // by host; see observe.Observer.CheckRestarts
	Writes      map[string]WritesCheck  // by host; see observe.Observer.CheckWrites
	BrokenLinks []PeerLink              // see engine.probeLinks

	// Auth is read only for a plan that replaces the cluster; see observe.Observer.ReadStoredAuth.
	Auth        []StoredAuth
	HasReadAuth bool

	OldAddresses []OldAddressProbe
	HBAFiles     map[string]map[string]host.File // by host and path; read only after a change of addresses
}

// A HiddenPeer is a member that answers the admin host neither as etcd nor over SSH.
type HiddenPeer struct {
	Host          string
	ReachableFrom string // a host that can connect to its peer port; empty if none can
	Refused       bool   // its host refuses the connection
}
