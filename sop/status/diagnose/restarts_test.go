package diagnose_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// restartsAfter makes a member's unit report a process that systemd has just started after two kills.
func (c *remedyCase) restartsAfter(result, active, name string) {
	run := "Starting etcd.service - etcd...\netcd.service: Main process exited, code=killed, status=9/KILL\n" +
		"etcd.service: Failed with result '" + result + "'.\n"
	journal := host.Log{Source: host.JournalLog, Text: run + run + "Starting etcd.service - etcd...\n"}
	c.amend(func(_ string, q host.Question, f *host.Facts) {
		if u, asked := f.Units[config.UnitName]; asked {
			u.Active, u.Sub, u.PID, u.Exit, u.Since = active, "start", 77, 0, time.Now()
			f.Units[config.UnitName] = u
		}
		if len(q.Services) > 0 {
			state := host.ServiceState{Result: "success", Restarts: 2, Began: time.Now(), Logs: []host.Log{journal}}
			f.Services = map[string]host.ServiceState{config.UnitName: state}
		}
	}, name)
}

func TestOOMKillIsNamedAtEachMoment(t *testing.T) {
	h := fake.Hosts[2]
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := &remedyCase{Rig: g}
		c.restartsAfter("oom-kill", "active", h)
		d := diagnosesByID(c.status())["member-killed-repeatedly"]
		require.Contains(t, d.Cause, "out of memory")
		require.True(t, d.NeedsAction())

		g.World.Machines[h].Kill()
		c = &remedyCase{Rig: g}
		c.restartsAfter("oom-kill", "activating", h)
		v := c.status()
		require.Contains(t, diagnosesByID(v)["member-crash-loop"].Cause, "out of memory", report.ReportOf(v).Text())
		require.NotContains(t, report.ReportOf(v).Text(), "firewall")
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := &remedyCase{Rig: g}
		c.restartsAfter("signal", "active", h)
		r := report.ReportOf(c.status())
		require.False(t, r.NeedsAction())
		require.Contains(t, strings.Join(strings.Fields(r.Text()), " "), "was killed by signal 9")
	})
}

func TestOneRestartOfPatroniIsNoCrashLoop(t *testing.T) {
	for restarts, isLoop := range map[int]bool{1: false, 2: true} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.WithClients(3)
			replica := fake.PgHosts[1]
			g.World.Machines[replica].Patroni.On = false
			c := &remedyCase{Rig: g}
			c.amend(func(_ string, q host.Question, f *host.Facts) {
				if u, asked := f.Units[config.PatroniUnit]; asked {
					u.Active = "active"
					u.Sub = "running"
					u.PID = 77
					u.Since = time.Now()
					f.Units[config.PatroniUnit] = u
				}
				if len(q.Services) > 0 {
					state := host.ServiceState{Result: "success", Restarts: restarts, Began: time.Now()}
					f.Services = map[string]host.ServiceState{config.PatroniUnit: state}
				}
			}, replica)
			text := strings.Join(strings.Fields(report.ReportOf(c.status()).Text()), " ")
			require.Equal(t, isLoop, strings.Contains(text, "exits after each start"), text)
		})
	}
}

func TestContactWithEtcdNeedsAPatroniThatReportsIt(t *testing.T) {
	const contact = "Patroni reached etcd"
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Hidden = true
		}
		_, text := g.Status(g.Operator())
		require.Contains(t, text, contact)
		for _, h := range fake.PgHosts {
			g.World.Machines[h].Patroni.On = false
		}
		_, text = g.Status(g.Operator())
		require.NotContains(t, text, contact)
	})
}
