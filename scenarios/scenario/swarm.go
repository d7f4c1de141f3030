package scenario

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// ExpandSwarm returns s with its Swarm, if it has one, replaced by random faults generated from the
// seed. It uses only the faults that suffers accepts.
func ExpandSwarm(s Scenario, seed int64, suffers func(fault.Fault) bool) Scenario {
	steps := s.Swarm
	if len(steps) == 0 {
		return s
	}
	s.Swarm = nil
	return AddRandomFaults(s, rand.New(rand.NewPCG(uint64(DeriveSeed(seed, s.Name)), 3)), steps, suffers)
}

// AddRandomFaults adds up to three random faults at any of the given steps. In half of the cases it
// also kills the etcdrill process. A fault may never be triggered, because its step may not be
// needed.
func AddRandomFaults(s Scenario, random *rand.Rand, steps []string, suffers func(fault.Fault) bool) Scenario {
	states := []func(plan.StepID) moment.At{moment.Before, moment.OnceRecorded, moment.OnceAnswered, moment.After}
	moment := func() moment.At {
		at := states[random.IntN(len(states))](plan.StepID(steps[random.IntN(len(steps))]))
		if rounds := ProcedureOf(s.Procedure).rounds; rounds > 1 {
			at = moment.Nth(at, 1+random.IntN(rounds))
		}
		return at
	}
	kinds := slices.DeleteFunc(SupportedKinds(suffers), func(k search.Kind) bool { return !k.FitsAnyStep() })
	for range 1 + random.IntN(3) {
		at := moment()
		strike := faultOfKind(kinds[random.IntN(len(kinds))]).At(at)
		strike.For = time.Second + time.Duration(random.IntN(2000))*time.Millisecond
		s.Strikes = append(s.Strikes, strike)
	}
	s.Ending = Survives(SameAgain)
	if random.IntN(2) == 0 {
		s.Strikes = append(s.Strikes, NamedFault{Kind: "kill-operator"}.At(moment()))
		s.Ending.MayDie = true
	}
	s.Free = true
	return s
}

// SupportedKinds returns the faults of searches and swarms that a lab supports.
func SupportedKinds(supports func(fault.Fault) bool) []search.Kind {
	return slices.DeleteFunc(search.Kinds(), func(k search.Kind) bool { return !supports(faultOfKind(k).Strike().Fault) })
}

func faultOfKind(k search.Kind) NamedFault {
	name, value, _ := strings.Cut(k.Name, "=")
	return NamedFault{Kind: name, Value: value, Target: fault.Role(k.Target)}
}

// DeriveSeed derives a scenario's own seed from the seed of the run. It is deterministic.
func DeriveSeed(base int64, name string) int64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%d %s", base, name)
	return int64(h.Sum64() >> 1)
}
