package execute

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/internal/report"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
	"github.com/etcdrill/etcdrill/sop"
)

// etcd refuses to add or remove a member until the members have been connected for its
// HealthInterval. A runbook must not meet that refusal because its lab is seconds old, but most
// runbooks change no membership. So a script starts early unless its text suggests such a change.
// That is only a guess: the members' logs show afterwards whether etcd refused one, and the scenario
// is then run again with the wait.

// HealthIntervalSlack allows for the time that a started process needs to establish its connections.
const HealthIntervalSlack = 500 * time.Millisecond

// awaitHealthInterval waits until etcd's HealthInterval has passed since the last change, unless
// the run may start early.
func (ex *Executor) awaitHealthInterval(ctx context.Context) error {
	rest := skippedWait{result.Window{From: time.Now(), To: ex.lastChange.Add(sop.HealthInterval + HealthIntervalSlack)}, slices.Clone(ex.Members)}
	if e := ex.early; e != nil && e.allowed && rest.To.After(rest.From) && rest.provenHarmless(ctx, ex.Rig) {
		e.skipped = append(e.skipped, rest)
		return nil
	}
	return rig.Pause(ctx, time.Until(rest.To))
}

// An earlyStart records the waits for the HealthInterval that a run has skipped.
type earlyStart struct {
	allowed  bool
	skipped  []skippedWait
	mattered bool // set by review: the run may have gone differently with the waits
}

func (e *earlyStart) review(ctx context.Context, r *rig.Rig) {
	e.mattered = ctx.Err() == nil && slices.ContainsFunc(e.skipped, func(w skippedWait) bool { return !w.provenHarmless(ctx, r) })
}

type skippedWait struct {
	result.Window
	members []string
}

// provenHarmless reports whether the logs show that no member has refused a change in the window so far.
func (w skippedWait) provenHarmless(ctx context.Context, r *rig.Rig) bool {
	for _, name := range w.members {
		var log strings.Builder
		if r.Backend.Logs(ctx, name, &log) != nil || !rulesOutRefusal(report.ParseLog(log.String()), w.Window) {
			return false
		}
	}
	return true
}

// rulesOutRefusal reports whether a log has no refusal in a window, and would have it. It would
// if it reaches back to before the window, and has messages that are less severe.
func rulesOutRefusal(log []report.LogLine, w result.Window) bool {
	complete := slices.ContainsFunc(log, func(l report.LogLine) bool { return l.Level == "info" && l.At.Before(w.From) })
	return complete && !slices.ContainsFunc(log, func(l report.LogLine) bool {
		return strings.Contains(l.Text, "local member has not been connected") && !l.At.Before(w.From) && l.At.Before(w.To)
	})
}

var membershipChange = regexp.MustCompile(`(?i)member[\W_]?(add|remove)|(add|remove).?member|etcdrill`)

// mayStartEarly reports whether a scenario runs a script, and neither its commands nor the files
// that they name mention a change of the membership.
func mayStartEarly(sc scenario.Scenario) bool {
	commands := strings.Join(append([]string{sc.Procedure}, sc.Ending.Then...), "\n")
	if !scenario.RunsScript(sc) || membershipChange.MatchString(commands) {
		return false
	}
	return !slices.ContainsFunc(namedFiles(commands, sc.Dir), func(path string) bool {
		text, err := os.ReadFile(path)
		return err != nil || membershipChange.Match(text)
	})
}
