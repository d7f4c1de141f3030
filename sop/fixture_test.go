package sop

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
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// hosts are the seven addresses that the tests use.
var hosts = []string{"10.10.10.11", "10.10.10.12", "10.10.10.13", "10.10.10.14", "10.10.10.15", "10.10.10.16", "10.10.10.17"}

// A ground is a test environment: a fake world and an admin host with an inventory and the
// files next to it.
type ground struct {
	t     testing.TB
	w     *world
	dir   string
	ops   int
	waive []string // safeguards that every run waives
}

// bubble runs f in fake time, in an environment whose inventory has the first n hosts. The
// remaining hosts exist as blank machines.
func bubble(t *testing.T, n int, f func(g *ground)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g := newGround(t, scratch(t), n)
		f(g)
	})
}

// scratch returns a temporary directory, in memory if possible. Every write is synced, and on
// a disk the syncs dominate the test time.
func scratch(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "sop-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return dir
}

func newGround(t testing.TB, dir string, n int) *ground {
	t.Helper()
	g := &ground{t: t, w: newWorld(hosts...), dir: dir}
	g.write(inventoryText(n, "", ""))
	return g
}

// clone copies the whole environment, including its processes, to dir.
func (g *ground) clone(dir string) *ground {
	g.t.Helper()
	require.NoError(g.t, os.CopyFS(dir, os.DirFS(g.dir)))
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	return &ground{t: g.t, w: g.w.clone(), dir: dir, ops: g.ops}
}

// inventoryText returns an inventory of the first n hosts.
func inventoryText(n int, hostVars, vars string) string {
	var b strings.Builder
	b.WriteString("# the test's own inventory\nall:\n  children:\n    etcd:\n      hosts:\n")
	for i, h := range hosts[:n] {
		fmt.Fprintf(&b, "        %s: { etcd_seq: %d%s } # host %d\n", h, i+1, hostVars, i+1)
	}
	b.WriteString("      vars:\n        etcd_cluster: etcd\n" + vars)
	return b.String()
}

func (g *ground) inventory() string { return filepath.Join(g.dir, "pigsty.yml") }

func (g *ground) write(text string) {
	g.t.Helper()
	require.NoError(g.t, os.WriteFile(g.inventory(), []byte(text), 0o644))
}

func (g *ground) read() string {
	g.t.Helper()
	b, err := os.ReadFile(g.inventory())
	require.NoError(g.t, err)
	return string(b)
}

// An operator is one run of the etcdrill process. Only what it wrote outlives it.
type operator struct {
	g       *ground
	Site    *Site
	Runner  *Runner
	user    string
	shows   *party // its TLS credentials for members; nil until there is a CA
	dead    atomic.Bool
	plain   bool // not root on the hosts; only observes
	mu      sync.Mutex
	records []Record
	consent []Consent
	on      func(Record) // called for each journal record
}

// operator creates a run that confirms every prompt.
func (g *ground) operator() *operator { return g.operatorAt(g.dir, "admin") }

// operatorAt creates a run on the admin host name, with dir as its directory.
func (g *ground) operatorAt(dir, name string) *operator {
	g.t.Helper()
	g.ops++
	op := &operator{g: g}
	var seed [32]byte
	seed[0] = byte(g.ops)
	state := filepath.Join(dir, ".etcdrill")
	run := fmt.Sprintf("run-%03d", g.ops)
	op.Site = &Site{
		Inventory: filepath.Join(dir, "pigsty.yml"), Group: "etcd", State: state, PKI: pki.Dir(filepath.Join(dir, "files/pki")),
		Hosts: func(spec inventory.Host) (host.Host, error) {
			g.w.mu.Lock()
			defer g.w.mu.Unlock()
			return &fakeHost{m: g.w.machine(spec.Name), op: op}, nil
		},
		Dial: func(_ context.Context, endpoint string) (Etcd, error) {
			return &fakeEtcd{w: g.w, op: op, endpoint: endpoint}, nil
		},
		Ask: func(_ context.Context, program string) (string, error) {
			text, err := os.ReadFile(program)
			return strings.TrimSpace(string(text)), err
		},
		Now: time.Now, Random: rand.NewChaCha8(seed), Deadlines: StandardDeadlines(),
		Self: Holder{User: "vonng", Host: name, BootID: "boot-" + name, PID: 100 + g.ops, Run: run},
	}
	op.Runner = &Runner{
		Site: op.Site, Run: run, Poll: 100 * time.Millisecond, Waive: slices.Clone(g.waive),
		Agree: func(c Consent) error {
			op.consent = append(op.consent, c)
			return nil
		},
	}
	return op
}

// journal keeps the records in memory and in a file that the next run reads. It does not sync
// the file.
func (op *operator) journal(p Procedure) Journal {
	verb, _, _ := strings.Cut(p.String(), " ")
	dir := filepath.Join(op.Site.RunsDir(), op.Runner.Run+"-"+verb)
	return JournalFunc(func(r Record) error {
		if op.dead.Load() {
			return errKilled
		}
		checkIdentified(op.g.t, r)
		op.mu.Lock()
		defer op.mu.Unlock()
		op.records = append(op.records, r)
		if op.on != nil {
			op.on(r)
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

func (op *operator) do(p Procedure) (Result, error) {
	return op.doCtx(context.Background(), p)
}

func (op *operator) doCtx(ctx context.Context, p Procedure) (Result, error) {
	op.Runner.Journal = op.journal(p)
	res, err := op.Runner.Do(ctx, p)
	if cerr := op.Site.Close(); cerr != nil {
		return res, cerr
	}
	return res, err
}

// killedAt is the panic value of a killed run.
type killedAt struct{ Point }

// dieAt runs a procedure and kills the run at its nth kill point. The run sends nothing after
// that, and its files are closed as the kernel would close them. dieAt reports whether the run
// reached that point.
func (op *operator) dieAt(n int, p Procedure) (died bool, at Point, err error) {
	op.Runner.Point = func(pt Point) {
		if pt.N == n {
			op.dead.Store(true)
			op.Site.abandon()
			panic(killedAt{pt})
		}
	}
	defer func() {
		if r := recover(); r != nil {
			k, ok := r.(killedAt)
			if !ok {
				panic(r)
			}
			died, at, err = true, k.Point, nil
		}
	}()
	_, err = op.do(p)
	return false, Point{}, err
}

// abandon does what the kernel does for a killed process: it stops the goroutines and closes
// the files, and nothing else.
func (s *Site) abandon() {
	l := s.swapLock(nil)
	if l == nil {
		return
	}
	if l.stop != nil {
		l.stop()
	}
	<-l.done
	l.file.Close()
}

// must runs a procedure in a new run and requires it to succeed.
func (g *ground) must(p Procedure) Result {
	g.t.Helper()
	op := g.operator()
	res, err := op.do(p)
	require.NoError(g.t, err, "%s\n%s", p, op.story())
	return res
}

// story formats the run's journal records.
func (op *operator) story() string {
	var b strings.Builder
	for _, r := range op.records {
		fmt.Fprintf(&b, "%3d %s %-9s %s %s %s %s\n", r.Step, r.Time.Format("15:04:05.000"), r.State, r.Title, r.Host, r.Act, r.Detail)
	}
	return b.String()
}

// stampNow returns the current time as a procedure's Stamp.
func stampNow() string { return Stamp(time.Now()) }

// create returns a CreateCluster with a new token.
func (g *ground) create() CreateCluster {
	g.t.Helper()
	var seed [32]byte
	seed[0], seed[1] = byte(g.ops), 99
	token, err := config.NewToken(time.Now(), rand.NewChaCha8(seed))
	require.NoError(g.t, err)
	return CreateCluster{Token: token, Stamp: stampNow()}
}

// up creates the inventory's cluster and lets it settle.
func (g *ground) up() {
	g.t.Helper()
	g.must(g.create())
	time.Sleep(6 * time.Second)
}

// etcd returns the only running cluster.
func (g *ground) etcd() *cluster {
	g.t.Helper()
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	g.w.tick()
	var all []*cluster
	for _, c := range g.w.clusters {
		if len(c.procs) > 0 {
			all = append(all, c)
		}
	}
	require.Len(g.t, all, 1, "living clusters")
	return all[0]
}

// roles lists the host, name and role of each member. The role is voter, learner or unstarted.
func (g *ground) roles() string {
	c := g.etcd()
	var all []string
	for _, e := range c.members {
		role := "voter"
		switch {
		case e.learner && e.name == "":
			role = "unstarted"
		case e.learner:
			role = "learner"
		}
		all = append(all, hostPart(e.peerURL)+" "+e.name+" "+role)
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// votersText returns the text that roles returns when these hosts are the voters.
func votersText(seqs ...int) string {
	var all []string
	for _, s := range seqs {
		all = append(all, fmt.Sprintf("%s etcd-%d voter", hosts[s-1], s))
	}
	return strings.Join(all, ", ")
}

// lead makes the member on a host the leader.
func (g *ground) lead(name string) {
	c := g.etcd()
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	for id, e := range c.members {
		if hostPart(e.peerURL) == name {
			c.leader, c.since = id, time.Now()
			c.term++
		}
	}
}

var (
	stampPattern = regexp.MustCompile(`\.removed-\d{8}T\d{6}Z`)
	tokenPattern = regexp.MustCompile(`etcd-(?:restore-)?\d{8}T\d{6}Z-[0-9a-f]{16}`)
)

// dump describes the final state: members, files, units and the inventory. It omits what
// differs between runs.
func (g *ground) dump() string {
	g.t.Helper()
	var b strings.Builder
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	g.w.tick()
	known, _ := os.ReadFile(filepath.Join(g.dir, ".etcdrill", "cluster-id.etcd"))
	for _, c := range g.w.clusters {
		if len(c.procs) == 0 {
			continue
		}
		var members []string
		for _, e := range c.members {
			members = append(members, fmt.Sprintf("  member %q %s %s learner %v connected %v unused %d", e.name, e.peerURL, e.clientURL, e.learner, c.connected(e.id), c.unused[e.id]))
		}
		slices.Sort(members)
		fmt.Fprintf(&b, "cluster: remembered %v, quorum %v, led %v, alarms %v\n%s\n", strings.TrimSpace(string(known)) == ID(c.id), c.quorum(), c.leader != 0, c.alarms, strings.Join(members, "\n"))
		for k := range c.keys {
			fmt.Fprintf(&b, "  key %s\n", k)
		}
	}
	ca, _ := os.ReadFile(filepath.Join(g.dir, "files/pki/ca/ca.crt"))
	for _, name := range hosts {
		b.WriteString(g.w.machines[name].dump(func(m *machine, p string, n *node) string { return g.normal(ca, m, p, n) }))
	}
	b.WriteString(g.dumpCAs())
	fmt.Fprintf(&b, "inventory:\n%s\nremembers a cluster: %v\n", g.read(), len(known) > 0)
	return b.String()
}

func (g *ground) normal(ca []byte, m *machine, p string, n *node) string {
	what := fmt.Sprintf("%s:%s %04o", n.owner, n.group, n.mode)
	name := stampPattern.ReplaceAllString(p, ".removed-STAMP")
	var content string
	switch {
	case n.dir:
		content = "/"
	case n.link != "":
		content = "-> " + n.link
	case p == config.ServerCertPath:
		content = "a certificate of the CA for this host"
		if err := pki.CheckLeaf(pki.Pair{CertPEM: n.content}, ca, m.name, time.Now(), 0); err != nil {
			content = err.Error()
		}
	case p == config.CAPath:
		content = fmt.Sprintf("the CA: %v", bytes.Equal(n.content, ca))
	case p == config.ServerKeyPath:
		content = "no key that was issued"
		keys, _ := filepath.Glob(filepath.Join(g.dir, "files/pki/etcd/*.key"))
		for _, k := range keys {
			if b, err := os.ReadFile(k); err == nil && bytes.Equal(b, n.content) {
				content = "the key of " + filepath.Base(k)
			}
		}
	case slices.Contains([]string{clientCA, clientCert, config.InfraCAPath, config.InfraCertPath}, p):
		content = "certificates" // dumpCAs reports the details
	case strings.HasSuffix(p, ".wal"):
		content = "of a former member"
		if who, err := Identify(n.content); err == nil {
			if c := g.w.clusters[who.Cluster]; c != nil && c.members[who.Member] != nil && hostPart(c.members[who.Member].peerURL) == m.name {
				content = "of this member"
			}
		}
	default:
		content = "\n" + tokenPattern.ReplaceAllString(string(n.content), "TOKEN")
	}
	return fmt.Sprintf("%s %s %s", name, what, strings.ReplaceAll(strings.TrimSpace(content), "\n", "\n    | "))
}

// fingerprint hashes everything that a refusal must leave unchanged: the files and units of
// every host, the member list, the revision, and the admin host's files except for the
// journals.
func (g *ground) fingerprint() string {
	g.t.Helper()
	h := sha256.New()
	g.w.mu.Lock()
	g.w.tick()
	for _, name := range hosts {
		m := g.w.machines[name]
		fmt.Fprintf(h, "%s", m.dump(func(_ *machine, p string, n *node) string {
			return fmt.Sprintf("%s %v %q %x %s %s %o", p, n.dir, n.link, n.content, n.owner, n.group, n.mode)
		}))
	}
	for _, id := range slices.Sorted(maps.Keys(g.w.clusters)) {
		c := g.w.clusters[id]
		if len(c.procs) > 0 {
			fmt.Fprintln(h, c.id, c.revision, c.list(), c.leader)
		}
	}
	fmt.Fprintln(h, len(g.w.sent), g.w.sent)
	g.w.mu.Unlock()
	require.NoError(g.t, filepath.WalkDir(g.dir, func(p string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.Contains(p, "/runs/") || d.Name() == ".gitignore" {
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

// refused runs a procedure and requires this safeguard to refuse it, possibly after some
// changes.
func (g *ground) refused(op *operator, p Procedure, safeguard string) *Refusal {
	g.t.Helper()
	_, err := op.do(p)
	var r *Refusal
	require.ErrorAs(g.t, err, &r, "%s\n%s", p, op.story())
	require.Equal(g.t, safeguard, r.Safeguard, "%v", err)
	require.True(g.t, r.Hint != "" || safeguard == consentName, "a refusal says what to do: %+v", r)
	return r
}

// refusal runs a procedure and requires this safeguard to refuse it before any change.
func (g *ground) refusal(op *operator, p Procedure, safeguard string) *Refusal {
	g.t.Helper()
	before := g.fingerprint()
	r := g.refused(op, p, safeguard)
	require.ErrorIs(g.t, r, ErrRefused)
	require.NotEmpty(g.t, r.Found)
	require.False(g.t, r.Changed)
	require.Equal(g.t, before, g.fingerprint(), "a refusal changes nothing\n%s", op.story())
	return r
}

// snapshotBytes returns a small backend with its checksum, as etcd sends it.
var snapshotBytes = sync.OnceValue(func() []byte {
	dir, err := os.MkdirTemp("", "snapshot")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	b, err := backendBytes(filepath.Join(dir, "db"), 3, nil, 0)
	if err != nil {
		panic(err)
	}
	return b
})

// backendOf returns a member's backend, with the member list that this member has stored.
func backendOf(c *cluster, id uint64) ([]byte, error) {
	dir, err := os.MkdirTemp("", "backend")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	members := map[string]string{}
	for _, m := range c.members {
		members[ID(m.id)] = fmt.Sprintf(`{"id":%d,"peerURLs":[%q],"isLearner":%v,"name":%q}`, m.id, m.peerURL, m.learner || slices.Contains(c.stale[id], m.id), m.name)
	}
	for _, ghost := range c.ghosts[id] {
		members[ID(ghost)] = fmt.Sprintf(`{"id":%d,"peerURLs":["https://10.10.10.99:2380"],"name":"ghost"}`, ghost)
	}
	return backendBytes(filepath.Join(dir, "db"), min(int(c.revision)-1, 200), members, c.applied[id]+c.beyond[id], c.leaders()...)
}

// leaders returns Patroni's leader keys.
func (c *cluster) leaders() (all []*mvccpb.KeyValue) {
	for _, k := range slices.Sorted(maps.Keys(c.keys)) {
		if strings.HasSuffix(k, "/leader") {
			all = append(all, c.keys[k])
		}
	}
	return all
}

// backendBytes creates a backend with revisions 2 to n+1, the given members by ID, and the
// given consistent index. The first revisions hold the keys in first. A key without a value is
// stored as a deletion. If first has all n keys, they keep their own revisions.
func backendBytes(path string, n int, members map[string]string, index uint64, first ...*mvccpb.KeyValue) ([]byte, error) {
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
			rev[7], rev[8] = byte(i+2), '_'
			if n == len(first) && first[i].ModRevision != 0 {
				binary.BigEndian.PutUint64(rev, uint64(first[i].ModRevision))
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
			for i, h := range hosts[:3] {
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
	return withSum(body), nil
}

// withSum appends the checksum as etcd does.
func withSum(body []byte) []byte {
	sum := sha256.Sum256(body)
	return slices.Concat(body, sum[:])
}
