package diagnose

import (
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These rules say what the PostgreSQL instances are doing, and keep all advice from interrupting that.

const postgresBusy = "postgres-busy"

func activityRules() []Rule {
	return []Rule{{
		ID:       postgresBusy,
		Severity: advice.SeverityInfo,
		Cause: advice.KnownCause("An instance is starting, stopping, promoting, rewinding or being copied. " +
			"That ends by itself, and a stop of its Patroni can destroy its data."),
		detect: busyInstances,
	}, {
		ID:       "postgres-stalled",
		Severity: advice.SeverityWarning,
		meaning:  "An activity that should end by itself has changed no file for a minute, and its processes do nothing.",
		Cause:    advice.UnknownCause(),
		detect:   stalledInstances,
	}, failedInstanceRule()}
}

func failedInstanceRule() Rule {
	return Rule{
		ID:       "postgres-failed",
		Severity: advice.SeverityWarning,
		meaning:  "Patroni runs, and cannot start its PostgreSQL.",
		Cause:    advice.UnknownCause(),
		detect:   instancesWithInvalidData,
		evidence: clientEvidence,
	}
}

// instancesWhere returns the instances of this etcd whose state fulfils a condition.
func instancesWhere(v view.View, holds func(activity.State) bool) (all []recovery.Instance) {
	for _, r := range census.Instances(v) {
		if mayUseThisEtcd(r) && holds(r.State) {
			all = append(all, recovery.ReadInstance(v, v.HostOrZero(r.Host), r.Config))
		}
	}
	return all
}

func isUnderWay(s activity.State) bool { return s.EndsByItself() && !s.IsStalled }

const notWatched = "its progress was not checked, which needs -sudo"

// isWatched reports whether the observation would have shown that an activity is stalled.
func isWatched(v view.View, i recovery.Instance) bool {
	return processesOf(v, i).Server != activity.UnknownServer
}

func processesOf(v view.View, i recovery.Instance) activity.Processes {
	return view.InstanceSources(v, v.HostOrZero(i.Host), i.Config).Processes
}

func hasLeadingSibling(v view.View, i recovery.Instance) bool {
	return slices.ContainsFunc(recovery.Siblings(v, i), func(other recovery.Instance) bool { return other.State().Leads() })
}

func busyInstances(v view.View) (all []advice.Finding) {
	for _, i := range instancesWhere(v, isUnderWay) {
		f := advice.Finding{Host: i.Host, Message: fmt.Sprintf("%s is %s", i, i.State().Describe())}
		f.Message += "; wait, and do not stop its Patroni"
		if lost := i.State().LostByStop(); lost != "" {
			f.Message += ", because that destroys " + lost
		}
		if !isWatched(v, i) {
			f.Message += "; " + notWatched
		}
		f.AddText(waitFor(i))
		all = append(all, f)
	}
	return all
}

func stalledInstances(v view.View) (all []advice.Finding) {
	for _, i := range instancesWhere(v, func(s activity.State) bool { return s.IsStalled }) {
		state := i.State()
		f := advice.Finding{Host: i.Host, Message: fmt.Sprintf("%s is %s, and makes no progress", i, state.Describe())}
		f.Instruct("Find out what it waits for, such as " + usualObstacle(state.Activity) + ". It goes on once that is repaired.")
		if lost := state.LostByStop(); lost != "" {
			f.Add("A stop of its Patroni destroys " + lost + ".")
		}
		if state.Writes == activity.WillAcceptWrites && state.Activity != activity.Promoting {
			f.Add("After primary_start_timeout, Patroni may promote a replica, which can lack rows.")
		}
		if !hasLeadingSibling(v, i) {
			f.Severity = advice.SeverityError
		}
		if pid := processesOf(v, i).SuspendedPID; pid != "" {
			f.Cause = advice.KnownCause("A signal has suspended its process " + pid + ".")
			resume := advice.RunOnHost(i.Host, shell.Join("kill", "-CONT", pid))
			f.Advice = advice.Steps{advice.Do(resume).OnlyIf("that process was not suspended on purpose")}
		}
		adviseLog(&f, i)
		all = append(all, f)
	}
	return all
}

func usualObstacle(a activity.Activity) string {
	switch a {
	case activity.Rewinding:
		return "the connection to the primary, restore_command, or the disk"
	case activity.TakingBaseBackup:
		return "a checkpoint on its source, the connection to that source, or the disk"
	case activity.Stopping, activity.Restarting:
		return "archive_command, a replica that does not confirm the last WAL, or the disk"
	}
	return "WAL that is missing, restore_command, a script of Patroni, or the disk"
}

func adviseLog(f *advice.Finding, i recovery.Instance) {
	if i.Config.Unit != "" {
		f.Add("Patroni's log may say more: %s", advice.RunOnHost(i.Host, shell.Join("journalctl", "-n", "50", "-u", i.Config.Unit)))
	}
}

// failedInstances returns the failed instances whose Patroni runs.
func failedInstances(v view.View) []recovery.Instance {
	hasFailed := func(s activity.State) bool { return s.Activity == activity.Failed }
	return slices.DeleteFunc(instancesWhere(v, hasFailed), recovery.Instance.PatroniIsOff)
}

func failedFinding(i recovery.Instance) advice.Finding {
	return advice.Finding{
		Host:    i.Host,
		Client:  advice.Client{Name: i.Config.Kind.Title(), File: i.Config.Path},
		Message: fmt.Sprintf("%s has failed: %s", i, i.State().Evidence),
	}
}

// instancesWithInvalidData finds what Patroni logs only as information: "system ID is invalid".
func instancesWithInvalidData(v view.View) (all []advice.Finding) {
	for _, i := range failedInstances(v) {
		if !i.HasInvalidData() {
			continue
		}
		f := failedFinding(i)
		f.Cause = advice.KnownCause("Patroni neither starts nor replaces such a directory. " +
			"A copy or a restore may have been interrupted.")
		f.Instruct("Check that the right disk is mounted at " + i.Config.DataDir + ".")
		offerNewCopy(v, &f, i)
		all = append(all, f)
	}
	return all
}

// unexplainedFailedInstances reports the other failures, unless Patroni has a finding already.
func unexplainedFailedInstances(v view.View, known []Diagnosed) (all []advice.Finding) {
	for _, i := range failedInstances(v) {
		f := failedFinding(i)
		isAboutIt := func(d Diagnosed) bool { return d.needsAction() && d.Host == f.Host && d.Client.File == f.Client.File }
		if !slices.ContainsFunc(known, isAboutIt) {
			adviseLog(&f, i)
			all = append(all, f)
		}
	}
	return all
}

// offerNewCopy saves the old files first, because it is not known which rows they have.
func offerNewCopy(v view.View, f *advice.Finding, i recovery.Instance) {
	leads := func(other recovery.Instance) bool { return other.State().LeadsUnderPatroni() }
	if i.Name == "" || !slices.ContainsFunc(recovery.Siblings(v, i), leads) {
		return
	}
	dir := path.Clean(i.Config.DataDir)
	saved := dir + ".invalid"
	command := show.Patroni{Host: i.Host, Config: i.Config}.Ctl("reinit", i.Name, "--force")
	command.Shell = recovery.CopyLine(dir, saved) + " && " + command.Shell
	f.AddChoices(advice.Choice{
		Keeps:    "its files in " + saved + ", and copy the instance from the primary again",
		OnlyIf:   "no restore into " + dir + " is in progress",
		Commands: []advice.Command{command},
	})
}

// waitForActivities makes waiting the advice wherever acting would interfere with an activity that ends by itself.
// It comes after all rules, so that none can forget that.
func waitForActivities(v view.View, all []Diagnosed) {
	for _, i := range instancesWhere(v, activity.State.EndsByItself) {
		for n := range all {
			d := &all[n]
			d.spare(i)
			if !d.isSymptomOf(v, i) {
				continue
			}
			d.Cause = advice.KnownCause(fmt.Sprintf("The likely cause is that %s is %s.", i, i.State().Activity))
			if i.State().IsStalled { // its choices stay, because waiting may not help
				continue
			}
			d.Advice = advice.Steps{waitFor(i)}
			if !isWatched(v, i) {
				d.Advise(advice.Do(advice.StatusAsRoot()).Afterwards())
			}
		}
	}
}

// isSymptomOf is about a cluster without a primary, while Patroni changes the state of an instance that could lead.
// Any command could promote another one, which may lack rows.
func (d Diagnosed) isSymptomOf(v view.View, i recovery.Instance) bool {
	symptoms := []string{"postgres-without-leader", "postgres-not-safe", "vip-misplaced"}
	pg, _ := v.Wanted.PostgresOn(i.Host)
	if !slices.Contains(symptoms, d.Rule.ID) || !slices.Equal(d.PostgresClusters, []string{pg.Cluster}) {
		return false
	}
	state := i.State()
	needsLeader := state.Activity == activity.Rewinding || state.Activity == activity.TakingBaseBackup
	return !i.PatroniIsOff() && !needsLeader && !hasLeadingSibling(v, i)
}

func waitFor(i recovery.Instance) advice.Text {
	return advice.Say(fmt.Sprintf("Wait while %s is %s, and do not stop its Patroni. Then run status again.", i, i.State().Activity))
}

// spare removes the advice that would interrupt an instance. If that is stalled, such advice may be the only way
// on, so it stays unless it destroys something.
func (d *Diagnosed) spare(i recovery.Instance) {
	if i.State().IsStalled && i.State().LostByStop() == "" {
		return
	}
	interrupts := func(c advice.Command) bool { return c.Interrupts(i.Host, i.Config.Path) }
	if d.RemoveAdviceWith(interrupts) {
		d.AddText(waitFor(i))
	}
}
