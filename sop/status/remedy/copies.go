package remedy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file offers the choice between copies of the data that have different histories. There are three
// ways to keep one history, and the first that is possible is offered:
//
//  1. If it serves, remove the other copies from the cluster.
//  2. If it is the recorded cluster and a quorum has its data, stop the cluster that serves in its place.
//  3. Restore its best copy.

// ChoicesOfData returns one choice for each history on the hosts that can be kept.
func ChoicesOfData(v view.View, reason string) (all advice.Choices) {
	histories := CopyGroups(v)
	for n, history := range histories {
		best, isUsable := bestTrustedCopy(v, history)
		c := dataChoice{best: best, kept: history, dropped: copiesOutside(histories, n)}
		if mayBeServing := n == 0; mayBeServing {
			c.commands = removeCopies(v, c.dropped, reason)
		}
		if c.commands == nil && isUsable {
			c = c.withoutUnprovenCopies(v)
			c.commands = c.replaceCluster(v, reason)
		}
		if c.commands != nil {
			all = append(all, c.describe(v))
		}
	}
	return all
}

// CopyGroups partitions the copies on the hosts by history. The serving cluster comes first.
func CopyGroups(v view.View) [][]copies.Copy {
	all := view.HostCopies(v)
	serving, isServing := view.ServingCopy(v)
	if !isServing {
		return copies.Groups(all)
	}
	conflicts := func(c copies.Copy) bool { return copies.Compare(serving, c).Conflict() }
	agreeing := slices.DeleteFunc(slices.Clone(all), conflicts)
	return append(copies.Groups(agreeing), copies.Groups(copies.Conflicting(serving, all))...)
}

// copiesOutside returns the copies of all histories but one.
func copiesOutside(histories [][]copies.Copy, n int) []copies.Copy {
	return slices.Concat(slices.Concat(histories[:n], histories[n+1:])...)
}

// bestTrustedCopy leaves out a corrupt member, unless it differs because it has a history of its own.
func bestTrustedCopy(v view.View, history []copies.Copy) (copies.Copy, bool) {
	isCorrupt := func(c copies.Copy) bool {
		hasOwnHistory := view.RivalEvidenceOn(v, c.Host) != ""
		return plan.IsDistrusted(v, c.Host) && !hasOwnHistory
	}
	return copies.Best(slices.DeleteFunc(slices.Clone(history), isCorrupt))
}

// A dataChoice keeps the writes of some copies, and sets the other copies aside.
type dataChoice struct {
	best          copies.Copy // the most advanced of the kept ones; zero if none is usable
	kept, dropped []copies.Copy
	commands      []advice.Command
}

// removeCopies returns the commands that remove some copies while the cluster keeps serving, or nil
// if that is not possible.
func removeCopies(v view.View, dropped []copies.Copy, reason string) []advice.Command {
	var commands []advice.Command
	for n, c := range dropped {
		if !canRemoveCopy(v, c) {
			return nil
		}
		for _, a := range ClearHost(v, view.MemberStateOn(v, c.Host), hostsOfCopies(dropped[:n])...) {
			commands = append(commands, waiveRecordedCluster(v, a, reason))
		}
	}
	servesOnMostHosts := len(v.LivingVoters()) >= view.Quorum(len(v.Wanted.Hosts))
	if slices.ContainsFunc(dropped, isRunning) && !servesOnMostHosts {
		return nil
	}
	commands = append(withStopsFirst(commands), advice.Status())
	if predict.SequenceRefusal(v, commands) != nil {
		return nil
	}
	return commands
}

// canRemoveCopy reports whether the serving cluster can go on without a copy. A running member of that
// cluster has to be outvoted, and must not have a leader of its own.
func canRemoveCopy(v view.View, c copies.Copy) bool {
	if !v.Linear {
		return false
	}
	if !isRunning(c) || view.MemberStateOn(v, c.Host).Data == view.DataForeign {
		return true
	}
	return c.Leader == "" && view.DivergenceEvidence(v, c.Host) != nil
}

// withoutUnprovenCopies counts as dropped each copy whose writes the best one is not known to have.
func (c dataChoice) withoutUnprovenCopies(v view.View) dataChoice {
	proven := dataChoice{best: c.best, dropped: slices.Clone(c.dropped)}
	for _, other := range c.kept {
		if hasWritesOf(v, c.best, other) {
			proven.kept = append(proven.kept, other)
		} else {
			proven.dropped = append(proven.dropped, other)
		}
	}
	return proven
}

// hasWritesOf reports whether the best copy of a history is known to have the writes of another. The lack
// of a conflict does not prove that.
func hasWritesOf(v view.View, best, other copies.Copy) bool {
	if other.Host == best.Host || other.Empty {
		return true
	}
	if other.Damage != "" && other.Last > best.Last { // it would be the best one if it were intact
		return false
	}
	areInOneCluster := listsAsPeer(v, best, other) && listsAsPeer(v, other, best)
	return areInOneCluster || copies.Compare(other, best).Relation != copies.Unknown
}

// listsAsPeer reports whether a copy is of a member that answers, and has the member of another in its list.
func listsAsPeer(v view.View, c, other copies.Copy) bool {
	_, isListed := view.MemberByID(view.ReportOn(v, c.Host).Members, other.Member)
	return isListed
}

// replaceCluster returns the commands that put the kept history in the place of whatever serves now.
func (c dataChoice) replaceCluster(v view.View, reason string) []advice.Command {
	isRecordedCluster := c.best.Cluster == v.Admin.ClusterID
	if isRecordedCluster && len(c.kept) >= view.Quorum(len(v.Wanted.Hosts)) {
		if stop := stopStrays(v, reason); stop != nil {
			return stop
		}
	}
	return RestoreFrom(v, c.best, reason)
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

func (c dataChoice) describe(v view.View) advice.Choice {
	keeps := "the data on " + strings.Join(hostsOfCopies(c.kept), ", ")
	if c.best.Revision != 0 {
		keeps += fmt.Sprintf(" (revision %d)", c.best.Revision)
	}
	return advice.Choice{Keeps: keeps, Loses: describeDropped(v, hostsOfCopies(c.dropped)), Commands: c.commands}
}

func describeDropped(v view.View, hosts []string) string {
	loses := "writes that are only on " + strings.Join(hosts, ", ") + "; that data is set aside"
	volatile := onlyInMemory(v, hosts)
	if len(volatile) == 0 {
		return loses
	}
	loses += ", except what " + strings.Join(volatile, ", ") + " has only in memory; save that first:"
	for _, h := range volatile {
		loses += plan.CommandLine(v, advice.Snapshot().WithValue(advice.FlagFrom, h))
	}
	return loses
}

func isRunning(c copies.Copy) bool { return c.Kind == copies.Running }

func hostsOfCopies(all []copies.Copy) (names []string) {
	for _, c := range all {
		names = append(names, c.Host)
	}
	return names
}
