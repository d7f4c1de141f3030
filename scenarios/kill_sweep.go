package scenarios

import (
	"fmt"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
)

// A Sweep kills a scenario's procedure at each of its kill points. The scenario first runs
// uninterrupted. It then runs once for each point, on a lab of its own: the process is
// killed there, and the same command is run again. The final state must equal that of the
// uninterrupted run.
//
// Some steps depend on a race, and occur only in some runs: a removed member may exit
// before it is stopped. A point that is not reached for that reason is reported as
// skipped.
type Sweep struct {
	Points int // number of points to try, chosen by the seed; 0 for all
	// Elsewhere reruns the command on another admin host, which has no journal.
	Elsewhere bool
	// Unseat moves the leadership to another voter before the command is rerun.
	Unseat bool
}

// killed returns the states of a step at which the process is killed.
func killed() []sop.State {
	return []sop.State{sop.Began, sop.Recorded, Applied, sop.Sent, sop.Answered}
}

// killPointsOf returns the kill points that a run passed. stepOf names the step of a moment.
func killPointsOf(base Result, stepOf func(Moment) string) []At {
	var all []At
	counted := visits{}
	for _, m := range base.Points {
		if !slices.Contains(killed(), m.State) {
			continue
		}
		a := At{Step: stepOf(m), State: m.State}
		if nth, again := counted.count(a, m); !again {
			all = append(all, a.nth(nth))
		}
	}
	return all
}

// pointName is the name of a sweep's scenario for one point: sweep-add.promote.began.1.
func (s Scenario) pointName(a At) string {
	return fmt.Sprintf("%s.%s.%s.%d", s.Name, slug(a.Step), a.State, a.Nth)
}

// points returns the scenarios of a sweep, one for each kill point that the uninterrupted run
// reached. If Sweep.Points is set, it returns a sample of that size.
func (s Scenario) points(base Result, seed int64) []Scenario {
	var all []Scenario
	for _, a := range killPointsOf(base, Moment.stepName) {
		k := s
		k.Sweep, k.extras.like = nil, base.Remains
		k.Name = s.pointName(a)
		k.Strikes = append(slices.Clone(s.Strikes), Strike{At: a, Fault: fault.KillOperator()})
		if s.Sweep.Unseat {
			k.Strikes = append(k.Strikes, at(afterwards(), fault.Unseat()))
		}
		k.Ending = Ending{MayDie: true}.then(sameAgain) // if it is not killed, the injector reports why
		if s.Sweep.Elsewhere {
			k.Ending = k.Ending.then(elsewhere + sameAgain)
		}
		all = append(all, k)
	}
	n := s.Sweep.Points
	if n == 0 || n >= len(all) {
		return all
	}
	// Divide the points into n equal ranges and pick one from each.
	random := rand.New(rand.NewPCG(uint64(seedOf(seed, s.Name)), 2))
	var some []Scenario
	for i := range n {
		from, to := i*len(all)/n, (i+1)*len(all)/n
		some = append(some, all[from+random.IntN(to-from)])
	}
	return some
}

// pointsNamed returns the points of an exhaustive sweep whose names match a pattern. If
// there are none, it tries the names that the first release made from step titles.
func (s Scenario) pointsNamed(pattern string, base Result) []Scenario {
	all := s.points(base, 0)
	var found []Scenario
	for _, stepOf := range []func(Moment) string{Moment.stepName, legacyPointStep} {
		points := killPointsOf(base, stepOf)
		for i := range min(len(points), len(all)) {
			if ok, err := path.Match(pattern, s.pointName(points[i])); ok && err == nil {
				found = append(found, all[i])
			}
		}
		if len(found) > 0 {
			break
		}
	}
	return found
}

func slug(title string) string {
	mapped := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '-'
	}, strings.ToLower(title))
	return strings.Trim(regexp.MustCompile("-+").ReplaceAllString(mapped, "-"), "-")
}

// retired matches the name of an archived CA, which includes a timestamp.
var retired = regexp.MustCompile(`retired-` + stampForm)

// undated returns remains with the timestamps removed from the names of archived CAs.
func undated(remains map[string]string) map[string]string {
	all := map[string]string{}
	for name, left := range remains {
		all[retired.ReplaceAllString(name, "retired")] = left
	}
	return all
}

// differ returns one line for each difference between two final states.
func differ(want, got map[string]string) []string {
	want, got = undated(want), undated(got)
	var lines []string
	for k, w := range want {
		if g, ok := got[k]; !ok {
			lines = append(lines, fmt.Sprintf("%s is missing; an uninterrupted run leaves %q", k, w))
		} else if g != w {
			lines = append(lines, fmt.Sprintf("%s is %q; an uninterrupted run leaves %q", k, g, w))
		}
	}
	for k, g := range got {
		if _, ok := want[k]; !ok {
			lines = append(lines, fmt.Sprintf("%s was left over: %q", k, g))
		}
	}
	slices.Sort(lines)
	return lines
}
