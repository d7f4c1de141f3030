package plan

import (
	"github.com/etcdrill/etcdrill/sop/internal/text/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// On a site with many PostgreSQL clusters, the lines about the healthy ones would hide the few that matter.

// A routineNote is a warning of the kind that each healthy PostgreSQL cluster gets.
type routineNote struct{ text, cluster, summary string }

// MarkRoutine marks some warnings about a PostgreSQL cluster. summary says the same of any such cluster.
func MarkRoutine(p *Plan, cluster, summary string, texts ...string) {
	for _, text := range texts {
		p.routine = append(p.routine, routineNote{text, cluster, summary})
	}
}

// FoldRoutine replaces the routine warnings with one line for each summary, if they are about many clusters.
func FoldRoutine(p Plan) Plan {
	notes := map[string]routineNote{}
	for _, note := range p.routine {
		notes[note.text] = note
	}
	var folded []string
	all := map[string]bool{}
	clustersOf := map[string]map[string]bool{} // by summary
	for _, text := range p.Warnings {
		note, isRoutine := notes[text]
		if !isRoutine {
			continue
		}
		if clustersOf[note.summary] == nil {
			clustersOf[note.summary] = map[string]bool{}
		}
		clustersOf[note.summary][note.cluster] = true
		all[note.cluster] = true
		folded = append(folded, text)
	}
	if len(all) <= view.ManyClusters {
		return p
	}
	fold := func(texts []string) (short []string) {
		isSaid := map[string]bool{}
		for _, text := range texts {
			switch note, isRoutine := notes[text]; {
			case !isRoutine:
				short = append(short, text)
			case !isSaid[note.summary]:
				isSaid[note.summary] = true
				count := textfmt.Pluralize(len(clustersOf[note.summary]), "PostgreSQL cluster")
				short = append(short, count+": "+note.summary+"; -verbose lists them")
			}
		}
		return short
	}
	p.folded = folded
	p.Warnings = fold(p.Warnings)
	p.followUps = fold(p.followUps)
	p.information = fold(p.information)
	if p.Consent != nil {
		p.Consent = new(*p.Consent)
		p.Consent.Shown = fold(p.Consent.Shown)
	}
	return p
}

// FoldedWarnings returns the warnings that FoldRoutine has replaced.
func FoldedWarnings(p Plan) []string { return p.folded }
