package execute

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// startWorkload starts the user's own client on the admin host, if the scenario has one.
func (p *scenarioRunner) startWorkload(ctx context.Context, ex *Executor) error {
	if p.sc.Workload == "" {
		return nil
	}
	running, stop := context.WithCancel(ctx)
	var o rig.Outcome
	var err error
	started, ended := make(chan struct{}), make(chan struct{})
	early := false
	go func() {
		defer close(ended)
		spec := rig.ShellSpec{Line: ex.Rig.Backend.Here(p.sc.Workload), Dir: p.sc.Dir}
		o, err = ex.AttendShell(running, ex.Dir.Path("operators", judge.WorkloadCheck), spec, func(*rig.ShellProcess) { close(started) })
		early = running.Err() == nil
	}()
	select {
	case <-started:
	case <-ended:
		if err != nil {
			stop()
			return err
		}
	}
	ex.stopWorkload = func() {
		stop()
		<-ended
		stopped := !early && slices.Contains([]int{128 + int(syscall.SIGTERM), 128 + int(syscall.SIGKILL)}, o.Status)
		if err == nil && o.Status != 0 && !stopped {
			err = fmt.Errorf("%s exited with status %d: %s", wording.FirstLine(p.sc.Workload), o.Status, cmp.Or(rig.LastLines(o.Stdout+o.Stderr), "no output"))
		}
		const most = 16 << 10
		end := func(text string) string { return strings.ToValidUTF8(text[max(0, len(text)-most):], "") }
		ex.Summary.WorkloadOutput = end(o.Stdout) + end(o.Stderr)
		ex.Record(ctx, judge.WorkloadCheck, err)
	}
	return nil
}

// CheckWorkload stops the user's client, if it was started, and records how it ended.
func (ex *Executor) CheckWorkload() {
	if stop := ex.stopWorkload; stop != nil {
		ex.stopWorkload = nil
		stop()
	}
}
