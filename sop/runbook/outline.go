package runbook

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The outline is the plan of the whole runbook. It is shown, reviewed and confirmed, and its safeguards decide
// whether a run begins. It is never carried out: each part is planned again when its turn comes.

// unplannedID is no built-in ID, so the digest of the outline depends on the title, which has the arguments.
const unplannedID plan.StepID = "procedure"

// An outline is that plan while it is made.
type outline struct {
	plan.Plan
	e       *execution
	view    view.View
	earlier []*Step // the steps so far that have something to do
	// later are the parts after the decisive one that could be planned.
	later     []laterPart
	unplanned []string
	reboots   []plan.Reboot
}

type laterPart struct {
	step *Step
	forecast
}

// Plan returns what remains, for the last lines of a run.
func (e *execution) Plan(v view.View) (pl plan.Plan, _ error) {
	if e.list == nil {
		return pl, errors.New("a runbook needs a Runner")
	}
	for _, p := range e.remainingParts() {
		planned, isPlanned := planAhead(p, v)
		if !isPlanned && len(p.unfinished()) > 0 {
			planned.Stages = laterStages(p)
		}
		pl.Stages = append(pl.Stages, planned.Stages...)
	}
	return pl, nil
}

// Outline implements engine.Sequence.
func (e *execution) Outline(decisive plan.Plan, v view.View) plan.Plan {
	parts := e.remainingParts()
	o := &outline{Plan: decisive, e: e, view: v}
	e.outline = o
	hasOnlyDecisive := len(parts) <= 1
	if decisive.Empty() && hasOnlyDecisive && e.found == nil && e.marker == nil {
		return decisive
	}
	o.Stages, o.ReadOnly = nil, false
	o.Stamp = plan.Stamp(e.call.Began)
	if o.Expected != "" && !hasOnlyDecisive {
		o.Expected = "for " + e.decisive.steps[0].describe() + ", " + o.Expected
	}
	if e.leftStopped != "" {
		o.Stages = append(o.Stages, laterStage(plan.StepStart, "start etcd on "+e.leftStopped))
	}
	for _, p := range parts {
		o.add(p, decisive)
	}
	for _, p := range e.finalParts() {
		before := len(o.Stages)
		o.add(p, decisive)
		o.Stages[before].Title += ", however the run ends"
	}
	if o.Empty() {
		o.Stages = []plan.Stage{laterStage("forget-runbook", "forget the record of the unfinished run")}
	}
	o.Needs = slices.Concat(e.firstSafeguards(), o.Needs)
	e.addConsent(&o.Plan, v)
	e.addNotes(&o.Plan, v)
	e.coverWholeList(&o.Plan, v)
	e.noteReview(o.Plan, v)
	return o.Plan
}

// Outlook implements engine.Sequence.
func (e *execution) Outlook() plan.Outlook {
	outlook := plan.Outlook{Unplanned: e.outline.unplanned, Reboots: e.outline.reboots}
	isSaid := map[string]bool{}
	for _, p := range slices.Concat(e.outline.guardedSteps(), e.outline.later) {
		refusals := p.refusals(p.step)
		if len(refusals) == 0 {
			continue
		}
		if why := refusals[0].Safeguard + ": " + plan.DescribeFound(refusals[0]); !isSaid[why] {
			isSaid[why] = true
			outlook.Doubts = append(outlook.Doubts, p.step.describe()+", unless an earlier step changes this: "+why)
		}
	}
	return outlook
}

// guardedSteps returns the ready-made steps that remain, each with the safeguards that are checked at its turn.
func (o *outline) guardedSteps() (all []laterPart) {
	for _, s := range slices.Concat(o.e.list.steps, o.e.list.finalSteps) {
		if len(s.safeguards) > 0 && !s.isFinished() && o.view.Linear {
			guarded := plan.Plan{Needs: s.needs(o.e), Stages: []plan.Stage{laterStage(s.id, s.title)}}
			all = append(all, laterPart{s, forecast{plan: guarded, view: o.view}})
		}
	}
	return all
}

func (o *outline) add(p *part, decisive plan.Plan) {
	hasNothingToDo := false
	switch {
	case o.e.isDecisive(p):
		o.Stages = append(o.Stages, stagesOf(p, decisive)...)
		hasNothingToDo = decisive.Empty()
	case o.e.isLeadingSnapshot(p):
		planned := o.e.planSnapshot(p, o.view)
		o.Needs = slices.Concat(planned.Needs, o.Needs)
		o.Stages = append(o.Stages, stagesOf(p, planned)...)
	case p.isBuiltIn():
		hasNothingToDo = o.addProcedure(p)
	default:
		o.addOwnSteps(p)
	}
	for _, s := range p.unfinished() {
		if s.kind == rebootStep {
			o.addReboot(s.host, o.viewOf(p))
		}
		if !hasNothingToDo {
			o.earlier = append(o.earlier, s)
		}
	}
}

func (o *outline) addReboot(name string, v view.View) {
	if !slices.ContainsFunc(o.reboots, func(r plan.Reboot) bool { return r.Host == name }) {
		o.reboots = append(o.reboots, plan.Reboot{Host: name, Services: v.ServicesOn(name)})
	}
}

// viewOf returns an observation that has the hosts of a part.
func (o *outline) viewOf(p *part) view.View {
	if len(p.subjects()) == 0 || o.e.isDecisive(p) || o.e.withOthers.Taken.IsZero() {
		return o.view
	}
	return o.e.withOthers
}

// addProcedure adds a later built-in procedure by its forecast. It reports whether that is sure to do nothing.
func (o *outline) addProcedure(p *part) (hasNothingToDo bool) {
	s := p.steps[0]
	f, isForecast := o.e.forecasts[s]
	if !isForecast {
		o.addUnplanned(p, "it is planned when the members run")
		return false
	}
	refusals := f.refusals(s)
	for _, refusal := range refusals {
		if o.isCertain(s, refusal) {
			o.Needs = append(slices.Clip(o.Needs), safeguardFrom(s, refusal))
		}
	}
	changesSomething := func(earlier *Step) bool { return !earlier.isSnapshot() }
	change := slices.IndexFunc(o.earlier, (*Step).changesMembers)
	switch {
	case change >= 0:
		o.addUnplanned(p, "it depends on "+o.earlier[change].title)
	case plan.IsHiddenError(f.err):
		o.addUnplanned(p, "only root can read what it needs")
		o.Stages[len(o.Stages)-1].Steps[0].IsPlaceholder = true
	case f.err != nil && len(refusals) > 0:
		why := "safeguard " + refusals[0].Safeguard + " refuses it now"
		if !o.isCertain(s, refusals[0]) { // otherwise the result says why
			why += ": " + plan.DescribeFound(refusals[0])
		}
		o.addUnplanned(p, why)
	case f.err != nil:
		o.addUnplanned(p, f.err.Error())
	case f.plan.Empty() && slices.ContainsFunc(o.earlier, changesSomething):
		o.addUnplanned(p, "it has nothing to do now, which the steps before it may change")
	default:
		o.addForecast(p, f)
		return f.plan.Empty()
	}
	return false
}

// isCertain reports whether the refusal of a later step must keep the run from beginning. It never keeps a step
// that is under way from being finished, or a run from being abandoned.
func (o *outline) isCertain(s *Step, refusal *plan.Refusal) bool {
	if slices.ContainsFunc(o.e.list.steps, (*Step).isBegun) || o.e.onlyEnds() {
		return false
	}
	return !slices.ContainsFunc(o.earlier, func(earlier *Step) bool { return mayLift(earlier, s, refusal) })
}

func (o *outline) addForecast(p *part, f forecast) {
	s := p.steps[0]
	o.Stages = append(o.Stages, stagesOf(p, plan.Plan{Stages: f.stages()})...)
	o.later = append(o.later, laterPart{s, f})
	plan.Warn(&o.Plan, o.view, f.plan.Warnings...)
	if consent := f.plan.Consent; consent != nil {
		plan.Warn(&o.Plan, o.view, advice.Notef("%s asks for consent when its turn comes; its code is now %s", s.title, consent.Code))
	}
}

// addOwnSteps adds a later part that is no built-in procedure. Its safeguards are left out, because earlier steps
// may satisfy them. The exception is shared-host: the members of other clusters will still be there.
func (o *outline) addOwnSteps(p *part) {
	v := o.viewOf(p)
	change := slices.IndexFunc(o.earlier, func(s *Step) bool {
		return s.changesMembers() && p.isBlock() && slices.Contains(s.namedHosts(), p.steps[0].host)
	})
	planned, isPlanned := planAhead(p, v)
	for _, need := range planned.Needs {
		if need.Name == safeguard.SharedHost {
			holds := need.Holds
			need.Holds = func(view.View) error { return holds(v) }
			o.Needs = append(slices.Clip(o.Needs), need)
		}
	}
	switch {
	case change >= 0:
		o.addUnplanned(p, "it depends on "+o.earlier[change].title)
	case !isPlanned:
		o.addUnplanned(p, "it depends on the steps before it")
	default:
		f := forecast{plan: planned, view: v}
		o.Stages = append(o.Stages, f.stages()...)
		plan.Warn(&o.Plan, o.view, planned.Warnings...)
		if !slices.ContainsFunc(o.earlier, (*Step).changesMembers) {
			o.later = append(o.later, laterPart{p.steps[0], f})
		}
	}
}

func (o *outline) addUnplanned(p *part, why string) {
	var titles []string
	for _, s := range p.unfinished() {
		titles = append(titles, s.describe())
	}
	text := strings.Join(titles, ", ") + " (" + why + ")"
	o.unplanned = append(o.unplanned, text)
	o.Stages = append(o.Stages, laterStages(p)...)
}

// planAhead plans a part whose turn has not come, unless it is a built-in procedure.
func planAhead(p *part, v view.View) (_ plan.Plan, isPlanned bool) {
	if p.isBuiltIn() {
		return plan.Plan{}, false
	}
	p.isAhead = true
	planned, err := rules.InitialPlan(p, v)
	if err != nil {
		return plan.Plan{}, false
	}
	return planned, !planned.Empty()
}

// planSnapshot needs no observation of its own. A failure becomes a safeguard of the outline.
func (e *execution) planSnapshot(p *part, v view.View) (pl plan.Plan) {
	built, err := e.procedureOf(e.reads.ctx, p, e.call.Began)
	if err == nil {
		pl, err = rules.InitialPlan(built, v)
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

// laterStages stand for a part that has no plan yet.
func laterStages(p *part) (stages []plan.Stage) {
	for _, s := range p.steps {
		if !s.isFinished() {
			stages = append(stages, laterStage(unplannedID, s.describe()+" (not planned until its turn comes)"))
		}
	}
	return stages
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
		default:
			needs = append(needs, s.needs(e)...)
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
	consent := plan.Consent{Verb: "delete", Code: code, Shown: advice.NewNotes("inventory: "+v.Inventory.Path, "cluster ID: "+code)}
	if pl.Consent != nil {
		consent = *pl.Consent
	}
	consent.Shown = slices.Concat(advice.NewNotes(lines...), consent.Shown)
	pl.Consent = &consent
}

// addNotes says what becomes of an earlier run.
func (e *execution) addNotes(pl *plan.Plan, v view.View) {
	plan.Warn(pl, v, e.leftToUser...)
	if e.found == nil {
		return
	}
	if added := e.newMembers(v); e.isSaved && len(added) > 0 {
		plan.Warn(pl, v, advice.Notef("the list has no steps for the members that were added since it began: %s", plan.JoinFirstFew(added)))
	}
	done := len(slices.DeleteFunc(slices.Clone(e.list.steps), isUnfinished))
	began := e.earlier().Began.Local().Format(time.DateTime)
	note := fmt.Sprintf("this continues the run that began at %s: %d of %d steps are done", began, done, len(e.list.steps))
	if e.givesUp() {
		verb := map[string]string{
			target.ResumeStartOver: "starts over", target.ResumeAbandon: "abandons", target.ResumeForget: "forgets",
		}[e.call.Resume]
		note = fmt.Sprintf("this %s the run that began at %s; what that has done stays as it is", verb, began)
	}
	if stopped := cmp.Or(e.leftStopped, e.stoppedHost()); stopped != "" {
		note += "; that run has stopped etcd on " + stopped
		pl.LeftStopped = stopped
	}
	plan.Warn(pl, v, advice.NewNote(note).As(advice.Information))
}
