package result

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A locator finds the moment at which a violation happened.
type locator struct {
	sum     *Summary
	history *workload.History    // nil if no load ran
	known   map[string]time.Time // by check, if the check itself has found that moment
}

// Locate finishes a violation, after Conclude. It puts the earliest cause first, sets ViolatedAt, and
// adds to each reason the task of a playbook that was running.
func Locate(s *Summary, h *workload.History, known map[string]time.Time) {
	if s.Verdict != Violation {
		return
	}
	l := locator{s, h, known}
	l.putEarlierOutageFirst()
	l.putFailedScriptFirst()
	s.ViolatedAt = l.incident()
	tasks := tasksOf(s)
	for _, f := range l.violations() {
		if len(tasks) > 0 && f.Task == "" {
			located := f
			located.Task = taskText(tasks, l.momentOf(f))
			located.Reason = extendFirstLine(f.Reason, taskNote(located.Task))
			replaceFinding(s, f, located)
		}
	}
}

// violations returns the findings in the order of the reasons.
func (l locator) violations() (all []Finding) {
	for _, reason := range l.sum.Reasons {
		if f := findingOf(l.sum, reason); f.Verdict == Violation {
			all = append(all, f)
		}
	}
	return all
}

// putEarlierOutageFirst corrects the order of Conclude: an outage that was over before the first reason
// began is not its consequence.
func (l locator) putEarlierOutageFirst() {
	all := l.violations()
	i := slices.IndexFunc(all, func(f Finding) bool { return f.Checker == QuorumCheck })
	outage, found := firstViolatingOutage(l.sum)
	if i <= 0 || !found || !spanOf(outage.Began, outage.Seconds).To.Before(l.momentOf(all[0])) {
		return
	}
	l.putFirst(all[i])
}

// putFailedScriptFirst puts the error of a script first, unless something else has failed before it.
func (l locator) putFailedScriptFirst() {
	all := l.violations()
	i := slices.IndexFunc(all, func(f Finding) bool { return f.Checker == "" })
	p := slices.IndexFunc(l.sum.Procedures, func(p Procedure) bool { return p.Verdict == Violation })
	if i <= 0 || p < 0 || !IsScript(l.sum.Procedures[p]) {
		return
	}
	failed := l.momentOf(all[i])
	cameEarlier := func(f Finding) bool {
		if at := l.momentOf(f); !at.IsZero() {
			return at.Before(failed)
		}
		return f.Checker == LogsCheck || f.Checker == DiagnosisCheck // the script has left that damage
	}
	if !slices.ContainsFunc(all[:i], cameEarlier) {
		l.putFirst(all[i])
	}
}

func (l locator) putFirst(f Finding) {
	reason := reasonOf(f)
	others := slices.DeleteFunc(l.sum.Reasons, func(r string) bool { return r == reason })
	l.sum.Reasons = slices.Insert(others, 0, reason)
}

func firstViolatingOutage(s *Summary) (Outage, bool) {
	i := slices.IndexFunc(s.Outages, func(o Outage) bool { return o.Excuse == "" })
	if i < 0 {
		return Outage{}, false
	}
	return s.Outages[i], true
}

// incident returns the moment of the first reason that has one. It is zero if none has.
func (l locator) incident() time.Time {
	at := l.sum.ViolatedAt
	for _, f := range l.violations() {
		at = cmp.Or(at, l.momentOf(f))
	}
	return at.UTC()
}

// momentOf returns zero for a violation that only the final state shows.
func (l locator) momentOf(f Finding) time.Time {
	if at := l.known[f.Checker]; !at.IsZero() {
		return at
	}
	switch f.Checker {
	case QuorumCheck:
		outage, _ := firstViolatingOutage(l.sum)
		return outage.Began
	case RestartCheck:
		if i := slices.IndexFunc(l.sum.Restarts, func(s Step) bool { return s.State == string(journal.Failed) }); i >= 0 {
			return l.sum.Restarts[i].Began
		}
	case check.Available().Name, WriteGapCheck, RecoversCheck, WritesCheck, DiagnosisCheck:
		return l.startOfPause()
	case "":
		if i := slices.IndexFunc(l.sum.Procedures, func(p Procedure) bool { return p.Verdict == Violation }); i >= 0 {
			return spanOf(l.sum.Procedures[i].Began, l.sum.Procedures[i].Seconds).To
		}
	}
	return time.Time{}
}

// startOfPause returns the start of the longest write gap, unless an election explains its length.
func (l locator) startOfPause() time.Time {
	const election = 2 * time.Second
	if l.history == nil {
		return time.Time{}
	}
	gap := workload.WriteGap(l.history, 0, l.history.End())
	if gap.Longest < election && !CheckFailed(l.sum, WriteGapCheck) {
		return time.Time{}
	}
	return l.history.Base.Add(gap.At)
}

// IsTask reports whether a step of a script is a task or a handler of a playbook.
func IsTask(s Step) bool { return moment.IsTask(string(s.ID)) }

func tasksOf(s *Summary) (tasks []Step) {
	for _, p := range s.Procedures {
		tasks = append(tasks, slices.DeleteFunc(slices.Clone(p.Steps), func(s Step) bool { return !IsTask(s) })...)
	}
	return tasks
}

func taskNote(task string) string { return " (" + task + ")" }

// taskInOlderReason matches the task in a reason that a release without Finding.Task has stored.
var taskInOlderReason = regexp.MustCompile(
	`(during|before|after|found after) the (last )?(task|handler) "[^)]*|Ansible task ".*`)

// WithStoredTask returns a stored finding with its Task, which older releases wrote only into the Reason.
func WithStoredTask(f Finding) Finding {
	f.Task = cmp.Or(f.Task, taskInOlderReason.FindString(f.Reason))
	return f
}

// taskText says where among the tasks a moment lies. The moment is zero if it is not known.
func taskText(tasks []Step, at time.Time) string {
	if at.IsZero() {
		return "found after the last " + tasks[len(tasks)-1].Title
	}
	for _, t := range slices.Backward(tasks) {
		switch {
		case t.Began.After(at):
		case at.Sub(spanOf(t.Began, t.Seconds).To) > time.Millisecond: // times are rounded
			return "after the " + t.Title
		case strings.Contains(t.Host, ","):
			return "during the " + t.Title
		default:
			return fmt.Sprintf("during the %s on %s", t.Title, t.Host)
		}
	}
	return "before the " + tasks[0].Title
}
