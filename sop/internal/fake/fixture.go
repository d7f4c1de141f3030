package fake

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Hosts are the seven addresses that the tests use.
var Hosts = []string{"10.10.10.11", "10.10.10.12", "10.10.10.13", "10.10.10.14", "10.10.10.15", "10.10.10.16", "10.10.10.17"}

// A Rig is a test environment: a fake world and an admin host with an inventory and the
// files next to it.
type Rig struct {
	T     testing.TB
	World *world
	Dir   string
	ops   int
	Waive []string // safeguards that every run waives
}

// InFakeTime runs f in fake time, in an environment whose inventory has the first n hosts. The
// remaining hosts exist as blank machines.
func InFakeTime(t *testing.T, n int, f func(g *Rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g := NewRig(t, TempDir(t), n)
		f(g)
	})
}

// TempDir returns a temporary directory, in memory if possible. Every write is synced, and on
// a disk the syncs dominate the test time.
func TempDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "sop-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return dir
}

func NewRig(t testing.TB, dir string, n int) *Rig {
	t.Helper()
	g := &Rig{T: t, World: newWorld(Hosts...), Dir: dir}
	g.Write(InventoryText(n, "", ""))
	return g
}

// Clone copies the whole environment, including its processes, to dir.
func (g *Rig) Clone(dir string) *Rig {
	g.T.Helper()
	require.NoError(g.T, os.CopyFS(dir, os.DirFS(g.Dir)))
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	return &Rig{T: g.T, World: g.World.clone(), Dir: dir, ops: g.ops}
}

// InventoryText returns an inventory of the first n hosts.
func InventoryText(n int, hostVars, vars string) string {
	var b strings.Builder
	b.WriteString("# the test's own inventory\nall:\n  children:\n    etcd:\n      hosts:\n")
	for i, h := range Hosts[:n] {
		fmt.Fprintf(&b, "        %s: { etcd_seq: %d%s } # host %d\n", h, i+1, hostVars, i+1)
	}
	b.WriteString("      vars:\n        etcd_cluster: etcd\n" + vars)
	return b.String()
}

func (g *Rig) Inventory() string { return filepath.Join(g.Dir, "pigsty.yml") }

func (g *Rig) Write(text string) {
	g.T.Helper()
	require.NoError(g.T, os.WriteFile(g.Inventory(), []byte(text), 0o644))
}

func (g *Rig) Read() string {
	g.T.Helper()
	b, err := os.ReadFile(g.Inventory())
	require.NoError(g.T, err)
	return string(b)
}

// An Operator is one run of the etcdrill process. Only what it wrote outlives it.
type Operator struct {
	Rig     *Rig
	Site    *observe.Observer
	Runner  *engine.Runner
	User    string
	shows   *TLSParty // its TLS credentials for members; nil until there is a CA
	Dead    atomic.Bool
	Plain   bool // not root on the hosts; only observes
	Mu      sync.Mutex
	Records []journal.Record
	Consent []plan.Consent
	On      func(journal.Record) // called for each journal record

	HasOwnSteps bool // it runs a runbook, whose step IDs are not the built-in ones

	// HostLatency and EtcdLatency are the time of one call. Zero means a millisecond.
	HostLatency, EtcdLatency time.Duration
	HostCalls, EtcdRequests  atomic.Int64

	resumed atomic.Pointer[chan struct{}] // nil unless it has been suspended
}

// Operator creates a run that confirms every prompt.
func (g *Rig) Operator() *Operator { return g.OperatorAt(g.Dir, "admin") }

// OperatorAt creates a run on the admin host name, with dir as its directory.
func (g *Rig) OperatorAt(dir, name string) *Operator {
	g.T.Helper()
	g.ops++
	op := &Operator{Rig: g}
	var seed [32]byte
	seed[0] = byte(g.ops)
	state := filepath.Join(dir, ".etcdrill")
	run := fmt.Sprintf("run-%03d", g.ops)
	op.Site = (&observe.Site{
		Inventory: filepath.Join(dir, "pigsty.yml"), Group: "etcd", State: state, PKI: filepath.Join(dir, "files/pki"),
		Hosts: func(spec inventory.Host) (host.Host, error) {
			g.World.Mu.Lock()
			defer g.World.Mu.Unlock()
			return &Host{m: g.World.Machine(spec.Name), Op: op}, nil
		},
		Dial: func(_ context.Context, endpoint string) (observe.Etcd, error) {
			return &Client{w: g.World, op: op, endpoint: endpoint}, nil
		},
		Ask: func(_ context.Context, program string) (string, error) {
			text, err := os.ReadFile(program)
			return strings.TrimSpace(string(text)), err
		},
		Now: time.Now, Random: rand.NewChaCha8(seed), Deadlines: plan.StandardDeadlines(),
		Self: observe.Holder{User: "vonng", Host: name, BootID: "boot-" + name, PID: 100 + g.ops, Run: run},
	}).Observer()
	op.Runner = &engine.Runner{
		Site: op.Site.Site, Run: run, Poll: 100 * time.Millisecond, Waive: slices.Clone(g.Waive),
		Agree: func(c plan.Consent) error {
			op.Consent = append(op.Consent, c)
			return nil
		},
	}
	return op
}

// Journal keeps the records in memory and in a file that the next run reads. It does not sync
// the file.
func (op *Operator) Journal(p plan.Procedure) journal.Journal {
	verb := plan.TargetOf(p)
	dir := filepath.Join(op.Site.StateDir().RunsDir(), op.Runner.Run+"-"+verb)
	return journal.JournalFunc(func(r journal.Record) error {
		if op.Dead.Load() {
			return ErrKilled
		}
		if !op.HasOwnSteps {
			checkIdentified(op.Rig.T, r)
		}
		op.Mu.Lock()
		defer op.Mu.Unlock()
		op.Records = append(op.Records, r)
		if op.On != nil {
			op.On(r)
		}
		line, err := json.Marshal(r)
		if err != nil {
			return err
		}
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		f, err := os.OpenFile(filepath.Join(dir, "journal.jsonl"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		_, err = f.Write(append(line, '\n'))
		return errors.Join(err, f.Close())
	})
}

func (op *Operator) Do(p plan.Procedure) (engine.Result, error) {
	return op.DoCtx(context.Background(), p)
}

func (op *Operator) DoCtx(ctx context.Context, p plan.Procedure) (engine.Result, error) {
	op.Runner.Journal = op.Journal(p)
	res, err := op.Runner.Do(ctx, p)
	if cerr := op.Site.Close(); cerr != nil {
		return res, cerr
	}
	return res, err
}

// Suspend makes all later calls of the run wait, as if its process were stopped.
func (op *Operator) Suspend() (resume func()) {
	resumed := make(chan struct{})
	op.resumed.Store(&resumed)
	return func() { close(resumed) }
}

// WaitWhileSuspended returns at once unless the run is suspended.
func (op *Operator) WaitWhileSuspended() {
	if resumed := op.resumed.Load(); resumed != nil {
		<-*resumed
	}
}

// KilledAt is the panic value of a killed run.
type KilledAt struct{ engine.Point }

// DieAt runs a procedure and kills the run at its nth kill point. The run sends nothing after
// that, and its files are closed as the kernel would close them. DieAt reports whether the run
// reached that point.
func (op *Operator) DieAt(n int, p plan.Procedure) (died bool, at engine.Point, err error) {
	op.Runner.Point = func(pt engine.Point) {
		if pt.N == n {
			op.Dead.Store(true)
			Abandon(op)
			panic(KilledAt{pt})
		}
	}
	defer func() {
		if r := recover(); r != nil {
			k, ok := r.(KilledAt)
			if !ok {
				panic(r)
			}
			died, at, err = true, k.Point, nil
		}
	}()
	_, err = op.Do(p)
	return false, engine.Point{}, err
}

// Abandon does what the kernel does for a killed process: it stops the goroutines and closes
// the files, and nothing else.
func Abandon(op *Operator) {
	l := op.Runner.TakeAwayLock()
	if l == nil {
		return
	}
	if l.Stop != nil {
		l.Stop()
	}
	<-l.Done
	l.File.Close()
}

// Must runs a procedure in a new run and requires it to succeed.
func (g *Rig) Must(p plan.Procedure) engine.Result {
	g.T.Helper()
	op := g.Operator()
	res, err := op.Do(p)
	require.NoError(g.T, err, "%s\n%s", p, op.Transcript())
	return res
}

// Transcript formats the run's journal records.
func (op *Operator) Transcript() string {
	var b strings.Builder
	for _, r := range op.Records {
		fmt.Fprintf(&b, "%3d %s %-9s %s %s %s %s\n", r.Step, r.Time.Format("15:04:05.000"), r.State, r.Title, r.Host, r.Act, r.Detail)
	}
	return b.String()
}

// Printed returns what the run prints without a terminal.
func (op *Operator) Printed(p plan.Procedure, res engine.Result, err error) string {
	var b strings.Builder
	terminal := output.NewTerminal(&b, false, time.UTC)
	terminal.Planned(res.Plan)
	for _, r := range op.Records {
		_ = terminal.Append(r) // a strings.Builder does not fail
	}
	return b.String() + output.Ending{Procedure: p, Result: res, Err: err, Command: p.String()}.Text()
}

// StampNow returns the current time as a procedure's Stamp.
func StampNow() string { return plan.Stamp(time.Now()) }

// Create returns a CreateCluster with a new token.
func (g *Rig) Create() lifecycle.CreateCluster {
	g.T.Helper()
	var seed [32]byte
	seed[0], seed[1] = byte(g.ops), 99
	token, err := config.NewToken(time.Now(), rand.NewChaCha8(seed))
	require.NoError(g.T, err)
	return lifecycle.CreateCluster{Token: token, Stamp: StampNow()}
}

// Etcd returns the only running cluster.
func (g *Rig) Etcd() *Cluster {
	g.T.Helper()
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	g.World.Tick()
	var all []*Cluster
	for _, c := range g.World.Clusters {
		if len(c.Procs) > 0 {
			all = append(all, c)
		}
	}
	require.Len(g.T, all, 1, "living clusters")
	return all[0]
}

// Roles lists the host, name and role of each member. The role is voter, learner or unstarted.
func (g *Rig) Roles() string {
	c := g.Etcd()
	var all []string
	for _, e := range c.Members {
		role := "voter"
		switch {
		case e.Learner && e.Name == "":
			role = "unstarted"
		case e.Learner:
			role = "learner"
		}
		all = append(all, view.HostOfURL(e.PeerURL)+" "+e.Name+" "+role)
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// VotersText returns the text that roles returns when these hosts are the voters.
func VotersText(seqs ...int) string {
	var all []string
	for _, s := range seqs {
		all = append(all, fmt.Sprintf("%s etcd-%d voter", Hosts[s-1], s))
	}
	return strings.Join(all, ", ")
}

// Lead makes the member on a host the leader.
func (g *Rig) Lead(name string) {
	c := g.Etcd()
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	for id, e := range c.Members {
		if view.HostOfURL(e.PeerURL) == name {
			c.Leader, c.Since = id, time.Now()
			c.term++
		}
	}
}

var (
	stampPattern = regexp.MustCompile(`\.removed-\d{8}T\d{6}Z`)
	tokenPattern = regexp.MustCompile(`etcd-(?:restore-)?\d{8}T\d{6}Z-[0-9a-f]{16}`)
)

// Dump describes the final state: members, files, units and the inventory. It omits what
// differs between runs.
func (g *Rig) Dump() string {
	g.T.Helper()
	var b strings.Builder
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	g.World.Tick()
	known, _ := os.ReadFile(filepath.Join(g.Dir, ".etcdrill", "cluster-id.etcd"))
	for _, c := range g.World.Clusters {
		if len(c.Procs) == 0 {
			continue
		}
		var members []string
		for _, e := range c.Members {
			members = append(members, fmt.Sprintf("  member %q %s %s learner %v connected %v unused %d", e.Name, e.PeerURL, e.ClientURL, e.Learner, c.Connected(e.ID), c.Unused[e.ID]))
		}
		slices.Sort(members)
		fmt.Fprintf(&b, "cluster: remembered %v, quorum %v, led %v, alarms %v\n%s\n", strings.TrimSpace(string(known)) == view.ID(c.ID), c.quorum(), c.Leader != 0, c.Alarms, strings.Join(members, "\n"))
		for _, k := range slices.Sorted(maps.Keys(c.Keys)) {
			fmt.Fprintf(&b, "  key %s\n", k)
		}
	}
	ca, _ := os.ReadFile(filepath.Join(g.Dir, "files/pki/ca/ca.crt"))
	for _, name := range Hosts {
		b.WriteString(g.World.Machines[name].Dump(func(m *Machine, p string, n *Node) string { return g.normal(ca, m, p, n) }))
	}
	b.WriteString(g.dumpCAs())
	fmt.Fprintf(&b, "inventory:\n%s\nremembers a cluster: %v\n", g.Read(), len(known) > 0)
	return b.String()
}

func (g *Rig) normal(ca []byte, m *Machine, p string, n *Node) string {
	what := fmt.Sprintf("%s:%s %04o", n.Owner, n.Group, n.Mode)
	name := stampPattern.ReplaceAllString(p, ".removed-STAMP")
	var content string
	switch {
	case n.dir:
		content = "/"
	case n.link != "":
		content = "-> " + n.link
	case p == config.ServerCertPath:
		content = "a certificate of the CA for this host"
		if err := pki.CheckLeaf(pki.Pair{CertPEM: n.Content}, ca, m.Name, time.Now(), 0); err != nil {
			content = err.Error()
		}
	case p == config.CAPath:
		content = fmt.Sprintf("the CA: %v", bytes.Equal(n.Content, ca))
	case p == config.ServerKeyPath:
		content = "no key that was issued"
		keys, _ := filepath.Glob(filepath.Join(g.Dir, "files/pki/etcd/*.key"))
		for _, k := range keys {
			if b, err := os.ReadFile(k); err == nil && bytes.Equal(b, n.Content) {
				content = "the key of " + filepath.Base(k)
			}
		}
	case slices.Contains([]string{ClientCA, ClientCert, config.InfraCAPath, config.InfraCertPath}, p):
		content = "certificates" // dumpCAs reports the details
	case strings.HasSuffix(p, ".wal"):
		content = "of a former member"
		if who, err := view.Identify(n.Content); err == nil {
			if c := g.World.Clusters[who.Cluster]; c != nil && c.Members[who.Member] != nil && view.HostOfURL(c.Members[who.Member].PeerURL) == m.Name {
				content = "of this member"
			}
		}
	default:
		content = "\n" + tokenPattern.ReplaceAllString(string(n.Content), "TOKEN")
		content = stampPattern.ReplaceAllString(content, ".removed-STAMP")
	}
	return fmt.Sprintf("%s %s %s", name, what, strings.ReplaceAll(strings.TrimSpace(content), "\n", "\n    | "))
}

// Fingerprint hashes everything that a refusal must leave unchanged: the files and units of
// every host, the member list, the revision, and the admin host's files except for the
// journals and the signing requests.
func (g *Rig) Fingerprint() string {
	g.T.Helper()
	h := sha256.New()
	g.World.Mu.Lock()
	g.World.Tick()
	for _, name := range Hosts {
		m := g.World.Machines[name]
		fmt.Fprintf(h, "%s", m.Dump(func(_ *Machine, p string, n *Node) string {
			return fmt.Sprintf("%s %v %q %x %s %s %o", p, n.dir, n.link, n.Content, n.Owner, n.Group, n.Mode)
		}))
	}
	for _, id := range slices.Sorted(maps.Keys(g.World.Clusters)) {
		c := g.World.Clusters[id]
		if len(c.Procs) > 0 {
			fmt.Fprintln(h, c.ID, c.Revision, c.List(), c.Leader)
		}
	}
	fmt.Fprintln(h, len(g.World.Sent), g.World.Sent)
	g.World.Mu.Unlock()
	require.NoError(g.T, filepath.WalkDir(g.Dir, func(p string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.Contains(p, "/runs/") || d.Name() == ".gitignore" || filepath.Ext(p) == ".csr" {
			return err
		}
		b, err := os.ReadFile(p)
		if errors.Is(err, os.ErrPermission) {
			return nil
		}
		fmt.Fprintf(h, "%s %x\n", p, b)
		return err
	}))
	return hex.EncodeToString(h.Sum(nil))
}

// Refused runs a procedure and requires this safeguard to refuse it, possibly after some
// changes.
func (g *Rig) Refused(op *Operator, p plan.Procedure, name string) *plan.Refusal {
	g.T.Helper()
	_, err := op.Do(p)
	var r *plan.Refusal
	require.ErrorAs(g.T, err, &r, "%s\n%s", p, op.Transcript())
	require.Equal(g.T, name, r.Safeguard, "%v", err)
	require.True(g.T, !r.Hint.IsEmpty() || name == safeguard.Consent, "a refusal says what to do: %+v", r)
	CheckHint(g.T, r.Hint)
	return r
}

// Refusal runs a procedure and requires this safeguard to refuse it before any change.
func (g *Rig) Refusal(op *Operator, p plan.Procedure, name string) *plan.Refusal {
	g.T.Helper()
	before := g.Fingerprint()
	r := g.Refused(op, p, name)
	require.ErrorIs(g.T, r, plan.ErrRefused)
	require.NotEmpty(g.T, r.Found)
	require.False(g.T, r.Changed)
	require.Equal(g.T, before, g.Fingerprint(), "a refusal changes nothing\n%s", op.Transcript())
	return r
}

// SnapshotBytes returns a small backend with its checksum, as etcd sends it.
var SnapshotBytes = sync.OnceValue(func() []byte {
	dir, err := os.MkdirTemp("", "snapshot")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	b, err := BackendBytes(filepath.Join(dir, "db"), 3, nil, 0)
	if err != nil {
		panic(err)
	}
	return b
})

// BackendOf returns a member's backend, with the member list that this member has stored.
func BackendOf(c *Cluster, id uint64) ([]byte, error) {
	dir, err := os.MkdirTemp("", "backend")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	members := map[string]string{}
	for _, m := range c.Members {
		members[view.ID(m.ID)] = fmt.Sprintf(`{"id":%d,"peerURLs":[%q],"isLearner":%v,"name":%q}`, m.ID, m.PeerURL, m.Learner || slices.Contains(c.Stale[id], m.ID), m.Name)
	}
	for _, ghost := range c.Ghosts[id] {
		members[view.ID(ghost)] = fmt.Sprintf(`{"id":%d,"peerURLs":["https://10.10.10.99:2380"],"name":"ghost"}`, ghost)
	}
	keys := c.leaders()
	revisions := min(int(c.Revision)-1, 200+len(keys))
	return BackendBytes(filepath.Join(dir, "db"), revisions, members, c.Applied[id]+c.beyond[id], keys...)
}

// leaders returns Patroni's leader keys, and in a large world its other keys too.
func (c *Cluster) leaders() (all []*mvccpb.KeyValue) {
	for _, k := range slices.Sorted(maps.Keys(c.Keys)) {
		if strings.HasSuffix(k, "/leader") || (c.w.large != nil && strings.HasPrefix(k, "/pg/")) {
			all = append(all, c.Keys[k])
		}
	}
	return all
}

// BackendBytes creates a backend with revisions 2 to n+1, the given members by ID, and the
// given consistent index. The first revisions hold the keys in first. A key without a value is
// stored as a deletion. If first has all n keys, they keep their own revisions.
func BackendBytes(path string, n int, members map[string]string, index uint64, first ...*mvccpb.KeyValue) ([]byte, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	if err != nil {
		return nil, err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		keys, err := tx.CreateBucket([]byte("key"))
		if err != nil {
			return err
		}
		for i := range n {
			rev := make([]byte, 17)
			binary.BigEndian.PutUint64(rev, uint64(i+2))
			rev[8] = '_'
			if n == len(first) && first[i].ModRevision != 0 {
				binary.BigEndian.PutUint64(rev, uint64(first[i].ModRevision))
			}
			if n == len(first) && first[i].ModRevision == 1 { // several keys have it
				binary.BigEndian.PutUint64(rev[9:], uint64(i))
			}
			value := []byte("value")
			if i < len(first) {
				if value, err = proto.Marshal(first[i]); err != nil {
					return err
				}
				if len(first[i].Value) == 0 {
					rev = append(rev, 't')
				}
			}
			if err := keys.Put(rev, value); err != nil {
				return err
			}
		}
		meta, err := tx.CreateBucket([]byte("meta"))
		if err != nil {
			return err
		}
		if err := meta.Put([]byte("consistent_index"), binary.BigEndian.AppendUint64(nil, index)); err != nil {
			return err
		}
		list, err := tx.CreateBucket([]byte("members"))
		if err != nil {
			return err
		}
		if members == nil {
			members = map[string]string{}
			for i, h := range Hosts[:3] {
				members[fmt.Sprintf("%x", i+1)] = fmt.Sprintf(`{"id":%d,"peerURLs":["https://%s:2380"]}`, i+1, h)
			}
		}
		for id, m := range members {
			if err := list.Put([]byte(id), []byte(m)); err != nil {
				return err
			}
		}
		return nil
	})
	if err := errors.Join(err, db.Close()); err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	body, err := io.ReadAll(f)
	if err != nil {
		return nil, err
	}
	return WithSum(body), nil
}

// WithSum appends the checksum as etcd does.
func WithSum(body []byte) []byte {
	sum := sha256.Sum256(body)
	return slices.Concat(body, sum[:])
}
