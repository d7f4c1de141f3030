package search

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func specs(trials []Trial) (all []string) {
	for _, t := range trials {
		all = append(all, t.String())
	}
	return all
}

func addition(voters int) []Moment {
	return []Moment{
		{Voters: voters},
		{Step: "list", Nth: 1, Voters: voters},
		{Step: "promote", Nth: 1, Voters: voters, Changes: true, Host: Learner, Reply: true},
		{Step: "list", Nth: 2, Voters: voters + 1},
	}
}

func TestPlanOrder(t *testing.T) {
	trials := Plan(addition(3), Kinds(), 1)
	all := specs(trials)
	require.Contains(t, all[:3], "crash:bystander+8s")
	require.Less(t, slices.Index(all, "crash:bystander@promote+8s"), slices.Index(all, "crash:bystander@list#2+8s"))
	require.True(t, slices.IsSortedFunc(trials, func(a, b Trial) int { return len(a) - len(b) }))
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(all))), len(all))
	require.Equal(t, all, specs(Plan(addition(3), Kinds(), 1)))
	require.NotEqual(t, all, specs(Plan(addition(3), Kinds(), 2)))
}

func TestPlanHasOnlyFaultsThatTheClusterSurvives(t *testing.T) {
	for _, c := range []struct {
		voters int
		spec   string
		want   bool
	}{
		{1, "crash:leader+8s", false},
		{1, "pause:target@promote+8s", true}, // a learner has no vote
		{2, "crash:bystander@promote+8s", false},
		{2, "crash:bystander@list#2+8s", true},
		{3, "crash:bystander+8s,kill-operator@promote", true},
		{3, "crash:bystander+8s,crash:leader@promote+8s", false},
		{5, "crash:bystander+8s,crash:leader@promote+8s", true},
		{3, "kill-operator", false},
		{3, "lose-reply@list", false},
		{3, "crash:target@list+8s", false},
	} {
		require.Equal(t, c.want, slices.Contains(specs(Plan(addition(c.voters), Kinds(), 1)), c.spec), "%+v", c)
	}
}

// search runs trials on one worker. harm returns the cause of a violation, or "".
func search(t *testing.T, trials []Trial, harm func(spec string, endBudget func()) string) (r Result, found []Finding) {
	budget, end := context.WithCancel(t.Context())
	defer end()
	r = Search{Workers: 1, Tried: func(Outcome) {}, Found: func(f Finding) { found = append(found, f) },
		Run: func(ctx context.Context, trial Trial) Outcome {
			switch cause := harm(trial.String(), end); {
			case cause != "":
				return Outcome{Trial: trial, Status: Violation, Cause: cause}
			case ctx.Err() != nil:
				return Outcome{Trial: trial, Status: Inconclusive}
			}
			return Outcome{Trial: trial, Status: Passed}
		}}.Do(t.Context(), budget, trials)
	return r, found
}

func TestSearchGroupsByCause(t *testing.T) {
	r, found := search(t, Plan(addition(3), Kinds(), 1), func(spec string, _ func()) string {
		switch {
		case strings.Contains(spec, "bystander@promote"):
			return "quorum"
		case spec == "crash:leader+8s,kill-operator@promote":
			return "data"
		}
		return ""
	})
	require.Equal(t, r.Findings, found)
	require.Len(t, found, 2)
	require.Len(t, found[0].Trial, 1)
	require.Len(t, found[1].Trial, 2)
	require.Len(t, r.Causes(Violation)["quorum"], 3, "pairs with a harmful fault are not run")
}

func TestSearchConfirmsAnotherTrialWithTheSameCause(t *testing.T) {
	trials := Plan(addition(3), Kinds(), 1)[:2]
	rare, reliable := trials[0].String(), trials[1].String()
	confirming, bothTried := make(chan struct{}), make(chan struct{})
	rareRuns := 0
	r := Search{Workers: 2, Found: func(Finding) {},
		Tried: func(o Outcome) {
			if o.Trial.String() == rare {
				close(confirming)
			} else {
				close(bothTried)
			}
		},
		Run: func(_ context.Context, trial Trial) Outcome {
			if trial.String() == reliable {
				<-confirming
			} else if rareRuns++; rareRuns > 1 {
				<-bothTried
				return Outcome{Trial: trial, Status: Passed}
			}
			return Outcome{Trial: trial, Status: Violation, Cause: "quorum"}
		}}.Do(t.Context(), t.Context(), trials)
	require.Len(t, r.Findings, 1)
	require.True(t, r.Findings[0].Confirmed)
	require.Equal(t, reliable, r.Findings[0].Trial.String())
}

func TestSearchShrinks(t *testing.T) {
	pairs := slices.DeleteFunc(Plan(addition(3), Kinds(), 1), func(t Trial) bool { return len(t) == 1 })
	_, found := search(t, pairs, func(spec string, _ func()) string {
		return map[bool]string{true: "data"}[strings.Contains(spec, "kill-operator@promote")]
	})
	require.Len(t, found, 1)
	require.Equal(t, "kill-operator@promote", found[0].Trial.String())
}

func TestSearchReportsWhatItCannotReproduce(t *testing.T) {
	runs := 0
	r, found := search(t, Plan(addition(3), Kinds(), 1), func(string, func()) string {
		runs++
		return map[int]string{1: "data", 2: "another cause"}[runs]
	})
	require.Empty(t, found)
	require.Len(t, r.Findings, 1)
	require.False(t, r.Findings[0].Confirmed)
}

func TestSearchEndsWithItsBudget(t *testing.T) {
	trials := Plan(addition(3), Kinds(), 1)
	for cause, findings := range map[string]int{"": 0, "data": 1} {
		r, found := search(t, trials, func(spec string, endBudget func()) string {
			if spec != trials[2].String() {
				return ""
			}
			endBudget()
			return cause
		})
		require.Equal(t, len(trials)-3, r.Count(NotTried), "the running trial is finished")
		require.Len(t, found, findings, "a violation is confirmed after the budget")
	}
}
