package incidents

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// An advised command may fail only for a reason that status could not know, and that the lab knows.

// A failedRemedy is an advised command that did not succeed, with what the lab saw. Hosts are
// known by their numbers in the incident.
type failedRemedy struct {
	rig.Outcome
	target string
	// exited are the hosts that the command names and on which etcd has exited, for the first time.
	exited []int
	// beganServing are the hosts that serve or lead now, did not serve when status ran, and were not started by a remedy.
	beganServing []int
}

// lastStep returns the last record of a step.
func lastStep(log []journal.Record) journal.Record {
	for _, r := range slices.Backward(log) {
		if r.StepID != "" {
			return r
		}
	}
	return journal.Record{}
}

// excusedBy reports whether an incident justifies the failure.
func (f failedRemedy) excusedBy(in incident.Incident) bool {
	switch f.Status {
	case output.ExitFailed: // the start has revealed a fault that nothing showed before
		atStart := slices.Contains([]plan.StepID{plan.StepStart, plan.StepWaitMember}, lastStep(f.Journal).StepID)
		timedOut := f.Ended.Sub(f.Began) >= plan.StandardDeadlines()[plan.Starting]
		return f.target == "startMember" && atStart && !timedOut && slices.ContainsFunc(f.exited, in.MayCrash)
	case output.ExitRefused: // wiped members have founded a cluster since status ran
		aboutServingCluster := []string{"second-cluster", "votes", "living-quorum", "remembered-cluster", "inventory-agrees", "last-copy"}
		return slices.Contains(aboutServingCluster, refusedBy(f.Journal)) && in.New && slices.ContainsFunc(f.beganServing, in.Wipes)
	}
	return false
}

// refusedBy returns the safeguard that refused a run, or "".
func refusedBy(log []journal.Record) string {
	if i := slices.IndexFunc(log, func(r journal.Record) bool { return r.State == journal.Refused }); i >= 0 {
		return log[i].Safeguard
	}
	return ""
}

// observeFailure adds to the outcome of a command what the lab knows.
func (s *simulation) observeFailure(args []string, o rig.Outcome) failedRemedy {
	f, serving := failedRemedy{Outcome: o, target: args[0]}, s.serving()
	if len(serving) > 0 { // their leader may not have finished its start, and then answers no client
		serving = append(serving, s.leaderOf(serving[0]))
	}
	for n, h := range s.hosts {
		if slices.Contains(serving, h) && !slices.Contains(s.expectedUp, h) {
			f.beganServing = append(f.beganServing, n)
		}
		named := len(args) > 1 && slices.Contains(strings.Split(args[1], ","), s.Rig.ListedAs(h))
		if o.Status == output.ExitFailed && named && !s.crashed[h] && s.until(3*time.Second, func() bool { return s.pid(h) == 0 }) {
			f.exited, s.crashed[h] = append(f.exited, n), true
		}
	}
	return f
}

// lacksPackage returns the host on which a run failed to install etcd, if the lab has left that host
// without etcd. The hosts of the embedded lab have no package manager.
func (s *simulation) lacksPackage(o rig.Outcome) (host string, found bool) {
	spare, step := s.hosts[len(s.hosts)-1], lastStep(o.Journal)
	isBare := s.Rig.Layout != nil && !s.Rig.Layout.Packaged && !s.installed
	return spare, o.Status == output.ExitFailed && step.StepID == plan.StepInstallEtcd && s.Rig.Address(step.Host) == spare && isBare
}

func TestFailedRemedyNeedsAReasonInTheIncident(t *testing.T) {
	in, err := incident.Parse("3 env new; rot-wal 0; stop 0 1; reinstall 2")
	require.NoError(t, err)
	crash := failedRemedy{target: "startMember", exited: []int{0},
		Outcome: rig.Outcome{Status: output.ExitFailed, Journal: []journal.Record{{StepID: plan.StepWaitMember}, {State: journal.Failed}}}}
	race := failedRemedy{target: "restore", beganServing: []int{2},
		Outcome: rig.Outcome{Status: output.ExitRefused, Journal: []journal.Record{{State: journal.Refused, Safeguard: "living-quorum"}}}}
	require.True(t, crash.excusedBy(in))
	require.True(t, race.excusedBy(in))

	rejects := func(why string, f failedRemedy, change func(*failedRemedy)) {
		change(&f)
		require.False(t, f.excusedBy(in), why)
	}
	rejects("no member has exited", crash, func(f *failedRemedy) { f.exited = nil })
	rejects("an intact member has exited", crash, func(f *failedRemedy) { f.exited = []int{1} })
	rejects("another step has failed", crash, func(f *failedRemedy) { f.Journal = []journal.Record{{StepID: plan.StepStop}} })
	rejects("it has timed out", crash, func(f *failedRemedy) { f.Ended = f.Began.Add(time.Hour) })
	rejects("another procedure", crash, func(f *failedRemedy) { f.target = "addMember" })
	rejects("an intact member serves", race, func(f *failedRemedy) { f.beganServing = []int{1} })
	rejects("another safeguard", race, func(f *failedRemedy) { f.Journal = []journal.Record{{State: journal.Refused, Safeguard: "disk"}} })
}
