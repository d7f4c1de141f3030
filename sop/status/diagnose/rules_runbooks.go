package diagnose

import (
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/view"
)

func runbookRule() Rule {
	return Rule{
		ID:       runbookUnfinished,
		Severity: advice.SeverityWarning,
		Cause:    advice.KnownCause("A runbook in Go has failed or was interrupted on this admin host."),
		detect:   unfinishedRunbooks,
	}
}

const runbookUnfinished = "runbook-unfinished"

// isStoppedByRunbook reports whether a member is down because a runbook has stopped it. The runbook's next run
// starts it, also with -resume=abandon.
func isStoppedByRunbook(p pair) bool {
	isStopped := p.effect.Rule.ID == string(health.FaultStopped)
	return isStopped && p.cause.Rule.ID == runbookUnfinished && p.cause.Host == p.effect.Host
}

func unfinishedRunbooks(v view.View) (all []advice.Finding) {
	admin := &v.Admin
	if admin.ActiveRun != "" { // it may be that runbook
		return nil
	}
	for _, r := range admin.UnfinishedRunbooks {
		f := advice.Finding{Message: r.Call + " is unfinished"}
		if r.Problem != "" {
			f.Message += ", and " + r.Problem
			f.Instruct("Run it with -resume=start-over or -resume=abandon.")
			all = append(all, f)
			continue
		}
		f.Message += " since " + formatMinute(r.Updated)
		if r.Next != "" {
			f.Message += ", at the step: " + r.Next
		}
		if r.Stopped != "" && !view.MemberStateOn(v, r.Stopped).Alive {
			f.Host = r.Stopped
			f.Severity = advice.SeverityError
			f.Message += "; it has stopped etcd on " + r.Stopped + ", where its command may still run"
		}
		f.Instruct("To continue it, run %s. To give it up, add -resume=abandon.", advice.Shell(r.Command))
		all = append(all, f)
	}
	return all
}
