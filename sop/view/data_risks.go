package view

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
)

// DivergenceEvidence returns the evidence that the member on a host disagrees with a majority of the
// voters, or nil.
func DivergenceEvidence(v View, name string) error {
	if m, isListed := v.At(name); isListed {
		if record, differs := v.WasOutvoted(m.ID); differs {
			return fmt.Errorf("the data of the member on %s is corrupt: at revision %d, the backup of %s found other keys there than on a majority of the voters",
				name, record.Revision, record.Time.UTC().Format(time.RFC3339))
		}
	}
	members := RunningCopies(v)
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

// A RivalCopy is a copy on a host that may have committed writes that the cluster lacks. Only the
// administrator can say which of the two is wanted.
type RivalCopy struct{ Host, Evidence string }

// RivalCopies returns the rivals of the serving cluster or, without one, of any other copy.
func RivalCopies(v View) (found []RivalCopy) {
	all := HostCopies(v)
	others := all
	if serving, ok := ServingCopy(v); ok {
		others = []copies.Copy{serving}
	}
	for _, c := range all {
		// raft does not notice different entries of equal terms, so the serving members may differ too.
		for _, o := range slices.Concat(others, copies.WithOtherLog(c, RunningCopies(v))) {
			if verdict := copies.Compare(c, o); verdict.Unique && !isSuperseded(v, c, o) && (v.Linear || !isSuperseded(v, o, c) && !o.Empty || o.Cluster == c.Cluster) {
				found = append(found, RivalCopy{c.Host, verdict.Why})
				break
			}
		}
	}
	return found
}

// isSuperseded reports whether c is left over from another cluster than the recorded one, to which
// own belongs. A cluster that still accepts writes is not a leftover.
func isSuperseded(v View, c, own copies.Copy) bool {
	return own.Cluster == v.Admin.ClusterID && c.Cluster != own.Cluster && ReportOn(v, c.Host).Leader == 0
}

// RivalEvidenceOn returns the evidence that the copy on a host is a rival, or "".
func RivalEvidenceOn(v View, name string) string {
	for _, r := range RivalCopies(v) {
		if r.Host == name {
			return r.Evidence
		}
	}
	return ""
}

// DataLossAtRestart says why the running voter on a host would start without its data. It returns ""
// if the data is in place, or if that cannot be seen.
func DataLossAtRestart(v View, name string) string {
	hv, l := v.HostOrZero(name), ReportOn(v, name)
	unit := hv.Facts.Units[v.UnitName(name)]
	if m, listed := v.ByID(l.MemberID); !listed || m.Learner || !l.Answers() || unit.Active != "active" || !hv.Taken.Add(hv.Skew).After(unit.Since) {
		return ""
	}
	in := InstallationOn(v, name)
	dataDir, logDir := in.NextDataDir, cmp.Or(in.NextWALDir, in.NextDataDir)
	dir, asked := hv.Facts.Dirs[logDir]
	if in.Problem != nil || !asked || dir.Problem != "" || hv.Facts.Dirs[dataDir].Problem != "" {
		return ""
	}
	db, segments := BackendPath(dataDir), in.NextWALPattern()
	switch who, err := Identify(dir.WALHead); {
	case !dir.WAL && (in.NextWALDir != "" || in.Next.Values["wal-dir"] == ""): // below the data directory, it may be anywhere
		return "there is no WAL in " + logDir
	case slices.Contains(hv.LastQuestion.Globs, segments) && len(hv.Facts.Globs[segments]) == 0:
		return "there is no WAL in " + path.Dir(segments)
	case err == nil && who != Identity{Member: l.MemberID, Cluster: l.ClusterID}:
		return fmt.Sprintf("%s has the data of member %s of cluster %s", logDir, ID(who.Member), ID(who.Cluster))
	case slices.Contains(hv.LastQuestion.Globs, db) && len(hv.Facts.Globs[db]) == 0:
		return db + " does not exist"
	}
	for _, p := range hv.Facts.Processes[member.Program] {
		// After a raft snapshot, etcd has the old and the new file open for a moment.
		if (p.PID == unit.PID || p.Unit == in.Unit) && len(p.Deleted) > 0 && !slices.Contains(p.Open, p.Deleted[0]) {
			return p.Deleted[0] + " was replaced by another file"
		}
	}
	if damage := v.RestartCheckOf(name).WALDamage; damage != "" {
		return "its WAL is damaged: " + damage
	}
	return ""
}

// DurableVoters returns the hosts of the voters that serve the majority's data, and would come back
// from a restart with it.
func DurableVoters(v View) (names []string) {
	for _, m := range v.Voters() {
		if h := v.HostOf(m); v.CountsForQuorum(m) && DivergenceEvidence(v, h) == nil && DataLossAtRestart(v, h) == "" {
			names = append(names, h)
		}
	}
	return names
}

// SpareVoters is how many more voters may fail; negative if the quorum is lost.
func (v View) SpareVoters() int {
	voters := slices.DeleteFunc(DurableVoters(v), func(h string) bool { return BinaryProblem(v, h)+v.RestartCheckOf(h).SettingsError != "" })
	return min(v.Votes().Spare(), max(0, FailureTolerance(voters, v.BrokenLinks(), Quorum(len(v.Voters())))))
}

// etcd reads its WAL and its settings only when it starts, so a member can serve for months with a
// fault that keeps it from starting again.

// A StartFault says why a trial start failed.
type StartFault int

// The faults.
const (
	NoFault           StartFault = iota
	FaultAccess                  // the unit's user may not open a file
	FaultPrerequisite            // the host lacks something, whatever the settings are
	FaultSettings                // etcd rejects them
	FaultServing                 // etcd does not serve, even without the member's data
	FaultData                    // etcd does not serve with the member's data
)

// A RestartCheck says what would keep one running etcd process from starting again.
type RestartCheck struct {
	Pid           int
	WALDamage     string
	Fault         StartFault
	SettingsError string          // describes the Fault, with etcd's own reason
	Settings      settings.Values // those that were tried
	Unchecked     []advice.Note
}

// RejectsSettings reports whether it is the member's settings that keep it from starting.
func (c RestartCheck) RejectsSettings() bool {
	return c.Fault == FaultSettings || c.Fault == FaultServing
}

// RestartCheckOf returns the result for the process that runs on a host now.
func (v View) RestartCheckOf(name string) RestartCheck {
	if v.Survey == nil || v.Survey.Restarts[name].Pid != v.HostOrZero(name).Facts.Units[v.UnitName(name)].PID {
		return RestartCheck{}
	}
	return v.Survey.Restarts[name]
}

// A quorum that agrees does not prove that the cluster has every write: a voter that has lost some
// passes its database on to one that starts empty, and new writes use the same revisions again.
// Only the content of another member's database shows that.

// A WritesCheck is the result of comparing a stopped member's database with the cluster's.
type WritesCheck struct {
	Missing   int    // writes that the cluster lacks
	Unchecked string // why they could not be compared
}

// LostHistoryEvidence returns the evidence that the serving cluster has lost history since the last run.
func (v View) LostHistoryEvidence() string {
	serving, ok := ServingCopy(v)
	if !ok || !serving.Current || v.Survey.LastSeen.Cluster != serving.Cluster {
		return ""
	}
	return copies.Compare(v.Survey.LastSeen, serving).Why
}
