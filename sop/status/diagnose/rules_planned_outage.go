package diagnose

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// plannedOutage finds a cluster between stopCluster and startCluster. Its members may have started at boot.
func plannedOutage(v view.View) []advice.Finding {
	recorded := view.HostsWithStopRecord(v)
	f := advice.Finding{Advice: advice.Steps{advice.Do(advice.Run(advice.TargetStartCluster))}}
	switch cause := health.ClassifyOutage(v).Cause; {
	case cause == health.OutageStopped:
		f.Message = "the cluster is down, and was stopped for a planned outage at " + formatMinute(view.StopTime(v))
		adviseOnHostsThatAreOff(v, &f, recorded)
	case v.Linear && len(recorded) > 0:
		f.Severity = advice.SeverityWarning
		f.Message = "etcd serves, but the planned outage was not ended on " + strings.Join(recorded, ", ")
	default:
		return nil
	}
	return []advice.Finding{f}
}

// adviseOnHostsThatAreOff makes the start wait for the hosts without which there is no quorum.
func adviseOnHostsThatAreOff(v view.View, f *advice.Finding, recorded []string) {
	off := v.MemberStatesWhere(func(s view.MemberState) bool { return !s.Reachable })
	ready := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Reachable && !s.HasLostData() })
	if len(ready) >= view.Quorum(v.ClusterSize()) {
		return
	}
	f.Message += "; " + view.JoinHosts(off) + " cannot be reached"
	f.Advice = advice.Steps{
		advice.Say("Switch those hosts on, and then run %s", advice.Run(advice.TargetStartCluster)),
		advice.Say("Only if they are lost for good, remove " + v.StopRecordPath(recorded[0]) + " on " +
			strings.Join(recorded, ", ") + "; status then says how to go on without them."),
	}
}

// mentionOwnStop is for hosts that are all silent, so that their records of a planned stop cannot be read.
// Another admin host may have ended that outage since.
func mentionOwnStop(v view.View, f *advice.Finding) {
	stopped := v.Admin.StoppedCluster
	if stopped.IsZero() {
		return
	}
	f.Cause = advice.KnownCause("The hosts are probably off: the last change from this admin host was " +
		"stopCluster, at " + formatMinute(stopped) + ".")
	f.Instruct("Switch the hosts on, and then run %s. If they are on, check the network, the firewall and SSH.",
		advice.Run(advice.TargetStartCluster))
}

// mayBeInPlannedOutage goes by the admin host's own record only while no member answers.
func mayBeInPlannedOutage(v view.View) bool {
	if len(view.HostsWithStopRecord(v)) > 0 {
		return true
	}
	return !v.Exists() && !v.Admin.StoppedCluster.IsZero()
}

func formatMinute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }

const pauseStartsNothing = "A paused Patroni neither starts PostgreSQL nor promotes it."

// replicasHeldByPause finds the clusters whose primary runs again, while a user's pause keeps a replica stopped.
func replicasHeldByPause(v view.View) (all []advice.Finding) {
	if !v.Linear {
		return nil
	}
	for _, p := range step.PatroniClusters(v) {
		stopped := slices.DeleteFunc(slices.Clone(p.Hosts), func(h string) bool {
			return !p.Reports[h].Answers() || !p.States[h].IsDown()
		})
		isPausedPrimary := p.Reports[p.Leader].Paused && p.States[p.Leader].Leads()
		if !isPausedPrimary || len(stopped) == 0 || isLeftPaused(v, p.Name) {
			continue
		}
		resume := advice.Do(show.PatroniOn(v, p.Leader).Ctl("resume")).
			OnlyIf("the pause is no longer needed, and no stopped instance has rows that the primary lacks")
		all = append(all, advice.Finding{
			PostgresClusters: []string{p.Name},
			Message: "PostgreSQL cluster " + p.Name + " is paused, and PostgreSQL is stopped on " +
				strings.Join(stopped, ", "),
			Advice: advice.Steps{resume},
		})
	}
	return all
}

// isLeftPaused reports whether a PostgreSQL cluster has a pause that etcdrill has made.
func isLeftPaused(v view.View, cluster string) bool {
	return slices.ContainsFunc(recovery.PausedScopes(v), func(s recovery.Paused) bool { return s.Cluster(v) == cluster })
}

func hasPausedPatroniWithoutLeader(v view.View) bool {
	return slices.ContainsFunc(plan.PostgresHosts(v), func(h string) bool {
		status, _ := v.PatroniStatusOn(h) // it is zero without an answer
		return status.Paused && status.Unlocked
	})
}

// adviseStartOfPrimary names the instance that a recovery would choose in a cluster that a user has paused.
// It reports whether that instance has all rows, so that there is nothing to choose.
func adviseStartOfPrimary(v view.View, f *advice.Finding, cluster string) (isDecided bool) {
	scopes := slices.DeleteFunc(recovery.LiveScopes(v), func(s recovery.Live) bool { return s.Cluster(v) != cluster })
	f.Cause = advice.KnownCause(pauseStartsNothing)
	isHidden := func(h string) bool {
		return view.CheckReadableOn(v, h, v.HostOrZero(h).PatroniClient().Path) != nil
	}
	needsRoot := slices.ContainsFunc(scopes, recovery.Live.NeedsRoot)
	if needsRoot || slices.ContainsFunc(health.PostgresState(v, cluster).Hosts, isHidden) {
		f.Instruct("Do not resume Patroni before the right instance runs as the primary. Only root can read which one that is.")
		f.Recommend(advice.StatusAsRoot())
		return false
	}
	if len(scopes) == 0 {
		return false
	}
	p := scopes[0].Choice(v)
	f.Evidence = advice.SeenOn("", p.DescribeChoice()...)
	if p.Primary.Host == "" {
		return false
	}
	if p.IsStandbyCluster() {
		f.Instruct("Patroni elects the leader of a standby cluster once it is resumed.")
		resume := advice.Do(show.Patroni{Host: p.Primary.Host, Config: p.Primary.Config}.Ctl("resume"))
		f.Advise(resume.OnlyIf("no instance was promoted, and the pause is no longer needed"))
		return false
	}
	const resumeLast = "Resume Patroni only once the primary runs. Otherwise a replica is promoted, whatever it lacks."
	remedy := advice.Do(commandsThatMakePrimary(v, p.Primary)...).Afterwards()
	if doubt := p.DescribeDoubt(); doubt != "" {
		f.Instruct(p.Primary.String() + " seems to have the newest data, but " + doubt + ". " + resumeLast)
		remedy = remedy.OnlyIf("you have checked that no other instance has rows that " + p.Primary.Name + " lacks").
			Losing("the rows that only another instance has")
	} else {
		f.Instruct(p.Primary.String() + " has the WAL of all other instances. " + resumeLast)
	}
	f.Advise(remedy)
	return p.DescribeDoubt() == ""
}

func commandsThatMakePrimary(v view.View, i recovery.Instance) (all []advice.Command) {
	patroni := show.Patroni{Host: i.Host, Config: i.Config}
	if i.PatroniIsOff() {
		all = append(all, recovery.StartPatroni(v, i, host.Start))
	}
	if !i.Runs() {
		all = append(all, patroni.Ctl("restart", i.Name, "--force"))
	}
	if !i.IsPrimary() {
		all = append(all, patroni.Ctl("failover", "--candidate", i.Name, "--force"))
	}
	return all
}
