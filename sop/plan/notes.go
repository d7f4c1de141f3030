package plan

import (
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Warn adds notes to a plan, and their texts to its Warnings. It leaves out empty notes.
func Warn(p *Plan, v view.View, notes ...advice.Note) {
	for _, n := range WriteNotes(v, notes...) {
		if !n.IsEmpty() {
			p.notes = append(slices.Clip(p.notes), n)
			p.Warnings = textfmt.AppendNew(slices.Clip(p.Warnings), n.String())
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

// Notes returns the notes behind the Warnings of a plan. What a user's procedure has put there is Verbatim.
func (p Plan) Notes() []advice.Note { return advice.NotesBehind(p.Warnings, p.notes) }

// FollowUps returns the notes that WarnOfFollowUp has added.
func (p Plan) FollowUps() []advice.Note {
	return slices.DeleteFunc(p.Notes(), func(n advice.Note) bool { return n.Kind != advice.FollowUp })
}

// WarnsOfLoss reports whether a plan says that it gives up the writes that only a host has.
func (p Plan) WarnsOfLoss(host string) bool {
	return slices.ContainsFunc(p.notes, func(n advice.Note) bool { return n.Kind == advice.Loss && n.Host == host })
}

// SummarizeRoutine replaces the routine notes with one line for each summary, if they are about many PostgreSQL
// clusters. The lines about the healthy clusters would otherwise hide the few that matter.
func SummarizeRoutine(p Plan) Plan {
	notes := p.Notes()
	summaries := advice.SummariesOf(notes)
	if summaries.Clusters() <= view.ManyClusters {
		return p
	}
	if p.Consent != nil {
		p.Consent = new(*p.Consent)
		p.Consent.Shown = advice.NoteStrings(summaries.Replace(advice.NotesBehind(p.Consent.Shown, notes)))
	}
	short := summaries.Replace(notes)
	p.notes = slices.Concat(p.notes, short)
	p.Warnings = advice.NoteStrings(short)
	p.summarized = slices.DeleteFunc(notes, func(n advice.Note) bool { return !n.IsRoutine() })
	return p
}

// SummarizedWarnings returns the warnings that SummarizeRoutine has replaced.
func (p Plan) SummarizedWarnings() []string { return advice.NoteStrings(p.summarized) }
