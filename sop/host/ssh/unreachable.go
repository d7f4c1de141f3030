package ssh

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/text/secret"
)

// An Unreachable describes why a host could not be contacted. It wraps host.ErrUnreachable.
type Unreachable struct {
	Host string
	Said string // message from ssh or sudo
	Hint string // suggested fix; may be empty

	password bool // the host answered, and sudo lacks a valid password
	isSilent bool // no sshd answered the login
	// hasUnknownKey is set if the host's key is not in known_hosts.
	hasUnknownKey bool
	// commands are those at the end of the Hint, each on a line of its own, and prose is the rest of it.
	prose, commands string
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

// Text is Error for a terminal: each command of the hint has a line of its own.
func (u *Unreachable) Text() string {
	if u.commands == "" {
		return u.Error()
	}
	short := *u
	short.Hint = u.prose
	return short.Error() + u.commands + "\n"
}

// advise sets a hint that ends with some commands.
func (u *Unreachable) advise(prose string, commands ...string) *Unreachable {
	u.Hint = prose + ": " + strings.Join(commands, "; ")
	u.prose, u.commands = prose, ""
	for _, command := range commands {
		u.commands += "\n" + textfmt.CommandIndent + command
	}
	return u
}

// Is reports whether target is host.ErrSudoPassword and the cause is a missing or wrong sudo
// password, or whether it is os.ErrDeadlineExceeded and the login got no answer at all.
func (u *Unreachable) Is(target error) bool {
	return (u.password && target == host.ErrSudoPassword) || (u.isSilent && target == os.ErrDeadlineExceeded)
}

// Unwrap returns host.ErrUnreachable.
func (u *Unreachable) Unwrap() error { return host.ErrUnreachable }

const changedKey = "REMOTE HOST IDENTIFICATION HAS CHANGED"

// offendingFile finds the file that has the host's old key.
var offendingFile = regexp.MustCompile(`Offending \S+ key in (.+):\d+`)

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
	u := &Unreachable{Host: s.Name, Said: gist(said)}
	if strings.Contains(said, changedKey) {
		u.Said = changedKey + "\nHost key verification failed." // the login by hand shows the new fingerprint
		return u.advise("the host's key differs from the one in known_hosts: find out why first; "+
			"if the host was reinstalled, delete the old key and connect once by hand", s.forgetKey(said), by)
	}
	if textfmt.ContainsAny(strings.ToLower(said), "host key verification failed", "host key is known") {
		u.hasUnknownKey = true
		return u.advise("the host's key is not in known_hosts: compare its fingerprint and connect once by hand", by)
	}
	for _, h := range []struct {
		words, hint string
		showsLogin  bool
	}{
		{"Bad owner or permissions", "correct the owner and mode of the file that ssh names", false},
		{"UNPROTECTED PRIVATE KEY", "correct the mode of the key: chmod 600", false},
		{"Too many authentication failures", "the agent offers too many keys: name one with ansible_ssh_private_key_file, or IdentitiesOnly in ~/.ssh/config", false},
		{"Permission denied (", "the host rejects this user: check ansible_user, the key and the agent; passwords are never used. Try it by hand", true},
		{"account is currently not available", "that user has no login shell there: check ansible_user, and try it by hand", true},
		{"Could not resolve hostname", "the name cannot be resolved: set ansible_host, or Host in ~/.ssh/config", false},
		{"No route to host", "check that the host is up and that there is a route to it", false},
		{"Network is unreachable", "there is no route to the host: you may need a jump host in ~/.ssh/config", false},
		{"Connection refused", "nothing listens on the SSH port: check ansible_port, and sshd on the host", false},
		{"timed out during banner exchange", "the host does not answer: check sshd and any jump host; " + varname.ForSlowHosts, false},
		{"timed out", "the host does not answer: check that it is up and that the firewall allows SSH", false},
		{"had not connected after", "the host does not answer, or a jump host is slow; try it by hand", true},
		{"become_method", "set ansible_become_method: sudo for this host, or log in as root", false},
		{"you must have a tty", "sudo requires a terminal: remove requiretty from sudoers for " + user, false},
		{"is not in the sudoers file", "allow " + user + " what `sudoers` prints", false},
		{"is not allowed to", "allow " + user + " what `sudoers` prints", false},
		{"may not run sudo", "allow " + user + " what `sudoers` prints", false},
		{"afraid I can't do that", "allow " + user + " what `sudoers` prints", false},
		{"sudo: not found", "install sudo there, or connect as root with ansible_user: root", false},
		{"sudo: no such file", "install sudo there, or connect as root with ansible_user: root", false},
		{"open refused by peer", "the host's sshd allows too few sessions: MaxSessions should be 3 or more", false},
		{"administratively prohibited", "the host's sshd forbids it: see AllowTcpForwarding", false},
	} {
		if !strings.Contains(strings.ToLower(said), strings.ToLower(h.words)) {
			continue
		}
		if h.showsLogin {
			return u.advise(h.hint, by)
		}
		u.Hint = h.hint
		return u
	}
	return u.advise("try it by hand", by)
}

// forgetKey returns the command that deletes the host's old key from the file that ssh has named.
func (s Spec) forgetKey(said string) string {
	command := "ssh-keygen -R " + Quote(s.known())
	if file := offendingFile.FindStringSubmatch(said); file != nil {
		command += " -f " + Quote(file[1])
	}
	return command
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
