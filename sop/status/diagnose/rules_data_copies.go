package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// copyRules are about a cluster that serves, but has lost data or would at the next restart.
func copyRules() []Rule {
	return []Rule{
		{ID: rolledBackID, Severity: advice.SeverityCritical, explains: []string{safeguard.RememberedCluster}, detect: rolledBack,
			meaning: "The cluster serves older data than it had before.",
			Cause:   advice.UnknownCauseWith("the members may have started without their data, or with an older copy of it")},
		{ID: "data-not-on-disk", Severity: advice.SeverityCritical, explains: []string{safeguard.MemberData, safeguard.LastCopy}, detect: notOnDisk,
			Cause: advice.KnownCause("The next start of a running member would not find the data that it serves now.")},
		backupRule(),
		skippedBackupRule(),
	}
}

const chooseDataHint = "Stop the clients other than Patroni, decide which data you need, and run the commands of that choice. Do not start or restart a member before."

// splitBrainFinding is about hosts with different histories.
func splitBrainFinding(v view.View) advice.Finding {
	f := advice.Finding{Evidence: misplacedData(v),
		Advice: advice.Steps{advice.Say(chooseDataHint), remedy.ChoicesOfData(v, health.SplitCluster)}}
	if found := view.RivalCopies(v); len(found) > 0 {
		f.Message = "the hosts have data of different clusters (split brain): " + found[0].Evidence
	}
	if old := v.MemberStatesWhere(func(s view.MemberState) bool {
		return s.Data == view.DataForeign && s.Owner.Cluster == v.Admin.ClusterID
	}); len(old) > 0 {
		f.Message = fmt.Sprintf("cluster %s answers, but %s has data of cluster %s, which this inventory was last used with", view.ID(v.ClusterID()), view.JoinHosts(old), view.ID(v.Admin.ClusterID))
	}
	if hosts := view.LeadersSharingID(v); hosts != nil {
		explainSharedID(&f, v, hosts)
	}
	return f
}

func explainSharedID(f *advice.Finding, v view.View, hosts []string) {
	f.Message = strings.Join(hosts, ", ") + " are separate clusters with the same IDs (split brain)"
	f.Cause = advice.UnknownCauseWith("a host or its data directory may have been cloned")
	if census.MemberOn(v, hosts[0]).Owner.Member == view.DefaultIdentity().Member {
		f.Cause = advice.KnownCause("Each was first started with etcd's defaults, as a package does, " +
			"and has ignored initial-cluster since.")
	}
	isUnread := func(h inventory.Host) bool { return !v.HostOrZero(h.Name).Reachable() }
	switch {
	case len(f.Choices()) > 0:
	case slices.ContainsFunc(v.Wanted.Hosts, isUnread):
		f.Instruct("None of them has a key of the v3 API, but a host that was not read may have. Make it reachable first.")
	default:
		f.Instruct("None of them has a key of the v3 API.")
		f.Advise(advice.Do(remedy.CreateAgain(v)...).OnlyIf("no client uses their v2 API"))
	}
}

func rolledBack(v view.View) []advice.Finding {
	why := v.LostHistoryEvidence()
	if health.HasSplitBrain(v) {
		return nil
	}
	if why == "" {
		return abandonedData(v)
	}
	f := advice.Finding{
		Message:  "the cluster has lost writes: " + why,
		Evidence: misplacedData(v),
		Advice: advice.Steps{advice.Say("If you have a backup of your own, restore it with -waive=living-quorum. " +
			"If a host that is down has newer data, do not start etcd there."),
			advice.Say("Once it can be reached, run %s", advice.StatusAsRoot())},
	}
	f.Advise(append(remedy.ReturnToAbandonedData(v, rolledBackID), remedy.ChoicesAfterRollback(v, rolledBackID)...))
	return []advice.Finding{f}
}

const rolledBackID = "data-rolled-back"

// abandonedData reports a loss of which this admin host has no record.
func abandonedData(v view.View) []advice.Finding {
	var places []advice.Note
	for _, c := range v.AbandonedCopies() {
		dir := strings.TrimSuffix(c.Path, view.BackendPath("/"))
		places = append(places, advice.NoteOn(c.Host, "%s on %s", dir, c.Host))
	}
	if len(places) == 0 {
		return nil
	}
	return []advice.Finding{{
		Message: "the cluster lacks writes that its members have left in " + strings.Join(advice.NoteTexts(places), "; "),
		Cause: advice.KnownCause("The members have started in other directories, without that data. " +
			"A playbook does that if it runs after the data directory was changed in the inventory, " +
			"and before the data has moved."),
		Advice: advice.Steps{advice.Say("Do not delete those directories: they may have the only copy of these writes. " +
			"If you decide to keep the running cluster instead, move them to an archive on another host."),
			remedy.ReturnToAbandonedData(v, rolledBackID)},
	}}
}

func notOnDisk(v view.View) (all []advice.Finding) {
	for _, s := range v.MemberStates() {
		why := view.DataLossAtRestart(v, s.Host)
		if why == "" {
			continue
		}
		f := advice.Finding{Host: s.Host,
			Message: fmt.Sprintf("the member on %s would lose its data at the next restart: %s", s.Host, why),
			Advice: advice.Steps{advice.Say("Do not restart it. Check data-dir and wal-dir. " +
				"If the data was moved, or a mount hides it, put it back and run status again."),
				advice.Do().OnlyIf("the files cannot be put back")}}
		if v.RestartCheckOf(s.Host).WALDamage != "" {
			f.Advise(advice.Say("Do not restart it. Check the disk of that host."), f.Remedy().Afterwards())
		}
		switch dir := rules.UnusedWALDir(v, s); {
		case dir != "":
			f.Instruct(fmt.Sprintf("Do not restart it. Its WAL is in %s: correct data-dir and wal-dir in %s.", dir, cmp.Or(view.InstallationOn(v, s.Host).Next.Sources["data-dir"], "its configuration")))
		case health.HasSplitBrain(v) || slices.ContainsFunc(v.MemberStates(), isDownWithData):
			f.Add("Repair the other members first.")
		case v.Linear && rules.PlanEffects{}.ClusterRemains(v, s.Host):
			stop := append([]advice.Command{advice.StopMember(s.Host)}, remedy.ClearHost(v, s)...)
			f.Recommend(append(stop, remedy.AddMember(v, s.Host))...)
		case v.Linear:
			adviseRestoreOfServedData(&f, v)
		}
		all = append(all, f)
	}
	return all
}

func isDownWithData(s view.MemberState) bool {
	return s.Listed && s.Reachable && !s.Alive && !s.HasLostData()
}

// adviseRestoreOfServedData is for a member without which the cluster would not remain.
func adviseRestoreOfServedData(f *advice.Finding, v view.View) {
	source, serves := view.ServingCopy(v)
	if !serves {
		source, _ = view.CopyOn(v, f.Host)
	}
	loses := "writes between the snapshot and the restore, so first stop the clients other than Patroni"
	if more := rules.UnconfirmedLoss(v); more != "" {
		loses += "; also " + more
	}
	f.Recommend(remedy.RestoreFrom(v, source, "data-not-on-disk")...)
	f.Advise(f.Remedy().Losing(loses))
}

// lossesWithMissingWrites adds, to what a remedy loses, the writes that only the members have that
// it removes.
func lossesWithMissingWrites(f advice.Finding, v view.View) string {
	losses := []string{f.Remedy().Loses}
	for _, a := range f.Commands() {
		if a.Calls(advice.TargetRemoveMember) {
			losses = append(losses, view.MissingWrites(v, a.Operand()))
		}
	}
	return strings.Join(slices.DeleteFunc(losses, func(loss string) bool { return loss == "" }), "; also ")
}

// CopiesMatter reports whether the copies of the data disagree, or the cluster has to be rebuilt from one.
func CopiesMatter(v view.View) bool {
	disagree := len(remedy.CopyGroups(v)) > 1 || v.LostHistoryEvidence() != ""
	return disagree || health.ClassifyOutage(v).ID() == health.MajorityLost
}
