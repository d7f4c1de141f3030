package sop

// A PlanJournal is a Journal that wants to know the steps in advance, to show progress.
type PlanJournal interface {
	Journal
	// Planned is called after the preflight checks, before the first step. Record.Step
	// counts through the steps of this plan.
	Planned(Plan)
}

// Planned passes the plan on to the journals that want it.
func (t tee) Planned(plan Plan) {
	for _, j := range t {
		announcePlan(j, plan)
	}
}

func announcePlan(j Journal, plan Plan) {
	if p, ok := j.(PlanJournal); ok {
		p.Planned(plan)
	}
}
