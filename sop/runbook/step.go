package runbook

import (
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Step is a step in the list. Its methods change how it runs, and can be chained:
//
//	r.Shell("reindex", host, "reindexdb --all").Timeout(time.Hour).Once()
//
// The ID of a step is lower-case words with hyphens. Plans show it, and faults name it. A ready-made step has
// the name of its method as its ID, such as delete-prefix or reboot; WhileStopped has stop and start.
type Step struct {
	list         *Runbook
	line         string // of the user's code
	namesItsKeys bool   // see Reads
	kind         stepKind
	id           plan.StepID
	hasOwnID     bool
	title        string
	host         string
	// details are what the title does not say about its action. A record has their digest.
	details string

	action func(e *execution) plan.Act
	// holds is nil unless an observation can show that nothing is left to do.
	holds      func(e *execution, v view.View) error
	safeguards []func(e *execution) plan.Safeguard // the built-in ones
	adds       account                             // of an AddUser or an AddRole
	call       command.Call                        // of a builtInStep
	deletes    string                              // the prefix of a DeletePrefix
	output     *Output                             // of a command whose output is kept

	stop *Step // the first step of its block; nil outside of one
	// isOptional is set on the stop of a Reboot that is in no WhileStopped. Its host may have no member.
	isOptional bool

	isOnce, isInEveryRun, isInRehearsals bool
	timeout                              time.Duration

	progress statedir.StepProgress
}

type stepKind int

const (
	readyMadeStep stepKind = iota // a change of keys, users or roles
	fileStep
	commandStep
	rebootStep
	etcdFunctionStep
	localFunctionStep
	waitStep
	builtInStep
	stopStep // these two enclose a block
	startStep
)

// Once marks a command or a function that must not run twice. If it fails, or the run is killed while it is
// under way, the next run refuses until you give -resume=repeat-step or -resume=skip-step.
func (s *Step) Once() *Step {
	s.isOnce = true
	return s.requires(s.isUsersCode() && !s.isInEveryRun && !s.list.isFinal,
		"Once is for a command or a function that is not in Finally, and not marked with EveryRun")
}

// EveryRun repeats a step first whenever the runbook is continued. Use it for what Finally undoes.
func (s *Step) EveryRun() *Step {
	s.isInEveryRun = true
	return s.requires(s.stop == nil && !s.isOnce,
		"EveryRun is for a step that is no reboot, not in WhileStopped, and not marked with Once")
}

// Timeout sets how long a command, a reboot, a function or a wait may take. The default is 10 minutes for the
// first two, 1 minute for a function, and 5 minutes for a wait.
func (s *Step) Timeout(d time.Duration) *Step {
	s.timeout = d
	return s.requires(d > 0 && (s.isUsersCode() || s.kind == rebootStep || s.kind == waitStep),
		"Timeout is for a command, a reboot, a function or a wait, and must be positive")
}

// InRehearsals lets a rehearsal call the function of [Runbook.Local].
func (s *Step) InRehearsals() *Step {
	s.isInRehearsals = true
	return s.requires(s.kind == localFunctionStep, "InRehearsals is for Local: a rehearsal runs all other steps anyway")
}

// Reads gives a twin the names of the keys below a prefix. Use it for the function of [Runbook.Etcd]:
// without it, the twin gets the names of all keys, because the function may change any.
func (s *Step) Reads(prefix string) *Step {
	s.list.prefixes = append(s.list.prefixes, prefix)
	s.namesItsKeys = true
	return s
}

func (s *Step) requires(isValid bool, rule string) *Step {
	if !isValid {
		s.list.report("%s", rule)
	}
	return s
}

func (s *Step) isUsersCode() bool {
	return s.kind == commandStep || s.kind == etcdFunctionStep || s.kind == localFunctionStep
}

func (s *Step) is(procedure advice.TargetName) bool { return s.call.Target == string(procedure) }

func (s *Step) isSnapshot() bool { return s.is(advice.TargetSnapshot) }

// changesNothing reports whether whatever was true of the cluster before the step is still true after it.
func (s *Step) changesNothing() bool { return s.kind == waitStep || s.isSnapshot() }

func (s *Step) isBegun() bool { return s.progress.State == statedir.StepBegun }

// guardedBy gives a ready-made step a built-in safeguard.
func (s *Step) guardedBy(safeguard func(e *execution) plan.Safeguard) *Step {
	s.safeguards = append(s.safeguards, safeguard)
	return s
}

// needs returns the step's built-in safeguards.
func (s *Step) needs(e *execution) (all []plan.Safeguard) {
	for _, safeguard := range s.safeguards {
		all = append(all, safeguard(e))
	}
	return all
}

func (s *Step) isFinished() bool {
	return s.progress.State == statedir.StepDone || s.progress.State == statedir.StepSkipped
}

// hadNothingToDo reports whether a step is done although it has never begun.
func (s *Step) hadNothingToDo() bool {
	return s.progress.State == statedir.StepDone && s.progress.Began.IsZero()
}

// reset makes a step pending again. It keeps its output until it begins, for Finally and for Redact.
func (s *Step) reset() {
	if s.output == nil {
		s.progress = statedir.StepProgress{}
	}
	s.progress.State = statedir.StepPending
}

// awaitsRepeat reports whether a step with an output was done, and has been reset.
func (s *Step) awaitsRepeat() bool {
	return s.progress.State == statedir.StepPending && !s.progress.Began.IsZero()
}

// describe names the step in a record and in messages.
func (s *Step) describe() string {
	if s.host == "" || strings.Contains(s.title, s.host) {
		return s.title
	}
	return s.title + " on " + s.host
}

// recorded is the step as a record has it.
func (s *Step) recorded() statedir.RunbookStep {
	details := s.details
	if s.output != nil { // a step that is done without one has nothing to give
		details += " with its output"
	}
	return statedir.RunbookStep{
		ID:           string(s.id),
		Host:         s.host,
		Digest:       plan.Digest(details),
		Title:        s.describe(),
		IsOnce:       s.isOnce,
		StepProgress: s.progress,
	}
}
