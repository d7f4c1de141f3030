package suite

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/plan"
)

const walkDescription = "The seed chooses two to four procedures for one cluster, and faults during one of them. " +
	"This finds what goes wrong only after another procedure, or in a combination that nobody has written down."

// WalkScenario generates the n-th scenario of a random walk: two to four procedures in sequence on one
// cluster, with random faults during one of them.
func WalkScenario(seed int64, n int) scenario.Scenario {
	random := rand.New(rand.NewPCG(uint64(seed), uint64(n)))
	sc := scenario.Scenario{Name: fmt.Sprintf("walk-%d", n), Suites: []string{"soak"}, Tier: scenario.Soak, Start: scenario.Start{Spares: 5}}
	at := phase{members: []string{firstHost, secondHost, thirdHost}}
	for i := range sc.Start.Spares {
		at.blank = append(at.blank, rig.BuiltInHost(3+i))
	}
	var way []phase
	var commands []string
	for range 2 + random.IntN(3) {
		next := at.next(random)
		at = next[random.IntN(len(next))]
		way, commands = append(way, at), append(commands, at.command)
		sc.Start.Etcd, sc.Start.Waste = cmp.Or(at.needs.Etcd, sc.Start.Etcd), max(at.needs.Waste, sc.Start.Waste)
	}
	hurt := random.IntN(len(way))
	sc.Start.Before, sc.Procedure = commands[:hurt], commands[hurt]
	sc = scenario.AddRandomFaults(sc, random, way[hurt].steps, scenario.EmbeddedSupports)
	sc.Ending.Then = append(sc.Ending.Then, commands[hurt+1:]...)
	return described(sc, walkDescription)
}

// A phase is one phase of a random walk: a procedure, and the state of the cluster after it.
type phase struct {
	command        string
	steps          []string       // steps at which faults may be injected
	needs          scenario.Start // the etcd version and the waste that the walk must begin with
	members, blank []string       // hosts afterwards; blank hosts have never run etcd
}

// next returns the phases that can follow s.
func (s phase) next(random *rand.Rand) []phase {
	var all []phase
	can := func(command string, members, blank []string, steps ...plan.StepID) {
		all = append(all, phase{command: command, steps: scenario.StepNames(steps), members: members, blank: blank})
	}
	if len(s.blank) > 0 && len(s.members) < 5 {
		can("addMember "+s.blank[0], append(slices.Clone(s.members), s.blank[0]), s.blank[1:], plan.StepAddLearner, plan.StepStart, plan.StepPromote, plan.StepRefreshClientEnv)
	}
	if len(s.members) < 3 {
		return all // no fault is tolerated until there is a third member
	}
	can("moveLeader", s.members, s.blank, plan.StepTransferLeader)
	can("restart", s.members, s.blank, plan.StepRestart)
	can("rotateCerts", s.members, s.blank, plan.StepWriteCert, plan.StepWaitCertServed)
	can("defrag -least=1MiB", s.members, s.blank, plan.StepDefragment)
	all[len(all)-1].needs.Waste = 8
	if len(s.blank) == 0 {
		return all
	}
	// After the upgrade, the etcd on the blank hosts is too old to use.
	can("upgrade 3.7.5", s.members, nil, plan.StepInstallRelease, plan.StepTransferLeader, plan.StepRestart)
	all[len(all)-1].needs.Etcd = "3.6.18"
	if len(s.blank) > 2 {
		can("migrate "+strings.Join(s.blank[:3], ","), s.blank[:3], s.blank[3:], moveStepsToStrike()...)
	}
	h := s.members[random.IntN(len(s.members))]
	others := slices.DeleteFunc(slices.Clone(s.members), func(m string) bool { return m == h })
	can("replaceMember "+h+" "+s.blank[0], append(slices.Clone(others), s.blank[0]), s.blank[1:], plan.StepAddLearner, plan.StepPromote, plan.StepTransferLeader, plan.StepRemoveMember)
	can("removeMember "+h+" -waive=spare -reason=scenario", others, s.blank, plan.StepRefreshClientEnv, plan.StepTransferLeader, plan.StepRemoveMember, plan.StepSetAsideData)
	return all
}

// WalkScenarioNamed returns the scenario of a random walk with the given name, and whether the name is
// that of such a scenario.
func WalkScenarioNamed(name string, seed int64) (scenario.Scenario, bool) {
	var n int
	if _, err := fmt.Sscanf(name, "walk-%d", &n); err != nil {
		return scenario.Scenario{}, false
	}
	s := WalkScenario(seed, n)
	return s, s.Name == name
}

// moveStepsToStrike returns the steps of a migration at which random faults are injected.
func moveStepsToStrike() []plan.StepID {
	return []plan.StepID{plan.StepAddLearner, plan.StepStart, plan.StepPromote, plan.StepRefreshClientEnv, plan.StepTransferLeader, plan.StepRemoveMember, plan.StepSetAsideData}
}
