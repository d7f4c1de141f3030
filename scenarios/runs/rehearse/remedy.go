package rehearse

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// StatusVerb is the command whose rehearsal is that of the remedy that it prints.
const StatusVerb = "status"

// mostRemedyRounds is how often a rehearsal follows status before it gives up.
const mostRemedyRounds = 6

// A remedy is a rehearsal that follows the advice of status on the twin until nothing needs action.
type remedy struct {
	rehearsal *rehearsal
	loaded    bool     // the load runs throughout
	lines     []string // what is kept, lost, and left to a person
	loses     bool
}

// Actionable returns the diagnoses that need action. Of alternatives, the first is chosen.
func Actionable(r report.Report) (due []report.Diagnosis) {
	for _, d := range r.Diagnoses {
		if len(d.Choices) > 0 {
			d.Remedy, d.Loses = d.Choices[0].Commands, d.Choices[0].Loses
		}
		if d.NeedsAction() {
			due = append(due, d)
		}
	}
	return due
}

// RemedyWords returns the arguments of a line of a remedy, or nil if it does not call etcdrill.
func RemedyWords(line string) []string {
	words, _ := ssh.Words(line) // what cannot be split is for the shell
	if i := slices.Index(words, "etcdrill"); i >= 0 && i+1 < len(words) {
		return words[i+1:]
	}
	return nil
}

func diagnosisNames(due []report.Diagnosis, inLab func(string) string) (names []string) {
	for _, d := range due {
		names = append(names, strings.TrimSpace(d.ID+" "+inLab(d.Host)))
	}
	return names
}

func (rh *rehearsal) remedyAction() execute.Action {
	r := &remedy{rehearsal: rh}
	// A remedy that announces a loss would lose the writes of the load too.
	r.loaded = rh.Serves() && !slices.ContainsFunc(Actionable(rh.production.Status), func(d report.Diagnosis) bool { return d.Loses != "" })
	return execute.Action{Name: "the remedy of status", UnderLoad: r.loaded, Do: func(ctx context.Context, ex *execute.Executor) error {
		defer func() { rh.outlook = r.lines }()
		return r.follow(ctx, ex)
	}}
}

func (r *remedy) follow(ctx context.Context, ex *execute.Executor) error {
	production := r.rehearsal.production.Status
	for round := 0; ; round++ {
		report, err := twinStatus(ctx, ex)
		if err != nil {
			return err
		}
		due := Actionable(report)
		if round == 0 {
			r.rehearsal.mismatch = diagnosisMismatch(diagnosisNames(Actionable(production), ex.Rig.Backend.Here), diagnosisNames(due, strings.Clone))
			r.announce(Actionable(production), "") // these have production's revisions and times
		} else {
			r.announce(due, "in the twin's numbers, ")
		}
		switch {
		case len(due) == 0:
			return r.conclude(ctx, ex, report, round)
		case round == mostRemedyRounds:
			return fmt.Errorf("after %d rounds status still reports %s: %s", round, due[0].ID, due[0].Message)
		}
		acted := false
		for _, d := range due {
			ran, err := r.apply(ctx, ex, d)
			if acted = acted || ran; err != nil && d.Manual == "" {
				return fmt.Errorf("remedy of %s: %w", d.ID, err)
			} else if err != nil {
				if n := len(ex.Results); n > 0 {
					ex.Results[n-1].Verdict = result.Unknown
				}
				result.Blame(ex.Summary, result.Unknown, "the remedy of %s does not work without its manual part (%s): %v", d.ID, d.Manual, err)
				return nil
			}
		}
		if !acted {
			result.Blame(ex.Summary, result.Unknown, "the remedy of %s is not a command, so it cannot be rehearsed: %s", due[0].ID, cmp.Or(due[0].Manual, due[0].Message))
			return nil
		}
	}
}

// apply runs the commands of one diagnosis, and reports whether any was more than status.
func (r *remedy) apply(ctx context.Context, ex *execute.Executor, d report.Diagnosis) (ran bool, err error) {
	for i, line := range d.Remedy {
		args := RemedyWords(line)
		switch {
		case args == nil && ex.Rig.Lab != nil && ex.Rig.Lab.Info().Loopback:
			return ran, fmt.Errorf("%w: %s: shell commands need a lab with namespaces", rig.ErrInfrastructure, line)
		case args == nil:
			ex.Progress("%s", line)
			err = ex.MustSucceed(ctx, fmt.Sprintf("%s-%d", d.ID, i+1), line, string(ex.Dir))
		case args[0] == StatusVerb:
			continue
		default:
			err = r.run(ctx, ex, args)
		}
		if ran = true; err != nil {
			return ran, err
		}
	}
	return ran, nil
}

// run runs one procedure, with the consent that it asks for.
func (r *remedy) run(ctx context.Context, ex *execute.Executor, args []string) error {
	main := execute.Invocation{Name: strings.Join(args, " "), Args: args, Main: true, UnderLoad: r.loaded}
	if scenario.ProcedureOf(args[0]).Steps != nil {
		if err := new(rehearsal).preflight(&main).Do(ctx, ex); err != nil {
			return err
		}
	}
	_, err := ex.RunNow(ctx, main)
	return err
}

// announce notes what diagnoses say about losses and about work for a person.
func (r *remedy) announce(due []report.Diagnosis, numbers string) {
	for _, d := range due {
		if len(d.Choices) > 0 && d.Choices[0].OnlyIf != "" {
			r.note("assumed: %s%s", numbers, d.Choices[0].OnlyIf)
		}
		if len(d.Choices) > 1 || len(d.Choices) == 1 && d.Choices[0].OnlyIf == "" {
			r.note("kept: %s%s (the first of %d choices for %s)", numbers, d.Choices[0].Keeps, len(d.Choices), d.ID)
		}
		if d.Loses != "" {
			r.loses = true
			r.note("lost: %s%s", numbers, d.Loses)
		}
		if d.Manual != "" {
			r.note("by hand, and not rehearsed: %s", d.Manual)
		}
	}
}

func (r *remedy) note(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !slices.Contains(r.lines, line) {
		r.lines = append(r.lines, line)
	}
}

// conclude describes the healthy cluster that the remedy has left.
func (r *remedy) conclude(ctx context.Context, ex *execute.Executor, end report.Report, rounds int) error {
	ex.Summary.Checks = append(ex.Summary.Checks, result.Finding{Checker: "remedy-works", Verdict: result.Pass, Reason: "healthy after " + textfmt.Pluralize(rounds, "round")})
	if rounds == 0 {
		r.note("nothing needs action, so there is no remedy to rehearse")
		return nil
	}
	for _, c := range r.rehearsal.production.Status.Copies {
		if c.Relation == "reference" && c.Revision > 0 {
			r.note("the most advanced copy is on %s, at revision %d", cmp.Or(c.Host, "the admin host"), c.Revision)
		}
	}
	var members, rebuilt []string
	for _, m := range end.Members {
		members = append(members, m.Host)
	}
	for _, p := range ex.Results {
		for _, rec := range p.Outcome.Journal {
			if p.Main && rec.StepID == plan.StepSetAsideData && rec.State == journal.Answered {
				rebuilt = append(rebuilt, rec.Host)
			}
		}
	}
	r.note("kept: a healthy cluster on %s", strings.Join(members, ", "))
	if len(rebuilt) > 0 {
		r.note("kept: the old data directories of %s, which are set aside and not deleted", strings.Join(slices.Compact(slices.Sorted(slices.Values(rebuilt))), ", "))
	}
	return r.measureLoss(ctx, ex, end.Leader)
}

// measureLoss counts the keys that the twin had before its failure and does not have now.
func (r *remedy) measureLoss(ctx context.Context, ex *execute.Executor, leader string) error {
	ctx, stop := context.WithTimeout(ctx, 30*time.Second)
	defer stop()
	etcd, err := ex.Rig.Client(ctx, ex.Rig.Address(leader))
	if err != nil {
		return fmt.Errorf("%w: connect to the twin: %w", rig.ErrInfrastructure, err)
	}
	defer etcd.Close()
	lost, written, err := r.rehearsal.Captured.CountLost(ctx, etcd)
	switch {
	case err != nil:
		return fmt.Errorf("%w: count the twin's keys: %w", rig.ErrInfrastructure, err)
	case r.loses:
	case lost == 0:
		r.note("lost: nothing; status announces no loss of acknowledged writes for any command of the remedy")
	default:
		result.Blame(ex.Summary, result.Unknown, "status announces no loss, but the twin lost %s", textfmt.Pluralize(lost, "key"))
	}
	if written > 0 {
		r.note("measured on the twin: %d of the %s that it had before the failure are lost", lost, textfmt.Pluralize(written, "generated key"))
	}
	return nil
}
