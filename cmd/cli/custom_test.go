package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

func validTarget(name string) sop.Target {
	return sop.Target{
		Name: name, Summary: "restarts", Args: []string{"HOST"}, Steps: []plan.StepID{plan.StepRestart},
		Build: func(c sop.TargetCall) (plan.Procedure, error) { return maintenance.Restart{Since: c.Began}, nil },
	}
}

func mustRegister(t *testing.T, targets ...sop.Target) {
	t.Cleanup(func() { target.Register(nil) })
	require.NoError(t, register(targets))
}

func TestInvalidCustomTargets(t *testing.T) {
	testenv.Slow(t)
	for want, edit := range map[string]func(*sop.Target){
		"taken by restart":   func(d *sop.Target) { d.Name = "Restart" },
		"taken by addMember": func(d *sop.Target) { d.Name = "add-member" },
		"taken by lab:up":    func(d *sop.Target) { d.Name = "labUp" },
		"taken by script":    func(d *sop.Target) { d.Name = "script" },
		"taken by etcdrill":  func(d *sop.Target) { d.Name = "etcdrill" },
		"taken by first":     func(d *sop.Target) { d.Name = "first" },
		"a name has":         func(d *sop.Target) { d.Name = "drain HOST" },
		"Summary":            func(d *sop.Target) { d.Summary = "" },
		"Build":              func(d *sop.Target) { d.Build = nil },
		"Steps":              func(d *sop.Target) { d.Steps = nil },
		`step ID "5s"`:       func(d *sop.Target) { d.Steps[0] = "5s" },
		`argument "host"`:    func(d *sop.Target) { d.Args[0] = "host" },
		"LeavesStopped":      func(d *sop.Target) { d.Args, d.LeavesStopped = nil, true },
	} {
		d := validTarget("drain")
		edit(&d)
		require.ErrorContains(t, register([]sop.Target{validTarget("first"), d}), want)
	}
	mustRegister(t, validTarget("drain"))
	require.ErrorContains(t, register([]sop.Target{validTarget("other")}), "twice")
}

func TestCustomCommandLines(t *testing.T) {
	mustRegister(t, validTarget("drain"), validTarget("backup"))
	for typed, want := range map[string]string{
		"Drain a -plan": "Drain a -plan", "-v -t 5m drain a": "-v -t 5m drain a", "-t=1s etcdrill status": "-t=1s status",
		"": "", "-t": "", "status": "", "deploy drain": "", "k8s:drain a": "", "-test.run drain": "",
	} {
		line, isOurs := customLine(strings.Fields(typed))
		require.Equal(t, want != "", isOurs, typed)
		if isOurs {
			require.Equal(t, want, strings.Join(line, " "))
		}
	}
	call := command.Call{Target: "drain", Args: []string{"a"}, Flags: map[string]string{"json": "true"}}
	for typed, isRefused := range map[string]bool{
		"build drain a -plan": true, "build drain a -pln": true, "alias a --dry-run": true,
		"-v build drain a": false, "maintain a -reboot": false, "maintain a -json": false,
	} {
		require.Equal(t, isRefused, checkOptionsPassed(command.Request{Calls: []command.Call{call}}, strings.Fields(typed)) != nil, typed)
	}
	require.ErrorContains(t, command.Check([]string{"backup"}, target.All()), "HOST is missing")
}

type planFunc func() plan.Plan

func (planFunc) String() string                      { return "mine" }
func (f planFunc) Plan(view.View) (plan.Plan, error) { return f(), nil }

func TestMistakesInCustomCode(t *testing.T) {
	build := func(f func(sop.TargetCall) (plan.Procedure, error)) error {
		_, err := customBuilder{Build: f}.build(target.Call{Title: "drain"})
		return err
	}
	for status, err := range map[int]error{
		output.ExitUsage: errors.New("no such rack"), output.ExitRefused: &plan.Refusal{}, output.ExitFailed: nil,
	} {
		require.Equal(t, status, ExitStatus(build(func(sop.TargetCall) (plan.Procedure, error) { return nil, err })))
	}

	bug := func(view.View) error { panic("a bug") }
	needs := []plan.Safeguard{{Name: "mine", Holds: bug}}
	planOf := func(s plan.Step) (plan.Plan, error) {
		return customProcedure{title: "drain", inner: planFunc(func() plan.Plan {
			return plan.Plan{Stages: []plan.Stage{{Steps: []plan.Step{s}}}}
		})}.Plan(view.View{})
	}
	for _, s := range []plan.Step{{ID: "wait"}, {Until: bug}} {
		_, err := planOf(s)
		require.ErrorContains(t, err, "needs both an ID and a condition")
	}
	_, err := planOf(plan.Step{ID: "call", Until: bug, Act: struct{ plan.Act }{}})
	require.ErrorContains(t, err, "cannot run the action")
	plan, err := planOf(plan.Step{ID: "wait", Until: bug, Needs: needs})
	require.NoError(t, err)
	for place, call := range map[string]func(){
		"Build":              func() { _ = build(nil) },
		"Plan":               func() { _, _ = customProcedure{title: "drain", inner: planFunc(nil)}.Plan(view.View{}) },
		"Until of step wait": func() { _ = plan.Steps()[0].Until(view.View{}) },
		"safeguard mine":     func() { _ = plan.Steps()[0].Needs[0].Holds(view.View{}) },
	} {
		func() {
			defer func() { require.Contains(t, recover(), "drain panicked in "+place+": ") }()
			call()
		}()
	}
}
