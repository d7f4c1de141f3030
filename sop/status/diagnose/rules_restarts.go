package diagnose

import (
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// killedRule is about a member that status sees between two kills. While it is down, it is in a crash loop.
func killedRule() Rule {
	return Rule{ID: "member-killed-repeatedly", Severity: advice.SeverityWarning, detect: membersKilledRepeatedly,
		Cause: advice.KnownCause("The member answers now, but its last runs were killed, and systemd keeps restarting it.")}
}

func membersKilledRepeatedly(v view.View) (all []advice.Finding) {
	for _, s := range v.MemberStates() {
		etcd := health.MemberService(v, s)
		if !s.Alive || !etcd.IsKilledRepeatedly() {
			continue
		}
		f := advice.Finding{Host: s.Host, Message: "systemd keeps restarting etcd on " + s.Host, Evidence: etcd.Evidence()}
		clientadvice.ExplainBy(&f, etcd.Cause())
		if !etcd.RanOutOfMemory() { // a person may have sent those signals; a note has only its message
			f.Severity = advice.SeverityInfo
			f.Message += ": " + etcd.Cause().Seen
		}
		all = append(all, f)
	}
	return all
}
