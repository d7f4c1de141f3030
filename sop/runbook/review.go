package runbook

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// coverWholeList makes the digest of an outline depend on every step as the user has written it, and on what a
// built-in procedure would take from the inventory, whether it could be planned or not.
func (e *execution) coverWholeList(pl *plan.Plan, v view.View) {
	var values []string
	for _, s := range slices.Concat(e.list.steps, e.list.finalSteps) {
		values = append(values, fmt.Sprintln(s.id, s.host, s.title, s.details, s.isOnce, s.isInEveryRun, s.timeout))
		if s.output != nil {
			values = append(values, fmt.Sprint("secret output: ", s.output.isSecret))
		}
		if !s.changesMembers() {
			continue
		}
		for _, name := range s.namedHosts() {
			values = append(values, plan.InventoryIdentity(v, name)...)
		}
	}
	values = append(values, fmt.Sprint(e.settingsInUse(v)))
	for i, stage := range pl.Stages {
		at := slices.IndexFunc(stage.Steps, func(s plan.Step) bool { return s.OnlyIf == "" }) // the others do not count
		if at >= 0 {
			steps := slices.Clone(stage.Steps)
			steps[at].Activates.Values = slices.Concat(steps[at].Activates.Values, values)
			pl.Stages[i].Steps = steps
			return
		}
	}
}

// settingsInUse returns the inventory's settings by host, if a step could apply them.
func (e *execution) settingsInUse(v view.View) map[string]string {
	isProcedure := func(s *Step) bool { return s.kind == builtInStep && !s.isSnapshot() }
	if !slices.ContainsFunc(slices.Concat(e.list.steps, e.list.finalSteps), isProcedure) {
		return nil
	}
	return plan.InventorySettings(v)
}

// settingsDigest leaves out the names of the hosts, which the run itself may change.
func (e *execution) settingsDigest(v view.View) string {
	distinct := slices.Compact(slices.Sorted(maps.Values(e.settingsInUse(v))))
	return plan.Digest(strings.Join(distinct, "\n\n"))
}

// noteReview keeps the digest with which a run begins, for its record.
func (e *execution) noteReview(outline plan.Plan, v view.View) {
	if !e.isSaved {
		e.record.Review = statedir.Review{Plan: outline.Digest(v), Settings: e.settingsDigest(v)}
	}
}

// FirstDigest implements engine.Sequence. A continued run has the steps of the first, or it is refused.
func (e *execution) FirstDigest(v view.View) string {
	if !e.isSaved || e.record.Review.Settings != e.settingsDigest(v) {
		return ""
	}
	return e.record.Review.Plan
}
