package sop

import "slices"

// closingNotes are the facts that the last lines of a run must not leave out, whether
// or not it reached its goal. v is the last observation.
func closingNotes(p Procedure, plan Plan, v View) []string {
	notes := append(setAsideNotes(plan, v), manualEdits(plan, v)...)
	if traitsOfProcedure(p).createsWithoutAuth {
		if notice := v.authOffNotice(); notice != "" {
			notes = append(notes, "Warning: "+notice+". To turn it on, run enableAuth.")
		}
	}
	return notes
}

// warnOfFollowUp adds a warning that names a command for after the run. A run that reaches its
// goal repeats it in its last lines.
func (p *Plan) warnOfFollowUp(text string) {
	p.Warnings, p.followUps = append(p.Warnings, text), append(p.followUps, text)
}

// followUps say what is left to the user after a plan was carried out. v is the last observation.
func followUps(p Procedure, plan Plan, v View) []string {
	if plan.Empty() {
		return nil // its warnings were the last lines
	}
	return slices.Concat(plan.followUps, traitsOfProcedure(p).nextPhase(v))
}
