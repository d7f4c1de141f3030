package runbook

import (
	"context"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

const (
	functionTimeout = time.Minute
	waitTimeout     = 5 * time.Minute
)

// Run runs a built-in procedure, written as on the command line:
//
//	r.Run("snapshot", "before-"+r.Stamp()+".db")
//	r.Run("compact", "-keep=1000")
//
// It is planned when its turn comes, with all its safeguards. A dry run plans only the first, and those after
// a snapshot. Options for the whole run, such as -waive and -confirm, belong on the runbook's command line.
func (r *Runbook) Run(procedure string, args ...string) *Step {
	words := []string{procedure}
	for _, arg := range args {
		words = append(words, r.argInTwin(arg))
	}
	s := &Step{kind: builtInStep, id: plan.StepID(procedure), title: command.Quoted(words...)}
	s.details = s.title
	if r.stopped != nil {
		r.report("Run cannot be inside WhileStopped: built-in procedures need all members")
	}
	if r.sample == nil {
		var err error
		if s.call, err = readCall(words); err != nil {
			r.report("%v", err)
		}
	}
	return r.add(s)
}

// flagsOfTheRun are the options of a procedure that the front end applies to a whole run.
var flagsOfTheRun = []string{
	"plan", "sudo", "rehearse", "fault", "lab", "inventoryOnly", "snapshot", "tunnel", "askBecomePass", "json", "verbose",
	"waive", "reason", "confirm", "expect", "notAfter", "inventory",
}

func readCall(words []string) (command.Call, error) {
	request, err := command.Read(words, target.All())
	if err != nil {
		return command.Call{}, err
	}
	call := request.Calls[0]
	info := target.Named(call.Target)
	if custom, _ := target.CustomNamed(call.Target); custom.Runbook != nil {
		return call, fmt.Errorf("%s is a runbook: to share steps, pass r to a Go function that lists them", call.Target)
	}
	if !info.IsProcedure() {
		return call, fmt.Errorf("%s is not a procedure, so it cannot be a step", call.Target)
	}
	for _, name := range slices.Sorted(maps.Keys(call.Flags)) {
		if slices.Contains(flagsOfTheRun, name) {
			return call, fmt.Errorf("-%s applies to the whole run: give it on the runbook's command line", name)
		}
	}
	if info.Check != nil {
		err = info.Check(call)
	}
	return call, err
}

// Etcd calls a function with a client that is logged in as the run is. The function must return when ctx ends,
// and must not change the members. Prefer a ready-made step such as Put: a plan can say what that does.
func (r *Runbook) Etcd(id string, f func(ctx context.Context, c *clientv3.Client) error) *Step {
	if f == nil {
		r.report("the function of step %s is nil", id)
	}
	s := &Step{kind: etcdFunctionStep, title: id + " (a Go function with an etcd client)", timeout: functionTimeout}
	s.action = func(e *execution) plan.Act {
		return e.callEtcd(plan.ActCallEtcd, s.title, "# "+s.title, func(ctx context.Context, c *clientv3.Client) (err error) {
			defer recoverAsError(&err)
			return f(ctx, c)
		})
	}
	return r.addNamed(id, s)
}

func (e *execution) callEtcd(kind plan.ActKind, summary, manual string, f func(context.Context, *clientv3.Client) error) plan.Act {
	call := func(ctx context.Context, v view.View) error { return engine.WithClient(ctx, e.site, v, f) }
	return plan.Call{Kind: kind, Summary: summary, Manual: manual, Func: call, Declared: effectsOfCalls[kind]}
}

// effectsOfCalls has the effects of the ready-made calls to etcd. A user's own function is opaque.
var effectsOfCalls = map[plan.ActKind][]plan.Effect{
	plan.ActPutKey:          {plan.WritesKeys{}},
	plan.ActDeleteKeys:      {plan.WritesKeys{}},
	plan.ActAddUser:         {plan.ChangesLogin{}},
	plan.ActRemoveUser:      {plan.ChangesLogin{}},
	plan.ActChangePassword:  {plan.ChangesLogin{}},
	plan.ActAddRole:         {plan.ChangesLogin{}},
	plan.ActRemoveRole:      {plan.ChangesLogin{}},
	plan.ActGrantRole:       {plan.ChangesLogin{}},
	plan.ActGrantPermission: {plan.ChangesLogin{}},
}

// Local calls a function on the admin host, such as one that silences an alert. It must return when ctx ends.
// A rehearsal leaves it out, because it would reach production's services; see [Step.InRehearsals].
// Scenarios, tests and runs in a lab do call it.
func (r *Runbook) Local(id string, f func(ctx context.Context) error) *Step {
	if f == nil {
		r.report("the function of step %s is nil", id)
	}
	s := &Step{kind: localFunctionStep, title: id + " (a Go function on the admin host)", timeout: functionTimeout}
	s.action = func(e *execution) plan.Act {
		call := func(ctx context.Context, _ view.View) (err error) {
			if e.isRehearsal && !s.isInRehearsals {
				return nil
			}
			defer recoverAsError(&err)
			return f(ctx)
		}
		return plan.Call{Kind: plan.ActCallLocal, Summary: s.title, Manual: "# " + s.title, Func: call}
	}
	return r.addNamed(id, s)
}

// recoverAsError, if deferred, makes a panic in a user's function a failure like any other. The run then still
// starts a stopped member, and takes the steps of Finally.
func recoverAsError(err *error) {
	if value := recover(); value != nil {
		*err = fmt.Errorf("it has panicked at %s: %v\n%s", usersLine(), value, debug.Stack())
	}
}

// WaitFor waits until a check holds. The step's ID is the check's name. Use it instead of Require for
// something that earlier steps bring about. A rehearsal leaves out a wait for keys: their writer is not in the twin.
func (r *Runbook) WaitFor(c Check) *Step {
	c = r.adopt(c)
	return r.add(&Step{
		kind:    waitStep,
		id:      plan.StepID(c.Name),
		title:   "wait for " + c.Name,
		host:    c.observedHost(),
		details: c.Prefix + c.details,
		timeout: waitTimeout,
		holds: func(e *execution, v view.View) error {
			if e.isRehearsal && c.Prefix != "" {
				return nil
			}
			if name := c.observedHost(); name != "" && v.HostOrZero(name).Taken.Before(e.changedAt) {
				return fmt.Errorf("%s has not been inspected since the last step", name)
			}
			return e.evaluate(c, v)
		},
	})
}

// Finally lists steps for the end of every run that has begun a step: after success, a failure or Ctrl-C. After
// a kill, the run that continues or abandons the runbook takes them. Each is tried even if another fails,
// and must be safe to repeat. It does not matter where in the list Finally stands.
//
//	r.Local("silence", silenceAlerts).EveryRun()
//	r.Finally(func() { r.Local("unsilence", unsilenceAlerts) })
func (r *Runbook) Finally(steps func()) {
	if r.stopped != nil || r.isFinal {
		r.report("Finally cannot be inside WhileStopped or Finally")
		return
	}
	r.isFinal = true
	steps()
	r.isFinal = false
}
