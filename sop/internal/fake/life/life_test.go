package life_test

import (
	"flag"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

var (
	firstSeed     = flag.Uint64("life.seed", 1, "the first seed")
	seedCount     = flag.Uint64("life.seeds", 20, "how many lives to draw")
	incidentCount = flag.Uint64("life.incidents", fake.DefaultSeeds, "how many incidents to draw")
	mostFailures  = flag.Int("life.failures", 3, "stop after this many failures")
	shrinks       = flag.Bool("life.shrink", true, "shrink the lives that fail")
	replayed      = flag.String("life.replay", "", "run only this life, and log its transcript")
)

// A life is one run of what a seed has drawn.
type life struct {
	*fake.Rig
	incident.Incident
	rulesOff view.DataRuleSet
	choice   int // which of several choices the administrator makes, modulo their number

	// The site.
	dataDir   string
	installed *installation // nil unless another installer has built it
	databases []*fake.Postgres
	unlisted  string // the lines that the inventory lacks for its database hosts

	// What the administrator has done.
	variables map[string]string
	earlier   []inventoryState      // before each edit
	last      *request              // the last command of an event
	lastError error                 // of that command
	suspended func()                // lets a suspended run go on; nil if there is none
	backup    string                // the last snapshot that an event has saved
	replaced  string                // the host whose member an event has replaced
	deleted   map[string]*fake.Node // configuration files, by host
	skipped   bool                  // a host was skipped, and reloadConfig has not run since
	crashed   []string              // the hosts on which an advised start has revealed a fault

	// What the laws remember.
	ledger
	logins
	belongings
	accord

	succeeded  []string // the targets of the commands that have reached their goal, in order
	transcript string
	failure    *violation // the first
}

// A demand is a part of a law.
type demand string

type violation struct {
	demand demand
	detail string
}

func (s *life) logf(format string, args ...any) {
	s.transcript += strings.ReplaceAll(fmt.Sprintf(format, args...), s.Dir+"/", "") + "\n"
}

func (s *life) violates(d demand, format string, args ...any) {
	if s.failure == nil {
		s.failure = &violation{d, fmt.Sprintf(format, args...)}
	}
}

func newLife(g *fake.Rig, in incident.Incident) *life {
	return &life{Rig: g, Incident: in, deleted: map[string]*fake.Node{}, variables: map[string]string{}}
}

func simulate(t *testing.T, in incident.Incident, off view.DataRuleSet) *life {
	return simulateChoice(t, in, off, int(crc32.ChecksumIEEE([]byte(in.String()))%60))
}

func simulateChoice(t *testing.T, in incident.Incident, off view.DataRuleSet, choice int) (s *life) {
	fake.InFakeTime(t, in.Members, func(g *fake.Rig) {
		s = newLife(g, in)
		s.rulesOff, s.choice = off, choice
		s.build()
		for _, e := range in.Events {
			if s.failure == nil {
				s.happen(e)
			}
		}
		s.wake()
		if s.failure == nil {
			s.follow()
		}
	})
	return s
}

func simulateText(t *testing.T, text string, off view.DataRuleSet) *life {
	in, err := incident.Parse(text)
	require.NoError(t, err)
	return simulate(t, in, off)
}

func TestLives(t *testing.T) {
	if *replayed != "" {
		s := simulateText(t, *replayed, 0)
		t.Log("\n" + s.transcript)
		require.Nil(t, s.failure)
		return
	}
	testenv.Slow(t)
	var seen pairs
	simulateSeeds(t, incident.DrawLife, *seedCount, seen.add)
	t.Log(seen.summary())
}

// Incidents are short lives with worse damage. Each takes a tenth of the time.
func TestIncidents(t *testing.T) {
	testenv.Slow(t)
	simulateSeeds(t, incident.Draw, *incidentCount, func(*life) {})
	simulateSeeds(t, incident.DrawIdentity, *incidentCount/10, func(*life) {})
}

func simulateSeeds(t *testing.T, draw func(seed uint64) incident.Incident, count uint64, ended func(*life)) {
	failures := 0
	for seed := *firstSeed; seed < *firstSeed+count && failures < *mostFailures; seed++ {
		in := draw(seed)
		s := simulate(t, in, 0)
		ended(s)
		if s.failure == nil {
			continue
		}
		failures++
		if *shrinks {
			in, s = shrink(t, in, s)
		}
		t.Errorf("seed %d: %s: %s\n-life.replay='%s'\n%s", seed, s.failure.demand, s.failure.detail, in, s.transcript)
	}
}

// shrink returns the simplest life that breaks the same demand.
func shrink(t *testing.T, in incident.Incident, failed *life) (incident.Incident, *life) {
	in = incident.Shrink(in, func(simpler incident.Incident) bool {
		again := simulate(t, simpler, 0)
		if again.failure != nil && again.failure.demand == failed.failure.demand {
			failed = again
		}
		return failed == again
	})
	return in, failed
}
