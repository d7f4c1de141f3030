package view_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/view"
)

// canCommit is a brute-force reference for the quorum arithmetic. It tries all sets to find a
// set of live voters that intersects every majority. Voter i is bit i, and the dead voters are
// the highest bits.
func canCommit(voters, dead int) bool {
	alive := uint(1)<<(voters-dead) - 1
	var majorities []uint
	for set := range uint(1) << voters {
		if 2*ones(set) > voters {
			majorities = append(majorities, set)
		}
	}
	for _, q := range majorities {
		if q&^alive != 0 {
			continue
		}
		meets := true
		for _, other := range majorities {
			meets = meets && q&other != 0
		}
		if meets {
			return true
		}
	}
	return false
}

func ones(set uint) (n int) {
	for ; set != 0; set &= set - 1 {
		n++
	}
	return n
}

// verdictOf computes a Verdict with canCommit. The old voters must be able to commit the
// change, and the cluster must be able to commit afterwards. If it could not commit with one
// more dead voter, the verdict is NoSpare.
func verdictOf(voters, dead, votersAfter, deadAfter, deadAtWorst int) view.Verdict {
	switch {
	case votersAfter < 1 || !canCommit(voters, dead) || !canCommit(votersAfter, deadAtWorst):
		return view.NoQuorum
	case votersAfter == deadAfter || !canCommit(votersAfter, deadAfter+1):
		return view.NoSpare
	}
	return view.Allowed
}

func TestVotesAgainstTwin(t *testing.T) {
	for n := 1; n <= 7; n++ {
		for d := 0; d <= n; d++ {
			v := view.Votes{Voters: n, Dead: d}
			name := fmt.Sprintf("%d voters, %d dead", n, d)
			require.Equal(t, canCommit(n, d), v.HasQuorum(), name)
			spare := -1
			for d+spare < n && canCommit(n, d+spare+1) {
				spare++
			}
			if v.HasQuorum() {
				require.Equal(t, spare, v.Spare(), name)
			} else {
				require.Negative(t, v.Spare(), name)
			}
			// The new member counts as dead for the quorum. It counts as alive for the spare,
			// because it was just observed.
			promote := verdictOf(n, d, n+1, d, d+1)
			if n == 1 && d == 0 {
				promote = view.NoSpare // the only way to grow a single-member cluster
			}
			require.Equal(t, promote, v.Promote(), "promote, %s", name)
			if d > 0 {
				require.Equal(t, verdictOf(n, d, n-1, d-1, d-1), v.RemoveDead(), "remove a dead one, %s", name)
			} else {
				require.Equal(t, view.NoQuorum, v.RemoveDead(), "there is none, %s", name)
			}
			if d < n {
				require.Equal(t, verdictOf(n, d, n-1, d, d), v.RemoveLiving(), "remove a living one, %s", name)
				restart := view.NoQuorum
				switch {
				case canCommit(n, d+1):
					restart = view.Allowed
				case d == 0 && n <= 2:
					restart = view.NoSpare
				}
				require.Equal(t, restart, v.Restart(), "restart, %s", name)
			}
		}
	}
}

// The full table of verdicts is kept in readable form in testdata/votes.txt.
func TestVotesTable(t *testing.T) {
	datadriven.RunTest(t, "../testdata/votes.txt", func(t *testing.T, d *datadriven.TestData) string {
		var most int
		d.ScanArgs(t, "voters", &most)
		var b strings.Builder
		fmt.Fprintf(&b, "%-8s%-6s%-8s%-11s%-13s%-15s%s\n", "voters", "dead", "spare", "promote", "remove-dead", "remove-living", "restart")
		for n := 1; n <= most; n++ {
			for dead := 0; dead <= n; dead++ {
				v := view.Votes{Voters: n, Dead: dead}
				cell := func(there bool, verdict view.Verdict) string {
					if !there {
						return "-"
					}
					return verdict.String()
				}
				fmt.Fprintf(&b, "%-8d%-6d%-8d%-11s%-13s%-15s%s\n", n, dead, v.Spare(), v.Promote(),
					cell(dead > 0, v.RemoveDead()), cell(dead < n, v.RemoveLiving()), cell(dead < n, v.Restart()))
			}
		}
		return b.String()
	})
}

// Selected verdicts, written out explicitly.
func TestVotesByHand(t *testing.T) {
	require.Equal(t, view.NoSpare, view.Votes{Voters: 1, Dead: 0}.Promote(), "1 to 2 is the exception")
	require.Equal(t, view.Allowed, view.Votes{Voters: 2, Dead: 0}.Promote())
	require.Equal(t, view.NoQuorum, view.Votes{Voters: 3, Dead: 1}.Promote(), "remove the dead one first")
	require.Equal(t, view.NoSpare, view.Votes{Voters: 3, Dead: 1}.RemoveDead(), "lowers nothing")
	require.Equal(t, view.NoSpare, view.Votes{Voters: 3, Dead: 0}.RemoveLiving(), "waived by name")
	require.Equal(t, view.NoSpare, view.Votes{Voters: 2, Dead: 0}.RemoveLiving())
	require.Equal(t, view.NoQuorum, view.Votes{Voters: 1, Dead: 0}.RemoveLiving(), "the last one stays")
	require.Equal(t, view.NoQuorum, view.Votes{Voters: 2, Dead: 1}.RemoveDead(), "nobody is left to commit it")
	require.Equal(t, view.NoSpare, view.Votes{Voters: 5, Dead: 1}.RemoveLiving())
}
