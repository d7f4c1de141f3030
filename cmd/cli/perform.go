package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/reconcile"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// perform runs a procedure, shows its plan, or rehearses it.
func (p Program) perform(ctx context.Context, c command.Call) error {
	if check := target.Named(c.Target).Check; check != nil {
		if err := check(c); err != nil {
			return exitf(output.ExitUsage, "%s: %w", c.Target, err)
		}
	}
	if c.Bool("sudo") && (c.Bool("rehearse") || !c.Bool("plan")) {
		return exitf(output.ExitUsage, "%s: -sudo is only for a dry run; a real run and a rehearsal use sudo without it", c.Target)
	}
	if provesExistingFile(c) {
		return p.proveFile(ctx, c)
	}
	var faults []scenario.Strike
	if c.Has("fault") {
		var err error
		if faults, err = scenario.ParseFaults(c.Text("fault"), c.Target); err != nil {
			return exitf(output.ExitUsage, "%w; fault:list explains the syntax", err)
		}
	}
	needs := accessOf(c)
	preflight := c.Bool("plan") && os.Getenv(rehearse.PreflightHook) != ""
	isApply := c.Target == string(advice.TargetApply)                 // only root can read whether there is a difference
	if c.Bool("rehearse") || c.Bool("sudo") || preflight || isApply { // they read what the real run would
		needs.root = needs.root || !needs.readOnly
	}
	needs.readOnly = needs.readOnly || c.Bool("plan") || c.Bool("rehearse")
	needs.early = true
	s, err := p.open(ctx, c, needs)
	if err != nil {
		return failed(err)
	}
	defer s.close()
	built, err := s.build(ctx)
	if err != nil {
		return failed(err)
	}
	built = s.hooks.mutant.Procedure(built)
	if book, isRunbook := runbookOf(built); isRunbook && s.hooks.isRehearsal {
		book.Rehearse(s.hooks.productionAnswers)
	}
	switch {
	case c.Bool("rehearse"):
		return s.rehearse(ctx, built, faults)
	case preflight && s.inLab:
		return failed(s.printJSON(s.preflight(ctx, built)))
	case c.Bool("plan") && isApply:
		return s.showDifferences(ctx, built)
	case c.Bool("plan"):
		return s.showPlan(ctx, built)
	}
	defer s.printSSHCounts()
	return s.run(ctx, built)
}

// run carries out a procedure.
func (s *session) run(ctx context.Context, p plan.Procedure) error {
	// With Auth, a password that root has yet to get is not reported as a wrong one.
	if _, err := s.observe(ctx, view.Scope{Auth: mayChangePasswords(p)}); err != nil {
		return failed(err)
	}
	var notAfter time.Time
	if s.call.Has("notAfter") {
		var err error
		if notAfter, err = plan.ParseMoment(s.call.Text("notAfter"), s.began); err != nil {
			return exit(output.ExitUsage, err)
		}
	}
	run := sop.RunName(s.began, p)
	file, err := s.site.BeginRun(run)
	if err != nil {
		return failed(err)
	}
	defer file.Close()
	s.site.Self.Run = run
	progress, endProgress := s.display()
	var warned printedWarnings
	r := engine.Runner{
		Command: s.command,
		Site:    s.site, Journal: journal.Tee(file, progress, &warned, s.hooks.gate), Run: run,
		Waive: waived(s.call), Expect: s.call.Text("expect"), Reason: s.call.Text("reason"), NotAfter: notAfter,
		Agree: func(c plan.Consent) error { return s.confirm(ctx, c, warned) },
		Poll:  50 * time.Millisecond, Point: s.hooks.point,
	}
	switch {
	case r.Expect != "": // a plan that was reviewed is no surprise
	case s.call.Target == string(advice.TargetApply) && !s.hooks.isRehearsal:
		r.Ask = s.askOnceForApply(ctx)
	case isTerminal(s.Stdin):
		r.Ask = func(changes []string) error { return s.askBeforeChange(ctx, changes) }
	}
	if _, isRunbook := runbookOf(p); isRunbook && s.hooks.isRehearsal {
		r.Agree = func(plan.Consent) error { return nil } // the twin's plan cannot show the codes of later procedures
	}
	res, err := doAndEndProgress(ctx, &r, p, endProgress)
	s.forgetResume(p)
	if s.call.Target == string(advice.TargetSnapshot) {
		s.site.Observer().StateDir().PruneBackupRuns()
	}
	if apply, isApply := plan.ProcedureAs[reconcile.Procedure](p); isApply && errors.Is(err, engine.ErrPlanChanged) && !res.Changed {
		return s.reportChangedDifferences(apply, err)
	}
	switch {
	case err != nil || !res.Changed || res.Patch == "":
	case s.call.Bool("json"):
		_ = s.printJSON(map[string]string{"patch": res.Patch}) // the result of the run matters more
	default:
		fmt.Fprint(s.Stdout, res.Patch)
	}
	if err != nil && res.Changed {
		// A change that was in flight may have taken effect by now.
		last, stop := context.WithTimeout(context.WithoutCancel(ctx), s.timeForLastObservation(ctx, err))
		if v, err := s.site.Observe(last, plan.ScopeOf(p, view.Scope{AllHosts: true, Subjects: plan.TraitsOf(p).Subjects})); err == nil {
			res.View = v
		}
		stop()
	}
	return s.finish(p, res, err)
}

// timeForLastObservation limits the observation after a run has failed. If it takes longer, the run's own is used.
func (s *session) timeForLastObservation(ctx context.Context, failure error) time.Duration {
	refusal, isRefused := errors.AsType[*plan.Refusal](failure)
	switch {
	case ctx.Err() != nil: // Mage leaves little time after Ctrl-C
		return 800 * time.Millisecond
	case isRefused && refusal.Safeguard == "postgres-leader": // a database is down until the user has read the choices
		return s.site.Deadlines[plan.Looking]
	}
	return 3 * s.site.Deadlines[plan.Inspecting] // members that are down must have time to be missed
}

// doAndEndProgress ends the live list after a panic too, so that it does not overwrite the report. The journal
// and the output of -json then get the last record that the engine could not write.
func doAndEndProgress(ctx context.Context, r *engine.Runner, p plan.Procedure, end func(error)) (_ engine.Result, err error) {
	last := journal.Record{Run: r.Run, Group: r.Site.Group}
	log := r.Journal
	r.Journal = journal.Tee(log, journal.JournalFunc(func(rec journal.Record) error {
		last = rec
		return nil
	}))
	defer func() {
		value := recover()
		if value == nil {
			end(err)
			return
		}
		reason, _, _ := strings.Cut(fmt.Sprint(value), "\n")
		_ = log.Append(journal.Record{ // the panic is reported anyway
			Time: time.Now(), Run: last.Run, Group: last.Group, Procedure: p.String(), Seq: last.Seq + 1,
			State: journal.Failed, Detail: reason,
		})
		end(errors.New("panic"))
		panic(value)
	}()
	return r.Do(ctx, p)
}

// ending returns the last lines of a run or a dry run.
func (s *session) ending(p plan.Procedure, res engine.Result, err error) output.Ending {
	again := s.command
	if s.call.Bool("plan") {
		again = s.dryRunCommand(s.call.Bool("sudo")) // the advice must not turn a dry run into a real one
	}
	refusal, isRefused := errors.AsType[*plan.Refusal](err)
	isOnlyPostponed := isRefused && slices.Contains([]string{"not-after", "consent"}, refusal.Safeguard) && !res.Changed
	if isOnlyPostponed && s.call.Has("expect") {
		again += " -expect=" + s.call.Text("expect") // the review still holds
	}
	return output.Ending{Procedure: p, Err: err, Result: res, Command: again, Prefix: s.prefix(), Now: time.Now(), Waive: waived(s.call), Caller: s.caller()}
}

// finish reports how a run ended and picks the exit status.
func (s *session) finish(p plan.Procedure, res engine.Result, err error) error {
	text := s.ending(p, res, err).Text()
	if status := output.ExitStatus(err, res.Changed); status != output.ExitOK {
		return exitText(status, text)
	}
	fmt.Fprint(s.Stderr, text)
	return nil
}
