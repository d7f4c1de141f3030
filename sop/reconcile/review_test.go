package reconcile_test

import (
	"flag"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestSiteChangesAfterTheReview(t *testing.T) {
	testenv.Slow(t)
	voids := func(situation string, change func(s *site)) {
		onSite(t, situation, func(s *site) {
			s.wants(members(1, 2, 4), slower)
			hash := s.review()
			change(s)
			s.Settle()
			s.newRunner()
			before := s.Fingerprint()
			_, err := s.apply(hash)
			require.ErrorIs(s.T, err, engine.ErrPlanChanged)
			require.Equal(s.T, before, s.Fingerprint())
		})
	}
	voids("the inventory gets another value", func(s *site) { s.edit("2000", "3000") })
	voids("the new host gets another directory", func(s *site) { s.edit("etcd_seq: 4", "etcd_seq: 4, etcd_data: /srv/etcd") })
	voids("somebody adds a member", func(s *site) {
		reviewed := s.Read()
		s.addFifthHost()
		s.Write(reviewed)
		s.Waive = []string{"inventory-agrees"}
	})
	voids("somebody edits a file that a restart would load", func(s *site) { s.AddSettings("log-level: debug\n", a) })
	voids("the member that leaves dies", func(s *site) { s.powerOff(c) })
	voids("the cluster is rebuilt", func(s *site) {
		reviewed := s.Read()
		s.wants(members(1, 2, 3))
		before := s.Etcd().ID
		s.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
		s.Must(s.Create())
		require.NotEqual(s.T, before, s.Etcd().ID)
		s.Write(reviewed)
	})
	onSite(t, "an election keeps the hash", func(s *site) {
		s.withPostgres()
		s.wants(members(1, 2, 4), slower, newMinor)
		hash := s.review()
		for _, leader := range []string{a, b, c} {
			s.Lead(leader)
			s.Settle()
			s.newRunner()
			require.Equal(s.T, hash, s.review())
		}
	})
	onSite(t, "a new difference while the user is asked", func(s *site) {
		s.wants(members(1, 2, 3), slower, "etcd_heartbeat_interval: 100")
		op, p := s.prepare()
		op.Runner.Ask = func([]string) error {
			s.ReplaceInConf(a, "heartbeat-interval: 100", "heartbeat-interval: 50")
			return nil
		}
		res, err := op.Do(p)
		require.ErrorIs(s.T, err, engine.ErrPlanChanged)
		require.False(s.T, res.Changed)
	})
	onSite(t, "an edit of the inventory during the run is not used", func(s *site) {
		s.wants(members(1, 2, 4), slower)
		op, p := s.prepare()
		op.On = func(r journal.Record) {
			if r.StepID == plan.StepPromote {
				s.wants(members(1, 2, 4), "etcd_election_timeout: 3000")
			}
		}
		_, err := op.Do(p)
		require.NoError(s.T, err)
		require.Equal(s.T, "2000", s.SettingsOn(d)["election-timeout"])
	})
}

func (s *site) addFifthHost() {
	s.wants(members(1, 2, 3, 5))
	s.World.Machines[e].Version = s.World.Machines[a].Version
	s.Must(membership.AddMember{Host: e})
}

// killAt kills a reviewed run at a kill point, and reports whether it has that many.
func (s *site) killAt(n int, hash string) bool {
	op, p := s.prepare()
	op.Runner.Expect = hash
	died, at, err := op.DieAt(n, p)
	s.T.Logf("killed at %+v", at)
	require.NoError(s.T, err)
	s.Settle()
	return died
}

// killBefore kills a reviewed run before the first step with an ID.
func (s *site) killBefore(id plan.StepID, hash string) {
	op, p := s.prepare()
	op.Runner.Expect = hash
	op.Runner.Point = func(at engine.Point) {
		if at.StepID == id {
			op.Dead.Store(true)
			fake.Abandon(op)
			panic(fake.KilledAt{Point: at})
		}
	}
	require.Panics(s.T, func() { _, _ = op.Do(p) })
	s.Settle()
}

var stride = flag.Int("stride", 83, "kill apply at every so many kill points; an odd number also varies the runner")

func TestKilledRun(t *testing.T) {
	testenv.Slow(t)
	for name, variables := range map[string][]string{
		"members first": {slower, "etcd_data: /srv/etcd", rootLogin},
		"members last":  {"etcd_port: 12379", newMinor},
	} {
		for n, died := 1, true; died; n += *stride {
			died = false
			onSite(t, fmt.Sprint(name, ", at point ", n), func(s *site) {
				s.wants(members(1, 2, 4), variables...)
				hash := s.review()
				if died = s.killAt(n, hash); !died {
					return
				}
				if n%2 == 0 { // another runner plans what remains
					s.newRunner()
					hash = s.review()
				}
				s.mustApply(hash)
				require.Equal(s.T, fake.VotersText(1, 2, 4), s.Roles())
			})
		}
	}
}

func TestSiteChangesAfterAKill(t *testing.T) {
	testenv.Slow(t)
	onSite(t, "another inventory needs another review", func(s *site) {
		s.wants(members(1, 2, 4), slower)
		hash := s.review()
		s.killBefore(plan.StepRestart, hash)
		s.edit("2000", "3000")
		_, err := s.apply(hash)
		require.ErrorIs(s.T, err, engine.ErrPlanChanged)
		s.mustApply(s.review())
	})
	onSite(t, "a member that somebody has added is not removed", func(s *site) {
		s.wants(members(1, 2, 4), newMinor)
		reviewed, hash := s.Read(), s.review()
		s.killBefore(plan.StepAddLearner, hash)
		s.addFifthHost()
		s.Write(reviewed)
		_, err := s.apply(hash)
		require.Error(s.T, err)
		require.Equal(s.T, fake.VotersText(1, 2, 3, 5), s.Roles())
	})
	onSite(t, "the earlier inventory is the way back", func(s *site) {
		s.wants(members(1, 2, 4))
		s.killBefore(plan.StepPromote, s.review())
		s.wants(members(1, 2, 3))
		s.mustApply(s.review())
		require.Equal(s.T, fake.VotersText(1, 2, 3), s.Roles())
	})
	onSite(t, "a dry run shows the first hash", func(s *site) {
		s.wants(members(1, 2, 4), slower)
		first := s.dryRun()
		s.killBefore(plan.StepRestart, first.hash)
		again := s.dryRun()
		require.Equal(s.T, first.hash, again.hash)
		require.Equal(s.T, first.commands, again.commands)
	})
}

func TestAnotherRunHasAMemberDown(t *testing.T) {
	onSite(t, "apply names that run", func(s *site) {
		kill, _ := s.Hold(s.Other(), membership.AddMember{Host: d})
		defer kill()
		s.powerOff(a)
		s.wants(members(1, 2, 3), slower)
		op, p := s.prepare()
		_, err := op.Do(p)
		var refusal *plan.Refusal
		require.ErrorAs(s.T, err, &refusal)
		require.Equal(s.T, "lock", refusal.Safeguard, refusal.Text())
		require.Contains(s.T, refusal.Found, "addMember "+d)
	})
}
