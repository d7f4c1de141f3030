package output_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/view"
)

// printed returns a refusal as the end of a run prints it, on one line.
func printed(r plan.Refusal, v view.View, prefix string) string {
	r.Safeguard = "of-a-user"
	text := output.Ending{Procedure: planned{}, Err: &r, Result: engine.Result{View: v}, Prefix: prefix}.Text()
	text, _, _ = strings.Cut(text, "Safe to walk away")
	_, text, _ = strings.Cut(text, "\n")
	return strings.Join(strings.Fields(text), " ")
}

func TestRefusalNamesTheProgram(t *testing.T) {
	v := fake.ClusterView(3, 0, 0)
	alarms := &plan.Refusal{Show: advice.Run(advice.TargetAlarmList)}
	require.Equal(t, "see etcdrill alarm:list", printed(*alarms, v, ""))
	const prefix = "INVENTORY='$1.yml' mage etcd:"
	for want, hint := range map[string]advice.Text{
		"run @compact -keep=N then @status":       advice.Say("run %s, then %s", advice.Compact(), advice.Status()),
		`@restore 'it'\''s ` + "`a`.db'":          advice.Say("%s", advice.Run(advice.TargetRestore, "it's `a`.db")),
		"restart the clients; then restart etcd":  advice.Say("restart the clients; then restart etcd"),
		"edit /srv/`status`/%s.yml, then @status": advice.Say("edit /srv/`status`/%s.yml").Add(", then %s", advice.Status()),
	} {
		r := &plan.Refusal{Hint: hint}
		require.Equal(t, "instead "+strings.ReplaceAll(want, "@", prefix), printed(*r, v, prefix))
	}
}

func TestCommandOfAHintHasALineOfItsOwn(t *testing.T) {
	const prefix = "INVENTORY=/home/dba/clusters/production/pigsty.yml etcdrill "
	migrate := advice.Run(advice.TargetMigrate, "10.0.0.1,10.0.0.2,10.0.0.3").With(advice.FlagPlan)
	hint := advice.Say("to move all three: %s; then run %s. Check it", migrate, advice.Etcdctl("del", "--prefix", "/pg/a b/"))
	r := &plan.Refusal{Safeguard: "valid-host", Hint: hint}
	require.Contains(t, output.Ending{Procedure: planned{}, Err: r, Prefix: prefix}.Text(), `
  instead  to move all three:
             `+prefix+`migrate 10.0.0.1,10.0.0.2,10.0.0.3 -plan
           then run
             etcdctl del --prefix '/pg/a b/'
           Check it
`)
}

func TestRefusalHasNoRawGRPCError(t *testing.T) {
	r := plan.Refusal{Found: `no answer: rpc error: code = Unavailable desc = connection error: desc = "dial tcp 10.10.10.12:2379: connect: connection refused"`}
	require.Equal(t, "found no answer: connection refused", printed(r, fake.ClusterView(3, 0, 0), ""))
}

// The hosts of an embedded lab have the addresses of production.
func TestRefusalInALabHasNoCommandForProduction(t *testing.T) {
	v := fake.ClusterView(3, 0, 0)
	r := &plan.Refusal{Safeguard: "new-hosts", Host: "10.10.10.11", Show: show.AsLogin("true").On(v, "10.10.10.11")}
	ending := output.Ending{Procedure: planned{}, Err: r, Result: engine.Result{View: v}, Caller: advice.Caller{Embedded: true}}
	require.Contains(t, ending.Text(), "  see      # with lab:exec: ssh ")
}

func TestRefusalOfAnArgumentIsShort(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, p := range []plan.Procedure{
			maintenance.Upgrade{Version: "3.6"}, maintenance.StartMember{Hosts: []string{"10.10.10.111"}},
			membership.RemoveMember{Host: "10.10.10.1"}, rollout.ReloadConfig{Only: []string{"patrony.yml"}},
		} {
			text := g.Ending(p)
			require.Contains(g.T, text, "mistyped argument")
			require.LessOrEqual(g.T, strings.Count(text, "\n"), 7, text)
		}
	})
}
