package sop

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// powerCut stops all of three members. etcd cannot open the backends on some hosts.
func (g *ground) powerCut(damaged ...string) {
	g.up()
	g.etcd().revision = 9
	for _, h := range hosts[:3] {
		g.w.machines[h].kill()
	}
	time.Sleep(2 * time.Second)
	g.waive = []string{"data-quorum"}
	g.w.peril = func(where, what string) fault {
		if slices.Contains(damaged, where) && strings.HasPrefix(what, "bring a copy") {
			g.w.machines[where].files[replayWork+"/left"] = &node{owner: "root"}
			return fault{err: errors.New("panic: invalid database")}
		}
		return fault{}
	}
}

const replayWork = config.DefaultDataDir + "/.removed-replay"

func (g *ground) savedFrom(name string) Saved {
	g.t.Helper()
	saved, err := ReadSnapshot(g.file())
	require.NoError(g.t, err)
	require.Equal(g.t, "the data on "+name, saved.From)
	for _, h := range hosts[:3] {
		require.Empty(g.t, g.w.machines[h].under(replayWork), "no copy is left on %s", h)
	}
	return saved
}

// afterLostWrites runs f after an incident in which the database on the second host has lost a write.
func afterLostWrites(t *testing.T, text string, f func(s *simulation)) {
	in, err := incident.Parse(text)
	require.NoError(t, err)
	bubble(t, in.Members, func(g *ground) {
		s := &simulation{Incident: in, ground: g}
		s.build()
		s.clientsWrite() // so that a key is left
		for _, e := range in.Events {
			s.damage(e)
		}
		require.NotEqual(g.t, s.keysOn(s.inSight), s.keysOn(func(m *machine) bool { return m.name == hosts[1] }))
		for _, h := range s.listed() {
			if !g.w.machines[h].on {
				g.waive = append(g.waive, "survivors:"+h)
			}
		}
		f(s)
	})
}

func TestSurvivorsAvoidAMemberThatLostWrites(t *testing.T) {
	testenv.Slow(t)
	for name, text := range map[string]string{
		"only it runs":       "5 pigsty root records; lose-writes 1; lose-host 0 2 3; stop 4",
		"both are stopped":   "5 pigsty root records; lose-writes 1; lose-host 0 2 3; stop 1 4",
		"all hosts are left": "3 pigsty root records; lose-writes 1; lose-writes 0; stop 0 1 2",
	} {
		t.Run(name, func(t *testing.T) {
			afterLostWrites(t, text, func(s *simulation) {
				s.waive = append(s.waive, "data-quorum")
				s.must(s.survivors(time.Now()))
				require.Equal(s.t, s.keysOn(s.inSight), keysInFile(s.file()))
			})
		})
	}
}

func TestSurvivorsNeedAWaiverToFallBackToLostWrites(t *testing.T) {
	afterLostWrites(t, "5 pigsty root records; lose-writes 1; lose-host 0 2 3; stop 1 4", func(s *simulation) {
		s.w.peril = func(where, what string) fault {
			if where == hosts[4] && strings.HasPrefix(what, "bring a copy") {
				return fault{err: errors.New("panic: invalid database")}
			}
			return fault{}
		}
		_, err := s.operator().do(s.survivors(time.Now()))
		require.ErrorContains(s.t, err, "refused by safeguard survivors on "+hosts[4])

		s.waive = append(s.waive, "survivors:"+hosts[4])
		s.must(s.survivors(time.Now()))
		require.True(s.t, s.savedFrom(hosts[1]).Behind)
	})
}

func TestSurvivorsFallBackToAnEqualMember(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.powerCut(hosts[0], hosts[1])
		op := g.operator()
		_, err := op.do(g.survivors(time.Now()))
		require.NoError(t, err, op.story())
		require.Contains(t, op.story(), "the data on "+hosts[1]+" cannot be used, trying another member")
		require.False(t, g.savedFrom(hosts[2]).Behind)
	})
}

// etcd may replay the log without noticing the damage.
func TestSurvivorsFallBackFromAnInvalidCopy(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.powerCut()
		began := time.Now()
		g.killAt(g.survivors(began), "fetch and verify")
		m := g.w.machines[hosts[0]]
		for _, name := range m.under(replayWork) {
			m.files[name].content = make([]byte, 8192)
		}
		g.must(g.survivors(began))
		g.savedFrom(hosts[1])
	})
}

func TestSurvivorWithAShorterLogNeedsAWaiver(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.powerCut(hosts[0])
		g.fallBehind(hosts[1], 3)
		g.fallBehind(hosts[2], 2)
		r := g.refused(g.operator(), g.survivors(time.Now()), "survivors")
		require.Contains(t, r.Found, "invalid database")
		require.Contains(t, r.Hint, "-waive=survivors:"+hosts[0])
		require.NoFileExists(t, g.file())

		g.waive = append(g.waive, mourned(hosts[0])...)
		res := g.must(g.survivors(time.Now()))
		require.Contains(t, strings.Join(res.Plan.Warnings, "\n"), "it is not used (waived), and writes that only it has are lost")
		require.True(t, g.savedFrom(hosts[2]).Behind)
		require.NotContains(t, g.must(g.restore(time.Now())).Plan.Warnings[0], "no data is lost")
	})
}

func TestSurvivorsWithoutADonor(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.powerCut(hosts[:3]...)
		r := g.refused(g.operator(), g.survivors(time.Now()), "survivors")
		require.Equal(t, 3, strings.Count(r.Found, "invalid database"))
		require.Contains(t, r.Hint, "restore FILE")

		g.waive = append(g.waive, mourned(hosts[:3]...)...)
		require.Contains(t, g.refusal(g.operator(), g.survivors(time.Now()), "survivors").Hint, "leave out -waive=survivors:")
	})
}

// A member with a damaged backend is restarted by systemd again and again.
func TestSurvivorThatIsIdleIsPreferred(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.powerCut()
		g.w.machines[hosts[0]].powerOn()
		time.Sleep(time.Second)
		g.must(g.survivors(time.Now()))
		g.savedFrom(hosts[1])
	})
}
