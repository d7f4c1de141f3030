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
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// readRecord decides which record this run works with: that of an earlier run, or a new one.
func (e *execution) readRecord(ctx context.Context, v view.View) (err error) {
	var unreadable error
	if e.found, unreadable = e.site.StateDir().ReadRunbook(e.name()); unreadable != nil {
		e.found = &statedir.Runbook{}
	}
	if e.marker, err = e.readMarker(ctx, v); err != nil {
		return err
	}
	e.record = statedir.Runbook{Call: e.call.Title, Command: e.commandLine(), Began: e.call.Began}
	switch {
	case e.givesUp():
		e.prepareToGiveUp(v)
	case unreadable != nil:
		return e.refuse(unreadable.Error(), e.waysToGiveUp())
	default:
		if err = e.whyNotContinue(v); err == nil && e.found != nil {
			e.record, e.isSaved = *e.found, true
		}
	}
	return err
}

func (e *execution) prepareToGiveUp(v view.View) {
	earlier := e.earlier()
	if e.onlyEnds() && earlier.Call == e.call.Title { // for Finally
		e.record.Answers = earlier.Answers
		e.record.Began = earlier.Began
	}
	switch stopped := earlier.Stopped; {
	case !e.isSameCluster(v), !canBeStarted(v, stopped):
	case e.call.Resume != target.ResumeForget:
		e.leftStopped = stopped
	case !view.MemberStateOn(v, stopped).Alive:
		e.leave("that run has left etcd stopped on " + stopped + "; status says how to repair it")
	}
}

// canBeStarted is false if the member was removed, or its host is down. Neither may keep a run from being given up.
func canBeStarted(v view.View, name string) bool {
	return v.IsMemberHost(name) && v.HostOrZero(name).Reachable()
}

// isSameCluster reports whether the record is of this cluster, or of the one that the runbook is replacing with it.
func (e *execution) isSameCluster(v view.View) bool {
	earlier := e.earlier()
	return earlier.Cluster == clusterOf(v) || earlier.IsReplacingCluster()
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
			advice.Say("let it finish there. If that is not possible, ").Join(e.waysToGiveUp()))
	case e.found == nil && e.call.Resume != "":
		return e.refuse("-resume="+e.call.Resume+" needs an unfinished run, and this admin host has no record of one",
			advice.Say("check the inventory; to begin at the first step, leave out -resume"))
	case e.found == nil:
		return nil
	case !e.isSameCluster(v):
		return e.refuse(fmt.Sprintf("the unfinished run of %s was on cluster %s, and this is cluster %s",
			e.found.Call, e.found.Cluster, clusterOf(v)), e.waysOnOtherCluster(v))
	case e.found.Call != e.call.Title:
		return e.refuse("a run with other arguments is unfinished: "+e.found.Call,
			advice.Say("finish it with %s; ", advice.Shell(e.found.Command)).Join(e.wayToAbandon()))
	case isMarkedByOther, e.hasLostMarker(v):
		return e.refuse("another admin host has started over or abandoned the unfinished run, so the record here is outdated",
			e.waysToGiveUp())
	}
	return nil
}

// waysOnOtherCluster does not offer to begin on a cluster that nobody has accepted.
func (e *execution) waysOnOtherCluster(v view.View) advice.Text {
	if guard.ClusterIDAsRecorded().Holds(v) != nil {
		return advice.Say("check that this is the right inventory; ").Join(e.wayToAbandon())
	}
	return e.waysToGiveUp()
}

func formatTime(t time.Time) string { return t.Local().Format("2006-01-02 15:04 MST") }

// refuse names a member that the earlier run has left stopped, because a refused run does not start it.
func (e *execution) refuse(found string, hint advice.Text) error {
	refusal := &plan.Refusal{Safeguard: safeguard.RunbookRecord, Found: found, Hint: hint}
	stopped := e.earlier().Stopped
	if e.isSameCluster(e.first) && canBeStarted(e.first, stopped) && !view.MemberStateOn(e.first, stopped).Alive {
		refusal.Found += ". That run has left etcd stopped on " + stopped + ", and continuing or abandoning it starts the member"
	}
	return refusal
}

// commandLine is the command that continues this run.
func (e *execution) commandLine() string { return e.first.Caller.Prefix + e.words() }

// words are the name, the arguments and the runbook's own options, quoted for a shell.
func (e *execution) words() string {
	words := append([]string{e.name()}, e.call.Args...)
	for _, name := range slices.Sorted(maps.Keys(e.call.Options)) {
		words = append(words, "-"+name+"="+e.call.Options[name])
	}
	return command.Quoted(words...)
}

// restoreProgress gives the steps their progress from the record.
func (e *execution) restoreProgress(list *Runbook) error {
	if !e.isSaved {
		return nil
	}
	if difference := firstDifference(e.record.Steps, list.steps); difference != "" {
		return e.refuse("the list of steps has changed since the unfinished run: "+difference,
			advice.Say("put the code back, and run the same command again; or, ").Join(e.waysToGiveUp()))
	}
	for i, s := range list.steps {
		s.progress = e.record.Steps[i].StepProgress
	}
	return nil
}

// resume decides where a run that has a record goes on.
func (e *execution) resume(list *Runbook, v view.View) error {
	if !e.isSaved {
		return nil
	}
	if err := e.resumeBegunStep(list); err != nil {
		return err
	}
	if e.site.Now().Sub(e.found.Updated) > view.MaxRunbookBreak && e.call.Resume == "" {
		return e.refuse("the unfinished run made its last step at "+formatTime(e.found.Updated)+
			", so its backups and its answers about the cluster may be outdated",
			advice.Say("to go on all the same, add -resume=continue; ").Join(e.waysToGiveUp()))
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
				s.reset()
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
				advice.Say("if the result of that step is still valid, add -resume=continue; ").Join(e.waysToGiveUp()))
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
		return e.refuse("-resume=skip-step needs a step that was under way, and there is none", advice.Say("leave out -resume"))
	case e.call.Resume == target.ResumeSkipStep:
		begun.progress.State = statedir.StepSkipped
	case begun != nil && begun.isOnce && e.call.Resume != target.ResumeRepeatStep:
		return e.refuse(
			fmt.Sprintf("step %q (%s) was under way when the last run ended, and must not run twice", begun.describe(), begun.line),
			advice.Say("find out whether it has done its work. If so, add -resume=skip-step; if not, add -resume=repeat-step"))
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
	e.record.IsCleanedUp = false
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
	e.record.Finally = nil
	for _, s := range e.list.finalSteps {
		step := s.recorded()
		step.StepProgress = statedir.StepProgress{}
		e.record.Finally = append(e.record.Finally, step)
	}
	e.record.Hosts, e.record.Members = e.hostsInUse(e.site.LastObservation())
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
