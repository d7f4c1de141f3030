package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/report"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

const restartCheck = "survives-restart"

// restartsAtEnd reports whether something other than etcdrill may have changed a host. If the
// procedure is expected to fail, a shell command before it may have broken one on purpose.
func (s Scenario) restartsAtEnd() bool {
	shell := func(c string) bool { return strings.HasPrefix(c, inShell) }
	succeeds := s.Ending.Statuses == nil || slices.Contains(s.Ending.Statuses, 0)
	return s.runsScript() || slices.ContainsFunc(s.Ending.Then, shell) || succeeds && slices.ContainsFunc(s.Start.Before, shell)
}

func (s Scenario) runsScript() bool { return strings.HasPrefix(s.Procedure, scriptVerb+" ") }

// checkRestarts restarts the members one at a time, after all measurements. It does nothing in
// a cluster that is not healthy, which other checks have reported.
func (ev *evidence) checkRestarts(ctx context.Context) {
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil || len(ev.intended) == 0 || ev.summary.Verdict != Pass && ev.well(ctx, dial) != nil {
		return
	}
	if slices.ContainsFunc(ev.summary.Checks, func(f Finding) bool { return f.Checker == recoversCheck && f.Verdict != Pass }) {
		return
	}
	ev.progress("restarting each member")
	for _, name := range ev.intended {
		if err = ev.survivesRestart(ctx, dial, name); err != nil {
			break // a second member would cost the quorum
		}
	}
	ev.record(ctx, restartCheck, err)
}

// survivesRestart restarts the member on a host with the files that a reboot would read.
func (ev *evidence) survivesRestart(ctx context.Context, dial workload.Dial, name string) error {
	const within = 60 * time.Second
	h := ev.rig.backend.Host(name)
	look := func() (host.Facts, error) { return h.Look(ctx, host.Question{Units: []string{config.UnitName}}) }
	if err := h.Do(ctx, host.Systemctl{Verb: host.DaemonReload}); err != nil {
		return fmt.Errorf("%w: %w", errLab, err)
	}
	if err := h.Do(ctx, host.Systemctl{Verb: host.Stop, Unit: config.UnitName}); err != nil {
		return fmt.Errorf("etcd on %s cannot be restarted: %w", name, err)
	}
	if ev.rig.hearsQuorum(ctx, dial, name) == nil {
		return fmt.Errorf("etcd on %s runs outside %s, so it would not start after a reboot", name, config.UnitName)
	}
	began := time.Now()
	_ = h.Do(ctx, host.Systemctl{Verb: host.ResetFailed, Unit: config.UnitName}) // it fails for a unit that has not failed and is unloaded
	if err := h.Do(ctx, host.Systemctl{Verb: host.Start, Unit: config.UnitName, NoBlock: true}); err != nil {
		return fmt.Errorf("etcd on %s does not start: %w", name, err)
	}
	for {
		unwell := ev.well(ctx, dial)
		if unwell == nil {
			return nil
		}
		facts, err := look()
		if err != nil {
			return err
		}
		if u := facts.Units[config.UnitName]; u.Active == "failed" || u.Sub == "auto-restart" {
			return fmt.Errorf("etcd on %s does not start: %s", name, ev.startError(ctx, name, began, fmt.Sprint("exit status ", u.Exit)))
		}
		if time.Since(began) > within {
			return fmt.Errorf("etcd on %s does not rejoin the cluster within %v of a restart: %s", name, within, ev.startError(ctx, name, began, unwell.Error()))
		}
		if err := pause(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// startError returns the most severe message that etcd on a host has logged since a time.
func (ev *evidence) startError(ctx context.Context, name string, since time.Time, otherwise string) string {
	var log strings.Builder
	if ev.rig.backend.Logs(ctx, name, &log) != nil {
		return otherwise
	}
	return cmp.Or(decidingMessage(log.String(), since), otherwise)
}

// decidingMessage returns the first message of the highest severity since a time. Of warnings
// it takes the most frequent, because etcd logs some at every start.
func decidingMessage(log string, since time.Time) string {
	var lines []report.LogLine
	var at time.Time
	for text := range strings.Lines(log) {
		line := report.LogLine{At: at, Text: strings.TrimPrefix(strings.TrimSpace(text), "etcdrill-member: ")} // an error in the flags has no time
		if parsed := report.ParseLog(text); len(parsed) > 0 {
			line = parsed[0]
		}
		if strings.HasPrefix(text, "== ") { // another unit's log begins
			line.At = time.Time{}
		}
		if at = line.At; !at.Before(since) {
			lines = append(lines, line)
		}
	}
	for _, level := range []string{"fatal", "panic", "error", ""} {
		for _, l := range lines {
			if l.Level == level && l.Text != "" && (!strings.HasPrefix(l.Text, "systemd[") || strings.Contains(l.Text, "Failed to")) {
				return l.Text
			}
		}
	}
	var commonest string
	counts := map[string]int{}
	for _, l := range lines {
		if l.Level != "warn" {
			continue
		}
		if counts[l.Text]++; counts[l.Text] >= counts[commonest] {
			commonest = l.Text
		}
	}
	return commonest
}
