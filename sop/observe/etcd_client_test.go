package observe_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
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
		v := view.View{Hosts: []view.HostView{{Name: "a", Facts: host.Facts{Dirs: map[string]host.Dir{"/wal": {Entries: c.entries}}}}}}
		require.Equal(t, c.dir, plan.WALDirFor(v, inventory.Host{Name: "a", WALDir: c.asked}))
	}
}

func TestIdentify(t *testing.T) {
	const member, cluster = 0x8e9e05c52164694d, 0xcdf818194e3a8c32
	head := fake.WALHead(member, cluster)
	who, err := view.Identify(head[:512])
	require.NoError(t, err)
	require.Equal(t, view.Identity{Member: member, Cluster: cluster}, who)

	// The metadata may be the first frame; records before it are optional.
	who, err = view.Identify(head[len(fake.WALFrame(4, nil)):])
	require.NoError(t, err)
	require.Equal(t, view.Identity{Member: member, Cluster: cluster}, who)

	for name, bad := range map[string][]byte{
		"nothing":       nil,
		"zeros":         make([]byte, 512),
		"cut off":       head[:len(fake.WALFrame(4, nil))+12],
		"half a length": head[:5],
		"no metadata":   fake.WALFrame(4, nil),
		"no IDs":        fake.WALFrame(1, []byte{}),
		"too long":      {0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1, 2, 3},
		"text":          []byte("this is no log at all, but a text of some length"),
	} {
		_, err := view.Identify(bad)
		require.ErrorIs(t, err, datadir.ErrNoIdentity, name)
	}
}

func FuzzIdentify(f *testing.F) {
	f.Add(fake.WALHead(1, 2))
	f.Add(fake.WALHead(0x8e9e05c52164694d, 0xcdf818194e3a8c32)[:40])
	f.Add([]byte{})
	f.Add(bytes.Repeat([]byte{0xff}, 64))
	f.Fuzz(func(t *testing.T, head []byte) {
		who, err := view.Identify(head)
		if err != nil {
			if !errors.Is(err, datadir.ErrNoIdentity) || who != (view.Identity{}) {
				t.Fatalf("%v, %v", who, err)
			}
			return
		}
		// The identity survives a round trip, regardless of the bytes that follow it.
		again, err := view.Identify(append(fake.WALHead(who.Member, who.Cluster), head...))
		if err != nil || again != who {
			t.Fatalf("%v became %v (%v)", who, again, err)
		}
	})
}

func FuzzIdentifyIDs(f *testing.F) {
	f.Add(uint64(1), uint64(1<<63))
	f.Fuzz(func(t *testing.T, member, cluster uint64) {
		who, err := view.Identify(fake.WALHead(member, cluster)[:min(512, len(fake.WALHead(member, cluster)))])
		if member == 0 || cluster == 0 {
			if err == nil {
				t.Fatal("zero is no ID")
			}
			return
		}
		if err != nil || who != (view.Identity{Member: member, Cluster: cluster}) {
			t.Fatalf("%v (%v)", who, err)
		}
	})
}

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		err  error
		want plan.Outcome
	}{
		{nil, plan.Applied},
		{rpctypes.ErrMemberExist, plan.Unknown},
		{rpctypes.ErrPeerURLExist, plan.Unknown},
		{rpctypes.ErrMemberNotFound, plan.Unknown},
		{rpctypes.ErrMemberNotLearner, plan.Unknown},
		{rpctypes.ErrUnhealthy, plan.Postponed},
		{rpctypes.ErrMemberLearnerNotReady, plan.Postponed},
		{rpctypes.ErrNotLeader, plan.Postponed},
		{rpctypes.ErrMemberNotEnoughStarted, plan.Rejected},
		{rpctypes.ErrTooManyLearners, plan.Rejected},
		{rpctypes.ErrMemberBadURLs, plan.Rejected},
		{rpctypes.ErrPermissionDenied, plan.Rejected},
		{rpctypes.ErrUserEmpty, plan.Rejected},
		{rpctypes.ErrNoSpace, plan.Rejected},
		{rpctypes.ErrCorrupt, plan.Rejected},
		{rpctypes.ErrBadLeaderTransferee, plan.Rejected},
		{rpctypes.ErrTimeout, plan.Unknown},
		{rpctypes.ErrTimeoutDueToLeaderFail, plan.Unknown},
		{rpctypes.ErrTimeoutDueToConnectionLost, plan.Unknown},
		{rpctypes.ErrLeaderChanged, plan.Unknown},
		{rpctypes.ErrNoLeader, plan.Unknown},
		{context.DeadlineExceeded, plan.Unknown},
		{status.Error(codes.DeadlineExceeded, "context deadline exceeded"), plan.Unknown},
		{status.Error(codes.Unavailable, "error reading from server: EOF"), plan.Unknown},
		{status.Error(codes.Unavailable, "transport is closing"), plan.Unknown},
		{status.Error(codes.Unavailable, `dial tcp 10.10.10.11:2379: connect: connection refused`), plan.Postponed},
		{errors.New("something else"), plan.Unknown},
	} {
		require.Equal(t, c.want, plan.Judge(c.err), "%v", c.err)
		if c.err != nil {
			require.Equal(t, c.want, plan.Judge(fmt.Errorf("promote: %w", c.err)), "wrapped: %v", c.err)
		}
	}
	// The errors as they arrive over the wire, without a specific gRPC code.
	for text, want := range map[string]plan.Outcome{
		"etcdserver: re-configuration failed due to not enough started members": plan.Rejected,
		"etcdserver: unhealthy cluster":                                         plan.Postponed,
		"etcdserver: too many learner members in cluster":                       plan.Rejected,
		"etcdserver: request timed out":                                         plan.Unknown,
	} {
		require.Equal(t, want, plan.Judge(rpctypes.Error(status.Error(codes.Unknown, text))), text)
	}
}

// A downgrade request or cancellation that timed out may still have been applied.
func TestJudgeDowngrade(t *testing.T) {
	late := status.Error(codes.DeadlineExceeded, "context deadline exceeded")
	for _, a := range []plan.Act{plan.Downgrade{To: "3.6"}, plan.CancelDowngrade{}} {
		require.Equal(t, plan.Unknown, plan.TraitsOfAction(a).ClassifyError(late), "%s", a)
		require.Equal(t, plan.Rejected, plan.TraitsOfAction(a).ClassifyError(rpctypes.ErrDowngradeInProcess), "%s", a)
	}
}

// Explain keeps etcd's own message and appends an explanation.
func TestExplain(t *testing.T) {
	require.Equal(t, "unheard of", observe.Explain(errors.New("unheard of")))
	err := engine.ExplainedError{Err: rpctypes.ErrUnhealthy}
	require.ErrorIs(t, err, rpctypes.ErrUnhealthy)
	// Every message that users commonly search for during an incident has an explanation.
	for _, words := range []string{"unhealthy cluster", "too many learner members in cluster", "in sync with leader", "not enough started members",
		"member count is unequal", "cluster ID mismatch", "permanently removed", "tocommit(9) is out of range", "database space exceeded", "request timed out",
		"certificate signed by unknown authority", "certificate is valid for", "permission denied", "address already in use"} {
		require.NotEqual(t, words, observe.Explain(errors.New(words)))
	}
}

// A snapshot that arrives corrupted is not saved.
func TestBrokenSnapshotIsNotSaved(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		file := filepath.Join(g.Dir, "my.db")
		g.World.Violate = true
		_, err := g.Operator().Do(backup.Snapshot{File: file, Since: time.Now()})
		require.ErrorIs(g.T, err, snapshotfile.ErrSnapshot)
		left, err := filepath.Glob(file + "*")
		require.NoError(g.T, err)
		require.Empty(g.T, left)
		before := g.Roles()
		_, err = g.Operator().Do(membership.AddMember{Host: fake.Hosts[3]})
		require.ErrorIs(g.T, err, snapshotfile.ErrSnapshot, "nothing is changed without a sound one")
		require.Equal(g.T, before, g.Roles())
	})
}

// Member IDs are computed in the same way as in etcd.
func TestExpectedIDs(t *testing.T) {
	require.NotEqual(t, view.ExpectedMemberID("https://10.10.10.11:2380", "a"), view.ExpectedMemberID("https://10.10.10.11:2380", "b"), "the token counts")
	// The well-known member ID of etcd's default configuration.
	require.Equal(t, uint64(0x8e9e05c52164694d), view.ExpectedMemberID("http://localhost:2380", "etcd-cluster"))
}

// The time at which a member was added is derived from its ID. This ID was assigned by etcd
// 3.7.3.
func TestAddedWithin(t *testing.T) {
	const h, second = "10.10.10.14", 1797824602
	v := view.View{Wanted: inventory.Group{Scheme: "https", Hosts: []inventory.Host{{Name: h, PeerPort: 2380}}},
		Members: []view.Member{{ID: 0x5c742fe5f4c252ad, PeerURLs: []string{"https://etcd-4.example:2380", "https://10.10.10.14:2380"}}}}
	for after, want := range map[time.Duration]bool{
		-2 * time.Minute: false, // more than any plausible clock skew
		-time.Second:     true,
		0:                true,
		9 * time.Minute:  true,
		10 * time.Minute: false,
		time.Hour:        false,
	} {
		v.Taken = time.Unix(second, 0).Add(after)
		require.Equal(t, want, guard.WasAddedWithin(v, h, 10*time.Minute), "%v after", after)
	}
	v.Taken = time.Unix(second, 0).Add(time.Hour)
	require.True(t, step.IsNewMember(v, h))
	require.False(t, guard.WasAddedWithin(v, "10.10.10.11", 2*time.Hour), "it is no member")
	v.Members[0].ID = view.ExpectedMemberID("https://10.10.10.14:2380", "etcd")
	require.False(t, step.IsNewMember(v, h), "a founder was there from the start")
}

// A refusal prints as one sentence and matches ErrRefused with errors.Is.
func TestRefusalText(t *testing.T) {
	var err error = &plan.Refusal{Safeguard: "votes", Host: "10.10.10.13", Found: "it is the last voter"}
	require.EqualError(t, err, "refused by safeguard votes on 10.10.10.13: it is the last voter")
	require.ErrorIs(t, fmt.Errorf("run: %w", err), plan.ErrRefused)
	b, err := json.Marshal(&plan.Refusal{Safeguard: "votes", Found: "x"})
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
	f, half := &syncedFile{}, make([]byte, snapshotfile.SyncChunkSize/2)
	w := &snapshotfile.SyncingWriter{File: f}
	for range 5 {
		_, err := w.Write(half)
		require.NoError(t, err)
	}
	require.Equal(t, []int{snapshotfile.SyncChunkSize, 2 * snapshotfile.SyncChunkSize}, f.syncs)
	f.err = errors.New("input/output error")
	_, err := w.Write(half)
	require.ErrorIs(t, err, f.err, "the kernel tells it to one sync alone")
}
