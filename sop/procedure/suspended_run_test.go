package procedure_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A suspension is a run that has stood still between the journal's record of a step and its action.
type suspension struct {
	op     *fake.Operator
	result engine.Result
	err    error
	after  []string // the changes that it has made since, apart from those of locks
}

// suspendAt runs a procedure, and calls meanwhile before the first action of a step. Other lanes stand still too.
func suspendAt(g *fake.Rig, p plan.Procedure, id plan.StepID, meanwhile func()) (s suspension) {
	g.T.Helper()
	sent := -1
	s.op = g.Operator()
	s.op.Runner.Point = func(at engine.Point) {
		if at.StepID == id && at.State == journal.Recorded && sent < 0 {
			time.Sleep(time.Second) // what other lanes have sent arrives
			meanwhile()
			sent = len(g.World.Sent)
		}
	}
	s.result, s.err = s.op.Do(p)
	require.GreaterOrEqual(g.T, sent, 0, "the run has no step %s: %s", id, s.op.Transcript())
	s.after = slices.DeleteFunc(g.Acts(sent), func(act string) bool { return strings.Contains(act, "the host's lock") })
	return s
}

// dropHostLocks does what a reboot does to them, or the advice of a refusal.
func dropHostLocks(g *fake.Rig, names ...string) {
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	for _, name := range names {
		g.World.Machines[name].Claim = host.Claim{}
	}
}

// stepsOfRestore returns the steps of a restore that have an action.
func stepsOfRestore(t *testing.T) (ids []plan.StepID) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		op := g.Operator()
		op.Runner.Point = func(at engine.Point) {
			if !slices.Contains(ids, at.StepID) {
				ids = append(ids, at.StepID)
			}
		}
		g.MustAs(op, g.Restore(time.Now()))
	})
	require.Contains(t, ids, plan.StepBeginRestore)
	return ids
}

func TestWokenRestoreLeavesANewerClusterAlone(t *testing.T) {
	testenv.Slow(t)
	for _, id := range stepsOfRestore(t) {
		t.Run(string(id), func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.LoseQuorum()
				second := g.Other()
				second.Runner.Waive = []string{safeguard.LivingQuorum} // the first run may have started its members
				var newer uint64
				s := suspendAt(g, g.Restore(time.Now()), id, func() {
					dropHostLocks(g, fake.Hosts[:3]...)
					newer = g.MustAs(second, g.Restore(time.Now())).View.ClusterID()
				})
				require.Empty(t, s.after)
				require.ErrorIs(t, s.err, observe.ErrLockLost, s.op.Transcript())
				require.ErrorContains(t, s.err, "another cluster")
				require.Equal(t, newer, g.OnlyID())
				require.Len(t, s.op.Consent, 1)
			})
		})
	}
}

func TestRestoreGoesOnIfOnlyItsLockIsGone(t *testing.T) {
	testenv.Slow(t)
	for _, id := range stepsOfRestore(t) {
		t.Run(string(id), func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				was := g.OnlyID()
				g.LoseQuorum()
				s := suspendAt(g, g.Restore(time.Now()), id, func() {
					dropHostLocks(g, fake.Hosts[:3]...)
					time.Sleep(time.Minute)
				})
				require.NoError(t, s.err, s.op.Transcript())
				require.Contains(t, s.op.Transcript(), "checking the cluster again")
				require.NotEqual(t, was, g.OnlyID())
				for _, name := range fake.Hosts[:3] {
					require.Empty(t, g.World.Machines[name].Claim)
				}
			})
		})
	}
}

// The repaired cluster has the same ID, and so the same confirmation code.
func TestConsentDoesNotCoverNewerWrites(t *testing.T) {
	repair := func(g *fake.Rig, op *fake.Operator) {
		dropHostLocks(g, fake.Hosts[:3]...)
		g.MustAs(op, maintenance.StartMember{Hosts: fake.Hosts[:2]})
		g.Etcd().Revision += 20
	}
	t.Run("the run was suspended", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.LoseQuorum()
			second, restore := g.Other(), g.Restore(time.Now())
			s := suspendAt(g, restore, plan.StepBeginRestore, func() { repair(g, second) })
			require.Empty(t, s.after)
			require.ErrorContains(t, s.err, "has changed since you confirmed")
			require.Regexp(t, `Go on: +etcdrill status .*\n$`, s.op.Printed(restore, s.result, s.err))
		})
	})
	t.Run("the question has waited for its answer", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			was := g.OnlyID()
			g.LoseQuorum()
			first, second := g.Operator(), g.Other()
			first.Runner.Agree = func(plan.Consent) error {
				repair(g, second)
				return nil
			}
			_, err := first.Do(g.Restore(time.Now()))
			require.ErrorIs(t, err, engine.ErrPlanChanged)
			require.Equal(t, was, g.OnlyID())
		})
	})
}

func TestRunStopsForGoodIfAnotherHasItsHosts(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		colleague := host.Claim{Owner: "a colleague", Token: "other"}
		s := suspendAt(g, g.Restore(time.Now()), plan.StepBeginRestore, func() {
			dropHostLocks(g, fake.Hosts[:3]...)
			for _, name := range fake.Hosts[:3] {
				g.OnHost(name, colleague)
			}
		})
		require.Empty(t, s.after)
		require.ErrorIs(t, s.err, observe.ErrLockLost)
		require.ErrorContains(t, s.err, colleague.Owner)
		require.Equal(t, colleague, g.World.Machines[fake.Hosts[0]].Claim)
	})
}

func TestKeyIsCheckedAfterTheJournalIsWritten(t *testing.T) {
	for _, id := range []plan.StepID{plan.StepAddLearner, plan.StepStart} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			var roles string
			s := suspendAt(g, membership.AddMember{Host: fake.Hosts[3]}, id, func() {
				for lease := range g.Etcd().Leases {
					g.Etcd().Revoke(lease)
				}
				roles = g.Roles()
			})
			require.ErrorIs(t, s.err, observe.ErrLockLost, id)
			require.Empty(t, s.after, id)
			require.Equal(t, roles, g.Roles(), id)
		})
	}
}

func TestWokenRepairLeavesPostgresAlone(t *testing.T) {
	testenv.Slow(t)
	ids := []plan.StepID{plan.StepTagPatroni, plan.StepStart, plan.StepStartPatroni, plan.StepRecordPatroniStart}
	for _, id := range ids {
		onShop(t, fmt.Sprint("suspended at ", id), func(s shop) {
			second := s.newAdminHost()
			woken := suspendAt(s.Rig, startAll, id, func() {
				if !s.Look().Linear { // otherwise the second run replaces them
					dropHostLocks(s.Rig, fake.Hosts[:3]...)
				}
				s.MustAs(second, startAll)
			})
			require.Empty(s.T, woken.after, woken.op.Transcript())
			s.requireBackWithoutFences()
		})
	}
}
