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
	values := []string{e.listText()}
	for _, s := range e.allSteps() {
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

// listText has the steps, those of Finally and the required checks, as the user has written them.
func (e *execution) listText() string {
	var text strings.Builder
	for _, s := range e.allSteps() {
		isFinal := slices.Contains(e.list.finalSteps, s)
		isSecret := s.output != nil && s.output.isSecret
		fmt.Fprintf(&text, "%q %q %q %q ", s.id, s.host, s.title, s.details)
		fmt.Fprintln(&text, isFinal, s.isOnce, s.isInEveryRun, s.output != nil, isSecret)
		if s.kind != readyMadeStep { // that of a switchover follows from an observation
			fmt.Fprintln(&text, s.timeout)
		}
	}
	for _, q := range e.list.requirements {
		fmt.Fprintf(&text, "%q %q %q %q %d\n", q.Name, q.observedHost(), q.Prefix, q.details, len(q.later))
	}
	return text.String()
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

// memberDigests returns a digest of the address and the settings of each member's host.
func (e *execution) memberDigests(v view.View) map[string]string {
	settings := e.settingsInUse(v)
	digests := map[string]string{}
	for _, h := range v.Wanted.Hosts {
		digests[h.Name] = plan.Digest(v.Spec(h.Name).Addr + "\n" + settings[h.Name])
	}
	return digests
}

// noteReview keeps the digest with which a run begins, for its record.
func (e *execution) noteReview(outline plan.Plan, v view.View) {
	if !e.isSaved {
		e.record.Review = statedir.Review{
			Plan:     outline.Digest(v),
			List:     plan.Digest(e.listText()),
			Settings: e.settingsDigest(v),
			Members:  e.memberDigests(v),
		}
	}
}

// FirstDigest implements engine.Sequence. A run may continue with other checks, another Finally or another
// inventory, but not on the strength of the first review.
func (e *execution) FirstDigest(v view.View) string {
	review := e.record.Review
	if !e.isSaved || review.List != plan.Digest(e.listText()) || review.Settings != e.settingsDigest(v) {
		return ""
	}
	for name, now := range e.memberDigests(v) {
		if reviewed, wasMember := review.Members[name]; wasMember && reviewed != now {
			return ""
		}
	}
	return review.Plan
}
