package remedy

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/predict"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// This file offers the choice between copies of the data that have different histories.

// ChoicesOfData returns one choice for each history on the hosts.
func ChoicesOfData(v view.View, reason string) (all []advice.Choice) {
	groups := CopyGroups(v)
	for i, group := range groups {
		k := keeping{kept: group, dropped: slices.Concat(slices.Delete(slices.Clone(groups), i, i+1)...)}
		var isUsable bool
		k.best, isUsable = bestTrustedCopy(v, group)
		if i == 0 { // only the first group can be serving
			k.commands = removeCopies(v, k.dropped, reason)
		}
		switch {
		case k.commands != nil:
			all = append(all, k.choice(v))
		case isUsable:
			all = append(all, k.byRestore(v, reason).choice(v))
		}
	}
	return all
}

// A keeping is a way to keep one history.
type keeping struct {
	best          copies.Copy
	kept, dropped []copies.Copy
	commands      []advice.Command
}

// bestTrustedCopy leaves out a corrupt member, unless it differs because it has a history of its own.
func bestTrustedCopy(v view.View, group []copies.Copy) (copies.Copy, bool) {
	isCorrupt := func(c copies.Copy) bool { return plan.IsDistrusted(v, c.Host) && view.RivalEvidenceOn(v, c.Host) == "" }
	return copies.Best(slices.DeleteFunc(slices.Clone(group), isCorrupt))
}

// byRestore restores the best copy. Another copy counts as kept only if it can be compared with that one:
// the lack of a conflict does not prove that its writes are there.
func (k keeping) byRestore(v view.View, reason string) keeping {
	group := k.kept
	k.kept, k.commands = nil, RestoreFrom(v, k.best, reason)
	for _, c := range group {
		isComparable := sameRaftGroup(v, c, k.best) || copies.Compare(c, k.best).Relation != copies.Unknown
		if c.Host == k.best.Host || c.Empty || isComparable {
			k.kept = append(k.kept, c)
		} else {
			k.dropped = append(k.dropped, c)
		}
	}
	canStartAgain := k.best.Cluster == v.Admin.ClusterID && len(k.kept) >= view.Quorum(len(v.Wanted.Hosts))
	if stop := stopStrays(v, reason); stop != nil && canStartAgain {
		k.commands = stop
	}
	return k
}

func (k keeping) choice(v view.View) advice.Choice {
	c := advice.Choice{
		Keeps:    "the data on " + strings.Join(hostsOfCopies(k.kept), ", "),
		Loses:    "writes that are only on " + strings.Join(hostsOfCopies(k.dropped), ", ") + "; that data is set aside",
		Commands: k.commands,
	}
	if volatile := onlyInMemory(v, hostsOfCopies(k.dropped)); len(volatile) > 0 {
		c.Loses += ", except what " + strings.Join(volatile, ", ") +
			" has only in memory; save that first:"
		for _, h := range volatile {
			c.Loses += plan.CommandLine(v, advice.Snapshot().WithValue(advice.FlagFrom, h))
		}
	}
	if k.best.Revision != 0 {
		c.Keeps += fmt.Sprintf(" (revision %d)", k.best.Revision)
	}
	return c
}

// CopyGroups partitions the copies on the hosts by history. The serving cluster comes first.
func CopyGroups(v view.View) [][]copies.Copy {
	all := view.HostCopies(v)
	serving, ok := view.ServingCopy(v)
	if !ok {
		return copies.Groups(all)
	}
	others := copies.Conflicting(serving, all)
	own := slices.DeleteFunc(all, func(c copies.Copy) bool { return slices.Contains(hostsOfCopies(others), c.Host) })
	return append(copies.Groups(own), copies.Groups(others)...)
}

func hostsOfCopies(all []copies.Copy) (names []string) {
	for _, c := range all {
		names = append(names, c.Host)
	}
	return names
}

// stopStrays stops a cluster that serves in place of the recorded one, which can then start
// again without a restore. It returns nil if that is not possible.
func stopStrays(v view.View, reason string) []advice.Command {
	strays := health.StrayMembers(v)
	if len(strays) == 0 {
		return nil
	}
	stop := waiveRecordedCluster(v, advice.Run(advice.TargetStopMember, view.JoinHosts(strays)), reason)
	if predict.Refusal(v, stop) != nil {
		return nil
	}
	return []advice.Command{stop, advice.StatusAsRoot()}
}

// sameRaftGroup reports whether two copies are of running members that list each other.
func sameRaftGroup(v view.View, a, b copies.Copy) bool {
	lists := func(c, other copies.Copy) bool {
		_, listed := view.MemberByID(view.ReportOn(v, c.Host).Members, other.Member)
		return c.Kind == copies.Running && listed
	}
	return lists(a, b) && lists(b, a)
}

// removeCopies removes some copies while the cluster keeps serving. It returns nil if that is not
// possible.
func removeCopies(v view.View, others []copies.Copy, reason string) (remedy []advice.Command) {
	var names []string
	for _, c := range others {
		s := view.MemberStateOn(v, c.Host)
		runsAsMember := c.Kind == copies.Running && s.Data != view.DataForeign
		isProvenOut := c.Leader == "" && view.DivergenceEvidence(v, c.Host) != nil
		if !v.Linear || runsAsMember && !isProvenOut {
			return nil
		}
		for _, a := range ClearHost(v, s, names...) {
			remedy = append(remedy, waiveRecordedCluster(v, a, reason))
		}
		names = append(names, c.Host)
	}
	anyRuns := slices.ContainsFunc(others, func(c copies.Copy) bool { return c.Kind == copies.Running })
	if anyRuns && len(v.LivingVoters()) < view.Quorum(len(v.Wanted.Hosts)) {
		return nil
	}
	remedy = append(withStopsFirst(remedy), advice.Status())
	if predict.SequenceRefusal(v, remedy) != nil {
		return nil
	}
	return remedy
}

// ownBackups returns the backups that are not known to be of another cluster.
func ownBackups(v view.View) []copies.Copy {
	own := procedure.OwnClusterIDs(v)
	if id := view.OwnClusterID(v); id != 0 {
		own = []uint64{id}
	} else if seen := view.AdminExtrasOf(&v.Admin).LastSeenCopy.Cluster; len(own) == 0 && seen != 0 {
		own = []uint64{seen}
	}
	return slices.DeleteFunc(view.BackupCopies(v), func(c copies.Copy) bool {
		return !slices.Contains(own, c.Cluster) && (c.Kind == copies.Snapshot || c.Cluster != 0 && len(own) > 0)
	})
}

// WithRenamedData makes the remedy of a finding one of two choices, if members lack their data
// only because it has another name. Only the administrator knows why it was renamed.
func WithRenamedData(v view.View, f advice.Finding) advice.Finding {
	var places []string
	var moves []advice.Command
	for _, s := range view.MemberStatesWhere(v, func(s view.MemberState) bool { return s.Data == view.DataMissing }) {
		dir := v.Spec(s.Host).DataDir
		d := view.HostOrZero(v, s.Host).Facts.Dirs[dir]
		renamed := member.RenamedData(d)
		if len(renamed) == 0 {
			continue
		}
		from, to := path.Join(dir, renamed[len(renamed)-1]), path.Join(dir, "member")
		places = append(places, from+" on "+s.Host)
		if s.Unit.Runs() {
			moves = append(moves, advice.Run(advice.TargetStopMember, s.Host))
		}
		moves = append(moves, advice.RunOnHost(s.Host, shell.Join("mv", "--backup=numbered", "-T", from, to)))
	}
	if len(places) > 0 {
		f.Message += "; there is renamed data in " + strings.Join(places, ", ")
		f.Choices = []advice.Choice{{
			Keeps:    "the renamed data",
			Loses:    "nothing, if those are the members' last directories and not older backups",
			Commands: append(moves, advice.StatusAsRoot()),
		}, {
			Keeps:    "only the other copies",
			Loses:    f.Loses,
			Commands: f.Remedy,
			OnlyIf:   f.Condition(),
		}}
		f.Loses, f.Remedy = "", nil
	}
	return f
}

// ChoicesAfterRollback are for a cluster that serves older data than it had: its best backup, or the
// cluster as it is.
func ChoicesAfterRollback(v view.View, reason string) (choices []advice.Choice) {
	if best, found := copies.Best(ownBackups(v)); found {
		choices = append(choices, advice.Choice{
			Keeps:    fmt.Sprintf("%s (revision %d)", best, best.Revision),
			Loses:    "what is only in the running cluster; its data is set aside",
			Commands: RestoreFrom(v, best, reason),
		})
	}
	accept := advice.Run(advice.TargetSnapshot, rescueFile(v, "accepted"))
	return append(choices, advice.Choice{
		Keeps:    "the running cluster as it is",
		Loses:    "the writes that it has lost",
		Commands: []advice.Command{waiveRecordedCluster(v, accept, reason)},
	})
}
