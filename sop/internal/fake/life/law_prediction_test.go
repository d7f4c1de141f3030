package life_test

import (
	"bytes"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/reconcile"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The run did what its dry run said. That is required on a healthy site, where nothing changes in between.

const (
	followsPlan        demand = "the run differs from its dry run"
	staysWithinEffects demand = "an action has changed a file that its effects do not name"
	harmlessDryRun     demand = "a dry run has changed something"
)

// A dryRun is what a command has said that it would do.
type dryRun struct {
	steps   []plan.Step
	paths   []location // that the steps' effects name
	hash    string
	isWhole bool // no command of apply is planned only at its turn
	err     error
}

// review makes the dry run of a command, if the site is healthy.
func (s *life) review(r request) *dryRun {
	if !s.isClean || r.InRunbook {
		return nil
	}
	op, sent := s.operator(r), len(s.World.Sent)
	defer op.Site.Close()
	p, err := s.buildProcedure(op, r)
	if err != nil {
		return nil
	}
	result, err := op.Runner.Preflight(s.T.Context(), p)
	if len(s.World.Sent) > sent {
		s.violates(harmlessDryRun, "%s has sent %v", r.Target, s.World.Sent[sent:])
	}
	d := &dryRun{steps: result.Plan.Steps(), isWhole: true, err: err, hash: result.Plan.Digest(result.View)}
	d.notePaths(result.Plan, result.View)
	if apply, isApply := p.(reconcile.Procedure); isApply {
		d.isWhole = len(apply.Forecasts()) <= 1 // later commands run on other members
		for _, f := range apply.Forecasts() {
			d.steps = append(d.steps, f.Plan.Steps()...)
			d.notePaths(f.Plan, f.View)
		}
	}
	return d
}

func (d *dryRun) notePaths(pl plan.Plan, v view.View) {
	for _, step := range pl.Steps() {
		for _, changed := range plan.ChangedPaths(step.Act, v) {
			name := plan.HostOfAct(step.Act)
			d.paths = append(d.paths, location{name, changed}, location{name, v.RealPath(name, changed)})
		}
	}
}

// judgeEffects requires that the effects of the plan name each file that was written or removed.
func (s *life) judgeEffects(o *outcome, before map[location]fake.Node) {
	now := s.files()
	for at, was := range before {
		is, exists := now[at]
		isDeclared := slices.ContainsFunc(o.dryRun.paths, func(p location) bool {
			return p.host == at.host && view.IsWithin(at.path, p.path)
		})
		isChanged := !exists || !bytes.Equal(was.Content, is.Content)
		if isChanged && !isDeclared && !view.IsWithin(at.path, "/run") { // programs keep their own state there
			s.violates(staysWithinEffects, "%s has changed %v", o.Target, at)
		}
	}
}

func (s *life) watchPrediction(o *outcome) (check func()) {
	files := s.files()
	return func() {
		d := o.dryRun
		if d == nil {
			return
		}
		if d.isWhole && d.err == nil {
			s.judgeEffects(o, files)
		}
		if d.err == nil && errors.Is(o.err, engine.ErrPlanChanged) {
			s.violates(followsPlan, "%s: %v", o.Target, o.err)
		}
		wasRefused := errors.Is(d.err, plan.ErrRefused)
		switch {
		case wasRefused && o.err == nil:
			s.violates(followsPlan, "the dry run of %s said %v", o.Target, d.err)
		case d.err == nil && errors.Is(o.err, plan.ErrRefused) && !o.Calls(advice.TargetSnapshot):
			s.violates(followsPlan, "the dry run of %s passed, and the run said %v", o.Target, o.err)
		}
		for _, r := range o.op.Records {
			isPlanned := func(step plan.Step) bool { return step.ID == r.StepID && step.Host == r.Host }
			followsLeader := r.StepID == plan.StepTransferLeader || r.StepID == plan.StepSnapshot
			if r.State == journal.Recorded && d.isWhole && !followsLeader && !slices.ContainsFunc(d.steps, isPlanned) {
				s.violates(followsPlan, "%s has also done this: %s", o.Target, r.Act)
			}
		}
	}
}
