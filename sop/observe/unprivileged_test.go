package observe_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Without root, status and -plan neither refuse nor assert anything based on facts that they
// could not read.
func TestPlanWithoutRoot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Plain()
		pl, v, err := op.Runner.Explain(context.Background(), membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err)
		require.Empty(g.T, pl.Objections(v))
		text := pl.Text(v)
		require.NotContains(g.T, text, "would refuse")
		require.Regexp(g.T, `if needed:\n.*edit /etc/etcd/etcd.conf`, pl.Summary(v))
		require.Regexp(g.T, "(?s)root would add: .*certificates", pl.Summary(v))
		require.Regexp(g.T, `\? certificates: /etc/etcd/server.crt on 10.10.10.1[123] is not known without root; a run checks it before the first change\n`, text)
		require.Contains(g.T, text, "? quota: /etc/etcd/etcd.conf on ")
		require.Contains(g.T, text, "   ? 10.10.10.11     update etcd.conf [refresh-config]\n")
		require.Contains(g.T, text, "   = 10.10.10.14     install etcd [install-etcd]\n", "what can be seen is told")

		require.Empty(g.T, pl.Digest(v), "the new member gets settings that were not read")

		// Safeguards still refuse based on readable facts.
		g.World.Machines[fake.Hosts[3]].Listeners[2379] = "consul"
		pl, v, err = g.Plain().Runner.Explain(context.Background(), membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err)
		require.Contains(g.T, pl.Text(v), "! blank-host would refuse now: port 2379 is in use by consul")
		require.Len(g.T, pl.Objections(v), 1)
		require.Contains(g.T, pl.Summary(v), "would be REFUSED now, by blank-host\n")

		for _, p := range []plan.Procedure{membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}, maintenance.Restart{Since: time.Now()}, rollout.ReloadConfig{}, lifecycle.DestroyCluster{Stamp: fake.StampNow()}, lifecycle.PurgeCluster{}, backup.Snapshot{File: g.Dir + "/x.db"}, auth.InstallClientEnv{}, g.Create()} {
			plan, v, err := g.Plain().Runner.Explain(context.Background(), p)
			require.NoError(g.T, err, "%s", p)
			for _, o := range plan.Objections(v) {
				require.Equal(g.T, "spare", o.Safeguard, "%s", p) // three voters to two is refused for any user
			}
			full, rv, err := g.Operator().Runner.Explain(context.Background(), p)
			require.NoError(g.T, err, "%s", p)
			require.NotEmpty(g.T, full.Digest(rv), "%s", p)
			if !full.Empty() { // a run with nothing to do accepts any hash
				require.Contains(g.T, []string{"", full.Digest(rv)}, plan.Digest(v), "%s: a hash that the run would refuse", p)
			}
		}
	})
}

func TestStatusWithoutRoot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		m := g.World.Machines[fake.Hosts[1]]
		m.Files[config.ServerCertPath].Content = []byte("broken") // not readable without root
		v, err := g.Plain().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		r := report.ReportOf(v)
		require.Empty(g.T, r.Findings)
		require.Len(g.T, textfmt.Strings(r.Unknown), 3)
		require.Regexp(g.T, "^not known without root on 10.10.10.11: /data/etcd, /etc/etcd, /etc/etcd/ca.crt, /etc/etcd/etcd.conf, .*/etc/etcd/server.crt, /etc/etcd/server.key$", textfmt.Strings(r.Unknown)[0])
		require.False(g.T, r.NeedsAction(), r.Text())
		require.Contains(g.T, r.Text(), "\n? not known without root on 10.10.10.11, 10.10.10.12, 10.10.10.13: ")
		short := r.Format("PROD", false)
		require.NotContains(g.T, short, "/etc/etcd")
		require.Equal(g.T, 1, strings.Count(short, r.ClusterID), short)
		require.Regexp(g.T, `\nNothing that was checked needs action.\nFull check: etcdrill status -sudo\n$`, short)
		v, err = g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Contains(g.T, strings.Join(report.ReportOf(v).Findings, "\n"), "certificates: ")
		require.Empty(g.T, textfmt.Strings(report.ReportOf(v).Unknown))
	})
}

// Members that require authentication are not reported as dead.
func TestStatusWithoutUser(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Etcd().Auth = true
		v, err := g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		text := report.ReportOf(v).Text() + output.Header(v, "PROD")
		require.Equal(g.T, 2, strings.Count(strings.Join(strings.Fields(text), " "), "authentication is enabled and no"), text)
		require.NotContains(g.T, text, "NO QUORUM")
		require.NotContains(g.T, text, "no etcd member answers")
	})
}

// A likely mistake in the inventory is reported as a warning and stops nothing.
func TestStatusWarns(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Write(fake.InventoryText(3, "", "        etcd_client_port: 12379\n"))
		r := report.ReportOf(g.Look())
		require.Contains(g.T, strings.Join(strings.Fields(r.Text()), " "),
			"pigsty.yml:11: warning: etcd_client_port on group etcd is not known")
	})
}

// Unlike a dry run, a real run refuses if it cannot read what it must check.
func TestRunWithoutRoot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Plain()
		r := g.Refusal(op, membership.AddMember{Host: fake.Hosts[3]}, "certificates")
		require.Contains(g.T, r.Found, "/etc/etcd/server.crt cannot be read")
		require.Contains(g.T, r.Hint.String(), "ansible_become")
	})
}

// An unreadable file on a client's host does not disable the cluster's protection by
// etcd_safeguard.
func TestProtectedWhereAClientHidesItsFiles(t *testing.T) {
	yes := true
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.World.Machines[fake.PgHosts[0]].Files[config.PatroniPath].Mode = 0o600
		g.World.Machines[fake.Hosts[2]].Kill()
		op := g.Operator()
		all := op.Site.Hosts
		op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
			h, err := all(spec)
			if spec.Name == fake.PgHosts[0] {
				h.(*fake.Host).Op = g.Plain()
			}
			return h, err
		}
		p := g.Create()
		p.Safeguard = &yes
		g.Refusal(op, p, "etcd_safeguard")
		require.Empty(t, op.Consent, "nobody is asked for what is forbidden")
	})
}

// A plan without root does not print a confirmation code that a real run would reject.
func TestCodeThatOnlyRootSees(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		g.Must(membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()})
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Kill()
		}
		time.Sleep(2 * time.Second)
		for _, p := range []plan.Procedure{lifecycle.PurgeHost{Host: fake.Hosts[3]}, lifecycle.PurgeCluster{}} {
			require.NoError(t, g.Operator().Site.StateDir().ForgetCluster())
			plan, _, err := g.Plain().Runner.Explain(context.Background(), p)
			require.NoError(t, err)
			require.Equal(t, "purge   # prints the confirmation code (reading it needs root) and asks for it", plan.Consent.ByHand("purge"))
			full, _, err := g.Operator().Runner.Explain(context.Background(), p)
			require.NoError(t, err)
			op := g.Operator()
			_, err = op.Do(p)
			require.NoError(t, err, op.Transcript())
			require.Equal(t, "purge -confirm="+op.Consent[0].Code, full.Consent.ByHand("purge"))
		}
	})
}
