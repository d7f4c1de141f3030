package fake

import (
	"crypto/sha256"
	"errors"
	"os"
	"path"
	"path/filepath"

	"go.etcd.io/etcd/api/v3/authpb"
	"golang.org/x/crypto/bcrypt"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/memo"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file moves users and roles between a cluster and its databases.

var cheapHash = memo.Of(func(password string) ([]byte, error) {
	return bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
})

// withAuth adds the users and roles of a cluster to its snapshot.
func (c *Cluster) withAuth(snapshot []byte) ([]byte, error) {
	if len(c.Users) == 0 && !c.Auth {
		return snapshot, nil
	}
	auth := datadir.Auth{On: c.Auth, Revision: 1 + c.AuthRevision}.Clone()
	for name, user := range c.Users {
		stored := datadir.User{Hash: user.Hash, Roles: user.Roles}
		if user.Password != "" {
			var err error
			if stored.Hash, err = cheapHash(user.Password); err != nil {
				return nil, err
			}
		}
		auth.Users[name] = stored
	}
	for name, permissions := range c.Roles {
		auth.Roles[name] = nil
		for _, p := range permissions {
			auth.Roles[name] = append(auth.Roles[name], datadir.Permission{Type: p.PermType, Key: p.Key, RangeEnd: p.RangeEnd})
		}
	}
	dir, err := os.MkdirTemp("", "backend")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "db")
	if err := os.WriteFile(file, snapshot, 0o600); err != nil {
		return nil, err
	}
	if err := datadir.ReplaceAuth(file, auth); err != nil {
		return nil, err
	}
	return os.ReadFile(file)
}

// databaseWithAuth is withAuth for a member's database, which has no checksum.
func (c *Cluster) databaseWithAuth(database []byte) ([]byte, error) {
	snapshot, err := c.withAuth(WithSum(database))
	return snapshot[:max(0, len(snapshot)-sha256.Size)], err
}

// untrackedDatabase returns a database in a world that does not track data. Only a cluster with users has one.
func (m *Machine) untrackedDatabase(file string) ([]byte, error) {
	who, _ := view.Identify(m.File(path.Join(path.Dir(file), "../wal", path.Base(WALPath))).Content)
	c := m.W.Clusters[who.Cluster]
	if c == nil || len(c.Users) == 0 {
		return nil, errors.New("the fake does not keep the content of a database")
	}
	snapshot, err := BackendOf(c, who.Member)
	if err != nil {
		return nil, err
	}
	return c.databaseWithAuth(snapshot[:len(snapshot)-sha256.Size])
}

// restoreAuth gives a cluster the users and roles of the snapshot that it is restored from.
func (c *Cluster) restoreAuth(auth datadir.Auth) {
	c.Auth, c.AuthRevision = auth.On, auth.Revision
	for name, user := range auth.Users {
		c.Users[name] = &User{Hash: user.Hash, Roles: user.Roles}
	}
	for name, permissions := range auth.Roles {
		c.Roles[name] = []*authpb.Permission{}
		for _, p := range permissions {
			c.Roles[name] = append(c.Roles[name], &authpb.Permission{PermType: p.Type, Key: p.Key, RangeEnd: p.RangeEnd})
		}
	}
}
