package perform

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// runCopyFile keeps the mode. Owners other than root become the user that runs etcd, since
// they may not exist on the other host. A file that is replaced keeps its own access, and is backed up.
func runCopyFile(ctx context.Context, s *observe.Observer, rule *CertRule, a plan.CopyFile, v view.View) error {
	dir := path.Dir(a.Path)
	read := func(name string) (host.Host, host.Facts, error) {
		h, err := s.HostConn(v.Spec(name))
		if err != nil {
			return nil, host.Facts{}, err
		}
		facts, err := h.Look(ctx, host.Question{Files: []string{a.Path}, Globs: []string{dir}})
		if problem := facts.Files[a.Path].Problem; err == nil && problem != "" {
			err = fmt.Errorf("%s on %s cannot be read: %s", a.Path, name, problem)
		}
		return h, facts, err
	}
	_, source, err := read(a.From)
	if err != nil {
		return err
	}
	f := source.Files[a.Path]
	if !f.Exists {
		return fmt.Errorf("%s is no longer on %s", a.Path, a.From)
	}
	to, target, err := read(a.To)
	if err != nil {
		return err
	}
	local := func(owner string) string {
		if owner == "root" {
			return owner
		}
		return v.LayoutOn(a.To).User
	}
	var acts []host.Act
	if old := target.Files[a.Path]; old.Exists {
		acts = append(acts, step.BackupAction(a.Path, old))
	} else if len(target.Globs[dir]) == 0 { // the file may have relied on its directory for protection
		acts = append(acts, host.MakeDir{Path: dir, Owner: "root", Group: v.LayoutOn(a.To).User, Mode: 0o750})
	}
	write := step.WriteSecretLike(f, a.Path, f.Content)
	write.Owner, write.Group = local(f.Owner), local(f.Group)
	if write.KeepAccess, err = newMemberCanRead(ctx, s, v, a.To, a.Path); err != nil {
		return err
	}
	if _, err := rule.Admit(ctx, v, a.To, write); err != nil {
		return err
	}
	_, err = host.DoAll(ctx, to, append(acts, write))
	return err
}

// RunCopyProgram installs the program only if it arrives with the checksum that its source computed.
func RunCopyProgram(ctx context.Context, a plan.CopyProgram, s *observe.Observer, v view.View) error {
	local, err := os.CreateTemp("", "etcdrill-program-")
	if err != nil {
		return fmt.Errorf("make a temporary copy of %s (set TMPDIR to use another directory): %w", a.FromPath, err)
	}
	defer os.Remove(local.Name())
	sum, err := fetchProgram(ctx, a, s, v, local)
	if err = errors.Join(err, local.Close()); err != nil {
		return fmt.Errorf("read %s on %s: %w", a.FromPath, a.FromHost, err)
	}
	to, err := s.HostConn(v.Spec(a.ToHost))
	if err != nil {
		return err
	}
	dir := path.Dir(a.ToPath)
	target, err := to.Look(ctx, host.Question{Globs: []string{dir}})
	if err == nil && len(target.Globs[dir]) == 0 {
		err = to.Do(ctx, host.MakeDir{Path: dir, Owner: "root", Group: "root", Mode: 0o755})
	}
	if err == nil && a.Backup != nil {
		err = to.Do(ctx, a.Backup)
	}
	if err != nil {
		return err
	}
	return to.Do(ctx, host.PutProgram{From: local.Name(), Path: a.ToPath, SHA256: sum})
}

func fetchProgram(ctx context.Context, a plan.CopyProgram, s *observe.Observer, v view.View, local *os.File) (sum string, err error) {
	from, err := s.HostConn(v.Spec(a.FromHost))
	if err != nil {
		return "", err
	}
	if err := from.Fetch(ctx, a.FromPath, local); err != nil {
		return "", err
	}
	facts, err := from.Look(ctx, host.Question{Sums: []string{a.FromPath}})
	return facts.Sums[a.FromPath], err
}
