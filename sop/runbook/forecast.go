package runbook

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A forecast is the dry run of a later built-in procedure, on the site as it is before the first step.
type forecast struct {
	plan plan.Plan
	view view.View
	err  error // why there is no plan
}

// lookAhead makes the forecasts, and observes the hosts that only later parts are about. A run that continues
// with a member down has had its steps checked, and loses no time with that.
func (e *execution) lookAhead(ctx context.Context, explain engine.Explainer) (err error) {
	e.forecasts = map[*Step]forecast{}
	if e.isSaved && (e.HasStoppedMember() || !e.first.Linear) {
		return nil
	}
	var others []string
	for _, p := range slices.Concat(e.remainingParts(), e.finalParts()) {
		switch s := p.steps[0]; {
		case !p.isBuiltIn():
			others = textfmt.AppendNew(others, p.subjects()...)
		case !e.isDecisive(p) && !e.isLeadingSnapshot(p):
			var f forecast
			var built plan.Procedure
			if built, f.err = e.procedureOf(ctx, p, e.call.Began); f.err == nil {
				f.plan, f.view, f.err = explain(ctx, built)
			}
			if f.err == nil {
				_, f.err = f.plan.Patch(f.view)
			}
			e.forecasts[s] = f
		}
	}
	if len(others) > len(e.decisive.subjects()) {
		e.withOthers, err = e.site.Observe(ctx, fact.Scope(fact.EveryHost, fact.Subjects(others)))
	}
	return errors.Join(err, ctx.Err())
}

// refusals returns what would refuse the procedure if it were typed now.
func (f forecast) refusals(s *Step) []*plan.Refusal {
	if f.err == nil {
		return f.plan.Objections(f.view, f.view.WaivedSafeguards...)
	}
	if refusal, isRefusal := errors.AsType[*plan.Refusal](f.err); isRefusal {
		return []*plan.Refusal{refusal}
	}
	if s.isSnapshot() { // its directory is missing
		return []*plan.Refusal{{Safeguard: string(plan.StepSnapshot), Found: f.err.Error()}}
	}
	return nil
}

// stages returns those of the plan. Their conditions keep the observation that was made for them.
func (f forecast) stages() []plan.Stage {
	stages := slices.Clone(f.plan.Stages)
	for i := range stages {
		stages[i].Steps = slices.Clone(stages[i].Steps)
		for j, s := range stages[i].Steps {
			stages[i].Steps[j].Until = func(view.View) error { return s.Until(f.view) }
			stages[i].Steps[j].Needs = onlyNamed(s.Needs)
		}
	}
	return stages
}

// onlyNamed returns safeguards that a plan shows, and that are checked when their turn comes.
func onlyNamed(needs []plan.Safeguard) (named []plan.Safeguard) {
	for _, need := range needs {
		named = append(named, plan.Check(need.Name, func(view.View) error { return nil }))
	}
	return named
}

// keepMembers are the procedures that leave the same members running on the same hosts.
var keepMembers = []advice.TargetName{
	advice.TargetSnapshot, advice.TargetCompact, advice.TargetDefrag, advice.TargetAlarmDisarm, advice.TargetMoveLeader,
	advice.TargetRestart, advice.TargetReloadConfig, advice.TargetRotateCerts, advice.TargetUpgrade,
	advice.TargetEnableAuth, advice.TargetPausePatroni, advice.TargetPurgeHost,
}

// changesMembers reports whether a plan that was made before the step says nothing about the time after it.
func (s *Step) changesMembers() bool {
	return s.kind == builtInStep && !slices.Contains(keepMembers, advice.TargetName(s.call.Target))
}

// namedHosts returns the words of a procedure's command line that can be hosts.
func (s *Step) namedHosts() (words []string) {
	for _, value := range slices.Concat(s.call.Args, []string{s.call.Text("to"), s.call.Text("only"), s.call.Text("from")}) {
		if value != "" {
			words = append(words, strings.Split(value, ",")...)
		}
	}
	return words
}

// mayLift reports whether an earlier step may do away with the refusal of a later one.
func mayLift(earlier, later *Step, refusal *plan.Refusal) bool {
	isOwnCode := earlier.isUsersCode() || earlier.kind == waitStep
	switch refusal.Safeguard {
	case safeguard.ValidHost, safeguard.ValidHosts, safeguard.ValidVersion:
		return false
	case safeguard.KnownHost, safeguard.KnownReference, safeguard.InventoryWritable:
		isNamed := func(word string) bool { return slices.Contains(earlier.namedHosts(), word) }
		createsMembers := earlier.is(advice.TargetCreateCluster) || earlier.is(advice.TargetRestore)
		return createsMembers || (earlier.changesMembers() && slices.ContainsFunc(later.namedHosts(), isNamed))
	case safeguard.Reachable:
		return isOwnCode || earlier.kind == rebootStep || !slices.Contains(later.namedHosts(), refusal.Host)
	case safeguard.RememberedCluster:
		return earlier.changesMembers()
	case safeguard.KnownVersion:
		isAboutMember := refusal.Host != "" // and not about the argument
		return isAboutMember && (isOwnCode || earlier.changesMembers())
	case safeguard.OneMinor, safeguard.NotOlder, safeguard.NotNewer, safeguard.PatchLevel:
		return isOwnCode || earlier.changesMembers() || earlier.is(advice.TargetUpgrade)
	case safeguard.NoOverwriting, string(plan.StepSnapshot):
		return isOwnCode
	case safeguard.SnapshotSound:
		return isOwnCode || earlier.isSnapshot()
	}
	return !earlier.isSnapshot()
}

// safeguardFrom makes the refusal of a later step one of the whole run.
func safeguardFrom(s *Step, refusal *plan.Refusal) plan.Safeguard {
	named := *refusal
	named.Found = fmt.Sprintf("step %q (%s): %s", s.title, s.line, refusal.Found)
	return plan.Safeguard{Name: named.Safeguard, Risk: named.Risk, Holds: func(view.View) error { return &named }}
}
