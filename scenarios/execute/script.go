package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/judge/monitor"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// defaultScriptTimeout ends a script that hangs.
const defaultScriptTimeout = 10 * time.Minute

// scriptSettings are what an executor needs to run the script of a scenario.
type scriptSettings struct {
	dir      string
	timeout  time.Duration // 0 is defaultScriptTimeout
	mayStop  bool          // the timeout is one more way to stop
	injector *Injector
	hint     string // a possible cause of a violation; see addressHint
	// isFallback is set if the user did not choose the lab, and so cannot be expected to know its addresses.
	isFallback bool
}

// runScript runs an invocation's script, injects its faults, and judges how it ended. The voters
// that the cluster lists become the expected members.
func (ex *Executor) runScript(ctx context.Context, p *invocationResult) (rig.Outcome, error) {
	w, err := monitor.NewWatcher(ctx, ex.Rig)
	if err != nil {
		return rig.Outcome{}, err
	}
	defer w.Close()
	timeout := cmp.Or(ex.script.timeout, defaultScriptTimeout)
	began := time.Now()
	running, stop := context.WithCancel(ctx)
	defer stop()
	m := &scriptMonitor{executor: ex, cluster: w, recorder: ex.Quorum.Monitor(), out: ex.Dir.Path(p.out), unread: began}
	m.output = newOutputReader(m.out)
	if p.Main { // a second run has no faults
		m.injector = ex.script.injector
	}
	spec := rig.ShellSpec{Line: p.args[1], Dir: ex.script.dir, Gated: m.awaited(), Traced: true}
	ex.InventoryMayDiffer = true // a runbook need not edit the inventory
	o, err := ex.AttendShell(running, m.out, spec, func(script *rig.ShellProcess) {
		began = time.Now() // the time that the lab needs to start the script does not count
		limited, end := ex.Meter.WithTimeout(ctx, timeout)
		defer end()
		defer context.AfterFunc(limited, stop)()
		m.attend(ctx, script)
		<-script.Done()
	})
	ex.catchUp(ctx)
	ex.Quorum.Scripts = append(ex.Quorum.Scripts, quorum.Script{Began: o.Began, Calls: m.made})
	if err = errors.Join(err, m.err); err != nil {
		return o, err
	}
	p.events = append(m.steps(o.Ended), m.taskSteps(o.Ended)...)
	slices.SortStableFunc(p.events, func(a, b stepWindow) int { return a.From.Compare(b.From) })
	ex.script.hint = cmp.Or(ex.script.hint, addressHint(ex.Rig.Backend, spec.Line, spec.Dir, o.Stderr+o.Stdout))
	if ex.script.isFallback && ex.script.hint != "" {
		what := "the script's addresses: " + ex.script.hint
		ex.noteLimit(labLimit{Limit: rig.Limit{What: what, Optional: true}, lab: rig.ContainerLab, at: o.Began})
	}
	e := exit{Outcome: o, isInterrupted: ctx.Err() != nil, stoppedAtCheck: ex.stoppedAtCheck(m.made, o)}
	lackedCPU := timedOutStarving(o, ex.Meter.Stalls())
	if o.Ended.Sub(began) >= timeout && running.Err() != nil && !ex.script.mayStop {
		e.timeout = ex.Meter.Excuse(fmt.Errorf("the script did not finish within %v", timeout), began, timeout)
		lackedCPU = errors.Is(e.timeout, starvation.ErrStarved)
	}
	e.isStarved = lackedCPU && !ex.HasFailedStart(ctx)
	found := scriptVerdict(p.Invocation, e)
	found.Task = rig.FailedTask(o.Stdout)
	p.setFinding(found)
	return o, nil
}

// stoppedAtCheck reports whether a script may have failed only because it has noticed an injected fault.
func (ex *Executor) stoppedAtCheck(calls []quorum.Call, o rig.Outcome) bool {
	if ex.script.mayStop || ex.Disaster != nil || !(quorum.Script{Calls: calls}).EndsWithCheck() {
		return false
	}
	return slices.ContainsFunc(ex.injectedFaults(), func(f check.Fault) bool { return f.Injected.Before(o.Ended) })
}

var timeoutMessage = regexp.MustCompile(`(?i)deadline exceeded|timed out`)

// timedOutStarving reports whether a script ended with a timeout of its own, and the lab was stalled
// for most of the time before. That time is etcdctl's default timeout.
func timedOutStarving(o rig.Outcome, stalls check.Stalls) bool {
	const period = 5 * time.Second
	const statusOfTimeout = 124 // the program
	timedOut := o.Status == statusOfTimeout || timeoutMessage.MatchString(rig.LastLines(o.Stderr))
	return timedOut && stalls.Within(o.Ended.Add(-period), o.Ended) > period/2
}
