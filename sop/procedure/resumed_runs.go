package procedure

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// GiveUpReason is the reason for the waivers that a way back needs.
const GiveUpReason = "rollback"

// IsResumed reports whether an earlier run of the same command has made changes, and has not finished.
func IsResumed(p plan.Procedure, v view.View) bool {
	return v.Admin.UnfinishedRun.Procedure == p.String()
}

// FirstGiveUp returns the Plan.GiveUp of the run that p resumes, or else fromNow. The cluster does not
// show which of its members such a run has added.
func FirstGiveUp(p plan.Procedure, v view.View, fromNow advice.Command) advice.Command {
	if first := v.Admin.UnfinishedRun.GiveUpCommand(); IsResumed(p, v) && first.IsCall() {
		return first
	}
	return fromNow
}

// VotersAfter returns the hosts that have a voter once a call of migrate or addMember has run.
func VotersAfter(call advice.Command) []string {
	if !call.Calls(advice.TargetMigrate, advice.TargetAddMember) {
		return nil
	}
	return strings.Split(call.Operand(), ",")
}

// MigrateTo returns the command that makes some hosts the members.
func MigrateTo(hosts []string) advice.Command {
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))
	return advice.Run(advice.TargetMigrate, strings.Join(hosts, ","))
}
