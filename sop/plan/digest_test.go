package plan_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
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
		first := digest(membership.AddMember{Host: fake.Hosts[3]})
		time.Sleep(time.Hour)
		require.Equal(g.T, first, digest(membership.AddMember{Host: fake.Hosts[3]}))
		require.NotEqual(g.T, first, digest(membership.AddMember{Host: fake.Hosts[4]}))
		require.NotEqual(g.T, digest(lifecycle.DestroyCluster{Stamp: "20260102T150405Z"}), digest(lifecycle.PurgeCluster{}))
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

// The digest of a reviewed plan is unchanged when the plan is computed again later. That holds also
// for a review without root, unless that has no digest.
func TestDigestLater(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, c := range fake.Sweeps() {
		t.Run(c.Name, func(t *testing.T) {
			fake.InFakeTime(t, c.Hosts, func(g *fake.Rig) {
				c.Prepare(g)
				g.Settle()
				next := c.Procedure(g)
				explain := func(op *fake.Operator) (plan.Plan, view.View, error) {
					op.Runner.Waive = c.Waive
					return op.Runner.Explain(context.Background(), next())
				}
				reviewed, v, err := explain(g.Operator())
				require.NoError(t, err)
				require.NotEmpty(t, reviewed.Digest(v))
				time.Sleep(2 * time.Second)
				later, laterView, err := explain(g.Operator())
				require.NoError(t, err)
				require.Equal(t, reviewed.Digest(v), later.Digest(laterView))

				plain, plainView, err := explain(g.Plain())
				if err != nil || plain.Empty() || reviewed.Empty() {
					return // no hash is printed, or the run accepts any
				}
				if digest := plain.Digest(plainView); digest != "" {
					require.Equal(t, reviewed.Digest(v), digest, "without root")
				} else {
					require.Contains(t, strings.Join(strings.Fields(plain.Summary(plainView)), " "), "the value for -expect")
				}
			})
		})
	}
}

// An edit of the inventory after the review changes the digest, although the steps stay the same.
func TestDigestCoversTheCAAndWhoEditsTheInventory(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		pl, v, err := g.Operator().Runner.Explain(context.Background(), membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err)
		withSecondCA := v
		withSecondCA.Admin.CACert = slices.Concat(v.Admin.CACert, v.Admin.CACert)
		require.NotEqual(g.T, pl.Digest(v), pl.Digest(withSecondCA))
		withoutEdit := v
		withoutEdit.Inventory.Edit = "none"
		require.NotEqual(g.T, pl.Digest(v), pl.Digest(withoutEdit))
	})
}

func TestDigestCoversTheInventorysValues(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	newHost, oldHost := fake.Hosts[3], fake.Hosts[1]
	add, rollOut := membership.AddMember{Host: newHost}, fake.RollOut()
	edits := []struct {
		procedure       plan.Procedure
		host, variable  string
		reviewed, later string
	}{
		{add, newHost, "etcd_peer_port", "2380", "2480"},
		{add, newHost, "etcd_port", "2379", "2479"},
		{add, newHost, "etcd_member_name", "one", "other"},
		{add, newHost, "etcd_data", "/data/one", "/data/other"},
		{add, newHost, "etcd_election_timeout", "2000", "3000"},
		{add, newHost, "cert_validity", "300d", "400d"},
		{rollOut, oldHost, "etcd_election_timeout", "2000", "3000"},
		{rollOut, oldHost, "etcd_peer_port", "2480", "2580"},
		{rollOut, oldHost, "etcd_port", "2479", "2579"},
	}
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, e := range edits {
			digestWith := func(value string) string {
				if e.variable == "cert_validity" {
					g.Ask(e.variable + ": " + value)
				} else {
					g.AskOf(e.host, e.variable+": "+value)
				}
				pl, v, err := g.Operator().Runner.Explain(context.Background(), e.procedure)
				require.NoError(g.T, err)
				require.False(g.T, pl.Empty())
				return pl.Digest(v)
			}
			require.NotEqual(g.T, digestWith(e.reviewed), digestWith(e.later), "%s: %s", e.procedure, e.variable)
		}
	})
}
