package sop

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A member that was created from a snapshot after a compaction hashes from that revision on.
// The other members have the hash of the range before it, so the hashes cannot be compared.
func TestHashesOfUnlikeSpans(t *testing.T) {
	v := View{Looks: []Look{
		{Host: "10.10.10.10", MemberID: 1, HashTo: 96, HashSince: 12, Hash: 1, Hashed: true},
		{Host: "10.10.10.13", MemberID: 2, HashTo: 96, HashSince: 96, Hash: 2, Hashed: true},
	}}
	voters := []Member{{ID: 1}, {ID: 2}}
	require.NoError(t, sameHash().Holds(v))
	require.ErrorContains(t, v.compared(voters), "its hash covers different revisions")
	v.Looks[1].HashSince = 12
	require.ErrorContains(t, sameHash().Holds(v), "the data is corrupt")
	require.NoError(t, v.compared(voters))
}
