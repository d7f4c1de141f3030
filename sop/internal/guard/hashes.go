package guard

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// SameHash requires that no two members contradict each other in their hashes, revisions or logs.
func SameHash() plan.Safeguard {
	return plan.Check(safeguard.SameHash, func(v view.View) error {
		members := view.RunningCopies(v)
		for i, c := range members {
			if others := copies.Conflicting(c, members[:i]); len(others) > 0 {
				return &plan.Refusal{
					Host:   c.Host,
					Found:  copies.Compare(c, others[0]).Why + ": the data is corrupt on at least one of them",
					Needed: "the same data on all members",
					Hint: advice.Say("find the corrupt member before any data is copied from it: %s",
						advice.StatusAsRoot()),
				}
			}
		}
		return nil
	})
}

// HashesEqual reports whether all voters have the same hash at their newest revision.
func HashesEqual(v view.View) bool {
	voters := slices.DeleteFunc(view.RunningCopies(v), func(c copies.Copy) bool { return !c.Voter })
	for i := range voters {
		voters[i].Log = nil // equal logs do not prove equal databases
	}
	allAnswer := len(voters) > 0 && len(voters) == len(v.Voters())
	mayDiffer := func(c copies.Copy) bool { return copies.Compare(c, voters[0]).Relation != copies.Same }
	return allAnswer && !slices.ContainsFunc(voters[1:], mayDiffer)
}

// HashesCompared requires that the voters' hashes could be compared before new members copy a
// large database. Otherwise SameHash proves nothing. A voter that copied its data from the
// others within the last day, for example in an interrupted run, need not be compared.
func HashesCompared() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.DataCompared, func(v view.View) error {
		if CheckHashesComparable(v, v.Voters()) == nil { // checked first, because WasAddedWithin computes a hash for each second of the day
			return nil
		}
		return CheckHashesComparable(v, slices.DeleteFunc(v.Voters(), func(m view.Member) bool { return WasAddedWithin(v, v.HostOf(m), 24*time.Hour) }))
	}))
}

// TooLargeToHash reports whether the database is too large to request a hash that is not cached. A
// smaller database that cannot be compared is new, and does not block a procedure.
func TooLargeToHash(v view.View) bool {
	size, _ := EstimateCopy(v)
	return size > MaxHashedSize
}

// CheckHashesComparable returns a refusal for the first voter whose hash was requested and cannot be
// compared with those of the others.
func CheckHashesComparable(v view.View, voters []view.Member) error {
	var first *view.Look
	for _, m := range voters {
		l := v.LookOf(m.ID)
		why := l.Unhashed
		hint := advice.Say("etcd computes a hash when it compacts: run %s, then run the same command again",
			advice.Compact())
		switch {
		case why != "" && !version.Etcd(l.Version).Has(version.CachesHashes):
			hint = advice.Say("upgrade to a newer patch release first, or add -waive=data-compared")
		case why != "":
		case !l.Hashed:
			continue // not queried in this observation, or not responding
		case first == nil:
			first = &l
			continue
		case l.HashTo == first.HashTo && l.HashSince == first.HashSince:
			continue
		default:
			why = "its hash covers different revisions than those of the other voters"
		}
		return &plan.Refusal{
			Host:   v.HostOf(m),
			Found:  "it is unknown whether the voters have the same data: " + why,
			Needed: "the same hash on all voters, at the same compacted revision",
			Hint:   hint,
		}
	}
	return nil
}

// DataRisk says why the data of a serving cluster needs attention, or returns "".
func DataRisk(v view.View) string {
	switch {
	case !v.Linear:
	case len(view.RivalCopies(v)) > 0 || SameHash().Holds(v) != nil:
		return "the hosts do not have the same data"
	case v.LostHistoryEvidence() != "" && !slices.Contains(v.WaivedSafeguards, ClusterIDAsRecorded().Name):
		return "the cluster has lost writes"
	case slices.ContainsFunc(v.Voters(), func(m view.Member) bool { return view.DataLossAtRestart(v, v.HostOf(m)) != "" }):
		return "a member would lose its data at the next restart"
	}
	return ""
}

// MaxHashedSize is the largest backend for which a hash is computed. Writes block while etcd
// computes it: for 80 to 90 ms with 300 MB, and for seconds with a gibibyte of small keys. The
// limit does not apply under a CORRUPT alarm, when there are no writes to block and the hash
// is essential.
const MaxHashedSize = 128 << 20
