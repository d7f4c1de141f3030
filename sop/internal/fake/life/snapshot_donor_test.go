package life_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

// powerCut stops all of three members. etcd cannot open the backends on some hosts.
func powerCut(g *fake.Rig, damaged ...string) {
	g.UpWith()
	g.Etcd().Revision = 9
	for _, h := range fake.Hosts[:3] {
		g.World.Machines[h].Kill()
	}
	time.Sleep(2 * time.Second)
	g.Waive = []string{"data-quorum"}
	g.World.Hazards = func(where, what string) fake.Fault {
		if slices.Contains(damaged, where) && strings.HasPrefix(what, "bring a copy") {
			g.World.Machines[where].Files[replayWork+"/left"] = &fake.Node{Owner: "root"}
			return fake.Fault{Err: errors.New("panic: invalid database")}
		}
		return fake.Fault{}
	}
}

const replayWork = config.DefaultDataDir + "/.removed-replay"

func savedFrom(g *fake.Rig, name string) view.Saved {
	g.T.Helper()
	saved, err := snapshotfile.ReadSnapshot(g.File())
	require.NoError(g.T, err)
	require.Equal(g.T, "the data on "+name, saved.From)
	for _, h := range fake.Hosts[:3] {
		require.Empty(g.T, g.World.Machines[h].Under(replayWork), "no copy is left on %s", h)
	}
	return saved
}

// afterLostWrites runs f after an incident in which the database on the second host has lost a write.
func afterLostWrites(t *testing.T, text string, f func(s *life)) {
	in, err := incident.Parse(text)
	require.NoError(t, err)
	fake.InFakeTime(t, in.Members, func(g *fake.Rig) {
		s := &life{Incident: in, Rig: g}
		s.build()
		s.clientsWrite() // so that a key is left
		for _, e := range in.Events {
			s.damage(e)
		}
		require.NotEqual(g.T, s.keysOn(s.inSight), s.keysOn(func(m *fake.Machine) bool { return m.Name == fake.Hosts[1] }))
		for _, h := range s.listed() {
			if !g.World.Machines[h].On {
				g.Waive = append(g.Waive, "survivors:"+h)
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
			afterLostWrites(t, text, func(s *life) {
				s.Waive = append(s.Waive, "data-quorum")
				s.Must(s.Survivors(time.Now()))
				require.Equal(s.T, s.keysOn(s.inSight), keysInFile(s.File()))
			})
		})
	}
}

func TestSurvivorsNeedAWaiverToFallBackToLostWrites(t *testing.T) {
	testenv.Slow(t)
	afterLostWrites(t, "5 pigsty root records; lose-writes 1; lose-host 0 2 3; stop 1 4", func(s *life) {
		s.World.Hazards = func(where, what string) fake.Fault {
			if where == fake.Hosts[4] && strings.HasPrefix(what, "bring a copy") {
				return fake.Fault{Err: errors.New("panic: invalid database")}
			}
			return fake.Fault{}
		}
		_, err := s.Operator().Do(s.Survivors(time.Now()))
		require.ErrorContains(s.T, err, "refused by safeguard survivors on "+fake.Hosts[4])

		s.Waive = append(s.Waive, "survivors:"+fake.Hosts[4])
		s.Must(s.Survivors(time.Now()))
		require.True(s.T, savedFrom(s.Rig, fake.Hosts[1]).Behind)
	})
}

func TestSurvivorsFallBackToAnEqualMember(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		powerCut(g, fake.Hosts[0], fake.Hosts[1])
		op := g.Operator()
		_, err := op.Do(g.Survivors(time.Now()))
		require.NoError(t, err, op.Transcript())
		require.Contains(t, op.Transcript(), "the data on "+fake.Hosts[1]+" cannot be used, trying another member")
		require.False(t, savedFrom(g, fake.Hosts[2]).Behind)
	})
}

// etcd may replay the log without noticing the damage.
func TestSurvivorsFallBackFromAnInvalidCopy(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		powerCut(g)
		began := time.Now()
		g.KillAt(g.Survivors(began), "fetch and verify")
		m := g.World.Machines[fake.Hosts[0]]
		for _, name := range m.Under(replayWork) {
			m.Files[name].Content = make([]byte, 8192)
		}
		g.Must(g.Survivors(began))
		savedFrom(g, fake.Hosts[1])
	})
}

func TestSurvivorWithAShorterLogNeedsAWaiver(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		powerCut(g, fake.Hosts[0])
		g.FallBehind(fake.Hosts[1], 3)
		g.FallBehind(fake.Hosts[2], 2)
		r := g.Refused(g.Operator(), g.Survivors(time.Now()), "survivors")
		require.Contains(t, r.Found, "invalid database")
		require.Contains(t, r.Hint.String(), "-waive=survivors:"+fake.Hosts[0])
		require.NoFileExists(t, g.File())

		g.Waive = append(g.Waive, fake.LostHosts(fake.Hosts[0])...)
		res := g.Must(g.Survivors(time.Now()))
		require.Contains(t, strings.Join(res.Plan.WarningTexts(), "\n"), "it is not used (waived), and writes that only it has are lost")
		require.True(t, savedFrom(g, fake.Hosts[2]).Behind)
		require.NotContains(t, g.Must(g.Restore(time.Now())).Plan.WarningTexts()[0], "no data is lost")
	})
}

func TestSurvivorsWithoutADonor(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		powerCut(g, fake.Hosts[:3]...)
		r := g.Refused(g.Operator(), g.Survivors(time.Now()), "survivors")
		require.Equal(t, 3, strings.Count(r.Found, "invalid database"))
		require.Contains(t, r.Hint.String(), "restore FILE")

		g.Waive = append(g.Waive, fake.LostHosts(fake.Hosts[:3]...)...)
		require.Contains(t, g.Refusal(g.Operator(), g.Survivors(time.Now()), "survivors").Hint.String(), "leave out -waive=survivors:")
	})
}

// A member with a damaged backend is restarted by systemd again and again.
func TestSurvivorThatIsIdleIsPreferred(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		powerCut(g)
		g.World.Machines[fake.Hosts[0]].PowerOn()
		time.Sleep(time.Second)
		g.Must(g.Survivors(time.Now()))
		savedFrom(g, fake.Hosts[1])
	})
}
