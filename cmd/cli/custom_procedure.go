package cli

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/targetinfo"
	"github.com/etcdrill/etcdrill/sop"
)

// A customBuilder makes the procedures of a custom target.
type customBuilder sop.Target

func (t customBuilder) build(call targetinfo.Call) (fmt.Stringer, error) {
	title := call.Title
	if len(call.Args) != len(t.Args) { // no parser has checked a Plan.GiveUp
		return nil, exitf(sop.ExitUsage, "%s: it needs the arguments %v", title, t.Args)
	}
	defer locatePanic(title, "Build")
	p, err := t.Build(sop.TargetCall{Args: slices.Clone(call.Args), Options: call.Options, Began: call.Began})
	switch {
	case errors.As(err, new(*sop.Refusal)):
		return nil, err
	case err != nil:
		return nil, exitf(sop.ExitUsage, "%s: %w", title, err)
	case p == nil:
		return nil, fmt.Errorf("%s: Build returned neither a procedure nor an error", title)
	}
	return customProcedure{title, p, t.Files, t.Safeguards}, nil
}

// A customProcedure wraps a user's procedure. It has the command line as its name, by which the next run
// finds its journal, and it reports mistakes in the user's code.
type customProcedure struct {
	title    string
	inner    sop.Procedure
	files    []string
	declared []sop.TargetSafeguard
}

func (p customProcedure) String() string        { return p.title }
func (p customProcedure) Unwrap() sop.Procedure { return p.inner }

// FilesToRead is called by the engine.
func (p customProcedure) FilesToRead() []string { return p.files }

func (p customProcedure) Plan(v sop.View) (sop.Plan, error) {
	defer locatePanic(p.title, "Plan")
	plan, err := p.inner.Plan(v)
	if err != nil {
		return sop.Plan{}, err
	}
	plan.Needs = p.safeguards(plan.Needs)
	plan.Reached = p.safeguards(plan.Reached)
	plan.Stages = slices.Clone(plan.Stages)
	for i, stage := range plan.Stages {
		plan.Stages[i].Steps = nil
		for _, s := range stage.Steps {
			if s.ID == "" || s.Until == nil {
				return sop.Plan{}, fmt.Errorf("%s has an invalid plan: step %q needs both an ID and a condition Until",
					p.title, s.Title)
			}
			if s.Act != nil && sop.KindOf(s.Act) == "" {
				return sop.Plan{}, fmt.Errorf("%s has an invalid plan: etcdrill cannot run the action %T of step %q; "+
					"use a value of a type in package sop, such as sop.On", p.title, s.Act, s.Title)
			}
			s.Until = p.condition("Until of step "+string(s.ID), s.Until)
			s.Needs = p.safeguards(s.Needs)
			if call, ok := s.Act.(sop.CallEtcd); ok && call.Func != nil {
				s.Act = p.function("Func of step "+string(s.ID), call)
			}
			plan.Stages[i].Steps = append(plan.Stages[i].Steps, s)
		}
	}
	return plan, nil
}

func (p customProcedure) safeguards(all []sop.Safeguard) []sop.Safeguard {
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

func (p customProcedure) condition(place string, holds sop.Condition) sop.Condition {
	return func(v sop.View) error {
		defer locatePanic(p.title, place)
		return holds(v)
	}
}

func (p customProcedure) function(place string, call sop.CallEtcd) sop.CallEtcd {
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
