package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/show"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// plannedOutage finds a cluster between stopCluster and startCluster. Its members may have started at boot.
func plannedOutage(v view.View) []advice.Finding {
	recorded := view.HostsWithStopRecord(v)
	f := advice.Finding{Advice: advice.Steps{advice.Do(advice.Run(advice.TargetStartCluster))}}
	began := view.StopTime(v).UTC().Format("2006-01-02 15:04 MST")
	switch cause := health.ClassifyOutage(v).Cause; {
	case cause == health.OutageStopped:
		f.Message = "the cluster is down, and was stopped for a planned outage at " + began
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
	off := view.MemberStatesWhere(v, func(s view.MemberState) bool { return !s.Reachable })
	ready := view.MemberStatesWhere(v, func(s view.MemberState) bool { return s.Reachable && !s.HasLostData() })
	if len(ready) >= view.Quorum(view.ClusterSize(v)) {
		return
	}
	f.Message += "; " + view.JoinHosts(off) + " cannot be reached"
	f.Advice = advice.Steps{
		advice.Say("Switch those hosts on, and then run %s", advice.Run(advice.TargetStartCluster)),
		advice.Say("Only if they are lost for good, remove " + view.StopRecordPath(v, recorded[0]) + " on " +
			strings.Join(recorded, ", ") + "; status then says how to go on without them."),
	}
}

func hasPausedPatroniWithoutLeader(v view.View) bool {
	return slices.ContainsFunc(plan.PostgresHosts(v), func(h string) bool {
		status, _ := view.PatroniStatusOn(v, h) // it is zero without an answer
		return status.Paused && status.Unlocked
	})
}

// adviseStartOfPrimary names the instance that a recovery would choose in a cluster that a user has paused.
func adviseStartOfPrimary(v view.View, f *advice.Finding, cluster string) {
	scopes := slices.DeleteFunc(recovery.LiveScopes(v), func(s recovery.Live) bool {
		return s.Cluster(v) != cluster || !s.IsPausedByUser()
	})
	if len(scopes) == 0 {
		return
	}
	p := scopes[0].Choice(v)
	if slices.ContainsFunc(p.Instances, func(i recovery.Instance) bool { return plan.IsHiddenError(i.Unread) }) {
		f.Instruct("Do not resume Patroni before the right instance runs as the primary. Only root can read which one that is.")
		f.Recommend(advice.StatusAsRoot())
		return
	}
	f.Evidence = p.DescribeChoice()
	if p.Primary.Host == "" || p.IsStandbyCluster() {
		return
	}
	f.Cause = "A paused Patroni neither starts PostgreSQL nor promotes it."
	const resumeLast = "Resume Patroni only once the primary runs. Otherwise a replica is promoted, whatever it lacks."
	remedy := advice.Do(commandsThatMakePrimary(p.Primary)...).Afterwards()
	if doubt := p.DescribeDoubt(); doubt != "" {
		f.Instruct(p.Primary.String() + " seems to have the newest data, but " + doubt + ". " + resumeLast)
		remedy = remedy.OnlyIf("you have checked that no other instance has rows that " + p.Primary.Name + " lacks").
			Losing("the rows that only another instance has")
	} else {
		f.Instruct(p.Primary.String() + " has the WAL of all other instances. " + resumeLast)
	}
	f.Advise(remedy)
}

func commandsThatMakePrimary(i recovery.Instance) (all []advice.Command) {
	patroni := show.Patroni{Host: i.Host, Config: i.Config}
	if !i.PatroniRuns && !i.Answers() {
		all = append(all, advice.RunOnHost(i.Host, shell.Join("systemctl", "start", i.Config.Unit)))
	}
	if !i.Runs() {
		all = append(all, patroni.Ctl("restart", i.Name, "--force"))
	}
	if !i.IsPrimary() {
		all = append(all, patroni.Ctl("failover", "--candidate", i.Name, "--force"))
	}
	return all
}
