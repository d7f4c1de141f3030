package sop

import (
	"fmt"
	"slices"
	"time"
)

// sameHash: the members that hashed the same span came to the same hash.
// Only what a compaction has left behind is compared: any other revision would stop
// writes for seconds.
func sameHash() Safeguard {
	return Safeguard{Name: "same-hash", Show: "etcdctl endpoint hashkv --cluster --rev=COMPACTED",
		Holds: func(v View) error {
			type span struct{ since, to int64 }
			seen := map[span]Look{}
			for _, l := range v.Looks {
				if !l.Hashed {
					continue
				}
				hashed := span{l.HashSince, l.HashTo}
				if other, ok := seen[hashed]; ok && other.Hash != l.Hash {
					return &Refusal{Host: l.Host, Found: fmt.Sprintf("at revision %d, %s has hash %d and %s has hash %d: "+
						"the data is corrupt on at least one of them", l.HashTo, l.Host, l.Hash, other.Host, other.Hash),
						Needed: "the same data on all members", Hint: "find the corrupt member before any data is copied from it: status"}
				}
				seen[hashed] = l
			}
			return nil
		}}
}

// dataCompared: before newcomers are made from a large database, it is known whether
// the voters have the same; else sameHash has said nothing. One that was itself made from
// the others' within a day, as by a run that was cut off, need not be compared.
func dataCompared() Safeguard {
	return Safeguard{Name: "data-compared", Show: "etcdctl endpoint hashkv --cluster --rev=COMPACTED",
		Risk: "a voter with corrupt data goes unnoticed, and the new members may copy their data from it",
		Holds: func(v View) error {
			if v.compared(v.Voters()) == nil { // to find out who was added takes a hash for each second of the day
				return nil
			}
			return v.compared(slices.DeleteFunc(v.Voters(), func(m Member) bool { return v.addedWithin(v.HostOf(m), 24*time.Hour) }))
		}}
}

// large reports whether the database is too large for its hash to be asked for where
// that is not cached. Smaller ones that cannot be compared are young, and their clusters
// are not held up for it.
func (v View) large() bool {
	size, _ := v.copying()
	return size > hashable
}

// compared names a voter whose hash was asked for and says nothing of the others'
// data, if there is one.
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
			continue // it was not asked in this look, or does not answer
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
