package output_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/output"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// printed returns a refusal as the end of a run prints it, on one line.
func printed(r plan.Refusal, v view.View, prefix string) string {
	r.Safeguard = "new-hosts"
	text := output.Ending{Procedure: planned{}, Err: &r, Result: engine.Result{View: v}, Prefix: prefix}.Text()
	text, _, _ = strings.Cut(text, "Safe to walk away")
	_, text, _ = strings.Cut(text, "\n")
	return strings.Join(strings.Fields(text), " ")
}

func TestRefusalUsesTheClustersOwnPaths(t *testing.T) {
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
	require.Equal(t, "instead stop etcd first (systemctl stop kv.service)", printed(plan.Refusal{Hint: "stop etcd first (systemctl stop etcd)"}, v, ""))
}

func TestRefusalNamesTheProgram(t *testing.T) {
	v := fake.ClusterView(3, 0, 0)
	require.Equal(t, "see etcdrill alarm:list", printed(plan.Refusal{Show: "alarm:list"}, v, ""))
	const prefix = "INVENTORY='$1.yml' mage etcd:"
	for hint, want := range map[string]string{
		advice.Hint("run %s, then %s", advice.Compact(), advice.Status()):  "run @compact -keep=N, then @status",
		advice.Hint("first (%s)", advice.AddMember("HOST")):                "first (@addMember HOST)",
		advice.Hint("%s", advice.Run(advice.TargetRestore, "it's `a`.db")): `@restore 'it'\''s ` + "`a`.db'",
		"restart the clients; then restart etcd; then check the status":    "restart the clients; then restart etcd; then check the status",
		"edit /srv/`hostname`/pigsty.yml":                                  "edit /srv/`hostname`/pigsty.yml",
	} {
		require.Equal(t, "instead "+strings.ReplaceAll(want, "@", prefix), printed(plan.Refusal{Hint: hint}, v, prefix))
	}
}

func TestRefusalKeepsACommandOnOneLine(t *testing.T) {
	const prefix = "INVENTORY=/home/dba/clusters/production/pigsty.yml etcdrill "
	migrate := advice.Run(advice.TargetMigrate, "10.0.0.1,10.0.0.2,10.0.0.3").With(advice.FlagPlan)
	r := &plan.Refusal{Safeguard: "valid-host", Hint: advice.Hint("to move all three members: %s; then check", migrate)}
	text := output.Ending{Procedure: planned{}, Err: r, Prefix: prefix}.Text()
	require.Contains(t, text, prefix+"migrate 10.0.0.1,10.0.0.2,10.0.0.3 -plan;\n")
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
