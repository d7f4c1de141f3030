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
	require.Equal(t, "pause:bystander+8s", all[0])
	require.Less(t, slices.Index(all, "crash:bystander@promote+8s"), slices.Index(all, "crash:bystander@list#2+8s"))
	require.True(t, slices.IsSortedFunc(trials, func(a, b Trial) int { return len(a) - len(b) }))
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(all))), len(all))
	require.Equal(t, all, specs(Plan(addition(3), Kinds(), 1)))
	require.NotEqual(t, all, specs(Plan(addition(3), Kinds(), 2)))
}

// rollingRestart has a backup, and then a loop that checks and restarts two hosts.
func rollingRestart() []Moment {
	return []Moment{
		{Voters: 3},
		{Step: "ssh", Nth: 1, Voters: 3, Changes: true, Host: AnyHost},
		{Step: "health", Nth: 1, Voters: 3},
		{Step: "ssh", Nth: 2, Voters: 3, Changes: true, Host: AnyHost},
		{Step: "ssh", Nth: 3, Voters: 3, Changes: true, Host: AnyHost, StopsMember: true},
		{Step: "health", Nth: 2, Voters: 3, Repeats: "health"},
		{Step: "ssh", Nth: 4, Voters: 3, Changes: true, Host: AnyHost, StopsMember: true, Repeats: "ssh#3"},
	}
}

func TestPlanTriesOneOfEachClassFirst(t *testing.T) {
	singles := slices.DeleteFunc(Plan(rollingRestart(), Kinds(), 1), func(t Trial) bool { return len(t) > 1 })
	classes := map[string]bool{}
	for _, trial := range singles {
		classes[trial.class()] = true
	}
	require.Less(t, len(classes), len(singles))
	for _, trial := range singles[:len(classes)] {
		require.True(t, classes[trial.class()], "%s is the second of its class", trial)
		require.Empty(t, trial[0].Moment.Repeats)
		delete(classes, trial.class())
	}
}

func TestPlanSpreadsItsFirstTrials(t *testing.T) {
	first := Plan(rollingRestart(), Kinds(), 1)[:10]
	require.Equal(t, "crash:bystander@ssh#3+8s", first[1].String(), "the call that stops a member")
	steps, kinds := map[string]bool{}, map[Kind]bool{}
	for _, trial := range first[:4] {
		steps[trial[0].Moment.class()] = true
	}
	for _, trial := range first {
		kinds[trial[0].Kind] = true
	}
	require.Len(t, steps, 4)
	require.GreaterOrEqual(t, len(kinds), 5)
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

// A fakeCluster runs a trial with a function.
type fakeCluster func(context.Context, Trial) Outcome

func (c fakeCluster) Run(ctx context.Context, t Trial) Outcome {
	o := c(ctx, t)
	o.Trial = t
	return o
}

func (fakeCluster) Discard() {}

func oneAtATime() Pace { return Pace{Ahead: 1, Always: 1, Most: 1} }

// newSearch returns a search that reports nothing.
func newSearch(pace Pace, trials []Trial, run fakeCluster) Search {
	ignore := func(Outcome) {}
	return Search{
		Pace:    pace,
		Prepare: func(context.Context) Cluster { return run },
		Plan:    func(context.Context) []Trial { return trials },
		Tried:   ignore, Found: ignore, Unconfirmed: ignore,
	}
}

// search runs one trial at a time. harm returns the cause of a violation, or "".
func search(t *testing.T, trials []Trial, harm func(spec string) string) (r Result, found []Outcome) {
	s := newSearch(oneAtATime(), trials, func(_ context.Context, trial Trial) Outcome {
		if cause := harm(trial.String()); cause != "" {
			return Outcome{Status: Violation, Cause: cause}
		}
		return Outcome{Status: Passed}
	})
	s.Found = func(f Outcome) { found = append(found, f) }
	return s.Do(t.Context()), found
}

func TestSearchGroupsByCause(t *testing.T) {
	r, found := search(t, Plan(addition(3), Kinds(), 1), func(spec string) string {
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

// after returns an outcome after some time, unless ctx cuts that short.
func after(ctx context.Context, d time.Duration, o Outcome) Outcome {
	select {
	case <-time.After(d):
		return o
	case <-ctx.Done():
		return Outcome{Status: NotTried}
	}
}

func TestSearchConfirmsWithNothingBeside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trials := Plan(addition(3), Kinds(), 1)[:12]
		crowded, harmful := trials[0].String(), trials[1].String()
		var running atomic.Int32
		r := newSearch(Pace{Ahead: 2, Always: 4, Most: 4}, trials, func(ctx context.Context, trial Trial) Outcome {
			running.Add(1)
			defer running.Add(-1)
			time.Sleep(time.Second)
			switch spec := trial.String(); {
			case spec == harmful:
				return after(ctx, 2*time.Second, Outcome{Status: Violation, Cause: "data"})
			case spec == crowded && running.Load() > 1:
				return after(ctx, time.Second, Outcome{Status: Violation, Cause: "quorum"})
			}
			return after(ctx, 5*time.Second, Outcome{Status: Passed})
		}).Do(t.Context())
		require.Len(t, r.Findings, 1)
		require.Equal(t, harmful, r.Findings[0].Trial.String())
		require.Equal(t, Unconfirmed, r.Outcomes[0].Status)
		require.Equal(t, len(trials)-2, r.Count(Passed), "the trials that were stopped run again")
		require.Zero(t, r.CutShort)
	})
}

func TestSearchFollowsThePressure(t *testing.T) {
	for room, want := range map[bool]int32{false: 2, true: 6} {
		synctest.Test(t, func(t *testing.T) {
			var running atomic.Int32
			mostRunning := make(chan int32, 12)
			pace := Pace{Ahead: 1, Always: 2, Most: 6, HasRoom: func(context.Context) bool {
				time.Sleep(time.Second)
				return room
			}}
			newSearch(pace, Plan(addition(3), Kinds(), 1)[:12], func(ctx context.Context, _ Trial) Outcome {
				mostRunning <- running.Add(1)
				defer running.Add(-1)
				return after(ctx, time.Minute, Outcome{Status: Passed})
			}).Do(t.Context())
			require.Equal(t, want, largest(mostRunning))
		})
	}
}

func TestSearchPreparesClustersWhileOtherWorkRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const preparation, run = 8 * time.Second, 10 * time.Second
		trials := Plan(addition(3), Kinds(), 1)[:4]
		s := newSearch(oneAtATime(), trials, func(ctx context.Context, _ Trial) Outcome {
			return after(ctx, run, Outcome{Status: Passed})
		})
		prepare := s.Prepare
		s.Prepare = func(ctx context.Context) Cluster {
			time.Sleep(preparation)
			return prepare(ctx)
		}
		s.Plan = func(context.Context) []Trial {
			time.Sleep(run)
			return trials
		}
		began := time.Now()
		require.Equal(t, len(trials), s.Do(t.Context()).Count(Passed))
		require.Equal(t, 5*run, time.Since(began))
	})
}

func largest(numbers chan int32) (most int32) {
	for len(numbers) > 0 {
		most = max(most, <-numbers)
	}
	return most
}

func TestSearchShrinks(t *testing.T) {
	pairs := slices.DeleteFunc(Plan(addition(3), Kinds(), 1), func(t Trial) bool { return len(t) == 1 })
	_, found := search(t, pairs, func(spec string) string {
		return map[bool]string{true: "data"}[strings.Contains(spec, "kill-operator@promote")]
	})
	require.Len(t, found, 1)
	require.Equal(t, "kill-operator@promote", found[0].Trial.String())
}

func TestSearchJudgesAViolationByItsRunsAlone(t *testing.T) {
	for _, c := range []struct {
		alone  []Status
		found  int
		status Status
	}{
		{[]Status{Passed, Violation}, 1, Violation},
		{[]Status{Passed, Stopped}, 0, Unconfirmed},
		{[]Status{Passed, Inconclusive}, 0, Unconfirmed},
	} {
		runs := append([]Status{Violation}, c.alone...)
		r := newSearch(oneAtATime(), Plan(addition(3), Kinds(), 1)[:1], func(context.Context, Trial) (o Outcome) {
			o, runs = Outcome{Status: runs[0], Cause: "data"}, runs[1:]
			return o
		}).Do(t.Context())
		require.Len(t, r.Findings, c.found, "%+v", c)
		require.Equal(t, c.status, r.Outcomes[0].Status, "%+v", c)
	}
}

func TestSearchKeepsToItsBudget(t *testing.T) {
	trials := Plan(addition(3), Kinds(), 1)
	for name, c := range map[string]struct {
		third     Outcome // the others pass, in 20 s
		thirdTime time.Duration
		want      Status
		cutShort  int
		ends      time.Duration
	}{
		"a fourth trial would not fit": {Outcome{Status: Passed}, 20 * time.Second, Passed, 0, 60 * time.Second},
		"a trial hangs":                {Outcome{Status: Passed}, time.Hour, NotTried, 1, 70 * time.Second},
		"no time to confirm":           {Outcome{Status: Violation}, 20 * time.Second, Unconfirmed, 0, 70 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			budget, stop := context.WithTimeout(t.Context(), 70*time.Second)
			defer stop()
			began := time.Now()
			r := newSearch(oneAtATime(), trials, func(ctx context.Context, trial Trial) Outcome {
				if trial.String() == trials[2].String() {
					return after(ctx, c.thirdTime, c.third)
				}
				return after(ctx, 20*time.Second, Outcome{Status: Passed})
			}).Do(budget)
			require.Equal(t, c.ends, time.Since(began), name)
			require.Equal(t, c.want, r.Outcomes[2].Status, name)
			require.Equal(t, c.cutShort, r.CutShort, name)
			require.Equal(t, NotTried, r.Outcomes[3].Status, name)
		})
	}
}
