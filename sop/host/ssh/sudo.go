package ssh

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
)

// SudoCommand is the program that sudo runs. A sudoers rule needs to allow only this program.
const SudoCommand = "/bin/sh"

// sudoPrompt is what sudo prints on standard error when it wants the password.
const sudoPrompt = "@etcdrill-password:"

// command returns the command that the host's login shell runs.
func (s Spec) command(readOnly bool) string {
	if !s.Become || readOnly {
		return "exec /bin/sh -c " + Quote(loop)
	}
	// The loop is passed as $1 because of the nested quoting. It must not be $0, with which
	// the shell begins its error messages. LC_ALL=C keeps sudo's messages in English for parsing.
	sudo, same := "sudo -n", `test "$(id -u)" = 0`
	if s.Password != "" {
		sudo = "sudo -S -p " + sudoPrompt
	}
	if s.As != "" {
		sudo += " -u " + Quote(s.As)
		same = `test "$(id -un)" = ` + Quote(s.As)
	}
	become := "exec " + sudo + ` /bin/sh -c "$1"`
	if s.Method != "" {
		become = "echo " + Quote("become_method "+s.Method+" is not supported") + " >&2; exit 1"
	}
	return "exec /bin/sh -c " + Quote("export LC_ALL=C; "+same+` && exec /bin/sh -c "$1"; `+become) + " sh " + Quote(loop)
}

// A sudoAnswer watches the standard error of a session, and sends the password
// when sudo prompts for it. Without a prompt nothing is sent: where sudo needs no
// password, the shell would read it instead.
type sudoAnswer struct {
	in       io.WriteCloser // of the session
	password string

	mu      sync.Mutex
	unread  string // the end of the output, which may hold a partial prompt
	prompts int
	done    bool // the shell is ready
}

func (a *sudoAnswer) Write(b []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.unread += string(b); !a.done; {
		_, rest, prompted := strings.Cut(a.unread, sudoPrompt)
		if !prompted {
			break
		}
		a.unread = rest
		if a.prompts++; a.prompts == 1 {
			_, _ = fmt.Fprintln(a.in, a.password) // a session that has ended reports its own error
		} else {
			_ = a.in.Close() // the password is wrong, and sudo gives up at the end of its input
		}
	}
	a.unread = a.unread[max(0, len(a.unread)-len(sudoPrompt)):]
	return len(b), nil
}

// finish stops answering, and returns how often sudo has prompted.
func (a *sudoAnswer) finish() (prompts int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.done = true
	return a.prompts
}

// rejectsPassword matches what sudo, sudo-rs and PAM print after a wrong password.
var rejectsPassword = regexp.MustCompile(`(?i)incorrect (password|authentication)|authentication fail|sorry, try again`)

func wrongPassword(s Spec) *Unreachable {
	return &Unreachable{Host: s.Name, Said: "sudo did not accept the password", password: true,
		Hint: "correct ansible_become_password; where that is not set, the password is the one typed for -askBecomePass"}
}
