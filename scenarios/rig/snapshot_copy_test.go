package rig

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/proto"
)

func TestLabPasswordsReplaceOnlyPasswords(t *testing.T) {
	db, err := bbolt.Open(filepath.Join(t.TempDir(), "db"), 0o600, &bbolt.Options{NoSync: true})
	require.NoError(t, err)
	defer db.Close()
	tx, err := db.Begin(true)
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback()) }()
	users, err := tx.CreateBucket([]byte("authUsers"))
	require.NoError(t, err)
	for name, password := range map[string]string{"root": "a hash", "patroni": "another hash", "by-certificate": ""} {
		value, err := proto.Marshal(&authpb.User{Name: []byte(name), Password: []byte(password), Roles: []string{name}})
		require.NoError(t, err)
		require.NoError(t, users.Put([]byte(name), value))
	}

	require.NoError(t, setLabPasswords(tx))

	for name, logsIn := range map[string]bool{"root": true, "patroni": true, "by-certificate": false} {
		var user authpb.User
		require.NoError(t, proto.Unmarshal(users.Get([]byte(name)), &user))
		require.Equal(t, []string{name}, user.Roles)
		require.Equal(t, logsIn, bcrypt.CompareHashAndPassword(user.Password, []byte(LabPassword)) == nil, name)
	}
}
