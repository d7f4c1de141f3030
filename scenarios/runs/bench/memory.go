package bench

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// memoryRound measures the peak memory of the procedures that move a whole database, with a
// small and a large one. The number of members does not matter to that, so it starts with one.
func memoryRound(ctx context.Context, b *session) error {
	for _, size := range []int{100 << 20, benchData} {
		var memory *memoryMeter
		invocations := func(_ context.Context, ex *execute.Executor) ([]execute.Invocation, error) {
			memory = meterMemory(ex)
			return []execute.Invocation{
				{Command: "createCluster", Check: func(ctx context.Context, ex *execute.Executor, _ rig.Outcome) error { return fillWith(ctx, ex, size) }},
				{Command: "addMember " + rig.BuiltInHost(1)},
				{Command: "snapshot DIR/s.db"},
				{Command: "restore DIR/s.db -waive=living-quorum -reason=bench -confirm=CONSENT"},
			}, nil
		}
		inventory, spares := scenario.BuiltInInventory(scenario.Start{Hosts: 1, Spares: 1})
		sum, err := execute.Run(ctx, execute.RunSpec{Name: "benchmark", Seed: b.seed, Out: b.spec.Out, Report: io.Discard, Phases: phasesOf(invocations),
			Rig:   rig.Spec{Root: b.spec.Root, Executable: b.spec.Executable, Seed: b.seed, Inventory: inventory, Spares: spares},
			Ended: func(_ context.Context, ex *execute.Executor) { _ = os.Remove(ex.Dir.Path("s.db")) }, // it only takes space
		})
		if err := b.passed(sum, err); err != nil {
			return err
		}
		for _, p := range sum.Procedures[1:] {
			target, _, _ := strings.Cut(p.Command, " ")
			b.line(fmt.Sprintf("Memory/%s/%dMiB", target, size>>20),
				measurement{ops: 1, op: time.Duration(p.Seconds * float64(time.Second)), metrics: []metric{memory.peak(target)}})
		}
	}
	return nil
}

// A memoryMeter is a lab that notes the peak resident memory of etcdrill's processes, mapped
// files included. It polls /proc, because the peak in a child's rusage is at least its parent's.
type memoryMeter struct {
	backend.Lab
	polling sync.WaitGroup
	mu      sync.Mutex
	peaks   map[string]int // KiB, by target
}

// meterMemory measures the commands of an executor from now on. The executor cannot inject faults then.
func meterMemory(ex *execute.Executor) *memoryMeter {
	m := &memoryMeter{Lab: ex.Rig.Backend, peaks: map[string]int{}}
	ex.Rig.Backend = m
	return m
}

// Operate implements backend.Lab.
func (m *memoryMeter) Operate(ctx context.Context, argv, env []string, dir string, stdout, stderr *os.File) (backend.Process, error) {
	p, err := m.Lab.Operate(ctx, argv, env, dir, stdout, stderr)
	if known, ok := p.(interface{ PID() int }); ok && err == nil {
		m.polling.Go(func() { m.poll(argv[1], known.PID(), p.Done()) })
	}
	return p, err
}

func (m *memoryMeter) poll(target string, pid int, done <-chan struct{}) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-done:
			return
		case <-tick.C:
		}
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // the process may have exited
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		var kib int
		_, _ = fmt.Sscan(rest, &kib)
		m.mu.Lock()
		m.peaks[target] = max(m.peaks[target], kib)
		m.mu.Unlock()
	}
}

// peak returns the highest peak of a target's processes, once all have exited.
func (m *memoryMeter) peak(target string) metric {
	m.polling.Wait()
	return metric{"peak-MiB", float64(m.peaks[target]) / 1024}
}
