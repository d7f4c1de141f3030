package plan

import (
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Warn adds notes to the Warnings of a plan. It leaves out those that are empty or repeated.
func Warn(p *Plan, v view.View, notes ...advice.Note) {
	if len(notes) > 0 {
		p.Warnings = slices.Clone(p.Warnings) // copies of a Plan share the array
	}
	for _, n := range WriteNotes(v, notes...) {
		if n.IsEmpty() {
			continue
		}
		if at := slices.IndexFunc(p.Warnings, n.HasTextOf); at >= 0 {
			p.Warnings[at] = n // its kind may have changed
		} else {
			p.Warnings = append(p.Warnings, n)
		}
	}
}

// WarnOfFollowUp is Warn for work that is left for after the run. A run prints those notes in its last lines.
func WarnOfFollowUp(p *Plan, v view.View, notes ...advice.Note) {
	for _, n := range notes {
		Warn(p, v, n.As(advice.FollowUp))
	}
}

// OnlyWarning returns a plan that has nothing to do, and some notes that say why.
func OnlyWarning(v view.View, notes ...advice.Note) (p Plan) {
	Warn(&p, v, notes...)
	return p
}

// WarningTexts returns the text of each of the Warnings.
func (p Plan) WarningTexts() []string { return textfmt.Strings(p.Warnings) }

// FollowUps returns the notes that WarnOfFollowUp has added.
func (p Plan) FollowUps() []advice.Note {
	return slices.DeleteFunc(slices.Clone(p.Warnings), func(n advice.Note) bool { return n.Kind != advice.FollowUp })
}

// WarnsOfLoss reports whether a plan says that it gives up the writes that only a host has.
func (p Plan) WarnsOfLoss(host string) bool {
	return slices.ContainsFunc(p.Warnings, func(n advice.Note) bool { return n.Kind == advice.Loss && n.Host == host })
}

// SummarizeRoutine replaces the routine notes with one line for each summary, if they are about many PostgreSQL
// clusters. The lines about the healthy clusters would otherwise hide the few that matter.
func SummarizeRoutine(p Plan) Plan {
	summaries := advice.SummariesOf(p.Warnings)
	if summaries.Clusters() <= view.ManyClusters {
		return p
	}
	if p.Consent != nil {
		p.Consent = new(*p.Consent)
		p.Consent.Shown = summaries.Replace(p.Consent.Shown)
	}
	p.summarized = slices.DeleteFunc(slices.Clone(p.Warnings), func(n advice.Note) bool { return !n.IsRoutine() })
	p.Warnings = summaries.Replace(p.Warnings)
	return p
}

// SummarizedWarnings returns the warnings that SummarizeRoutine has replaced.
func (p Plan) SummarizedWarnings() []string { return textfmt.Strings(p.summarized) }
