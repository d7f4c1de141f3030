package procedure_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

const strayID = 0xabcdef0123456789

// announces does what "etcdctl member add" does.
func announces(g *fake.Rig, id uint64, peerURL string, learner bool) {
	g.Etcd().Members[id] = &fake.MemberEntry{ID: id, PeerURL: peerURL, Learner: learner}
}

// removal is "removeMember word" as the command line builds it.
func removal(g *fake.Rig, word string) plan.Procedure {
	g.T.Helper()
	p, err := membership.Removal(context.Background(), g.Operator().Site.Observe, g.Operator().Site.StateDir().History(), word, fake.StampNow())
	require.NoError(g.T, err)
	return p
}

// removesStray removes a member, and demands that no host is changed and that only the
// inventory's first three are contacted.
func removesStray(g *fake.Rig, word string) {
	g.T.Helper()
	op, sent := g.Operator(), len(g.World.Sent)
	reach := op.Site.Hosts
	op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
		require.Contains(g.T, fake.Hosts[:3], spec.Name)
		return reach(spec)
	}
	p, err := membership.Removal(context.Background(), op.Site.Observe, op.Site.StateDir().History(), word, fake.StampNow())
	require.NoError(g.T, err)
	_, err = op.Do(p)
	require.NoError(g.T, err, op.Transcript())
	for _, change := range g.World.Sent[sent:] {
		require.NotContains(g.T, change, " on 10.")
	}
	require.NotContains(g.T, g.Etcd().Members, uint64(strayID))
}

func TestRemoveMistypedMemberByHost(t *testing.T) {
	testenv.Slow(t)
	for _, url := range []string{"https://%s:2379", "http://%s:2380"} {
		for _, learner := range []bool{true, false} {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				announces(g, strayID, fmt.Sprintf(url, fake.Hosts[3]), learner)
				if learner {
					g.Write(fake.InventoryText(4, "", ""))
				}
				require.Contains(t, g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "nothing-pending").Hint.String(), "removeMember "+view.ID(strayID))
				g.Must(removal(g, fake.Hosts[3]))
				require.Equal(t, fake.VotersText(1, 2, 3), g.Roles())
				require.NotContains(t, g.Read(), fake.Hosts[3])
				g.Settle()
				g.Must(membership.AddMember{Host: fake.Hosts[3]})
			})
		}
	}
}

func TestRemoveStrayByID(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		url, word, byHost string
		learner           bool
	}{
		"a wrong address":        {"https://" + fake.Hosts[5] + ":2380", view.ID(strayID), fake.Hosts[3], true},
		"a voter, in decimal":    {"https://" + fake.Hosts[5] + ":2380", fmt.Sprint(uint64(strayID)), fake.Hosts[3], false},
		"by its peer URL":        {"https://" + fake.Hosts[5] + ":2381", "https://" + fake.Hosts[5] + ":2381", fake.Hosts[3], true},
		"beside a running voter": {"https://" + fake.Hosts[1] + ":2381", strings.ToUpper(view.ID(strayID)), fake.Hosts[1], false},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				announces(g, strayID, c.url, c.learner)
				require.Contains(t, g.Refusal(g.Operator(), removal(g, c.byHost), "known-host").Hint.String(), "removeMember "+view.ID(strayID))
				removesStray(g, c.word)
				require.Equal(t, fake.VotersText(1, 2, 3), g.Roles())
				g.NothingToDo(removal(g, view.ID(strayID)))
				require.NotContains(t, g.Look().Admin.Removed, fake.Hosts[1])
			})
		})
	}
}

func TestPendingMembersDoNotBlockEachOther(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.KillAt(membership.AddMember{Host: fake.Hosts[3]}, "promote to voter")
		announces(g, strayID, "https://"+fake.Hosts[4]+":2380", false)
		g.Write(fake.InventoryText(5, "", ""))
		g.Must(removal(g, fake.Hosts[3]))
		g.Must(removal(g, "etcd-5")) // the name that the inventory gives it
		require.Equal(t, fake.VotersText(1, 2, 3), g.Roles())
	})
}

func TestRemoveByIDOrNameResumes(t *testing.T) {
	testenv.Slow(t)
	for _, byName := range []bool{true, false} {
		fake.InFakeTime(t, 5, func(g *fake.Rig) {
			g.UpWith()
			id, word := g.IDOn(fake.Hosts[4]), "etcd-5"
			if !byName {
				word = view.ID(id)
			}
			g.KillAt(removal(g, word), "disable the unit")
			g.Must(removal(g, word))
			gone(g, fake.Hosts[4])
			g.NothingToDo(removal(g, word))

			g.Must(membership.AddMember{Host: fake.Hosts[4]})
			g.NothingToDo(removal(g, view.ID(id))) // the host's new member is another one
		})
	}
}

// The inventory has lost a running voter, which leads.
func TestRemoveRunningStray(t *testing.T) {
	testenv.Slow(t)
	for _, port := range []string{":2380", ":2390"} {
		fake.InFakeTime(t, 5, func(g *fake.Rig) {
			g.UpWith()
			g.Lead(fake.Hosts[4])
			g.Etcd().Members[g.IDOn(fake.Hosts[4])].PeerURL = "https://" + fake.Hosts[4] + port
			g.Write(fake.InventoryText(4, "", ""))
			sent := len(g.World.Sent)
			g.Must(removal(g, "etcd-5"))
			require.Equal(t, fake.VotersText(1, 2, 3, 4), g.Roles())
			require.NotContains(t, g.Env(fake.Hosts[0]), "https://"+fake.Hosts[4]+":2379")
			require.NotContains(t, strings.Join(g.World.Sent[sent:], "\n"), " on "+fake.Hosts[4])
		})
	}
}

func TestRemoveRefusesAnUnclearWord(t *testing.T) {
	fake.InFakeTime(t, 5, func(g *fake.Rig) {
		g.UpWith()
		require.Contains(t, g.Refusal(g.Operator(), removal(g, view.ID(strayID)), "known-host").Found, "no member has the ID")
		g.Etcd().Members[g.IDOn(fake.Hosts[3])].Name = "etcd-5"
		r := g.Refusal(g.Operator(), removal(g, "etcd-5"), "known-host")
		require.Contains(t, r.Found, "ambiguous")
		for _, h := range fake.Hosts[3:5] {
			require.Contains(t, r.Hint.String(), "removeMember "+view.ID(g.IDOn(h)))
		}
	})
}

func TestBrokenLearnerBlocksNeitherSnapshotNorRemoval(t *testing.T) {
	testenv.Slow(t)
	for name, breaks := range map[string]func(g *fake.Rig){
		"it rejects our token": func(g *fake.Rig) {
			g.World.Hazards = func(where, _ string) fake.Fault {
				if where == "https://"+fake.Hosts[3]+":2379" {
					return fake.Fault{Err: rpctypes.ErrInvalidAuthToken}
				}
				return fake.Fault{}
			}
		},
		"it is dead":                  func(g *fake.Rig) { g.World.Machines[fake.Hosts[3]].Kill() },
		"it founded a cluster itself": func(g *fake.Rig) { beginAnother(g, fake.Hosts[3]) },
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				c := g.Etcd()
				g.KillAt(membership.AddMember{Host: fake.Hosts[3]}, "promote to voter")
				breaks(g)
				g.Must(g.Snapshot())
				res := g.Must(removal(g, fake.Hosts[3]))
				require.Len(t, c.Members, 3)
				if strings.Contains(name, "founded") { // its data is not ours
					require.True(t, g.World.Machines[fake.Hosts[3]].Unit().Runs())
					require.Contains(t, strings.Join(res.Plan.WarningTexts(), "\n"), "removeMember "+fake.Hosts[3]+" -waive=own-data -reason=")
					g.Waive = []string{"own-data"}
					time.Sleep(time.Second)
					g.Must(removal(g, fake.Hosts[3]))
				}
				gone(g, fake.Hosts[3])
			})
		})
	}
}
