package procedure_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// withReplicaOff runs a test in which the host of shop-3, which has the fewest rows, is off.
func withReplicaOff(t *testing.T, name string, test func(s shop)) {
	onShop(t, name, func(s shop) {
		s.InstallIP()
		s.machine(2).PowerOff()
		test(s)
	})
}

func (s shop) blockFiles() (files []string) {
	for _, name := range fake.Hosts[:3] {
		for file := range s.World.Machines[name].Files {
			if strings.Contains(file, "postgres-fence-") {
				files = append(files, name+":"+file)
			}
		}
	}
	return files
}

func TestASilentReplicaIsBlockedAtTheMembers(t *testing.T) {
	withReplicaOff(t, "a repair lifts the block under its pause", func(s shop) {
		op := s.Operator()
		atFirstStart(op, func() { require.Len(s.T, s.blockFiles(), 3) })
		s.MustAs(op, startAll)
		require.Equal(s.T, shopHosts[0], s.primaryHost())
		require.Empty(s.T, s.blockFiles())
	})
	withReplicaOff(t, "pausePatroni holds when that host boots", func(s shop) {
		printed, status := s.run(pauseShop)
		require.Zero(s.T, status, printed)
		require.Regexp(s.T, "when "+shopHosts[2]+" has booted.*pausePatroni shop", printed)
		s.startMembersByHand()
		s.machine(2).PowerOn()
		s.requireNoPrimaryForAWhile()
		require.Regexp(s.T, "instance of shop on "+shopHosts[2]+" at the members.*postgres-fenced", s.status())
		require.Contains(s.T, s.status(), "Needs action: postgres-fenced; then", "its Patroni cannot connect because of the block")
		s.MustAs(s.newAdminHost(), startCluster)
		s.requireBackWithoutFences()
		require.Empty(s.T, s.blockFiles())
	})
	withReplicaOff(t, "a fence takes the place of the block", func(s shop) {
		s.Must(pauseShop)
		s.machine(2).PowerOn()
		s.Must(pauseShop)
		require.Empty(s.T, s.blockFiles())
		s.startMembersByHand()
		s.requireNoPrimaryForAWhile()
	})
	withReplicaOff(t, "no member leaves with a block", func(s shop) {
		s.Must(pauseShop)
		s.startMembersByHand()
		printed, _ := s.run(membership.RemoveMember{Host: fake.Hosts[2], Stamp: "20270101T000000Z"})
		require.Contains(s.T, printed, "still keeps these hosts from etcd")
	})
	withReplicaOff(t, "a waiver leaves that host alone", func(s shop) {
		s.run(pauseShop, safeguard.OnHost(safeguard.PatroniPaused, shopHosts[2]))
		require.Empty(s.T, s.blockFiles())
	})
	withReplicaOff(t, "a block fails", func(s shop) {
		s.World.Hazards = func(where, what string) fake.Fault {
			if where == fake.Hosts[1] && strings.Contains(what, "start postgres-fence") {
				return fake.Fault{Err: errors.New("Failed to parse rule type")}
			}
			return fake.Fault{}
		}
		printed, status := s.run(pauseShop)
		require.Equal(s.T, 1, status)
		require.Contains(s.T, printed, "it cannot be blocked on "+fake.Hosts[1])
		s.MustAs(s.newAdminHost(), startAll)
		require.Equal(s.T, shopHosts[0], s.primaryHost())
		require.Empty(s.T, s.blockFiles())
	})
	onShop(t, "a host that the members reach is not blocked", func(s shop) {
		s.InstallIP()
		s.machine(2).Reach = false
		_, status := s.run(pauseShop)
		require.Equal(s.T, 1, status)
		require.Empty(s.T, s.blockFiles())
	})
}

func TestAReplicaThatBootsAfterAKillIsNotPromoted(t *testing.T) {
	testenv.Slow(t)
	withReplicaOff(t, "after each change", func(s shop) {
		bootsAfterKill := trouble{
			begin: func(shop) {},
			remove: func(s shop) {
				s.machine(2).PowerOn()
				s.LetPatroniLoop(2 * time.Minute)
				require.Contains(s.T, []string{"", shopHosts[0]}, s.primaryHost())
			},
		}
		require.NoError(s.T, s.killAfterEachChange(startAll, bootsAfterKill))
	})
}

func TestTheBestReplicaIsNotFencedBesideAnExposedRival(t *testing.T) {
	onShop(t, "the worse replica boots", func(s shop) {
		s.machine(0).PowerOff()
		s.machine(2).PowerOff()
		printed, status := s.run(pauseShop)
		require.Equal(s.T, 3, status, "there is nothing that it can do")
		require.Contains(s.T, printed, "not fenced, because an instance with fewer rows could then be promoted: shop-2")
		s.machine(2).PowerOn()
		s.startMembersByHand()
		s.LetPatroniLoop(2 * time.Minute)
		require.Equal(s.T, shopHosts[1], s.primaryHost(), "as without etcdrill")
	})
}

func TestTheSearchForDamagedWALFinishesUnderAPause(t *testing.T) {
	onShop(t, "the WAL is sound", func(s shop) {
		s.machine(0).Patroni.HasMuchWAL = true
		op := s.Operator()
		searches := 0
		op.Runner.Point = func(at engine.Point) {
			if at.ActKind == plan.ActSearchWAL && at.State == journal.Began {
				searches++
				require.Contains(s.T, s.key("/pg/shop/config"), "pause")
				require.False(s.T, s.machine(0).Patroni.On)
			}
		}
		s.MustAs(op, startAll)
		require.Equal(s.T, 1, searches)
		s.requireBackWithoutFences()
	})
	for name, prepare := range map[string]func(shop){
		"it is damaged":                  func(shop) {},
		"and its Patroni waits for etcd": func(s shop) { s.machine(0).StartPatroni() },
	} {
		onShop(t, name, func(s shop) {
			s.machine(0).Patroni.HasMuchWAL = true
			s.machine(0).Patroni.HasDamagedWAL = true
			prepare(s)
			printed, status := s.run(startAll)
			require.Equal(s.T, 1, status)
			require.Contains(s.T, printed, "its WAL is damaged")
			s.requireNoPrimaryForAWhile()
			_, status = s.run(startAll, givingUp(0))
			require.Zero(s.T, status)
			require.Equal(s.T, shopHosts[1], s.primaryHost())
		})
	}
}
