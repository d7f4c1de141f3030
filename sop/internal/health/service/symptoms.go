package service

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
)

// A Symptom is something that was seen, and what follows from it.
type Symptom struct {
	Seen   string
	Cause  string      // a sentence; empty if what was seen proves no cause
	Manual string      // what a person can do about it; may be empty
	Hint   advice.Text // goes on from Manual, with commands
	// IsLogged is set if the cause is an error in one of the Quotes.
	IsLogged bool
}

// Symptoms returns what the host shows apart from the logs, the surest cause first.
func (s Service) Symptoms() (all []Symptom) {
	if s.IsSuspended() {
		all = append(all, Symptom{
			Seen:   fmt.Sprintf("process %d of %s is stopped (state T)", s.Question.PID, s),
			Cause:  "A signal such as SIGSTOP has suspended the process.",
			Manual: "Find out who has suspended it.",
			Hint:   advice.Say("To resume it: %s", advice.RunOnHost(s.Host, fmt.Sprint("kill -CONT ", s.Question.PID))),
		})
	}
	if why := s.WhyNotStarted(); why != "" {
		all = append(all, Symptom{
			Seen:   fmt.Sprintf("systemd has not started %s (journalctl -u %s): %s", s, s.Question.Unit, why),
			Cause:  "A unit that it requires has failed, or a condition of its own unit does not hold.",
			Manual: "Correct that unit or condition.",
			Hint: advice.Say("To find it: %s",
				advice.RunOnHost(s.Host, shell.Sprintf("systemctl --failed; systemctl cat %s", s.Question.Unit))),
		})
	}
	if !s.WasRead() || (!s.Runs() && !s.HasExited()) {
		return all
	}
	for i, l := range s.state.Limits {
		isOfSameDisk := func(other host.Limit) bool { return other.Resource == l.Resource && other.Max == l.Max }
		if symptom := s.limitSymptom(l); symptom.Seen != "" && !slices.ContainsFunc(s.state.Limits[:i], isOfSameDisk) {
			all = append(all, symptom)
		}
	}
	switch {
	case s.HasExited():
		all = append(all, s.ending())
	case s.IsInCrashLoop():
		seen := fmt.Sprintf("systemd has restarted %s %s, the last time just now",
			s, textfmt.Pluralize(s.state.Restarts, "time"))
		if s.lastExit().Signaled { // its log does not say why
			all = append(all, Symptom{Seen: seen}, s.ending())
		} else {
			all = append(all, s.explainedByLog(seen))
		}
	}
	return all
}

// MayLackOpenFiles reports whether the connections to the Port have to be counted, given the answer to the
// Question.
func (s Service) MayLackOpenFiles(state host.ServiceState) bool {
	return s.Port != 0 && slices.ContainsFunc(state.Limits, func(l host.Limit) bool {
		return l.Resource == host.OpenFiles && (isReached(l) || l.Used >= l.Max-s.ReservedFiles)
	})
}

// isReached allows for what a service has just released.
func isReached(l host.Limit) bool {
	const leastSpace, leastCount = 1 << 20, 3
	if l.Resource == host.DiskSpace {
		return l.Max-l.Used < leastSpace
	}
	return l.Max-l.Used < leastCount || (l.Resource != host.Inodes && l.Used >= l.Max-l.Max/50)
}

func (s Service) limitSymptom(l host.Limit) Symptom {
	connections := int64(len(s.facts.Callers[s.Port]))
	acceptsNoMore := l.Resource == host.OpenFiles && connections > 0 && connections >= l.Max-s.ReservedFiles
	// After a failed allocation, the kernel reclaims pages, so the use may be well below the limit.
	// The counter outlasts a change of the limit, and the advice is to double it.
	wasDenied := l.Resource == host.Memory && s.state.MemoryDenied && l.Used > l.Max/2
	if !isReached(l) && !acceptsNoMore && !wasDenied {
		return Symptom{}
	}
	switch l.Resource {
	case host.OpenFiles:
		return Symptom{
			Seen:   fmt.Sprintf("%s has %d open files, and its limit is %d%s", s, l.Used, l.Max, s.describeConnections()),
			Cause:  "The process has as many files or connections open as its limit of open files allows, so it accepts no more.",
			Manual: "Stop the client that leaks connections, if there is one, or raise LimitNOFILE in the unit.",
		}
	case host.Tasks:
		return Symptom{
			Seen:   fmt.Sprintf("%s has %d tasks, and its limit is %d", s, l.Used, l.Max),
			Cause:  "The unit has reached its limit of tasks, so it can start no thread and no process.",
			Manual: "Raise TasksMax in the unit.",
		}
	case host.DiskSpace:
		return Symptom{
			Seen:   fmt.Sprintf("the disk of %s on %s has %s free", l.Path, s.Host, textfmt.Bytes(l.Max-l.Used)),
			Cause:  "A disk that the service writes to is full.",
			Manual: "Free space on that disk, without deleting any file of a database.",
		}
	case host.Inodes:
		return Symptom{
			Seen:   fmt.Sprintf("the disk of %s on %s has %d free inodes of %d", l.Path, s.Host, l.Max-l.Used, l.Max),
			Cause:  "A disk that the service writes to has no inodes left, so no file can be created.",
			Manual: "Delete needless files on that disk, but no file of a database.",
		}
	}
	return s.memorySymptom(l)
}

func (s Service) memorySymptom(l host.Limit) Symptom {
	seen := fmt.Sprintf("%s uses %s of memory, and its MemoryMax is %s", s, textfmt.Bytes(l.Used), textfmt.Bytes(l.Max))
	if !s.state.MemoryDenied { // the page cache counts too, so a healthy service can be at this limit
		return Symptom{Seen: seen}
	}
	double := shell.Join("systemctl", "set-property", s.Question.Unit, fmt.Sprint("MemoryMax=", 2*l.Max))
	return Symptom{
		Seen:   seen,
		Cause:  "The unit has run out of memory. The kernel has not killed the process, so it hangs.",
		Manual: "Raise MemoryMax in the unit.",
		Hint:   advice.Say("To double it without a restart: %s", advice.RunOnHost(s.Host, double)),
	}
}

// describeConnections counts the connections of clients, and names the address that has the most.
func (s Service) describeConnections() string {
	callers, count := s.facts.Callers[s.Port], map[string]int{}
	if len(callers) == 0 {
		return ""
	}
	for _, caller := range callers {
		address, _, _ := net.SplitHostPort(caller)
		count[address]++
	}
	busiest := slices.MaxFunc(slices.Sorted(maps.Keys(count)), func(a, b string) int { return count[a] - count[b] })
	return fmt.Sprintf(", of which it reserves %d; %d of its %s come from %s",
		s.ReservedFiles, count[busiest], textfmt.Pluralize(len(callers), "client connection"), busiest)
}

var signalNames = map[int]string{6: " (SIGABRT)", 7: " (SIGBUS)", 9: " (SIGKILL)", 11: " (SIGSEGV)", 15: " (SIGTERM)"}

// CauseUnitNotApplied is the cause of an exit status that systemd sets before the program runs.
const CauseUnitNotApplied = "systemd cannot run the program as its unit says."

// ending says how the last run of a unit ended.
func (s Service) ending() Symptom {
	exit := s.lastExit()
	status, result := exit.Status, s.systemdResult(exit)
	failure, isOfSystemd := servicelog.StartFailureOf(status)
	switch {
	case s.state.FailedCommand != "":
		return Symptom{
			Seen:   fmt.Sprintf("%s of %s has failed%s", s.mask(s.state.FailedCommand), s, result),
			Cause:  "A command that belongs to the start of the unit fails.",
			Manual: "Make that command succeed, or correct it in the unit.",
		}
	case s.RanOutOfMemory():
		return Symptom{
			Seen:   strings.TrimSuffix(fmt.Sprintf("the OOM killer has killed %s%s: %s", s, result, s.kernelLine()), ": "),
			Cause:  "The unit or its host has run out of memory.",
			Manual: "Raise MemoryMax in the unit, or free memory on the host.",
		}
	case exit.Result == "timeout":
		return Symptom{
			Seen:  fmt.Sprintf("systemd has ended %s%s", s, result),
			Cause: "The service has not started or stopped within the timeout of its unit.",
		}
	case exit.Signaled:
		return Symptom{
			Seen:  fmt.Sprintf("%s was killed by signal %d%s%s", s, status, signalNames[status], result),
			Cause: "A signal has killed the process.",
		}
	case isOfSystemd:
		return Symptom{
			Seen:   fmt.Sprintf("%s has exited with status %d/%s%s", s, status, failure.Step, result),
			Cause:  CauseUnitNotApplied,
			Manual: "Check " + failure.Directive + " in the unit and its drop-ins.",
		}
	case status == 0:
		return s.explainedByLog(fmt.Sprintf("%s does not run%s", s, result))
	}
	return s.explainedByLog(fmt.Sprintf("%s has exited with status %d%s", s, status, result))
}

// explainedByLog has a cause only if a log shows an error.
func (s Service) explainedByLog(seen string) Symptom {
	quotes := s.Quotes()
	if len(quotes) > 0 && quotes[0].Level >= servicelog.Error {
		cause := s.Program + " exits with the error that it has logged."
		return Symptom{Seen: seen, Cause: cause, Manual: s.RemoveCause(), IsLogged: true}
	}
	if s.HasExited() && s.HasLogs() && len(quotes) == 0 {
		seen += ", and has logged no error"
	}
	return Symptom{Seen: seen}
}

// RemoveCause is the advice for an error that the service has logged.
func (s Service) RemoveCause() string { return "Remove the cause of the error of " + s.Program + "." }

// systemdResult returns systemd's verdict in parentheses, with a limit of memory that may explain a kill.
func (s Service) systemdResult(exit servicelog.Exit) string {
	if exit.Result == "success" { // that of a restart which has begun since
		return ""
	}
	text := " (systemd's result: " + cmp.Or(exit.Result, "unknown")
	// Newer versions of systemd keep the result of the last attempt.
	gaveUp := strings.Contains(servicelog.LastRun(s.logText(host.JournalLog)), "Start request repeated too quickly")
	if gaveUp && exit.Result != "start-limit-hit" {
		text += ", then start-limit-hit"
	}
	for _, l := range s.state.Limits {
		if l.Resource == host.Memory && (exit.Status == sigkill || exit.Result == "oom-kill") {
			text += "; its memory is limited to " + textfmt.Bytes(l.Max) + " by MemoryMax"
		}
	}
	return text + ")"
}

func (s Service) logText(source string) string {
	for _, log := range s.state.Logs {
		if log.Source == source {
			return log.Text
		}
	}
	return ""
}
