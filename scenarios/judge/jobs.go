package judge

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/host"
)

// jobFiles are where cron, at and systemd's timers keep what they run later.
const jobFiles = `/etc/crontab /etc/anacrontab /etc/cron.*/* /var/spool/cron/* /var/spool/cron/*/* /var/spool/at/*
	/etc/systemd/system/*.timer /etc/systemd/system/*.wants/*.timer /run/systemd/transient/*.timer`

// bootLinks are the links of the services that a boot starts.
const bootLinks = "/etc/systemd/system/*.target.wants/*.service"

// readJobs returns the checksums of a host's jobFiles, and an entry for each of its bootLinks.
func readJobs(ctx context.Context, on host.Host, etcdUnit string) (map[string]string, error) {
	found, err := on.Look(ctx, host.Question{Globs: append(strings.Fields(jobFiles), bootLinks)})
	if err != nil {
		return nil, err
	}
	links := found.Globs[bootLinks]
	delete(found.Globs, bootLinks)
	question := host.Question{Sums: slices.Concat(slices.Collect(maps.Values(found.Globs))...)}
	for _, link := range links {
		question.Units = append(question.Units, path.Base(link))
	}
	jobs := map[string]string{}
	if len(question.Sums)+len(question.Units) == 0 {
		return jobs, nil
	}
	facts, err := on.Look(ctx, question)
	maps.Copy(jobs, facts.Sums)
	for _, link := range links {
		jobs[link] = "waits for a boot"
		if name := path.Base(link); name == etcdUnit || facts.Units[name].Active == "active" {
			jobs[link] = rules.NoJob
		}
	}
	return jobs, err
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
