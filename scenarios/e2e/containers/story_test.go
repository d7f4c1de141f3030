package containers

import (
	"errors"
	"flag"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/story"
)

var stories = flag.Bool("stories", false, "tell the end-to-end stories too, which take minutes each")

// TestStory runs the end-to-end stories in the container lab, with real PostgreSQL. They run
// one at a time, because a small machine cannot run two of their labs at once.
func TestStory(t *testing.T) {
	if !*stories {
		t.Skip("NOT TESTED: the stories under PostgreSQL run only with -stories")
	}
	t.Parallel()
	for _, tale := range []story.Tale{story.Membership(), story.Trust(), story.Renewal()} {
		t.Run(tale.Name, func(t *testing.T) { tell(t, tale) })
	}
}

// tell runs a story and checks that it does no harm to etcd or PostgreSQL.
func tell(t *testing.T, tale story.Tale) {
	t.Helper()
	_, cache := labtest.ContainerDirs(t)
	sum, err := story.Story(t.Context(), story.StorySpec{
		Tale: tale, Executable: labtest.Program(t), Root: t.TempDir(), Cache: cache,
		Out: labtest.OutputDir(t), Path: os.Getenv("PATH"), Seed: 11, Report: os.Stderr,
	})
	if errors.Is(err, container.ErrNoDocker) {
		t.Skipf("NOT TESTED: %v", err)
	}
	require.NoError(t, err)
	require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
	require.Zero(t, sum.LostWrites)
	require.Positive(t, sum.AckedWrites)
	d := sum.Database
	require.NotNil(t, d)
	require.Positive(t, d.AckedRows)
	require.Zero(t, d.LostRows)
	require.Zero(t, d.VIPTwiceMS)
	require.Equal(t, 1, d.Timeline, "nobody was ever promoted but the first primary")
	require.Positive(t, d.VIPGoneTimes, "vip-manager was restarted on the primary, and takes the address away for that")
	require.Len(t, sum.Procedures, len(tale.Chapters))
	require.Positive(t, sum.Time.CPU)
	require.Len(t, d.Procedures, len(tale.Chapters))
	for _, p := range d.Procedures {
		require.Positive(t, p.AckedRows, p.Name)
		require.Positive(t, p.MaxWriteGapMS, p.Name)
	}
	checks := map[string]result.Verdict{}
	for _, c := range sum.Checks {
		checks[c.Checker] = c.Verdict
	}
	for _, name := range []string{"no-acked-row-lost", "same-primary", "one-vip-holder", "vip-on-primary", "no-acked-write-lost", "membership-agrees"} {
		require.Equal(t, result.Pass, checks[name], "%s was looked at", name)
	}
}
