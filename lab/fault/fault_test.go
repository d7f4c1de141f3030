package fault

import (
	"context"
	"errors"
	"fmt"
	"go/parser"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// all returns every fault, for tests of the properties that they share.
func all() []Fault {
	return []Fault{
		Kill(Leader), Crash(Follower), CrashAt(Learner, BeforeApply), WaitAt(Learner, BeforeApply, time.Second), Pause(Leader), PowerOff("10.10.10.12"), PowerCycle(Voters), Visit(Subject, time.Second),
		ShortLog(Voters), AwaitSnapshot(Subject),
		KillOperator(), PauseOperator(time.Second), InterruptOperator(), LoseReply(),
		Second([]string{"restart"}, "lock", 3), Overtaken(time.Second, []string{"restart"}, 0, 3),
		Cut(Leader, Followers), CutOneWay(Learner, Leader), Isolate(Leader), Firewall(Subject, 2380), Blackhole(Follower),
		Degrade(Client, Voters, netswitch.Rule{Delay: time.Millisecond, Loss: 0.5}), Ring(), Bridge(),
		Truncate(Follower, WAL), Flip(Follower, Backend), TakeImage(Subject), RestoreImage(Subject), Stale(Subject, Leader),
		Revive(Subject), Foreign(Subject), Edit(Subject, "/etc/etcd/etcd.conf", "a", "b"),
		DiskFull(Subject), SlowSync(Leader, time.Second), PowerLoss(Voters), Compact(), Corrupt(Follower), Waste(1), Lead(Follower), Unseat(), FillQuota(), EmptyQuota(), Write(3), Rest(time.Second), RestartClients(), LoseData(Follower), Leave(Follower), Unwritten(Follower), AwaitAlarm(), SmallQuota(Subject, 1),
		Expired(Follower), WrongCA(Follower), ClockOff(Follower, time.Second), EnableAuth(),
		MovePeer(Follower), ChangePassword(), Demote("deputy"),
		TearJournal(), BlockJournal(), ForgetJournal(), RememberOther("etcd"), LoseCA(), EditInventory("a", "b"),
		Damage("wipe", Leader, "10.10.10.12"),
	}
}

func TestEveryFaultTellsOfItself(t *testing.T) {
	said := map[string]bool{}
	for _, f := range all() {
		require.NotEmpty(t, f.String())
		require.False(t, said[f.String()], "two say %q", f)
		said[f.String()] = true
		require.NotEmpty(t, f.Kind(), "%s", f)
		require.Contains(t, []Band{Process, Network, Disk, Trust, Operator, Harmless}, f.Band(), "%s", f)
		for _, r := range f.Roles() {
			require.NoError(t, r.Check(), "%s", f)
		}
		_, err := parser.ParseExpr(f.Source())
		require.NoError(t, err, "%s: %s", f, f.Source())
		require.Contains(t, f.Source(), "fault.")
		require.NotContains(t, f.Source(), "000000", "nobody reads nanoseconds")
	}
}

func TestDurationSource(t *testing.T) {
	for d, want := range map[time.Duration]string{
		3 * time.Second:         "3 * time.Second",
		-5 * time.Second:        "-5 * time.Second",
		1500 * time.Millisecond: "1500 * time.Millisecond",
		time.Microsecond:        "1 * time.Microsecond",
		time.Second + 1:         "1000000001 * time.Nanosecond",
	} {
		require.Equal(t, want, DurationSource(d))
	}
}

// ruleSource prints every field of a Rule, so a new field must be added to it.
func TestRuleSource(t *testing.T) {
	require.Equal(t, "netswitch.Rule{Loss: 0.05}", ruleSource(netswitch.Rule{Loss: 0.05}))
	whole := ruleSource(netswitch.Rule{Cut: true, Delay: time.Second, Jitter: time.Millisecond, Loss: 0.1, Duplicate: 0.2, Reorder: 0.3, Rate: 4, Ports: []int{2380}})
	require.Equal(t, "netswitch.Rule{Cut: true, Delay: 1 * time.Second, Jitter: 1 * time.Millisecond, Loss: 0.1, Duplicate: 0.2, Reorder: 0.3, Rate: 4, Ports: []int{2380}}", whole)
	for field := range reflect.TypeFor[netswitch.Rule]().Fields() {
		require.Contains(t, whole, field.Name+": ")
	}
}

func TestUnknownRole(t *testing.T) {
	require.ErrorIs(t, Role("boss").Check(), ErrNoRole)
	require.ErrorContains(t, Role("boss").Check(), "leader")
	require.NoError(t, Role("10.10.10.9").Check())
	require.NoError(t, Role("fd00::1").Check())
}

// bare is a lab that has only hosts. It supports no fault that needs anything more.
type bare struct{}

func (bare) Host(string) host.Host { return nil }

func TestProbe(t *testing.T) {
	g := &Ground{Lab: bare{}, Kind: "bare", Cast: troupe("a"), Random: rand.New(rand.NewPCG(1, 1))}
	for _, f := range []Fault{Kill(Leader), CrashAt(Leader, BeforeSave), WaitAt(Leader, BeforeSave, time.Second), Pause(Leader), PowerOff(Leader), Cut(Leader, Follower), Ring(), Flip(Follower, WAL), DiskFull(Leader), ClockOff(Leader, 1), Expired(Leader), PowerLoss(Leader)} {
		err := f.Probe(g)
		require.ErrorIs(t, err, errors.ErrUnsupported, "%s", f)
		require.ErrorContains(t, err, "bare lab")
		_, err = Strike(t.Context(), g, f)
		require.ErrorIs(t, err, errors.ErrUnsupported, "%s", f)
	}
}

// memoryDisks is a lab whose hosts can be lost, but not powered off for a while.
type memoryDisks struct{ lost []string }

type offHost struct{ host.Host }

func (offHost) Look(context.Context, host.Question) (host.Facts, error) {
	return host.Facts{}, host.ErrUnreachable
}

func (*memoryDisks) Host(string) host.Host                     { return offHost{} }
func (*memoryDisks) Power(context.Context, string, bool) error { return errors.ErrUnsupported }

func (l *memoryDisks) LoseHost(_ context.Context, name string) error {
	l.lost = append(l.lost, name)
	return nil
}

func TestHostWithADiskInMemoryCanBeLost(t *testing.T) {
	lab := &memoryDisks{}
	_, err := Strike(t.Context(), &Ground{Lab: lab, Cast: troupe("a")}, Damage(loseHost, Leader))
	require.NoError(t, err)
	require.Equal(t, []string{"a"}, lab.lost)
}

// fixed is a Cast without real members. Its first host is the leader and its second is the
// follower.
type fixed struct{ Troupe }

func troupe(hosts ...string) Cast {
	return fixed{Troupe{Members: func() []string { return hosts }, Subject: "new", Hands: [2]string{"admin", "client"}}}
}

func (f fixed) Hosts(ctx context.Context, g *Ground, r Role) ([]string, error) {
	switch r {
	case Leader:
		return f.Members()[:1], nil
	case Follower:
		return f.Members()[1:2], nil
	}
	return f.Troupe.Hosts(ctx, g, r)
}
func (fixed) Answers(context.Context, string) error               { return nil }
func (fixed) Etcd(context.Context, string) (workload.Etcd, error) { return nil, errors.New("none") }

// member is a fake etcd that reports only its status.
type member struct {
	workload.Etcd
	id, leader, term uint64
}

func (member) Close() error { return nil }
func (m member) Status(context.Context, string) (*clientv3.StatusResponse, error) {
	return &clientv3.StatusResponse{Header: &pb.ResponseHeader{MemberId: m.id}, Leader: m.leader, RaftTerm: m.term}, nil
}

// A partitioned leader keeps reporting itself as the leader until it notices. The leader with
// the higher term is chosen.
func TestTheLeaderIsThatOfTheLaterTerm(t *testing.T) {
	for _, c := range []struct {
		leads     string
		terms     map[string]uint64
		followers []string
	}{
		{"a", map[string]uint64{"a": 8, "c": 7}, []string{"b", "c"}},
		{"c", map[string]uint64{"a": 7, "c": 8}, []string{"a", "b"}},
	} {
		cast := Troupe{
			Members: func() []string { return []string{"a", "b", "c"} },
			URL:     func(host string) (string, error) { return host, nil },
			Dial: func(_ context.Context, host string) (workload.Etcd, error) {
				if term := c.terms[host]; term > 0 {
					return member{id: 1, leader: 1, term: term}, nil
				}
				return member{id: 2, leader: 1, term: 8}, nil
			},
		}
		leader, err := cast.Hosts(t.Context(), nil, Leader)
		require.NoError(t, err)
		require.Equal(t, []string{c.leads}, leader)
		followers, err := cast.Hosts(t.Context(), nil, Followers)
		require.NoError(t, err)
		require.Equal(t, c.followers, followers)
	}
}

// Visit tolerates the one or two failed writes that an election causes. It fails if the
// cluster stops accepting writes or loses an acknowledged write.
func TestVisitBearsAnElection(t *testing.T) {
	changed := errors.New("etcdserver: leader changed")
	for _, c := range []struct {
		name   string
		does   func(n int) (lost bool, err error) // result of the n-th write
		broken string
	}{
		{"election", func(n int) (bool, error) { return false, map[bool]error{true: changed}[n == 5 || n == 6] }, ""},
		{"no leader", func(n int) (bool, error) { return false, map[bool]error{true: changed}[n > 5] }, "no write succeeds: no success within 10s: etcdserver: leader changed"},
		{"lost", func(n int) (bool, error) { return n == 5, nil }, "an acknowledged write is missing"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := &Ground{Lab: switches{}, Kind: "switched", Cast: visited{troupe("a", "b").(fixed), &store{does: c.does}}}
				w, err := Strike(t.Context(), g, Visit(Subject, 4*time.Second))
				if c.broken != "" {
					require.ErrorIs(t, err, ErrBroken)
					require.ErrorContains(t, err, c.broken)
					return
				}
				require.NoError(t, err)
				require.NoError(t, w.Bit(t.Context()))
			})
		})
	}
}

// switches is a fake lab whose hosts run etcd and can be powered on and off.
type switches struct{}

func (switches) Power(context.Context, string, bool) error { return nil }
func (switches) Host(string) host.Host                     { return runs{} }

type runs struct{ host.Host }

func (runs) Look(context.Context, host.Question) (host.Facts, error) {
	return host.Facts{Units: map[string]host.Unit{"etcd.service": {PID: 1}}}, nil
}

type visited struct {
	fixed
	etcd *store
}

func (v visited) Etcd(context.Context, string) (workload.Etcd, error) { return v.etcd, nil }

// store is a fake etcd that records the revision of the last write.
type store struct {
	workload.Etcd
	does func(n int) (lost bool, err error)
	n    int
	kept int64
}

func (*store) Close() error { return nil }

func (s *store) Put(context.Context, string, string, ...clientv3.OpOption) (*clientv3.PutResponse, error) {
	s.n++
	lost, err := s.does(s.n)
	if err == nil && !lost {
		s.kept = int64(s.n)
	}
	return &clientv3.PutResponse{Header: &pb.ResponseHeader{Revision: int64(s.n)}}, err
}

func (s *store) Get(context.Context, string, ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return &clientv3.GetResponse{Kvs: []*mvccpb.KeyValue{{ModRevision: s.kept}}}, nil
}

// forgetful is a fake lab with one disk that loses unsynced data on power loss. It has
// unsynced data only if it is written to while syncs are slow.
type forgetful struct {
	busy   bool
	ails   baddisk.Fault
	counts baddisk.Counts
}

func (f *forgetful) Host(string) host.Host { return away{} }

func (f *forgetful) Disk(_ context.Context, _ string, ails baddisk.Fault) error {
	f.ails = ails
	return nil
}

func (f *forgetful) DiskCounts(context.Context, string) (baddisk.Counts, error) {
	if f.busy && f.ails.SyncDelay > 0 {
		f.counts.Slowed++
	}
	return f.counts, nil
}

func (f *forgetful) Power(_ context.Context, _ string, on bool) error {
	if !on && f.counts.Slowed > 0 {
		f.counts.Lost++
	}
	if on && f.ails != (baddisk.Fault{}) {
		return errors.New("a member starts on a disk that ails")
	}
	return nil
}

type away struct{ host.Host }

func (away) Look(context.Context, host.Question) (host.Facts, error) {
	return host.Facts{}, host.ErrUnreachable
}

// PowerLoss takes effect only if it loses unsynced data.
func TestPowerLossTakesSomethingAway(t *testing.T) {
	for _, busy := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w, err := Strike(t.Context(), &Ground{Lab: &forgetful{busy: busy}, Disks: true, Cast: troupe("a")}, PowerLoss(Voters))
			require.NoError(t, err)
			if busy {
				require.NoError(t, w.Bit(t.Context()))
			} else {
				require.ErrorContains(t, w.Bit(t.Context()), "no unsynced data to lose")
			}
		})
	}
}

// deaf is a fake etcdrill process that can lose a reply.
type deaf struct {
	Handle
	lost bool
}

func (*deaf) LoseReply()        {}
func (d *deaf) LostReply() bool { return d.lost }

func TestALostReplyWasLost(t *testing.T) {
	d := &deaf{}
	g := &Ground{Lab: bare{}, Operator: d}
	w, err := Strike(t.Context(), g, LoseReply())
	require.NoError(t, err)
	g.Operator = nil // nil between two fault injection points
	require.ErrorContains(t, w.Bit(t.Context()), "no reply was dropped")
	d.lost = true
	require.NoError(t, w.Bit(t.Context()))
}

// shy is a fake host that reports a fixed result for every TLS handshake.
type shy struct {
	host.Host
	said string
}

func (s shy) Look(_ context.Context, q host.Question) (f host.Facts, err error) {
	f.Files = map[string]host.File{}
	for _, name := range q.Files {
		f.Files[name] = host.File{Exists: true}
	}
	for range q.TLS {
		f.Handshakes = append(f.Handshakes, s.said)
	}
	return f, nil
}
func (shy) Do(context.Context, host.Act) error { return nil }

// village is a fake lab in which every name refers to the same host.
type village struct{ all host.Host }

func (v village) Host(string) host.Host { return v.all }

// Existing connections survive a certificate fault, so it takes effect only when a new
// handshake fails on the certificate.
func TestMistrustIsFelt(t *testing.T) {
	for said, bit := range map[string]bool{
		"tls: failed to verify certificate: x509: certificate signed by unknown authority": true,
		"": false, "connect: connection refused": false,
	} {
		w, err := Strike(t.Context(), &Ground{Lab: village{shy{said: said}}, Cast: troupe("a", "b"), Images: t.TempDir(), PKI: pki.DirAt("pki")}, WrongCA(Follower))
		require.NoError(t, err)
		require.Equal(t, bit, w.Bit(t.Context()) == nil, said)
	}
}

// wires is a fake lab that records link rules.
type wires struct {
	bare
	rules map[netswitch.Link]netswitch.Rule
	hits  int64
}

func (w *wires) Link(_ context.Context, from, to string, r netswitch.Rule) error {
	if l := (netswitch.Link{From: from, To: to}); r.Zero() {
		delete(w.rules, l)
	} else {
		w.rules[l] = r
	}
	return nil
}

func (w *wires) Counters(context.Context) (map[netswitch.Link]netswitch.Counter, error) {
	c := map[netswitch.Link]netswitch.Counter{}
	for l := range w.rules {
		c[l] = netswitch.Counter{Cut: w.hits}
	}
	return c, nil
}

func wired(hosts ...string) (*Ground, *wires) {
	w := &wires{rules: map[netswitch.Link]netswitch.Rule{}}
	return &Ground{Lab: w, Kind: "wired", Cast: troupe(hosts...), Random: rand.New(rand.NewPCG(1, 1))}, w
}

func TestLinksOfFaults(t *testing.T) {
	link := func(from, to string) netswitch.Link { return netswitch.Link{From: from, To: to} }
	for _, c := range []struct {
		fault Fault
		want  []netswitch.Link
	}{
		{Cut(Leader, Subject), []netswitch.Link{link("a", "new"), link("new", "a")}},
		{CutOneWay(Subject, Leader), []netswitch.Link{link("new", "a")}},
		{Isolate(Subject), []netswitch.Link{link("new", "a"), link("a", "new"), link("new", "b"), link("b", "new")}},
		{Cut(Voters, Voters), []netswitch.Link{link("a", "b"), link("b", "a")}},
		{Cut(Voters, Leader), []netswitch.Link{link("b", "a"), link("a", "b")}},
		{Cut(Follower, Everyone), []netswitch.Link{link("b", "a"), link("a", "b"), link("b", "new"), link("new", "b")}},
		{Blackhole(Leader), []netswitch.Link{link("admin", "a"), link("a", "admin")}},
	} {
		g, w := wired("a", "b")
		wound, err := Strike(t.Context(), g, c.fault)
		require.NoError(t, err, "%s", c.fault)
		var got []netswitch.Link
		for l := range w.rules {
			got = append(got, l)
		}
		require.ElementsMatch(t, c.want, got, "%s", c.fault)
		require.ErrorContains(t, wound.Bit(t.Context()), "never took effect")
		w.hits++
		require.NoError(t, wound.Bit(t.Context()))
		require.NoError(t, wound.Heal(t.Context()))
		require.Empty(t, w.rules)
		require.Regexp(t, `^injected at [0-9:.]+Z, removed at [0-9:.]+Z$`, wound.When())
	}
}

// In a ring, each voter reaches a majority and no two voters reach the same one. With a
// bridge, only one voter reaches all the others.
func TestShapes(t *testing.T) {
	for n := 4; n <= 7; n++ {
		views := map[[7]bool]bool{}
		for i := range n {
			var sees [7]bool
			count := 0
			for j := range n {
				if i == j || ringed(n, i, j) {
					sees[j] = true
					count++
				}
				require.Equal(t, ringed(n, i, j), ringed(n, j, i), "of %d, %d and %d", n, i, j)
			}
			require.Greater(t, count, n/2, "voter %d of %d", i, n)
			require.False(t, views[sees] && count < n, "two see the same majority of %d", n)
			views[sees] = true
		}
	}
	for n := 3; n <= 7; n++ {
		all := 0
		for i := range n {
			count := 0
			for j := range n {
				if i == j || bridged(n, i, j) {
					count++
				}
			}
			if count == n {
				all++
			}
		}
		require.Equal(t, 1, all, "of %d", n)
	}
	g, _ := wired("a", "b", "c")
	_, err := Strike(t.Context(), g, Ring())
	require.ErrorIs(t, err, ErrNoRole)
}

// The journal alone identifies the faults that are not healed, even if its last line is
// truncated.
func TestJournal(t *testing.T) {
	path := filepath.Join(t.TempDir(), JournalName)
	g, w := wired("a", "b")
	var err error
	g.Journal, err = OpenJournal(path)
	require.NoError(t, err)
	first, err := Strike(t.Context(), g, Cut(Leader, Subject))
	require.NoError(t, err)
	_, err = Strike(t.Context(), g, CutOneWay("10.10.10.11", Subject))
	require.NoError(t, err)
	require.NoError(t, first.Heal(t.Context()))
	require.NoError(t, first.Heal(t.Context()), "twice does no harm")
	require.Len(t, w.rules, 1)
	require.NoError(t, g.Journal.Close())

	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteString(`{"ID":9,"Fau`)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	entries, err := ReadJournal(path)
	require.NoError(t, err)
	open := Open(entries)
	require.Len(t, open, 1)
	require.Equal(t, "cut from 10.10.10.11 to subject", open[0].Fault)
	require.NoError(t, open[0].Remedy.Apply(t.Context(), w))
	require.Empty(t, w.rules)

	require.NoError(t, os.WriteFile(path, []byte("no journal\n{}\n"), 0o600))
	_, err = ReadJournal(path)
	require.ErrorContains(t, err, "read fault journal")
}

// After a truncated last line, the next journal entry starts on a new line.
func TestJournalGoesOnAfterHalfALine(t *testing.T) {
	path := filepath.Join(t.TempDir(), JournalName)
	require.NoError(t, os.WriteFile(path, []byte(`{"ID":1,"Fault":"first"}`+"\n"+`{"ID":2,"Fau`), 0o600))
	g, _ := wired("a", "b")
	for range 2 {
		var err error
		g.Journal, err = OpenJournal(path)
		require.NoError(t, err)
		_, err = Strike(t.Context(), g, Cut(Leader, Subject))
		require.NoError(t, err)
		require.NoError(t, g.Journal.Close())
	}
	entries, err := ReadJournal(path)
	require.NoError(t, err)
	require.Len(t, entries, 3)
	require.Equal(t, 3, entries[2].ID)
}

// A remedy that is code is lost when the injecting process exits. Another process must not
// report that fault as healed.
func TestHealedIsSaidOfWhatWasHealed(t *testing.T) {
	path := filepath.Join(t.TempDir(), JournalName)
	g, w := wired("a", "b")
	var err error
	g.Journal, err = OpenJournal(path)
	require.NoError(t, err)
	defer g.Journal.Close()
	for _, f := range []Fault{EnableAuth(), Cut(Leader, Subject)} {
		h, err := f.Plan(t.Context(), g)
		require.NoError(t, err)
		_, err = g.Journal.struck(f, h, time.Now())
		require.NoError(t, err)
	}
	entries, err := ReadJournal(path)
	require.NoError(t, err)
	did, err := g.Journal.heal(t.Context(), w, "lab1", Open(entries))
	require.NoError(t, err)
	require.Equal(t, []string{"lab lab1: removed fault: cut between leader and subject", "lab lab1: cannot remove this fault: enable authentication; it lasts until the lab is taken down"}, did)
	entries, err = ReadJournal(path)
	require.NoError(t, err)
	require.Len(t, Open(entries), 1, "it is told again")
}

// The remedy is written to disk before the fault is injected.
func TestJournalComesFirst(t *testing.T) {
	path := filepath.Join(t.TempDir(), JournalName)
	g, _ := wired("a", "b")
	var err error
	g.Journal, err = OpenJournal(path)
	require.NoError(t, err)
	require.NoError(t, g.Journal.file.Close())
	_, err = Strike(t.Context(), g, Cut(Leader, Subject))
	require.ErrorContains(t, err, "write fault journal")
	require.Empty(t, g.Lab.(*wires).rules, "nothing was hurt that nobody would know of")
}

// rooted is a fake lab that provides only the files of its hosts.
type rooted struct {
	bare
	dir string
}

func (r rooted) Root(name string) string { return filepath.Join(r.dir, name) }

// If systemd restarts a member, its downtime comes from the host's log, not from the time at
// which the fault is checked.
func TestGoneUntilItStartsAgain(t *testing.T) {
	lab := rooted{dir: t.TempDir()}
	struck := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	at := func(after time.Duration) string { return struck.Add(after).Format(time.RFC3339Nano) }
	write := func(name string, lines ...string) {
		dir := filepath.Join(lab.Root(name), "var", "log")
		require.NoError(t, os.MkdirAll(dir, 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "journal-etcd.service.log"), []byte(strings.Join(lines, "\n")+"\n"), 0o644))
	}
	life := func(name string, exit, back time.Duration) []string {
		return []string{
			at(-time.Minute) + " " + name + " systemd[1]: etcd.service: Main process exited with status 1.",
			at(-time.Second) + " " + name + " systemd[1]: etcd.service: Started.",
			`{"level":"info"}`, "panic: failpoint panic: raftAfterSave",
			at(exit) + " " + name + " systemd[1]: etcd.service: Main process exited with status 2.",
			at(back) + " " + name + " systemd[1]: etcd.service: Started.",
		}
	}
	write("a", life("a", 2*time.Second, 7*time.Second)...)
	write("b", life("b", time.Second, 6*time.Second)...)
	w := Wound{Fault: CrashAt(Voters, AfterSave), Hosts: []string{"a", "b"}, Struck: struck, Mended: struck.Add(time.Hour),
		ground: &Ground{Lab: lab}, harm: Harm{Returns: true}}
	from, to := w.Gone()
	require.Equal(t, struck.Add(time.Second), from, "it was armed before, and was there")
	require.Equal(t, struck.Add(7*time.Second), to)

	w.Fault = Kill(Voters)
	from, _ = w.Gone()
	require.Equal(t, struck, from)

	write("b", life("b", time.Second, 6*time.Second)[:5]...)
	_, to = w.Gone()
	require.Zero(t, to, "one is gone still")

	w.harm.Returns = false
	from, to = w.Gone()
	require.Equal(t, []time.Time{w.Struck, w.Mended}, []time.Time{from, to})
}

// pointy is a fake lab whose members have failpoints.
type pointy struct {
	rooted
	members http.Handler
}

func (p pointy) DialContext(string) func(ctx context.Context, address string) (net.Conn, error) {
	return func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() { _ = http.Serve(&one{conn: far}, p.members) }()
		return near, nil
	}
}

// one is a listener that accepts a single connection.
type one struct{ conn net.Conn }

func (l *one) Accept() (net.Conn, error) {
	c := l.conn
	if l.conn = nil; c == nil {
		return nil, net.ErrClosed
	}
	return c, nil
}
func (*one) Close() error   { return nil }
func (*one) Addr() net.Addr { return &net.UnixAddr{} }

// WaitAt takes effect when the member's hit count for the failpoint is above zero.
func TestWaitAt(t *testing.T) {
	armed, count := "", "0"
	g := &Ground{Kind: "pointy", Cast: troupe("a"), Points: true, Lab: pointy{members: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); r.Method + " " + r.URL.Path {
		case "PUT /beforeApplyOneConfChange":
			armed = string(body)
			w.WriteHeader(http.StatusNoContent)
		case "GET /beforeApplyOneConfChange/count":
			fmt.Fprint(w, count)
		case "DELETE /beforeApplyOneConfChange":
			armed = ""
			w.WriteHeader(http.StatusNoContent)
		}
	})}}
	w, err := Strike(t.Context(), g, WaitAt(Leader, BeforeApply, 3*time.Second))
	require.NoError(t, err)
	require.Equal(t, "1*sleep(3000)", armed)
	require.ErrorContains(t, w.Bit(t.Context()), "etcd on a did not reach failpoint beforeApplyOneConfChange")
	count = "1"
	require.NoError(t, w.Bit(t.Context()))
	require.NoError(t, w.Heal(t.Context()))
	require.Empty(t, armed)
}

// A member logs the start and the result of each raft snapshot that it receives.
func TestASnapshotIsOnItsWay(t *testing.T) {
	begun, saved, failed := `{"msg":"receiving database snapshot"}`, `{"msg":"received and saved database snapshot"}`, `{"msg":"failed to save incoming database snapshot"}`
	for _, c := range []struct {
		log  []string
		want bool
	}{{nil, false}, {[]string{begun}, true}, {[]string{begun, saved}, false}, {[]string{begun, failed}, false}, {[]string{begun, failed, begun}, true}} {
		require.Equal(t, c.want, receives(strings.Join(c.log, "\n")), c.log)
	}
}

func TestPointsAreKnown(t *testing.T) {
	g := &Ground{Lab: bare{}, Kind: "bare", Cast: troupe("a"), Points: true}
	require.ErrorContains(t, CrashAt(Leader, "raftBeforeLunch").Probe(g), `"raftBeforeLunch" is not one of the failpoints [raftBeforeSave`)
	require.False(t, Remedy{Points: []Armed{{"a", AfterSave}}}.Empty())
}

func TestSides(t *testing.T) {
	for followers, want := range map[string]string{"": "|c", "a": "|ac", "ab": "c|ab", "abd": "c|abd", "abde": "ac|bde"} {
		minority, majority := sides("c", strings.Split(followers, ""))
		require.Equal(t, want, strings.Join(minority, "")+"|"+strings.Join(majority, ""))
	}
}
