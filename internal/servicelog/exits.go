package servicelog

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	mainExit = regexp.MustCompile(`^Main process exited(?:, code=(\w+), status=|, (killed) by signal | with status )(\d+)`)
	// failedResult matches systemd's verdict on a run.
	failedResult = regexp.MustCompile(`^Failed with result '([\w-]+)'`)
	processID    = regexp.MustCompile(`^\S+ \S+ [^\s\[]+\[(\d+)\]:`)
)

// An Exit is how one run of a unit has ended. While systemd runs the unit again, only its journal shows that.
type Exit struct {
	Result   string // systemd's, such as signal or oom-kill; empty if the run has not failed
	Status   int
	Signaled bool // Status is the number of a signal
	PID      int  // of the last process that has logged in that run; 0 if unknown
	// Ran is how long the run took; zero if the journal has no times.
	Ran time.Duration
}

// Exits returns the ends of the runs in a unit's journal, the latest last.
func Exits(journal string) (all []Exit) {
	parts := runs(journal)
	for i, r := range parts {
		end := len(journal)
		if i+1 < len(parts) {
			end = parts[i+1].offset
		}
		if exit, hasExited := exitOf(journal[r.offset:end]); hasExited {
			all = append(all, exit)
		}
	}
	return all
}

func exitOf(run string) (exit Exit, hasExited bool) {
	var began time.Time
	for raw := range strings.Lines(run) {
		text, at := withoutJournalPrefix(strings.TrimRight(raw, "\r\n"))
		if began.IsZero() {
			began = at
		}
		message, isSystemd := systemdMessage(text)
		if pid := processID.FindStringSubmatch(raw); pid != nil && !isSystemd {
			exit.PID, _ = strconv.Atoi(pid[1])
		}
		if result := failedResult.FindStringSubmatch(message); isSystemd && result != nil {
			exit.Result = result[1]
		}
		if m := mainExit.FindStringSubmatch(message); isSystemd && m != nil {
			exit.Status, _ = strconv.Atoi(m[3])
			exit.Signaled = m[1] == "killed" || m[1] == "dumped" || m[2] != ""
			exit.Ran = at.Sub(began)
			hasExited = true
		}
	}
	return exit, hasExited
}
