package fake

import (
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/proto"
)

// withUsers adds the users of a cluster to its snapshot.
func withUsers(snapshot []byte, users map[string]*User) ([]byte, error) {
	if len(users) == 0 {
		return snapshot, nil
	}
	dir, err := os.MkdirTemp("", "backend")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "db")
	if err := os.WriteFile(path, snapshot[:len(snapshot)-sha256.Size], 0o600); err != nil {
		return nil, err
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	if err != nil {
		return nil, err
	}
	err = db.Update(func(tx *bbolt.Tx) error { return putUsers(tx, users) })
	if err := errors.Join(err, db.Close()); err != nil {
		return nil, err
	}
	body, err := os.ReadFile(path)
	return WithSum(body), err
}

func putUsers(tx *bbolt.Tx, users map[string]*User) error {
	bucket, err := tx.CreateBucketIfNotExists([]byte("authUsers"))
	if err != nil {
		return err
	}
	for name, user := range users {
		hash, err := bcrypt.GenerateFromPassword([]byte(user.Password), bcrypt.MinCost)
		if err != nil {
			return err
		}
		value, err := proto.Marshal(&authpb.User{Name: []byte(name), Password: hash, Roles: user.Roles})
		if err != nil {
			return err
		}
		if err := bucket.Put([]byte(name), value); err != nil {
			return err
		}
	}
	return nil
}
