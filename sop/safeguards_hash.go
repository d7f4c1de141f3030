package sop

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/copies"
)

// sameHash requires that no two members contradict each other in their hashes, revisions or logs.
func sameHash() Safeguard {
	return Safeguard{Name: "same-hash", Show: "etcdctl endpoint hashkv --cluster --rev=COMPACTED",
		Holds: func(v View) error {
			members := runningCopies(v)
			for i, c := range members {
				if others := copies.Conflicting(c, members[:i]); len(others) > 0 {
					return &Refusal{Host: c.Host, Found: copies.Compare(c, others[0]).Why + ": the data is corrupt on at least one of them",
						Needed: "the same data on all members", Hint: "find the corrupt member before any data is copied from it: status"}
				}
			}
			return nil
		}}
}

// provedEqual reports whether all voters have the same hash at their newest revision.
func provedEqual(v View) bool {
	voters := slices.DeleteFunc(runningCopies(v), func(c copies.Copy) bool { return !c.Voter })
	for i := range voters {
		voters[i].Log = nil // equal logs do not prove equal databases
	}
	return len(voters) > 0 && len(voters) == len(v.Voters()) &&
		!slices.ContainsFunc(voters[1:], func(c copies.Copy) bool { return copies.Compare(c, voters[0]).Relation != copies.Same })
}

// dataCompared requires that the voters' hashes could be compared before new members copy a
// large database. Otherwise sameHash proves nothing. A voter that copied its data from the
// others within the last day, for example in an interrupted run, need not be compared.
func dataCompared() Safeguard {
	return waivable(Safeguard{Name: "data-compared", Show: "etcdctl endpoint hashkv --cluster --rev=COMPACTED",
		Holds: func(v View) error {
			if v.compared(v.Voters()) == nil { // checked first, because addedWithin computes a hash for each second of the day
				return nil
			}
			return v.compared(slices.DeleteFunc(v.Voters(), func(m Member) bool { return v.addedWithin(v.HostOf(m), 24*time.Hour) }))
		}})
}

// large reports whether the database is too large to request a hash that is not cached. A
// smaller database that cannot be compared is new, and does not block a procedure.
func (v View) large() bool {
	size, _ := v.copying()
	return size > hashable
}

// compared returns a refusal for the first voter whose hash was requested and cannot be
// compared with those of the others.
func (v View) compared(voters []Member) error {
	var first *Look
	for _, m := range voters {
		l := v.LookOf(m.ID)
		why, hint := l.Unhashed, "etcd computes a hash when it compacts: run compact -keep=N, then run the same command again"
		switch {
		case why != "" && !cachesHashes(l.Version):
			hint = "upgrade to a newer patch release first, or add -waive=data-compared"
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
		return &Refusal{Host: v.HostOf(m), Found: "it is unknown whether the voters have the same data: " + why, Needed: "the same hash on all voters, at the same compacted revision",
			Hint: hint}
	}
	return nil
}
