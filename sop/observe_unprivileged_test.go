package sop

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

func (g *ground) plain() *operator {
	op := g.operator()
	op.plain = true
	return op
}

// Without root, status and -plan neither refuse nor assert anything based on facts that they
// could not read.
func TestPlanWithoutRoot(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		op := g.plain()
		plan, v, err := op.Runner.Explain(context.Background(), AddMember{Host: hosts[3]})
		require.NoError(g.t, err)
		require.Empty(g.t, plan.Objections(v))
		text := plan.Text(v)
		require.NotContains(g.t, text, "would refuse")
		require.Regexp(g.t, `steps +\d+ to do, \d+ already satisfied, \d+ unknown without root\n`, plan.Summary(v))
		require.Contains(g.t, plan.Summary(v), "some need root")
		require.Regexp(g.t, `\? certificates: /etc/etcd/server.crt on 10.10.10.1[123] is not known without root; a run checks it before the first change\n`, text)
		require.Contains(g.t, text, "? quota: /etc/etcd/etcd.conf on ")
		require.Contains(g.t, text, "   ? 10.10.10.11     update etcd.conf [refresh-config]\n")
		require.Contains(g.t, text, "   = 10.10.10.14     install etcd [install-etcd]\n", "what can be seen is told")

		// The plan is the same as with root.
		full, rv, err := g.operator().Runner.Explain(context.Background(), AddMember{Host: hosts[3]})
		require.NoError(g.t, err)
		require.Equal(g.t, full.Digest(rv), plan.Digest(v))

		// Safeguards still refuse based on readable facts.
		g.w.machines[hosts[3]].listeners[2379] = "consul"
		plan, v, err = g.plain().Runner.Explain(context.Background(), AddMember{Host: hosts[3]})
		require.NoError(g.t, err)
		require.Contains(g.t, plan.Text(v), "! blank-host would refuse now: port 2379 is in use by consul")
		require.Len(g.t, plan.Objections(v), 1)
		require.Contains(g.t, plan.Summary(v), "would be REFUSED now, by blank-host\n")

		for _, p := range []Procedure{RemoveMember{Host: hosts[2], Stamp: stampNow()}, Restart{}, ReloadConfig{}, DestroyCluster{Stamp: stampNow()}, PurgeCluster{}, Snapshot{File: g.dir + "/x.db"}, InstallClientEnv{}, g.create()} {
			plan, v, err := g.plain().Runner.Explain(context.Background(), p)
			require.NoError(g.t, err, "%s", p)
			for _, o := range plan.Objections(v) {
				require.Equal(g.t, "spare", o.Safeguard, "%s", p) // three voters to two is refused for any user
			}
		}
	})
}

func TestStatusWithoutRoot(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		m := g.w.machines[hosts[1]]
		m.files[config.ServerCertPath].content = []byte("broken") // not readable without root
		v, err := g.plain().Site.Observe(context.Background(), Scope{AllHosts: true})
		require.NoError(g.t, err)
		r := ReportOf(v)
		require.Empty(g.t, r.Findings)
		require.Len(g.t, r.Unknown, 3)
		require.Regexp(g.t, "^not known without root on 10.10.10.11: /data/etcd, /etc/etcd, /etc/etcd/ca.crt, /etc/etcd/etcd.conf, .*/etc/etcd/server.crt, /etc/etcd/server.key$", r.Unknown[0])
		require.False(g.t, r.NeedsAction(), r.Text())
		require.Contains(g.t, r.Text(), "\n? not known without root on 10.10.10.11, 10.10.10.12, 10.10.10.13: ")
		short := r.Format("PROD", false)
		require.NotContains(g.t, short, "/etc/etcd")
		require.Equal(g.t, 1, strings.Count(short, r.ClusterID), short)
		require.Regexp(g.t, `\nNothing that was checked needs action.\nFull check: etcdrill status -sudo\n$`, short)
		v, err = g.operator().Site.Observe(context.Background(), Scope{AllHosts: true})
		require.NoError(g.t, err)
		require.Contains(g.t, strings.Join(ReportOf(v).Findings, "\n"), "certificates: ")
		require.Empty(g.t, ReportOf(v).Unknown)
	})
}

// Members that require authentication are not reported as dead.
func TestStatusWithoutUser(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.etcd().auth = true
		v, err := g.operator().Site.Observe(context.Background(), Scope{AllHosts: true})
		require.NoError(g.t, err)
		text := ReportOf(v).Text() + Header(v, "PROD")
		require.Equal(g.t, 2, strings.Count(strings.Join(strings.Fields(text), " "), "authentication is enabled and no"), text)
		require.NotContains(g.t, text, "NO QUORUM")
		require.NotContains(g.t, text, "no etcd member answers")
	})
}

// A likely mistake in the inventory is reported as a warning and stops nothing.
func TestStatusWarns(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.write(inventoryText(3, "", "        etcd_client_port: 12379\n"))
		r := ReportOf(g.look())
		require.Contains(g.t, r.Text(), "\n- line 11: warning: etcd_client_port on group etcd is not known")
	})
}

// Unlike a dry run, a real run refuses if it cannot read what it must check.
func TestRunWithoutRoot(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		op := g.plain()
		r := g.refusal(op, AddMember{Host: hosts[3]}, "certificates")
		require.Contains(g.t, r.Found, "/etc/etcd/server.crt cannot be read")
		require.Contains(g.t, r.Hint, "ansible_become")
	})
}

// An unreadable file on a client's host does not disable the cluster's protection by
// etcd_safeguard.
func TestProtectedWhereAClientHidesItsFiles(t *testing.T) {
	yes := true
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		g.w.machines[pgHosts[0]].files[config.PatroniPath].mode = 0o600
		g.w.machines[hosts[2]].kill()
		op := g.operator()
		all := op.Site.Hosts
		op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
			h, err := all(spec)
			if spec.Name == pgHosts[0] {
				h.(*fakeHost).op = g.plain()
			}
			return h, err
		}
		p := g.create()
		p.Safeguard = &yes
		g.refusal(op, p, "etcd_safeguard")
		require.Empty(t, op.consent, "nobody is asked for what is forbidden")
	})
}

// A plan without root does not print a confirmation code that a real run would reject.
func TestCodeThatOnlyRootSees(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 4, func(g *ground) {
		g.up()
		g.must(RemoveMember{Host: hosts[3], Stamp: stampNow()})
		for _, h := range hosts[:3] {
			g.w.machines[h].kill()
		}
		time.Sleep(2 * time.Second)
		for _, p := range []Procedure{PurgeHost{Host: hosts[3]}, PurgeCluster{}} {
			require.NoError(t, g.operator().Site.forget())
			plan, _, err := g.plain().Runner.Explain(context.Background(), p)
			require.NoError(t, err)
			require.Equal(t, "purge   # prints the confirmation code (reading it needs root) and asks for it", plan.Consent.ByHand("purge"))
			full, _, err := g.operator().Runner.Explain(context.Background(), p)
			require.NoError(t, err)
			op := g.operator()
			_, err = op.do(p)
			require.NoError(t, err, op.story())
			require.Equal(t, "purge -confirm="+op.consent[0].Code, full.Consent.ByHand("purge"))
		}
	})
}
