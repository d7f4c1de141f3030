package engine_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A host can change while one safeguard waits, so the others are checked on new facts.
func TestHostsAreObservedAgainAfterASafeguardHasWaited(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(maintenance.Restart{Since: time.Now()}) // the voters have not been connected for long enough
		op, waited := g.Operator(), false
		op.On = func(r journal.Record) {
			if r.State == journal.Waiting && r.Safeguard != "" && !waited {
				waited = true
				g.PutFile(fake.Hosts[3], "/data/etcd/precious", "x")
			}
		}
		g.Refused(op, membership.AddMember{Host: fake.Hosts[3]}, "blank-host")
		require.True(t, waited, op.Transcript())
		require.Equal(t, fake.VotersText(1, 2, 3), g.Roles(), "no learner is added")
	})
}

// A fixedPlan is a procedure that always has the same plan.
type fixedPlan struct{ plan plan.Plan }

func (fixedPlan) String() string { return "fixed" }

func (p fixedPlan) Plan(view.View) (plan.Plan, error) { return p.plan, nil }

func TestRefusalNamesEveryMissingWaiver(t *testing.T) {
	testenv.Slow(t)
	onHosts := func(name string, hosts ...string) plan.Safeguard {
		return plan.Safeguard{Name: name, Risk: "harm by " + name, Holds: func(view.View) error {
			return plan.Refusal{Found: name + " fails"}.OnEach(hosts)
		}}
	}
	onOneHost := func(name, host string) plan.Safeguard {
		return plan.Safeguard{Name: name, Risk: "harm by " + name, Holds: func(view.View) error {
			return &plan.Refusal{Host: host, Found: name + " fails"}
		}}
	}
	waits := onHosts("slow", "a", "b", "c")
	waits.WaitsUpTo = plan.Electing
	holds := plan.Safeguard{Name: "fine", Risk: "none", Holds: func(view.View) error { return nil }}
	change := plan.Step{Act: plan.TellPatroni{Host: fake.Hosts[0]}, Needs: []plan.Safeguard{onOneHost("first", "a")}}
	change.Until = func(view.View) error { return errors.New("not done") }
	pl := plan.Plan{
		Needs:  []plan.Safeguard{waits, holds, onOneHost("each", "a"), onOneHost("each", "b")},
		Stages: []plan.Stage{{Steps: []plan.Step{change}}},
	}
	for given, want := range map[string]string{
		"":                    "slow:a,slow:b,slow:c,each:a,each:b,first",
		"slow:a":              "slow:b,slow:c,each:a,each:b,first",
		"slow:a,slow:c,first": "slow:b,each:a,each:b",
		"slow,each:a":         "each:b,first",
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			op := g.Operator()
			op.Runner.Waive = strings.FieldsFunc(given, func(r rune) bool { return r == ',' })
			res, err := op.Runner.Preflight(g.T.Context(), fixedPlan{pl})
			var refusal *plan.Refusal
			require.ErrorAs(g.T, err, &refusal)
			require.True(g.T, strings.HasPrefix(want, refusal.Safeguard+":"+refusal.Host), refusal.Error())
			text := strings.Join(strings.Fields(refusal.Text()), " ")
			require.Contains(g.T, text, "-waive="+want+" ")
			require.Contains(g.T, text, "Risk of each: harm by each")
			require.Contains(g.T, text, "each on b")
			require.Contains(g.T, pl.Objections(res.View, op.Runner.Waive...)[0].Text(), "each:b", "a dry run names them too")

			op.Runner.Waive = append(op.Runner.Waive, strings.Split(want, ",")...)
			_, err = op.Runner.Preflight(g.T.Context(), fixedPlan{pl})
			require.NoError(g.T, err)
		})
	}
}

func TestRestartIsRefusedWhilePatroniCannotReadItsKey(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		m := g.World.Machines[fake.PgHosts[0]]
		m.Reloaded = map[string]host.Unit{config.PatroniUnit: {User: "postgres"}}
		p, err := config.ParsePatroni([]byte(m.Text(config.PatroniPath)))
		require.NoError(g.T, err)
		m.Lay(p.Key, "root", "root", 0o600, "key")
		restart := maintenance.Restart{Since: time.Now()}
		r := g.Refusal(g.Operator(), restart, "clients-accepted")
		require.Contains(g.T, r.Found, "the user postgres cannot read")
		require.False(g.T, r.Changed)

		m.Reloaded = nil
		g.Must(restart)
	})
}
