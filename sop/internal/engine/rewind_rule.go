package engine

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/text/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// withRewindWarnings names each instance that may lose rows because the plan starts its Patroni, with the
// command that saves them. At a terminal, the run asks first.
func withRewindWarnings(pl plan.Plan, v view.View) plan.Plan {
	for _, s := range pl.Steps() {
		call, _ := plan.SystemctlOf(s.Act)
		if call.Verb != host.Start && call.Verb != host.Restart {
			continue
		}
		h := view.HostOrZero(v, plan.HostOfAct(s.Act))
		for _, config := range view.PatroniInstances(h) {
			if config.Unit != call.Unit || s.Until(v) == nil {
				continue
			}
			i := recovery.ReadInstance(v, h, config)
			if warning := recovery.RewindWarning(v, i); warning != "" {
				loss := advice.Note{Host: i.Host, Details: warning}.
					Advise("; to save them, first run %s", recovery.SaveData(i))
				plan.Warn(&pl, v, loss)
				plan.AskBefore(&pl, textfmt.AppendNew(slices.Clip(plan.QuestionOf(pl)), plan.FormatNote(v, loss)))
			}
		}
	}
	return pl
}
