package search

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
)

// A budget covers a small part of a plan, so the order decides what a search can find. The class
// of a trial is its kinds of fault, each with the class of its step. Every class is tried once before
// any is tried twice.

// A candidate is a trial that has no place in the order yet.
type candidate struct {
	Trial
	likelihood float64
}

// inOrder sorts trials into rounds, each of which has at most one trial of a class.
func inOrder(trials []Trial, seed int64) (ordered []Trial) {
	var rounds [][]candidate
	inClass := map[string]int{}
	for _, c := range byLikelihood(trials, seed) {
		round := inClass[c.class()]
		inClass[c.class()]++
		if round == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[round] = append(rounds[round], c)
	}
	for _, round := range rounds {
		ordered = append(ordered, spread(round)...)
	}
	return ordered
}

// byLikelihood puts the likeliest first, and the later rounds of a loop over hosts last.
func byLikelihood(trials []Trial, seed int64) (all []candidate) {
	for _, t := range trials {
		c := candidate{t, 1 + 0.1*rand.New(rand.NewPCG(uint64(seed), t.Hash())).Float64()}
		for _, f := range t {
			c.likelihood *= f.Kind.likelihood * f.Moment.likelihood()
		}
		all = append(all, c)
	}
	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(a.repeats()-b.repeats(), cmp.Compare(b.likelihood, a.likelihood))
	})
	return all
}

// discount is what a trial is still worth after another with its kind of fault.
const discount = 0.7

// spread orders a round so that it goes through all classes of step before it returns to one, and
// varies the kind of fault.
func spread(round []candidate) (ordered []Trial) {
	steps, kinds := map[string]int{}, map[Kind]int{}
	visits := func(c candidate) (n int) {
		for _, f := range c.Trial {
			n += steps[f.Moment.class()]
		}
		return n
	}
	worth := func(c candidate) float64 {
		uses := 0
		for _, f := range c.Trial {
			uses += kinds[f.Kind]
		}
		return c.likelihood * math.Pow(discount, float64(uses))
	}
	for len(round) > 0 {
		best := 0
		for i, c := range round {
			if cmp.Or(visits(round[best])-visits(c), cmp.Compare(worth(c), worth(round[best]))) > 0 {
				best = i
			}
		}
		for _, f := range round[best].Trial {
			steps[f.Moment.class()]++
			kinds[f.Kind]++
		}
		ordered = append(ordered, round[best].Trial)
		round = slices.Delete(round, best, best+1)
	}
	return ordered
}

// class is the same for the moments of one step. The calls of ssh that stop a member are a class
// of their own.
func (m Moment) class() string {
	if m.StopsMember {
		return m.Step + " that stops a member"
	}
	return m.Step
}

func (t Trial) class() (class string) {
	for _, f := range t {
		class += f.Kind.String() + "@" + f.Moment.class() + ","
	}
	return class
}

// repeats counts the faults of a trial that are in a later round of a loop.
func (t Trial) repeats() (n int) {
	for _, f := range t {
		if f.Moment.Repeats != "" {
			n++
		}
	}
	return n
}
