package diagnose

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Where no Patroni vouches for an instance, these rules go by PostgreSQL's own process and files.

func silentPatroniRules() []Rule {
	return []Rule{{
		ID:       "postgres-second-primary",
		Severity: advice.SeverityError,
		Cause: advice.KnownCause("Two instances of one cluster accept writes (split brain), " +
			"and each gets rows that the other lacks."),
		detect: func(v view.View) []advice.Finding {
			return append(divergedInstances(v, recovery.SecondPrimary), unreadSecondPrimaries(v)...)
		},
	}, {
		ID:       "postgres-diverged",
		Severity: advice.SeverityError,
		Cause: advice.KnownCause("When its Patroni starts, reaches etcd or is resumed, also after a reboot, " +
			"it removes the rows that only this instance has."),
		detect: func(v view.View) []advice.Finding { return divergedInstances(v, recovery.Diverged) },
	}, {
		ID:       "postgres-without-patroni",
		Severity: advice.SeverityInfo,
		Cause:    advice.KnownCause("Nothing demotes or restarts a PostgreSQL whose Patroni is stopped."),
		detect:   instancesWithoutPatroni,
	}, uncheckedInstanceRule(), stuckReplicaRule(), sharedStandbyNameRule()}
}

// unmanagedInstances returns the instances whose Patroni is stopped, has no key, or shows no sign of life.
func unmanagedInstances(v view.View) (all []recovery.Instance) {
	for _, r := range census.Instances(v) {
		if mayUseThisEtcd(r) && !isManaged(r) {
			all = append(all, recovery.ReadInstance(v, v.HostOrZero(r.Host), r.Config))
		}
	}
	return all
}

// unprovenInstances adds the replicas that do not stream from their primary. A pause, or a rewind that is
// turned off, can leave a diverged instance under a Patroni that runs.
func unprovenInstances(v view.View) (all []recovery.Instance) {
	for _, r := range census.Instances(v) {
		if !mayUseThisEtcd(r) {
			continue
		}
		i := recovery.ReadInstance(v, v.HostOrZero(r.Host), r.Config)
		if !isManaged(r) || failsToFollow(v, i) {
			all = append(all, i)
		}
	}
	return all
}

func mayUseThisEtcd(r census.Instance) bool { return !r.IsOnlyAKey() && !r.Store.IsAbsent() }

func isManaged(r census.Instance) bool {
	showsLife := r.Key.IsPresent() || (r.Answer.IsPresent() && !r.Key.IsAbsent())
	return r.Process.IsPresent() && showsLife
}

// failsToFollow is false during the pause of a recovery, which reports its own instances.
func failsToFollow(v view.View, i recovery.Instance) bool {
	leads := func(i recovery.Instance) bool { return i.State().LeadsUnderPatroni() }
	if !i.Answers() || leads(i) || i.Streams() {
		return false
	}
	_, isInRecovery := recovery.PausedScope(v, i.Config.Prefix)
	return !isInRecovery && slices.ContainsFunc(recovery.Siblings(v, i), leads)
}

// readUnprovenInstances adds their data directories, and those of their siblings.
func readUnprovenInstances(ctx context.Context, s *observe.Observer, v view.View) view.View {
	var hosts []string
	for _, i := range unprovenInstances(v) {
		_, wasInspected := v.HostOrZero(i.Host).PostgresInspections[i.Config.DataDir]
		if i.Config.DataDir == "" || wasInspected {
			continue
		}
		for _, each := range append(recovery.Siblings(v, i), i) {
			hosts = textfmt.AppendNew(hosts, each.Host)
		}
	}
	return s.AddPostgresData(ctx, v, hosts)
}

func divergedInstances(v view.View, wanted recovery.Divergence) (all []advice.Finding) {
	for _, i := range unprovenInstances(v) {
		d, primary := recovery.DivergenceOf(v, i)
		isKeptSafe := d == recovery.Diverged && i.IsExcluded() // postgres-excluded says how to keep its rows
		if d != wanted || isKeptSafe {
			continue
		}
		f := advice.Finding{Host: i.Host, Message: fmt.Sprintf("%s has WAL that the primary %s lacks", i, primary)}
		if d == recovery.SecondPrimary {
			f.Message = fmt.Sprintf("PostgreSQL on %s runs as a second primary, beside %s", i.Host, primary)
			f.Instruct("Move its clients to " + primary.Host + ".")
		} else if i.IsRetired() {
			f.Severity = advice.SeverityInfo
			f.Message += "; copy " + i.Config.DataDir + " before you start its Patroni, which removes those rows"
		}
		adviseRejoin(v, &f, i, primary)
		all = append(all, withoutCommandsIfNote(f))
	}
	return all
}

func adviseRejoin(v view.View, f *advice.Finding, i, primary recovery.Instance) {
	if i.State().EndsByItself() && !i.PatroniIsOff() {
		adviseBeforeRewind(f, i)
		return
	}
	f.Add("Do not start, resume or repair that Patroni before " + i.Config.DataDir + " is copied. " +
		"The copy needs as much free space. Recover the rows from it by hand.")
	if !primary.Answers() {
		f.Instruct("No Patroni manages either. Decide which one stays the primary, and move all clients there.")
		f.Advise(advice.Do(recovery.SaveData(i)).OnlyIf("you keep " + primary.Host))
		return
	}
	if i.Answers() {
		f.Add("After the copy, resume Patroni if it is paused. If the instance then does not stream, reinitialize it.")
	} else if !i.IsRetired() {
		f.Add("Then run status -sudo again. Patroni does not rewind to a timeline with the same number, and then the instance needs a reinit.")
	}
	command := recovery.SaveData(i)
	if i.Config.Unit != "" && !i.Fence.Stopped && !i.Status.Paused {
		verb := host.Start
		if i.PatroniRuns {
			verb = host.Restart
		}
		command = recovery.StartPatroni(v, i, verb)
	}
	f.Advise(advice.Do(command).Afterwards().Losing("the rows that only " + i.Host + " has; they stay in the copy"))
}

// adviseBeforeRewind is for a Patroni that is about to make its instance a replica. A pause interrupts nothing.
func adviseBeforeRewind(f *advice.Finding, i recovery.Instance) {
	f.Cause = advice.KnownCause("Its Patroni is making it a replica, and removes the rows that only this instance has.")
	f.AddText(waitFor(i))
	if i.Answers() && !i.Status.Paused {
		f.AddChoices(advice.Choice{
			Keeps:    "those rows, unless Patroni has decided on the rewind already; status then says how to copy them",
			OnlyIf:   "you need those rows, and can do without a failover until you resume Patroni",
			Commands: []advice.Command{show.Patroni{Host: i.Host, Config: i.Config}.Ctl("pause")},
		})
	}
}

// instancesWithoutPatroni needs action only for a primary that another Patroni is about to replace.
func instancesWithoutPatroni(v view.View) (all []advice.Finding) {
	for _, i := range unmanagedInstances(v) {
		if d, _ := recovery.DivergenceOf(v, i); !i.RunsWithoutPatroni() || d >= recovery.Diverged || isUnreadSecondPrimary(v, i) {
			continue
		}
		f := advice.Finding{Host: i.Host, Message: "PostgreSQL on " + i.Host + " runs as a replica without its Patroni"}
		if i.IsPrimary() {
			f.Message = "PostgreSQL on " + i.Host + " runs as the primary without its Patroni"
		}
		mayPromote := func(other recovery.Instance) bool { return other.Answers() && !other.Status.Paused }
		if i.IsPrimary() && slices.ContainsFunc(recovery.Siblings(v, i), mayPromote) {
			f.Severity = advice.SeverityWarning
			f.Message += ", so another Patroni can promote a second one"
			if i.Config.Unit == "" {
				f.Instruct("Start that Patroni in the way in which it was started.")
			} else {
				start := advice.Do(recovery.StartPatroni(v, i, host.Start))
				f.Advise(start.OnlyIf("there has been no failover since this status"))
			}
		}
		all = append(all, f)
	}
	return all
}

// uncheckedPostgres says where neither Patroni nor the data directory shows that a start of Patroni is safe.
func uncheckedPostgres(v view.View) (all []advice.Note) {
	for _, i := range unmanagedInstances(v) {
		if doubt, exists := doubtAbout(v, i); exists && !doubt.risksRows {
			all = append(all, advice.NoteOn(i.Host, "%s", doubt.text))
		}
	}
	for _, r := range census.Instances(v) {
		if mayUseThisEtcd(r) && isManaged(r) && r.State.Activity == activity.Unknown {
			all = append(all, advice.NoteOn(r.Host, "what PostgreSQL on %s is doing is "+
				"not known: %s", r.Host, r.State.Evidence))
		}
	}
	for _, pg := range v.Wanted.Postgres {
		h := v.HostOrZero(pg.Host)
		if !h.Reachable() || len(h.PatroniInstances()) > 0 {
			continue
		}
		if cluster := health.PostgresState(v, pg.Cluster); len(cluster.Reports) > 0 && cluster.Unresponsive[h.Name] != nil {
			all = append(all, advice.NoteOn(h.Name, "no Patroni was found on %s, "+
				"so PostgreSQL was not checked there", h.Name))
		}
	}
	return all
}
