package etcdtest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/cmd/etcdtest"
	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/output"
)

// A recorder is a test whose failures are expected.
type recorder struct {
	*testing.T
	failures []string
}

func (r *recorder) Errorf(format string, args ...any) {
	r.failures = append(r.failures, fmt.Sprintf(format, args...))
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	runtime.Goexit()
}

// failures returns what a function fails its test with.
func failures(t *testing.T, test func(testing.TB)) string {
	r, done := &recorder{T: t}, make(chan struct{})
	go func() {
		defer close(done)
		test(r)
	}()
	<-done
	return strings.Join(r.failures, "\n")
}

func TestClusterFromStartToCleanup(t *testing.T) {
	t.Parallel()
	var address string
	t.Run("cluster", func(t *testing.T) {
		ctx := t.Context()
		c := etcdtest.Start(t, etcdtest.WithMembers(1), etcdtest.WithSpares(1))
		require.Len(t, c.Members(), 1)
		require.Len(t, c.Spares(), 1)
		address = strings.TrimPrefix(c.Endpoints()[0], "https://")
		_, err := c.Client().Put(ctx, "a", "1")
		require.NoError(t, err)

		// A client that has only an endpoint and a certificate, as another program would.
		config, err := c.ClientConfig()
		require.NoError(t, err)
		config.DialOptions = nil
		plain, err := clientv3.New(config)
		require.NoError(t, err)
		defer plain.Close()
		got, err := plain.Get(ctx, "a")
		require.NoError(t, err)
		require.Equal(t, "1", string(got.Kvs[0].Value))

		// The member list has the addresses in the lab.
		require.NoError(t, c.Client().Sync(ctx))
		require.Contains(t, c.Client().Endpoints()[0], c.Members()[0])
		_, err = c.Client().Get(ctx, "a")
		require.NoError(t, err)

		o, err := c.Run(ctx, "removeMember", "LEADER")
		require.ErrorContains(t, err, "refused by safeguard")
		require.Equal(t, output.ExitRefused, o.Status)
		_, err = c.Run(ctx, "addMember", c.Spares()[0], "-plan")
		require.NoError(t, err)
		require.Len(t, c.Members(), 1, "neither a refusal nor a plan changes the members")

		for want, args := range map[string][]string{
			"no target":         nil,
			"separate string":   {"addMember 10.10.10.11"},
			"only targets":      {"lab:down"},
			"without -rehearse": {"restart", "-rehearse"},
			"nonsense":          {"restart", "-fault=nonsense"},
		} {
			_, err := c.Run(ctx, args...)
			require.ErrorContains(t, err, want)
		}
		require.ErrorContains(t, c.Inject(ctx, "pause@promote"), "pass it to Run")
		require.ErrorContains(t, c.Inject(ctx, "pause:192.0.2.99"), "no host")
		require.ErrorIs(t, c.Inject(ctx, "disk-full"), errors.ErrUnsupported)
		_, err = c.ClientConfig("192.0.2.99")
		require.ErrorContains(t, err, "no host")
		require.NoError(t, c.Inject(ctx, "pause+1h"), "the cleanup copes with an active fault")
	})
	_, err := net.Dial("tcp", address)
	require.Error(t, err, "the endpoint is closed")
}

// A service that discovers members is outside of the lab, where the inventory's addresses are production's.
func TestMemberListOfATwinWithoutTLSHasNoRealAddress(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := etcdtest.Start(t, etcdtest.WithStart(func(s *scenario.Start) { s.Layout = "percona" }))
	plain, err := clientv3.New(clientv3.Config{Endpoints: c.Endpoints()})
	require.NoError(t, err)
	defer plain.Close()
	list, err := plain.MemberList(t.Context())
	require.NoError(t, err)
	require.Len(t, list.Members, 3)
	for _, m := range list.Members {
		require.NotContains(t, strings.Join(m.ClientURLs, ","), "10.10.10.")
	}
	_, err = c.Run(t.Context(), "restart", "-soak=0s")
	require.NoError(t, err)
}

func TestBadOptionsFailTheTest(t *testing.T) {
	t.Parallel()
	twin := etcdtest.WithInventory("_examples/testdata/pigsty.yml")
	for want, options := range map[string][]etcdtest.Option{
		"at least one member": {etcdtest.WithMembers(0)},
		"negative":            {etcdtest.WithSpares(-1)},
		"2.0.0":               {etcdtest.WithVersion("2.0.0")},
		"missing.yml":         {etcdtest.WithInventory("missing.yml")},
		"5 members":           {twin, etcdtest.WithMembers(5)},
		"vagrant":             {etcdtest.WithLab("vagrant")},
	} {
		require.Contains(t, failures(t, func(t testing.TB) { etcdtest.Start(t, options...) }), want)
	}
}

func TestOwnCheckFailsTheTest(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	check := execute.NewInspection("mine", func(_ context.Context, c *execute.Cluster) error {
		return fmt.Errorf("%d is too few", len(c.Members()))
	})
	sc := scenario.Scenario{Name: "own", Procedure: "status", Quiet: true, Inspections: []judge.Inspection{check}}
	require.Contains(t, failures(t, func(t testing.TB) { etcdtest.RunScenario(t, sc, etcdtest.WithMembers(1)) }), "violation: mine: 1 is too few")
}

func TestAuthenticationAndFaultThatNeverStarts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	ctx := t.Context()
	c := etcdtest.Start(t, etcdtest.WithMembers(1), etcdtest.WithStart(func(s *scenario.Start) { s.Blank = true }))
	require.Empty(t, c.Endpoints())
	o, err := c.Run(ctx, "createCluster", "-auth", "-fault=pause@set-aside-data")
	require.Error(t, err, "a new cluster has no data to set aside")
	require.Equal(t, output.ExitOK, o.Status, err)
	auth, err := c.Client().AuthStatus(ctx)
	require.NoError(t, err)
	require.True(t, auth.Enabled)
}

// The examples are a user's module: they can use only what is exported, and have no TestMain.
func TestExamplesInAnotherModule(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("_examples")))
	const module = "github.com/etcdrill/etcdrill"
	// It has our requirements, as after go mod tidy, so that nothing is downloaded.
	for name, more := range map[string]string{"go.sum": "", "go.mod": fmt.Sprintf("\nrequire %s v0.0.0\n\nreplace %[1]s => %q\n", module, root)} {
		ours, err := os.ReadFile(filepath.Join(root, name))
		require.NoError(t, err)
		text := strings.Replace(string(ours), "module "+module, "module example.com/app", 1) + more
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-ldflags=-s -w", "-v", ".")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off", "GOPROXY=off")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, 3, strings.Count(string(out), "--- PASS: "), "%s", out)
}

func TestOwnClientFollowsAMigration(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := etcdtest.Start(t, etcdtest.WithMembers(1), etcdtest.WithSpares(1))
	_, err := c.Client().Put(t.Context(), "k", "v")
	require.NoError(t, err)
	_, err = c.Run(t.Context(), "migrate", c.Spares()[0], "-stale=refuse")
	require.NoError(t, err)
	got, err := c.Client().Get(t.Context(), "k")
	require.NoError(t, err)
	require.Equal(t, "v", string(got.Kvs[0].Value))
}
