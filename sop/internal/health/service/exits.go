package service

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/sop/host"
)

// YoungProcess is the age below which a process may be one of a crash loop, whatever its earlier runs took.
const YoungProcess = 15 * time.Second

// IsInCrashLoop reports whether systemd has restarted it after an exit, and it has not outlived that run yet.
func (s Service) IsInCrashLoop() bool {
	if s.state.Restarts == 0 || !s.Runs() {
		return false
	}
	const longestRun = time.Minute // after a longer one, an exit is a single event
	return s.facts.Clock.Sub(s.state.Began) < max(YoungProcess, 2*min(s.lastExit().Ran, longestRun/2))
}

// ExitsRepeatedly reports whether it is in a crash loop with at least two restarts. After a single restart, the new
// process may just not be ready yet.
func (s Service) ExitsRepeatedly() bool { return s.IsInCrashLoop() && s.state.Restarts > 1 }

// IsKilledRepeatedly reports whether it is in a crash loop, and a signal has ended each of its last two runs.
func (s Service) IsKilledRepeatedly() bool {
	exits := servicelog.Exits(s.logText(host.JournalLog))
	wasNotKilled := func(e servicelog.Exit) bool { return !e.Signaled || e.Result == "" }
	return s.IsInCrashLoop() && len(exits) >= 2 && !slices.ContainsFunc(exits[len(exits)-2:], wasNotKilled)
}

// lastExit returns how the last run ended. systemd forgets that when it begins the next run.
func (s Service) lastExit() servicelog.Exit {
	exits := servicelog.Exits(s.logText(host.JournalLog))
	hasBegunAgain := !s.HasExited() || s.state.Result == "success"
	if hasBegunAgain && len(exits) > 0 {
		return exits[len(exits)-1]
	}
	return servicelog.Exit{Result: s.state.Result, Status: s.unit.Exit, Signaled: s.state.Signaled}
}

// RanOutOfMemory reports whether the OOM killer has ended the last run.
func (s Service) RanOutOfMemory() bool {
	return s.lastExit().Result == "oom-kill" || s.kernelLine() != ""
}

// kernelLine returns what the kernel has logged about the OOM kill that ended the last run, or "".
func (s Service) kernelLine() string {
	exit, log := s.lastExit(), strings.TrimSpace(s.logText(host.KernelLog))
	switch {
	case exit.Status != sigkill:
		return ""
	case s.HasExited() && s.state.Signaled: // the host knew the process, and has sent only its line
		return log
	}
	for line := range strings.SplitSeq(log, "\n") {
		if strings.Contains(line, fmt.Sprintf("Killed process %d ", exit.PID)) {
			return line
		}
	}
	return ""
}

const sigkill = 9
