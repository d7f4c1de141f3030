package describe

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A ClientLogin is what etcdctl on the admin host needs in order to log in.
type ClientLogin struct {
	Needed bool // authentication is enabled
	// PasswordFile holds root's password. It is empty if there is no such file.
	PasswordFile string
	// Note says what is missing, or that a file was written.
	Note string
}

// LoginFor finds a file with root's password, so that a shell can read the password
// without it being printed: this machine's etcd.pass if own is set, or a private file in
// the state directory. With save, it writes the latter if neither has the password.
func LoginFor(s *observe.Observer, v view.View, own, save bool) ClientLogin {
	on, _ := v.AuthEnabled()
	if !on {
		return ClientLogin{}
	}
	login := ClientLogin{Needed: true}
	if s.Login().Password != "" {
		for _, l := range v.Looks {
			if l.Denied != "" {
				login.Note = fmt.Sprintf("etcd rejects user %s (%s): %s", s.Login().User, l.Denied, guard.CredentialsHint(v))
				return login
			}
		}
		if s.Login().User != view.RootName {
			return login
		}
	}
	private, _ := filepath.Abs(s.StateDir().File("root-password"))
	files := []string{private}
	if own {
		files = []string{config.PassPath, private}
	}
	if s.Login().Password == "" {
		login.Note = "authentication is enabled, and etcdctl needs a password: " + guard.CredentialsHint(v)
		return login
	}
	for _, path := range files {
		if content, err := os.ReadFile(path); err == nil && observe.ParsePassword(content) == s.Login().Password {
			login.PasswordFile = path
			return login
		}
	}
	if !save {
		return login
	}
	if err := s.StateDir().WriteFile(private, []byte(s.Login().Password)); err != nil {
		login.Note = fmt.Sprintf("authentication is enabled, and the password could not be saved for etcdctl (%v): set ETCDCTL_USER=root and ETCDCTL_PASSWORD", err)
		return login
	}
	login.PasswordFile, login.Note = private, "saved root's password in "+private+" (mode 0600), where the shell reads it"
	return login
}
