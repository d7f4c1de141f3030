package sop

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
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

const encryptedVars = "$ANSIBLE_VAULT;1.1;AES256\n6162\n"

// beside writes a file beside the inventory.
func (g *ground) beside(name, content string) string {
	path := filepath.Join(g.dir, name)
	require.NoError(g.t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(g.t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func TestUnknownValuesRefuseEveryChange(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.beside("group_vars/etcd/prod/main.yml", "etcd_safeguard: true\n")
		g.refusal(g.operator(), DestroyCluster{Stamp: stampNow()}, "etcd_safeguard")

		file := g.beside("group_vars/etcd/prod/main.yml", encryptedVars)
		no := false
		for _, p := range []Procedure{DestroyCluster{Safeguard: &no, Stamp: stampNow()}, PurgeCluster{}, RemoveMember{Host: hosts[2], Stamp: stampNow()}, PurgeHost{Host: hosts[3]}, Restart{}} {
			require.Contains(g.t, g.refusal(g.operator(), p, "inventory-sound").Found, file)
		}
		require.Contains(g.t, ReportOf(g.look()).Text(), file)
		op := g.operator()
		_, err := op.do(g.snapshot())
		require.NoError(g.t, err)
		require.Contains(g.t, op.story(), "unknown in the inventory: "+file)

		// A host that is about to be added has host_vars too.
		require.NoError(g.t, os.Remove(file))
		file = g.beside("host_vars/"+hosts[3], encryptedVars)
		require.Contains(g.t, g.refusal(g.operator(), AddMember{Host: hosts[3]}, "inventory-sound").Found, file)
		g.beside("host_vars/"+hosts[3], "etcd_data: /ssd/etcd\netcd_seq: 9\n")
		g.must(AddMember{Host: hosts[3]})
		require.Contains(g.t, g.w.machines[hosts[3]].entries("/ssd/etcd"), "member")
		require.Contains(g.t, g.read(), hosts[3]+": { etcd_seq: 9 }")
	})
}

func TestValuesThatBecomeUnknownStopARun(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		site := g.operator().Site
		_, err := site.Observe(g.t.Context(), Scope{})
		require.NoError(g.t, err)
		file := g.beside("group_vars/all.yml", encryptedVars)
		_, err = site.Observe(g.t.Context(), Scope{})
		require.ErrorIs(g.t, err, ErrInventory)
		require.ErrorContains(g.t, err, file)
	})
}

func TestUnknownClientsRefuseOnlyWhatInvolvesThem(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.waive = []string{"spare"}
		g.up()
		g.write(g.read() + "    web: { hosts: { 10.9.9.9: } }\n")
		file := g.beside("group_vars/web.yml", encryptedVars)
		remove := RemoveMember{Host: hosts[2], Stamp: stampNow()}
		require.Contains(g.t, g.refusal(g.operator(), remove, "inventory-clients").Found, file)
		g.refusal(g.operator(), ReloadConfig{}, "inventory-clients") // although it sees nothing to do
		g.lead(hosts[0])
		g.must(MoveLeadership{To: hosts[1]})
		g.waive = append(g.waive, "inventory-clients")
		g.must(remove)
	})
}

func TestRemoveSetsAsideTheMembersOwnData(t *testing.T) {
	testenv.Slow(t)
	for name, killAt := range map[string]string{"in one run": "", "after its configuration is gone": "set aside /data/etcd"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.beside("group_vars/etcd.yml", "etcd_data: /srv/etcd\n")
				g.waive = []string{"spare"}
				v, err := g.operator().Site.Observe(g.t.Context(), Scope{AllHosts: true})
				require.NoError(g.t, err)
				require.Contains(g.t, fmt.Sprint(dataDirDiffers(v)), "has its data in /data/etcd, and the inventory says /srv/etcd")
				op, p := g.operator(), RemoveMember{Host: hosts[2], Stamp: stampNow()}
				if killAt != "" {
					g.killAt(p, killAt)
				}
				_, err = op.do(p)
				require.NoError(g.t, err, op.story())
				require.Equal(g.t, []string{host.AsidePrefix + p.Stamp}, g.w.machines[hosts[2]].entries("/data/etcd"))
				require.Contains(g.t, op.story(), "the directory that the member uses is set aside")
			})
		})
	}
}

func TestRemoveSaysThatItFoundNoData(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.beside("group_vars/etcd.yml", "etcd_data: /srv/etcd\n")
		delete(g.w.machines[hosts[2]].files, g.look().layout(anyHost).Conf)
		plan, _, err := g.operator().Runner.Explain(g.t.Context(), RemoveMember{Host: hosts[2], Stamp: stampNow()})
		require.NoError(g.t, err)
		require.Contains(g.t, strings.Join(plan.Warnings, "\n"), "was found in /srv/etcd; if it is elsewhere, it is not set aside")
	})
}

func TestMembershipChangesEditADirectory(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		ini := "[etcd]\n" + hosts[0] + " etcd_seq=1\n" + hosts[1] + " etcd_seq=2\n" + hosts[2] + " etcd_seq=3\n"
		file := g.beside("inventory/members", ini)
		g.beside("inventory/vars.yml", "etcd: { vars: { etcd_cluster: etcd } }\n")
		for _, p := range []Procedure{AddMember{Host: hosts[3]}, RemoveMember{Host: hosts[0], Stamp: stampNow()}} {
			op := g.operator()
			op.Site.Inventory = filepath.Dir(file)
			_, err := op.do(p)
			require.NoError(g.t, err, op.story())
		}
		content, err := os.ReadFile(file)
		require.NoError(g.t, err)
		require.Equal(g.t, strings.Replace(ini, hosts[0]+" etcd_seq=1\n", "", 1)+hosts[3]+" etcd_seq=4\n", string(content))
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
	bubble(t, 3, func(g *ground) {
		g.up()
		for _, p := range []Procedure{RemoveMember{Host: hosts[2], Stamp: stampNow()}, DestroyCluster{Stamp: stampNow()}} {
			op := g.operator()
			reach := op.Site.Hosts
			op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
				if spec.Name == hosts[2] {
					return failingHost{look: func() error { return host.ErrSudoPassword }}, nil
				}
				return reach(spec)
			}
			require.Contains(g.t, g.refusal(op, p, "sudo").Hint, "-askBecomePass")
		}
	})
}

func TestHostThatAnswersIsNotDiagnosedAsGone(t *testing.T) {
	testenv.Slow(t)
	for want, problem := range map[string]error{"-askBecomePass": host.ErrSudoPassword, "SSH works": errors.New("grep is not installed")} {
		bubble(t, 3, func(g *ground) {
			g.up()
			for _, stopped := range []bool{false, true} {
				if stopped {
					g.must(StopMember{Hosts: hosts[2:3]})
				}
				site := g.operator().Site
				reach := site.Hosts
				site.Hosts = func(spec inventory.Host) (host.Host, error) {
					if spec.Name == hosts[2] {
						return failingHost{look: func() error { return problem }}, nil
					}
					return reach(spec)
				}
				v, err := site.Observe(g.t.Context(), Scope{AllHosts: true})
				require.NoError(g.t, err)
				text := fmt.Sprint(Diagnose(v, Caller{}))
				require.Contains(g.t, text, want)
				require.NotContains(g.t, text, "gone")
			}
		})
	}
}

// withManyClients gives an operator for an inventory with that many PostgreSQL
// hosts, whose looks fail.
func withManyClients(g *ground, n int, look func() error) *operator {
	var b strings.Builder
	for c := range n / 2 {
		fmt.Fprintf(&b, "    pg-%d:\n      hosts:\n        db%[1]da: { pg_seq: 1, pg_role: primary }\n        db%[1]db: { pg_seq: 2, pg_role: replica }\n      vars: { pg_cluster: pg-%[1]d }\n", c)
	}
	g.write(inventoryText(3, "", "") + b.String())
	op := g.operator()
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
	bubble(t, 3, func(g *ground) {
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
		_, err := site.Observe(g.t.Context(), Scope{AllHosts: true})
		require.NoError(g.t, err)
		require.Equal(g.t, []int{hostsAtOnce, 500, 503}, []int{most, looks, reported})

		ctx, stop := context.WithTimeout(g.t.Context(), time.Second/2)
		defer stop()
		_, err = site.Observe(ctx, Scope{AllHosts: true})
		require.ErrorIs(g.t, err, context.DeadlineExceeded)
		require.Equal(g.t, 500+hostsAtOnce, looks, "no further host is contacted")
	})
}

// BenchmarkStatus reads the inventory, observes a running cluster whose PostgreSQL
// hosts all fail at once, and prints the report.
func BenchmarkStatus(b *testing.B) {
	for _, n := range []int{500, 5000, 50000} {
		b.Run(fmt.Sprint("hosts=", n), func(b *testing.B) {
			g := newGround(b, scratch(b), 3)
			g.must(g.create())
			b.ReportAllocs()
			for b.Loop() {
				v, err := withManyClients(g, n, func() error { return host.ErrUnreachable }).Site.Observe(b.Context(), Scope{AllHosts: true, Hash: true, Disks: true})
				require.NoError(b, err)
				require.True(b, v.Exists())
				require.Contains(b, ReportOf(v).Text(), "db0a")
			}
		})
	}
}
