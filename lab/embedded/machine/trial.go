//go:build linux

package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// try runs a trial, and returns its exit status and output.
func (m *Machine) try(ctx context.Context, t host.Trial) (host.Tried, error) {
	if denial := m.trialDenial(t); denial != "" {
		return host.Tried{Status: host.TrialDenied, Said: denial}, nil
	}
	if t.Program == "" {
		return host.Tried{}, nil
	}
	p, err := m.program(t.Program)
	if err != nil {
		const notExecutable = 126 // as a shell reports it
		return host.Tried{Status: notExecutable, Said: m.inside(err).Error()}, nil
	}
	dir, err := os.MkdirTemp(m.root.path("/run"), "trial-")
	if err != nil {
		return host.Tried{}, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	run := task{Role: p.role, Root: string(m.root), Dir: m.guest(dir), Args: []string{t.Program}, Env: append(baseEnv(), t.Env...)}
	user, known := m.root.account(passwdFile, t.User)
	if known && len(t.Groups) == 0 { // a lab's units have no further groups
		run.User, run.Group = t.User, t.Group
	}
	if len(t.Config) > 0 {
		if err := os.WriteFile(filepath.Join(dir, "etcd.yml"), t.Config, 0o600); err != nil {
			return host.Tried{}, err
		}
		run.Args = append(run.Args, "--config-file="+path.Join(run.Dir, "etcd.yml"))
	}
	run.Args = append(run.Args, t.Args...)
	cmd, timeout := m.taskCommand(run), cmp.Or(time.Duration(t.Seconds)*time.Second, askPatience)
	if t.Serve {
		timeout = host.TrialServeTimeout
	}
	if t.DataDir != "" {
		if err := m.copyForTrial(t, filepath.Join(dir, "data/member")); err != nil {
			return host.Tried{Status: host.TrialImpossible, Said: m.inside(err).Error()}, nil
		}
		cmd.SysProcAttr.Unshareflags |= syscall.CLONE_NEWNET
	}
	if run.User != "" && m.owners.enforced {
		own := func(at string, _ fs.DirEntry, err error) error {
			return cmp.Or(err, os.Lchown(at, user.id, user.group))
		}
		if err := filepath.WalkDir(dir, own); err != nil {
			return host.Tried{}, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return m.runTrial(ctx, cmd, t.Serve)
}

// stackTrace matches the stack traces in etcd's output, which would hide the cause of its exit.
var stackTrace = regexp.MustCompile(`,"stacktrace":"(\\.|[^"\\])*"|(?ms:^goroutine .*)`)

func (m *Machine) runTrial(ctx context.Context, cmd *exec.Cmd, serve bool) (host.Tried, error) {
	const most, late = 4 << 10, 124
	r, w, err := os.Pipe()
	if err != nil {
		return host.Tried{}, err
	}
	defer r.Close()
	cmd.Stdout, cmd.Stderr = w, w
	err = m.config.Spawn(cmd)
	_ = w.Close()
	if err != nil { // without namespaces, a copy of the data cannot be kept off the network
		return host.Tried{Status: host.TrialImpossible, Said: err.Error()}, nil
	}
	kill := func() { _ = cmd.Process.Kill() }
	defer context.AfterFunc(ctx, kill)()
	said, served := readUntilServing(r, host.TrialServes, kill)
	err = cmd.Wait()
	said = stackTrace.ReplaceAllString(said, "")
	tried := host.Tried{Said: said[max(0, len(said)-most):]}
	switch ended, exited := errors.AsType[*exec.ExitError](err); {
	case served:
		return host.Tried{}, nil
	case ctx.Err() != nil:
		tried.Status = late
	case exited:
		tried.Status = ended.ExitCode()
	case err != nil:
		return tried, err
	case serve:
		tried.Status = 1
	}
	return tried, nil
}

// copyForTrial copies a member's raft snapshots, its database and its WAL, in that order.
func (m *Machine) copyForTrial(t host.Trial, member string) error {
	snap, wal := path.Join(t.DataDir, "member/snap"), cmp.Or(t.WALDir, path.Join(t.DataDir, "member/wal"))
	for _, part := range [][2]string{{snap + "/*.snap", "snap"}, {snap + "/db", "snap"}, {wal + "/*.wal", "wal"}} {
		for _, name := range m.root.glob(part[0]) {
			real, err := m.root.resolve(name, true)
			if err == nil {
				err = copyTree(filepath.Join(member, part[1], path.Base(name)), m.root.path(real))
			}
			if err != nil {
				return err
			}
		}
	}
	_, err := os.Stat(filepath.Join(member, "wal"))
	return err
}

// trialDenial says which file the user of a trial may not use, or returns "". It goes by owners and
// modes, because not every lab can change the user.
func (m *Machine) trialDenial(t host.Trial) string {
	if t.User == "" || t.User == "root" {
		return ""
	}
	groups := append([]string{t.User, t.Group}, t.Groups...)
	for _, g := range m.root.accounts(groupFile) {
		if slices.Contains(g.members, t.User) {
			groups = append(groups, g.name)
		}
	}
	check := func(verb string, needs fs.FileMode, name string) string {
		real, err := m.root.resolve(name, true)
		if err != nil {
			return ""
		}
		at := ""
		for part := range strings.SplitSeq(real[1:], "/") {
			at += "/" + part
			info, err := os.Lstat(m.root.path(at))
			if err != nil {
				return ""
			}
			who, may, need := m.owners.of(at), info.Mode().Perm(), fs.FileMode(1)
			if who.User == t.User {
				may >>= 6
			} else if slices.Contains(groups, who.Group) {
				may >>= 3
			}
			if at == real {
				need = needs
			}
			if may&need == 0 {
				return fmt.Sprintf("%s has the owner %s:%s and mode %04o, so the user %s cannot %s %s",
					at, who.User, who.Group, info.Mode().Perm(), t.User, verb, name)
			}
		}
		return ""
	}
	var denial string
	for _, name := range t.Reads {
		denial = cmp.Or(denial, check("read", 4, name))
	}
	for _, name := range t.Writes {
		for _, name := range append([]string{name}, m.root.glob(name+"/*.wal")...) {
			denial = cmp.Or(denial, check("write", 2, name))
		}
	}
	return denial
}
