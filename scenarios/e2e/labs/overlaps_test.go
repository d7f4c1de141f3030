package labs

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

var (
	overlapSeed  = flag.Uint64("overlap.seed", 1, "the seed from which pairs of faults are drawn")
	overlapPairs = flag.Int("overlap.pairs", 4, "how many pairs of faults to draw")
	overlapLab   = flag.String("overlap.lab", "embedded", "the kind of lab")
)

// overlappingFaults are those that the lab removes, or that end by themselves. The others need a repair.
func overlappingFaults() (lasting, momentary []string) {
	lasting = []string{"crash", "pause", "power-off", "isolate", "cut=10.10.10.10", "cut-to=10.10.10.11"}
	momentary = []string{"kill", "reboot"}
	if *overlapLab == "embedded" {
		lasting = append(lasting, "unreachable", "cut=client", "delay", "loss", "disk-full", "slow-disk", "expired-cert", "wrong-ca")
		momentary = append(momentary, "power-loss")
	}
	return lasting, momentary
}

// drawOverlap returns two faults on one host. The first is active when the second starts, and either may end first.
func drawOverlap(random *rand.Rand) string {
	lasting, momentary := overlappingFaults()
	all := slices.Concat(lasting, momentary)
	durations := []string{"+2s", "+4s"}
	random.Shuffle(2, func(i, j int) { durations[i], durations[j] = durations[j], durations[i] })
	second := all[random.IntN(len(all))]
	if slices.Contains(momentary, second) {
		durations[1] = ""
	}
	return lasting[random.IntN(len(lasting))] + ":10.10.10.12" + durations[0] + "," + second + ":10.10.10.12@1s" + durations[1]
}

// Two faults on one of three hosts leave a quorum, so a script that changes nothing is never to blame.
func TestFaultsOverlapOnOneHost(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedNamespaces(t)
	random := rand.New(rand.NewPCG(*overlapSeed, 0))
	dir := t.TempDir()
	pairs := map[string]string{}
	for len(pairs) < *overlapPairs {
		pair := drawOverlap(random)
		strikes, err := scenario.ParseFaults(pair, scenario.ScriptVerb)
		require.NoError(t, err)
		isRefused := scenario.Scenario{Name: "pair", Procedure: "script true", Strikes: strikes}.Check() != nil
		if isRefused {
			continue
		}
		name := fmt.Sprint("pair-", len(pairs))
		pairs[name] = pair
		text := fmt.Sprintf("script: etcdctl endpoint status; sleep 5\nfaults: [%s]\n", pair)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name+".yml"), []byte(text), 0o644))
	}
	run := labtest.RunEmbedded
	if *overlapLab == "container" {
		run = labtest.RunOnTwoContainerLabs
	}
	passed := 0
	for name, sum := range run(t, dir) {
		t.Logf("%s: %s %s", pairs[name], sum.Verdict, sum.Reasons)
		if sum.Verdict == result.Violation || sum.Verdict == result.Infra {
			t.Errorf("%s: %s", pairs[name], sum.Text())
		}
		if sum.Verdict == result.Pass {
			passed++
		}
	}
	require.Positive(t, passed, "no pair has taken effect")
}
