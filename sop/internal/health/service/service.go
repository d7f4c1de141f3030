package service

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A Service is one program on one host.
type Service struct {
	Program, Host string
	Question      host.Service // what to ask the host about it
	Port          int          // to which its clients connect; 0 if that does not matter
	// ReservedFiles is how many of its open files it does not use for the connections of clients.
	ReservedFiles int64
	// Configuration is the text of its settings. The secrets in it are masked in whatever is quoted.
	Configuration string
	// QuotesReplication is set if its trouble is with its primary. Otherwise errors about that are only consequences.
	QuotesReplication bool

	facts host.Facts
	unit  host.Unit
	state host.ServiceState
}

// redirection matches a file to which a shell in a unit sends the output.
var redirection = regexp.MustCompile(`>\s*(/[^\s"';&|]+)`)

// On describes a program with the facts of its host, which may already have the answer to its Question.
func On(name string, facts host.Facts, program string, q host.Service) Service {
	unit := facts.Units[q.Unit]
	for _, m := range redirection.FindAllStringSubmatch(strings.Join(unit.Args, " "), -1) {
		q.Logs = append(slices.Clip(q.Logs), m[1])
	}
	for _, file := range q.Logs {
		if !strings.HasPrefix(file, "/dev/") {
			q.Dirs = append(slices.Clip(q.Dirs), path.Dir(file))
		}
	}
	state, wasRead := facts.Services[q.Name]
	if journal := facts.Journals[q.Unit]; !wasRead && journal != "" {
		state.Logs = []host.Log{{Source: host.JournalLog, Text: journal}}
	}
	return Service{Program: program, Host: name, Question: q, facts: facts, unit: unit, state: state}
}

// String names the service in a message.
func (s Service) String() string { return s.Program + " on " + s.Host }

// WasRead reports whether the host has answered the Question.
func (s Service) WasRead() bool {
	_, found := s.facts.Services[s.Question.Name]
	return found
}

// HasLogs reports whether any log could be read.
func (s Service) HasLogs() bool { return len(s.state.Logs) > 0 }

// HasExited reports whether the unit has failed, or waits for its restart.
func (s Service) HasExited() bool { return s.unit.Active == "failed" || s.unit.Sub == "auto-restart" }

// Runs reports whether it has a process.
func (s Service) Runs() bool { return s.Question.PID != 0 }

// WhyNotStarted returns the message with which systemd has declined to start a service that does not run, or "".
func (s Service) WhyNotStarted() string {
	if s.Runs() {
		return ""
	}
	return servicelog.WhyNotStarted(s.logText(host.JournalLog))
}

// LaterLog returns the directory to which the logs in an answer to the Question refer, or "". PostgreSQL
// writes there once it has started its logging collector.
func (s Service) LaterLog(state host.ServiceState) string {
	for _, log := range state.Logs {
		switch dir := servicelog.LaterDirectory(log.Text); {
		case path.IsAbs(dir):
			return path.Clean(dir)
		case dir != "" && len(s.Question.Dirs) > 0:
			return path.Join(s.Question.Dirs[0], dir)
		}
	}
	return ""
}

// IsSuspended reports whether a signal keeps its process from running.
func (s Service) IsSuspended() bool {
	isIt := func(p host.Process) bool { return p.PID == s.Question.PID && p.Stopped }
	for _, processes := range s.facts.Processes {
		if slices.ContainsFunc(processes, isIt) {
			return true
		}
	}
	return false
}

// recent is how long an error of a process that runs may still be the reason for its state. Each of the
// programs repeats a failed attempt sooner.
const recent = time.Minute

// A Quote is the decisive line of one log.
type Quote struct {
	servicelog.Line
	Source string // a file, or the command that shows the log
}

// Quotes returns the decisive line of each log, the most severe first. They are of the current run, or of
// the last one that ended if the service exits. A service that was stopped on purpose has none.
func (s Service) Quotes() (all []Quote) {
	least := servicelog.Warning
	switch {
	case s.HasExited() && s.state.Signaled: // it has not chosen its last words
		least = servicelog.Fatal
	case s.HasExited():
		least = servicelog.Output
	case !s.Runs():
		return nil
	}
	for _, log := range s.state.Logs {
		q := s.quote(log, servicelog.Decisive)
		if q.Level == servicelog.Warning && s.HasExited() { // its last words say more
			q = s.quote(log, servicelog.Last)
		}
		isRepeated := slices.ContainsFunc(all, func(other Quote) bool { return other.Text == q.Text })
		// PostgreSQL's own log also has the errors of its users' statements.
		isSideIssue := (q.Level == servicelog.Warning && s.HasExited()) || (q.Level < servicelog.Fatal && s.isLaterLog(log))
		if q.Level >= least && !isRepeated && !isSideIssue {
			all = append(all, q)
		}
	}
	slices.SortStableFunc(all, func(a, b Quote) int { return cmp.Compare(b.Level, a.Level) })
	return all
}

// FailsToReadWALAt reports whether PostgreSQL keeps logging an invalid record at a position of its WAL.
func (s Service) FailsToReadWALAt(position uint64) bool {
	return slices.ContainsFunc(s.state.Logs, func(log host.Log) bool { return servicelog.RejectsRecordAt(log.Text, position) })
}

// LastLines describes the last message of each log, for a service that fails and logs no error.
func (s Service) LastLines() (seen []advice.Note) {
	for _, log := range s.state.Logs {
		if q := s.quote(log, servicelog.Last); q.Text != "" && !s.isLaterLog(log) {
			seen = append(seen, advice.NoteOn(s.Host, "%s has last logged (%s): %s", s, q.Source, q).As(advice.Seen))
		}
	}
	return seen
}

func (s Service) isLaterLog(log host.Log) bool {
	return path.Dir(log.Source) == s.LaterLog(s.state) && !slices.Contains(s.Question.Logs, log.Source)
}

// quote picks a line from the part of a log that is about the present failure.
func (s Service) quote(log host.Log, pick func(log string, since time.Time) servicelog.Line) Quote {
	q, since := Quote{Source: log.Source}, s.facts.Clock.Add(-recent)
	if s.HasExited() {
		since = cmp.Or(s.state.Ended, s.facts.Clock).Add(-recent)
	}
	if _, wholeLines, found := strings.Cut(log.Text, "\n"); found && len(log.Text) >= host.JournalBytes {
		log.Text = wholeLines // the end of a longer log begins within a line
	}
	switch isJournal := log.Source == host.JournalLog; {
	case log.Source == host.KernelLog:
		return Quote{}
	case isJournal && s.HasExited():
		log.Text, since = servicelog.SinceLastExit(log.Text), time.Time{} // systemd may have started it again
	case isJournal && s.IsInCrashLoop():
		log.Text = servicelog.SinceLastExit(log.Text)
	case isJournal:
		log.Text = servicelog.LastRun(log.Text)
	case s.state.Began.After(since) && !s.IsInCrashLoop(): // a file does not mark where a run begins
		since = s.state.Began
	}
	if log.Source == host.JournalLog {
		q.Source = "journalctl -u " + s.Question.Unit
	} else if log.Modified.Before(since.Truncate(time.Second)) {
		return Quote{}
	}
	if !s.QuotesReplication {
		log.Text = servicelog.WithoutReplication(log.Text)
	}
	q.Line = pick(log.Text, since.In(time.FixedZone("", s.state.UTCOffset)))
	q.Text = s.mask(q.Text)
	return q
}

func (s Service) mask(text string) string {
	return servicelog.Mask(text, servicelog.SecretsIn(s.Configuration)...)
}

// Evidence returns what was seen: the symptoms, and then the quotes.
func (s Service) Evidence() (seen []advice.Note) {
	for _, symptom := range s.Symptoms() {
		seen = append(seen, advice.SeenOn(s.Host, symptom.Seen)...)
	}
	for _, q := range s.Quotes() {
		seen = append(seen, advice.Note{
			Kind:    advice.Quote,
			Host:    s.Host,
			Details: fmt.Sprintf("%s has logged (%s): %s", s, q.Source, q),
			Quoted:  q.String(),
			Brief:   fmt.Sprintf("%s has logged that error (%s)", s, q.Source),
		})
	}
	return seen
}

// Cause returns the first symptom that explains the failure, or the zero Symptom.
func (s Service) Cause() Symptom {
	for _, symptom := range s.Symptoms() {
		if symptom.Cause != "" {
			return symptom
		}
	}
	return Symptom{}
}
