package output

import (
	"errors"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// awaitsChoice reports whether the run was refused because a person has to choose a primary.
func (o Ending) awaitsChoice() bool {
	r, isRefused := errors.AsType[*plan.Refusal](o.Err)
	if !isRefused || r.Safeguard != safeguard.PostgresLeader || !o.onlyPostgresRemains() {
		return false
	}
	hasChoices := func(p recovery.Paused) bool { return len(p.Choices()) > 0 }
	return slices.ContainsFunc(recovery.PausedScopes(o.Result.View), hasChoices)
}

// pausedScopesText shows the instances of each scope that is left paused, and the choices of its primary.
func (o Ending) pausedScopesText() string {
	var b strings.Builder
	if o.Result.Changed { // the history in the View ends before this run, which may be the restore to finish
		o.Result.View.Admin.Begun = append(slices.Clip(o.Result.View.Admin.Begun), o.Procedure.String())
	}
	for _, p := range recovery.PausedScopes(o.Result.View) {
		b.WriteString("The instances of " + p.Name() + ":\n")
		for _, line := range p.Describe() {
			b.WriteString(textfmt.WrapText("  ", "    ", textfmt.Plain(line, false)))
		}
		var choices []report.Choice
		for _, c := range remedy.PrimaryChoices(o.Result.View, p) {
			last := len(c.Commands) - 1
			commands := plan.FormatCommands(o.Caller, o.Result.View, c.Commands[:last])
			commands = append(commands, o.resumeCommand(p, c.Commands[last]))
			choices = append(choices, report.Choice{Keeps: c.Keeps, Loses: c.Loses, OnlyIf: c.OnlyIf, Commands: commands})
		}
		b.WriteString(report.ChoicesText(choices))
	}
	return b.String()
}

// resumeCommand prefers the command that was typed to a call that resumes a scope. But that command has to end
// the pause, and no option can be given twice.
func (o Ending) resumeCommand(p recovery.Paused, call advice.Command) string {
	target := plan.TargetOf(o.Procedure)
	isOwnOption := func(word string) bool { return strings.HasPrefix(strings.TrimLeft(word, `'"-`), "reason") }
	hasOwnOptions := len(o.Waive) > 0 || slices.ContainsFunc(strings.Fields(o.Command), isOwnOption)
	if !hasOwnOptions && !p.OutlastsRunOf(target) {
		options := call.Words()[1+len(call.Operands):]
		return strings.TrimSpace(o.Command + " " + advice.QuoteWords(options))
	}
	for _, waiver := range o.Waive {
		if name, _, _ := strings.Cut(waiver, ":"); name != safeguard.PostgresLeader {
			call = call.WithWaivers("as-before", waiver)
		}
	}
	return plan.FormatCommand(o.Caller, o.Result.View, call)
}
