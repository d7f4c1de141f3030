package runner

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A Shard is one of several parts of a selection of scenarios or mutants. With the same
// selection and seed, the shards from 1/N to N/N together run everything exactly once.
// The zero value is the whole selection.
type Shard struct {
	Index int // from 1 to Count
	Count int
}

// ParseShard parses "I/N", such as "2/4" for the second of four shards.
func ParseShard(s string) (Shard, error) {
	i, n, _ := strings.Cut(s, "/")
	index, errIndex := strconv.Atoi(i)
	count, errCount := strconv.Atoi(n)
	if errIndex != nil || errCount != nil {
		return Shard{}, fmt.Errorf("%q is not a shard; use I/N, such as 2/4 for the second of four", s)
	}
	shard := Shard{index, count}
	if err := shard.checkRange(); err != nil {
		return Shard{}, err
	}
	return shard, nil
}

// String returns the shard as ParseShard reads it.
func (s Shard) String() string { return fmt.Sprintf("%d/%d", max(s.Index, 1), max(s.Count, 1)) }

func (s Shard) checkRange() error {
	switch {
	case s.Count < 1:
		return fmt.Errorf("there is no shard %d/%d: the number of shards must be at least 1", s.Index, s.Count)
	case s.Index < 1 || s.Index > s.Count:
		return fmt.Errorf("there is no shard %d/%d: the first is 1/%[2]d and the last is %[2]d/%[2]d", s.Index, s.Count)
	}
	return nil
}

// CheckShard is checkRange for a SuiteSpec, where the zero value is valid.
func CheckShard(s Shard) error {
	if err := s.checkRange(); err != nil && s != (Shard{}) {
		return fmt.Errorf("%w: %w", scenario.ErrScenario, err)
	}
	return nil
}

// ShardLabel names the shard in a heading. It is empty for the whole selection.
func ShardLabel(s Shard) string {
	if s.Count < 2 {
		return ""
	}
	return ", shard " + s.String()
}

// ShardOwns reports whether the n-th item of a sequence belongs to the shard. n counts from 0.
func ShardOwns(s Shard, n int) bool { return s.Count < 2 || n%s.Count == s.Index-1 }

// shareOf returns the items that belong to a shard, in their original order. Items are
// dealt in rounds by falling cost, and each round begins with the shard that has the
// least. So the shards differ by at most one item, and their total costs are close.
func shareOf[T any](s Shard, items []T, cost func(T) int) []T {
	if s.Count < 2 {
		return items
	}
	order := make([]int, len(items))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(cost(items[b]), cost(items[a])) })
	var own []int
	type seat struct{ shard, total int }
	seats := make([]seat, min(s.Count, len(items)))
	for i := range seats {
		seats[i].shard = i
	}
	for round := range slices.Chunk(order, s.Count) {
		slices.SortStableFunc(seats, func(a, b seat) int { return cmp.Compare(a.total, b.total) })
		for n, i := range round {
			seats[n].total += cost(items[i])
			if ShardOwns(s, seats[n].shard) {
				own = append(own, i)
			}
		}
	}
	slices.Sort(own)
	var share []T
	for _, i := range own {
		share = append(share, items[i])
	}
	return share
}

// cost ranks scenarios by their likely duration. It has no unit.
func cost(s scenario.Scenario) int {
	cost := 1 + len(s.Start.Before) + len(s.Ending.Then)
	if !s.Ending.Untouched {
		cost += 1 + len(s.Strikes) + 2*s.Start.Spares + 2*len(scenario.EtcdVersions(s))
	}
	if s.Sweep != nil {
		cost *= 1 + s.Sweep.Points
	}
	return cost
}

// share returns the runs of this shard. The kill points of an exhaustive sweep are known
// only after a run without a kill, and they are split among all shards. So every shard
// has that run, and all but one have it borrowed.
func (s Shard) share(all []*job) []*job {
	own := shareOf(s, all, func(a *job) int { return cost(a.sc) })
	var share []*job
	for _, a := range all {
		a.borrowed = !slices.Contains(own, a)
		if !a.borrowed || a.sweeps && a.sc.Sweep.Points == 0 {
			share = append(share, a)
		}
	}
	return share
}

// ownsPoint reports whether a run of a kill point belongs to the shard. Hosts work in
// parallel and some steps are optional, so two shards may find the points in a different
// order. The answer therefore depends on the point alone: the points of one step are
// dealt in turn, beginning at a shard that the step's name gives.
func (s Shard) ownsPoint(sweep scenario.Scenario, point moment.At, repetition int) bool {
	if sweep.Sweep.Points > 0 {
		return true // a sample stays with the run that it was drawn from
	}
	states := []journal.State{journal.Began, journal.Recorded, journal.Sent, journal.Answered}
	first := int(scenario.DeriveSeed(0, sweep.Name+" "+point.Step) >> 40)
	return ShardOwns(s, first+len(states)*point.Nth+slices.Index(states, point.State)+repetition)
}
