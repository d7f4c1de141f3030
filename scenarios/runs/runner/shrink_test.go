package runner

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

func TestShrink(t *testing.T) {
	noise := fault.Pause(fault.Follower)
	s := scenario.Scenario{Name: "x", Procedure: "addMember " + fake.Host13, Ending: scenario.Survives(scenario.SameAgain, "restart"), Start: scenario.Start{Spares: 1, Before: []string{"restart", "reloadConfig"}},
		Strikes: []scenario.Strike{{Fault: noise}, {At: moment.Before("start etcd"), Fault: fault.Kill(fault.Leader)}, {Fault: noise}, {At: moment.Before("promote to voter"), Fault: fault.KillOperator()}, {Fault: noise}}}
	played := 0
	needs := func(s scenario.Scenario, f fault.Fault) bool {
		return slices.ContainsFunc(s.Strikes, func(k scenario.Strike) bool { return k.Fault.String() == f.String() })
	}
	small := shrink(s, func(s scenario.Scenario) bool {
		played++
		return needs(s, fault.Kill(fault.Leader)) && needs(s, fault.KillOperator()) && slices.Contains(s.Start.Before, "reloadConfig")
	})
	require.Len(t, small.Strikes, 2)
	require.Equal(t, []string{"reloadConfig"}, small.Start.Before)
	require.Equal(t, []string{scenario.SameAgain}, small.Ending.Then, "what a dead operator leaves is no failure")
	require.True(t, small.Quiet)
	require.Equal(t, s.Name, small.Name, "its seed comes from that")
	require.Len(t, s.Strikes, 5, "the row that failed is as it was")
	require.Less(t, played, 40)

	require.Equal(t, s.Name, shrink(s, func(scenario.Scenario) bool { return false }).Name)

	all := func(scenario.Scenario) bool { return true }
	for _, e := range []scenario.Ending{{Killed: true, Then: []string{scenario.SameAgain}}, {Statuses: []int{1, 4, 130}, Then: []string{"removeMember " + fake.Host13}}, {MayDie: true, Then: []string{scenario.SameAgain}}} {
		require.Len(t, shrink(scenario.Scenario{Ending: e}, all).Ending.Then, 1, e.String())
	}
	for _, e := range []scenario.Ending{{Then: []string{"restart"}}, scenario.Then(scenario.Refuses("votes"), scenario.SameAgain)} {
		require.Empty(t, shrink(scenario.Scenario{Ending: e}, all).Ending.Then, e.String())
	}
}

// A shrunk scenario must fail for the same reason as the original.
func TestFailsAs(t *testing.T) {
	of := func(all ...result.Finding) execute.Result {
		r := execute.Result{}
		for _, f := range all {
			result.BlameFinding(&r.Summary, f)
		}
		return r
	}
	lost := result.Finding{Checker: "no-acked-write-lost", Verdict: result.Violation, Reason: "3 acknowledged writes are missing"}
	votes := result.Finding{Checker: "votes-kept", Verdict: result.Violation, Reason: "there is no quorum"}
	ended := func(why string) result.Finding {
		return result.Finding{Verdict: result.Violation, Reason: "addMember 10.10.10.13: exit status 1, 0 was wanted: Error: " + why + "\nSafe to walk away"}
	}
	unsure := result.Finding{Verdict: result.Unknown, Reason: "kill leader never bit"}
	require.True(t, failsAs(of(votes, lost), of(unsure, lost, votes)))
	require.False(t, failsAs(of(votes), of(lost, votes)), "the first is what it is about")
	require.False(t, failsAs(of(result.Finding{Checker: lost.Checker, Verdict: result.Unknown}), of(lost)), "nobody can tell")
	require.True(t, failsAs(of(ended("promote 10.10.10.13: no answer within 4.1s")), of(ended("promote 10.10.10.14: no answer within 4s"))))
	require.False(t, failsAs(of(ended("refused by safeguard lock")), of(ended("refused by safeguard votes"))))
	require.False(t, failsAs(of(), of(lost)))
	members := func(why string) result.Finding {
		return result.Finding{Checker: "membership-agrees", Verdict: result.Violation, Reason: "violation: " + why}
	}
	two := of(members("peer URLs are [https://10.10.10.10:2380] at https://10.10.10.10:2379, [] were intended\nviolation: cluster ID is 1a at x and 2b at y"))
	require.True(t, failsAs(of(members("peer URLs are [https://10.10.10.11:2380 https://10.10.10.12:2380] at https://10.10.10.11:2379, [] were intended")), two))
	require.False(t, failsAs(of(members("member 5a3fb1c2d4e5f607 is a learner in the list of https://10.10.10.10:2379")), two), "one checker finds many things")
}
