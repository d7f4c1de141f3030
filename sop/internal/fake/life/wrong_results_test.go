package life_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These tests give the oracle wrong results, each beside a right one.

// afterDamage runs f after the damage of an incident.
func afterDamage(t *testing.T, text string, f func(s *life)) {
	in, err := incident.Parse(text)
	require.NoError(t, err)
	fake.InFakeTime(t, in.Members, func(g *fake.Rig) {
		s := newLife(g, in)
		s.build()
		for _, e := range in.Events {
			s.damage(e)
			s.clientsWrite()
		}
		f(s)
	})
}

func TestOracleExcusesOnlyWhatTheIncidentExplains(t *testing.T) {
	afterDamage(t, "3 env; rot-wal 0; stop 0 1", func(s *life) {
		damaged, intact := fake.Hosts[0], fake.Hosts[1]
		start, noRoot := advice.Run(advice.TargetStartMember, damaged+","+intact), unknownToStatus{data: true}
		exits := func(h string) error { return fmt.Errorf("wait: %w", &guard.CrashLoop{Host: h}) }
		refusal := func(safeguard, h string) error { return &plan.Refusal{Safeguard: safeguard, Host: h} }

		require.False(s.T, s.excuses(start, errors.New("no such file"), noRoot))
		require.False(s.T, s.excuses(start, exits(intact), noRoot))
		require.False(s.T, s.excuses(advice.Run(advice.TargetRestart), exits(damaged), noRoot))
		require.True(s.T, s.excuses(start, exits(damaged), noRoot))
		require.False(s.T, s.excuses(start, exits(damaged), noRoot), "the second time")

		require.True(s.T, s.excuses(start, refusal("member-data", damaged), noRoot))
		require.False(s.T, s.excuses(start, refusal("member-data", damaged), unknownToStatus{}))
		require.False(s.T, s.excuses(start, refusal("member-data", intact), noRoot))
		require.False(s.T, s.excuses(start, refusal("votes", damaged), noRoot))
	})
}

func TestOracleAllowsOnlyTheAnnouncedLoss(t *testing.T) {
	only, other := fake.Hosts[0], fake.Hosts[1]
	afterDamage(t, "2 env root", func(s *life) {
		before := s.holdings()
		before.keys[only] |= 1 << s.written // a write that the command has destroyed
		s.written++
		allows := func(pl plan.Plan, asked ...plan.Consent) bool {
			s.failure, s.givenUp = nil, 0
			s.judgeLoss(before, maintenance.Restart{}, pl, asked)
			return s.failure == nil
		}
		for _, h := range []string{only, other} {
			var warned plan.Plan
			plan.Warn(&warned, view.View{}, advice.NoteOn(h, "this loses writes").As(advice.Loss))
			require.Equal(s.T, h == only, allows(warned), h)
			require.Equal(s.T, h == only, allows(plan.Plan{}, plan.Consent{Shown: advice.NewNotes("the data on " + h)}), h)
		}
		require.False(s.T, allows(plan.Plan{Warnings: advice.NewNotes("this loses writes on " + only)}))

		s.announceChoice(advice.Choice{Keeps: "the running cluster"})
		require.Equal(s.T, keySet(1<<(s.written-1)), s.givenUp)
	})
}

func TestOracleRejectsACriticalFindingForAHarmlessFault(t *testing.T) {
	afterDamage(t, "1 env root", func(s *life) {
		s.skipped = true
		s.judgeStatus([]diagnose.Diagnosed{{Finding: advice.Finding{Severity: advice.SeverityWarning}}})
		require.Nil(s.T, s.failure)
		s.judgeStatus([]diagnose.Diagnosed{{Finding: advice.Finding{Severity: advice.SeverityCritical}}})
		require.NotNil(s.T, s.failure)
	})
}
