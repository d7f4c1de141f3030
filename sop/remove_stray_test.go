package sop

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
	"github.com/etcdrill/etcdrill/sop/inventory"
)

const strayID = 0xabcdef0123456789

// announces does what "etcdctl member add" does.
func (g *ground) announces(id uint64, peerURL string, learner bool) {
	g.etcd().members[id] = &entry{id: id, peerURL: peerURL, learner: learner}
}

// removal is "removeMember word" as the command line builds it.
func (g *ground) removal(word string) Procedure {
	g.t.Helper()
	p, err := g.operator().Site.Removal(context.Background(), word, stampNow())
	require.NoError(g.t, err)
	return p
}

// removesStray removes a member, and demands that no host is changed and that only the
// inventory's first three are contacted.
func (g *ground) removesStray(word string) {
	g.t.Helper()
	op, sent := g.operator(), len(g.w.sent)
	reach := op.Site.Hosts
	op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
		require.Contains(g.t, hosts[:3], spec.Name)
		return reach(spec)
	}
	p, err := op.Site.Removal(context.Background(), word, stampNow())
	require.NoError(g.t, err)
	_, err = op.do(p)
	require.NoError(g.t, err, op.story())
	for _, change := range g.w.sent[sent:] {
		require.NotContains(g.t, change, " on 10.")
	}
	require.NotContains(g.t, g.etcd().members, uint64(strayID))
}

func TestRemoveMistypedMemberByHost(t *testing.T) {
	testenv.Slow(t)
	for _, url := range []string{"https://%s:2379", "http://%s:2380"} {
		for _, learner := range []bool{true, false} {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.announces(strayID, fmt.Sprintf(url, hosts[3]), learner)
				if learner {
					g.write(inventoryText(4, "", ""))
				}
				require.Contains(t, g.refusal(g.operator(), AddMember{Host: hosts[3]}, "nothing-pending").Hint, "removeMember "+ID(strayID))
				g.must(g.removal(hosts[3]))
				require.Equal(t, votersText(1, 2, 3), g.roles())
				require.NotContains(t, g.read(), hosts[3])
				g.settle()
				g.must(AddMember{Host: hosts[3]})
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
		"a wrong address":        {"https://" + hosts[5] + ":2380", ID(strayID), hosts[3], true},
		"a voter, in decimal":    {"https://" + hosts[5] + ":2380", fmt.Sprint(uint64(strayID)), hosts[3], false},
		"by its peer URL":        {"https://" + hosts[5] + ":2381", "https://" + hosts[5] + ":2381", hosts[3], true},
		"beside a running voter": {"https://" + hosts[1] + ":2381", strings.ToUpper(ID(strayID)), hosts[1], false},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.announces(strayID, c.url, c.learner)
				require.Contains(t, g.refusal(g.operator(), g.removal(c.byHost), "known-host").Hint, "removeMember "+ID(strayID))
				g.removesStray(c.word)
				require.Equal(t, votersText(1, 2, 3), g.roles())
				g.nothingToDo(g.removal(ID(strayID)))
				require.NotContains(t, g.look().Admin.Removed, hosts[1])
			})
		})
	}
}

func TestPendingMembersDoNotBlockEachOther(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.killAt(AddMember{Host: hosts[3]}, "promote to voter")
		g.announces(strayID, "https://"+hosts[4]+":2380", false)
		g.write(inventoryText(5, "", ""))
		g.must(g.removal(hosts[3]))
		g.must(g.removal("etcd-5")) // the name that the inventory gives it
		require.Equal(t, votersText(1, 2, 3), g.roles())
	})
}

func TestRemoveByIDOrNameResumes(t *testing.T) {
	testenv.Slow(t)
	for _, byName := range []bool{true, false} {
		bubble(t, 5, func(g *ground) {
			g.up()
			id, word := g.idOn(hosts[4]), "etcd-5"
			if !byName {
				word = ID(id)
			}
			g.killAt(g.removal(word), "disable the unit")
			g.must(g.removal(word))
			g.gone(hosts[4])
			g.nothingToDo(g.removal(word))

			g.must(AddMember{Host: hosts[4]})
			g.nothingToDo(g.removal(ID(id))) // the host's new member is another one
		})
	}
}

// The inventory has lost a running voter, which leads.
func TestRemoveRunningStray(t *testing.T) {
	testenv.Slow(t)
	for _, port := range []string{":2380", ":2390"} {
		bubble(t, 5, func(g *ground) {
			g.up()
			g.lead(hosts[4])
			g.etcd().members[g.idOn(hosts[4])].peerURL = "https://" + hosts[4] + port
			g.write(inventoryText(4, "", ""))
			sent := len(g.w.sent)
			g.must(g.removal("etcd-5"))
			require.Equal(t, votersText(1, 2, 3, 4), g.roles())
			require.NotContains(t, g.env(hosts[0]), "https://"+hosts[4]+":2379")
			require.NotContains(t, strings.Join(g.w.sent[sent:], "\n"), " on "+hosts[4])
		})
	}
}

func TestRemoveRefusesAnUnclearWord(t *testing.T) {
	bubble(t, 5, func(g *ground) {
		g.up()
		require.Contains(t, g.refusal(g.operator(), g.removal(ID(strayID)), "known-host").Found, "no member has the ID")
		g.etcd().members[g.idOn(hosts[3])].name = "etcd-5"
		r := g.refusal(g.operator(), g.removal("etcd-5"), "known-host")
		require.Contains(t, r.Found, "ambiguous")
		for _, h := range hosts[3:5] {
			require.Contains(t, r.Hint, "removeMember "+ID(g.idOn(h)))
		}
	})
}

func TestBrokenLearnerBlocksNeitherSnapshotNorRemoval(t *testing.T) {
	testenv.Slow(t)
	for name, breaks := range map[string]func(g *ground){
		"it rejects our token": func(g *ground) {
			g.w.peril = func(where, _ string) fault {
				if where == "https://"+hosts[3]+":2379" {
					return fault{err: rpctypes.ErrInvalidAuthToken}
				}
				return fault{}
			}
		},
		"it is dead":                  func(g *ground) { g.w.machines[hosts[3]].kill() },
		"it founded a cluster itself": func(g *ground) { g.beginAnother(hosts[3]) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				c := g.etcd()
				g.killAt(AddMember{Host: hosts[3]}, "promote to voter")
				breaks(g)
				g.must(g.snapshot())
				res := g.must(g.removal(hosts[3]))
				require.Len(t, c.members, 3)
				if strings.Contains(name, "founded") { // its data is not ours
					require.True(t, g.w.machines[hosts[3]].unit().Runs())
					require.Contains(t, strings.Join(res.Plan.Warnings, "\n"), "removeMember "+hosts[3]+" -waive=own-data -reason=")
					g.waive = []string{"own-data"}
					time.Sleep(time.Second)
					g.must(g.removal(hosts[3]))
				}
				g.gone(hosts[3])
			})
		})
	}
}
