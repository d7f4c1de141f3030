package engine_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withStagingCopy creates a cluster of four, and turns the last member into a cluster of its own, which keeps
// the cluster ID and does not answer the admin host. That host stays in the inventory.
func withStagingCopy(g *fake.Rig) *fake.Machine {
	g.World.TracksData = true
	g.UpWith()
	cluster, m := g.Etcd(), g.World.Machines[fake.Hosts[3]]
	id := g.IDOn(m.Name)
	g.Lead(fake.Hosts[0])
	m.Kill()
	require.NoError(g.T, cluster.Remove(cluster.Leader, id, time.Now()))
	m.ForceNew, m.Hidden = true, true
	startEtcd(g, m)
	return m
}

func startEtcd(g *fake.Rig, m *fake.Machine) {
	m.Start(time.Now())
	for range 3 {
		time.Sleep(2 * time.Second)
		g.World.Tick()
	}
	require.Equal(g.T, "active", m.Unit().Active)
}

func namesUnknownEtcd(c plan.Consent) bool {
	return slices.ContainsFunc(c.Lines(), func(line string) bool { return strings.HasPrefix(line, "UNKNOWN ETCD") })
}

func TestUnknownEtcdIsNotStoppedWithoutConsent(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		m := withStagingCopy(g)
		process := m.Proc
		act := func(a host.Act) plan.Procedure {
			return fake.OneStep(func(v view.View) plan.Step {
				s := step.StopUnit(v, m.Name)
				s.Act = plan.On{Host: m.Name, Act: a}
				return s
			})
		}
		for _, c := range []struct {
			procedure plan.Procedure
			refusedBy string
		}{
			{fake.Replace(1, 4), safeguard.Consent},
			{fake.To(2, 3, 4), safeguard.Consent},
			{fake.To(1, 2, 3), safeguard.Consent},
			{membership.RemoveMember{Host: m.Name, Stamp: fake.StampNow()}, safeguard.Consent},
			{act(host.SetAside{Path: config.DefaultDataDir, Stamp: fake.StampNow()}), safeguard.Consent},
			{lifecycle.DestroyCluster{Stamp: fake.StampNow()}, safeguard.Consent},
			{lifecycle.PurgeHost{Host: m.Name}, safeguard.NoMember},
			{maintenance.StopMember{Hosts: []string{m.Name}}, safeguard.OwnData},
			{act(host.Systemctl{Verb: host.Restart, Unit: config.UnitName}), safeguard.OwnData},
		} {
			op := g.Operator()
			op.Runner.Agree = func(asked plan.Consent) error {
				require.True(t, namesUnknownEtcd(asked), "%s: %v", c.procedure, asked.Lines())
				return plan.Agreement{Out: new(strings.Builder)}.Ask(g.T.Context(), asked)
			}
			g.Refusal(op, c.procedure, c.refusedBy)
			require.Same(t, process, m.Proc, "%s", c.procedure)
		}

		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.StepID == plan.StepAddLearner { // the new member listens for the admin host
				m.Hidden, m.ForceNew = false, false
			}
		}
		g.MustAs(op, fake.Replace(1, 4))
		require.Len(t, op.Consent, 1)
		require.Equal(t, fake.VotersText(2, 3, 4), g.Roles())
	})
}

func TestUnknownEtcdThatStartsDuringTheConfirmationIsNotStopped(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		m := withStagingCopy(g)
		m.Kill()
		op := g.Operator()
		op.Runner.Agree = func(asked plan.Consent) error {
			require.False(t, namesUnknownEtcd(asked))
			startEtcd(g, m)
			return nil
		}
		_, err := op.Do(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
		require.ErrorIs(t, err, engine.ErrPlanChanged, op.Transcript())
		require.NotNil(t, m.Proc)
	})
}

// withSilentMember creates a cluster of three whose last member runs, and answers neither the admin host nor its
// peers. If it is forced, it is a cluster of its own with one more write.
func withSilentMember(g *fake.Rig, isForced bool) string {
	g.World.TracksData = true
	g.UpWith()
	g.Lead(fake.Hosts[0])
	m := g.World.Machines[fake.Hosts[2]]
	m.Partitioned = true
	if isForced {
		m.Kill()
		m.ForceNew = true
		startEtcd(g, m)
		own := m.Proc.C
		own.Head++
		own.Revision++
		own.Writes = append(own.Writes, fake.ClientWrite{Key: 1, Revision: own.Revision, Index: own.Head})
		m.ForceNew = false
	}
	g.Settle()
	m.Hidden = true
	return m.Name
}

func TestSilentMemberIsComparedBeforeItsDataIsSetAside(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		isForced  bool
		inventory int
		shown     string
	}{
		"cut off":                       {false, 3, ""},
		"forced":                        {true, 3, "may have writes that the cluster lacks"},
		"forced, outside the inventory": {true, 2, "this loses 1 write"},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				silent := withSilentMember(g, c.isForced)
				g.Write(fake.InventoryText(c.inventory, "", ""))
				op := g.Operator()
				g.MustAs(op, membership.RemoveMember{Host: silent, Stamp: fake.StampNow()})
				if c.shown == "" {
					require.Empty(g.T, op.Consent)
					return
				}
				require.Len(g.T, op.Consent, 1)
				require.Contains(g.T, strings.Join(op.Consent[0].Lines(), "\n"), c.shown)
			})
		})
	}
}

// Once its peers reach a forced member, it tells them that they were removed, and they exit.
func TestSilentForcedMemberIsNotRepaired(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		silent := withSilentMember(g, true)
		_, text := g.Status(g.Operator())
		require.Contains(g.T, text, "split-cluster")
		g.Refusal(g.Operator(), membership.RepairMember{Hosts: []string{silent}, Since: time.Now()}, safeguard.LastCopy)
	})
}
