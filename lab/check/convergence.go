package check

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// HashesAgree checks that all members have the same key space, by comparing its hash at one
// compacted revision.
func HashesAgree() Checker {
	return Checker{Name: "hashes-agree", Check: func(_ context.Context, e Evidence) error {
		if err := e.answered(); err != nil {
			return err
		}
		first := e.Views[0]
		var unlike, unsure []error
		for _, v := range e.Views {
			switch {
			case v.HashErr != "":
				unsure = append(unsure, Undecidedf("member at %s: %s", v.Endpoint, v.HashErr))
			case v.HashRevision == 0:
				unsure = append(unsure, Undecidedf("the hash of the member at %s was not requested", v.Endpoint))
			case v.HashRevision != first.HashRevision || v.CompactRevision != first.CompactRevision:
				unsure = append(unsure, Undecidedf("hashes cover revisions %d to %d at %s and %d to %d at %s",
					first.CompactRevision, first.HashRevision, first.Endpoint, v.CompactRevision, v.HashRevision, v.Endpoint))
			case v.Hash != first.Hash:
				unlike = append(unlike, Violationf("at revision %d the hash is %08x at %s and %08x at %s",
					v.HashRevision, first.Hash, first.Endpoint, v.Hash, v.Endpoint))
			}
		}
		if unlike != nil {
			return errors.Join(unlike...)
		}
		return errors.Join(unsure...)
	}}
}

// MembershipAgrees checks that all members report the same cluster and member list, with
// the intended peer URLs, and that every member is a started voter. If no members were
// specified as intended, a change may be half done, so a learner or an unstarted member in
// the list is no violation.
func MembershipAgrees() Checker {
	return Checker{Name: "membership-agrees", Check: func(_ context.Context, e Evidence) error {
		// Report clear violations even if a member did not answer.
		var wrong []error
		bad := func(format string, a ...any) { wrong = append(wrong, Violationf(format, a...)) }
		var heard []View
		for _, v := range e.Views {
			if v.Err == "" {
				heard = append(heard, v)
			}
		}
		known := len(e.Intended) > 0
		for _, v := range heard {
			first := heard[0]
			if v.ClusterID != first.ClusterID {
				bad("cluster ID is %x at %s and %x at %s", first.ClusterID, first.Endpoint, v.ClusterID, v.Endpoint)
			}
			if v.IsLearner {
				bad("member %x at %s reports that it is a learner", v.MemberID, v.Endpoint)
				continue // a learner does not serve a linearizable member list
			}
			self := false
			for _, m := range v.Members {
				self = self || m.ID == v.MemberID
				if m.IsLearner && known {
					bad("member %s is a learner in the member list of %s", m, v.Endpoint)
				}
				if m.Name == "" && known {
					bad("member %s has not started, according to %s", m, v.Endpoint)
				}
			}
			if !self {
				bad("member %x at %s is not in its own member list", v.MemberID, v.Endpoint)
			}
			if !slices.EqualFunc(sorted(first.Members), sorted(v.Members), equal) && !first.IsLearner {
				bad("members are %v at %s and %v at %s", sorted(first.Members), first.Endpoint, sorted(v.Members), v.Endpoint)
			}
			if have, want := peerURLs(v.Members), slices.Sorted(slices.Values(e.Intended)); known && !slices.Equal(have, want) {
				bad("peer URLs are %v at %s, expected %v", have, v.Endpoint, want)
			}
		}
		if wrong != nil {
			return errors.Join(wrong...)
		}
		if err := e.answered(); err != nil {
			return err
		}
		if !known && e.Halfway {
			return nil
		}
		if !known {
			return Undecidedf("the expected members were not specified")
		}
		for _, m := range e.Views[0].Members {
			if !slices.ContainsFunc(e.Views, func(v View) bool { return v.MemberID == m.ID }) {
				return Undecidedf("member %s was not queried", m)
			}
		}
		return nil
	}}
}

func sorted(members []Member) []Member {
	return slices.SortedFunc(slices.Values(members), func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
}

func equal(a, b Member) bool {
	return a.ID == b.ID && a.Name == b.Name && a.IsLearner == b.IsLearner &&
		slices.Equal(slices.Sorted(slices.Values(a.PeerURLs)), slices.Sorted(slices.Values(b.PeerURLs))) &&
		slices.Equal(slices.Sorted(slices.Values(a.ClientURLs)), slices.Sorted(slices.Values(b.ClientURLs)))
}

func peerURLs(members []Member) []string {
	var all []string
	for _, m := range members {
		all = append(all, m.PeerURLs...)
	}
	slices.Sort(all)
	return all
}
