package diagnose

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// copyRules are about a cluster that serves, but has lost data or would at the next restart.
func copyRules() []Rule {
	return []Rule{
		{ID: "data-rolled-back", Severity: advice.SeverityCritical, explains: []string{safeguard.RememberedCluster}, detect: rolledBack,
			meaning: "The cluster serves older data than it had before.",
			Cause:   unknownCauseWith("the members may have started without their data, or with an older copy of it")},
		{ID: "data-not-on-disk", Severity: advice.SeverityCritical, explains: []string{safeguard.MemberData, safeguard.LastCopy}, detect: notOnDisk,
			Cause: "The next start of a running member would not find the data that it serves now."},
	}
}

// rescueFile names a snapshot that a remedy saves.
func rescueFile(v view.View, prefix string) string {
	return filepath.Join(filepath.Dir(v.Inventory.Path), ".etcdrill", prefix+"-"+step.Stamp(v.Taken)+".db")
}

// adviseRestoreFrom saves one copy, and builds a new cluster from it.
func adviseRestoreFrom(v view.View, c copies.Copy, reason string) (remedy []advice.Command) {
	file := c.Path
	if c.Kind != copies.Snapshot {
		from := c.Host
		if c.Kind == copies.Database || c.Kind == copies.SetAside {
			from += ":" + c.Path
		}
		if s := view.MemberStateOn(v, c.Host); (c.Kind != copies.Running || s.Report.Learner) && c.Kind != copies.SetAside && s.Unit.Runs() {
			stop := advice.Run(advice.TargetStopMember, c.Host)
			if s.Data == view.DataForeign {
				stop = stop.WithWaivers(reason, safeguard.OnHost(safeguard.OwnData, c.Host))
			}
			remedy = append(remedy, waiveRecordedCluster(v, stop, reason))
		}
		file = rescueFile(v, "copy-"+c.Host)
		remedy = append(remedy, advice.Run(advice.TargetSnapshot, file).WithValue(advice.FlagFrom, from))
	}
	remedy = append(remedy, adviseRestore(v, file)...)
	if v.Votes().HasQuorum() || slices.ContainsFunc(v.Looks, func(l view.Look) bool { return l.Leader != 0 }) {
		remedy[len(remedy)-1] = remedy[len(remedy)-1].WithWaivers(reason, safeguard.LivingQuorum)
	}
	return remedy
}

// waiveRecordedCluster lets a call run on a cluster that differs from the admin host's record.
func waiveRecordedCluster(v view.View, a advice.Command, reason string) advice.Command {
	if guard.ClusterIDAsRecorded().Holds(v) != nil {
		return a.WithWaivers(reason, safeguard.RememberedCluster)
	}
	return a
}

func hostsOfCopies(all []copies.Copy) (names []string) {
	for _, c := range all {
		names = append(names, c.Host)
	}
	return names
}

// copyGroups partitions the copies on the hosts by history. The serving cluster comes first.
func copyGroups(v view.View) [][]copies.Copy {
	all := view.HostCopies(v)
	serving, ok := view.ServingCopy(v)
	if !ok {
		return copies.Groups(all)
	}
	others := copies.Conflicting(serving, all)
	own := slices.DeleteFunc(all, func(c copies.Copy) bool { return slices.Contains(hostsOfCopies(others), c.Host) })
	return append(copies.Groups(own), copies.Groups(others)...)
}

// choicesOfData returns one choice for each history on the hosts.
func choicesOfData(v view.View, reason string) (all []advice.Choice) {
	groups := copyGroups(v)
	for i, g := range groups {
		others := slices.Concat(slices.Delete(slices.Clone(groups), i, i+1)...)
		best, usable := copies.Best(slices.DeleteFunc(slices.Clone(g), func(c copies.Copy) bool { return plan.IsDistrusted(v, c.Host) && view.RivalEvidenceOn(v, c.Host) == "" }))
		commands, kept := adviseRemoveCopies(v, others, reason), g
		if i > 0 || commands == nil {
			if !usable {
				continue
			}
			// Only the best copy is restored, and no conflict does not prove that it has the others' writes.
			commands, kept = adviseRestoreFrom(v, best, reason), nil
			for _, c := range g {
				if c.Host == best.Host || c.Empty || sameRaftGroup(v, c, best) || copies.Compare(c, best).Relation != copies.Unknown {
					kept = append(kept, c)
				} else {
					others = append(others, c)
				}
			}
			if stop := adviseStopStrays(v, reason); stop != nil && best.Cluster == v.Admin.ClusterID && len(kept) >= view.Quorum(len(v.Wanted.Hosts)) {
				commands = stop
			}
		}
		c := advice.Choice{Keeps: "the data on " + strings.Join(hostsOfCopies(kept), ", "), Commands: commands,
			Loses: "writes that are only on " + strings.Join(hostsOfCopies(others), ", ") + "; that data is set aside"}
		if volatile := onlyInMemory(v, hostsOfCopies(others)); len(volatile) > 0 {
			c.Loses += ", except what " + strings.Join(volatile, ", ") + " has only in memory: save that first with snapshot -from"
		}
		if best.Revision != 0 {
			c.Keeps += fmt.Sprintf(" (revision %d)", best.Revision)
		}
		all = append(all, c)
	}
	return all
}

// adviseStopStrays stops a cluster that serves in place of the recorded one, which can then start
// again without a restore. It returns nil if that is not possible.
func adviseStopStrays(v view.View, reason string) []advice.Command {
	strays := health.StrayMembers(v)
	if len(strays) == 0 {
		return nil
	}
	stop := waiveRecordedCluster(v, advice.Run(advice.TargetStopMember, view.JoinHosts(strays)), reason)
	if WouldRefuse(v, stop) != nil {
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

// adviseRemoveCopies removes some copies while the cluster keeps serving. It returns nil if that is not
// possible.
func adviseRemoveCopies(v view.View, others []copies.Copy, reason string) (remedy []advice.Command) {
	var names []string
	for _, c := range others {
		s := view.MemberStateOn(v, c.Host)
		if !v.Linear || c.Kind == copies.Running && s.Data != view.DataForeign && (c.Leader != 0 || view.DivergenceEvidence(v, c.Host) == nil) {
			return nil
		}
		for _, a := range adviseClearHost(v, s, names...) {
			remedy = append(remedy, waiveRecordedCluster(v, a, reason))
		}
		names = append(names, c.Host)
	}
	if running := slices.DeleteFunc(slices.Clone(others), func(c copies.Copy) bool { return c.Kind != copies.Running }); len(running) > 0 && len(v.LivingVoters()) < view.Quorum(len(v.Wanted.Hosts)) {
		return nil
	}
	remedy = append(withStopsFirst(remedy), advice.Status())
	if _, later := LaterRefusal(v, remedy); later != nil || WouldRefuse(v, remedy[0]) != nil {
		return nil
	}
	return remedy
}

const chooseDataHint = "Stop the clients other than Patroni, decide which data you need, and run the commands of that choice. Do not start or restart a member before."

// splitBrainFinding is about hosts with different histories.
func splitBrainFinding(v view.View) advice.Finding {
	f := advice.Finding{Manual: chooseDataHint, Choices: choicesOfData(v, health.SplitCluster), Evidence: misplacedData(v)}
	if found := view.RivalCopies(v); len(found) > 0 {
		f.Message = "the hosts have data of different clusters (split brain): " + found[0].Evidence
	}
	if old := view.MemberStatesWhere(v, func(s view.MemberState) bool {
		return s.Data == view.DataForeign && s.Owner.Cluster == v.Admin.ClusterID
	}); len(old) > 0 {
		f.Message = fmt.Sprintf("cluster %s answers, but %s has data of cluster %s, which this inventory was last used with", view.ID(v.ClusterID()), view.JoinHosts(old), view.ID(v.Admin.ClusterID))
	}
	return f
}

func rolledBack(v view.View) []advice.Finding {
	why := view.LostHistoryEvidence(v)
	if why == "" || health.HasSplitBrain(v) {
		return nil
	}
	const reason = "data-rolled-back"
	f := advice.Finding{Message: "the cluster has lost writes: " + why, Manual: "If a host that is down has newer data, do not start etcd there: run status -sudo once it can be reached. " +
		"If you have a backup of your own, restore it with -waive=living-quorum.", Evidence: misplacedData(v)}
	if best, ok := copies.Best(ownBackups(v)); ok {
		f.Choices = []advice.Choice{{Keeps: fmt.Sprintf("%s (revision %d)", best, best.Revision), Loses: "what is only in the running cluster; its data is set aside", Commands: adviseRestoreFrom(v, best, reason)}}
	}
	f.Choices = append(f.Choices, advice.Choice{Keeps: "the running cluster as it is", Loses: "the writes that it has lost", Commands: []advice.Command{waiveRecordedCluster(v, advice.Run(advice.TargetSnapshot, rescueFile(v, "accepted")), reason)}})
	return []advice.Finding{f}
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

func notOnDisk(v view.View) (all []advice.Finding) {
	for _, s := range view.MemberStates(v) {
		why := view.DataLossAtRestart(v, s.Host)
		if why == "" {
			continue
		}
		f := advice.Finding{Host: s.Host, Message: fmt.Sprintf("the member on %s would lose its data at the next restart: %s", s.Host, why),
			Manual: "Do not restart it. Check data-dir and wal-dir. " +
				"If the data was moved, or a mount hides it, put it back and run status again.",
			When: advice.OnlyIf("the files cannot be put back")}
		if view.RestartCheckOf(v, s.Host).WALDamage != "" {
			f.Manual, f.When = "Do not restart it. Check the disk of that host.", advice.Afterwards()
		}
		own, _ := view.CopyOn(v, s.Host)
		switch dir := engine.UnusedWALDir(v, s); {
		case dir != "":
			f.Manual = fmt.Sprintf("Do not restart it. Its WAL is in %s: correct data-dir and wal-dir in %s.", dir, cmp.Or(view.InstallationOn(v, s.Host).Next.Sources["data-dir"], "its configuration"))
		case health.HasSplitBrain(v) || len(view.MemberStatesWhere(v, func(o view.MemberState) bool { return o.Listed && o.Reachable && !o.Alive && !o.HasLostData() })) > 0:
			f.Manual += " Repair the other members first."
		case v.Linear && engine.PlanEffects{}.ClusterRemains(v, s.Host):
			f.Remedy = slices.Concat([]advice.Command{advice.Run(advice.TargetStopMember, s.Host)}, adviseClearHost(v, s), []advice.Command{adviseAddition(v, s.Host)})
		case v.Linear:
			if serving, ok := view.ServingCopy(v); ok {
				own = serving
			}
			f.Remedy, f.Loses = adviseRestoreFrom(v, own, "data-not-on-disk"), "writes between the snapshot and the restore, so first stop the clients other than Patroni"
			if more := engine.UnconfirmedLoss(v); more != "" {
				f.Loses += "; also " + more
			}
		}
		all = append(all, f)
	}
	return all
}

// withRenamedData makes the remedy of a finding one of two choices, if members lack their data
// only because it has another name. Only the administrator knows why it was renamed.
func withRenamedData(v view.View, f advice.Finding) advice.Finding {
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
		if places = append(places, from+" on "+s.Host); s.Unit.Runs() {
			moves = append(moves, advice.Run(advice.TargetStopMember, s.Host))
		}
		moves = append(moves, advice.RunOnHost(s.Host, shell.Join("mv", "--backup=numbered", "-T", from, to)))
	}
	if len(places) > 0 {
		f.Message += "; there is renamed data in " + strings.Join(places, ", ")
		f.Choices = []advice.Choice{{Keeps: "the renamed data", Loses: "nothing, if those are the members' last directories and not older backups", Commands: append(moves, advice.StatusAsRoot())}, {Keeps: "only the other copies", Loses: f.Loses, Commands: f.Remedy, OnlyIf: f.Condition()}}
		f.Loses, f.Remedy = "", nil
	}
	return f
}

// lossesWithMissingWrites adds, to what a remedy loses, the writes that only the members have that
// it removes.
func lossesWithMissingWrites(f advice.Finding, v view.View) string {
	losses := []string{f.Loses}
	for _, a := range f.Remedy {
		if a.Calls(advice.TargetRemoveMember) {
			losses = append(losses, view.MissingWrites(v, a.Operand()))
		}
	}
	return strings.Join(slices.DeleteFunc(losses, func(loss string) bool { return loss == "" }), "; also ")
}
