package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/search"
	"github.com/etcdrill/etcdrill/sop"
)

// walk runs random scenarios generated from the seed, until it is interrupted or reaches
// spec.Count or spec.Walk.
func walk(ctx context.Context, spec SuiteSpec) (SuiteResult, error) {
	began := time.Now()
	res := SuiteResult{Seed: spec.Seed}
	fmt.Fprintf(spec.Report, "random walk from seed %d%s: runs until it is interrupted, or -count or -walk is reached\n", spec.Seed, spec.Shard.label())
	spec.Lean = true
	batch := spec
	batch.Count = 1 // each is run once
	more := func(n int) bool { return spec.Count == 0 || n < spec.Count }
	for n := 0; ctx.Err() == nil && more(n) && (spec.Walk == 0 || time.Since(began) < spec.Walk); {
		var drawn []Scenario
		for ; len(drawn) < spec.places() && more(n); n++ {
			if spec.Shard.owns(n) {
				sc := draw(spec.Seed, n)
				sc.Mutant = spec.Mutant
				drawn = append(drawn, sc)
			}
		}
		res.Results = append(res.Results, batch.playAll(ctx, batch.acts(drawn), began)...)
	}
	return res, batch.conclude(ctx, &res, began)
}

// draw generates the n-th scenario of a random walk: two to four procedures in sequence on one
// cluster, with random faults during one of them.
func draw(seed int64, n int) Scenario {
	random := rand.New(rand.NewPCG(uint64(seed), uint64(n)))
	sc := Scenario{Name: fmt.Sprintf("walk-%d", n), Suites: []string{"soak"}, Tier: Soak, Start: Start{Spares: 5}}
	at := stride{members: []string{firstHost, secondHost, third}}
	for i := range sc.Start.Spares {
		at.blank = append(at.blank, hostOfScenario(3+i))
	}
	var way []stride
	var commands []string
	for range 2 + random.IntN(3) {
		next := at.next(random)
		at = next[random.IntN(len(next))]
		way, commands = append(way, at), append(commands, at.command)
		sc.Start.Etcd, sc.Start.Waste = cmp.Or(at.needs.Etcd, sc.Start.Etcd), max(at.needs.Waste, sc.Start.Waste)
	}
	hurt := random.IntN(len(way))
	sc.Start.Before, sc.Procedure = commands[:hurt], commands[hurt]
	sc = sc.swarmed(random, way[hurt].steps, anyFault)
	sc.Ending.Then = append(sc.Ending.Then, commands[hurt+1:]...)
	return sc
}

// A stride is one phase of a random walk: a procedure, and the state of the cluster after it.
type stride struct {
	command        string
	steps          []string // steps at which faults may be injected
	needs          Start    // the etcd version and the waste that the walk must begin with
	members, blank []string // hosts afterwards; blank hosts have never run etcd
}

// next returns the phases that can follow s.
func (s stride) next(random *rand.Rand) []stride {
	var all []stride
	can := func(command string, members, blank []string, steps ...sop.StepID) {
		all = append(all, stride{command: command, steps: stepNames(steps), members: members, blank: blank})
	}
	if len(s.blank) > 0 && len(s.members) < 5 {
		can("addMember "+s.blank[0], append(slices.Clone(s.members), s.blank[0]), s.blank[1:], sop.StepAddLearner, sop.StepStart, sop.StepPromote, sop.StepRefreshClientEnv)
	}
	if len(s.members) < 3 {
		return all // no fault is tolerated until there is a third member
	}
	can("moveLeader", s.members, s.blank, sop.StepTransferLeader)
	can("restart", s.members, s.blank, sop.StepRestart)
	can("rotateCerts", s.members, s.blank, sop.StepWriteCert, sop.StepWaitCertServed)
	can("defrag -least=1MiB", s.members, s.blank, sop.StepDefragment)
	all[len(all)-1].needs.Waste = 8
	if len(s.blank) == 0 {
		return all
	}
	// After the upgrade, the etcd on the blank hosts is too old to use.
	can("upgrade 3.7.3", s.members, nil, sop.StepInstallRelease, sop.StepTransferLeader, sop.StepRestart)
	all[len(all)-1].needs.Etcd = "3.6.16"
	if len(s.blank) > 2 {
		can("migrate "+strings.Join(s.blank[:3], ","), s.blank[:3], s.blank[3:], moveStepsToStrike()...)
	}
	h := s.members[random.IntN(len(s.members))]
	others := slices.DeleteFunc(slices.Clone(s.members), func(m string) bool { return m == h })
	can("replaceMember "+h+" "+s.blank[0], append(slices.Clone(others), s.blank[0]), s.blank[1:], sop.StepAddLearner, sop.StepPromote, sop.StepTransferLeader, sop.StepRemoveMember)
	can("removeMember "+h+" -waive=spare -reason=scenario", others, s.blank, sop.StepRefreshClientEnv, sop.StepTransferLeader, sop.StepRemoveMember, sop.StepSetAsideData)
	return all
}

// drawnAs returns the scenario of a random walk with the given name, and whether the name is
// that of such a scenario.
func drawnAs(name string, seed int64) (Scenario, bool) {
	var n int
	if _, err := fmt.Sscanf(name, "walk-%d", &n); err != nil {
		return Scenario{}, false
	}
	s := draw(seed, n)
	return s, s.Name == name
}

// stepsOfMove returns the steps of a migration at which random faults are injected.
func stepsOfMove() []string { return stepNames(moveStepsToStrike()) }

func moveStepsToStrike() []sop.StepID {
	return []sop.StepID{sop.StepAddLearner, sop.StepStart, sop.StepPromote, sop.StepRefreshClientEnv, sop.StepTransferLeader, sop.StepRemoveMember, sop.StepSetAsideData}
}

// anyFault is the fault filter of the embedded lab, which supports every random fault.
func anyFault(fault.Fault) bool { return true }

// drawn returns s with its Swarm, if it has one, replaced by random faults generated from the
// seed. It uses only the faults that suffers accepts.
func (s Scenario) drawn(seed int64, suffers func(fault.Fault) bool) Scenario {
	steps := s.Swarm
	if len(steps) == 0 {
		return s
	}
	s.Swarm = nil
	return s.swarmed(rand.New(rand.NewPCG(uint64(seedOf(seed, s.Name)), 3)), steps, suffers)
}

// swarmed adds up to three random faults at any of the given steps. In half of the cases it
// also kills the etcdrill process. A fault may never be triggered, because its step may not be
// needed.
func (s Scenario) swarmed(random *rand.Rand, steps []string, suffers func(fault.Fault) bool) Scenario {
	states := []func(sop.StepID) At{before, recorded, answered, after}
	moment := func() At {
		at := states[random.IntN(len(states))](sop.StepID(steps[random.IntN(len(steps))]))
		if rounds := procedureOf(s.Procedure).rounds; rounds > 1 {
			at = at.nth(1 + random.IntN(rounds))
		}
		return at
	}
	kinds := slices.DeleteFunc(supportedKinds(suffers), func(k search.Kind) bool { return !k.FitsAnyStep() })
	for range 1 + random.IntN(3) {
		at, f := moment(), faultOfKind(kinds[random.IntN(len(kinds))])
		s.Strikes = append(s.Strikes, Strike{At: at, Fault: f, For: time.Second + time.Duration(random.IntN(2000))*time.Millisecond})
	}
	s.Ending = survives(sameAgain)
	if random.IntN(2) == 0 {
		s.Strikes = append(s.Strikes, Strike{At: moment(), Fault: fault.KillOperator()})
		s.Ending.MayDie = true
	}
	s.Free = true
	return s
}
