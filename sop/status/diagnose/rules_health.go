package diagnose

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// healthRules are about what a cluster needs in order to keep serving.
func healthRules() []Rule {
	return []Rule{
		{ID: "peer-link-down", Severity: advice.SeverityError, detect: linksDown,
			meaning: "Two members that both serve cannot reach each other.",
			Cause:   advice.UnknownCauseWith("the members report each other as inactive")},
		failedReadRule(),
		{ID: "disk-nearly-full", Severity: advice.SeverityWarning, detect: disksNearlyFull,
			Cause: advice.KnownCause("etcd exits when it cannot allocate its next WAL segment or grow its database.")},
	}
}

func linksDown(v view.View) (all []advice.Finding) {
	if !v.Linear {
		return nil
	}
	misconfigured := func(name string) bool { // it has a diagnosis of its own
		return health.Compare(v, view.MemberStateOn(v, name), health.PeerURL).IsWrongIn(health.InConfig)
	}
	for _, l := range v.BrokenLinks() {
		if slices.ContainsFunc(l[:], misconfigured) {
			continue
		}
		f := advice.Finding{Message: fmt.Sprintf("the members on %s and %s are not connected to each other, so the cluster may not be able to elect another leader", l[0], l[1]),
			Advice: advice.Steps{advice.Say("Check for packet loss between the two hosts, and for rejected peer certificates in etcd's log.")}}
		if failed := health.FailedConnections(v, l); len(failed) > 0 {
			explainPeerConnections(&f, failed)
		}
		f.Add("Do not stop or restart another member until the link works.")
		all = append(all, f)
	}
	return all
}

func failedReadRule() Rule {
	return Rule{ID: "member-cannot-read", Severity: advice.SeverityError,
		meaning: "A member has a leader and reports its status, but fails a read of a key.",
		Cause:   advice.UnknownCauseWith("it may be catching up, or unable to apply its log")}
}

// unexplainedReads reports nothing beside another failure of etcd, which may be the cause.
func unexplainedReads(v view.View, known []Diagnosed) (all []advice.Finding) {
	isFailureOfEtcd := func(d Diagnosed) bool {
		isFailure := d.Severity == advice.SeverityCritical || d.Severity == advice.SeverityError
		return isFailure && d.Client.File == "" && len(d.PostgresClusters) == 0
	}
	if slices.ContainsFunc(known, isFailureOfEtcd) {
		return nil
	}
	for _, s := range v.MemberStates() {
		if problem := s.Report.ReadProblem; problem != "" {
			all = append(all, advice.Finding{
				Host:    s.Host,
				Message: "the member on " + s.Host + " cannot read a key: " + textfmt.FirstLine(problem),
				Advice:  advice.Steps{advice.Say("If it has just started, wait. Otherwise check its disk, and etcd's log.")},
			})
		}
	}
	return all
}

func disksNearlyFull(v view.View) (all []advice.Finding) {
	for _, s := range v.MemberStatesWhere(func(s view.MemberState) bool { return s.Alive }) {
		for _, dir := range view.DataDirs(v.Spec(s.Host)) {
			if free, known := freeSpace(v, s.Host, dir); known && free < guard.WALPreallocation {
				all = append(all, advice.Finding{Host: s.Host,
					Message: fmt.Sprintf("only %s are free for %s on %s, and two WAL segments need %s", textfmt.Bytes(free), dir, s.Host, textfmt.Bytes(guard.WALPreallocation)),
					Advice:  advice.Steps{advice.Say("Free space on that disk, or enlarge it. Do not delete etcd's own files, and do not defragment: that needs more space.")}})
			}
		}
	}
	return all
}

func freeSpace(v view.View, h, dir string) (bytes int64, known bool) {
	d := v.HostOrZero(h).Facts.Dirs[dir]
	return d.FreeBytes, d.FreeBytes > 0 || d.Exists && d.Problem == ""
}

const slowMemberHint = "Check for a slow disk (iostat -x 1, and \"slow fdatasync\" in etcd's log), then the CPU and the memory. If a defragmentation is running, wait. " +
	"If the host is always this slow, raise " + varname.TimeoutFactor + " in the inventory."

func memberSlow(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: "the member on " + s.Host + " can be reached, but answers too slowly",
		Advice: advice.Steps{advice.Say(slowMemberHint)}}
	if h := s.Report.ReportedHealth; h != nil && h.Stalls > 0 {
		f.Cause = advice.KnownCause("The member waits for its disk.")
		f.Message += fmt.Sprintf(", and %s took more than a second since it started", textfmt.Pluralize(h.Stalls, "WAL fsync"))
	}
	clientadvice.ExplainBy(f, health.MemberService(v, s).Cause())
	if health.StallsAlone(v, s) {
		f.Advise(f.Remedy().OnlyIf("the host is fine, so that a restart of the member may help"))
	}
	return f
}
