package view

import (
	"go.etcd.io/etcd/api/v3/authpb"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
)

// RootName is etcd's name for the user and the role that have all permissions.
const RootName = "root"

// An AuthState holds etcd's users and roles.
type AuthState struct {
	On    bool
	Users map[string][]string             // roles by user
	Roles map[string][]*authpb.Permission // permissions by role
	// Logins has the result of each client login that was tested; empty means success.
	Logins map[string]string
	// WantedPasswords says whether etcd accepts the wanted password, for each user for which that was tested.
	WantedPasswords map[string]bool
}

// ReportedAuth returns the users and roles that an available voter reported. It returns nil if they
// were not requested or no voter reported them.
func ReportedAuth(v View) *AuthState {
	for _, l := range v.Looks {
		if l.Auth != nil {
			return l.Auth
		}
	}
	return nil
}

// AuthStatus says whether a cluster has authentication enabled.
type AuthStatus struct {
	Enabled, Known bool
}

// AuthEnabled reports whether authentication is enabled. Without a quorum that may not be
// known.
func (v View) AuthEnabled() (on, known bool) {
	if a := ReportedAuth(v); a != nil {
		return a.On, true
	}
	return v.ObservedAuth.Enabled, v.ObservedAuth.Known
}

// A StoredAuth is who may connect, according to one database.
type StoredAuth struct {
	datadir.AuthCopy
	Kind       copies.Kind // Directory, SetAside or Snapshot
	Host, Path string
	Cluster    uint64 // zero if it is unknown
	Problem    string // why it could not be read
	// MayBeIntact is set if that problem says nothing about the database, as after a timeout.
	MayBeIntact bool
}

func (s StoredAuth) String() string {
	return copies.Copy{Kind: s.Kind, Host: s.Host, Path: s.Path}.String()
}

// The data of a cluster that is taken down may be deleted. So the admin host records that it had
// authentication, until a cluster with authentication has replaced it.

// LostAuth is what is known of a cluster that had authentication enabled.
type LostAuth struct {
	Users []string // sorted; empty if they could not be listed
	Path  string   // of the record; empty if nothing is recorded yet
}

// HasWantedPassword reports whether etcd was seen to accept the wanted password for a user.
func (v View) HasWantedPassword(user string) bool {
	a := ReportedAuth(v)
	return a != nil && a.WantedPasswords[user]
}

// WantedRootPassword is the password that root should have, or "" if it is not known.
func (v View) WantedRootPassword() string {
	if former := v.FormerPasswords[RootName]; former != "" {
		return former
	}
	if v.Admin.HasFormerPassword {
		return v.Wanted.RootPassword
	}
	return v.RootPassword()
}

// RootPassword is root's password, or "" if it is not known.
func (v View) RootPassword() string {
	if v.Admin.User == RootName && v.Admin.Password != "" {
		return v.Admin.Password
	}
	return v.Wanted.RootPassword
}

// LacksRootRole reports whether etcd accepts the password of etcdrill's user, and denies it the administration.
func (v View) LacksRootRole() bool {
	l := v.FirstAuthRejection()
	isOtherUser := v.Admin.User != "" && v.Admin.User != RootName
	return l != nil && isOtherUser && textfmt.ContainsAny(l.Denied, connFailureTexts[failedDenied]...)
}
