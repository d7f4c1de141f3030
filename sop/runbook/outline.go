package runbook

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/targetinfo"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The outline is the plan of the whole runbook. It is shown, reviewed and confirmed, and its safeguards decide
// whether a run begins. It is never carried out: each part is planned again when its turn comes.

// unplannedID is no built-in ID, so the digest of the outline depends on the title, which has the arguments.
const unplannedID plan.StepID = "procedure"

// Plan returns what remains, for the last lines of a run.
func (e *execution) Plan(v view.View) (pl plan.Plan, _ error) {
	if e.list == nil {
		return pl, errors.New("a runbook needs a Runner")
	}
	for _, p := range e.remainingParts() {
		e.addPart(&pl, p, v)
	}
	return pl, nil
}

// Outline implements engine.Sequence.
func (e *execution) Outline(decisive plan.Plan, v view.View) plan.Plan {
	parts := e.remainingParts()
	hasOnlyDecisive := len(parts) <= 1
	if decisive.Empty() && hasOnlyDecisive && e.found == nil && e.marker == nil {
		return decisive
	}
	pl := decisive
	pl.Stages, pl.ReadOnly = nil, false
	pl.Stamp = plan.Stamp(e.call.Began)
	if e.leftStopped != "" {
		pl.Stages = append(pl.Stages, laterStage(plan.StepStart, "start etcd on "+e.leftStopped))
	}
	e.addParts(&pl, parts, decisive, v)
	for _, s := range e.list.finalSteps {
		before := len(pl.Stages)
		e.addPart(&pl, &part{e: e, steps: []*Step{s}, isFinal: true}, v)
		pl.Stages[before].Title += ", however the run ends"
	}
	if pl.Empty() {
		pl.Stages = []plan.Stage{laterStage("forget-runbook", "forget the record of the unfinished run")}
	}
	pl.Needs = slices.Concat(e.firstSafeguards(), pl.Needs)
	e.addConsent(&pl, v)
	e.addNotes(&pl, v)
	return pl
}

func (e *execution) addParts(pl *plan.Plan, parts []*part, decisive plan.Plan, v view.View) {
	isBeforeDecisive := true
	var unplanned []string
	for _, p := range parts {
		first := p.steps[0]
		switch {
		case first == e.decisive.steps[0]:
			isBeforeDecisive = false
			pl.Stages = append(pl.Stages, stagesOf(p, decisive)...)
		case isBeforeDecisive && first.isSnapshot():
			planned := e.planSnapshot(p, v)
			pl.Needs = slices.Concat(planned.Needs, pl.Needs)
			pl.Stages = append(pl.Stages, stagesOf(p, planned)...)
		default:
			e.addPart(pl, p, v)
			if p.isBuiltIn() {
				unplanned = textfmt.AppendNew(unplanned, first.call.Target)
			}
		}
	}
	if len(unplanned) > 0 {
		plan.Warn(pl, v, advice.Notef("this plan leaves out the steps, restarts and safeguards of %s, "+
			"which depend on earlier steps", strings.Join(unplanned, ", ")).As(advice.Information))
	}
}

// planSnapshot needs no observation of its own. A failure becomes a safeguard of the outline.
func (e *execution) planSnapshot(p *part, v view.View) (pl plan.Plan) {
	built, err := e.procedureOf(e.reads.ctx, p, e.call.Began)
	if err == nil {
		pl, err = engine.InitialPlan(built, v)
	}
	if err == nil {
		return pl
	}
	name := string(plan.StepSnapshot)
	if refusal, isRefusal := errors.AsType[*plan.Refusal](err); isRefusal {
		name = refusal.Safeguard
	}
	refuses := plan.Check(name, func(view.View) error { return err })
	return plan.Plan{Needs: []plan.Safeguard{refuses}, Stages: []plan.Stage{laterStage(plan.StepSnapshot, "save the snapshot")}}
}

// stagesOf returns the stages of a part's plan. Those of a built-in procedure get its name.
func stagesOf(p *part, pl plan.Plan) []plan.Stage {
	if !p.isBuiltIn() {
		return pl.Stages
	}
	s := p.steps[0]
	if pl.Empty() {
		done := plan.Step{ID: unplannedID, Title: s.title, Until: plan.All()}
		return []plan.Stage{{Title: s.title, Steps: []plan.Step{done}}}
	}
	stages := slices.Clone(pl.Stages)
	for i := range stages {
		stages[i].Title = s.title + ": " + stages[i].Title
	}
	return stages
}

// addPart adds a part whose turn has not come. Its safeguards are left out, because earlier steps may satisfy them.
// The exception is shared-host: the members of other clusters will still be there.
func (e *execution) addPart(pl *plan.Plan, p *part, v view.View) {
	p.isAhead = true
	if !p.isBuiltIn() {
		if planned, err := engine.InitialPlan(p, v); err == nil && !planned.Empty() {
			pl.Stages = append(pl.Stages, planned.Stages...)
			isLeftOut := func(need plan.Safeguard) bool { return need.Name != safeguard.SharedHost }
			pl.Needs = slices.Concat(pl.Needs, slices.DeleteFunc(planned.Needs, isLeftOut))
			plan.Warn(pl, v, planned.Notes()...)
			return
		}
	}
	for _, s := range p.steps {
		if !s.isFinished() {
			pl.Stages = append(pl.Stages, laterStage(unplannedID, s.describe()+" (not planned until its turn comes)"))
		}
	}
}

// laterStage stands for steps that the outline does not have.
func laterStage(id plan.StepID, title string) plan.Stage {
	pending := plan.Step{ID: id, Title: title, Until: func(view.View) error { return errNotRun }}
	return plan.Stage{Title: title, Steps: []plan.Step{pending}}
}

// firstSafeguards returns the user's requirements that guard a step which remains, and the safeguards of the
// ready-made steps up to the first step that may satisfy them.
func (e *execution) firstSafeguards() (needs []plan.Safeguard) {
	for _, required := range e.list.requirements {
		guardsNoStep := len(required.later) == 0 && !e.isSaved
		if guardsNoStep || slices.ContainsFunc(e.list.steps, required.guards) {
			needs = append(needs, e.safeguardOf(required.Check))
		}
	}
	for _, s := range e.list.steps {
		switch {
		case s.isFinished(), s.isSnapshot():
		case s.kind != readyMadeStep:
			return needs
		case s.safeguard != nil:
			needs = append(needs, s.safeguard(e))
		}
	}
	return needs
}

// addConsent asks for all deletions of keys at once, before the first change.
func (e *execution) addConsent(pl *plan.Plan, v view.View) {
	needless := e.decisive.unfinished()
	needless = needless[:len(needless)-len(e.decisive.remaining(v))]
	var lines []string
	for _, s := range slices.Concat(e.list.steps, e.list.finalSteps) {
		if s.deletes != "" && !s.isFinished() && !slices.Contains(needless, s) {
			lines = append(lines, e.describeDeletion(s, v))
			plan.Warn(pl, v, advice.NewNote("it deletes "+lines[len(lines)-1]))
		}
	}
	if len(lines) == 0 {
		return
	}
	code := view.ID(v.OwnClusterID())
	consent := plan.Consent{Verb: "delete", Code: code, Shown: []string{"inventory: " + v.Inventory.Path, "cluster ID: " + code}}
	if pl.Consent != nil {
		consent = *pl.Consent
	}
	consent.Shown = slices.Concat(lines, consent.Shown)
	pl.Consent = &consent
}

// addNotes says what becomes of an earlier run.
func (e *execution) addNotes(pl *plan.Plan, v view.View) {
	if e.found == nil {
		return
	}
	done := len(slices.DeleteFunc(slices.Clone(e.list.steps), isUnfinished))
	began := e.found.Began.Local().Format(time.DateTime)
	note := fmt.Sprintf("this continues the run that began at %s: %d of %d steps are done", began, done, len(e.list.steps))
	if e.givesUp() {
		verb := map[string]string{targetinfo.ResumeStartOver: "starts over", targetinfo.ResumeAbandon: "abandons"}[e.call.Resume]
		note = fmt.Sprintf("this %s the run that began at %s; what that has done stays as it is", verb, began)
	}
	if stopped := cmp.Or(e.leftStopped, e.stoppedHost()); stopped != "" {
		note += "; that run has stopped etcd on " + stopped
	}
	plan.Warn(pl, v, advice.NewNote(note).As(advice.Information))
}
