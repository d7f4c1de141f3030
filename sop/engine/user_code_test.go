package engine_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A faultyProcedure always plans one step, and calls reach at each place of a user's code.
type faultyProcedure struct {
	reach      func(place string)
	isParallel bool
	pending    error
}

func (faultyProcedure) String() string { return "faulty" }

func (p faultyProcedure) Plan(view.View) (plan.Plan, error) {
	p.reach("Plan")
	holds := func(view.View) error {
		p.reach("safeguard")
		return nil
	}
	until := func(view.View) error {
		p.reach("Until")
		return p.pending
	}
	s := plan.Step{
		ID: plan.StepWaitMember, Title: "wait", Host: fake.Hosts[0],
		Until: until, Patience: plan.Electing, InParallel: p.isParallel,
	}
	return plan.Plan{
		Needs:  []plan.Safeguard{{Name: "mine", Holds: holds}},
		Stages: []plan.Stage{{Title: "wait", Steps: []plan.Step{s}}},
	}, nil
}

func TestPanicReleasesTheLock(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		cluster := g.Etcd()
		isLocked := func() bool {
			g.World.Mu.Lock()
			defer g.World.Mu.Unlock()
			return len(cluster.Leases) > 0
		}
		for _, row := range []struct {
			place      string
			isParallel bool
		}{{"Plan", false}, {"safeguard", false}, {"Until", false}, {"Until", true}} {
			op := g.Operator()
			isReady := row.place != "Until" // that panics once its step runs
			op.Runner.Journal = journal.JournalFunc(func(r journal.Record) error {
				isReady = isReady || r.Step > 0
				return nil
			})
			p := faultyProcedure{isParallel: row.isParallel, pending: errors.New("not yet"), reach: func(place string) {
				if place == row.place && isReady && isLocked() {
					panic("a bug")
				}
			}}
			require.PanicsWithValue(g.T, "a bug", func() { _, _ = op.Runner.Do(g.T.Context(), p) }, "%v", row)
			require.False(g.T, isLocked(), "%v", row)
			require.NoError(g.T, op.Site.Close())
		}
	})
}

func TestPlanThatNeverBecomesEmpty(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		_, err := g.Operator().Do(faultyProcedure{reach: func(string) {}})
		require.ErrorContains(g.T, err, "the plan of faulty does not become empty")
	})
}

func TestNoPlanTakesTheDataOfARunningVoter(t *testing.T) {
	const b, c = viewtest.B, viewtest.C
	v := viewtest.Voters(5).Stop(c).View()
	data := v.Spec(b).DataDir
	row := func(situation string, isRefused bool, all ...plan.Act) {
		require.Equal(t, isRefused, objection(initialPlanOf(t, v, all), v, safeguard.MemberData) != nil, situation)
	}
	row("its data is set aside", true, plan.On{Host: b, Act: host.SetAside{Path: data}})
	row("its WAL is deleted", true, deleteOn(b, data+"/member/wal"))
	row("it is stopped too late", true, deleteOn(b, data), stopOn(b))
	row("another service is stopped first", true, systemctl(host.Stop, b, "haproxy.service"), deleteOn(b, data))
	row("it is restarted first", true, restartOn(b), deleteOn(b, data))
	row("it is stopped first", false, stopOn(b), deleteOn(b, data))
	row("it is removed first", false, plan.Expel{Host: b, ID: viewtest.IDOf(b)}, deleteOn(b, data))
	row("it does not run", false, deleteOn(c, data))
	row("an old backup beside its data is deleted", false, deleteOn(b, data+"/backup"))
}

const markerFile = "/etc/etcd/maintenance"

type markingProcedure struct{ ownProcedure }

func (markingProcedure) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{Files: []string{markerFile}}
}

func TestOwnProcedureSeesItsOwnFile(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		name := fake.Hosts[1]
		write := host.WriteFile{Path: markerFile, Content: []byte("on"), Owner: "root", Group: "root", Mode: 0o644}
		isMarked := func(v view.View) error {
			if !v.HostOrZero(name).Facts.Files[markerFile].Exists {
				return errors.New("no marker")
			}
			return nil
		}
		mark := plan.Step{
			ID: plan.StepWaitMember, Title: "mark", Host: name,
			Act: plan.On{Host: name, Act: write}, Until: isMarked,
		}
		g.Must(markingProcedure{func(view.View) plan.Plan {
			return plan.Plan{Stages: []plan.Stage{{Title: "mark", Steps: []plan.Step{mark}}}}
		}})
		require.Equal(g.T, "on", g.FileOn(name, markerFile))
	})
}
