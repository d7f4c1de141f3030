package runbook

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A constantString can only be written as a constant outside of this package, so it has no user's input.
type constantString string

// Shell runs a script as root with sh -c. The script must be a constant, so that no argument can become
// shell code. Pass values after it, and use them as "$1", "$2" and so on:
//
//	r.Shell("drain", host, `touch "/etc/haproxy/drain/$1" && systemctl reload haproxy`, cluster)
func (r *Runbook) Shell(id, host string, script constantString, values ...string) *Step {
	args := []string{"sh", "-c", string(script)}
	if len(values) > 0 {
		args = append(append(args, "sh"), values...)
	}
	return r.Command(id, host, args...)
}

// Command runs a program with its arguments as root, without a shell. The step fails unless it exits with 0.
// Its output goes to /var/log/etcdrill-command.log on the host. Plans show the arguments, so pass no secrets.
// Do not stop etcd or reboot with a command: WhileStopped and Reboot have the safeguards for that.
func (r *Runbook) Command(id, host string, args ...string) *Step {
	host = r.inTwin(host)
	if len(args) == 0 || args[0] == "" {
		r.report("the command of step %s is empty", id)
	}
	return r.addNamed(id, &Step{
		kind:    commandStep,
		title:   id,
		host:    host,
		details: shell.Join(args...),
		action:  func(*execution) plan.Act { return commandOn(host, false, args...) },
	})
}

func commandOn(name string, takesDown bool, args ...string) plan.Act {
	return plan.On{Host: name, Act: host.Command{Args: args, TakesDown: takesDown}}
}

// WriteFile replaces a file on a host atomically. Its directory must exist. The owner is "user:group".
// Plans leave out the content unless the mode lets everybody read it.
func (r *Runbook) WriteFile(host, file, content, owner string, mode fs.FileMode) *Step {
	host = r.inTwin(host)
	user, group, _ := strings.Cut(owner, ":")
	if user == "" || group == "" {
		r.report("the owner %q is invalid: write user:group, such as root:root", owner)
	}
	if !path.IsAbs(file) || path.Clean(file) != file {
		r.report("the path %q is invalid: write an absolute one, without . or .. in it", file)
	}
	return r.add(&Step{
		kind:    fileStep,
		id:      "write-file",
		title:   "write " + file,
		host:    host,
		details: fmt.Sprintln(file, owner, uint32(mode), content),
		action:  func(*execution) plan.Act { return writeOn(host, file, content, user, group, mode) },
	})
}

func writeOn(name, file, content, user, group string, mode fs.FileMode) plan.Act {
	const readableByAll = 0o004
	return plan.On{Host: name, Act: host.WriteFile{
		Path:    file,
		Content: []byte(content),
		Owner:   user,
		Group:   group,
		Mode:    mode,
		Secret:  mode&readableByAll == 0,
	}}
}

// Reboot reboots a host, and waits until it is back. If the host has a member, that is stopped first
// and serves again afterwards, as in WhileStopped. It is refused if the host has a member of another cluster,
// and while a PostgreSQL instance there is being rewound or copied.
// To spare a primary, call [Runbook.SwitchOver] first, or require [NoPrimaryOn].
func (r *Runbook) Reboot(host string) *Step {
	host = r.inTwin(host)
	s := &Step{
		kind:   rebootStep,
		id:     "reboot",
		title:  "reboot",
		host:   host,
		action: func(*execution) plan.Act { return commandOn(host, true, "systemctl", "reboot") },
	}
	s.holds = func(_ *execution, v view.View) error { return hasRebooted(s, v) }
	switch {
	case r.isFinal:
		r.report("Finally cannot reboot a host")
		return r.add(s)
	case r.stopped == nil:
		r.beginBlock(host)
		r.stopped.isOptional = true
		defer r.endBlock()
	case r.stopped.host != host:
		r.report("%s cannot be rebooted while the member on %s is stopped: reboot it after the block", host, r.stopped.host)
	}
	return r.add(s)
}

func hasRebooted(s *Step, v view.View) error {
	facts, err := view.HostFacts(v, s.host)
	switch {
	case !s.isBegun():
		return errors.New("the host has not been rebooted yet")
	case err != nil:
		return fmt.Errorf("the host is not back from its reboot: %w", err)
	case facts.BootID == "" || facts.BootID == s.progress.BootID:
		return errors.New("the host is not back from its reboot")
	}
	return nil
}

// WhileStopped stops the member on a host, runs the steps that the function lists, starts the member, and waits
// until it has caught up. It transfers the leadership first, and refuses if the cluster would lose its quorum.
// The member is also started if it was stopped before.
//
// If one of the steps fails, the member is started again. After a kill or Ctrl-C it stays stopped, because a
// command may still run, until the same command continues. If a failure has started the member, or the next run
// finds it running, the block begins again at its first step, so that none works with an outdated copy of its files.
func (r *Runbook) WhileStopped(host string, steps func()) {
	if r.stopped != nil || r.isFinal {
		r.report("WhileStopped cannot be inside WhileStopped or Finally")
		return
	}
	r.beginBlock(r.inTwin(host))
	steps()
	r.endBlock()
}
