package plan_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A plan's digest is the same from run to run, and changes if the plan would do something
// different.
func TestDigest(t *testing.T) {
	require.Equal(t, "2cf24dba5fb0", plan.Digest("hello"))
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		digest := func(p plan.Procedure) string {
			plan, v, err := g.Operator().Runner.Explain(context.Background(), p)
			require.NoError(g.T, err)
			return plan.Digest(v)
		}
		first := digest(procedure.AddMember{Host: fake.Hosts[3]})
		time.Sleep(time.Hour)
		require.Equal(g.T, first, digest(procedure.AddMember{Host: fake.Hosts[3]}))
		require.NotEqual(g.T, first, digest(procedure.AddMember{Host: fake.Hosts[4]}))
		require.NotEqual(g.T, digest(procedure.DestroyCluster{Stamp: "20260102T150405Z"}), digest(procedure.PurgeCluster{}))
	})
	pl := func(s plan.Step) string {
		return plan.Plan{Stages: []plan.Stage{{Title: "stage", Steps: []plan.Step{s}}}}.Digest(view.View{})
	}
	step := plan.Step{Title: "wait", Host: "a", Needs: []plan.Safeguard{{Name: "votes"}}, Act: plan.Promote{Host: "a"}}
	for name, other := range map[string]plan.Step{
		"title": {Title: "wait longer", Host: "a", Needs: step.Needs, Act: step.Act},
		"host":  {Title: "wait", Host: "b", Needs: step.Needs, Act: step.Act},
		"needs": {Title: "wait", Host: "a", Act: step.Act},
		"act":   {Title: "wait", Host: "a", Needs: step.Needs, Act: plan.Promote{Host: "b"}},
		"none":  {Title: "wait", Host: "a", Needs: step.Needs},
	} {
		require.NotEqual(t, pl(step), pl(other), name)
	}
	wait := plan.Step{ID: plan.StepWaitMember, Title: "wait", Host: "a"}
	require.NotEqual(t, pl(wait), pl(plan.Step{ID: plan.StepWaitServing, Title: "wait", Host: "a"}))
	reworded := plan.Plan{Stages: []plan.Stage{{Title: "other words", Steps: []plan.Step{{ID: plan.StepWaitMember, Title: "other words", Host: "a"}}}}}
	require.Equal(t, pl(wait), reworded.Digest(view.View{}))
}

// The digest of a reviewed plan is unchanged when the plan is computed again later.
func TestDigestLater(t *testing.T) {
	testenv.Slow(t)
	yes := true
	for name, p := range map[string]func(g *fake.Rig) plan.Procedure{
		"createCluster": func(g *fake.Rig) plan.Procedure {
			p := g.Create()
			p.Clean = &yes
			return p
		},
		"destroyCluster": func(*fake.Rig) plan.Procedure { return procedure.DestroyCluster{Stamp: fake.StampNow()} },
		"removeMember": func(*fake.Rig) plan.Procedure {
			return procedure.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}
		},
		"replaceMember": func(*fake.Rig) plan.Procedure {
			return procedure.ReplaceMember{Old: fake.Hosts[2], New: fake.Hosts[3], Stamp: fake.StampNow()}
		},
		"migrate": func(*fake.Rig) plan.Procedure {
			return procedure.Migrate{Hosts: fake.Hosts[2:5], Stamp: fake.StampNow()}
		},
		"restore": func(g *fake.Rig) plan.Procedure { return g.Restore(time.Now()) },
		"rotateCerts -ca=trust": func(*fake.Rig) plan.Procedure {
			return procedure.RotateAuthority{Stride: view.Trust, Stamp: fake.StampNow()}
		},
		"rotateCerts -ca=retire": func(*fake.Rig) plan.Procedure {
			return procedure.RotateAuthority{Stride: view.Retire, Stamp: fake.StampNow()}
		},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Lead(fake.Hosts[0])
				switch name {
				case "restore":
					g.LoseQuorum()
				case "rotateCerts -ca=retire":
					g.Must(procedure.RotateAuthority{Stride: view.Trust, Stamp: fake.StampNow()})
					g.Must(procedure.RotateAuthority{Stride: view.Sign, Stamp: fake.StampNow()})
				}
				var digests []string
				for range 2 {
					plan, v, err := g.Operator().Runner.Explain(context.Background(), p(g))
					require.NoError(t, err)
					require.False(t, plan.Empty())
					digests = append(digests, plan.Digest(v))
					time.Sleep(time.Minute)
				}
				require.Equal(t, digests[0], digests[1])
			})
		})
	}
}
