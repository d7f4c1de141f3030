package facts

import (
	"cmp"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// UncheckedRestarts says what CheckRestarts has left out.
func UncheckedRestarts(v view.View) (all []advice.Note) {
	for _, h := range v.Wanted.Hosts {
		all = append(all, v.RestartCheckOf(h.Name).Unchecked...)
	}
	return all
}

// RestartWarnings are for a plan that stops the member on a host, and keeps it in the cluster.
func RestartWarnings(v view.View, name string) []advice.Note {
	c, in := v.RestartCheckOf(name), view.InstallationOn(v, name)
	if why := cmp.Or(view.DataLossAtRestart(v, name), c.SettingsError); why != "" {
		return []advice.Note{advice.NoteOn(name, "as it is now, the member on %s will not start again: %s", name, why)}
	}
	fault := in.Problem
	if fault == nil {
		fault = guard.CheckSettingsHarmless(v, name, in.Next)
	}
	if fault != nil && !plan.IsHiddenError(fault) && view.ReportOn(v, name).Answers() {
		found := plan.DescribeFound(fault)
		return []advice.Note{advice.NoteOn(name, "correct this before the member on %s starts again: %s", name, found)}
	}
	return c.Unchecked
}
