package sop

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A member whose WAL files are directly in the configured WAL directory keeps them there.
func TestLogDir(t *testing.T) {
	for _, c := range []struct {
		asked   string
		entries []string
		dir     string
	}{
		{"", nil, ""},
		{"/wal", nil, "/wal/wal"},
		{"/wal", []string{"wal"}, "/wal/wal"},
		{"/wal", []string{"0.tmp", "0000000000000000-0000000000000000.wal"}, "/wal"},
	} {
		v := View{Hosts: []HostView{{Name: "a", Facts: host.Facts{Dirs: map[string]host.Dir{"/wal": {Entries: c.entries}}}}}}
		require.Equal(t, c.dir, v.logDir(inventory.Host{Name: "a", WALDir: c.asked}))
	}
}

func TestIdentify(t *testing.T) {
	const member, cluster = 0x8e9e05c52164694d, 0xcdf818194e3a8c32
	head := walHead(member, cluster)
	who, err := Identify(head[:512])
	require.NoError(t, err)
	require.Equal(t, Identity{member, cluster}, who)

	// The metadata may be the first frame; records before it are optional.
	who, err = Identify(head[len(walFrame(4, nil)):])
	require.NoError(t, err)
	require.Equal(t, Identity{member, cluster}, who)

	for name, bad := range map[string][]byte{
		"nothing":       nil,
		"zeros":         make([]byte, 512),
		"cut off":       head[:len(walFrame(4, nil))+12],
		"half a length": head[:5],
		"no metadata":   walFrame(4, nil),
		"no IDs":        walFrame(1, []byte{}),
		"too long":      {0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1, 2, 3},
		"text":          []byte("this is no log at all, but a text of some length"),
	} {
		_, err := Identify(bad)
		require.ErrorIs(t, err, ErrNoIdentity, name)
	}
}

func FuzzIdentify(f *testing.F) {
	f.Add(walHead(1, 2))
	f.Add(walHead(0x8e9e05c52164694d, 0xcdf818194e3a8c32)[:40])
	f.Add([]byte{})
	f.Add(bytes.Repeat([]byte{0xff}, 64))
	f.Fuzz(func(t *testing.T, head []byte) {
		who, err := Identify(head)
		if err != nil {
			if !errors.Is(err, ErrNoIdentity) || who != (Identity{}) {
				t.Fatalf("%v, %v", who, err)
			}
			return
		}
		// The identity survives a round trip, regardless of the bytes that follow it.
		again, err := Identify(append(walHead(who.Member, who.Cluster), head...))
		if err != nil || again != who {
			t.Fatalf("%v became %v (%v)", who, again, err)
		}
	})
}

func FuzzIdentifyIDs(f *testing.F) {
	f.Add(uint64(1), uint64(1<<63))
	f.Fuzz(func(t *testing.T, member, cluster uint64) {
		who, err := Identify(walHead(member, cluster)[:min(512, len(walHead(member, cluster)))])
		if member == 0 || cluster == 0 {
			if err == nil {
				t.Fatal("zero is no ID")
			}
			return
		}
		if err != nil || who != (Identity{member, cluster}) {
			t.Fatalf("%v (%v)", who, err)
		}
	})
}

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		err  error
		want Outcome
	}{
		{nil, Applied},
		{rpctypes.ErrMemberExist, Unknown},
		{rpctypes.ErrPeerURLExist, Unknown},
		{rpctypes.ErrMemberNotFound, Unknown},
		{rpctypes.ErrMemberNotLearner, Unknown},
		{rpctypes.ErrUnhealthy, Postponed},
		{rpctypes.ErrMemberLearnerNotReady, Postponed},
		{rpctypes.ErrNotLeader, Postponed},
		{rpctypes.ErrMemberNotEnoughStarted, Rejected},
		{rpctypes.ErrTooManyLearners, Rejected},
		{rpctypes.ErrMemberBadURLs, Rejected},
		{rpctypes.ErrPermissionDenied, Rejected},
		{rpctypes.ErrUserEmpty, Rejected},
		{rpctypes.ErrNoSpace, Rejected},
		{rpctypes.ErrCorrupt, Rejected},
		{rpctypes.ErrBadLeaderTransferee, Rejected},
		{rpctypes.ErrTimeout, Unknown},
		{rpctypes.ErrTimeoutDueToLeaderFail, Unknown},
		{rpctypes.ErrTimeoutDueToConnectionLost, Unknown},
		{rpctypes.ErrLeaderChanged, Unknown},
		{rpctypes.ErrNoLeader, Unknown},
		{context.DeadlineExceeded, Unknown},
		{status.Error(codes.DeadlineExceeded, "context deadline exceeded"), Unknown},
		{status.Error(codes.Unavailable, "error reading from server: EOF"), Unknown},
		{status.Error(codes.Unavailable, "transport is closing"), Unknown},
		{status.Error(codes.Unavailable, `dial tcp 10.10.10.11:2379: connect: connection refused`), Postponed},
		{errors.New("something else"), Unknown},
	} {
		require.Equal(t, c.want, Judge(c.err), "%v", c.err)
		if c.err != nil {
			require.Equal(t, c.want, Judge(fmt.Errorf("promote: %w", c.err)), "wrapped: %v", c.err)
		}
	}
	// The errors as they arrive over the wire, without a specific gRPC code.
	for text, want := range map[string]Outcome{
		"etcdserver: re-configuration failed due to not enough started members": Rejected,
		"etcdserver: unhealthy cluster":                                         Postponed,
		"etcdserver: too many learner members in cluster":                       Rejected,
		"etcdserver: request timed out":                                         Unknown,
	} {
		require.Equal(t, want, Judge(rpctypes.Error(status.Error(codes.Unknown, text))), text)
	}
}

// A downgrade request or cancellation that timed out may still have been applied.
func TestJudgeDowngrade(t *testing.T) {
	late := status.Error(codes.DeadlineExceeded, "context deadline exceeded")
	for _, a := range []Act{Downgrade{"3.6"}, CancelDowngrade{}} {
		require.Equal(t, Unknown, traitsOf(a).judge(late), "%s", a)
		require.Equal(t, Rejected, traitsOf(a).judge(rpctypes.ErrDowngradeInProcess), "%s", a)
	}
}

// Explain keeps etcd's own message and appends an explanation.
func TestExplain(t *testing.T) {
	require.Equal(t, "unheard of", Explain(errors.New("unheard of")))
	err := explained{rpctypes.ErrUnhealthy}
	require.ErrorIs(t, err, rpctypes.ErrUnhealthy)
	// Every message that users commonly search for during an incident has an explanation.
	for _, words := range []string{"unhealthy cluster", "too many learner members in cluster", "in sync with leader", "not enough started members",
		"member count is unequal", "cluster ID mismatch", "permanently removed", "tocommit(9) is out of range", "database space exceeded", "request timed out",
		"certificate signed by unknown authority", "certificate is valid for", "permission denied", "address already in use"} {
		require.NotEqual(t, words, Explain(errors.New(words)))
	}
}

func TestDeadlines(t *testing.T) {
	d := StandardDeadlines()
	for p := range patiences {
		require.Positive(t, d[p], "row %d", p)
	}
	require.Greater(t, d[Settling], HealthInterval)
	require.Greater(t, d[Expiring], LockTTL, "a lease has run out before its lock is given up on")
	require.Equal(t, 5*time.Second, HealthInterval)
}

func TestReadJournal(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal.jsonl")
	j, err := OpenJournal(path)
	require.NoError(t, err)
	began := time.Date(2026, 1, 2, 15, 4, 5, 0, time.UTC)
	var want []Record
	for i := range 3 {
		r := Record{Time: began, Run: "r", Procedure: "addMember 10.10.10.13", Seq: i + 1, Step: i, State: Recorded, StepID: StepAddLearner, Title: "add as learner", Act: "add", Took: time.Second}
		want = append(want, r)
		require.NoError(t, j.Append(r))
	}
	require.NoError(t, j.Close())
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, 3, bytes.Count(content, []byte("\n")), "a line each")
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())

	got, err := ReadJournal(bytes.NewReader(content))
	require.NoError(t, err)
	require.Equal(t, want, got)
	// A truncated last line is ignored, wherever it is cut: its action was never performed.
	last := bytes.LastIndexByte(content[:len(content)-1], '\n') + 1
	for cut := last; cut < len(content)-1; cut++ {
		got, err := ReadJournal(bytes.NewReader(content[:cut]))
		require.NoError(t, err, "cut off at %d", cut)
		require.Equal(t, want[:2], got, "cut off at %d", cut)
	}
	// A corrupt line in the middle is an error, and the records before it are returned.
	broken := bytes.Replace(content, []byte(`"seq":2`), []byte(`"seq":"x"`), 1)
	got, err = ReadJournal(bytes.NewReader(broken))
	require.Error(t, err)
	require.Equal(t, want[:1], got)
	// Reopening the journal appends to it and never truncates it.
	j, err = OpenJournal(path)
	require.NoError(t, err)
	require.NoError(t, j.Append(want[0]))
	require.NoError(t, j.Close())
	longer, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, bytes.HasPrefix(longer, content))
	// Appending to a closed journal is an error.
	require.Error(t, j.Append(want[0]))
}

// The first journal is authoritative: the others get a record only if the first accepted it.
func TestTee(t *testing.T) {
	full := errors.New("no space left on device")
	var second []Record
	j := Tee(JournalFunc(func(Record) error { return full }), JournalFunc(func(r Record) error { second = append(second, r); return nil }))
	require.ErrorIs(t, j.Append(Record{}), full)
	require.Empty(t, second, "no other journal sees what the first could not take")
	var first []Record
	j = Tee(JournalFunc(func(r Record) error { first = append(first, r); return nil }), JournalFunc(func(r Record) error { second = append(second, r); return nil }))
	require.NoError(t, j.Append(Record{Seq: 7}))
	require.Equal(t, first, second)
}

func TestVerifySnapshot(t *testing.T) {
	dir := t.TempDir()
	sound, err := backendBytes(filepath.Join(dir, "db"), 5, nil, 7)
	require.NoError(t, err)
	put := func(b []byte) string {
		path := filepath.Join(dir, "snapshot")
		require.NoError(t, os.WriteFile(path, b, 0o600))
		return path
	}
	saved, err := VerifySnapshot(put(sound))
	require.NoError(t, err)
	require.Equal(t, 5, saved.Keys)
	require.Equal(t, int64(6), saved.Revision)
	require.Equal(t, int64(len(sound)), saved.Bytes)
	require.Equal(t, fmt.Sprintf("%x", sound[len(sound)-32:]), saved.SHA256)

	flipped := bytes.Clone(sound)
	flipped[len(flipped)/2] ^= 1
	trailer := bytes.Clone(sound)
	trailer[len(trailer)-1] ^= 1
	for name, bad := range map[string][]byte{
		"empty":             nil,
		"only a checksum":   sound[len(sound)-32:],
		"without checksum":  sound[:len(sound)-32],
		"cut off":           sound[:len(sound)/2],
		"cut off by a byte": sound[:len(sound)-1],
		"cut off by a page": append(bytes.Clone(sound[:len(sound)-32-4096]), sound[len(sound)-32:]...),
		"a byte flipped":    flipped,
		"another checksum":  trailer,
		"a byte more":       append(bytes.Clone(sound), 0),
	} {
		_, err := VerifySnapshot(put(bad))
		require.ErrorIs(t, err, ErrSnapshot, name)
	}
	// A matching checksum does not prove that the content is valid.
	for name, body := range map[string][]byte{"zeros": make([]byte, 8192), "text": bytes.Repeat([]byte("no backend at all. "), 2048)[:8192]} {
		_, err := VerifySnapshot(put(withSum(body)))
		require.ErrorIs(t, err, ErrSnapshot, name)
	}
	_, err = VerifySnapshot(filepath.Join(dir, "nowhere"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

// Damage at the start of a large backend, here a duplicate revision key, is reported on every
// attempt.
func TestVerifySnapshotOfADamagedBackend(t *testing.T) {
	testenv.Slow(t)
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	require.NoError(t, err)
	rev := func(n int) []byte { return append(binary.BigEndian.AppendUint64(nil, uint64(n)), "_00000000"...) }
	require.NoError(t, db.Update(func(tx *bbolt.Tx) error {
		keys, err := tx.CreateBucket([]byte("key"))
		for i := range 50_000 {
			err = errors.Join(err, keys.Put(rev(i+1), bytes.Repeat([]byte("v"), 100)))
		}
		return err
	}))
	require.NoError(t, db.Close())
	body, err := os.ReadFile(path)
	require.NoError(t, err)
	twice := bytes.Replace(body, rev(5), rev(4), 1)
	require.NotEqual(t, body, twice)
	require.NoError(t, os.WriteFile(path, withSum(twice), 0o600))
	_, err = VerifySnapshot(path)
	require.ErrorIs(t, err, ErrSnapshot)
}

// A snapshot that arrives corrupted is not saved.
func TestBrokenSnapshotIsNotSaved(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		file := filepath.Join(g.dir, "my.db")
		g.w.spoil = true
		_, err := g.operator().do(Snapshot{File: file, Since: time.Now()})
		require.ErrorIs(g.t, err, ErrSnapshot)
		left, err := filepath.Glob(file + "*")
		require.NoError(g.t, err)
		require.Empty(g.t, left)
		before := g.roles()
		_, err = g.operator().do(AddMember{Host: hosts[3]})
		require.ErrorIs(g.t, err, ErrSnapshot, "nothing is changed without a sound one")
		require.Equal(g.t, before, g.roles())
	})
}

// A plan's digest is the same from run to run, and changes if the plan would do something
// different.
func TestDigest(t *testing.T) {
	require.Equal(t, "2cf24dba5fb0", Digest("hello"))
	bubble(t, 3, func(g *ground) {
		g.up()
		digest := func(p Procedure) string {
			plan, v, err := g.operator().Runner.Explain(context.Background(), p)
			require.NoError(g.t, err)
			return plan.Digest(v)
		}
		first := digest(AddMember{Host: hosts[3]})
		time.Sleep(time.Hour)
		require.Equal(g.t, first, digest(AddMember{Host: hosts[3]}))
		require.NotEqual(g.t, first, digest(AddMember{Host: hosts[4]}))
		require.NotEqual(g.t, digest(DestroyCluster{Stamp: "20260102T150405Z"}), digest(PurgeCluster{}))
	})
	plan := func(s Step) string {
		return Plan{Stages: []Stage{{"stage", []Step{s}}}}.Digest(View{})
	}
	step := Step{Title: "wait", Host: "a", Needs: []Safeguard{{Name: "votes"}}, Act: Promote{"a"}}
	for name, other := range map[string]Step{
		"title": {Title: "wait longer", Host: "a", Needs: step.Needs, Act: step.Act},
		"host":  {Title: "wait", Host: "b", Needs: step.Needs, Act: step.Act},
		"needs": {Title: "wait", Host: "a", Act: step.Act},
		"act":   {Title: "wait", Host: "a", Needs: step.Needs, Act: Promote{"b"}},
		"none":  {Title: "wait", Host: "a", Needs: step.Needs},
	} {
		require.NotEqual(t, plan(step), plan(other), name)
	}
	wait := Step{ID: StepWaitMember, Title: "wait", Host: "a"}
	require.NotEqual(t, plan(wait), plan(Step{ID: StepWaitServing, Title: "wait", Host: "a"}))
	reworded := Plan{Stages: []Stage{{"other words", []Step{{ID: StepWaitMember, Title: "other words", Host: "a"}}}}}
	require.Equal(t, plan(wait), reworded.Digest(View{}))
}

// The digest of a reviewed plan is unchanged when the plan is computed again later.
func TestDigestLater(t *testing.T) {
	testenv.Slow(t)
	yes := true
	for name, p := range map[string]func(g *ground) Procedure{
		"createCluster": func(g *ground) Procedure {
			p := g.create()
			p.Clean = &yes
			return p
		},
		"destroyCluster":         func(*ground) Procedure { return DestroyCluster{Stamp: stampNow()} },
		"removeMember":           func(*ground) Procedure { return RemoveMember{Host: hosts[2], Stamp: stampNow()} },
		"replaceMember":          func(*ground) Procedure { return ReplaceMember{Old: hosts[2], New: hosts[3], Stamp: stampNow()} },
		"migrate":                func(*ground) Procedure { return Migrate{Hosts: hosts[2:5], Stamp: stampNow()} },
		"restore":                func(g *ground) Procedure { return g.restore(time.Now()) },
		"rotateCerts -ca=trust":  func(*ground) Procedure { return RotateAuthority{Stride: Trust, Stamp: stampNow()} },
		"rotateCerts -ca=retire": func(*ground) Procedure { return RotateAuthority{Stride: Retire, Stamp: stampNow()} },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.lead(hosts[0])
				switch name {
				case "restore":
					g.loseQuorum()
				case "rotateCerts -ca=retire":
					g.must(RotateAuthority{Stride: Trust, Stamp: stampNow()})
					g.must(RotateAuthority{Stride: Sign, Stamp: stampNow()})
				}
				var digests []string
				for range 2 {
					plan, v, err := g.operator().Runner.Explain(context.Background(), p(g))
					require.NoError(t, err)
					require.False(t, plan.Empty())
					digests = append(digests, plan.Digest(v))
					time.Sleep(time.Minute)
				}
				require.Equal(t, digests[0], digests[1])
			})
		})
	}
}

func TestViewHelpers(t *testing.T) {
	v := View{
		Wanted: inventory.Group{Name: "etcd", Cluster: "etcd", ClientPort: 2379, PeerPort: 2380, Hosts: []inventory.Host{
			{Name: "10.10.10.11", Seq: 1, ClientPort: 2379, PeerPort: 2380}, {Name: "10.10.10.12", Seq: 2, ClientPort: 2379, PeerPort: 2380},
			{Name: "fd00::3", Seq: 3, ClientPort: 2379, PeerPort: 2380},
		}},
		Members: []Member{
			{ID: 1, Name: "etcd-2", PeerURLs: []string{"https://10.10.10.11:2380"}, ClientURLs: []string{"https://10.10.10.11:2379"}},
			{ID: 2, Name: "etcd-1", PeerURLs: []string{"https://10.10.10.12:2380"}, ClientURLs: []string{"https://10.10.10.12:2379"}},
			{ID: 3, PeerURLs: []string{"https://[fd00::3]:2380"}, Learner: true},
			{ID: 4, Name: "x", PeerURLs: []string{"https://10.10.10.99:2380"}, ClientURLs: []string{"https://10.10.10.99:2379"}},
		},
		Looks: []Look{
			{Endpoint: "https://10.10.10.11:2379", ClusterID: 7, MemberID: 1, Leader: 1, Alarms: []string{"b", "a"}},
			{Endpoint: "https://10.10.10.12:2379", Host: "10.10.10.12", Problem: "connection refused"},
			{Endpoint: "https://10.10.10.99:2379", ClusterID: 7, MemberID: 4, Leader: 1, Alarms: []string{"a"}},
		},
	}
	m, ok := v.At("10.10.10.11")
	require.True(t, ok)
	require.Equal(t, uint64(1), m.ID, "matched by peer URL, never by name")
	_, ok = v.At("10.10.10.13")
	require.False(t, ok)
	require.Equal(t, "fd00::3", v.HostOf(v.Members[2]))
	require.Equal(t, "10.10.10.99", v.HostOf(v.Members[3]), "a stranger's host is its URL's")
	require.Equal(t, Votes{Voters: 3, Dead: 1}, v.Votes())
	require.Equal(t, []string{"https://10.10.10.11:2379", "https://10.10.10.99:2379"}, v.Endpoints(), "living voters only")
	require.Equal(t, []string{"https://10.10.10.11:2379", "https://10.10.10.12:2379"}, v.VoterURLs("10.10.10.99"))
	require.Equal(t, []string{"a", "b"}, v.Alarms())
	leader, ok := v.Leader()
	require.True(t, ok)
	require.Equal(t, uint64(1), leader.ID)
	require.Equal(t, uint64(7), v.ClusterID())
	require.False(t, v.Alive(v.Members[1]))
	require.Equal(t, "it has not started yet", v.LookOf(3).Problem)
	missing, extra := v.drift()
	require.Empty(t, missing)
	require.Equal(t, []string{"10.10.10.99"}, extra)
	v.Looks[2].Leader = 4
	_, ok = v.Leader()
	require.False(t, ok, "they do not agree")
	require.Equal(t, []uint64{1, 2, 3, 4}, v.IDs())
	require.Equal(t, "8e9e05c52164694d", ID(0x8e9e05c52164694d))
	for url, want := range map[string]string{"https://10.10.10.11:2380": "10.10.10.11", "https://[fd00::3]:2380": "fd00::3", "10.10.10.11:2380": "10.10.10.11", "https://host.example:1": "host.example"} {
		require.Equal(t, want, hostPart(url))
	}
}

// A cluster ID that only a zombie member reports is not taken as the cluster's ID.
func TestClusterIDOfMost(t *testing.T) {
	v := View{Looks: []Look{{ClusterID: 9}, {ClusterID: 7}, {ClusterID: 7}, {ClusterID: 9, Problem: "dead"}, {ClusterID: 9, Problem: "dead"}}}
	require.Equal(t, uint64(7), v.ClusterID())
	even := View{Looks: []Look{{ClusterID: 9}, {ClusterID: 7}}, Admin: AdminView{ClusterID: 9}}
	for range 50 { // map iteration order must not matter
		require.Equal(t, uint64(9), even.ClusterID(), "the one that was met before")
	}
}

// Member IDs are computed in the same way as in etcd.
func TestExpectedIDs(t *testing.T) {
	require.NotEqual(t, expectedMember("https://10.10.10.11:2380", "a"), expectedMember("https://10.10.10.11:2380", "b"), "the token counts")
	// The well-known member ID of etcd's default configuration.
	require.Equal(t, uint64(0x8e9e05c52164694d), expectedMember("http://localhost:2380", "etcd-cluster"))
}

// The time at which a member was added is derived from its ID. This ID was assigned by etcd
// 3.7.3.
func TestAddedWithin(t *testing.T) {
	const h, second = "10.10.10.14", 1797824602
	v := View{Wanted: inventory.Group{Scheme: "https", Hosts: []inventory.Host{{Name: h, PeerPort: 2380}}},
		Members: []Member{{ID: 0x5c742fe5f4c252ad, PeerURLs: []string{"https://etcd-4.example:2380", "https://10.10.10.14:2380"}}}}
	for after, want := range map[time.Duration]bool{
		-2 * time.Minute: false, // more than any plausible clock skew
		-time.Second:     true,
		0:                true,
		9 * time.Minute:  true,
		10 * time.Minute: false,
		time.Hour:        false,
	} {
		v.Taken = time.Unix(second, 0).Add(after)
		require.Equal(t, want, v.addedWithin(h, 10*time.Minute), "%v after", after)
	}
	v.Taken = time.Unix(second, 0).Add(time.Hour)
	require.True(t, v.came(h))
	require.False(t, v.addedWithin("10.10.10.11", 2*time.Hour), "it is no member")
	v.Members[0].ID = expectedMember("https://10.10.10.14:2380", "etcd")
	require.False(t, v.came(h), "a founder was there from the start")
}

// A refusal prints as one sentence and matches ErrRefused with errors.Is.
func TestRefusalText(t *testing.T) {
	var err error = &Refusal{Safeguard: "votes", Host: "10.10.10.13", Found: "it is the last voter"}
	require.EqualError(t, err, "refused by safeguard votes on 10.10.10.13: it is the last voter")
	require.ErrorIs(t, fmt.Errorf("run: %w", err), ErrRefused)
	b, err := json.Marshal(&Refusal{Safeguard: "votes", Found: "x"})
	require.NoError(t, err)
	require.Contains(t, string(b), "votes")
}

// A syncedFile records its size at each sync.
type syncedFile struct {
	size  int
	syncs []int
	err   error // returned by Sync
}

func (f *syncedFile) Write(b []byte) (int, error) { f.size += len(b); return len(b), nil }
func (f *syncedFile) Sync() error                 { f.syncs = append(f.syncs, f.size); return f.err }

func TestSnapshotsComeToDiskInPortions(t *testing.T) {
	f, half := &syncedFile{}, make([]byte, portion/2)
	w := &trickle{to: f}
	for range 5 {
		_, err := w.Write(half)
		require.NoError(t, err)
	}
	require.Equal(t, []int{portion, 2 * portion}, f.syncs)
	f.err = errors.New("input/output error")
	_, err := w.Write(half)
	require.ErrorIs(t, err, f.err, "the kernel tells it to one sync alone")
}
