package describe

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// describeAdmin describes what the admin host keeps next to the inventory.
func (c *capturer) describeAdmin(history journal.History) {
	state := c.v.Admin
	c.Admin.Recorded = recordedCluster(c.v)
	c.Admin.Login = c.Auth && c.v.FirstAuthRejection() == nil
	c.Admin.Pending = slices.Clone(state.PendingUpdates)
	c.Admin.Runs = notableRuns(history.OfCluster(state.ClusterID))
	if state.CA != "" {
		c.Admin.CA = partOfCA(state)
		c.Admin.CAExpires = wholeSeconds(pki.NotAfter(state.Signer))
	}
	if state.Snapshot != nil {
		c.Admin.Snapshot = wholeSeconds(state.Snapshot.Taken)
		c.Admin.SnapshotRevision = state.Snapshot.Revision
	}
	if state.Restoring != nil && !state.Restoring.Done {
		c.noteUnknown("the record and the work directories of the interrupted restore")
	}
}

// recordedCluster says whose cluster ID the admin host has recorded.
func recordedCluster(v view.View) string {
	switch {
	case v.Admin.ClusterID == 0:
		return ""
	case v.Exists() && v.ClusterID() != v.Admin.ClusterID:
		return "other"
	}
	return "this"
}

// partOfCA says what files/pki has of its CA.
func partOfCA(state view.AdminView) string {
	if state.External {
		return "certificate"
	}
	return "key"
}

// notableRuns returns the last runs that changed the members, or that were interrupted and not finished later.
func notableRuns(history journal.History) []capture.Run {
	const most = 30
	var runs []capture.Run
	for _, records := range history {
		run := summarizeRun(records)
		if run.Interrupted == "" {
			markFinished(runs, run.Procedure)
		}
		runs = append(runs, run)
	}
	runs = slices.DeleteFunc(runs, func(r capture.Run) bool {
		changedMembers := len(r.Added)+len(r.Removed) > 0
		return !changedMembers && r.Interrupted == ""
	})
	return runs[max(0, len(runs)-most):]
}

// markFinished records that a run has finished what earlier runs of the same command began.
func markFinished(earlier []capture.Run, procedure string) {
	for n := range earlier {
		if earlier[n].Procedure == procedure {
			earlier[n].Interrupted = ""
		}
	}
}

func summarizeRun(records []journal.Record) capture.Run {
	run := capture.Run{Procedure: withoutFileName(records[0].Procedure), Began: wholeSeconds(records[0].Time)}
	for _, r := range records {
		switch r.State {
		case journal.Finished:
			run.Interrupted = ""
		case journal.Recorded:
			run.Interrupted = cmp.Or(string(r.StepID), "unknown") // unless a later record finishes the run
			noteMemberChange(&run, r)
		}
	}
	return run
}

func noteMemberChange(run *capture.Run, r journal.Record) {
	if r.ActHost == "" {
		return
	}
	switch r.ActKind {
	case plan.ActAddLearner:
		run.Added = append(run.Added, r.ActHost)
	case plan.ActRemoveMember:
		run.Removed = append(run.Removed, r.ActHost)
	}
}

// withoutFileName returns only the target of a command that has a character which no host and no flag has.
func withoutFileName(command string) string {
	isOfFileName := func(r rune) bool { return r > 'z' || strings.ContainsRune(`/\'"()[]%+@*`, r) }
	if !strings.ContainsFunc(command, isOfFileName) {
		return command
	}
	target, _, _ := strings.Cut(command, " ")
	return target
}
