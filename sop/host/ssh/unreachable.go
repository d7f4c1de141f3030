package ssh

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/secret"
)

// An Unreachable describes why a host could not be contacted. It wraps host.ErrUnreachable.
type Unreachable struct {
	Host string
	Said string // message from ssh or sudo
	Hint string // suggested fix; may be empty

	password bool // the host answered, and sudo lacks a valid password
}

// Error returns the message and the hint.
func (u *Unreachable) Error() string {
	said := strings.ReplaceAll(u.Said, "\n", "; ")
	if u.Hint != "" {
		said += " (" + u.Hint + ")"
	}
	kind := host.ErrUnreachable
	if u.password {
		kind = host.ErrSudoPassword
	}
	return fmt.Sprintf("%v: %s: %s", kind, u.Host, said)
}

// Is reports whether target is host.ErrSudoPassword and the cause is a missing or wrong sudo
// password.
func (u *Unreachable) Is(target error) bool { return u.password && target == host.ErrSudoPassword }

// Unwrap returns host.ErrUnreachable.
func (u *Unreachable) Unwrap() error { return host.ErrUnreachable }

const unknownKey = "the host's key is not in known_hosts: compare its fingerprint and connect once by hand: "

// unreachable builds an Unreachable from a message of ssh or sudo, with a hint that matches
// the message.
func unreachable(s Spec, said string) *Unreachable {
	by, said := s.typed(), secret.Hide(said, s.secrets)
	user := s.User
	if user == "" {
		user = "that user"
	}
	if strings.Contains(said, "a password is required") || strings.Contains(said, "interactive authentication is required") {
		return &Unreachable{Host: s.Name, Said: gist(said), password: true,
			Hint: "add -askBecomePass, set ansible_become_password, or allow " + user + " what `sudoers` prints, which has NOPASSWD"}
	}
	for _, h := range []struct{ words, hint string }{
		{"REMOTE HOST IDENTIFICATION HAS CHANGED", "the host's key differs from the one in known_hosts: find out why first; if the host was reinstalled, run `ssh-keygen -R " + Quote(s.known()) + "` and `" + by + "` once by hand"},
		{"Host key verification failed", unknownKey + by},
		{"host key is known", unknownKey + by},
		{"Bad owner or permissions", "correct the owner and mode of the file that ssh names"},
		{"UNPROTECTED PRIVATE KEY", "correct the mode of the key: chmod 600"},
		{"Too many authentication failures", "the agent offers too many keys: name one with ansible_ssh_private_key_file, or IdentitiesOnly in ~/.ssh/config"},
		{"Permission denied (", "the host rejects this user: check ansible_user, the key and the agent; passwords are never used. By hand: " + by},
		{"account is currently not available", "that user has no login shell there: check ansible_user; by hand: " + by},
		{"Could not resolve hostname", "the name cannot be resolved: set ansible_host, or Host in ~/.ssh/config"},
		{"No route to host", "check that the host is up and that there is a route to it"},
		{"Network is unreachable", "there is no route to the host: you may need a jump host in ~/.ssh/config"},
		{"Connection refused", "nothing listens on the SSH port: check ansible_port, and sshd on the host"},
		{"timed out", "the host does not answer: check that it is up and that the firewall allows SSH"},
		{"had not connected after", "the host does not answer, or a jump host is slow: " + by},
		{"become_method", "set ansible_become_method: sudo for this host, or log in as root"},
		{"you must have a tty", "sudo requires a terminal: remove requiretty from sudoers for " + user},
		{"is not in the sudoers file", "allow " + user + " what `sudoers` prints"},
		{"is not allowed to", "allow " + user + " what `sudoers` prints"},
		{"may not run sudo", "allow " + user + " what `sudoers` prints"},
		{"afraid I can't do that", "allow " + user + " what `sudoers` prints"},
		{"sudo: not found", "install sudo there, or connect as root with ansible_user: root"},
		{"sudo: no such file", "install sudo there, or connect as root with ansible_user: root"},
		{"open refused by peer", "the host's sshd allows too few sessions: MaxSessions should be 3 or more"},
		{"administratively prohibited", "the host's sshd forbids it: see AllowTcpForwarding"},
	} {
		if strings.Contains(strings.ToLower(said), strings.ToLower(h.words)) {
			return &Unreachable{Host: s.Name, Said: gist(said), Hint: h.hint}
		}
	}
	return &Unreachable{Host: s.Name, Said: gist(said), Hint: "by hand: " + by}
}

// known returns the host's name as it appears in known_hosts.
func (s Spec) known() string {
	if s.Port == 0 || s.Port == 22 {
		return s.Addr
	}
	return fmt.Sprintf("[%s]:%d", s.Addr, s.Port)
}

// gist removes the frame of @ signs that ssh prints around its warnings.
func gist(said string) string {
	var lines []string
	for _, l := range strings.Split(said, "\n") {
		l = strings.TrimSpace(l)
		if l == "" || strings.Trim(l, "@") == "" {
			continue
		}
		lines = append(lines, strings.TrimSpace(strings.Trim(l, "@")))
	}
	return strings.Join(lines, "\n")
}
