package journal

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Unfinished returns the last command that changes the members or can be given up, unless it has
// reached its goal. Other commands, such as a snapshot or a restart, may have run since.
func (h History) Unfinished() (last view.UnfinishedRun) {
	for _, run := range h {
		i := slices.IndexFunc(run, func(r Record) bool { return r.State == Began })
		if i < 0 {
			continue
		}
		began := run[i]
		matters := HasActed(run) && (began.GiveUp != "" || slices.ContainsFunc(run, changesMembers))
		if matters && began.Procedure != last.Procedure {
			last = view.UnfinishedRun{Procedure: began.Procedure, GiveUp: began.GiveUp, Previous: orNil(last)}
		}
		if began.Procedure != last.Procedure {
			continue
		}
		for _, r := range run {
			switch r.ActKind {
			case plan.ActRemoveMember:
				last.Removed = textfmt.AppendNew(last.Removed, r.ActHost)
			case plan.ActAddLearner:
				last.Added = textfmt.AppendNew(last.Added, r.ActHost)
			case plan.ActAddToInventory:
				last.Listed = textfmt.AppendNew(last.Listed, r.ActHost)
			}
		}
		if HasFinished(run) {
			last = view.UnfinishedRun{}
		}
	}
	return last
}

func orNil(run view.UnfinishedRun) *view.UnfinishedRun {
	if run.Procedure == "" {
		return nil
	}
	return &run
}

func changesMembers(r Record) bool {
	return slices.Contains([]plan.ActKind{plan.ActAddLearner, plan.ActPromote, plan.ActRemoveMember}, r.ActKind)
}

// LastChangeBy returns when the last run that has acted began, if it is of this procedure. Otherwise it
// returns zero.
func (h History) LastChangeBy(procedure string) (began time.Time) {
	for _, run := range h {
		switch {
		case !HasActed(run):
		case run[0].Procedure == procedure:
			began = run[0].Time
		default:
			began = time.Time{}
		}
	}
	return began
}

// LastFailure returns the last run if it has failed or was refused, and otherwise the zero value.
func (h History) LastFailure() view.FailedRun {
	if len(h) == 0 {
		return view.FailedRun{}
	}
	run := h[len(h)-1]
	if end := run[len(run)-1]; end.State == Failed || end.State == Refused {
		return view.FailedRun{Procedure: end.Procedure, Error: end.Detail, RefusedBy: end.Safeguard}
	}
	return view.FailedRun{}
}
