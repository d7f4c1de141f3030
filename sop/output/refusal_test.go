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
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// printed returns a refusal as the end of a run prints it, on one line.
func printed(r plan.Refusal, v view.View, prefix string) string {
	r.Safeguard = "new-hosts"
	text := output.Ending{Procedure: planned{}, Err: &r, Result: engine.Result{View: v}, Prefix: prefix}.Text()
	text, _, _ = strings.Cut(text, "Safe to walk away")
	_, text, _ = strings.Cut(text, "\n")
	return strings.Join(strings.Fields(text), " ")
}

func TestPlaceholdersOfAUsersSafeguardAreFilledIn(t *testing.T) {
	v := fake.ClusterView(3, 0, 0)
	v.Inventory.Path = "my hosts.yml"
	v.Wanted.Unit, v.Wanted.Conf, v.Wanted.DataDir, v.Wanted.ClientPort, v.Wanted.PeerPort = "kv.service", "/etc/kv.yml", "/srv/kv", 12379, 12380
	for show, want := range map[string]string{
		"systemctl status etcd; ls -A DATA":                     "systemctl status kv.service; ls -A /srv/kv",
		"systemctl show -p Environment etcd":                    "systemctl show -p Environment kv.service",
		"grep quota /etc/etcd/etcd.conf; grep quota INVENTORY":  "grep quota /etc/kv.yml; grep quota 'my hosts.yml'",
		"nc -z HOST PEER_PORT":                                  "nc -z 10.10.10.11 12380",
		"ETCDCTL_ENDPOINTS=HOST:2379 etcdctl endpoint status":   "ETCDCTL_ENDPOINTS=https://10.10.10.11:12379 etcdctl endpoint status",
		"less /DATA/HOST.yml; etcd --version; systemctl cat pg": "less /DATA/HOST.yml; etcd --version; systemctl cat pg",
	} {
		require.Equal(t, "see "+want, printed(plan.Refusal{Host: "10.10.10.11", Show: show}, v, ""))
	}
	require.Equal(t, "see ssh HOST true", printed(plan.Refusal{Show: "ssh HOST true"}, v, ""), "it is about no single host")
}

func TestRefusalNamesTheProgram(t *testing.T) {
	v := fake.ClusterView(3, 0, 0)
	alarms := plan.RefusalSpec{Show: advice.Run(advice.TargetAlarmList)}.Build()
	require.Equal(t, "see etcdrill alarm:list", printed(*alarms, v, ""))
	const prefix = "INVENTORY='$1.yml' mage etcd:"
	for want, hint := range map[string]advice.Text{
		"run @compact -keep=N then @status":       advice.Say("run %s, then %s", advice.Compact(), advice.Status()),
		`@restore 'it'\''s ` + "`a`.db'":          advice.Say("%s", advice.Run(advice.TargetRestore, "it's `a`.db")),
		"restart the clients; then restart etcd":  advice.Say("restart the clients; then restart etcd"),
		"edit /srv/`status`/%s.yml, then @status": advice.Say("edit /srv/`status`/%s.yml").Add(", then %s", advice.Status()),
	} {
		r := plan.RefusalSpec{Hint: hint}.Build()
		require.Equal(t, "instead "+strings.ReplaceAll(want, "@", prefix), printed(*r, v, prefix))
	}
}

func TestCommandOfAHintHasALineOfItsOwn(t *testing.T) {
	const prefix = "INVENTORY=/home/dba/clusters/production/pigsty.yml etcdrill "
	migrate := advice.Run(advice.TargetMigrate, "10.0.0.1,10.0.0.2,10.0.0.3").With(advice.FlagPlan)
	hint := advice.Say("to move all three: %s; then run %s. Check it", migrate, advice.Etcdctl("del", "--prefix", "/pg/a b/"))
	r := plan.RefusalSpec{Safeguard: "valid-host", Hint: hint}.Build()
	require.Contains(t, output.Ending{Procedure: planned{}, Err: r, Prefix: prefix}.Text(), `
  instead  to move all three:
             `+prefix+`migrate 10.0.0.1,10.0.0.2,10.0.0.3 -plan
           then run
             etcdctl del --prefix '/pg/a b/'
           Check it
`)
	require.Contains(t, r.Hint, "`migrate 10.0.0.1,10.0.0.2,10.0.0.3 -plan`;", "the public field marks the calls")
}

func TestRefusalHasNoRawGRPCError(t *testing.T) {
	r := plan.Refusal{Found: `no answer: rpc error: code = Unavailable desc = connection error: desc = "dial tcp 10.10.10.12:2379: connect: connection refused"`}
	require.Equal(t, "found no answer: connection refused", printed(r, fake.ClusterView(3, 0, 0), ""))
}

// The hosts of an embedded lab have the addresses of production.
func TestRefusalInALabHasNoCommandForProduction(t *testing.T) {
	r := &plan.Refusal{Safeguard: "new-hosts", Host: "10.10.10.11", Show: "ssh HOST true"}
	text := output.Ending{Procedure: planned{}, Err: r, Result: engine.Result{View: fake.ClusterView(3, 0, 0)}, Caller: advice.Caller{Embedded: true}}.Text()
	require.Contains(t, text, "ssh HOST true")

	v := fake.ClusterView(3, 0, 0)
	plan.SetShow(r, show.AsLogin("true").On(v, r.Host))
	require.Contains(t, plan.ForCaller(*r, v, advice.Caller{Embedded: true}).Text(), "  see      # with lab:exec: ssh ")
}

func TestRefusalOfAnArgumentIsShort(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, p := range []plan.Procedure{
			procedure.Upgrade{Version: "3.6"}, procedure.StartMember{Hosts: []string{"10.10.10.111"}},
			procedure.RemoveMember{Host: "10.10.10.1"}, procedure.ReloadConfig{Only: []string{"patrony.yml"}},
		} {
			text := g.Ending(p)
			require.Contains(g.T, text, "mistyped argument")
			require.LessOrEqual(g.T, strings.Count(text, "\n"), 7, text)
		}
	})
}
