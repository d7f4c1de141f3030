package observe_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestUnknownValuesRefuseEveryChange(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Beside("group_vars/etcd/prod/main.yml", "etcd_safeguard: true\n")
		g.Refusal(g.Operator(), lifecycle.DestroyCluster{Stamp: fake.StampNow()}, "etcd_safeguard")

		file := g.Beside("group_vars/etcd/prod/main.yml", fake.EncryptedVars)
		no := false
		for _, p := range []plan.Procedure{lifecycle.DestroyCluster{Safeguard: &no, Stamp: fake.StampNow()}, lifecycle.PurgeCluster{}, membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}, lifecycle.PurgeHost{Host: fake.Hosts[3]}, maintenance.Restart{}} {
			require.Contains(g.T, g.Refusal(g.Operator(), p, "inventory-sound").Found, file)
		}
		require.Contains(g.T, report.ReportOf(g.Look()).Text(), file)
		op := g.Operator()
		_, err := op.Do(g.Snapshot())
		require.NoError(g.T, err)
		require.Contains(g.T, op.Transcript(), "unknown in the inventory: "+file)

		// A host that is about to be added has host_vars too.
		require.NoError(g.T, os.Remove(file))
		file = g.Beside("host_vars/"+fake.Hosts[3], fake.EncryptedVars)
		require.Contains(g.T, g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "inventory-sound").Found, file)
		g.Beside("host_vars/"+fake.Hosts[3], "etcd_data: /ssd/etcd\netcd_seq: 9\n")
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Contains(g.T, g.World.Machines[fake.Hosts[3]].Entries("/ssd/etcd"), "member")
		require.Contains(g.T, g.Read(), fake.Hosts[3]+": { etcd_seq: 9 }")
	})
}

// The user changes the inventory after each step of a run in turn. The run must finish with the values that it
// was planned with, and the files must keep both the user's change and the run's own edit.
func TestRunningPlanKeepsItsInventory(t *testing.T) {
	testenv.Slow(t)
	newHost := fake.Hosts[3]
	changes := map[string]func(g *fake.Rig){
		"a value in the inventory": func(g *fake.Rig) {
			g.Write(strings.Replace(g.Read(), "etcd_cluster: etcd\n", "etcd_cluster: etcd\n        etcd_wal_dir: /ssd/etcd\n", 1))
			require.Contains(g.T, g.Read(), "/ssd/etcd")
		},
		"a value in group_vars":      func(g *fake.Rig) { g.Beside("group_vars/etcd.yml", "etcd_data: /ssd/etcd\n") },
		"a new file in group_vars":   func(g *fake.Rig) { g.Beside("group_vars/all.yml", "etcd_wal_dir: /ssd/etcd\n") },
		"a file that cannot be read": func(g *fake.Rig) { g.Beside("group_vars/etcd.yml", fake.EncryptedVars) },
	}
	for name, change := range changes {
		for _, after := range []int{1, 2, 4} {
			t.Run(fmt.Sprintf("%s after %d steps", name, after), func(t *testing.T) {
				fake.InFakeTime(t, 3, func(g *fake.Rig) {
					g.Beside("group_vars/etcd.yml", "etcd_data: /data/etcd\n")
					g.UpWith()
					op, done := g.Operator(), 0
					op.On = func(r journal.Record) {
						if r.State != journal.Done {
							return
						}
						if done++; done == after {
							change(g)
						}
					}
					_, err := op.Do(membership.AddMember{Host: newHost})
					require.NoError(g.T, err, op.Transcript())
					require.Contains(g.T, g.World.Machines[newHost].Entries("/data/etcd"), "member")
					require.Empty(g.T, g.World.Machines[newHost].Entries("/ssd/etcd"))
					require.Contains(g.T, g.Read(), newHost)
					require.Contains(g.T, op.Transcript(), "was changed during this run")
				})
			})
		}
	}
}

func TestUnknownClientsRefuseOnlyWhatInvolvesThem(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Waive = []string{"spare"}
		g.UpWith()
		g.Write(g.Read() + "    web: { hosts: { 10.9.9.9: } }\n")
		file := g.Beside("group_vars/web.yml", fake.EncryptedVars)
		remove := membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}
		require.Contains(g.T, g.Refusal(g.Operator(), remove, "inventory-clients").Found, file)
		g.Refusal(g.Operator(), rollout.ReloadConfig{}, "inventory-clients") // although it sees nothing to do
		g.Lead(fake.Hosts[0])
		g.Must(maintenance.MoveLeadership{To: fake.Hosts[1]})
		g.Waive = append(g.Waive, "inventory-clients")
		g.Must(remove)
	})
}

func TestRemoveSetsAsideTheMembersOwnData(t *testing.T) {
	testenv.Slow(t)
	for name, killAt := range map[string]string{"in one run": "", "after its configuration is gone": "set aside /data/etcd"} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Beside("group_vars/etcd.yml", "etcd_data: /srv/etcd\n")
				g.Waive = []string{"spare"}
				v, err := g.Operator().Site.Observe(g.T.Context(), view.Scope{AllHosts: true})
				require.NoError(g.T, err)
				require.Contains(g.T, fmt.Sprint(diagnose.DataDirDiffers(v)), "etcd_data is /srv/etcd in the inventory, and /data/etcd on")
				op, p := g.Operator(), membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}
				if killAt != "" {
					g.KillAt(p, killAt)
				}
				_, err = op.Do(p)
				require.NoError(g.T, err, op.Transcript())
				require.Equal(g.T, []string{host.AsidePrefix + p.Stamp}, g.World.Machines[fake.Hosts[2]].Entries("/data/etcd"))
				require.Contains(g.T, op.Transcript(), "the directory that the member uses is set aside")
			})
		})
	}
}

func TestRemoveSaysThatItFoundNoData(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Beside("group_vars/etcd.yml", "etcd_data: /srv/etcd\n")
		delete(g.World.Machines[fake.Hosts[2]].Files, g.Look().LayoutOn(view.AnyHost).Conf)
		plan, _, err := g.Operator().Runner.Explain(g.T.Context(), membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()})
		require.NoError(g.T, err)
		require.Contains(g.T, strings.Join(plan.WarningTexts(), "\n"), "was found in /srv/etcd; if it is elsewhere, it is not set aside")
	})
}

func TestMembershipChangesEditADirectory(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		ini := "[etcd]\n" + fake.Hosts[0] + " etcd_seq=1\n" + fake.Hosts[1] + " etcd_seq=2\n" + fake.Hosts[2] + " etcd_seq=3\n"
		file := g.Beside("inventory/members", ini)
		g.Beside("inventory/vars.yml", "etcd: { vars: { etcd_cluster: etcd } }\n")
		for _, p := range []plan.Procedure{membership.AddMember{Host: fake.Hosts[3]}, membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}} {
			op := g.Operator()
			op.Site.Inventory = filepath.Dir(file)
			_, err := op.Do(p)
			require.NoError(g.T, err, op.Transcript())
		}
		content, err := os.ReadFile(file)
		require.NoError(g.T, err)
		require.Equal(g.T, strings.Replace(ini, fake.Hosts[0]+" etcd_seq=1\n", "", 1)+fake.Hosts[3]+" etcd_seq=4\n", string(content))
	})
}

// failingHost is a host at which every look fails.
type failingHost struct {
	host.Host
	look func() error
}

func (h failingHost) Look(context.Context, host.Question) (host.Facts, error) {
	return host.Facts{}, h.look()
}

func TestHostWithoutSudoIsNotTakenForDead(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, p := range []plan.Procedure{membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}, lifecycle.DestroyCluster{Stamp: fake.StampNow()}} {
			op := g.Operator()
			reach := op.Site.Hosts
			op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
				if spec.Name == fake.Hosts[2] {
					return failingHost{look: func() error { return host.ErrSudoPassword }}, nil
				}
				return reach(spec)
			}
			require.Contains(g.T, g.Refusal(op, p, "sudo").Hint.String(), "-askBecomePass")
		}
	})
}

func TestHostThatAnswersIsNotDiagnosedAsGone(t *testing.T) {
	testenv.Slow(t)
	for want, problem := range map[string]error{"-askBecomePass": host.ErrSudoPassword, "SSH works": errors.New("grep is not installed")} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			for _, stopped := range []bool{false, true} {
				if stopped {
					g.Must(maintenance.StopMember{Hosts: fake.Hosts[2:3]})
				}
				site := g.Operator().Site
				reach := site.Hosts
				site.Hosts = func(spec inventory.Host) (host.Host, error) {
					if spec.Name == fake.Hosts[2] {
						return failingHost{look: func() error { return problem }}, nil
					}
					return reach(spec)
				}
				v, err := site.Observe(g.T.Context(), view.Scope{AllHosts: true})
				require.NoError(g.T, err)
				text := fmt.Sprint(report.Diagnose(v, advice.Caller{}))
				require.Contains(g.T, text, want)
				require.NotContains(g.T, text, "gone")
			}
		})
	}
}

// withManyClients gives an operator for an inventory with that many PostgreSQL
// hosts, whose looks fail.
func withManyClients(g *fake.Rig, n int, look func() error) *fake.Operator {
	var b strings.Builder
	for c := range n / 2 {
		fmt.Fprintf(&b, "    pg-%d:\n      hosts:\n        db%[1]da: { pg_seq: 1, pg_role: primary }\n        db%[1]db: { pg_seq: 2, pg_role: replica }\n      vars: { pg_cluster: pg-%[1]d }\n", c)
	}
	g.Write(fake.InventoryText(3, "", "") + b.String())
	op := g.Operator()
	reach := op.Site.Hosts
	op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
		if strings.HasPrefix(spec.Name, "db") {
			return failingHost{look: look}, nil
		}
		return reach(spec)
	}
	return op
}

func TestManyHostsAreObservedInTurn(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		var mu sync.Mutex
		var now, most, looks, reported int
		count := func(change int) {
			mu.Lock()
			defer mu.Unlock()
			now += change
			most, looks = max(most, now), looks+max(change, 0)
		}
		site := withManyClients(g, 500, func() error {
			count(1)
			defer count(-1)
			time.Sleep(time.Second)
			return host.ErrUnreachable
		}).Site
		site.Progress = func(done, _ int) { reported = done }
		_, err := site.Observe(g.T.Context(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Equal(g.T, []int{observe.MaxParallelHosts, 500, 503}, []int{most, looks, reported})

		ctx, stop := context.WithTimeout(g.T.Context(), time.Second/2)
		defer stop()
		_, err = site.Observe(ctx, view.Scope{AllHosts: true})
		require.ErrorIs(g.T, err, context.DeadlineExceeded)
		require.Equal(g.T, 500+observe.MaxParallelHosts, looks, "no further host is contacted")
	})
}

// BenchmarkStatus reads the inventory, observes a running cluster whose PostgreSQL
// hosts all fail at once, and prints the report.
func BenchmarkStatus(b *testing.B) {
	for _, n := range []int{500, 5000, 50000} {
		b.Run(fmt.Sprint("hosts=", n), func(b *testing.B) {
			g := fake.NewRig(b, fake.TempDir(b), 3)
			g.Must(g.Create())
			b.ReportAllocs()
			for b.Loop() {
				v, err := withManyClients(g, n, func() error { return host.ErrUnreachable }).Site.Observe(b.Context(), view.Scope{AllHosts: true, Hash: true, DiskLatency: true})
				require.NoError(b, err)
				require.True(b, v.Exists())
				require.Contains(b, report.ReportOf(v).Text(), "db0a")
			}
		})
	}
}

func TestAdviceNamesTheFilesWithVariables(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		files := func(variable string) string {
			v, err := g.Operator().Site.Observe(g.T.Context(), view.Scope{})
			require.NoError(g.T, err)
			return view.FilesWithVariables(v, variable)
		}
		require.Equal(g.T, g.Inventory(), files("etcd_data"))
		beside := g.Beside("group_vars/etcd.yml", "etcd_data_dir: /ssd/etcd\netcd_port: 2379\n")
		require.Equal(g.T, beside, files("etcd_data"))
		require.Equal(g.T, g.Inventory(), files("etcd_version"))
		ofHost := g.Beside("host_vars/"+fake.Hosts[0]+".yml", "etcd_port: 2379\n")
		require.Contains(g.T, files("etcd_port"), beside+", "+ofHost)
	})
}
