package procedure_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A trouble keeps the primary of shop from taking the lead, until it is removed.
type trouble struct{ begin, remove func(shop) }

var (
	patroniIsStopped = trouble{begin: func(shop) {}, remove: func(shop) {}}
	cannotStart      = trouble{
		begin:  func(s shop) { s.machine(0).Patroni.Broken = true },
		remove: func(s shop) { s.machine(0).Patroni.Broken = false },
	}
	hostIsDead = trouble{
		begin:  func(s shop) { s.machine(0).Reach = false },
		remove: func(s shop) { s.machine(0).Reach = true },
	}
	reloadFails = trouble{
		begin: func(s shop) {
			cannotStart.begin(s)
			s.machine(1).Patroni.Deaf = true
		},
		remove: cannotStart.remove,
	}
)

// killAfterEachChange runs a repair once for each of its changes, and kills it when that change was sent. It then
// waits for longer than the TTL, and returns an error if a replica is promoted. Otherwise the same command, on
// another admin host, has to bring the primary back.
func (s shop) killAfterEachChange(repair plan.Procedure, t trouble) error {
	t.begin(s)
	clone := func() shop { return shop{site{s.Clone(filepath.Join(fake.TempDir(s.T), "cut"))}} }
	var changes []int
	whole := clone().Operator()
	whole.Runner.Point = func(at engine.Point) {
		if at.State == journal.Sent {
			changes = append(changes, at.N)
		}
	}
	_, _ = whole.Do(repair) // it fails if the primary cannot lead
	require.NotEmpty(s.T, changes)
	for _, n := range changes {
		cut := clone()
		_, at, _ := cut.Operator().DieAt(n, repair) // lanes race, so it may end before that point
		cut.LetPatroniLoop(2 * time.Minute)
		if leader := cut.primaryHost(); leader != "" && leader != shopHosts[0] {
			return fmt.Errorf("after a kill at %+v, %s is promoted", at, leader)
		}
		t.remove(cut)
		for _, name := range fake.Hosts[:3] { // as the refusal on another admin host says, while there is no quorum
			cut.World.Machines[name].Claim = host.Claim{}
		}
		cut.MustAs(cut.newAdminHost(), repair)
		cut.requireBackWithoutFences(at)
	}
	return nil
}

func TestAKilledRepairLosesNoRows(t *testing.T) {
	testenv.Slow(t)
	for name, trouble := range map[string]trouble{
		"the primary's Patroni is stopped": patroniIsStopped,
		"the primary cannot start":         cannotStart,
		"the primary's host is dead":       hostIsDead,
		"a replica does not load the tag":  reloadFails,
	} {
		onShop(t, name, func(s shop) { require.NoError(s.T, s.killAfterEachChange(startAll, trouble)) })
	}
}

// A mutant is startCluster with a mistake in its steps.
type mutant struct {
	lifecycle.StartCluster
	mutate func(s *plan.Step)
}

func (m mutant) Unwrap() plan.Procedure { return m.StartCluster }

func (m mutant) Plan(v view.View) (plan.Plan, error) {
	pl, err := m.StartCluster.Plan(v)
	for _, stage := range pl.Stages {
		for n := range stage.Steps {
			m.mutate(&stage.Steps[n])
		}
	}
	return pl, err
}

func TestMutantsOfTheFenceLoseRows(t *testing.T) {
	testenv.Slow(t)
	skipped := func(view.View) error { return nil }
	row := func(name string, trouble trouble, mutate func(s *plan.Step)) {
		onShop(t, name, func(s shop) {
			require.ErrorContains(s.T, s.killAfterEachChange(mutant{mutate: mutate}, trouble), "is promoted")
		})
	}
	row("it skips a fence", cannotStart, func(s *plan.Step) {
		if s.ID == plan.StepTagPatroni && s.Host == shopHosts[2] {
			s.Until = skipped
		}
	})
	row("it lifts the fences early", cannotStart, func(s *plan.Step) {
		if slices.Contains([]plan.StepID{plan.StepWaitPrimary, plan.StepUntagPatroni}, s.ID) {
			s.Needs = nil
		}
		if s.ID == plan.StepWaitPrimary {
			s.Until = skipped
		}
	})
	row("it does not wait for the tag", reloadFails, func(s *plan.Step) {
		if name := s.Host; s.ID == plan.StepTagPatroni {
			s.Until = func(v view.View) error {
				if !v.HostOrZero(name).ManagedPatroni().NoFailover {
					return fmt.Errorf("the file on %s lacks the tag", name)
				}
				return nil
			}
		}
	})
}
