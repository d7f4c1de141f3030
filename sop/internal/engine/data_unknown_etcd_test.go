package engine_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/journal"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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
	return slices.ContainsFunc(c.Shown, func(line string) bool { return strings.HasPrefix(line, "UNKNOWN ETCD") })
}

func TestUnknownEtcdIsNotStoppedWithoutConsent(t *testing.T) {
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
			{procedure.RemoveMember{Host: m.Name, Stamp: fake.StampNow()}, safeguard.Consent},
			{act(host.SetAside{Path: config.DefaultDataDir, Stamp: fake.StampNow()}), safeguard.Consent},
			{procedure.DestroyCluster{Stamp: fake.StampNow()}, safeguard.Consent},
			{procedure.PurgeHost{Host: m.Name}, safeguard.NoMember},
			{procedure.StopMember{Hosts: []string{m.Name}}, safeguard.OwnData},
			{act(host.Systemctl{Verb: host.Restart, Unit: config.UnitName}), safeguard.OwnData},
		} {
			op := g.Operator()
			op.Runner.Agree = func(asked plan.Consent) error {
				require.True(t, namesUnknownEtcd(asked), "%s: %v", c.procedure, asked.Shown)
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
		_, err := op.Do(procedure.DestroyCluster{Stamp: fake.StampNow()})
		require.ErrorIs(t, err, engine.ErrPlanChanged, op.Transcript())
		require.NotNil(t, m.Proc)
	})
}
