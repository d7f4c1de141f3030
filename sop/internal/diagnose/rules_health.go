package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// healthRules are about what a cluster needs in order to keep serving.
func healthRules() []Rule {
	return []Rule{
		{ID: "peer-link-down", Severity: advice.SeverityError, detect: linksDown,
			meaning: "Two members that both serve cannot reach each other.",
			Cause:   unknownCauseWith("the members report each other as inactive")},
		{ID: "disk-nearly-full", Severity: advice.SeverityWarning, detect: disksNearlyFull,
			Cause: "etcd exits when it cannot allocate its next WAL segment or grow its database."},
	}
}

func linksDown(v view.View) (all []advice.Finding) {
	if !v.Linear {
		return nil
	}
	misconfigured := func(name string) bool { // it has a diagnosis of its own
		return health.Compare(v, view.MemberStateOn(v, name), health.PeerURL).IsWrongIn(health.InConfig)
	}
	for _, l := range view.BrokenLinks(v) {
		if slices.ContainsFunc(l[:], misconfigured) {
			continue
		}
		f := advice.Finding{Message: fmt.Sprintf("the members on %s and %s are not connected to each other, so the cluster may not be able to elect another leader", l[0], l[1]),
			Manual: "Check for packet loss between the two hosts, and for rejected peer certificates in etcd's log."}
		if failed := health.FailedConnections(v, l); len(failed) > 0 {
			explainPeerConnections(&f, failed)
		}
		f.Manual += " Do not stop or restart another member until the link works."
		all = append(all, f)
	}
	return all
}

func disksNearlyFull(v view.View) (all []advice.Finding) {
	for _, s := range view.MemberStatesWhere(v, func(s view.MemberState) bool { return s.Alive }) {
		for _, dir := range view.DataDirs(v.Spec(s.Host)) {
			if free, known := freeSpace(v, s.Host, dir); known && free < guard.WALPreallocation {
				all = append(all, advice.Finding{Host: s.Host, Message: fmt.Sprintf("only %s are free for %s on %s, and two WAL segments need %s", textfmt.Bytes(free), dir, s.Host, textfmt.Bytes(guard.WALPreallocation)),
					Manual: "Free space on that disk, or enlarge it. Do not delete etcd's own files, and do not defragment: that needs more space."})
			}
		}
	}
	return all
}

func freeSpace(v view.View, h, dir string) (bytes int64, known bool) {
	d := view.HostOrZero(v, h).Facts.Dirs[dir]
	return d.FreeBytes, d.FreeBytes > 0 || d.Exists && d.Problem == ""
}

// uncheckedHealth says what healthRules could not check.
func uncheckedHealth(v view.View) (all []string) {
	var noMetrics, noSpace []string
	for _, s := range view.MemberStatesWhere(v, func(s view.MemberState) bool { return view.ExtrasOf(&v).Examined && s.Alive && !s.Member.Learner }) {
		if view.LookExtrasOf(&s.Report).ReportedHealth == nil {
			noMetrics = append(noMetrics, s.Host)
		}
		if slices.ContainsFunc(view.DataDirs(v.Spec(s.Host)), func(dir string) bool { _, known := freeSpace(v, s.Host, dir); return !known }) {
			noSpace = append(noSpace, s.Host)
		}
	}
	var untried []string
	for _, l := range view.VoterLinks(v) {
		for end, from := range l {
			if _, tried := l.DialResult(v, end); !tried && !slices.Contains(untried, from) {
				untried = append(untried, from)
			}
		}
	}
	if len(untried) > 0 {
		all = append(all, "connections from "+strings.Join(untried, ", ")+" to the peer ports were not tested: that needs SSH, and bash or curl")
	}
	if len(noMetrics) > 0 {
		all = append(all, "the active peers and the disk latency of "+strings.Join(noMetrics, ", ")+" were not checked: /metrics could not be read on the client port")
	}
	if len(noSpace) > 0 {
		all = append(all, "the free disk space on "+strings.Join(noSpace, ", ")+" is not known")
	}
	return all
}

const slowMemberHint = "Check for a slow disk (iostat -x 1, and \"slow fdatasync\" in etcd's log), then the CPU and the memory. If a defragmentation is running, wait."

func memberSlow(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: "the member on " + s.Host + " can be reached, but answers too slowly", Manual: slowMemberHint}
	if h := view.LookExtrasOf(&s.Report).ReportedHealth; h != nil && h.Stalls > 0 {
		f.Cause = "The member waits for its disk."
		f.Message += fmt.Sprintf(", and %s took more than a second since it started", textfmt.Pluralize(h.Stalls, "WAL fsync"))
	}
	if health.StallsAlone(v, s) {
		f.When = advice.OnlyIf("the host is fine, so that a restart of the member may help")
	}
	return f
}

// adviseStartStopped starts the members that could take the place of a slow one in the quorum.
func adviseStartStopped(v view.View) []advice.Command {
	stopped := view.MemberStatesWhere(v, func(s view.MemberState) bool {
		return s.IsExpected(v) && s.Reachable && !s.Alive && !s.Unit.Runs() && !s.HasLostData()
	})
	if len(stopped) == 0 {
		return nil
	}
	return []advice.Command{advice.Run(advice.TargetStartMember, view.JoinHosts(stopped))}
}
