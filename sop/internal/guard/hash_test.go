package guard_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A member that was created from a snapshot after a compaction hashes from that revision on.
// The other members have the hash of the range before it, so the hashes cannot be compared.
func TestHashesOfUnlikeSpans(t *testing.T) {
	v := view.View{Looks: []view.Look{
		{Host: "10.10.10.10", MemberID: 1, HashTo: 96, HashSince: 12, Hash: 1, Hashed: true},
		{Host: "10.10.10.13", MemberID: 2, HashTo: 96, HashSince: 96, Hash: 2, Hashed: true},
	}}
	voters := []view.Member{{ID: 1}, {ID: 2}}
	require.NoError(t, guard.SameHash().Holds(v))
	require.ErrorContains(t, guard.CheckHashesComparable(v, voters), "its hash covers different revisions")
	v.Looks[1].HashSince = 12
	require.ErrorContains(t, guard.SameHash().Holds(v), "the data is corrupt")
	require.NoError(t, guard.CheckHashesComparable(v, voters))
}
