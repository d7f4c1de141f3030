package sop

import (
	"os"
	"path/filepath"
	"strings"
)

// A new cluster starts without authentication and without users. So that this does not
// go unnoticed, the admin host records the users of a cluster that is taken down, until
// authentication is enabled again.

// lostAuth is what is known of a cluster that had authentication enabled.
type lostAuth struct {
	users []string // sorted; empty if they could not be listed
	path  string   // of the record; empty if nothing is recorded yet
}

func (s *Site) lostUsersPath() string { return filepath.Join(s.State, "lost-users."+s.Group) }

// readLostAuth returns the record, or nil if there is none.
func (s *Site) readLostAuth() *lostAuth {
	content, err := os.ReadFile(s.lostUsersPath())
	if err != nil {
		return nil
	}
	return &lostAuth{users: strings.FieldsFunc(string(content), func(r rune) bool { return r == '\n' }), path: s.lostUsersPath()}
}

// forgetLostAuth removes the record. One that stays is ignored while authentication is on.
func (s *Site) forgetLostAuth() { _ = os.Remove(s.lostUsersPath()) }

// recordUsers writes the record.
type recordUsers struct{ Users []string }

func (a recordUsers) String() string { return "record the users of the old cluster" }

// ByHand implements Act.
func (a recordUsers) ByHand(View) []string { return []string{"etcdctl user list"} }

func (s *Site) recordUsers(a recordUsers) error {
	return s.noteIn(s.lostUsersPath(), []byte(strings.Join(a.Users, "\n")))
}
