package cli

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A customBuilder makes the procedures of a custom target.
type customBuilder sop.Target

func (t customBuilder) build(call target.Call) (plan.Procedure, error) {
	title := call.Title
	if len(call.Args) != len(t.Args) { // no parser has checked a call in a journal
		return nil, exitf(output.ExitUsage, "%s: it needs the arguments %v", title, t.Args)
	}
	defer locatePanic(title, "Build")
	call.Args = slices.Clone(call.Args)
	p, err := t.Build(call)
	switch {
	case errors.As(err, new(*plan.Refusal)):
		return nil, err
	case err != nil:
		return nil, exitf(output.ExitUsage, "%s: %w", title, err)
	case p == nil:
		return nil, fmt.Errorf("%s: Build returned neither a procedure nor an error", title)
	}
	return customProcedure{title, p, t.Files, t.Safeguards}, nil
}

// A customProcedure wraps a user's procedure. It has the command line as its name, by which the next run
// finds its journal, and it reports mistakes in the user's code.
type customProcedure struct {
	title    string
	inner    plan.Procedure
	files    []string
	declared []sop.TargetSafeguard
}

func (p customProcedure) String() string         { return p.title }
func (p customProcedure) Unwrap() plan.Procedure { return p.inner }

// Traits implements plan.HasTraits.
func (p customProcedure) Traits() plan.ProcedureTraits {
	t := plan.TraitsOf(p.inner)
	t.Files = p.files
	return t
}

func (p customProcedure) Plan(v view.View) (plan.Plan, error) {
	defer locatePanic(p.title, "Plan")
	pl, err := p.inner.Plan(v)
	if err != nil {
		return plan.Plan{}, err
	}
	pl.Needs = p.safeguards(pl.Needs)
	pl.Reached = p.safeguards(pl.Reached)
	pl.Stages = slices.Clone(pl.Stages)
	for i, stage := range pl.Stages {
		pl.Stages[i].Steps = nil
		for _, s := range stage.Steps {
			if s.ID == "" || s.Until == nil {
				return plan.Plan{}, fmt.Errorf("%s has an invalid plan: step %q needs both an ID and a condition Until",
					p.title, s.Title)
			}
			if s.Act != nil && plan.KindOf(s.Act) == "" {
				return plan.Plan{}, fmt.Errorf("%s has an invalid plan: etcdrill cannot run the action %T of step %q; "+
					"use a value of a type in package sop, such as sop.On", p.title, s.Act, s.Title)
			}
			s.Until = p.condition("Until of step "+string(s.ID), s.Until)
			s.Needs = p.safeguards(s.Needs)
			if call, ok := s.Act.(plan.CallEtcd); ok && call.Func != nil {
				s.Act = p.function("Func of step "+string(s.ID), call)
			}
			pl.Stages[i].Steps = append(pl.Stages[i].Steps, s)
		}
	}
	return pl, nil
}

func (p customProcedure) safeguards(all []plan.Safeguard) []plan.Safeguard {
	all = slices.Clone(all)
	for i, s := range all {
		all[i].Holds = p.condition("safeguard "+s.Name, s.Holds)
		for _, d := range p.declared {
			if d.Name == s.Name && s.Risk == "" {
				all[i].Risk = d.Risk
			}
		}
	}
	return all
}

func (p customProcedure) condition(place string, holds plan.Condition) plan.Condition {
	return func(v view.View) error {
		defer locatePanic(p.title, place)
		return holds(v)
	}
}

func (p customProcedure) function(place string, call plan.CallEtcd) plan.CallEtcd {
	inner := call.Func
	call.Func = func(ctx context.Context, c *clientv3.Client) error {
		defer locatePanic(p.title, place)
		return inner(ctx, c)
	}
	return call
}

// A customPanic is the report of a panic in a user's code.
type customPanic string

// locatePanic, if deferred, adds the place and the stack to a panic. The engine passes on only the value of a
// panic in a parallel step. The panic continues, because a condition that returns an error would be retried,
// waived, or taken as the reason to act.
func locatePanic(title, place string) {
	if value := recover(); value != nil {
		panic(customPanic(fmt.Sprintf("%s panicked in %s: %v\n%s", title, place, value, debug.Stack())))
	}
}
