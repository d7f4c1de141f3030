package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// IsServingVoter reports whether a host has a voter that serves.
func IsServingVoter(v view.View, name string) bool {
	if _, listed := view.MemberOnHost(v, name); !listed {
		return false
	}
	s := view.MemberStateOn(v, name)
	isVoter := s.Alive && !s.Member.Learner
	return isVoter && s.Report.Leader != 0 && s.Unit.PID != 0
}

// DigestOf identifies the content of a file. It is empty if there is no such file.
func DigestOf(f host.File) string {
	if !f.Exists {
		return ""
	}
	return plan.Digest(string(f.Content))
}

// FilesOfMember returns the files that etcd on a host is started with. A file's value is true if
// etcd reads it at each handshake.
func FilesOfMember(v view.View, name string) map[string]bool {
	in := view.InstallationOn(v, name)
	unit := v.HostOrZero(name).Facts.Units[in.Unit]
	files := map[string]bool{}
	for _, file := range slices.Concat([]string{in.Conf, in.UnitPath(), unit.Path}, unit.EnvFiles, unit.DropIns) {
		files[file] = false
	}
	for key, value := range in.Next.Values {
		for _, file := range settings.Lookup(key).Files(value) {
			isLive := slices.ContainsFunc([]string{"cert-file", "key-file", "crl-file"}, func(suffix string) bool {
				return strings.HasSuffix(key, suffix)
			})
			files[file] = files[file] || isLive
		}
	}
	delete(files, "")
	delete(files, in.JoinDropInPath())
	return files
}

// RenderOwnFile returns the file that an Install or an EditSettings writes, for a run and for the diff of a dry run.
func RenderOwnFile(a plan.Act, v view.View) (host.WriteFile, error) {
	switch a := a.(type) {
	case plan.Install:
		content, err := guard.WantedContent(v, a)
		return WriteOwned(view.OwnedFileOn(v, a.Host, a.File), content), err
	case plan.EditSettings:
		w, _, err := guard.EditedSettingsFile(a, v)
		return w, err
	}
	return host.WriteFile{}, fmt.Errorf("action type %T writes no file of etcd", a)
}

// WriteOwned returns the action that writes a file with its owner and mode.
func WriteOwned(o config.OwnedFile, content []byte) host.WriteFile {
	return host.WriteFile{
		Path:    o.Path,
		Content: content,
		Owner:   o.Owner,
		Group:   o.Group,
		Mode:    o.Mode,
		Secret:  o.Secret,
	}
}
