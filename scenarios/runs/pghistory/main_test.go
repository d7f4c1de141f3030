package pghistory

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/container"
)

var (
	firstSeed = flag.Uint64("history.seed", 0, "first seed; by default, two fixed seeds run")
	seedCount = flag.Uint64("history.seeds", 1, "how many seeds run, from -history.seed on")
	atOnce    = flag.Int("history.parallel", 3, "how many histories run at once")
	replay    = flag.String("history.replay", "", "run this history in place of seeds")
	keep      = flag.String("history.keep", "", "directory for the transcripts and logs of all histories; by default, only those of failures are kept")
	binary    = flag.String("etcdrill", "", "the etcdrill binary under test; compiled when empty")
)

// fixedSeeds are the seeds that run by default. TestFixedSeeds says what they cover.
var fixedSeeds = []uint64{41200, 147409}

func TestMain(m *testing.M) {
	for name, value := range container.Environment() {
		os.Setenv(name, value)
	}
	os.Exit(m.Run())
}

func needDocker(t *testing.T) {
	if _, err := container.Answers(t.Context()); errors.Is(err, container.ErrNoDocker) {
		t.Skipf("NOT TESTED: %v", err)
	}
}

func TestHistories(t *testing.T) {
	testenv.Slow(t)
	needDocker(t)
	t.Parallel()
	etcdrill := binaryUnderTest(t)
	ctx := interruptible(t)
	if *replay != "" {
		h, err := parse(*replay)
		require.NoError(t, err)
		t.Run("replay", func(t *testing.T) { testHistory(ctx, t, h, etcdrill) })
		return
	}
	var running sync.WaitGroup
	slots := make(chan struct{}, max(*atOnce, 1))
	for _, seed := range seeds() {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { testHistory(ctx, t, draw(seed), etcdrill) })
		})
	}
	running.Wait()
}

// cleanupTime is what a history gets to save its logs and remove its lab.
const cleanupTime = 90 * time.Second

// interruptible returns a context that ends with Ctrl-C, or in time before the test's timeout.
// Either would otherwise leave containers behind.
func interruptible(t *testing.T) context.Context {
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	if deadline, limited := t.Deadline(); limited {
		ctx, stop = context.WithDeadline(ctx, deadline.Add(-cleanupTime))
		t.Cleanup(stop)
	}
	return ctx
}

func seeds() (all []uint64) {
	if *firstSeed == 0 && *seedCount == 1 {
		return fixedSeeds
	}
	for n := range *seedCount {
		all = append(all, *firstSeed+n)
	}
	return all
}

func binaryUnderTest(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "etcdrill") // the operator recognizes its advice by this name
	if *binary != "" {
		program, err := os.ReadFile(*binary)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, program, 0o755))
		return path
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-o", path, "github.com/etcdrill/etcdrill/cmd/etcdrill")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	output, err := build.CombinedOutput()
	require.NoError(t, err, "compile etcdrill: %s", output)
	return path
}

const setUpFailed = "SET-UP FAILED, so nothing was tested: %v"

// newOperator starts the hosts of a history. They are removed when the test ends.
func newOperator(ctx context.Context, t *testing.T, h history, etcdrill string) *operator {
	evidence := evidenceDir(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the history:\n%s\nagain: -history.replay='%s'\ntranscript and logs: %s", h.inWords(), h, evidence)
		} else if *keep == "" {
			require.NoError(t, os.RemoveAll(evidence))
		}
	})
	transcript, err := os.Create(filepath.Join(evidence, "transcript.txt"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, transcript.Close()) })
	fmt.Fprintf(transcript, "%s\n%s\n\n", h, h.inWords())

	s, err := startHosts(ctx, h, t.TempDir(), log.New(transcript, "== ", log.Ltime|log.LUTC))
	if err != nil {
		t.Fatalf(setUpFailed, err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
		defer cancel()
		if t.Failed() || *keep != "" {
			if err := s.saveLogs(ctx, evidence); err != nil {
				t.Logf("some logs are missing: %v", err)
			}
		}
		require.NoError(t, s.remove(ctx))
	})
	return &operator{site: s, oracle: &oracle{site: s}, binary: etcdrill, dir: t.TempDir()}
}

func testHistory(ctx context.Context, t *testing.T, h history, etcdrill string) {
	t.Log(h)
	admin := newOperator(ctx, t, h, etcdrill)
	s, judge := admin.site, admin.oracle
	if err := liveUntilDisaster(ctx, s, admin); err != nil {
		t.Fatalf(setUpFailed, err)
	}

	stopWatching := judge.watch(ctx)
	err := admin.recoverBesideColleague(ctx)
	if err == nil {
		judge.checkEnd(ctx)
	}
	stopWatching()
	s.log.Print(judge.timeToWrite())
	t.Log(judge.timeToWrite())
	require.NoError(t, ctx.Err(), "INTERRUPTED, so the history was not judged")
	for _, violation := range judge.violations {
		t.Error(violation)
	}
	require.NoError(t, err, "the recovery could not be run to its end")
}

func evidenceDir(t *testing.T) string {
	if *keep != "" {
		require.NoError(t, os.MkdirAll(*keep, 0o755))
	}
	dir, err := os.MkdirTemp(*keep, strings.ReplaceAll(t.Name(), "/", "-")+"-")
	require.NoError(t, err)
	return dir
}

// liveUntilDisaster sets the site up, and runs its events and the disaster.
func liveUntilDisaster(ctx context.Context, s *site, admin *operator) error {
	if err := admin.prepare(ctx, s.createCluster()...); err != nil {
		return err
	}
	if err := s.startScopes(ctx); err != nil {
		return err
	}
	if err := s.copyData(ctx); err != nil {
		return err
	}
	for _, e := range s.events {
		s.log.Print(eventWords[e])
		var err error
		if e == snapshot {
			err = admin.prepare(ctx, "snapshot", snapshotFile)
		} else {
			err = s.shop.apply(ctx, e)
		}
		if err == nil {
			err = s.shop.commitEverywhere(ctx)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", e, err)
		}
	}
	return s.strike(ctx)
}
