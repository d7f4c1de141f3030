package pghistory

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// covered returns the values and the events that some seeds draw, as KEY=VALUE.
func covered(seeds []uint64) map[string]bool {
	found := map[string]bool{}
	for _, seed := range seeds {
		h := draw(seed)
		for _, d := range h.dimensions() {
			found[d.key+"="+d.get()] = true
		}
		for _, e := range h.events {
			found["event="+string(e)] = true
		}
	}
	return found
}

func TestSeedsCoverEverythingAndCanBeReplayed(t *testing.T) {
	var seeds []uint64
	for seed := range uint64(300) {
		seeds = append(seeds, seed)
		parsed, err := parse(draw(seed).String())
		require.NoError(t, err)
		require.Equal(t, draw(seed), parsed)
	}
	found := covered(seeds)
	for _, d := range new(history).dimensions() {
		for _, value := range d.values {
			require.Contains(t, found, d.key+"="+value)
		}
	}
	for e := range eventWords {
		require.Contains(t, found, "event="+string(e))
	}
}

// A change to draw gives the fixed seeds other histories. Choose new seeds then.
func TestFixedSeeds(t *testing.T) {
	const wanted = `inventory=pigsty inventory=bare etcd=own etcd=shared shape=standby failsafe=on failsafe=off
		auth=on auth=off disaster=etcd disaster=power victim=none victim=primary damage=silent fate=returns recovery=restore
		recovery=rebuild event=switchover event=promote event=slot event=lag event=wipe event=drill killed=paused
		archiving=on archiving=off event=walswitch`
	found := covered(fixedSeeds)
	for value := range strings.FieldsSeq(wanted) {
		require.Contains(t, found, value)
	}
}

func TestParseRejectsImpossibleHistories(t *testing.T) {
	for text, says := range map[string]string{
		"mode=fast":                      "mode is one of",
		"outage=lockout":                 "needs auth=on",
		"patroni=killed":                 "needs an outage",
		"outage=quorum victim=primary":   "no victim",
		"mood=sync":                      "unknown keys",
		"events=snapshot,flood":          "unknown event",
		"events=snapshot,lag,switchover": "switchover needs a healthy replica",
		"events=snapshot,promote":        "only a standby cluster",
		"events=slot":                    "needs a snapshot",
		"shape=trio order=1,2":           "each of 1,2,3 once",
	} {
		_, err := parse(text)
		require.ErrorContains(t, err, says, text)
	}
}
