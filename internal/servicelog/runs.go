package servicelog

import (
	"regexp"
	"strings"
)

// These match systemd's own messages about a unit.
var (
	unitPrefix = regexp.MustCompile(`^[\w@:.\\-]+\.service: `)
	starting   = regexp.MustCompile(`^Starting( .*\.\.)?\.$`)
	started    = regexp.MustCompile(`^Started( .*)?\.$`)
	ended      = regexp.MustCompile(`^(Failed with result|Deactivated successfully|Succeeded\.)`)
	jobResult  = regexp.MustCompile(`^(Failed to start|Stopping|Stopped|Reloading|Reloaded) .*\.$`)
	// cannotExecute says why systemd has not run the program.
	cannotExecute = regexp.MustCompile(
		`^Failed (at step|to (locate executable|execute|load environment|determine (user |group )?credentials))|` +
			`^Changing to the requested working directory failed`)
)

// systemdMessage returns the message in a line of a journal, and whether it comes from systemd.
func systemdMessage(text string) (message string, isSystemd bool) {
	if prefix := unitPrefix.FindString(text); prefix != "" {
		return text[len(prefix):], true
	}
	return text, starting.MatchString(text) || started.MatchString(text) || jobResult.MatchString(text)
}

// A run is one attempt to run a unit, as a part of its journal.
type run struct {
	offset                         int
	hasBegun, hasStarted, hasEnded bool
}

// runs splits a journal at each start. It returns at least one run.
func runs(journal string) []run {
	all, offset := []run{{}}, 0
	for raw := range strings.Lines(journal) {
		text, _ := withoutJournalPrefix(strings.TrimRight(raw, "\r\n"))
		message, isSystemd := systemdMessage(text)
		if isSystemd && all[len(all)-1].isFollowedBy(message) {
			all = append(all, run{offset: offset})
		}
		last := &all[len(all)-1]
		// systemd may log that it cannot execute a program before it logs the start.
		last.hasBegun = last.hasBegun || !cannotExecute.MatchString(message)
		last.hasStarted = last.hasStarted || (isSystemd && started.MatchString(message))
		last.hasEnded = last.hasEnded || (isSystemd && ended.MatchString(message))
		offset += len(raw)
	}
	return all
}

// isFollowedBy reports whether a message of systemd belongs to the next run.
func (r run) isFollowedBy(message string) bool {
	switch {
	case starting.MatchString(message):
		return r.hasBegun
	case started.MatchString(message):
		return r.hasStarted || r.hasEnded
	}
	return r.hasEnded && cannotExecute.MatchString(message)
}

// LastRun returns a unit's journal from its last start.
func LastRun(journal string) string {
	all := runs(journal)
	return journal[all[len(all)-1].offset:]
}

// SinceLastExit is LastRun, and includes the run before it if the last has not ended. That run shows why
// a unit in a crash loop exits.
func SinceLastExit(journal string) string {
	all := runs(journal)
	if last := len(all) - 1; last > 0 && !all[last].hasEnded {
		return journal[all[last-1].offset:]
	}
	return LastRun(journal)
}

// notStarted matches why systemd has not even tried to run a unit.
var notStarted = regexp.MustCompile(`^(Dependency|Assertion) failed for |` +
	`^Condition check resulted in .* being skipped|( was)? skipped.* (unmet|failed) condition check`)

// WhyNotStarted returns the message with which systemd has declined the last start of a unit, or "".
func WhyNotStarted(journal string) (why string) {
	for raw := range strings.Lines(journal) {
		switch text, _ := withoutJournalPrefix(strings.TrimRight(raw, "\r\n")); {
		case notStarted.MatchString(text):
			why = Mask(text)
		case starting.MatchString(text), started.MatchString(text):
			why = ""
		}
	}
	return why
}

// redirected matches the notice with which PostgreSQL leaves the log that it was started with.
var redirected = regexp.MustCompile(`HINT: +Future log output will appear in directory "([^"\n]+)"`)

// LaterDirectory returns the directory in which a log says that it goes on, or "".
func LaterDirectory(log string) (dir string) {
	for _, found := range redirected.FindAllStringSubmatch(log, -1) {
		dir = found[1]
	}
	return dir
}
