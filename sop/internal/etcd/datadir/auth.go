package datadir

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/proto"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/boltfile"
	"github.com/etcdrill/etcdrill/sop/internal/memo"
)

// The names under which etcd stores who may connect.
const (
	authBucket, usersBucket, rolesBucket = "auth", "authUsers", "authRoles"
	enabledKey, authRevisionKey          = "authEnabled", "authRevision"
)

// Auth is who may connect, as a database stores it.
type Auth struct {
	On bool `json:"on"`
	// Revision rises with each change of a user or a role, and when authentication is disabled. Enabling does not raise it.
	Revision uint64                  `json:"revision,omitempty"`
	Users    Users                   `json:"users,omitempty"`
	Roles    map[string][]Permission `json:"roles,omitempty"`
}

// Users are etcd's users, by name.
type Users map[string]User

// A User is one of etcd's users.
type User struct {
	Hash  []byte   `json:"hash,omitempty"` // of the password
	Roles []string `json:"roles,omitempty"`
	// NoPassword is set if the user logs in only with a certificate.
	NoPassword bool `json:"no_password,omitempty"`
}

// A Permission gives a role access to a key, or to the keys from Key up to RangeEnd.
type Permission struct {
	Type     authpb.Permission_Type `json:"type"`
	Key      []byte                 `json:"key"`
	RangeEnd []byte                 `json:"range_end,omitempty"`
}

type hashTest struct{ hash, password string }

// testHash keeps its results, because a comparison takes 50 ms on purpose, and each plan repeats it.
var testHash = memo.Of(func(t hashTest) (bool, error) {
	return bcrypt.CompareHashAndPassword([]byte(t.hash), []byte(t.password)) == nil, nil
})

// Accepts reports whether a user exists and has this password.
func (u Users) Accepts(name, password string) bool {
	isAccepted, _ := testHash(hashTest{string(u[name].Hash), password})
	return isAccepted
}

// IsUnused reports whether the users, the roles and authentication have never been changed.
func (a Auth) IsUnused() bool { return !a.On && a.Revision <= 1 && len(a.Users) == 0 }

// Clone returns a copy whose maps exist and can be changed. The slices in them are shared.
func (a Auth) Clone() Auth {
	c := Auth{On: a.On, Revision: a.Revision, Users: Users{}, Roles: map[string][]Permission{}}
	maps.Copy(c.Users, a.Users)
	maps.Copy(c.Roles, a.Roles)
	return c
}

// AdmitsSame reports whether two states differ at most in their revisions.
func (a Auth) AdmitsSame(b Auth) bool {
	isSameUser := func(x, y User) bool {
		return bytes.Equal(x.Hash, y.Hash) && slices.Equal(x.Roles, y.Roles) && x.NoPassword == y.NoPassword
	}
	isSamePermission := func(x, y Permission) bool {
		return x.Type == y.Type && bytes.Equal(x.Key, y.Key) && bytes.Equal(x.RangeEnd, y.RangeEnd)
	}
	isSameRole := func(x, y []Permission) bool { return slices.EqualFunc(x, y, isSamePermission) }
	return a.On == b.On && maps.EqualFunc(a.Users, b.Users, isSameUser) && maps.EqualFunc(a.Roles, b.Roles, isSameRole)
}

// readEntry takes an entry of any bucket. It ignores a user or a role that cannot be parsed.
func (a *Auth) readEntry(bucket, key, value []byte) {
	switch string(bucket) {
	case authBucket:
		if string(key) == enabledKey {
			a.On = bytes.Equal(value, []byte{1})
		}
		if string(key) == authRevisionKey && len(value) == 8 {
			a.Revision = binary.BigEndian.Uint64(value)
		}
	case usersBucket:
		a.readUser(value)
	case rolesBucket:
		a.readRole(value)
	}
}

func (a *Auth) readUser(value []byte) {
	var user authpb.User
	if proto.Unmarshal(value, &user) != nil {
		return
	}
	if a.Users == nil {
		a.Users = Users{}
	}
	a.Users[string(user.Name)] = User{Hash: user.Password, Roles: user.Roles, NoPassword: user.GetOptions().GetNoPassword()}
}

func (a *Auth) readRole(value []byte) {
	var role authpb.Role
	if proto.Unmarshal(value, &role) != nil {
		return
	}
	if a.Roles == nil {
		a.Roles = map[string][]Permission{}
	}
	var permissions []Permission
	for _, p := range role.KeyPermission {
		permissions = append(permissions, Permission{Type: p.PermType, Key: p.Key, RangeEnd: p.RangeEnd})
	}
	a.Roles[string(role.Name)] = permissions
}

// An AuthCopy is the Auth of one database, with what shows its place in a history.
type AuthCopy struct {
	Auth
	Members []uint64 // sorted IDs; empty if unknown
	// KeyRevision is the revision of the keys; zero if they are damaged.
	KeyRevision int64
}

// ReadAuth reads who may connect from the database in the first size bytes of f. The keys may be damaged,
// because their bucket comes after those of the users. Other damage gives ErrSnapshot.
func ReadAuth(f io.ReaderAt, size int64) (AuthCopy, error) {
	var found AuthCopy
	var members storedMembers
	hasPassedUsers := false
	revision := int64(1) // that of an empty cluster
	err := boltfile.Walk(f, size, func(bucket, key, value []byte) error {
		switch {
		case len(bucket) == 0:
			hasPassedUsers = string(key) > usersBucket
		case string(bucket) == "members":
			members.readEntry(value)
		case string(bucket) == "key" && len(key) >= 8:
			revision = max(revision, int64(binary.BigEndian.Uint64(key)))
		case string(bucket) == "meta" && string(key) == "scheduledCompactRev" && len(value) >= 8:
			revision = max(revision, int64(binary.BigEndian.Uint64(value)))
		default:
			found.readEntry(bucket, key, value)
		}
		return nil
	})
	if !hasPassedUsers {
		return AuthCopy{}, fmt.Errorf("%w: %w", ErrSnapshot, cmp.Or(err, ErrNoKeyBucket))
	}
	if err == nil {
		found.KeyRevision = revision
	}
	var b Backend
	b.setMembers(members)
	found.Members = b.Members
	return found, nil
}

// FetchAuth is ReadAuth of a small database on a host. It writes no file.
func FetchAuth(ctx context.Context, fetch Fetch, file string) (AuthCopy, error) {
	content, err := fetchWhole(ctx, fetch, file)
	if err != nil {
		return AuthCopy{}, err
	}
	return ReadAuth(bytes.NewReader(content), int64(len(content)))
}

// ReplaceAuth gives a verified snapshot other users and roles, in place, and a new checksum.
func ReplaceAuth(snapshot string, a Auth) error {
	return updateSnapshot(snapshot, func(tx *bbolt.Tx) error {
		enabled := []byte{0}
		if a.On {
			enabled = []byte{1}
		}
		state := map[string][]byte{enabledKey: enabled, authRevisionKey: binary.BigEndian.AppendUint64(nil, a.Revision)}
		users, userErr := encodeUsers(a.Users)
		roles, roleErr := encodeRoles(a.Roles)
		return errors.Join(userErr, roleErr,
			replaceBucket(tx, authBucket, state),
			replaceBucket(tx, usersBucket, users),
			replaceBucket(tx, rolesBucket, roles),
		)
	})
}

func encodeUsers(users Users) (_ map[string][]byte, err error) {
	encoded := map[string][]byte{}
	for name, u := range users {
		encoded[name], err = proto.Marshal(&authpb.User{
			Name:     []byte(name),
			Password: u.Hash,
			Roles:    slices.Sorted(slices.Values(u.Roles)), // etcd finds a role by binary search
			Options:  &authpb.UserAddOptions{NoPassword: u.NoPassword},
		})
		if err != nil {
			return nil, err
		}
	}
	return encoded, nil
}

func encodeRoles(roles map[string][]Permission) (_ map[string][]byte, err error) {
	encoded := map[string][]byte{}
	for name, permissions := range roles {
		role := &authpb.Role{Name: []byte(name)}
		for _, p := range permissions {
			role.KeyPermission = append(role.KeyPermission, &authpb.Permission{PermType: p.Type, Key: p.Key, RangeEnd: p.RangeEnd})
		}
		slices.SortStableFunc(role.KeyPermission, func(x, y *authpb.Permission) int { return bytes.Compare(x.Key, y.Key) })
		if encoded[name], err = proto.Marshal(role); err != nil {
			return nil, err
		}
	}
	return encoded, nil
}

func replaceBucket(tx *bbolt.Tx, name string, entries map[string][]byte) error {
	if tx.Bucket([]byte(name)) != nil {
		if err := tx.DeleteBucket([]byte(name)); err != nil {
			return err
		}
	}
	bucket, err := tx.CreateBucket([]byte(name))
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		if err := bucket.Put([]byte(key), entries[key]); err != nil {
			return err
		}
	}
	return nil
}
