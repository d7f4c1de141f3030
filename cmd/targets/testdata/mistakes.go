package ops

import (
	"cmp"
	"errors"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/runbook"
)

// This file adds targets to the module in docs/lab/team: drain, which leaves a member stopped, and
// some wrong ones.

// More are registered together with the page's targets.
var More = []sop.Target{{
	Name: "drain", Args: []string{"HOST"}, Summary: "hands over the leadership, and stops a member",
	Steps: []sop.StepID{"hand-over", sop.StepTransferLeader, sop.StepStop}, LeavesStopped: true,
	Build: func(c sop.TargetCall) (sop.Procedure, error) { return drain{c.Args[0]}, nil },
}}

type drain struct{ host string }

func (d drain) String() string { return "drain " + d.host }

func (d drain) Plan(v sop.View) (sop.Plan, error) {
	plan, err := sop.StopMember{Hosts: []string{d.host}}.Plan(v)
	if err != nil || plan.Empty() {
		return plan, err
	}
	for _, h := range v.Wanted.Hosts {
		if m, ok := v.At(h.Name); ok && v.Alive(m) && !m.Learner && h.Name != d.host {
			step := sop.Step{
				ID: "hand-over", Title: "make " + h.Name + " the leader", Patience: sop.Electing,
				Act: sop.MoveLeader{From: d.host, To: []string{h.Name}}, Until: d.anotherLeads,
			}
			plan.Stages = slices.Insert(plan.Stages, 0, sop.Stage{Title: "hand over", Steps: []sop.Step{step}})
			return plan, nil
		}
	}
	return sop.Plan{}, &sop.Refusal{Safeguard: "other-voter", Found: "no other voter is available"}
}

func (d drain) anotherLeads(v sop.View) error {
	if leader, ok := v.Leader(); !ok || v.HostOf(leader) == d.host {
		return errors.New("no other member is the leader")
	}
	return nil
}

type planFunc func(sop.View) (sop.Plan, error)

func (planFunc) String() string                      { return "not the command line" }
func (f planFunc) Plan(v sop.View) (sop.Plan, error) { return f(v) }

func init() {
	hasty := More[0]
	hasty.Name = "hastydrain"
	hasty.Steps = []sop.StepID{"hand-over"}
	hasty.Build = func(c sop.TargetCall) (sop.Procedure, error) {
		return planFunc(drain{c.Args[0]}.planOnlyForLeader), nil
	}
	upgrade = cmp.Or(os.Getenv("UPGRADE"), upgrade)
	More = append(More, hasty, sop.Target{
		Name: "crash", Summary: "panics", Steps: []sop.StepID{"wait"},
		Build: func(sop.TargetCall) (sop.Procedure, error) { return planFunc(planCrash), nil },
	})
	More = append(More, runbook.New("grow", "adds a host that only its code names", func(r *runbook.Runbook) {
		r.Run("addMember", "10.10.10.13")
	}))
	All = slices.Concat(More, All, []sop.Target{SetMotd})
}

func (d drain) planOnlyForLeader(v sop.View) (sop.Plan, error) {
	if d.anotherLeads(v) == nil {
		return sop.Plan{}, nil
	}
	return d.Plan(v)
}

// planCrash has a step that panics in the goroutine of its host, where the run holds the lock.
func planCrash(sop.View) (sop.Plan, error) {
	step := sop.Step{ID: "wait", Title: "wait", Host: "10.10.10.10", InParallel: true, Until: func(sop.View) error {
		if strings.Contains(string(debug.Stack()), "runLanes") {
			panic("a bug")
		}
		return errors.New("not yet")
	}}
	return sop.Plan{Stages: []sop.Stage{{Title: "wait", Steps: []sop.Step{step}}}}, nil
}
