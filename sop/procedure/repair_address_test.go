package procedure_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

const (
	oldA, oldB, oldC = "10.10.10.11", "10.10.10.12", "10.10.10.13"
	newA, newB, newC = "10.10.10.21", "10.10.10.22", "10.10.10.23"
)

// beforeRenumbering runs a test on three members with TLS, Patroni, vip-manager and monitoring.
func beforeRenumbering(t *testing.T, name string, test func(g *fake.Rig)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.World.TracksData = true
			g.WithClients(3).Failsafe = true
			leaderKey(g, "pg-test-1")
			test(g)
		})
	})
}

func repairOf(hosts ...string) membership.RepairMember {
	return membership.RepairMember{Hosts: hosts, Since: time.Now()}
}

// requireServesAt requires a healthy site in which every file lists these members.
func requireServesAt(g *fake.Rig, hosts ...string) {
	g.T.Helper()
	g.Settle()
	r, text := g.Status(g.Operator())
	require.False(g.T, r.NeedsAction(), text)
	require.Equal(g.T, fake.PgHosts[:1], g.Bearers())
	for i, h := range hosts {
		name := fmt.Sprint("etcd-", i+1)
		require.Contains(g.T, g.Roles(), h+" "+name+" voter")
		require.Contains(g.T, g.Content(fake.PgHosts[0], config.PatroniPath), h+":2379")
		require.Contains(g.T, g.Content(fake.InfraHost, "/infra/targets/etcd/"+name+".yml"), h+":2379")
	}
}

func TestRenumberingOneHostAtATime(t *testing.T) {
	testenv.Slow(t)
	beforeRenumbering(t, "Patroni always knows a member", func(g *fake.Rig) {
		g.Lead(oldC) // Patroni is connected to it
		for _, pair := range [][]string{{oldA, newA}, {oldB, newB}, {oldC, newC}} {
			g.Renumber(pair...)
			require.WithinDuration(g.T, time.Now(), lastContact(g), fake.LoopWait)
			require.Equal(g.T, []string{"repairMember " + pair[1]}, g.FollowAdvice())
		}
		requireServesAt(g, newA, newB, newC)
		require.True(g.T, g.Must(repairOf(newA, newB, newC)).Plan.Empty())
	})
	beforeRenumbering(t, "a host moves twice, and another takes its first address", func(g *fake.Rig) {
		for _, pair := range [][]string{{oldA, newA}, {newA, newB}} {
			g.Renumber(pair...)
			g.Must(repairOf(pair[1]))
		}
		require.Equal(g.T, newB, view.CurrentHost(g.Examine(), oldA))
		g.Renumber(oldB, oldA)
		g.Must(repairOf(oldA))
		requireServesAt(g, newB, oldA, oldC)
	})
	beforeRenumbering(t, "a member with an edited file is not restarted", func(g *fake.Rig) {
		m := g.World.Machines[oldB]
		pid := m.Proc.Pid
		g.EditConf(oldB, "data-dir:", "log-level: debug\ndata-dir:")
		m.Files[config.ConfPath].Since = time.Now()
		g.Renumber(oldA, newA)
		require.Contains(g.T, oneLine(g.Ending(repairOf(newA))), "wait 6 minutes")
		require.Equal(g.T, pid, m.Proc.Pid)
	})
	beforeRenumbering(t, "the others are stopped", func(g *fake.Rig) {
		g.StopEtcd(oldB, oldC)
		g.Renumber(oldA, newA)
		g.Settle()
		g.FollowAdvice()
		requireServesAt(g, newA, oldB, oldC)
	})
	beforeRenumbering(t, "an older snapshot needs no waiver", func(g *fake.Rig) {
		g.Must(g.Snapshot())
		g.Renumber(oldA, newA)
		g.Must(repairOf(newA))
		g.WipeData(newA, oldB, oldC)
		g.Must(g.Restore(time.Now()))
		requireServesAt(g, newA, oldB, oldC)
	})
}

func lastContact(g *fake.Rig) time.Time {
	g.Etcd() // it advances the world
	return g.World.Machines[fake.PgHosts[0]].Patroni.Seen
}

func TestRenumberingAMajority(t *testing.T) {
	testenv.Slow(t)
	row := func(name string, pairs ...string) {
		beforeRenumbering(t, name, func(g *fake.Rig) {
			hosts := strings.Fields(strings.NewReplacer(pairs...).Replace(oldA + " " + oldB + " " + oldC))
			g.Renumber(pairs...)
			first := fake.Due(g.Examine())[0]
			require.Equal(g.T, health.AddressesChanged, first.Rule.ID)
			require.Empty(g.T, first.Condition())
			require.Len(g.T, first.Commands(), 3, first.Instructions())
			for _, c := range first.Commands() {
				require.Empty(g.T, c.WaiversOf)
			}
			g.Refusal(g.Operator(), repairOf(hosts...), safeguard.PeerURL)
			g.Must(maintenance.StopMember{Hosts: hosts})
			g.Must(g.Survivors(time.Now()))
			pl := g.Must(g.Restore(time.Now())).Plan
			require.Contains(g.T, strings.Join(pl.Consent.Lines(), " "), "no copy of them runs")
			require.NotContains(g.T, strings.Join(pl.WarningTexts(), " "), "starting them")
			requireServesAt(g, hosts...)
		})
	}
	row("all hosts", oldA, newA, oldB, newB, oldC, newC)
	row("two of three", oldA, newA, oldB, newB)
	row("two have swapped their addresses", oldA, oldB, oldB, oldA)
	row("each has the address of the next", oldA, oldB, oldB, oldC, oldC, newA)
}

func TestClonesOfRunningMembersAreRefused(t *testing.T) {
	testenv.Slow(t)
	beforeRenumbering(t, "the originals serve", func(g *fake.Rig) {
		g.Must(g.Snapshot())
		for original, clone := range map[string]string{oldA: newA, oldB: newB, oldC: newC} {
			g.World.Machine(clone).Files = maps.Clone(g.World.Machines[original].Files)
			g.World.Machine(clone).Reload()
			g.Write(strings.ReplaceAll(g.Read(), original, clone))
		}
		first := fake.Due(g.Examine())[0]
		require.Contains(g.T, first.Message, "an etcd with this cluster's ID answers at "+oldA)
		require.Empty(g.T, first.Commands())
		rescue := backup.Snapshot{File: g.File() + "2", Survivors: true, Since: time.Now()}
		for _, p := range []plan.Procedure{repairOf(newA), rescue, g.Restore(time.Now())} {
			g.Refusal(g.Operator(), p, safeguard.ClonedMember)
		}
	})
}

func TestRenumberingSurvivesAKill(t *testing.T) {
	testenv.Slow(t)
	sweep := func(g *fake.Rig, next func(*fake.Rig) plan.Procedure, hosts ...string) {
		clone := func() *fake.Rig { return g.Clone(filepath.Join(fake.TempDir(g.T), "cut")) }
		whole := clone()
		for _, n := range fake.SweepPoints(g, whole.Count(next(whole))) {
			cut := clone()
			_, at, err := cut.Operator().DieAt(n, next(cut))
			require.NoError(g.T, err)
			g.T.Logf("killed at %+v", at)
			cut.Must(next(cut))
			requireServesAt(cut, hosts...)
		}
	}
	beforeRenumbering(t, "repairMember", func(g *fake.Rig) {
		g.Renumber(oldA, newA)
		sweep(g, func(*fake.Rig) plan.Procedure { return repairOf(newA) }, newA, oldB, oldC)
	})
	beforeRenumbering(t, "restore", func(g *fake.Rig) {
		g.Renumber(oldA, newA, oldB, newB, oldC, newC)
		g.StopEtcd(newA, newB, newC)
		began := time.Now()
		g.Must(g.Survivors(began))
		sweep(g, func(g *fake.Rig) plan.Procedure { return g.Restore(began) }, newA, newB, newC)
	})
}

func plannedBy(g *fake.Rig, op *fake.Operator, p plan.Procedure) plan.Plan {
	g.T.Helper()
	pl, _, err := op.Runner.Explain(g.T.Context(), p)
	require.NoError(g.T, err)
	return pl
}

func TestRenumberingRestartsOtherMembers(t *testing.T) {
	row := func(name string, change func(g *fake.Rig), others ...string) {
		beforeRenumbering(t, name, func(g *fake.Rig) {
			g.Renumber(oldA, newA)
			change(g)
			restarted := hostsWithStep(plannedBy(g, g.Operator(), repairOf(newA)), plan.StepRestart)
			require.ElementsMatch(g.T, append(others, newA), restarted)
		})
	}
	row("so that Patroni learns the address", func(*fake.Rig) {}, oldB, oldC)
	row("not if another unit requires etcd", func(g *fake.Rig) {
		g.World.Machines[oldB].DependOnEtcd(fake.Dependent("exporter.service", "Requires=etcd.service"))
	})
	row("not without Patroni", func(g *fake.Rig) {
		for _, h := range fake.PgHosts {
			g.World.Machines[h].PowerOff()
		}
		g.Write(strings.Replace(fake.InventoryText(3, "", ""), oldA, newA, 1))
	})
}

func TestRenumberingUpdatesThePeerURL(t *testing.T) {
	row := func(name string, stopped, repaired []string, updates int) {
		beforeRenumbering(t, name, func(g *fake.Rig) {
			g.StopEtcd(stopped...)
			g.Renumber(oldA, newA)
			pl := plannedBy(g, g.Operator(), repairOf(repaired...))
			require.Len(g.T, hostsWithStep(pl, plan.StepUpdatePeerURL), updates)
		})
	}
	row("once, in a cluster that serves", nil, []string{newA}, 1)
	row("only of the moved member", []string{oldB, oldC}, []string{newA, oldB, oldC}, 1)
	row("not without a quorum", []string{oldB, oldC}, []string{newA}, 0)
}

func TestRenumberingTheOnlyMember(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.World.TracksData = true
		g.UpWith()
		g.Renumber(oldA, newA)
		g.Must(repairOf(newA))
		require.Equal(g.T, []string{"https://" + newA + ":2380"}, g.Look().Members[0].PeerURLs)
	})
}

func TestRenumberingRestartsPatronis(t *testing.T) {
	testenv.Slow(t)
	primary, replica := fake.PgHosts[0], fake.PgHosts[1]
	row := func(name string, pairs []string, changePrimary func(m *fake.Machine), restarted ...string) {
		beforeRenumbering(t, name, func(g *fake.Rig) {
			g.Must(g.Snapshot())
			g.StopEtcd(oldA, oldB, oldC)
			g.Renumber(pairs...)
			time.Sleep(time.Minute)
			changePrimary(g.World.Machines[primary])
			pl := plannedBy(g, g.Operator(), g.Restore(time.Now()))
			require.Equal(g.T, restarted, hostsWithStep(pl, plan.StepRestartPatroni))
			require.NotContains(g.T, strings.Join(pl.WarningTexts(), " "), "may still work")
		})
	}
	all := []string{oldA, newA, oldB, newB, oldC, newC}
	two := all[:4]
	unchanged := func(*fake.Machine) {}
	silent := func(m *fake.Machine) { m.Patroni.Silent = true }
	row("that know only old addresses", all, unchanged, primary, replica)
	row("whose file was edited after their start", all, editPatroni(all...), primary, replica)
	row("not one of another etcd", two, editPatroni(oldA, "10.9.9.1", oldB, "10.9.9.2", oldC, "10.9.9.3"))
	row("not if a member keeps its address", two, unchanged)
	row("if the primary's does not list that member", two, editPatroni(oldC, oldA), primary, replica)
	row("if the primary's does not answer", two, silent, primary, replica)
	row("not if a member takes an old address", []string{oldA, oldB, oldB, oldC, oldC, newA}, unchanged)
	row("not without a new address", nil, silent)
}

// editPatroni returns a function that replaces old with new texts in Patroni's file.
func editPatroni(pairs ...string) func(*fake.Machine) {
	return func(m *fake.Machine) {
		for pair := range slices.Chunk(pairs, 2) {
			m.Replace(config.PatroniPath, pair[0], pair[1])
		}
	}
}
