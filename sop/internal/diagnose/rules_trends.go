package diagnose

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// The thresholds of etcd's own alerting rules (contrib/mixin).
const (
	slowCommit     = 250 * time.Millisecond
	slowRoundTrip  = 150 * time.Millisecond
	fragmentedFrom = 100 << 20 // bytes in use
)

// trendRules are notes about what gets worse slowly.
func trendRules() []Rule {
	return []Rule{
		{ID: "slow-disk", Severity: advice.SeverityInfo, detect: findingsOfTexts(slowDisks, ""),
			Cause: "Slow syncs of the write-ahead log or the database delay writes and can cause elections."},
		{ID: "slow-peer-link", Severity: advice.SeverityInfo, detect: findingsOfTexts(slowPeerLinks, ""),
			Cause: "Slow round trips between members delay writes and can cause elections."},
		{ID: "database-fragmented", Severity: advice.SeverityInfo, detect: findingsOfTexts(fragmentedDatabases, ""),
			Cause: "A database keeps the space that a compaction frees, and that space counts toward the quota."},
		{ID: "auto-compaction-off", Severity: advice.SeverityInfo, detect: findingsOfTexts(uncompactedHistory, ""),
			Cause: "Without compaction, etcd keeps every old value until the database reaches its quota."},
	}
}

func slowDisks(v view.View) []string {
	all := engine.SlowDiskWarnings(v)
	for _, m := range v.LivingVoters() {
		if h := view.ReportedHealth(v.LookOf(m.ID)); h != nil && h.Commit > slowCommit {
			all = append(all, fmt.Sprintf("slow disk on %s: the 99th percentile of database commits is above %v", v.HostOf(m), h.Commit))
		}
	}
	return all
}

func slowPeerLinks(v view.View) (all []string) {
	for _, from := range v.LivingVoters() {
		h := view.ReportedHealth(v.LookOf(from.ID))
		for _, to := range v.Voters() {
			if h != nil && h.RoundTrips[to.ID] > slowRoundTrip {
				all = append(all, fmt.Sprintf("the 99th percentile of round trips from %s to %s is above %v", v.HostOf(from), v.HostOf(to), h.RoundTrips[to.ID]))
			}
		}
	}
	return all
}

func fragmentedDatabases(v view.View) (all []string) {
	for _, m := range v.LivingVoters() {
		if l := v.LookOf(m.ID); l.DBUsed > fragmentedFrom && l.DBUsed < l.DBSize/2 {
			all = append(all, fmt.Sprintf("the database on %s uses %s of its %s; defrag frees the rest", v.HostOf(m), view.Bytes(l.DBUsed), view.Bytes(l.DBSize)))
		}
	}
	return all
}

// uncompactedHistory reports a history that grows because no member compacts it. It says nothing
// while the history is short, as when a client such as kube-apiserver compacts it.
func uncompactedHistory(v view.View) []string {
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
		l := v.LookAt(m.Host)
		quota := procedure.QuotaOfMember(v, l)
		grows = grows || l.Revision-l.Compacted > longHistory || l.Compacted <= 0 && quota > 0 && l.DBUsed > quota/2
	}
	if !grows {
		return nil
	}
	return []string{"auto-compaction is off, so old values stay in the database; set auto-compaction-mode: periodic and auto-compaction-retention: 24h " +
		"under " + plan.ExtraConfigVariable + " in the inventory, then run reloadConfig -settings -restart"}
}
