package runbook

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// maxBreak is how long a record is trusted without a question. The backup that it has as done gets old,
// and so do its answers.
const maxBreak = 24 * time.Hour

// givesUp reports whether the user has asked to forget the earlier run.
func (e *execution) givesUp() bool {
	return e.call.Resume == target.ResumeStartOver || e.call.Resume == target.ResumeAbandon
}

// readRecord decides which record this run works with: that of an earlier run, or a new one.
func (e *execution) readRecord(ctx context.Context, v view.View) (err error) {
	var unreadable error
	if e.found, unreadable = e.site.StateDir().ReadRunbook(e.name()); unreadable != nil {
		if !e.givesUp() {
			return e.refuse(unreadable.Error(), waysToGiveUp)
		}
		e.found = &statedir.Runbook{}
	}
	if e.marker, err = e.readMarker(ctx, v); err != nil {
		return err
	}
	e.record = statedir.Runbook{Call: e.call.Title, Command: e.commandLine(), Began: e.call.Began}
	if !e.givesUp() {
		err = e.whyNotContinue(v)
	}
	switch {
	case err != nil || e.found == nil:
	case !e.givesUp():
		e.record, e.isSaved = *e.found, true
	case e.call.Resume == target.ResumeAbandon && e.isSameRun(v): // for Finally
		e.record.Answers, e.record.Began = e.found.Answers, e.found.Began
	}
	if e.found != nil && e.givesUp() && e.isSameCluster(v) && canBeStarted(v, e.found.Stopped) {
		e.leftStopped = e.found.Stopped
	}
	return err
}

// canBeStarted is false if the member was removed, or its host is down. Neither may keep a run from being given up.
func canBeStarted(v view.View, name string) bool {
	return v.IsMemberHost(name) && v.HostOrZero(name).Reachable()
}

func (e *execution) isSameRun(v view.View) bool {
	return e.found != nil && e.found.Call == e.call.Title && e.isSameCluster(v)
}

// isSameCluster reports whether the record is of this cluster, or of the one that the runbook is replacing with it.
func (e *execution) isSameCluster(v view.View) bool {
	replacesCluster := func(s statedir.RunbookStep) bool {
		isReplacement := s.ID == string(advice.TargetRestore) || s.ID == string(advice.TargetCreateCluster)
		return isReplacement && s.State == statedir.StepBegun
	}
	return e.found.Cluster == clusterOf(v) || slices.ContainsFunc(e.found.Steps, replacesCluster)
}

func clusterOf(v view.View) string {
	if id := v.OwnClusterID(); id != 0 {
		return view.ID(id)
	}
	return ""
}

// whyNotContinue returns the refusal for a record or a marker that does not belong to this call.
func (e *execution) whyNotContinue(v view.View) error {
	isMarkedByOther := e.marker != nil && !e.isOwn(*e.marker)
	switch {
	case e.found == nil && isMarkedByOther:
		return e.refuse(
			fmt.Sprintf("%s began %s at %s, and it is still running or was interrupted; only that admin host has its record",
				e.marker.Admin, e.marker.Call, formatTime(e.marker.Began)),
			"let it finish there. If that is not possible, "+waysToGiveUp)
	case e.found == nil && e.call.Resume != "":
		return e.refuse("-resume="+e.call.Resume+" needs an unfinished run, and this admin host has no record of one",
			"check the inventory; to begin at the first step, leave out -resume")
	case e.found == nil:
		return nil
	case !e.isSameCluster(v):
		return e.refuse(fmt.Sprintf("the unfinished run of %s was on cluster %s, and this is cluster %s",
			e.found.Call, e.found.Cluster, clusterOf(v)), waysToGiveUp)
	case e.found.Call != e.call.Title:
		return e.refuse("a run with other arguments is unfinished: "+e.found.Call,
			"finish it with %s, or add -resume=abandon to that command", advice.Shell(e.found.Command))
	case isMarkedByOther, e.hasLostMarker(v):
		return e.refuse("another admin host has started over or abandoned the unfinished run, so the record here is outdated",
			waysToGiveUp)
	case e.site.Now().Sub(e.found.Updated) > maxBreak && e.call.Resume == "":
		return e.refuse("the unfinished run made its last step at "+formatTime(e.found.Updated)+
			", so its backups and its answers about the cluster may be outdated",
			"to go on all the same, add -resume=continue; "+waysToGiveUp)
	}
	return nil
}

const waysToGiveUp = "to begin at the first step, add -resume=start-over; to only forget that run, add -resume=abandon"

func formatTime(t time.Time) string { return t.Local().Format("2006-01-02 15:04 MST") }

// refuse names a member that the earlier run has left stopped, because a refused run does not start it.
func (e *execution) refuse(found, hint string, commands ...advice.Command) error {
	spec := plan.Refusal{Safeguard: safeguard.RunbookRecord, Found: found, Hint: advice.Say(hint, commands...)}
	hasStopped := e.found != nil && e.found.Stopped != "" && e.isSameCluster(e.first)
	if hasStopped && !view.MemberStateOn(e.first, e.found.Stopped).Alive {
		spec.Found += ". That run has left etcd stopped on " + e.found.Stopped + ", and each of these ways starts it"
	}
	return &spec
}

// commandLine is the command that continues this run.
func (e *execution) commandLine() string {
	words := append([]string{e.name()}, e.call.Args...)
	for _, name := range slices.Sorted(maps.Keys(e.call.Options)) {
		words = append(words, "-"+name+"="+e.call.Options[name])
	}
	return e.first.Caller().Prefix + command.Quoted(words...)
}

// resume gives the steps their progress from the record.
func (e *execution) resume(list *Runbook, v view.View) error {
	if !e.isSaved {
		return nil
	}
	if difference := firstDifference(e.record.Steps, list.steps); difference != "" {
		return e.refuse("the list of steps has changed since the unfinished run: "+difference,
			"put the code back, and run the same command again; or, "+waysToGiveUp)
	}
	for i, s := range list.steps {
		s.progress = e.record.Steps[i].StepProgress
	}
	if err := e.resumeBegunStep(list); err != nil {
		return err
	}
	e.list = list
	if block := e.openBlock(); block != nil && !block.isRebooting(v) {
		block.reconcile(v)
	}
	if err := e.checkOnceInBlocks(); err != nil {
		return err
	}
	if slices.ContainsFunc(list.steps, isUnfinished) {
		for _, s := range list.steps {
			if s.isInEveryRun && s.progress.State == statedir.StepDone {
				s.progress = statedir.StepProgress{}
			}
		}
	}
	list.endEarlierRequirements()
	return nil
}

// checkOnceInBlocks asks before a block begins again without its steps that must not run twice. One of those
// may have copied files that etcd has changed since.
func (e *execution) checkOnceInBlocks() error {
	isDoneOnce := func(s *Step) bool { return s.isOnce && s.isFinished() }
	for _, p := range e.remainingParts() {
		beginsAgain := p.isBlock() && !p.steps[0].isBegun() && slices.ContainsFunc(p.steps, isDoneOnce)
		if beginsAgain && e.call.Resume == "" {
			return e.refuse("etcd on "+p.steps[0].host+" has run since a step with Once, which is not repeated",
				"if the result of that step is still valid, add -resume=continue; "+waysToGiveUp)
		}
	}
	return nil
}

func firstDifference(recorded []statedir.RunbookStep, steps []*Step) string {
	for i := range min(len(recorded), len(steps)) {
		was, is := recorded[i], steps[i].recorded()
		switch {
		case was.ID != is.ID || was.Host != is.Host:
			return fmt.Sprintf("step %d was %q, and is now %q (%s)", i+1, was.Title, is.Title, steps[i].line)
		case was.Digest != is.Digest:
			return fmt.Sprintf("step %d, %q, does something else (%s)", i+1, was.Title, steps[i].line)
		}
	}
	if len(recorded) != len(steps) {
		return fmt.Sprintf("it had %d steps, and now has %d", len(recorded), len(steps))
	}
	return ""
}

// resumeBegunStep decides on the step that was under way. It is the last that has begun: an EveryRun before
// it may have been interrupted too.
func (e *execution) resumeBegunStep(list *Runbook) error {
	var begun *Step
	for _, s := range list.steps {
		if s.isBegun() && s.kind != stopStep {
			begun = s
		}
	}
	if at := slices.IndexFunc(list.steps, isUnfinished); begun == nil && at >= 0 && list.steps[at].kind == waitStep {
		begun = list.steps[at]
	}
	switch {
	case e.call.Resume == target.ResumeSkipStep && begun == nil:
		return e.refuse("-resume=skip-step needs a step that was under way, and there is none", "leave out -resume")
	case e.call.Resume == target.ResumeSkipStep:
		begun.progress.State = statedir.StepSkipped
	case begun != nil && begun.isOnce && e.call.Resume != target.ResumeRepeatStep:
		return e.refuse(
			fmt.Sprintf("step %q (%s) was under way when the last run ended, and must not run twice", begun.describe(), begun.line),
			"find out whether it has done its work. If so, add -resume=skip-step; if not, add -resume=repeat-step")
	}
	return nil
}

// checkRecordIsUnchanged notices a run that has ended while this one waited for consent or for the lock.
func (e *execution) checkRecordIsUnchanged(ctx context.Context, v view.View) error {
	record, err := e.site.StateDir().ReadRunbook(e.name())
	if err != nil {
		record = &statedir.Runbook{}
	}
	marker, err := e.readMarker(ctx, v)
	if err != nil {
		return err
	}
	isComparable := v.Linear && e.first.Linear
	if !reflect.DeepEqual(record, e.found) || (isComparable && !reflect.DeepEqual(marker, e.marker)) {
		return fmt.Errorf("%w: another run of %s has made steps in the meantime", engine.ErrPlanChanged, e.name())
	}
	return nil
}

// applyResume stores the user's decision, or ends the run that is given up.
func (e *execution) applyResume(ctx context.Context, v view.View) error {
	if e.leftStopped != "" {
		if err := e.startMember(ctx, e.leftStopped, v); err != nil {
			return err
		}
		e.leftStopped = ""
	}
	err := e.update()
	e.hasResumed = err == nil && e.isSaved
	return err
}

// HasResumed implements target.RunningRunbook.
func (e *execution) HasResumed() bool { return e.hasResumed }

// begin records that a step is about to act.
func (e *execution) begin(ctx context.Context, s *Step, v view.View) error {
	before := s.progress
	s.progress = statedir.StepProgress{State: statedir.StepBegun, Began: e.site.Now()}
	if s.kind == rebootStep {
		s.progress.BootID = v.HostOrZero(s.host).Facts.BootID
	}
	e.noteChange()
	if err := e.save(); err != nil {
		s.progress = before
		return err
	}
	e.list.endRequirementsBefore(s)
	e.hasActed = true
	e.hasResumed = true
	return e.mark(ctx, v)
}

// update is save, unless no step has acted yet. A run that has done nothing leaves no record.
func (e *execution) update() error {
	if !e.isSaved {
		return nil
	}
	return e.save()
}

func (e *execution) save() error {
	if cluster := clusterOf(e.site.LastObservation()); cluster != e.record.Cluster {
		e.record.Cluster, e.record.IsMarked = cluster, false
	}
	e.record.Updated = e.site.Now()
	e.record.Stopped = e.stoppedHost()
	e.record.Steps = nil
	for _, s := range e.list.steps {
		e.record.Steps = append(e.record.Steps, s.recorded())
	}
	err := e.site.StateDir().WriteRunbook(e.name(), e.record)
	e.isSaved = e.isSaved || err == nil
	return err
}

func (e *execution) stoppedHost() string {
	for _, s := range e.list.steps {
		if s.kind == stopStep && s.isBegun() {
			return s.host
		}
	}
	return ""
}

func (e *execution) hasProgress() bool {
	return slices.ContainsFunc(e.list.steps, func(s *Step) bool { return s.progress.State != statedir.StepPending })
}

// forget deletes the marker and the record. The record first ceases to rely on the marker.
func (e *execution) forget(ctx context.Context) error {
	if e.record.IsMarked {
		e.record.IsMarked = false
		if err := e.update(); err != nil {
			return err
		}
	}
	e.hasResumed = true
	return errors.Join(e.unmark(ctx), e.site.StateDir().RemoveRunbook(e.name()))
}
