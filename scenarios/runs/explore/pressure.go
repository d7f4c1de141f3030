package explore

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
)

// paceOf returns the pace for a number of parallel trials. With 0, the pressure on the CPUs decides.
func paceOf(atOnce int) search.Pace {
	if atOnce > 0 {
		return search.Pace{Ahead: atOnce, Always: atOnce, Most: atOnce}
	}
	cpus := runtime.GOMAXPROCS(0)
	return search.Pace{Ahead: cpus + 1, Always: cpus, Most: 4 * cpus, HasRoom: hasRoom}
}

// hasRoom observes the machine for a second. It has room if the CPUs were idle for a fifth of that,
// and the lab was hardly stalled. A container at its CPU limit is stalled beside idle CPUs.
func hasRoom(ctx context.Context) bool {
	meter := starvation.Start()
	defer meter.Stop()
	began, before := time.Now(), readCPUTimes()
	_ = rig.Pause(ctx, time.Second) // the caller notices an interruption
	return readCPUTimes().idleShareSince(before) >= 0.2 && meter.Since(began) < 100*time.Millisecond
}

// cpuTimes are the times of all CPUs since the boot, in ticks.
type cpuTimes struct{ idle, total float64 }

// readCPUTimes returns zero if the kernel does not say. The machine then counts as busy.
func readCPUTimes() cpuTimes {
	stat, _ := os.ReadFile("/proc/stat")
	return parseCPUTimes(string(stat))
}

func parseCPUTimes(stat string) cpuTimes {
	var user, nice, system, idle, ioWait, irq, softIRQ, stolen float64
	if _, err := fmt.Sscanf(stat, "cpu %f %f %f %f %f %f %f %f", &user, &nice, &system, &idle, &ioWait, &irq, &softIRQ, &stolen); err != nil {
		return cpuTimes{}
	}
	return cpuTimes{idle: idle + ioWait, total: user + nice + system + idle + ioWait + irq + softIRQ + stolen}
}

func (t cpuTimes) idleShareSince(before cpuTimes) float64 {
	return (t.idle - before.idle) / max(t.total-before.total, 1)
}
