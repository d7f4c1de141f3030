package execute

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// restartDelay is how long an instance stays down before the lab starts it again.
const restartDelay = time.Second

// An instance is one process of a user's client, and its successors after a restart.
type instance struct {
	name, address string
	patterns      []linePattern
	onExit        scenario.ExitPolicy
	key           *keyWriter
	hasConnected  bool // only awaitReady finds that out

	output *os.File // the pipe from the present process
	log    *os.File // all its output, in the run's directory
	runs   []result.InstanceRun
	limit  labLimit
	err    error // of the lab

	mu       sync.Mutex
	process  *rig.ShellProcess
	isPaused bool
	events   []rules.InstanceEvent
	lines    keptLines
}

// A linePattern finds one kind of event in the output.
type linePattern struct {
	*regexp.Regexp
	kind rules.InstanceEventKind
}

// compilePatterns takes options that have been checked. A line such as "not leading" may match both leader
// and follower, so the order matters.
func compilePatterns(o scenario.WorkloadOptions) (all []linePattern) {
	add := func(pattern string, kind rules.InstanceEventKind) {
		if pattern != "" {
			all = append(all, linePattern{regexp.MustCompile(pattern), kind})
		}
	}
	add(o.Ready, rules.BecameReady)
	add(o.Sees, rules.SawValue)
	add(o.Follower, rules.SteppedDown)
	add(o.Leader, rules.Led)
	return all
}

// start starts a process. Both of its streams go into one pipe, which keeps their order.
func (in *instance) start(ctx context.Context, ex *Executor, spec rig.ShellSpec) error {
	log, err := os.OpenFile(ex.Dir.Path("operators", in.name+".out"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	output, input, err := os.Pipe()
	if err != nil {
		return errors.Join(err, log.Close())
	}
	defer input.Close()
	spec.Stdout, spec.Stderr = input, input
	p, err := ex.Rig.StartShell(ctx, spec)
	if err != nil {
		return errors.Join(fmt.Errorf("%w: start the workload: %w", rig.ErrInfrastructure, err), output.Close(), log.Close())
	}
	in.output, in.log = output, log
	in.runs = append(in.runs, result.InstanceRun{Began: time.Now()})
	in.mu.Lock()
	defer in.mu.Unlock()
	in.process = p
	if in.isPaused {
		return p.Signal(syscall.SIGSTOP)
	}
	return nil
}

// supervise attends to the instance until ctx ends, or until it has exited for good.
func (in *instance) supervise(ctx context.Context, ex *Executor, spec rig.ShellSpec) {
	for {
		in.err = in.attend(ctx, ex)
		if in.err != nil || in.onExit != scenario.RestartOnExit || rig.Pause(ctx, restartDelay) != nil {
			return
		}
		if err := in.start(context.WithoutCancel(ctx), ex, spec); err != nil {
			in.err = err
			return
		}
	}
}

// attend reads the output of the present process, and records its exit.
func (in *instance) attend(ctx context.Context, ex *Executor) error {
	p, run := in.currentProcess(), &in.runs[len(in.runs)-1]
	var tail []string
	var attending sync.WaitGroup
	attending.Go(p.KillIfUnsupported)
	attending.Go(func() { tail = in.readOutput() })
	attending.Go(func() {
		<-p.Done()
		run.Ended, run.Stopped = time.Now(), ctx.Err() != nil
		_ = in.output.SetReadDeadline(time.Now().Add(time.Second)) // a child may keep the pipe open
	})
	status, err := p.WaitAndRelease(ctx)
	attending.Wait()
	run.Status = status
	run.Failed = in.isFailure(*run)
	if limit := ex.limitOf(p, rig.Outcome{Began: run.Began, Status: status, Stderr: strings.Join(tail, "\n")}, nil); limit.What != "" {
		in.limit = limit
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	exited := run.Ended
	if last := len(in.events) - 1; last >= 0 {
		exited = result.Later(exited, in.events[last].At) // its last lines may have been read later
	}
	in.events = append(in.events, rules.InstanceEvent{At: exited, Kind: rules.Exited})
	if run.Failed {
		in.events = append(in.events, rules.InstanceEvent{At: exited, Kind: rules.Crashed, Text: describeExit(status, tail)})
	}
	return errors.Join(err, in.output.Close(), in.log.Close())
}

func (in *instance) isFailure(run result.InstanceRun) bool {
	switch {
	case in.onExit == scenario.RestartOnExit:
		return false
	case in.onExit == scenario.FailOnExit:
		return !run.Stopped
	case run.Stopped:
		return !slices.Contains([]int{0, 128 + int(syscall.SIGTERM), 128 + int(syscall.SIGKILL)}, run.Status)
	}
	return run.Status != 0
}

// describeExit has the cause in its first line, and then the end of the output.
func describeExit(status int, tail []string) string {
	const shown = 6
	if len(tail) == 0 {
		return fmt.Sprintf("exited with status %d, without any output", status)
	}
	cause := tail[len(tail)-1]
	if i := slices.IndexFunc(tail, func(line string) bool { return strings.HasPrefix(line, "panic: ") }); i >= 0 {
		cause = tail[i] // the stack follows it
	}
	text := fmt.Sprintf("exited with status %d: %s", status, cause)
	if len(tail) > 1 {
		text += "\n" + strings.Join(tail[max(0, len(tail)-shown):], "\n")
	}
	return text
}

// readOutput notes each line when it arrives, and returns the last ones.
func (in *instance) readOutput() (tail []string) {
	const longestLine, kept = 1 << 20, 100
	reader := bufio.NewReaderSize(io.TeeReader(in.output, in.log), longestLine)
	for {
		text, err := reader.ReadSlice('\n')
		now := time.Now()
		line := strings.TrimRight(rig.WithoutTerminalCodes(string(text)), "\r\n")
		if strings.TrimSpace(line) != "" {
			in.noteLine(now, line)
			tail = append(tail[max(0, len(tail)-kept):], clipLine(line))
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return tail
		}
	}
}

func (in *instance) noteLine(at time.Time, line string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.lines.add(result.OutputLine{At: at.UTC(), Text: clipLine(line)})
	for _, p := range in.patterns {
		groups := p.FindStringSubmatch(line)
		if groups == nil {
			continue
		}
		e := rules.InstanceEvent{At: at, Kind: p.kind}
		if p.kind == rules.SawValue {
			var isWritten bool
			if e.Value, isWritten = in.key.numberIn(groups[1]); !isWritten {
				continue
			}
		}
		in.events = append(in.events, e)
		if p.kind == rules.SteppedDown {
			return
		}
	}
}

func (in *instance) currentProcess() *rig.ShellProcess {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.process
}

// signal pauses or resumes the instance. One that is down is paused when it starts again.
func (in *instance) signal(sig syscall.Signal) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.isPaused = sig == syscall.SIGSTOP
	select {
	case <-in.process.Done():
		return nil
	default:
	}
	if err := in.process.Signal(sig); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

func (in *instance) eventsSoFar() []rules.InstanceEvent {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Clip(in.events)
}

// crashesAfter returns the failures that follow the first n events, such as an answer to the lab's SIGTERM.
func (in *instance) crashesAfter(n int) []rules.InstanceEvent {
	return slices.DeleteFunc(slices.Clone(in.eventsSoFar()[n:]), func(e rules.InstanceEvent) bool { return e.Kind != rules.Crashed })
}

// lastLed is zero unless the instance's last word on its role was that it leads.
func (in *instance) lastLed() time.Time {
	for _, e := range slices.Backward(in.eventsSoFar()) {
		switch e.Kind {
		case rules.Led:
			return e.At
		case rules.SteppedDown, rules.Exited:
			return time.Time{}
		}
	}
	return time.Time{}
}

func (in *instance) hasSeen(value int64) bool {
	return slices.ContainsFunc(in.eventsSoFar(), func(e rules.InstanceEvent) bool { return e.Kind == rules.SawValue && e.Value >= value })
}

// lastLine is for the message about an instance that is not ready.
func (in *instance) lastLine() string {
	in.mu.Lock()
	defer in.mu.Unlock()
	var last string
	for _, line := range in.lines.all() {
		last = line.Text
	}
	return cmp.Or(last, "(none; if the program buffers its output, turn that off)")
}
