package largesite_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output/describe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

func TestMain(m *testing.M) { fake.Main(m) }

// The times of one call on a local network.
const (
	hostLatency = 100 * time.Millisecond
	etcdLatency = 2 * time.Millisecond
)

// A cost is what some commands have taken.
type cost struct {
	CPU                     time.Duration
	Allocated               uint64 // bytes
	HostCalls, EtcdRequests int64
	Lines                   int // of the longest output
	// These are by the fake clock. First and Last are when a primary has returned.
	Took, First, Last time.Duration
}

// A site runs commands, and adds up their cost.
type site struct {
	*fake.LargeSite
	cost     cost
	printed  string // by the last command
	operator *fake.Operator
	prepare  func(*fake.Operator)
}

func onSite(t *testing.T, clusters int, f func(*site)) {
	t.Helper()
	fake.InFakeTime(t, 3, func(g *fake.Rig) { f(&site{LargeSite: g.WithManyClusters(clusters)}) })
}

func usage() (cpu time.Duration, allocated uint64) {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // the argument is valid
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), m.TotalAlloc
}

func (s *site) measure(command func(*fake.Operator) (printed string)) {
	op := s.Operator()
	op.HostLatency, op.EtcdLatency = hostLatency, etcdLatency
	if s.prepare != nil {
		s.prepare(op)
	}
	s.operator = op
	began := time.Now()
	down := slices.DeleteFunc(slices.Clone(s.Clusters), hasPrimary)
	notePrimaries := func() {
		if slices.ContainsFunc(down, hasPrimary) {
			down = slices.DeleteFunc(down, hasPrimary)
			s.cost.Last = time.Since(began)
			s.cost.First = cmp.Or(s.cost.First, s.cost.Last)
		}
	}
	s.EachSecond(notePrimaries)
	defer s.EachSecond(nil)
	cpuBefore, allocatedBefore := usage()
	s.printed = command(op)
	cpu, allocated := usage()
	notePrimaries()
	s.cost.CPU += cpu - cpuBefore
	s.cost.Allocated += allocated - allocatedBefore
	s.cost.HostCalls += op.HostCalls.Load()
	s.cost.EtcdRequests += op.EtcdRequests.Load()
	s.cost.Lines = max(s.cost.Lines, strings.Count(s.printed, "\n"))
	s.cost.Took += time.Since(began)
	s.T.Log("\n" + s.printed)
}

func hasPrimary(pg *fake.Postgres) bool { return pg.Leader != "" }

func (s *site) run(p plan.Procedure) (err error) {
	s.measure(func(op *fake.Operator) string {
		var result engine.Result
		result, err = op.Do(p)
		return op.Printed(p, result, err)
	})
	return err
}

func (s *site) status() error {
	var found report.Report
	s.measure(func(op *fake.Operator) string {
		v, err := diagnose.Examine(s.T.Context(), op.Site)
		require.NoError(s.T, err)
		found = report.ReportOf(v)
		return found.Format("PROD", false)
	})
	if found.NeedsAction() {
		return errors.New("the site needs action")
	}
	return nil
}

func (s *site) capture() (err error) {
	s.measure(func(op *fake.Operator) string {
		_, err = describe.Capture(s.T.Context(), op.Site)
		return ""
	})
	return err
}

func (s *site) addMember() error { return s.run(membership.AddMember{Host: fake.Hosts[3]}) }

func (s *site) restart() error { return s.run(maintenance.Restart{Since: time.Now()}) }

func (s *site) stopAndStart() error {
	if err := s.run(lifecycle.StopCluster{}); err != nil {
		return err
	}
	s.CutPowerOfDatabases()
	return s.run(lifecycle.StartCluster{})
}

func (s *site) powerCut() error {
	s.StopEtcd(fake.Hosts[:3]...)
	s.CutPowerOfDatabases()
	return s.run(maintenance.StartMember{Hosts: fake.Hosts[:3]})
}

func (s *site) restore() error {
	s.Must(s.Snapshot())
	s.Lose(fake.Hosts[:3]...)
	s.CutPowerOfDatabases()
	return s.run(s.Restore(time.Now()))
}

// A command is a row of the benchmark.
type command struct {
	name string
	run  func(*site) error
}

func commands() []command {
	return []command{
		{"status", (*site).status},
		{"capture", (*site).capture},
		{"addMember", (*site).addMember},
		{"restart", (*site).restart},
		{"stopCluster+startCluster", (*site).stopAndStart},
		{"startMember", (*site).powerCut},
		{"restore", (*site).restore},
	}
}

// otherCommands are the rows that only the benchmark has, to keep the tests short.
func otherCommands() []command {
	const stamp = "20260101T000000Z"
	return []command{
		{"status-in-outage", (*site).statusInOutage},
		{"removeMember", func(s *site) error {
			s.Must(membership.AddMember{Host: fake.Hosts[3]})
			return s.run(membership.RemoveMember{Host: fake.Hosts[3], Stamp: stamp})
		}},
		{"replaceMember", func(s *site) error {
			return s.run(membership.ReplaceMember{Old: fake.Hosts[2], New: fake.Hosts[3], Stamp: stamp})
		}},
		{"migrate", func(s *site) error { return s.run(membership.Migrate{Hosts: fake.Hosts[3:6], Stamp: stamp}) }},
		{"reloadConfig", func(s *site) error { return s.run(rollout.ReloadConfig{}) }},
		{"rotateCerts", func(s *site) error { return s.run(rotation.RotateCerts{Since: time.Now()}) }},
		{"snapshot", func(s *site) error { return s.run(s.Snapshot()) }},
	}
}

// statusInOutage measures status after a power cut, and then repairs the site. The peak of memory is
// that of the repair.
func (s *site) statusInOutage() error {
	s.StopEtcd(fake.Hosts[:3]...)
	s.CutPowerOfDatabases()
	require.Error(s.T, s.status())
	s.Must(maintenance.StartMember{Hosts: fake.Hosts[:3]})
	return nil
}

func benchmarkCommands() []command { return slices.Concat(commands(), otherCommands()) }

// requirePrimaries checks that each of some clusters is led by its first host, which alone has all rows.
func (s *site) requirePrimaries(clusters []*fake.Postgres) {
	s.T.Helper()
	s.Pass(fake.LoopWait)
	for _, pg := range clusters {
		require.Equal(s.T, pg.Machines[0].Name, pg.Leader, pg.Name)
		require.False(s.T, pg.Machines[0].Patroni.Paused, pg.Name)
	}
}

func costOf(t *testing.T, c command, clusters int) (measured cost) {
	t.Helper()
	onSite(t, clusters, func(s *site) {
		require.NoError(s.T, c.run(s), s.printed)
		s.requirePrimaries(s.Clusters)
		measured = s.cost
	})
	return measured
}

// rowVariable makes TestCountsGrowLinearly measure one row of the benchmark, such as "restore/100". A fake
// clock needs a test, and the peak of memory needs a process of its own.
const rowVariable = "ETCDRILL_LARGE_SITE_ROW"

func TestCountsGrowLinearly(t *testing.T) {
	if name, size, isRow := strings.Cut(os.Getenv(rowVariable), "/"); isRow {
		debug.SetGCPercent(100) // as in the product
		at := slices.IndexFunc(benchmarkCommands(), func(c command) bool { return c.name == name })
		require.NoError(t, json.NewEncoder(os.Stderr).Encode(costOf(t, benchmarkCommands()[at], fake.Atoi(size))))
		return
	}
	testenv.Slow(t)
	const few, factor = 11, 2
	for _, c := range commands() {
		t.Run(c.name, func(t *testing.T) {
			small, large := costOf(t, c, few), costOf(t, c, factor*few)
			const most = 1.2 * factor
			require.LessOrEqual(t, float64(large.HostCalls), most*float64(small.HostCalls), "calls of hosts")
			require.LessOrEqual(t, float64(large.EtcdRequests), most*float64(small.EtcdRequests), "requests to etcd")
			require.LessOrEqual(t, float64(large.Allocated), most*float64(small.Allocated), "allocated bytes")
			require.LessOrEqual(t, large.Lines, small.Lines+1)
			mostLines := 60
			if c.name == "status" {
				mostLines = 30
			}
			require.LessOrEqual(t, large.Lines, mostLines)
		})
	}
}

func BenchmarkLargeSite(b *testing.B) {
	for _, c := range benchmarkCommands() {
		for _, clusters := range []int{10, 30, 100, 300} {
			row := fmt.Sprintf("%s/%d", c.name, clusters)
			b.Run(row, func(b *testing.B) {
				for b.Loop() {
					measureRow(b, row)
				}
			})
		}
	}
}

func measureRow(b *testing.B, row string) {
	var result bytes.Buffer
	child := exec.CommandContext(b.Context(), os.Args[0], "-test.run=^TestCountsGrowLinearly$")
	child.Env = append(os.Environ(), rowVariable+"="+row)
	child.Stderr = &result
	output, err := child.Output()
	require.NoError(b, err, "%s%s", output, &result)
	var c cost
	require.NoError(b, json.Unmarshal(result.Bytes(), &c))
	peak := float64(child.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)
	if runtime.GOOS == "linux" {
		peak *= 1024
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(c.CPU.Seconds(), "cpu-s")
	b.ReportMetric(peak/(1<<20), "peak-MiB")
	b.ReportMetric(float64(c.HostCalls), "host-calls")
	b.ReportMetric(float64(c.EtcdRequests), "etcd-requests")
	b.ReportMetric(float64(c.Lines), "lines")
	b.ReportMetric(c.Took.Seconds(), "total-s")
	b.ReportMetric(c.First.Seconds(), "first-primary-s")
	b.ReportMetric(c.Last.Seconds(), "last-primary-s")
}
