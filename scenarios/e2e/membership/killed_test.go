package membership

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/view"
)

var (
	exhaustive = flag.Bool("exhaustive", false, "kill operators at every point, not at a sample of them")
	killSeed   = flag.Uint64("kill.seed", 1, "seed of the sample of kill points; 0 takes a new one")
	killPoints = flag.Int("kill.points", 1, "how many kill points of each procedure are tried; scenarios try others")
)

// A victim is a procedure whose etcdrill process is killed during the test.
type victim struct {
	args func(t *testing.T, g *labtest.Cluster) []string
	// prepare puts the lab into the procedure's starting state. It works both on a new lab and
	// after the procedure has run.
	prepare func(t *testing.T, g *labtest.Cluster)
	loaded  bool // the cluster exists throughout, so a workload runs
	// after makes checks in addition to the end state.
	after func(t *testing.T, g *labtest.Cluster)
}

func words(w ...string) func(*testing.T, *labtest.Cluster) []string {
	return func(*testing.T, *labtest.Cluster) []string { return w }
}

// victims leaves out the procedures whose kill sweeps tier pr samples.
func victims() map[string]victim {
	return map[string]victim{
		"createCluster": {
			args: words("createCluster"),
			prepare: func(t *testing.T, g *labtest.Cluster) {
				labtest.MustRun(t, g.Rig, lifecycle.PurgeCluster{})
				require.NoError(t, os.RemoveAll(filepath.Join(filepath.Dir(g.Inventory()), "files")))
			},
		},
		"destroyCluster": {
			prepare: func(t *testing.T, g *labtest.Cluster) {
				labtest.MustRun(t, g.Rig, lifecycle.PurgeCluster{})
				labtest.EnsureCluster(t, g)
			},
			args: func(t *testing.T, g *labtest.Cluster) []string {
				return []string{"destroyCluster", "-confirm=" + view.ID(labtest.Observe(t, g.Rig).ClusterID())}
			},
		},
		"restore": {
			prepare: func(t *testing.T, g *labtest.Cluster) {
				labtest.MustRun(t, g.Rig, lifecycle.PurgeCluster{})
				labtest.MustRun(t, g.Rig, labtest.CreateWithNewToken(t, nil, nil))
				g.PutKeys(t, h10, "/kept", 5)
				file := filepath.Join(g.State(), "kept.db")
				require.NoError(t, errors.Join(os.RemoveAll(file), os.RemoveAll(file+".json")))
				labtest.MustRun(t, g.Rig, backup.Snapshot{File: file, Since: time.Now()})
				labtest.Crash(t, g.Rig, h10)
				labtest.Crash(t, g.Rig, h12)
			},
			args: func(t *testing.T, g *labtest.Cluster) []string {
				return []string{"restore", filepath.Join(g.State(), "kept.db"), "-confirm=" + view.ID(labtest.Observe(t, g.Rig).ClusterID())}
			},
			after: func(t *testing.T, g *labtest.Cluster) {
				for _, name := range []string{h10, h11, h12} {
					require.EqualValues(t, 5, g.CountKeys(t, name, "/kept"))
				}
			},
		},
		"reloadConfig": {
			args: words("reloadConfig", "-restart"), loaded: true,
			prepare: func(t *testing.T, g *labtest.Cluster) {
				labtest.EnsureCluster(t, g)
				lead(t, g, h12)
				stale := func(name, path, from, to string) {
					f := labtest.Facts(t, g.Rig, name).Files[path]
					content := strings.Replace(string(f.Content), from, to, 1)
					require.NotEqual(t, string(f.Content), content)
					labtest.Act(t, g.Rig, name, host.WriteFile{Path: path, Content: []byte(content), Owner: f.Owner, Group: f.Group, Mode: f.Mode})
				}
				stale(h10, config.EnvPath, ","+rig.Endpoints(h12)[0], "")
				stale(h11, config.ConfPath, ",etcd-3=https://"+h12+":2380", "")
			},
		},
	}
}

// The etcdrill process is killed with SIGKILL at any point, and the same command is run again.
// The end state must equal that of an uninterrupted run, and no acknowledged write may be
// lost.
func TestKilled(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	seed := *killSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	exe := labtest.Program(t)
	for name, v := range victims() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rg := labtest.BuildSpec(t, rig.Spec{Inventory: []byte(labtest.ThreeHosts), Executable: exe})
			g := labtest.On(rg)
			v.prepare(t, g)
			points := filepath.Join(t.TempDir(), "points")
			undisturbed := operator(t, g, v, func(args []string) {
				finish(t, g, rig.Command{Args: args, Env: map[string]string{"ETCDRILL_POINTS": points}})
			})
			n := lines(t, points)
			chosen := sample(n, seed, *killPoints)
			t.Logf("kill points %v of %d, -kill.seed=%d", chosen, n, seed)
			for _, at := range chosen {
				ok := t.Run(fmt.Sprintf("at %d", at), func(t *testing.T) {
					// The number of steps can vary with what the members do, so a run may end before its point.
					for point := at; !killAndResume(t, g, v, point, undisturbed); point /= 2 {
						require.Greater(t, point, 1, "the run was not killed even at its first point")
						t.Logf("it was done before point %d; trying an earlier one", point)
					}
				})
				if !ok {
					return // the lab's state is unusable for the next point
				}
			}
		})
	}
}

// killAndResume kills a run at a point, runs the command again, and requires an end state.
// It reports whether the run reached that point.
func killAndResume(t *testing.T, g *labtest.Cluster, v victim, point int, want map[string]string) (killed bool) {
	t.Helper()
	v.prepare(t, g)
	got := operator(t, g, v, func(args []string) {
		o := labtest.RunCommand(t, g, rig.Command{Args: args, Kill: &rig.Kill{Point: point}})
		killed = o.Killed
		if !killed {
			require.Zero(t, o.Status, "%s", o.Stderr)
		}
		finish(t, g, rig.Command{Args: args})
	})
	require.Equal(t, want, got)
	return killed
}

// operator calls f to run etcdrill, under a workload if there is a cluster, and returns the
// end state.
func operator(t *testing.T, g *labtest.Cluster, v victim, f func(args []string)) map[string]string {
	t.Helper()
	args, began := v.args(t, g), time.Now()
	if v.loaded {
		before := labtest.Voters(labtest.Observe(t, g.Rig))
		dial, err := g.Dial("client")
		require.NoError(t, err)
		load, err := workload.Start(t.Context(), workload.Spec{Profile: workload.Profile{Clients: 2, Rate: labtest.Rate}, Prefix: "/load/" + fmt.Sprint(began.UnixNano()) + "/", Endpoints: workload.Fixed(rig.Endpoints(before...)...), Dial: dial}, nil)
		require.NoError(t, err)
		f(args)
		history, err := load.Stop()
		require.NoError(t, err)
		require.NotZero(t, history.Acked())
		evidence, err := check.Collect(t.Context(), check.Query{Endpoints: rig.Endpoints(labtest.Voters(labtest.Observe(t, g.Rig))...), Dial: dial, History: history})
		require.NoError(t, err)
		lost, err := check.Lost(evidence)
		require.NoError(t, err)
		require.Empty(t, lost, "acknowledged writes are missing")
	} else {
		f(args)
	}
	if v.after != nil {
		v.after(t, g)
	}
	return left(t, g)
}

func finish(t *testing.T, g *labtest.Cluster, c rig.Command) {
	t.Helper()
	o := labtest.RunCommand(t, g, c)
	require.Zero(t, o.Status, "%v:\n%s", c.Args, o.Stderr)
}

// sample divides the points 1 to n into equal parts and picks one from each. With -exhaustive,
// it returns all points.
func sample(n int, seed uint64, parts int) []int {
	var all []int
	random := rand.New(rand.NewPCG(seed, 0))
	if *exhaustive || parts > n {
		parts = n
	}
	for i := range parts {
		from, to := i*n/parts, (i+1)*n/parts
		all = append(all, 1+from+random.IntN(to-from))
	}
	return all
}

func lines(t *testing.T, path string) int {
	t.Helper()
	f, err := os.Open(path)
	require.NoError(t, err)
	defer f.Close()
	n := 0
	for s := bufio.NewScanner(f); s.Scan(); n++ {
	}
	require.NotZero(t, n)
	return n
}

// lead transfers the leadership to the member on a host.
func lead(t *testing.T, g *labtest.Cluster, name string) {
	t.Helper()
	labtest.Eventually(t, name+" leads", func() bool {
		v := labtest.Observe(t, g.Rig)
		l, ok := v.Leader()
		if !ok {
			return false
		}
		if v.HostOf(l) == name {
			return true
		}
		m, ok := v.At(name)
		require.True(t, ok)
		c, err := g.Client(v.HostOf(l))
		require.NoError(t, err)
		defer c.Close()
		ctx, stop := context.WithTimeout(t.Context(), 5*time.Second)
		defer stop()
		_, _ = c.MoveLeader(ctx, m.ID) // the next poll checks the result
		return false
	})
}

// left returns the end state after a procedure.
func left(t *testing.T, g *labtest.Cluster) map[string]string {
	t.Helper()
	all, err := g.Remains(t.Context())
	require.NoError(t, err)
	return all
}
