package sop

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/internal/member"
)

// The functions in this file describe a View to package copies. Safeguards and diagnoses both
// use them, so that they agree.

// answerOn returns the answer of the etcd on a host, whichever cluster it belongs to.
func answerOn(v View, name string) Look {
	if i := slices.IndexFunc(v.Looks, func(l Look) bool { return l.Host == name && l.Answers() }); i >= 0 {
		return v.Looks[i]
	}
	return v.LookAt(name)
}

// surveyed returns what the survey has found out about a copy, if it is still the same copy.
func surveyed(v View, c copies.Copy) copies.Copy {
	if v.survey == nil {
		return c
	}
	for _, o := range v.survey.onHosts {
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
	if l.Hashed {
		c.Hashes = []copies.Hash{{Since: l.HashSince, To: l.HashTo, Sum: l.Hash}}
	}
	return c
}

// runningCopies returns the members that answer with the cluster's ID.
func runningCopies(v View) (all []copies.Copy) {
	id := v.ClusterID()
	for _, l := range v.Looks {
		again := func(c copies.Copy) bool { return c.Host == l.Host && c.Member == l.MemberID } // at a second URL
		if l.Answers() && l.ClusterID == id && !slices.ContainsFunc(all, again) {
			all = append(all, surveyed(v, runningCopy(v, l)))
		}
	}
	return all
}

// copyOn returns the copy that the etcd on a host serves, or would start with.
func copyOn(v View, name string) (copies.Copy, bool) {
	if l := answerOn(v, name); l.Answers() {
		return surveyed(v, runningCopy(v, l)), true
	}
	facts, spec := v.hostView(name).Facts, v.Spec(name)
	who, err := Identify(logOf(facts, spec))
	c := copies.Copy{Kind: copies.Directory, Host: name, Path: databaseIn(spec.DataDir), Cluster: who.Cluster, Member: who.Member}
	exits := crashOf(facts.Units[v.unit(name)], facts.Journals[v.unit(name)])
	switch {
	case err != nil && len(facts.Globs[c.Path]) == 0:
		return copies.Copy{}, false
	case err != nil:
		c.Kind, c.WALDamage = copies.Database, "the WAL is missing or has no valid header"
	case exits.kind == crashDamaged && mentions(strings.ToLower(exits.line), "wal", "crc", "proto:", "failed to recover v3 backend", "does not match with snapshot"):
		c.Kind, c.WALDamage = copies.Database, exits.line
	}
	return surveyed(v, c), true
}

// hostCopies returns the copies of the members that answer, and those on the other hosts of the
// inventory. A host that serves a cluster with members elsewhere is not ours.
func hostCopies(v View) []copies.Copy {
	all := runningCopies(v)
	for _, h := range v.Wanted.Hosts {
		if slices.ContainsFunc(all, func(c copies.Copy) bool { return c.Host == h.Name }) {
			continue
		}
		if c, ok := copyOn(v, h.Name); ok && (c.Kind != copies.Running || !v.servesOthers(v.stateOf(h.Name))) {
			all = append(all, c)
		}
	}
	slices.SortStableFunc(all, func(a, b copies.Copy) int { return strings.Compare(a.Host, b.Host) })
	return all
}

// backupCopies returns the data that was set aside, and the newest snapshot.
func backupCopies(v View) (all []copies.Copy) {
	if s := v.Admin.Snapshot; s != nil {
		all = append(all, copies.Copy{Kind: copies.Snapshot, Path: s.Path, Cluster: s.ClusterID, Last: s.Index, Commit: s.Index, Revision: s.Revision, Keys: s.Keys, Verified: true})
	}
	if v.survey != nil {
		all = append(all, v.survey.aside...)
	}
	return all
}

// servingCopy returns a copy that stands for the cluster that has a quorum.
func servingCopy(v View) (copies.Copy, bool) {
	var best Look
	for _, m := range v.LivingVoters() {
		if l := v.LookOf(m.ID); l.Leader != 0 && v.provedWrong(l.Host) == nil && cmp.Or(cmp.Compare(l.Revision, best.Revision), cmp.Compare(l.Applied, best.Applied)) > 0 {
			best = l
		}
	}
	if !v.Linear || best.MemberID == 0 {
		return copies.Copy{}, false
	}
	c := runningCopy(v, best)
	known := surveyed(v, c)
	if c.Hashes, c.Leader, c.Applied = known.Hashes, known.Leader, known.Applied; v.survey != nil && v.survey.current.Cluster == c.Cluster {
		c = v.survey.current
	}
	c.Unpublished = nil
	for _, m := range v.some(unpublished) {
		c.Unpublished = append(c.Unpublished, m.ID)
	}
	return c, true
}

// storedPeers returns the peer URLs in the databases that were read, if no member answers. If no
// host has data, it returns those in the cluster's newest snapshot.
func storedPeers(v View) (urls []string) {
	if v.survey == nil || v.Exists() {
		return nil
	}
	for _, c := range v.survey.onHosts {
		urls = append(urls, c.Peers...)
	}
	if s := v.Admin.Snapshot; s != nil && len(v.survey.onHosts) == 0 && s.ClusterID == cmp.Or(v.Admin.ClusterID, v.Admin.seen.Cluster) {
		return s.PeerURLs
	}
	return urls
}

// storedVoters returns the peer URLs of the voters in the best database, if no member answers and
// that database was read. The inventory may be ahead of the member list, or behind it.
func storedVoters(v View) []string {
	if v.survey == nil || v.Exists() {
		return nil
	}
	own := slices.DeleteFunc(slices.Clone(v.survey.onHosts), func(c copies.Copy) bool {
		return v.Admin.ClusterID != 0 && c.Cluster != v.Admin.ClusterID
	})
	best, usable := copies.Best(own)
	if !usable && len(own) == 1 { // a database without keys has a member list too
		best = own[0]
	}
	if !slices.Contains(best.Voters, v.PeerURL(best.Host)) { // it is a learner's, or has other addresses
		return nil
	}
	return best.Voters
}

// unpublished reports whether m is a founding member that has never served. Such a member has
// its name from initial-cluster, and no client URL.
func unpublished(m Member) bool { return m.Started() && len(m.ClientURLs) == 0 }

// provedWrong returns the evidence that the member on a host disagrees with a majority of the
// voters, or nil.
func (v View) provedWrong(name string) error {
	members := runningCopies(v)
	for _, c := range members {
		if c.Host != name || !c.Voter {
			continue
		}
		if majority := copies.Outvoting(c, members, Quorum(len(v.Voters()))); majority != nil {
			return fmt.Errorf("the data of the member on %s is corrupt: it differs from that of %d of %d voters (%s)", name, len(majority), len(v.Voters()), copies.Compare(c, majority[0]).Why)
		}
	}
	return nil
}

// A rival is a copy on a host that may have committed writes that the cluster lacks. Only the
// administrator can say which of the two is wanted.
type rival struct{ host, why string }

// rivals returns the rivals of the serving cluster or, without one, of any other copy.
func rivals(v View) (found []rival) {
	all := hostCopies(v)
	others := all
	if serving, ok := servingCopy(v); ok {
		others = []copies.Copy{serving}
	}
	for _, c := range all {
		for _, o := range others {
			if verdict := copies.Compare(c, o); verdict.Unique && !superseded(v, c, o) && (v.Linear || !superseded(v, o, c) && !o.Empty || o.Cluster == c.Cluster) {
				found = append(found, rival{c.Host, verdict.Why})
				break
			}
		}
	}
	return found
}

// superseded reports whether c is left over from another cluster than the recorded one, to which
// own belongs. A cluster that still accepts writes is not a leftover.
func superseded(v View, c, own copies.Copy) bool {
	return own.Cluster == v.Admin.ClusterID && c.Cluster != own.Cluster && answerOn(v, c.Host).Leader == 0
}

// rivalOn returns the evidence that the copy on a host is a rival, or "".
func rivalOn(v View, name string) string {
	for _, r := range rivals(v) {
		if r.host == name {
			return r.why
		}
	}
	return ""
}

// lostAtRestart says why the running voter on a host would start without its data. It returns ""
// if the data is in place, or if that cannot be seen.
func lostAtRestart(v View, name string) string {
	hv, l := v.hostView(name), answerOn(v, name)
	unit := hv.Facts.Units[v.unit(name)]
	if m, listed := v.ByID(l.MemberID); !listed || m.Learner || !l.Answers() || unit.Active != "active" || !hv.Taken.Add(hv.Skew).After(unit.Since) {
		return ""
	}
	in := v.installation(name)
	dataDir, logDir := in.NextDataDir, cmp.Or(in.NextWALDir, in.NextDataDir)
	// Below the data directory, a host reports a WAL only in the usual places.
	usual := in.NextWALDir != "" || slices.Contains([]string{".", dataDir + "/member/wal", dataDir + "/wal"}, path.Clean(in.Next.Values["wal-dir"]))
	dir, asked := hv.Facts.Dirs[logDir]
	if in.Problem != nil || !asked || dir.Problem != "" || hv.Facts.Dirs[dataDir].Problem != "" {
		return ""
	}
	db := databaseIn(dataDir)
	switch who, err := Identify(dir.WALHead); {
	case !dir.WAL && usual:
		return "there is no WAL in " + logDir
	case err == nil && who != Identity{Member: l.MemberID, Cluster: l.ClusterID}:
		return fmt.Sprintf("%s has the data of member %s of cluster %s", logDir, ID(who.Member), ID(who.Cluster))
	case slices.Contains(hv.asked.Globs, db) && len(hv.Facts.Globs[db]) == 0:
		return db + " does not exist"
	}
	for _, p := range hv.Facts.Processes[member.Program] {
		// After a raft snapshot, etcd has the old and the new file open for a moment.
		if (p.PID == unit.PID || p.Unit == in.Unit) && len(p.Deleted) > 0 && !slices.Contains(p.Open, p.Deleted[0]) {
			return p.Deleted[0] + " was replaced by another file"
		}
	}
	if damage := restartCheckOf(v, name).walDamage; damage != "" {
		return "its WAL is damaged: " + damage
	}
	return ""
}

// durableVoters returns the hosts of the voters that serve the majority's data, and would come back
// from a restart with it.
func durableVoters(v View) (names []string) {
	for _, m := range v.Voters() {
		if h := v.HostOf(m); v.counts(m) && v.provedWrong(h) == nil && lostAtRestart(v, h) == "" {
			names = append(names, h)
		}
	}
	return names
}

// spareVoters is how many more voters may fail; negative if the quorum is lost.
func spareVoters(v View) int {
	voters := slices.DeleteFunc(durableVoters(v), func(h string) bool { return binaryProblem(v, h)+restartCheckOf(v, h).rejected != "" })
	return min(v.Votes().Spare(), max(0, tolerance(voters, brokenLinks(v), Quorum(len(v.Voters())))))
}

// dataAtRisk says why the data of a serving cluster needs attention, or returns "".
func dataAtRisk(v View) string {
	switch {
	case !v.Linear:
	case len(rivals(v)) > 0 || sameHash().Holds(v) != nil:
		return "the hosts do not have the same data"
	case wentBack(v) != "" && !slices.Contains(v.waived, sameCluster().Name):
		return "the cluster has lost writes"
	case slices.ContainsFunc(v.Voters(), func(m Member) bool { return lostAtRestart(v, v.HostOf(m)) != "" }):
		return "a member would lose its data at the next restart"
	}
	return ""
}
