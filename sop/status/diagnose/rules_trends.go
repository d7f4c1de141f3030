package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine/runnotes"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The thresholds of etcd's own alerting rules (contrib/mixin).
const (
	slowCommit     = 250 * time.Millisecond
	slowRoundTrip  = 150 * time.Millisecond
	fragmentedFrom = 100 << 20 // bytes in use

	alertWindow            = 15 * time.Minute
	leaderChangesPerWindow = 4
	failedProposalsPerSec  = 5
	failedRequestsShare    = 0.01
	openFilesShare         = 0.8
)

// enoughSamples keeps a single slow or failed operation from deciding a share or a percentile.
const enoughSamples = 100

// trendRules are notes about what gets worse slowly.
func trendRules() []Rule {
	return []Rule{
		{ID: "slow-disk", Severity: advice.SeverityInfo, detect: findingsOfNotes(slowDisks, ""),
			Cause: advice.KnownCause("Slow syncs of the write-ahead log or the database delay writes and can " +
				"cause elections.")},
		{ID: "slow-peer-link", Severity: advice.SeverityInfo, detect: findingsOfNotes(slowPeerLinks, ""),
			Cause: advice.KnownCause("Slow round trips between members delay writes and can cause elections.")},
		{ID: "leader-changes", Severity: advice.SeverityInfo, detect: findingsOfMetrics(frequentElections),
			meaning: "The members often elect a new leader.",
			Cause:   advice.UnknownCauseWith("slow disks, a slow network or overloaded hosts can cause elections")},
		{ID: "requests-failing", Severity: advice.SeverityInfo, detect: findingsOfMetrics(failingRequests),
			meaning: "A member reports failed requests.",
			Cause:   advice.UnknownCauseWith("requests fail during elections and alarms, and on a member that is overloaded")},
		{ID: "open-files-high", Severity: advice.SeverityInfo, detect: findingsOfMetrics(manyOpenFiles),
			Cause: advice.KnownCause("At its limit of open files, etcd accepts no connections and cannot create " +
				"its next WAL segment.")},
		{ID: "database-fragmented", Severity: advice.SeverityInfo, detect: findingsOfNotes(fragmentedDatabases, ""),
			Cause: advice.KnownCause("A database keeps the space that a compaction frees, " +
				"and that space counts toward the quota.")},
		{ID: "auto-compaction-off", Severity: advice.SeverityInfo, detect: findingsOfNotes(uncompactedHistory, ""),
			Cause: advice.KnownCause("Without compaction, etcd keeps every old value until the database " +
				"reaches its quota.")},
	}
}

// findingsOfMetrics makes a finding of each text about a voter's metrics. One observation has only the
// totals since the member's start, so a rate is an average over at least a whole window.
func findingsOfMetrics(describe func(h etcdclient.Health, uptime time.Duration) string) func(view.View) []advice.Finding {
	return func(v view.View) (all []advice.Finding) {
		for _, r := range census.ServingVoters(v) {
			h := r.Report.HealthIn()
			if h == nil || h.Started.IsZero() {
				continue
			}
			if text := describe(*h, v.Taken.Sub(h.Started).Round(time.Minute)); text != "" {
				all = append(all, advice.Finding{Host: r.Host, Message: "the member on " + r.Host + " " + text})
			}
		}
		return all
	}
}

func frequentElections(h etcdclient.Health, uptime time.Duration) string {
	changes := h.LeaderChanges - 1 // the first leader counts too
	if float64(changes) < leaderChangesPerWindow*max(uptime, alertWindow).Seconds()/alertWindow.Seconds() {
		return ""
	}
	return fmt.Sprintf("has seen %d leader changes in the %v since its start", changes, max(uptime, time.Minute))
}

func failingRequests(h etcdclient.Health, uptime time.Duration) string {
	switch {
	case uptime < alertWindow:
	case h.FailedRequests >= enoughSamples && float64(h.FailedRequests) > failedRequestsShare*float64(h.Requests):
		return fmt.Sprintf("has failed %d of %d gRPC requests in the %v since its start", h.FailedRequests, h.Requests, uptime)
	case float64(h.FailedProposals) > failedProposalsPerSec*uptime.Seconds():
		return fmt.Sprintf("has had %d failed raft proposals in the %v since its start", h.FailedProposals, uptime)
	}
	return ""
}

func manyOpenFiles(h etcdclient.Health, _ time.Duration) string {
	if h.MaxFiles <= 0 || float64(h.OpenFiles) <= openFilesShare*float64(h.MaxFiles) {
		return ""
	}
	return fmt.Sprintf("has %d of at most %d files open; raise LimitNOFILE in its unit, or find the client that leaks connections", h.OpenFiles, h.MaxFiles)
}

func slowDisks(v view.View) []advice.Note {
	measured := v
	measured.Looks = slices.Clone(v.Looks)
	for i, l := range v.Looks {
		if h := l.ReportedHealth; h != nil && h.Fsyncs > 0 && h.Fsyncs < enoughSamples && h.Stalls == 0 {
			measured.Looks[i].Fsync = 0
		}
	}
	all := runnotes.SlowDiskWarnings(measured)
	for _, r := range census.ServingVoters(v) {
		if h := r.Report.HealthIn(); h != nil && h.Commit > slowCommit {
			all = append(all, advice.NoteOn(r.Host, "slow disk on %s: the 99th percentile of database commits is above %v",
				r.Host, h.Commit))
		}
	}
	return all
}

func slowPeerLinks(v view.View) (all []advice.Note) {
	voters := census.MembersWhere(v, census.Member.IsVoter)
	for _, from := range voters {
		h := from.Report.HealthIn()
		if h == nil || !from.Alive {
			continue
		}
		for _, to := range voters {
			if roundTrip := h.RoundTrips[to.Member.ID]; roundTrip > slowRoundTrip {
				all = append(all, advice.NoteOn(from.Host, "the 99th percentile of round trips from %s to %s is above %v",
					from.Host, to.Host, roundTrip))
			}
		}
	}
	return all
}

func fragmentedDatabases(v view.View) (all []advice.Note) {
	for _, r := range census.ServingVoters(v) {
		if l := r.Report; l.DBUsed > fragmentedFrom && l.DBUsed < l.DBSize/2 {
			all = append(all, advice.NoteOn(r.Host, "the database on %s uses %s of its %s; defrag frees the rest",
				r.Host, textfmt.Bytes(l.DBUsed), textfmt.Bytes(l.DBSize)))
		}
	}
	return all
}

// uncompactedHistory reports a history that grows because no member compacts it. It says nothing
// while the history is short, as when a client such as kube-apiserver compacts it.
func uncompactedHistory(v view.View) []advice.Note {
	const longHistory = 100_000 // revisions
	members, unknown := plan.ReadMemberConfigs(v, v.LivingVoters())
	if len(unknown) > 0 {
		return nil
	}
	grows := false
	for _, m := range members {
		if retention := m.Values["auto-compaction-retention"]; strings.Trim(retention, "0hms") != "" {
			return nil
		}
		l := census.MemberOn(v, m.Host).Report
		quota := procedure.QuotaOfMember(v, l)
		grows = grows || l.Revision-l.Compacted > longHistory || l.Compacted <= 0 && quota > 0 && l.DBUsed > quota/2
	}
	if !grows {
		return nil
	}
	return []advice.Note{advice.NewNote("auto-compaction is off, so old values stay in the database").
		Advise("; set auto-compaction-mode: periodic and auto-compaction-retention: 24h under "+
			plan.ExtraConfigVariable+" in the inventory, then run %s", advice.RollOut())}
}
