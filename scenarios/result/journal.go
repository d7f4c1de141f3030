package result

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// CheckerRecords converts a journal for the checkers. sop.ReadJournal has given the records
// of the first release their action kinds.
func CheckerRecords(log []journal.Record) []check.Record {
	all := make([]check.Record, len(log))
	hasCopy := map[string]bool{} // by host
	for i, r := range NumberedThrough(log) {
		all[i] = check.Record{At: r.Time, Seq: r.Seq, Step: r.Step, Title: r.Title, Host: r.Host, State: check.RecordState(r.State), Act: r.Act, Detail: r.Detail}
		if r.State == journal.Warned {
			all[i].Waived = r.Safeguard
		}
		if r.Act != "" {
			all[i].Effect = effectOf(r.ActKind)
		}
		switch {
		case r.ActKind == plan.ActCopyData:
			hasCopy[r.ActHost] = true
		case r.ActKind == plan.ActSetAside && hasCopy[r.ActHost]: // the member has moved to that copy
			all[i].Effect = check.Other
		}
		if r.ActHost != "" && !leavesHostAlone(r.ActKind) {
			all[i].Host = r.ActHost
		}
	}
	return all
}

// effectOf returns what an action of a kind does to the cluster.
func effectOf(kind plan.ActKind) check.Effect {
	switch kind {
	case plan.ActSaveSnapshot:
		return check.SavesSnapshot
	case plan.ActAddLearner:
		return check.AddsLearner
	case plan.ActPromote:
		return check.Promotes
	case plan.ActRemoveMember:
		return check.RemovesMember
	case plan.ActTransferLeader:
		return check.MovesLeader
	case plan.ActEnableDowngrade, plan.ActCancelDowngrade:
		return check.TurnsVersion
	case plan.ActCallLocal:
		return check.CallsFunction
	case plan.ActRemoveUser:
		return check.DropsUser
	case plan.ActAddUser, plan.ActGrantRole:
		return check.MakesUser
	case plan.ActRefreshEndpoints:
		return check.NamesMembers
	case plan.ActSetAside, plan.ActDelete:
		return check.TakesData
	case plan.ActStopEtcd:
		return check.StopsMember
	case plan.ActStartEtcd:
		return check.StartsMember
	case plan.ActRestartEtcd:
		return check.RestartsMember
	}
	return check.Other
}

// leavesHostAlone reports whether an action names a host but changes nothing on it. Such
// an action must not excuse a changed file on that host.
func leavesHostAlone(kind plan.ActKind) bool {
	return slices.Contains([]plan.ActKind{plan.ActTransferLeader, plan.ActAddToInventory, plan.ActRemoveFromInventory, plan.ActIssueCert}, kind)
}

// ReadJournal reads a journal file. One that does not exist has no records.
func ReadJournal(path string) ([]journal.Record, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read journal: %w", err)
	}
	defer f.Close()
	return journal.ReadJournal(f)
}

// NumberedThrough returns a journal in which no two steps have the same number. Each part of apply or of a runbook
// numbers its steps from 1, as does a run that plans again. A part of a runbook has no record of its beginning, so it
// begins where a number is used again.
func NumberedThrough(log []journal.Record) []journal.Record {
	all := slices.Clone(log)
	var offset, highest int
	last := map[int]journal.Record{} // of each step of the present part
	for i, r := range log {
		earlier, isUsed := last[r.Step]
		hasEnded := earlier.State == journal.Done || earlier.State == journal.Skipped
		isAnother := earlier.StepID != r.StepID || earlier.Of != r.Of
		beginsRun := r.Step == 0 && r.State == journal.Began
		if beginsRun || (isUsed && r.State != journal.Warned && (hasEnded || isAnother)) {
			offset = highest
			clear(last)
		}
		if r.Step == 0 {
			continue
		}
		if r.State != journal.Warned {
			last[r.Step] = r
		}
		all[i].Step += offset
		highest = max(highest, all[i].Step)
	}
	return all
}
