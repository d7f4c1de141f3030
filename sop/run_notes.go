package sop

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
