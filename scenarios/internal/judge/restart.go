package judge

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
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// CheckRestarts restarts the members one at a time, after all measurements. It does nothing in
// a cluster that is not healthy, which other checks have reported.
func (ev *Evidence) CheckRestarts(ctx context.Context) {
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil || len(ev.Members) == 0 || ev.Summary.Verdict != result.Pass && ev.checkHealth(ctx, dial) != nil {
		return
	}
	if slices.ContainsFunc(ev.Summary.Checks, func(f result.Finding) bool { return f.Checker == RecoversCheck && f.Verdict != result.Pass }) {
		return
	}
	ev.Progress("restarting each member")
	for _, name := range ev.Members {
		if err = ev.survivesRestart(ctx, dial, name); err != nil {
			break // a second member would cost the quorum
		}
	}
	ev.Record(ctx, result.RestartCheck, err)
}

// survivesRestart restarts the member on a host with the files that a reboot would read.
func (ev *Evidence) survivesRestart(ctx context.Context, dial workload.Dial, name string) error {
	const within = 60 * time.Second
	h := ev.Rig.Backend.Host(name)
	look := func() (host.Facts, error) { return h.Look(ctx, host.Question{Units: []string{config.UnitName}}) }
	if err := h.Do(ctx, host.Systemctl{Verb: host.DaemonReload}); err != nil {
		return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	}
	if err := h.Do(ctx, host.Systemctl{Verb: host.Stop, Unit: config.UnitName}); err != nil {
		return fmt.Errorf("etcd on %s cannot be restarted: %w", name, err)
	}
	if ev.Rig.CheckQuorum(ctx, dial, name) == nil {
		return fmt.Errorf("etcd on %s runs outside %s, so it would not start after a reboot", name, config.UnitName)
	}
	began := time.Now()
	_ = h.Do(ctx, host.Systemctl{Verb: host.ResetFailed, Unit: config.UnitName}) // it fails for a unit that has not failed and is unloaded
	if err := h.Do(ctx, host.Systemctl{Verb: host.Start, Unit: config.UnitName, NoBlock: true}); err != nil {
		return fmt.Errorf("etcd on %s does not start: %w", name, err)
	}
	for {
		unwell := ev.checkHealth(ctx, dial)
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
		if err := rig.Pause(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// startError returns the most severe message that etcd on a host has logged since a time.
func (ev *Evidence) startError(ctx context.Context, name string, since time.Time, otherwise string) string {
	var log strings.Builder
	if ev.Rig.Backend.Logs(ctx, name, &log) != nil {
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
