package datadir

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
)

// Real etcd and etcdutl wrote these databases; see backend_record_test.go.
const (
	databasesFile = "testdata/databases.zip"
	servedFile    = "testdata/databases.jsonl"

	leaderKey    = "/service/pg/leader"
	rootPassword = "password-of-root"
	noPrefix     = "/no key has this prefix"
)

// served is what etcd reported when it was started on one of the databases.
type served struct {
	Name                string
	Revision, Compacted int64
	Applied             uint64
	Keys                int
	Member              uint64
	PeerURL             string
	Storage             string
	Auth                bool
	Leader              string // the value of leaderKey
}

func recordedDatabase(t *testing.T, name string) []byte {
	archive, err := zip.OpenReader(databasesFile)
	require.NoError(t, err)
	defer archive.Close()
	content, err := fs.ReadFile(archive, name)
	require.NoError(t, err)
	return content
}

func fetchBackend(t *testing.T, content []byte) (Backend, error) {
	return FetchBackend(t.Context(), func(_ context.Context, _ string, w io.Writer) error {
		_, err := w.Write(content)
		return err
	}, "db", noPrefix)
}

func tempDatabase(t *testing.T, content []byte) string {
	file := filepath.Join(t.TempDir(), "db")
	require.NoError(t, os.WriteFile(file, content, 0o600))
	return file
}

func TestReadersAgreeWithEtcd(t *testing.T) {
	lines, err := os.ReadFile(servedFile)
	require.NoError(t, err)
	require.NotEmpty(t, lines)
	for line := range bytes.Lines(lines) {
		var want served
		require.NoError(t, json.Unmarshal(line, &want))
		t.Run(want.Name, func(t *testing.T) {
			content := recordedDatabase(t, want.Name)
			lenient, err := ReadBackend(bytes.NewReader(content), int64(len(content)), noPrefix, false)
			require.NoError(t, err)
			b, err := fetchBackend(t, content)
			require.NoError(t, err)
			b.sums, b.writes = nil, nil
			require.Equal(t, lenient, b)

			require.Equal(t, want.Revision, max(b.Revision, 1), "revision")
			require.Equal(t, want.Compacted, b.Compacted, "compact revision")
			require.Equal(t, want.Keys, b.Keys, "keys")
			require.Equal(t, []uint64{want.Member}, b.Members)
			require.Equal(t, []string{want.PeerURL}, b.Voters)
			require.Equal(t, want.Storage, b.Storage)
			require.Equal(t, want.Auth, b.Auth.On, "authentication")
			require.Equal(t, want.Leader, b.Leaders[leaderKey])
			require.Positive(t, b.Index)
			require.LessOrEqual(t, b.Index, want.Applied) // the start has added entries

			if want.Auth {
				require.True(t, b.Auth.Users.Accepts("root", rootPassword))
				require.False(t, b.Auth.Users.Accepts("root", "another") || b.Auth.Users.Accepts("other", rootPassword))
				file := tempDatabase(t, content)
				replaced := b.Auth.Clone()
				replaced.Revision += 100
				replaced.Users["by-cert"] = User{Roles: []string{"reader"}, NoPassword: true}
				replaced.Roles["reader"] = []Permission{{Key: []byte("/a"), RangeEnd: []byte("/b")}}
				require.NoError(t, ReplaceAuth(file, replaced))
				edited, err := os.ReadFile(file)
				require.NoError(t, err)
				stored, err := ReadAuth(bytes.NewReader(edited), int64(len(edited)))
				require.NoError(t, err)
				require.Equal(t, AuthCopy{Auth: replaced, Members: b.Members, KeyRevision: want.Revision}, stored)
			}
		})
	}
}

// The members of a cluster that is being upgraded must not outvote each other.
func TestVersionsStoreTheSameRevisions(t *testing.T) {
	read := func(name string) Backend {
		b, err := fetchBackend(t, recordedDatabase(t, name))
		require.NoError(t, err)
		require.NotEmpty(t, b.sums)
		return b
	}
	for _, state := range []string{"leases", "restored"} {
		oldest := read("3.5/" + state)
		require.False(t, oldest.Contradicts(read("3.6/"+state)), state)
		require.False(t, oldest.Contradicts(read("3.7/"+state)), state)
	}
}

func TestOnlyARestoreExplainsAnEmptyRevision(t *testing.T) {
	content := recordedDatabase(t, "3.7/restored-written")
	intact, err := fetchBackend(t, content)
	require.NoError(t, err)
	revision := func(main int64, sub uint64, suffix string) []byte {
		k := append(binary.BigEndian.AppendUint64(nil, uint64(main)), '_')
		return append(binary.BigEndian.AppendUint64(k, sub), suffix...)
	}
	for name, k := range map[string][]byte{
		"after the last compaction": revision(intact.Revision, 0, ""),
		"within a transaction":      revision(intact.Compacted, 1, ""),
		"a deletion":                revision(intact.Compacted, 0, "t"),
	} {
		t.Run(name, func(t *testing.T) {
			file := tempDatabase(t, content)
			db, err := bbolt.Open(file, 0o600, &bbolt.Options{NoSync: true})
			require.NoError(t, err)
			require.NoError(t, db.Update(func(tx *bbolt.Tx) error { return tx.Bucket([]byte("key")).Put(k, nil) }))
			require.NoError(t, db.Close())
			damaged, err := os.ReadFile(file)
			require.NoError(t, err)
			_, err = fetchBackend(t, damaged)
			require.ErrorIs(t, err, ErrSnapshot)
			require.ErrorContains(t, err, "is damaged")
		})
	}
}
