package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/view"
)

const runInProgress = "run-in-progress"

// runRule names a run of etcdrill that is changing the cluster. withRunInProgress applies it.
func runRule() Rule {
	return Rule{ID: runInProgress, Severity: advice.SeverityInfo, Cause: advice.KnownCause("A procedure holds the " +
		"cluster's lock.")}
}

// passingStates are the diagnoses that a procedure causes on its way, and ends by itself.
var passingStates = []string{
	string(health.FaultStopped), string(health.FaultSlow), string(health.FaultUnresponsive), string(health.FaultPartitioned),
	string(health.FaultClientURLUnreachable), string(health.FaultClientURLWrong), string(health.FaultWiped),
	string(health.FaultConfigUnusable), string(health.FaultTLSFileMissing), string(health.FaultTLSKeyMismatch),
	"peer-link-down", "member-unstarted", "learner-left", "member-not-in-inventory", "host-not-member",
	"endpoints-outdated", "settings-differ", "procedures-blocked", "member-inconsistent",
}

// withRunInProgress names the run in progress, if there is one. While the cluster serves and at most one
// voter is down, that note takes the place of what such a run causes.
func withRunInProgress(v view.View, all []Diagnosed) []Diagnosed {
	holder := v.Admin.ActiveRun
	if holder == "" {
		return all
	}
	var passing []string
	all = slices.DeleteFunc(all, func(d Diagnosed) bool {
		isPassing := d.needsAction() && v.Linear && v.Votes().Dead <= 1 && slices.Contains(passingStates, d.Rule.ID)
		if isPassing {
			passing = append(passing, strings.TrimSpace(d.Rule.ID+" "+d.Host))
		}
		return isPassing
	})
	note := advice.Finding{Message: "a run of etcdrill is in progress: " + holder}
	if len(passing) > 0 {
		note.Message += "; these states are expected during a run: " + strings.Join(slices.Compact(passing), ", ")
	}
	return append(all, runRule().complete(v, []advice.Finding{note})...)
}
