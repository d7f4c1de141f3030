package etcdtest

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/sop/command"
)

// envInstance is set in the processes of a workload.
const envInstance = "ETCDRILL_INSTANCE"

// A Service is the code under test. It runs until its context ends.
type Service func(ctx context.Context, in Instance) error

// An Instance is what one copy of a Service knows of its lab.
type Instance struct {
	Name    string // such as instance-2
	Address string // of its own host
	// Config has the first members' endpoints, the certificate and the login. Timeouts, keepalives and
	// AutoSyncInterval are left to the service, because they are under test.
	Config clientv3.Config
}

// RunClientFaults runs a service through the suite client-faults, as scenario:run does with a program. Each
// situation is a subtest, and the test logs their table at its end. The patterns of the workload apply to
// what the service prints on standard output and standard error.
//
// Each instance is another process of the test binary, so that it can be paused. That process runs the calling
// test up to this call, and then only the service. So call RunClientFaults once in a test, and before
// anything that must not happen twice. It takes the options of RunSuite.
func RunClientFaults(t *testing.T, workload scenarios.WorkloadOptions, service Service, options ...Option) {
	t.Helper()
	if os.Getenv(envInstance) != "" {
		os.Exit(runInstance(service))
	}
	if err := os.Mkdir(filepath.Join(t.ArtifactDir(), "client-faults"), 0o700); err != nil {
		t.Fatalf("etcdtest: a test can call RunClientFaults only once; use t.Run for each service: %v", err)
	}
	selection := configure(t, scenarios.Start{}, options)
	selection.Workload = "exec " + command.Quoted(selection.Executable, "-test.run="+patternOf(t))
	selection.WorkloadOptions = workload
	runSubtests(t, selection, "client-faults", func(results []scenarios.Result) {
		t.Log(runner.SituationTable(slices.DeleteFunc(results, func(r scenarios.Result) bool { return r.Verdict == "" })))
	})
}

// patternOf returns the value of -test.run that selects only this test.
func patternOf(t *testing.T) string {
	var levels []string
	for name := range strings.SplitSeq(t.Name(), "/") {
		levels = append(levels, "^"+regexp.QuoteMeta(name)+"$")
	}
	return strings.Join(levels, "/")
}

// runInstance is the main function of an instance's process.
func runInstance(service Service) (status int) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	in, err := instanceFromEnvironment()
	if err == nil {
		err = service(ctx, in)
	}
	if err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func instanceFromEnvironment() (in Instance, err error) {
	in = Instance{Name: os.Getenv(envInstance), Address: os.Getenv("ETCDRILL_ADDRESS"), Config: clientv3.Config{
		Endpoints: strings.Split(os.Getenv("ETCDCTL_ENDPOINTS"), ","),
		Username:  os.Getenv("ETCDCTL_USER"), Password: os.Getenv("ETCDCTL_PASSWORD"),
	}}
	files := transport.TLSInfo{TrustedCAFile: os.Getenv("ETCDCTL_CACERT"), CertFile: os.Getenv("ETCDCTL_CERT"), KeyFile: os.Getenv("ETCDCTL_KEY")}
	if !files.Empty() {
		in.Config.TLS, err = files.ClientConfig()
	}
	return in, err
}
