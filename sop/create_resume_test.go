package sop

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// clean is "createCluster -clean=true" as the command line builds it.
func (g *ground) clean() (CreateCluster, bool) {
	yes, p := true, g.create()
	p.Clean = &yes
	return g.operator().Site.ResumeCreate(p)
}

// killAtTheEnd kills a run right after its last change.
func (g *ground) killAtTheEnd(p Procedure) {
	g.t.Helper()
	op := g.operator()
	op.Runner.Point = func(pt Point) {
		if pt.StepID == StepRecordClusterID && pt.State == Answered {
			op.dead.Store(true)
			op.Site.abandon()
			panic(killedAt{pt})
		}
	}
	defer func() { require.IsType(g.t, killedAt{}, recover()) }()
	_, _ = op.do(p)
}

// keeps runs the command again and demands that it ends with the cluster of a token.
func (g *ground) keeps(token string) {
	g.t.Helper()
	p, resumed := g.clean()
	require.True(g.t, resumed)
	op := g.operator()
	_, err := op.do(p)
	require.NoError(g.t, err, op.story())
	require.Empty(g.t, op.consent, "nothing is set aside")
	require.Equal(g.t, expectedCluster(g.look(), token), g.onlyID())
}

func TestCreateCleanResumesByToken(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, kill := range map[string]func(*ground, Procedure){
		"before the last steps": func(g *ground, p Procedure) { g.killAtNth(p, "set initial-cluster-state to existing", 2) },
		"before the last step":  func(g *ground, p Procedure) { g.killAt(p, "record the cluster ID") },
		"after the last step":   (*ground).killAtTheEnd,
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				first, resumed := g.clean()
				require.False(t, resumed)
				time.Sleep(3 * time.Second) // the journal begins in another second than the token
				kill(g, first)
				time.Sleep(2 * time.Hour)
				g.keeps(first.Token)

				again, resumed := g.clean()
				require.False(t, resumed, "once it has finished, the command replaces the cluster")
				g.must(again)
				require.Equal(t, expectedCluster(g.look(), again.Token), g.onlyID())
			})
		})
	}
}

func TestCreateCleanResumesARunThatResumed(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		first := g.create()
		g.killAt(first, "start etcd")
		second, _ := g.clean()
		g.killAtTheEnd(second)
		g.keeps(first.Token)
	})
}

func TestCreateCleanDoesNotResumeAClusterInUse(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		first, _ := g.clean()
		g.killAtTheEnd(first)
		time.Sleep(2 * time.Hour)
		g.must(g.snapshot())
		_, resumed := g.clean()
		require.False(t, resumed)
	})
}

func TestCreateCleanResumesAJournalOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	for _, madeIt := range []bool{true, false} {
		bubble(t, 3, func(g *ground) {
			began, first := time.Now(), g.create()
			g.must(first)
			runs := g.operator().Site.RunsDir()
			require.NoError(t, os.RemoveAll(runs))
			before := uint64(0xabc)
			if !madeIt { // the cluster is from the same second, but was there when the run began
				before = g.onlyID()
			}
			run := RunStamp(began.Add(900*time.Millisecond)) + "-createCluster"
			at, err := json.Marshal(began.Add(2 * time.Second))
			require.NoError(t, err)
			head := fmt.Sprintf(`{"time":%s,"run":%q,"group":"etcd","procedure":"createCluster -clean=true",`, at, run)
			journal := head + `"seq":1,"state":"began","detail":"cluster ` + ID(before) + `, plan 0123456789ab"}` + "\n" +
				head + `"seq":2,"step":1,"title":"save a snapshot","state":"recorded","act":"save and verify a snapshot"}` + "\n"
			require.NoError(t, os.MkdirAll(filepath.Join(runs, run), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(runs, run, "journal.jsonl"), []byte(journal), 0o600))
			if madeIt {
				g.keeps(first.Token)
				return
			}
			p, _ := g.clean()
			require.NotNil(t, g.must(p).Plan.Consent)
		})
	}
}

func TestCreateCleanStillResumesBySince(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		yes, began := true, time.Now()
		first, _ := g.clean()
		g.killAtTheEnd(first)
		p := g.create()
		p.Clean, p.Since = &yes, began
		require.True(t, g.must(p).Plan.Empty())
	})
}
