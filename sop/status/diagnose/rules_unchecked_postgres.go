package diagnose

import (
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An instance without a working Patroni can be a second primary, or have rows that the primary lacks. A check
// that cannot rule that out must not pass.

func uncheckedInstanceRule() Rule {
	return Rule{
		ID:       "postgres-not-checked",
		Severity: advice.SeverityWarning,
		Cause: advice.KnownCause("An instance without a working Patroni may be a second primary, or have rows that " +
			"the primary lacks. A start of its Patroni removes those rows."),
		detect: uncheckedInstancesBesidePrimary,
	}
}

// An instanceDoubt is what could not be checked about an instance whose Patroni does not answer.
type instanceDoubt struct {
	text      string
	risksRows bool // another instance is the primary, so this one may lose rows
}

func doubtAbout(v view.View, i recovery.Instance) (d instanceDoubt, exists bool) {
	if i.Answers() || (i.Config.Unit == "" && !i.PatroniRuns) || isUnreadSecondPrimary(v, i) {
		return d, false
	}
	primary := otherPrimaryHost(v, i)
	d = instanceDoubt{risksRows: primary != ""}
	divergence, _ := recovery.DivergenceOf(v, i)
	switch unknown := i.WhyStateIsUnknown(); {
	case unknown != nil:
		d.text = fmt.Sprintf("whether PostgreSQL runs on %s, where Patroni does not answer, was not seen (%s)",
			i.Host, describeObstacle(unknown))
		return d, true
	case divergence == recovery.MayDiverge:
		d.text = recovery.RewindWarning(v, i) + "; the WAL could not be compared"
	case primary != "" && plan.IsHiddenError(i.Unread) && i.State().Activity != activity.Replica:
		d.text = fmt.Sprintf("whether %s has rows that the primary on %s lacks was not checked (%s)",
			i, primary, describeObstacle(i.Unread))
	default:
		return d, false
	}
	d.risksRows = d.risksRows && !i.IsRetired()
	return d, true
}

func describeObstacle(err error) string {
	if plan.IsHiddenError(err) {
		return "that needs root"
	}
	return textfmt.FirstLine(err.Error())
}

func uncheckedInstancesBesidePrimary(v view.View) (all []advice.Finding) {
	for _, i := range unmanagedInstances(v) {
		d, exists := doubtAbout(v, i)
		if !exists || !d.risksRows {
			continue
		}
		f := advice.Finding{Host: i.Host, Message: d.text}
		switch {
		case plan.IsHiddenError(i.Unread):
			f.Advise(advice.Do(advice.StatusAsRoot()))
		case i.WhyStateIsUnknown() != nil:
			f.Instruct("Check on " + i.Host + " whether PostgreSQL runs, and copy its data before you start its Patroni.")
		default:
			adviseCopy(v, &f, i)
		}
		all = append(all, f)
	}
	return append(all, unreadLaggards(v)...)
}

// unreadLaggards finds the replicas that have stayed on an earlier timeline, and whose WAL only root can compare.
// That is how a former primary looks whose rewind has failed.
func unreadLaggards(v view.View) (all []advice.Finding) {
	for _, i := range unprovenInstances(v) {
		hidden := view.CheckReadableOn(v, i.Host, i.Config.Path, path.Join(i.Config.DataDir, pgdata.ControlFile))
		if hidden == nil || !i.Runs() || !failsToFollow(v, i) {
			continue
		}
		isOnLaterTimeline := func(other recovery.Instance) bool {
			return other.State().LeadsUnderPatroni() && other.Status.Timeline > i.Status.Timeline
		}
		if i.Status.Timeline > 0 && slices.ContainsFunc(recovery.Siblings(v, i), isOnLaterTimeline) {
			f := advice.Finding{Host: i.Host, Message: fmt.Sprintf("%s does not stream, and is on an earlier timeline "+
				"than the primary; whether it has rows that the primary lacks was not checked (that needs root)", i)}
			f.Cause = advice.KnownCause("A former primary that was not rewound has other rows than the primary.")
			f.Advise(advice.Do(advice.StatusAsRoot()))
			all = append(all, f)
		}
	}
	return all
}

func adviseCopy(v view.View, f *advice.Finding, i recovery.Instance) {
	f.Instruct("Check that " + i.Host + " has room for a copy of " + i.Config.DataDir + ".")
	if i.Config.Unit == "" || i.Fence.Stopped || i.PatroniRuns {
		f.Advise(advice.Do(recovery.SaveData(i)).Afterwards())
		return
	}
	f.Advise(advice.Do(recovery.StartPatroni(v, i, host.Start)).Afterwards().
		Losing("any rows that only " + i.Host + " has; they stay in the copy"))
}

// otherPrimaryHost returns the host of another instance of the cluster that accepts writes, or "". If Patroni's
// file cannot be read, the inventory says which hosts belong to the cluster.
func otherPrimaryHost(v view.View, i recovery.Instance) string {
	for _, other := range recovery.Siblings(v, i) {
		if other.State().Writes == activity.AcceptsWrites {
			return other.Host
		}
	}
	declared, isDeclared := v.Wanted.PostgresOn(i.Host)
	if !isDeclared || i.Config.Prefix != "" {
		return ""
	}
	cluster := health.PostgresState(v, declared.Cluster)
	for _, name := range cluster.Hosts {
		if name != i.Host && cluster.States[name].Writes == activity.AcceptsWrites {
			return name
		}
	}
	return ""
}

// isUnreadSecondPrimary goes by the processes alone, which any user can see.
func isUnreadSecondPrimary(v view.View, i recovery.Instance) bool {
	return i.Unread != nil && i.State().Writes == activity.AcceptsWrites && otherPrimaryHost(v, i) != ""
}

func unreadSecondPrimaries(v view.View) (all []advice.Finding) {
	for _, i := range unmanagedInstances(v) {
		if !isUnreadSecondPrimary(v, i) {
			continue
		}
		f := advice.Finding{Host: i.Host, Message: fmt.Sprintf("PostgreSQL on %s runs as a second primary, beside the one on %s",
			i.Host, otherPrimaryHost(v, i))}
		f.Add("Do not start its Patroni, which removes the rows that only it has. With root, status says how to save them.")
		f.Advise(advice.Do(advice.StatusAsRoot()))
		all = append(all, f)
	}
	return all
}

// startMayRemoveRows also holds if that could not be checked.
func startMayRemoveRows(v view.View, i recovery.Instance) bool {
	d, hasDoubt := doubtAbout(v, i)
	return recovery.RewindWarning(v, i) != "" || isUnreadSecondPrimary(v, i) || (hasDoubt && d.risksRows)
}
