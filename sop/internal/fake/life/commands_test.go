package life_test

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/runbook"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/target/builder"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A request is a command, and the way in which the administrator runs it.
type request struct {
	advice.Command
	incident.Way
}

// An outcome is what one command has done.
type outcome struct {
	request
	op        *fake.Operator
	procedure plan.Procedure
	dryRun    *dryRun // nil if none was made
	result    engine.Result
	err       error
	wasKilled bool
	questions []string // those that the administrator has answered with yes
}

// said returns all that the run has told the administrator, except for its steps.
func (o outcome) said() string {
	texts := slices.Clone(o.questions)
	for _, c := range o.op.Consent {
		texts = append(texts, c.Lines()...)
	}
	for _, r := range o.op.Records {
		if r.State == journal.Warned {
			texts = append(texts, r.Detail)
		}
	}
	return strings.Join(texts, "\n")
}

func (o outcome) hasOption(name, value string) bool {
	given, isGiven := o.FlagValues()[name]
	return isGiven && (value == "" || given == value)
}

// procedure runs an event that is a procedure.
func (s *life) procedure(e incident.Event) {
	words := append([]string{string(e.Kind)}, e.Arguments(func(n int) string { return fake.Hosts[n] }, s.Members)...)
	if e.Kind == incident.Snapshot && len(e.Words) == 0 {
		words = append(words, fake.StampNow()+".db")
	}
	for i, word := range words {
		if word == incident.LastSnapshot {
			words[i] = s.backup
		} else if word == incident.Backups || strings.HasSuffix(word, ".db") {
			words[i] = s.Dir + "/" + word
		}
	}
	if slices.Contains(words, "") { // no snapshot has been saved
		return
	}
	s.last = &request{advice.ParseStored(strings.Join(words, " ")), e.Way}
	removed := s.removedMembers()
	err := s.runAs(*s.last)
	s.lastError = err
	switch {
	case e.Kind == incident.ReplaceMember && s.removedMembers() > removed && len(e.Hosts) == 1:
		s.replaced = words[1]
	case err != nil:
	case e.Kind == incident.Snapshot && strings.HasSuffix(words[1], ".db"):
		s.backup = words[1]
	case e.Kind == incident.ForgetHost && s.backup != "":
		waivers := advice.WaiversPerHost("unfenced", strings.Split(words[1], ","))
		_ = s.run(advice.Run("restore", s.backup).WithWaivers("runbook", waivers...)) // it may refuse
	}
}

func (s *life) removedMembers() (n int) {
	for _, c := range s.World.Clusters {
		n += len(c.Removed)
	}
	return n
}

// run runs a command to its end, on the usual admin host.
func (s *life) run(a advice.Command) error {
	if a.Target == "" {
		return s.runOnHost(a)
	}
	return s.runAs(request{Command: a})
}

// runOnHost runs an advised shell command. The fakes know only systemctl.
func (s *life) runOnHost(a advice.Command) error {
	s.logf("$ ssh %s %s", a.Host, a.Shell)
	words := strings.Fields(strings.TrimPrefix(a.Shell, "sudo "))
	if len(words) != 3 || words[0] != "systemctl" {
		return errors.New("the fakes cannot run " + a.Shell)
	}
	defer s.LetPatroniLoop(2 * fake.LoopWait)
	return s.World.Machines[a.Host].Systemctl(host.Systemctl{Verb: host.Verb(words[1]), Unit: words[2]})
}

// runAs runs one command as package cli does, gives any consent that it asks for, and checks the laws.
func (s *life) runAs(r request) error {
	r.FromSecondHost = r.FromSecondHost || s.suspended != nil // the first one is busy
	s.logf("$ %s%s", strings.Join(r.Words(), " "), r.Way)
	o := &outcome{request: r, op: s.operator(r)}
	o.dryRun = s.review(r)
	if o.dryRun != nil && o.dryRun.err == nil {
		o.op.Runner.Expect = o.dryRun.hash
	}
	o.op.Runner.Ask = func(changes []string) error {
		o.questions = append(o.questions, changes...)
		return nil
	}
	judge := s.watch(o)
	if o.procedure, o.err = s.buildProcedure(o.op, r); o.err != nil {
		s.logf("  %v", o.err)
		return o.err
	}
	switch {
	case r.Suspend > 0 && s.suspended == nil && s.runUntilSuspended(o):
		return errors.New("suspended")
	case r.Suspend > 0 && s.suspended == nil: // it has ended before that point
	case r.Kill > 0:
		var at engine.Point
		if o.wasKilled, at, o.err = o.op.DieAt(r.Kill, o.procedure); o.wasKilled {
			o.err = errors.New("killed at " + string(at.StepID) + ", " + string(at.State))
		}
	default:
		o.result, o.err = o.op.Do(o.procedure)
	}
	judge()
	return o.err
}

// runUntilSuspended reports whether the run has got to the point where its process is stopped.
func (s *life) runUntilSuspended(o *outcome) bool {
	reached, ended := make(chan struct{}), make(chan struct{})
	var resume func()
	o.op.Runner.Point = func(at engine.Point) {
		if at.N == o.Suspend {
			resume = o.op.Suspend()
			close(reached)
			o.op.WaitWhileSuspended()
		}
	}
	go func() {
		defer close(ended)
		o.result, o.err = o.op.Do(o.procedure)
	}()
	select {
	case <-ended:
		return false
	case <-reached:
	}
	s.logf("  suspended")
	s.isClean = false
	clusters := len(s.World.Clusters)
	s.suspended = func() {
		s.logf("%s wakes up", o.Target)
		o.dryRun = nil
		if len(s.World.Clusters) > clusters { // its consent was for another cluster
			o.op.Consent = nil
		}
		judge := s.watch(o)
		s.isClean = false
		resume()
		<-ended
		judge()
	}
	return true
}

func (s *life) wake() {
	if goOn := s.suspended; goOn != nil {
		s.suspended = nil
		goOn()
	}
}

// watch returns a function that checks each law against what a command has done since.
func (s *life) watch(o *outcome) (judge func()) {
	laws := []func(){s.watchData(o), s.watchAccess(o), s.watchOwnership(o), s.watchPrediction(o), s.watchAgreement(o)}
	return func() {
		if o.err != nil {
			s.logf("  %v", o.err)
		} else if o.result.Changed || o.Calls(advice.TargetSnapshot) {
			s.succeeded = append(s.succeeded, string(o.Target))
		}
		s.noteSkippedHosts(o)
		s.settle()
		for _, check := range laws {
			check()
		}
	}
}

func (s *life) noteSkippedHosts(o *outcome) {
	isOutOfSight := func(h string) bool { return !s.inSight(s.World.Machines[h]) }
	changesMembers := o.Calls(advice.TargetAddMember, advice.TargetRemoveMember, advice.TargetReplaceMember) && o.err == nil
	switch {
	case strings.Contains(strings.Join(o.WaiversOf, ","), "reachable:"), changesMembers && slices.ContainsFunc(s.listed(), isOutOfSight):
		s.skipped = true
	case o.Calls(advice.TargetReloadConfig):
		s.skipped = false
	}
}

// operator returns a new process of etcdrill.
func (s *life) operator(r request) *fake.Operator {
	op := s.Operator()
	fake.DisableRules(op.Site, s.rulesOff)
	op.AllowOtherLogins()
	op.HasOwnSteps = r.InRunbook || r.Calls(advice.TargetApply)
	op.Site.Edit = "edit"
	if edit, given := r.Flag("inventory"); given {
		op.Site.Edit = edit
	}
	if r.FromSecondHost {
		op.Site.State = filepath.Join(s.Dir, "second", ".etcdrill")
		op.Site.Self.Host, op.Site.Self.BootID = "second", "boot-second"
	}
	if password := s.typedPassword(); password != "" {
		op.User, op.Site.User, op.Site.Password = view.RootName, view.RootName, password
	}
	op.Runner.Waive = r.WaiversOf
	op.Runner.Poll = 500 * time.Millisecond
	return op
}

func (s *life) buildProcedure(op *fake.Operator, r request) (plan.Procedure, error) {
	if r.InRunbook {
		list := func(book *runbook.Runbook) { book.Run(string(r.Target), r.Words()[1:]...) }
		return runbook.New("book", "runs one procedure", list).Build(sop.TargetCall{Title: "book", Began: time.Now(), Resume: "start-over"})
	}
	call := command.Call{Target: string(r.Target), Args: r.Operands, Flags: r.FlagValues()}
	p, err := builder.ForRun(context.Background(), op.Site, call, time.Now(), 0, io.Discard)
	if apply, isApply := p.(procedure.Apply); isApply {
		return runbook.ForApply(apply), nil
	}
	return p, err
}
