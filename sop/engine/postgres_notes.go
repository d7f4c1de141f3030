package engine

import (
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine/runnotes"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PostgresNotesOf says for the last lines what has become of PostgreSQL since the first observation of a run.
func PostgresNotesOf(r Result) []advice.Note {
	return slices.Concat(primaryNotes(r), replicaNotes(r), failedInstanceNotes(r), restartNotes(r))
}

// primaryNotes name the primary of each PostgreSQL cluster that had none, or that the plan has waited for.
func primaryNotes(r Result) (notes []advice.Note) {
	v := r.View
	for _, name := range textfmt.AppendNew(runnotes.AwaitedClusters(r.Plan), runnotes.LeaderlessClusters(r.firstView)...) {
		p := health.PostgresState(v, name)
		if p.States[p.Leader].Activity == activity.Primary {
			scope, _ := v.PatroniInstanceOn(p.Leader)
			note := advice.NoteOn(p.Leader, "The primary of %s is %s on %s.",
				scope, step.PatroniInstanceName(v, p.Leader), p.Leader)
			if !slices.ContainsFunc(notes, note.SaysTheSame) {
				notes = append(notes, note)
			}
		}
	}
	if len(notes) > view.ManyClusters {
		return []advice.Note{advice.Notef("%d PostgreSQL clusters have their primary; "+
			"status -verbose lists them.", len(notes))}
	}
	return notes
}

// replicaNotes name the instances that served reads when a run began, and are down at its end. They leave out those
// that PostgresChangesOf names.
func replicaNotes(r Result) []advice.Note {
	var down []string
	for _, name := range plan.PostgresHosts(r.firstView) {
		was := step.InstanceOn(r.firstView, name)
		isNamed := func(c health.PostgresChange) bool { return c.Host == name }
		if !was.Runs() || was.IsPrimary() || slices.ContainsFunc(r.PostgresChanges, isNamed) {
			continue
		}
		if now := r.View.PostgresStateOn(name); now.IsDown() || now.ReplacesData() {
			down = append(down, was.String())
		}
	}
	if len(down) == 0 {
		return nil
	}
	return advice.NewNotes("Warning: these replicas served reads before the run, and are down now: " +
		plan.JoinFirstFew(down) + ". Each starts once its Patroni runs and is not paused.")
}

// failedInstanceNotes name the instances that stay down until a person acts, in the clusters that had no primary.
// The run was not asked to repair them, so its verdict does not cover them.
func failedInstanceNotes(r Result) (notes []advice.Note) {
	var failed, exited []string
	for _, cluster := range runnotes.LeaderlessClusters(r.firstView) {
		for _, pg := range r.View.Wanted.PostgresOf(cluster) {
			i := step.InstanceOn(r.View, pg.Host)
			unit := r.View.HostOrZero(pg.Host).Facts.Units[i.Config.Unit]
			switch {
			case !i.PatroniIsOff() && i.State().Activity == activity.Failed:
				failed = append(failed, i.String())
			case i.PatroniIsOff() && unit.Active == "failed": // Patroni exits if it is started while etcd is down
				exited = append(exited, i.String())
			}
		}
	}
	if len(failed) > 0 {
		notes = append(notes, advice.NewNote("Warning: Patroni cannot start "+plan.JoinFirstFew(failed)).
			Advise(". To see why, run %s", advice.StatusAsRoot()))
	}
	if len(exited) > 0 {
		notes = append(notes, advice.NewNote("Warning: Patroni has exited, and stays down, for "+plan.JoinFirstFew(exited)).
			Advise(". For the command that starts it safely, run %s", advice.StatusAsRoot()))
	}
	return notes
}

// restartNotes name the scheduled restarts that have ended during a run. Patroni forgets one when it stops.
func restartNotes(r Result) (notes []advice.Note) {
	for _, name := range plan.PostgresHosts(r.firstView) {
		was := step.InstanceOn(r.firstView, name)
		if !was.Status.Restart.IsAfter(r.View.Taken) {
			continue
		}
		now := step.InstanceOn(r.View, name)
		isForgotten := now.Answers() && now.Status.Restart.At == ""
		if isForgotten || now.Fence.Stopped {
			again := show.Patroni{Host: name, Config: was.Config}.Ctl("restart", was.Name, "--scheduled", was.Status.Restart.At)
			notes = append(notes, advice.NoteOn(name, "Warning: the scheduled restart of %s is canceled, because "+
				"Patroni or PostgreSQL was stopped there", was).Advise(". If you still need it, run %s", again))
		}
	}
	return notes
}
