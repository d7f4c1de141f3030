package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/reconcile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// What the front end does only for apply.

// An applyRecord is the output of apply -plan -json.
type applyRecord struct {
	plan.PlanRecord
	Differences []differenceRecord `json:"differences"`
}

type differenceRecord struct {
	Kind    reconcile.Kind `json:"kind"`
	Texts   []string       `json:"texts"`
	Command string         `json:"command"`
	Planned bool           `json:"planned"`        // the record has the command's steps
	Done    bool           `json:"done,omitempty"` // by the unfinished run
}

// showDifferences is the dry run of apply.
func (s *session) showDifferences(ctx context.Context, built plan.Procedure) error {
	p, _ := plan.ProcedureAs[reconcile.Procedure](built)
	r := &engine.Runner{Site: s.site, Waive: waived(s.call), Poll: 50 * time.Millisecond}
	res, err := r.Preflight(ctx, built)
	if res.View.Wanted.Name != "" {
		s.printHeader(res.View)
	}
	if err != nil && !errors.Is(err, plan.ErrRefused) {
		return s.finish(p, res, err)
	}
	record := newApplyRecord(p, res, err)
	if !s.call.Bool("json") {
		fmt.Fprint(s.Stdout, s.differencesText(p, res, record))
	} else if err := s.printJSON(record); err != nil {
		return failed(err)
	}
	switch reviewed := s.call.Text("expect"); {
	case err != nil:
		return s.finish(p, res, err)
	case len(record.Differences) == 0:
		return nil
	case reviewed != "" && reviewed != record.Hash:
		return failed(fmt.Errorf("%w: %s was reviewed, but the current plan is %s", engine.ErrPlanChanged, reviewed, record.Hash))
	case s.call.Bool("check"):
		return exitf(output.ExitFailed, "the cluster differs from the inventory")
	}
	return nil
}

// newApplyRecord has the steps of all commands that could be planned. A refused plan has no hash.
func newApplyRecord(p reconcile.Procedure, res engine.Result, refused error) applyRecord {
	record := applyRecord{Differences: []differenceRecord{}}
	record.PlanRecord = plan.PlanRecord{Procedure: p.String(), Steps: []plan.StepRecord{}}
	if refusal, isRefusal := errors.AsType[*plan.Refusal](refused); isRefusal {
		record.Refused = []string{refusal.Safeguard}
	} else if refused == nil {
		record.Hash = engine.DigestOf(p, res.Plan, res.View)
	}
	for _, f := range p.Forecasts() {
		d := differenceRecord{Kind: f.Kind, Command: f.CommandLine(), Planned: f.IsPlanned, Done: f.IsDone}
		for _, difference := range f.Differences {
			d.Texts = append(d.Texts, difference.Text)
		}
		record.Differences = append(record.Differences, d)
		if !f.IsPlanned {
			continue
		}
		part := f.Plan.Record(d.Command, f.View)
		record.Warnings = textfmt.AppendNew(record.Warnings, part.Warnings...)
		for _, step := range part.Steps {
			step.Stage = d.stagePrefix() + step.Stage
			record.Steps = append(record.Steps, step)
		}
	}
	drift := differenceRecord{Kind: reconcile.Drifted}
	for _, d := range p.Drifts() {
		drift.Texts = append(drift.Texts, d.Text)
	}
	if len(drift.Texts) > 0 {
		record.Differences = append(record.Differences, drift)
	}
	return record
}

// stagePrefix begins the stage of each step of the command. No command is in a list twice.
func (d differenceRecord) stagePrefix() string { return d.Command + ": " }

func (d differenceRecord) hasStep(s plan.StepRecord) bool {
	return strings.HasPrefix(s.Stage, d.stagePrefix())
}

// preflightOfApply has the steps that a twin must take too. All its users have the lab's password, so it changes none.
func preflightOfApply(p reconcile.Procedure, res engine.Result) rehearse.Preflight {
	record := newApplyRecord(p, res, nil)
	pre := rehearse.Preflight{Plan: record.PlanRecord}
	for _, d := range record.Differences {
		if d.Kind == reconcile.Passwords {
			pre.ChangesPasswords = !d.Done
			pre.Plan.Steps = slices.DeleteFunc(pre.Plan.Steps, d.hasStep)
		}
	}
	return pre
}

func (s *session) differencesText(p reconcile.Procedure, res engine.Result, record applyRecord) string {
	isRefused := len(record.Refused) > 0
	if len(record.Differences) == 0 && isRefused {
		return ""
	}
	if len(record.Differences) == 0 {
		return "nothing to do: the cluster matches the inventory\n" + notesText(res.Plan, res.View)
	}
	var b strings.Builder
	b.WriteString(differenceTable(record.Differences))
	if isRefused {
		return b.String() + "\n"
	}
	b.WriteString(notesText(res.Plan, res.View))
	if len(p.Forecasts()) == 0 { // there is only drift
		return b.String()
	}
	var caveat string
	for _, f := range p.Forecasts() {
		if !f.IsDone {
			fmt.Fprintf(&b, "\n%s\n%s", f.CommandLine(), s.forecastText(f, caveat))
		}
		if f.Kind == reconcile.Members && f.IsPlanned {
			caveat = "this is its plan for the present members; it runs on the new ones\n"
		}
	}
	b.WriteString("\ndry run: nothing is changed")
	if !s.call.Bool("verbose") {
		b.WriteString("; all steps: -verbose")
	}
	return b.String() + "\nreviewed: " + s.applyCommand(record.Hash) + "\n"
}

func notesText(pl plan.Plan, v view.View) (text string) {
	for _, note := range plan.FormatNotes(v, pl.Warnings...) {
		text += textfmt.WrapText("note: ", "  ", note)
	}
	return text
}

// differenceTable has one line for each difference. The first of each kind names the command.
func differenceTable(all []differenceRecord) string {
	var kindWidth, textWidth int
	for _, d := range all {
		kindWidth, textWidth = max(kindWidth, len(d.Kind)), max(textWidth, len(d.Texts[0]))
	}
	var b strings.Builder
	for _, d := range all {
		command := d.Command
		if d.Done {
			command += " (done)"
		}
		line := fmt.Sprintf("%-*s  %-*s  %s", kindWidth, d.Kind, textWidth, textfmt.Plain(d.Texts[0], true), command)
		b.WriteString(strings.TrimRight(line, " ") + "\n")
		for _, text := range d.Texts[1:] {
			fmt.Fprintf(&b, "%-*s  %s\n", kindWidth, "", textfmt.Plain(text, true))
		}
	}
	return b.String()
}

func (s *session) forecastText(f reconcile.Forecast, caveat string) string {
	text := "it is planned and checked when its turn comes\n"
	switch {
	case !f.IsPlanned:
	case s.call.Bool("verbose"):
		text = caveat + f.Plan.Details(f.View, waived(s.call)...)
	default:
		text = caveat + f.Plan.Consequences(f.View)
	}
	return "  " + strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "\n  ") + "\n"
}

// applyCommand is the command line that runs a reviewed plan.
func (s *session) applyCommand(hash string) string {
	isOfDryRun := func(word string) bool { return word == "-check" || strings.HasPrefix(word, "-check=") }
	return s.prefix() + command.Quoted(slices.DeleteFunc(command.Lasting(s.Args[1:]), isOfDryRun)...) + " -expect=" + hash
}

// reportChangedDifferences ends a run of apply whose review is outdated, before its first change.
func (s *session) reportChangedDifferences(p reconcile.Procedure, err error) error {
	table := differenceTable(newApplyRecord(p, engine.Result{}, err).Differences)
	return exitText(output.ExitRefused, textfmt.WrapText("", "  ", err.Error())+table+
		"Nothing was changed.\nReview it again: "+s.dryRunCommand(false))
}

// askOnceForApply returns the Ask of a run of apply without -expect. The answer for the whole covers its commands.
func (s *session) askOnceForApply(ctx context.Context) func([]string) error {
	hasAgreed := false
	return func(changes []string) error {
		if hasAgreed {
			return nil
		}
		if !isTerminal(s.Stdin) {
			return &plan.Refusal{
				Safeguard: safeguard.Consent,
				Found:     "there is no terminal to ask about these differences:\n" + strings.Join(changes, "\n"),
				Hint:      advice.Say("review them in a dry run, and add the -expect=HASH that it prints"),
			}
		}
		err := s.askBeforeChange(ctx, changes)
		hasAgreed = err == nil
		return err
	}
}

// mayChangePasswords reports whether the inventory may have a password that root has yet to get.
func mayChangePasswords(p plan.Procedure) bool {
	_, isApply := plan.ProcedureAs[reconcile.Procedure](p)
	return isApply || plan.TraitsOf(p).EnablesAuth
}
