package result

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/sop"
)

// CheckerRecords converts a journal for the checkers. sop.ReadJournal has given the records
// of the first release their action kinds.
func CheckerRecords(journal []sop.Record) []check.Record {
	all := make([]check.Record, len(journal))
	for i, r := range journal {
		all[i] = check.Record{At: r.Time, Seq: r.Seq, Step: r.Step, Title: r.Title, Host: r.Host, State: check.RecordState(r.State), Act: r.Act, Detail: r.Detail}
		if r.State == sop.Warned {
			all[i].Waived = r.Safeguard
		}
		if r.Act != "" {
			all[i].Effect = effectOf(r.ActKind)
		}
		if r.ActHost != "" && !leavesHostAlone(r.ActKind) {
			all[i].Host = r.ActHost
		}
	}
	return all
}

// effectOf returns what an action of a kind does to the cluster.
func effectOf(kind sop.ActKind) check.Effect {
	switch kind {
	case sop.ActSaveSnapshot:
		return check.SavesSnapshot
	case sop.ActAddLearner:
		return check.AddsLearner
	case sop.ActPromote:
		return check.Promotes
	case sop.ActRemoveMember:
		return check.RemovesMember
	case sop.ActTransferLeader:
		return check.MovesLeader
	case sop.ActEnableDowngrade, sop.ActCancelDowngrade:
		return check.TurnsVersion
	case sop.ActCallLocal:
		return check.CallsFunction
	case sop.ActRemoveUser:
		return check.DropsUser
	case sop.ActAddUser, sop.ActGrantRole:
		return check.MakesUser
	case sop.ActRefreshEndpoints:
		return check.NamesMembers
	case sop.ActSetAside, sop.ActDelete:
		return check.TakesData
	case sop.ActStopEtcd:
		return check.StopsMember
	case sop.ActStartEtcd:
		return check.StartsMember
	case sop.ActRestartEtcd:
		return check.RestartsMember
	}
	return check.Other
}

// leavesHostAlone reports whether an action names a host but changes nothing on it. Such
// an action must not excuse a changed file on that host.
func leavesHostAlone(kind sop.ActKind) bool {
	return slices.Contains([]sop.ActKind{sop.ActTransferLeader, sop.ActAddToInventory, sop.ActRemoveFromInventory, sop.ActIssueCert}, kind)
}

// ReadJournal reads a journal file. One that does not exist has no records.
func ReadJournal(path string) ([]sop.Record, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read journal: %w", err)
	}
	defer f.Close()
	return sop.ReadJournal(f)
}
