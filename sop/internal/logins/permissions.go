package logins

import (
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// MayAccess reports whether a user may read the single key prefix or, with write, read and write all
// keys with that prefix.
func MayAccess(a *view.AuthState, user, prefix string, write bool) bool {
	var reads, writes bool
	for _, role := range a.Users[user] {
		if role == view.RootName {
			return true
		}
		for _, p := range a.Roles[role] {
			if !PermissionCovers(p, prefix, write) {
				continue
			}
			reads = reads || p.PermType != authpb.WRITE
			writes = writes || p.PermType != authpb.READ
		}
	}
	return reads && (writes || !write)
}

// PermissionCovers reports whether a permission applies to a key or, with all, to every key with that
// prefix. A permission that was granted without --prefix applies only to the exact key.
func PermissionCovers(p *authpb.Permission, key string, all bool) bool {
	from, to := string(p.Key), string(p.RangeEnd)
	if to == "" {
		return from == key && !all
	}
	endsInsidePrefix := all && strings.HasPrefix(to, key)
	endsAfterKeys := to == "\x00" || (to > key && !endsInsidePrefix)
	return from <= key && endsAfterKeys
}

// SharesRole reports whether another user has the role that is named after a user. A permission for that
// role would be given to both.
func SharesRole(a *view.AuthState, user string) bool {
	if a == nil {
		return false
	}
	for other, roles := range a.Users {
		if other != user && slices.Contains(roles, user) {
			return true
		}
	}
	return false
}

// PermissionOf returns the permission that a client needs.
func PermissionOf(c plan.ClientCredentials) *authpb.Permission {
	if !c.Writes {
		return &authpb.Permission{PermType: authpb.READ, Key: []byte(c.Prefix)}
	}
	return &authpb.Permission{
		PermType: authpb.READWRITE,
		Key:      []byte(c.Prefix),
		RangeEnd: []byte(clientv3.GetPrefixRangeEnd(c.Prefix)),
	}
}

// stateOf returns stored users and roles as a member would report them.
func stateOf(stored datadir.Auth) *view.AuthState {
	state := &view.AuthState{On: stored.On, Users: map[string][]string{}, Roles: map[string][]*authpb.Permission{}}
	for name, user := range stored.Users {
		state.Users[name] = user.Roles
	}
	for name, permissions := range stored.Roles {
		for _, p := range permissions {
			state.Roles[name] = append(state.Roles[name], &authpb.Permission{PermType: p.Type, Key: p.Key, RangeEnd: p.RangeEnd})
		}
	}
	return state
}
