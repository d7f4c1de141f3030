package search

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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

func TestPlanTriesOneOfEachClassFirst(t *testing.T) {
	loop := []Moment{{Step: "ssh", Nth: 1, Voters: 3, Changes: true}, {Step: "ssh", Nth: 2, Voters: 3, Changes: true}}
	secondRoundIsLater := func() bool {
		all := specs(Plan(loop, Kinds(), 1))
		return slices.Index(all, "crash:bystander@ssh#2+8s") > slices.Index(all, "delay=30ms:leader@ssh+8s")
	}
	require.False(t, secondRoundIsLater())
	loop[1].Repeats = "ssh"
	require.True(t, secondRoundIsLater())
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

// newSearch returns a search that reports nothing.
func newSearch(pace Pace, run func(context.Context, Trial, func()) Outcome) Search {
	ignore := func(Outcome) {}
	return Search{Pace: pace, Run: run, Tried: ignore, Found: ignore, Unconfirmed: ignore}
}

// search runs one trial at a time. harm returns the cause of a violation, or "".
func search(t *testing.T, trials []Trial, harm func(spec string, endBudget func()) string) (r Result, found []Outcome) {
	budget, end := context.WithCancel(t.Context())
	defer end()
	s := newSearch(Pace{Labs: 1, Ahead: 1, Always: 1}, func(_ context.Context, trial Trial, _ func()) Outcome {
		if cause := harm(trial.String(), end); cause != "" {
			return Outcome{Trial: trial, Status: Violation, Cause: cause}
		}
		return Outcome{Trial: trial, Status: Passed}
	})
	s.Found = func(f Outcome) { found = append(found, f) }
	return s.Do(t.Context(), budget, trials), found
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

// spend lets time pass in a test with a fake clock.
func spend(d time.Duration) { <-time.After(d) }

func TestSearchConfirmsWithNothingBeside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trials := Plan(addition(3), Kinds(), 1)[:12]
		crowded, harmful := trials[0].String(), trials[1].String()
		var labs atomic.Int32
		r := newSearch(Pace{Labs: 4, Ahead: 2, Always: 4}, func(_ context.Context, trial Trial, prepared func()) Outcome {
			labs.Add(1)
			defer labs.Add(-1)
			beside := false
			for range 2 + trial.Hash()%5 {
				spend(time.Second)
				beside = beside || labs.Load() > 1
				prepared()
			}
			if spec := trial.String(); spec == harmful || spec == crowded && beside {
				return Outcome{Trial: trial, Status: Violation, Cause: map[bool]string{true: "data", false: "quorum"}[spec == harmful]}
			}
			return Outcome{Trial: trial, Status: Passed}
		}).Do(t.Context(), t.Context(), trials)
		require.Len(t, r.Findings, 1)
		require.Equal(t, harmful, r.Findings[0].Trial.String())
		require.Equal(t, Inconclusive, r.Outcomes[0].Status)
		require.Empty(t, r.Undecided)
		require.Equal(t, len(trials)-2, r.Count(Passed), "the search goes on")
	})
}

func TestSearchFollowsThePressure(t *testing.T) {
	for room, want := range map[bool]int32{false: 2, true: 6} {
		synctest.Test(t, func(t *testing.T) {
			var labs, running atomic.Int32
			mostRunning, mostLabs := make(chan int32, 12), make(chan int32, 12)
			pace := Pace{Labs: 6, Ahead: 1, Always: 2, HasRoom: func(context.Context) bool {
				spend(time.Second)
				return room
			}}
			newSearch(pace, func(_ context.Context, trial Trial, prepared func()) Outcome {
				mostLabs <- labs.Add(1)
				spend(3 * time.Second)
				prepared()
				mostRunning <- running.Add(1)
				spend(time.Minute)
				running.Add(-1)
				labs.Add(-1)
				return Outcome{Trial: trial, Status: Passed}
			}).Do(t.Context(), t.Context(), Plan(addition(3), Kinds(), 1)[:12])
			require.Equal(t, want, largest(mostRunning))
			require.Equal(t, min(want+1, 6), largest(mostLabs), "the next cluster is prepared meanwhile")
		})
	}
}

func largest(numbers chan int32) (most int32) {
	for len(numbers) > 0 {
		most = max(most, <-numbers)
	}
	return most
}

func TestSearchShrinks(t *testing.T) {
	pairs := slices.DeleteFunc(Plan(addition(3), Kinds(), 1), func(t Trial) bool { return len(t) == 1 })
	_, found := search(t, pairs, func(spec string, _ func()) string {
		return map[bool]string{true: "data"}[strings.Contains(spec, "kill-operator@promote")]
	})
	require.Len(t, found, 1)
	require.Equal(t, "kill-operator@promote", found[0].Trial.String())
}

func TestSearchJudgesAViolationByItsRunsAlone(t *testing.T) {
	for _, c := range []struct {
		alone            []Status
		found, undecided int
		status           Status
	}{
		{[]Status{Passed, Violation}, 1, 0, Violation},
		{[]Status{Passed, Stopped}, 0, 0, Inconclusive},
		{[]Status{Passed, Inconclusive}, 0, 1, Inconclusive},
	} {
		runs := append([]Status{Violation}, c.alone...)
		r := newSearch(Pace{Labs: 1, Ahead: 1, Always: 1}, func(_ context.Context, trial Trial, _ func()) (o Outcome) {
			o, runs = Outcome{Trial: trial, Status: runs[0], Cause: "data"}, runs[1:]
			return o
		}).Do(t.Context(), t.Context(), Plan(addition(3), Kinds(), 1)[:1])
		require.Len(t, r.Findings, c.found, "%+v", c)
		require.Len(t, r.Undecided, c.undecided, "%+v", c)
		require.Equal(t, c.status, r.Outcomes[0].Status, "%+v", c)
	}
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
