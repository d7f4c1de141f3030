package execute

import (
	"cmp"
	"context"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/monitor"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A scriptMonitor follows the cluster and the output of a running script, and passes what
// happens to the injector.
type scriptMonitor struct {
	executor *Executor
	injector *Injector // nil injects nothing
	cluster  *monitor.Watcher
	recorder *monitor.Recorder // nil if the script began without members
	recorded int               // the recorder's events before the last poll of the cluster
	out      string            // the script's output, without .out and .err

	calls   *rig.CallReader
	made    []quorum.Call
	unread  time.Time // no call that is still to be read began earlier
	output  *outputReader
	asked   time.Time // when the cluster was last polled; zero makes it due
	moments int
	events  []timedEvent
	tasks   []task
	err     error
}

type timedEvent struct {
	monitor.Event
	at time.Time
}

// awaited reports whether a fault still waits for its event or its line of output.
func (m *scriptMonitor) awaited() bool { return len(m.awaitedSteps()) > 0 }

func (m *scriptMonitor) awaitedSteps() (steps []string) {
	if m.injector == nil {
		return nil
	}
	m.injector.mu.Lock()
	defer m.injector.mu.Unlock()
	for _, p := range m.injector.strikes {
		if !p.injected {
			steps = append(steps, p.At.Step)
		}
	}
	slices.Sort(steps)
	return slices.DeleteFunc(slices.Compact(steps), func(step string) bool { return step == "" })
}

// attend polls until the script has ended, and once more for its last changes.
func (m *scriptMonitor) attend(ctx context.Context, script *rig.ShellProcess) {
	held := m.executor.Rig.Hold(script, m.out, m.executor.Fill)
	if m.calls, m.err = rig.OpenCalls(script.Tools); m.err != nil {
		_ = script.Signal(syscall.SIGKILL) // its first call would block
		return
	}
	defer m.calls.Close()
	// open fails if there is no gate, or no longer one.
	open := func(name string) io.Closer {
		f, _ := os.OpenFile(filepath.Join(script.Tools, name), os.O_RDONLY|syscall.O_NONBLOCK, 0)
		return f
	}
	tick := time.NewTicker(25 * time.Millisecond)
	defer tick.Stop()
	for gated, ended := true, false; !ended; {
		if gated && !m.awaited() {
			gated = false
			defer open(rig.GateArrive).Close()
			defer open(rig.GateProceed).Close()
			tick.Reset(100 * time.Millisecond)
		}
		select {
		case <-script.Done():
			ended, m.asked = true, time.Time{}
		case <-tick.C:
		}
		_ = open(rig.GateArrive).Close()
		m.poll(ctx, held, gated)
		_ = open(rig.GateProceed).Close()
	}
}

func (m *scriptMonitor) poll(ctx context.Context, held *rig.Held, gated bool) {
	from := m.unread
	m.unread = time.Now()
	calls := m.calls.Lines() // before the events, so that those of earlier calls are known
	by := time.Now()
	var events []monitor.Event
	if len(calls) > 0 || m.clusterIsDue() {
		m.asked, m.recorded = time.Now(), m.recorder.Events()
		events = m.cluster.Poll(ctx)
	}
	if voters := m.cluster.Voters(); len(events) > 0 && len(voters) > 0 {
		m.executor.setVoters(voters)
	}
	for _, e := range events {
		// An event of a learner follows the same event of a member, and replaces it in the report.
		if n := len(m.events); n > 0 && (e.Name == moment.LearnerAdded || e.Name == moment.LearnerStarted) {
			m.events = m.events[:n-1]
		}
		m.events = append(m.events, timedEvent{e, time.Now()})
	}
	for _, e := range events {
		if k := m.injector; k != nil && k.subject == "" && e.Name != moment.LeaderChanged {
			k.mu.Lock()
			k.SetSubject(e.Host)
			k.mu.Unlock()
		}
		m.pass(ctx, held, e.Name, e.Host)
	}
	for _, line := range m.newLines() {
		for _, step := range m.awaitedSteps() {
			if pattern, ok := moment.OutputPattern(step); ok {
				if found, _ := regexp.MatchString(pattern, line); found { // checkMoment has compiled it
					m.pass(ctx, held, step, "")
				}
			}
		}
	}
	first := len(m.made)
	for _, line := range calls {
		if notice, isTask := rig.ParseTaskNotice(line); isTask {
			m.noteTask(ctx, held, notice, by)
		} else {
			m.noteCall(ctx, held, quorum.Call{Line: line, From: from, By: by})
		}
	}
	if gated { // these calls and all later ones begin after the faults that were just injected
		m.unread = time.Now()
		for i := first; i < len(m.made); i++ {
			m.made[i].From, m.made[i].By = m.unread, m.unread
		}
	}
}

// noteCall records a call, and injects the faults that start at it.
func (m *scriptMonitor) noteCall(ctx context.Context, held *rig.Held, call quorum.Call) {
	m.executor.Rig.NoteCall(call.Line)
	step, host := moment.CallStep(call.Line, m.executor.Rig.Backend.Hosts())
	_, isMoment := moment.CallSteps()[step]
	switch running := m.runningTask(); {
	case !isMoment || m.injector == nil:
	case running != nil:
		m.passAs(ctx, held, step, moment.CallOfTask, host)
		call.Moment = running.moment
	default:
		m.pass(ctx, held, step, host)
		call.Moment = m.moments
	}
	names := m.executor.Rig.Layout.Addresses()
	_, name := moment.CallStep(call.Line, slices.Collect(maps.Keys(names)))
	call.Host = cmp.Or(host, names[name])
	m.made = append(m.made, call)
}

// clusterIsDue reports whether to poll the cluster although no call has come. Unless a fault waits
// for something other than a call, that only times the events in the report. A recorder notices
// most of them first.
func (m *scriptMonitor) clusterIsDue() bool {
	every := time.Second
	if m.recorder == nil {
		every = 250 * time.Millisecond
	}
	if time.Since(m.asked) >= every || m.recorder.Events() != m.recorded {
		return true
	}
	return slices.ContainsFunc(m.awaitedSteps(), func(step string) bool {
		_, isCall := moment.CallSteps()[step]
		return !isCall && !moment.IsTask(step)
	})
}

func (m *scriptMonitor) pass(ctx context.Context, held *rig.Held, step, host string) {
	m.passAs(ctx, held, step, step, host)
}

func (m *scriptMonitor) passAs(ctx context.Context, held *rig.Held, step, title, host string) {
	if m.injector != nil && ctx.Err() == nil {
		m.moments++
		m.injector.atMoment(ctx, held, moment.Moment{N: m.moments, Step: m.moments, StepID: plan.StepID(step), Title: title, Host: host, State: journal.Began})
	}
}

// newLines returns the whole lines that the script has written since the last call.
func (m *scriptMonitor) newLines() (lines []string) {
	if m.err != nil || !m.awaited() {
		return nil
	}
	var text string
	text, m.err = m.output.next(false)
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimRight(line, "\r\n"))
	}
	return lines
}

// steps are the cluster's events as the steps of a report. Each lasts until the next.
func (m *scriptMonitor) steps(end time.Time) (steps []stepWindow) {
	for i, e := range m.events {
		step := stepWindow{id: plan.StepID(e.Name), title: strings.ReplaceAll(e.Name, "-", " "), host: e.Host, state: journal.Done, Window: result.Window{From: result.Earlier(e.at, end), To: end}}
		if i+1 < len(m.events) {
			step.To = result.Earlier(m.events[i+1].at, end)
		}
		steps = append(steps, step)
	}
	return steps
}
