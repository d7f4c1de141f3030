package procedure_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// clean is "createCluster -clean=true" as the command line builds it.
func clean(g *fake.Rig) (lifecycle.CreateCluster, bool) {
	yes, p := true, g.Create()
	p.Clean = &yes
	return lifecycle.ResumeCreate(p, g.Operator().Site.StateDir().History(), g.Operator().Site.Now())
}

// killAtTheEnd kills a run right after its last change.
func killAtTheEnd(g *fake.Rig, p plan.Procedure) {
	g.T.Helper()
	op := g.Operator()
	op.Runner.Point = func(pt engine.Point) {
		if pt.StepID == plan.StepRecordClusterID && pt.State == journal.Answered {
			op.Dead.Store(true)
			fake.Abandon(op)
			panic(fake.KilledAt{Point: pt})
		}
	}
	defer func() { require.IsType(g.T, fake.KilledAt{}, recover()) }()
	_, _ = op.Do(p)
}

// keeps runs the command again and demands that it ends with the cluster of a token.
func keeps(g *fake.Rig, token string) {
	g.T.Helper()
	p, resumed := clean(g)
	require.True(g.T, resumed)
	op := g.Operator()
	_, err := op.Do(p)
	require.NoError(g.T, err, op.Transcript())
	require.Empty(g.T, op.Consent, "nothing is set aside")
	require.Equal(g.T, view.ExpectedClusterID(g.Look(), token), g.OnlyID())
}

func TestCreateCleanResumesByToken(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, kill := range map[string]func(*fake.Rig, plan.Procedure){
		"before the last steps": func(g *fake.Rig, p plan.Procedure) { g.KillAtNth(p, "set initial-cluster-state to existing", 2) },
		"before the last step":  func(g *fake.Rig, p plan.Procedure) { g.KillAt(p, "record the cluster ID") },
		"after the last step":   killAtTheEnd,
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				first, resumed := clean(g)
				require.False(t, resumed)
				time.Sleep(3 * time.Second) // the journal begins in another second than the token
				kill(g, first)
				time.Sleep(2 * time.Hour)
				keeps(g, first.Token)

				again, resumed := clean(g)
				require.False(t, resumed, "once it has finished, the command replaces the cluster")
				g.Must(again)
				require.Equal(t, view.ExpectedClusterID(g.Look(), again.Token), g.OnlyID())
			})
		})
	}
}

func TestCreateCleanResumesARunThatResumed(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		first := g.Create()
		g.KillAt(first, "start etcd")
		second, _ := clean(g)
		killAtTheEnd(g, second)
		keeps(g, first.Token)
	})
}

func TestCreateCleanDoesNotResumeAClusterInUse(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		first, _ := clean(g)
		killAtTheEnd(g, first)
		time.Sleep(2 * time.Hour)
		g.Must(g.Snapshot())
		_, resumed := clean(g)
		require.False(t, resumed)
	})
}

func TestCreateCleanResumesAJournalOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	for _, madeIt := range []bool{true, false} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			began, first := time.Now(), g.Create()
			g.Must(first)
			runs := g.Operator().Site.StateDir().RunsDir()
			require.NoError(t, os.RemoveAll(runs))
			before := uint64(0xabc)
			if !madeIt { // the cluster is from the same second, but was there when the run began
				before = g.OnlyID()
			}
			run := journal.RunStamp(began.Add(900*time.Millisecond)) + "-createCluster"
			at, err := json.Marshal(began.Add(2 * time.Second))
			require.NoError(t, err)
			head := fmt.Sprintf(`{"time":%s,"run":%q,"group":"etcd","procedure":"createCluster -clean=true",`, at, run)
			lines := head + `"seq":1,"state":"began","detail":"cluster ` + view.ID(before) + `, plan 0123456789ab"}` + "\n" +
				head + `"seq":2,"step":1,"title":"save a snapshot","state":"recorded","act":"save and verify a snapshot"}` + "\n"
			require.NoError(t, os.MkdirAll(filepath.Join(runs, run), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(runs, run, "journal.jsonl"), []byte(lines), 0o600))
			if madeIt {
				keeps(g, first.Token)
				return
			}
			p, _ := clean(g)
			require.NotNil(t, g.Must(p).Plan.Consent)
		})
	}
}
