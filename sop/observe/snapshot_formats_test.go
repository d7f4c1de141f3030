package observe_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// memberDB returns a member/snap/db as etcd writes it, with one revision for each write,
// from 2 on. A write that begins with a minus sign deletes its key.
func memberDB(t testing.TB, writes ...string) []byte {
	t.Helper()
	path := filepath.Join(fake.TempDir(t), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true, PageSize: 4096})
	require.NoError(t, err)
	var size int64
	require.NoError(t, db.Update(func(tx *bbolt.Tx) error {
		keys, err := tx.CreateBucket([]byte("key"))
		require.NoError(t, err)
		for i, key := range writes {
			revision := append(binary.BigEndian.AppendUint64(nil, uint64(i+2)), "_\x00\x00\x00\x00\x00\x00\x00\x00"...)
			kv := &mvccpb.KeyValue{Key: []byte(key), ModRevision: int64(i + 2), Value: bytes.Repeat([]byte("v"), 60)}
			if key[0] == '-' {
				revision, kv = append(revision, 't'), &mvccpb.KeyValue{Key: []byte(key[1:])}
			}
			value, err := proto.Marshal(kv)
			require.NoError(t, err)
			require.NoError(t, keys.Put(revision, value))
		}
		members, err := tx.CreateBucket([]byte("members"))
		require.NoError(t, err)
		return members.Put([]byte("1"), fmt.Appendf(nil, `{"id":1,"peerURLs":["https://%s:2380"]}`, fake.Hosts[0]))
	}))
	require.NoError(t, db.View(func(tx *bbolt.Tx) error { size = tx.Size(); return nil }))
	require.NoError(t, db.Close())
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return b[:size]
}

func manyKeys() (keys []string) {
	for i := range 300 {
		keys = append(keys, fmt.Sprint("key-", i))
	}
	return keys
}

func compress(t testing.TB, b []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	_, err := z.Write(b)
	require.NoError(t, err)
	require.NoError(t, z.Close())
	return out.Bytes()
}

func TestSnapshotCountsLiveUserKeys(t *testing.T) {
	for _, c := range []struct {
		writes []string
		keys   int
	}{
		{[]string{"a", "a", "b", "a"}, 2},
		{[]string{"a", "b", "-a"}, 1},
		{[]string{"a", "-a", "a"}, 1},
		{[]string{view.LockKey, view.LockKey + ".probe.run", "-" + view.LockKey + ".probe.run"}, 0},
	} {
		saved, err := fake.ReadBackup(t, t.TempDir(), fake.WithSum(memberDB(t, c.writes...)))
		require.NoError(t, err, "a snapshot without live keys can be restored too")
		require.Equal(t, c.keys, saved.Keys, c.writes)
		require.EqualValues(t, len(c.writes)+1, saved.Revision)
	}
}

// The first release recorded the number of revisions as "keys".
func TestRecordOfTheFirstReleaseStillOpens(t *testing.T) {
	dir, db := t.TempDir(), memberDB(t, "a", "a", "a")
	record := fmt.Sprintf(`{"path":"/backup/s.db","taken":"2026-01-02T15:04:05Z","from":"https://10.10.10.12:2379","cluster_id":77,"revision":4,"keys":3,"bytes":%d,"sha256":"%x","members":[1],"etcd_version":"3.6.5"}`, len(db)+32, sha256.Sum256(db))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "backup.json"), []byte(record), 0o600))
	saved, err := fake.ReadBackup(t, dir, fake.WithSum(db))
	require.NoError(t, err)
	require.Equal(t, 1, saved.Keys)
	require.EqualValues(t, 77, saved.ClusterID)

	// gzip leaves the record under the old name. One that is about another file is ignored.
	for cluster, content := range map[uint64][]byte{77: db, 0: memberDB(t, "b")} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "backup.gz"), compress(t, fake.WithSum(content)), 0o600))
		saved, err = snapshotfile.ReadSnapshot(filepath.Join(dir, "backup.gz"))
		require.NoError(t, err)
		require.Equal(t, cluster, saved.ClusterID)
	}
}

func TestDamagedBackupsSayWhatIsWrong(t *testing.T) {
	temp := t.TempDir()
	dir := t.TempDir()
	db := memberDB(t, manyKeys()...)
	t.Setenv("TMPDIR", temp)
	snapshot := fake.WithSum(db)
	packed := compress(t, snapshot)
	overwritten := func(b []byte, at int, with string) []byte {
		b = slices.Clone(b)
		copy(b[at:], with)
		return b
	}
	var archive bytes.Buffer
	require.NoError(t, tar.NewWriter(&archive).WriteHeader(&tar.Header{Name: "s.db"}))
	for name, c := range map[string]struct {
		content []byte
		says    string
	}{
		"empty":                    {nil, "it is empty"},
		"text":                     {[]byte("Error: context deadline exceeded\n"), "not an etcd database"},
		"tar.gz":                   {compress(t, archive.Bytes()), "a tar archive; unpack it first"},
		"zstd":                     {[]byte("\x28\xb5\x2f\xfd...."), "compressed with zstd"},
		"gzip header only":         {packed[:5], "gzip file is truncated"},
		"half a gzip file":         {packed[:len(packed)/2], "gzip file is truncated"},
		"gzip without its CRC":     {packed[:len(packed)-4], "gzip file is truncated"},
		"gzip with a wrong CRC":    {overwritten(packed, len(packed)-8, "xxxx"), "gzip file is damaged"},
		"gzip of a truncated file": {compress(t, snapshot[:len(snapshot)-100]), "it is truncated"},
		"gzip of a damaged file":   {compress(t, overwritten(snapshot, 20000, "x")), "the checksum at its end is"},
		"truncated in a page":      {snapshot[:10000], "it is truncated"},
		"truncated after a page":   {snapshot[:5*4096], "it is truncated: it has 5 of"},
		"truncated after page 0":   {snapshot[:4096], "it is truncated"},
		"copy without a meta page": {overwritten(db, 4096+40, "xxxx"), "a meta page is damaged"},
		"copy with a zeroed page":  {overwritten(db, 5*4096, string(make([]byte, 4096))), "page 5 is damaged"},
		"copy with a damaged key":  {overwritten(db, bytes.Index(db, []byte("key-100"))-2, "\xff\xff"), "revision 102 is damaged"},
	} {
		_, err := fake.ReadBackup(t, dir, c.content)
		require.ErrorIs(t, err, snapshotfile.ErrSnapshot, name)
		require.ErrorContains(t, err, c.says, name)
	}
	left, err := os.ReadDir(temp)
	require.NoError(t, err)
	require.Empty(t, left, "temporary copies are removed")
}

// bbolt by itself ends the process on many of these.
func TestDamagedCopiesNeverCrash(t *testing.T) {
	dir, db := fake.TempDir(t), memberDB(t, manyKeys()...)
	t.Setenv("TMPDIR", dir)
	random, refused := rand.New(rand.NewPCG(1, 2)), 0
	for range 600 {
		damaged := slices.Clone(db)
		damaged[4096*random.IntN(len(db)/4096)+random.IntN(96)] = byte(random.IntN(256)) // headers and offsets
		if _, err := fake.ReadBackup(t, dir, damaged); err != nil {
			require.ErrorIs(t, err, snapshotfile.ErrSnapshot)
			refused++
		}
	}
	require.Greater(t, refused, 300)
}

func TestRestoreTakesEveryForm(t *testing.T) {
	testenv.Slow(t)
	db := memberDB(t, "a", "b")
	for name, c := range map[string]struct {
		content []byte
		waiver  bool
		byHand  string
	}{
		"compressed":      {compress(t, fake.WithSum(db)), false, "by hand: gzip -dc "},
		"copied":          {db, true, "&& openssl dgst -sha256 -binary NEW >> NEW"},
		"compressed copy": {compress(t, db), true, "by hand: gzip -dc "},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Lose(fake.Hosts[:3]...)
				require.NoError(t, os.WriteFile(g.File(), c.content, 0o600))
				began := time.Now()
				if c.waiver {
					require.Contains(t, g.Refusal(g.Operator(), g.Restore(began), "snapshot-checksum").Hint.String(), "-waive=snapshot-checksum")
					g.Waive = []string{"snapshot-checksum"}
				}
				g.KillAtNth(g.Restore(began), "send the snapshot", 2)
				unpacked := filepath.Join(g.Dir, ".etcdrill", "unpacked.etcd")
				require.FileExists(t, unpacked)
				res := g.Must(g.Restore(began))
				require.Contains(t, res.Plan.Text(res.View), c.byHand)
				require.Equal(t, fake.VotersText(1, 2, 3), g.Roles())
				require.GreaterOrEqual(t, g.Etcd().Revision, int64(3+view.Bump))
				require.NoFileExists(t, unpacked)
				g.NothingToDo(g.Restore(time.Now()))
			})
		})
	}
}
