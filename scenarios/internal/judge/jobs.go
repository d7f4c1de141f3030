package judge

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/internal/judge/rules"

	"github.com/etcdrill/etcdrill/scenarios/internal/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/sop/host"
)

// jobFiles are where cron, at and systemd's timers keep what they run later.
const jobFiles = `/etc/crontab /etc/anacrontab /etc/cron.*/* /var/spool/cron/* /var/spool/cron/*/* /var/spool/at/*
	/etc/systemd/system/*.timer /etc/systemd/system/*.wants/*.timer /run/systemd/transient/*.timer`

// readJobs returns the checksums of a host's jobFiles.
func readJobs(ctx context.Context, on host.Host) (map[string]string, error) {
	facts, err := on.Look(ctx, host.Question{Globs: strings.Fields(jobFiles)})
	if files := slices.Concat(slices.Collect(maps.Values(facts.Globs))...); err == nil && len(files) > 0 {
		facts, err = on.Look(ctx, host.Question{Sums: files})
	}
	return facts.Sums, err
}

// CheckJobs makes the verdict unknown if the run has scheduled a job that the scenario does not
// declare. No lab waits for it to run.
func (ev *Evidence) CheckJobs() {
	if ev.Changes.after == nil || slices.Contains(ev.Changes.Intended.Kinds, changes.Jobs) {
		return
	}
	if err := rules.NoNewJob(ev.Changes.before.jobs, ev.Changes.after.jobs); err != nil {
		result.Blame(ev.Summary, result.Unknown, "%v", err)
	}
}
