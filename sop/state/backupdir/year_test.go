package backupdir_test

import (
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/state/backupdir"
	"github.com/etcdrill/etcdrill/sop/view"
)

var yearSeed = flag.Uint64("year.seed", 1, "the seed of TestAYearOfHourlyBackups")

// A year is a cluster with a timer, and what has really happened to them.
type year struct {
	t        *testing.T
	dir      string
	cluster  state
	corrupt  int      // for how many more hours the only voter that answers has a wrong value
	lastGood string   // the newest backup with the right data
	mustStay []string // the last good one before each loss
	events   int
}

const keptHours = 3

func (y *year) backUp() view.Saved {
	y.cluster.revision++
	saved := y.cluster
	if y.corrupt > 0 {
		y.corrupt--
		saved.value = "wrong"
		var comparison view.Comparison
		if y.events%2 == 0 { // a second voter answers, and no third
			comparison.Differ = []string{"b"}
		}
		return saveCompared(y.t, y.dir, keptHours, saved, saved.revision, comparison)
	}
	b := saveCompared(y.t, y.dir, keptHours, saved, saved.revision, view.Comparison{Agree: []string{"b"}})
	y.lastGood = b.Path
	return b
}

func (y *year) lose() {
	y.mustStay = append(y.mustStay, y.lastGood)
}

func (y *year) happen(event int) {
	y.events++
	switch event {
	case 0: // somebody deletes the keys, and later the useless backup; the clients write others
		y.lose()
		keys := y.cluster.keys
		y.cluster.keys = 1
		empty := y.backUp()
		require.NoError(y.t, errors.Join(os.Remove(empty.Path), os.Remove(empty.Path+".json")))
		y.cluster.keys = keys
		y.backUp()
	case 1: // a restore
		y.lose()
		y.cluster.cluster++
		y.backUp()
	case 2:
		y.corrupt = 10 * keptHours
		for y.corrupt > 0 {
			y.backUp()
		}
		require.FileExists(y.t, y.lastGood)
		y.backUp()
	default: // the newest file is damaged
		before := y.lastGood
		damaged := y.backUp()
		require.NoError(y.t, os.Truncate(damaged.Path+[]string{"", ".json"}[event%2], 50))
		y.lastGood = before
		require.FileExists(y.t, before)
		skipped := backupdir.SkippedAfter(y.dir, view.Saved{}, backupdir.TrustsChecksum)
		require.NotEmpty(y.t, skipped)
	}
}

func TestAYearOfHourlyBackups(t *testing.T) {
	testenv.Slow(t)
	random := rand.New(rand.NewPCG(*yearSeed, 0))
	y := &year{t: t, dir: t.TempDir(), cluster: healthy(10)}
	const hoursBetweenEvents = 600
	for y.backUp(); y.cluster.revision < 365*24; y.backUp() {
		if random.IntN(hoursBetweenEvents) == 0 {
			y.happen(random.IntN(5))
		}
	}
	require.NotEmpty(t, y.mustStay)
	for _, file := range y.mustStay {
		require.FileExists(t, file)
	}
	require.LessOrEqual(t, len(revisionsIn(t, y.dir)), (2*y.events+1)*keptHours, "only events make the directory grow")
}
