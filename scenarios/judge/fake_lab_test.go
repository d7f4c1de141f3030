package judge

import (
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/test/bufconn"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// A lab begins with voters on A, B and C, of which A leads. D is a spare host.
const A, B, C, D = fake.Host10, fake.Host11, fake.Host12, fake.Host13

const (
	patroniFile = "/etc/patroni/config.yml"
	confFile    = "/etc/default/etcd"
	dataDir     = "/var/lib/etcd"
)

// A lab has hosts and members in memory, which report whatever a row has set.
type lab struct {
	fake.Lab
	t     *testing.T
	ctx   context.Context
	ev    *Evidence
	began time.Time

	mu        sync.Mutex // held while a member answers
	nodes     map[string]*node
	list      []*pb.Member
	keys      map[string]*mvccpb.KeyValue
	revision  int64
	rights    map[string]string  // by user; nil without authentication
	diagnoses []report.Diagnosis // what status reports
	command   CompletedCommand
}

// A node is a host, and the member on it.
type node struct {
	host.Host
	lab      *lab
	name     string
	isOff    bool
	unit     host.Unit
	others   map[string]host.Unit
	files    map[string]host.File
	log      string
	onStart  []edit
	listener *bufconn.Listener

	id, cluster, leader uint64
	answers             bool
	address, port       string           // of listen-client-urls
	httpPort            string           // of listen-client-http-urls
	lag                 int64            // in revisions
	ownList             []*pb.Member     // replaces the lab's
	failures            map[string]error // by gRPC method
	alarms              []string
}

func newLab(t *testing.T, dir string) *lab {
	l := &lab{Lab: fake.Lab{Root: dir}, t: t, ctx: t.Context(), began: time.Now(), revision: 10}
	l.nodes = map[string]*node{}
	l.keys = map[string]*mvccpb.KeyValue{}
	l.command = CompletedCommand{Before: []string{A, B, C}, After: []string{A, B, C}}
	plain := layout.Layout{Hostname: "db%d", MemberName: "etcd%d", Conf: confFile, DataDir: dataDir,
		Clients: []layout.Client{{Path: patroniFile, Service: "patroni"}}}
	r := rig.Rig{Backend: l, Group: "etcd", Executable: "etcdrill", Layout: plain.On([]string{A, B, C}, []string{D})}
	l.ev = &Evidence{Rig: rig.OnFakeLab(r), Dir: result.Dir(dir), Members: []string{A, B, C}, MainBegan: l.began,
		Summary: &result.Summary{Verdict: result.Pass}, Progress: func(string, ...any) {}}
	for i, name := range l.Hosts() {
		l.nodes[name] = &node{lab: l, name: name, id: uint64(i + 1), cluster: 1, leader: 1, address: "0.0.0.0", port: "2379",
			unit: host.Unit{Active: "inactive"}, others: map[string]host.Unit{}, files: map[string]host.File{},
			failures: map[string]error{}}
		l.nodes[name].serve()
	}
	l.apply(joined(A), joined(B), joined(C))
	t.Cleanup(l.ev.Quorum.StopMonitor)
	t.Cleanup(l.ev.StopRecordingKeys)
	return l
}

func (l *lab) Hosts() []string                     { return []string{A, B, C, D} }
func (l *lab) Host(name string) host.Host          { return l.nodes[name] }
func (l *lab) HostFromAdmin(name string) host.Host { return l.nodes[name] }
func (l *lab) Surroundings() map[string]string     { return map[string]string{} }

func (l *lab) Connect(string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		name, port, _ := net.SplitHostPort(address)
		n := l.nodes[name]
		if n == nil {
			l.t.Errorf("a check connects to %s, which is outside the lab", address)
			return nil, syscall.EHOSTUNREACH
		}
		if !n.answers || !slices.Contains([]string{n.port, n.httpPort, "2380", "2480"}, port) {
			return nil, syscall.ECONNREFUSED
		}
		return n.listener.DialContext(ctx)
	}
}

func (l *lab) Read(ctx context.Context, name, file string) ([]byte, time.Time, error) {
	facts, err := l.nodes[name].Look(ctx, host.Question{})
	if err == nil && !facts.Files[file].Exists {
		err = fs.ErrNotExist
	}
	return facts.Files[file].Content, l.began, err
}

func (l *lab) Glob(ctx context.Context, name, pattern string) ([]string, error) {
	facts, err := l.nodes[name].Look(ctx, host.Question{Globs: []string{pattern}})
	return facts.Globs[pattern], err
}

// Fingerprint returns the contents of the files.
func (l *lab) Fingerprint(ctx context.Context, name string) (map[string]string, error) {
	facts, err := l.nodes[name].Look(ctx, host.Question{})
	return facts.Sums, err
}

func (l *lab) Logs(_ context.Context, name string, to io.Writer) error {
	_, err := io.WriteString(to, l.nodes[name].log)
	return err
}

// Operate runs status.
func (l *lab) Operate(_ context.Context, _, _ []string, _ string, stdout, _ *os.File) (backend.Process, error) {
	return exited{}, json.NewEncoder(stdout).Encode(report.Report{Diagnoses: l.diagnoses})
}

type exited struct{ backend.Process }

func (exited) Wait() (int, error) { return 0, nil }
func (exited) CPU() time.Duration { return 0 }

func (exited) Done() <-chan struct{} {
	done := make(chan struct{})
	close(done)
	return done
}

func (n *node) Name() string { return n.name }

func (n *node) Look(_ context.Context, q host.Question) (host.Facts, error) {
	if n.isOff {
		return host.Facts{}, host.ErrUnreachable
	}
	facts := host.Facts{Units: maps.Clone(n.others), Files: n.files, Sums: map[string]string{},
		Globs: map[string][]string{}, Dirs: map[string]host.Dir{dataDir: {WAL: n.files[dataDir+"/member"].Exists}}}
	facts.Units[config.UnitName] = n.unit
	for name, file := range n.files {
		isEverything := q.Sums == nil && q.Globs == nil && q.Units == nil
		if isEverything || slices.Contains(q.Sums, name) {
			facts.Sums[name] = string(file.Content)
		}
		for _, pattern := range q.Globs {
			if matches, _ := path.Match(pattern, name); matches {
				facts.Globs[pattern] = append(facts.Globs[pattern], name)
			}
		}
	}
	if n.unit.PID != 0 {
		env := []string{"ETCD_LISTEN_CLIENT_URLS=http://" + n.address + ":" + n.port}
		if n.httpPort != "" {
			env = append(env, "ETCD_LISTEN_CLIENT_HTTP_URLS=http://0.0.0.0:"+n.httpPort)
		}
		facts.Processes = map[string][]host.Process{"etcd": {{PID: n.unit.PID, Unit: config.UnitName, Env: env}}}
	}
	return facts, nil
}

func (n *node) Fetch(_ context.Context, file string, to io.Writer) error {
	_, err := to.Write(n.files[file].Content)
	return err
}

func (n *node) Do(_ context.Context, a host.Act) error {
	switch verb := a.(host.Systemctl).Verb; {
	case n.isOff:
		return host.ErrUnreachable
	case verb == host.Stop && n.unit.Runs():
		n.lab.apply(stopped(n.name))
	case verb == host.Start:
		n.lab.apply(after(time.Second), started(n.name))
		n.lab.apply(n.onStart...)
	}
	return nil
}

// member returns the entry of a host in the member list.
func (l *lab) member(name string) *pb.Member {
	i := slices.IndexFunc(l.list, func(m *pb.Member) bool { return m.ID == l.nodes[name].id })
	require.GreaterOrEqual(l.t, i, 0, name)
	return l.list[i]
}

// withLetters replaces the addresses of the hosts with the names of their constants.
func withLetters(text string) string {
	return strings.NewReplacer(A, "A", B, "B", C, "C", D, "D").Replace(text)
}
