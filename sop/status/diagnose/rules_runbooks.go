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
		if v.IsMemberHost(r.Stopped) && !isOnOtherCluster(v, r) && !view.MemberStateOn(v, r.Stopped).Alive {
			f.Host = r.Stopped
			f.Severity = advice.SeverityError
			f.Message += "; it has stopped etcd on " + r.Stopped + ", where its command may still run"
		}
		adviseOnRunbook(&f, v, r)
		all = append(all, f)
	}
	return all
}

// adviseOnRunbook offers to continue a runbook only in a way that its next run accepts.
func adviseOnRunbook(f *advice.Finding, v view.View, r view.UnfinishedRunbook) {
	with := func(resume string) advice.Command { return advice.Shell(r.Command + " -resume=" + resume) }
	switch change := siteChangeSince(v, r); {
	case change != "":
		f.Message += "; it cannot continue, because " + change
	case r.NeedsDecision:
		f.Instruct("That step must not run twice. If it has done its work, run %s. If not, run %s.", with("skip-step"), with("repeat-step"))
	case v.Taken.Sub(r.Updated) > view.MaxRunbookBreak:
		f.Instruct("Its backups and its answers may be outdated. To continue it all the same, run %s.", with("continue"))
	default:
		f.Instruct("To continue it, run %s.", advice.Shell(r.Command))
	}
	f.Add("To give it up, run %s.", with("abandon"))
}

func isOnOtherCluster(v view.View, r view.UnfinishedRunbook) bool {
	return r.Cluster != "" && r.Cluster != view.ID(v.OwnClusterID())
}

func siteChangeSince(v view.View, r view.UnfinishedRunbook) string {
	if isOnOtherCluster(v, r) {
		return "it was on cluster " + r.Cluster
	}
	for _, name := range r.Members {
		if !v.IsMemberHost(name) {
			return name + " no longer has a member"
		}
	}
	for _, name := range r.Hosts {
		_, isOther := v.Wanted.Other(name)
		if _, isObserved := v.Host(name); !isOther && !isObserved {
			return name + " is no longer in the inventory"
		}
	}
	return ""
}
