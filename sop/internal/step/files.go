package step

import (
	"bytes"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// makeDirs returns the steps that create a member's directories.
func makeDirs(v view.View, h string) []plan.Step {
	in := view.InstallationOn(v, h)
	var steps []plan.Step
	for _, d := range view.InstallationDirs(in) {
		dir := config.OwnedFile{Path: d, Owner: "root", Group: "root", Mode: 0o755}
		if like := v.HostOrZero(in.Template.From).Facts.Dirs[d]; like.Exists && like.Owner != "" {
			dir.Owner, dir.Group, dir.Mode = view.LocalOwner(in, h, like.Owner), view.LocalOwner(in, h, like.Group), like.Mode
		} else if d == in.OwnDir() {
			dir = in.Place(config.ConfDirectory())
		}
		step := WithSafeguards(MakeDir(h, dir), EtcdUserExists(h))
		if d != in.OwnDir() || v.IsSharedHost(h) { // others may use it too
			step.Until = guard.IsDirectory(h, d)
		} else {
			step.Until = plan.AnyOf(isSitesConfDir(h, d), step.Until)
		}
		steps = append(steps, step)
	}
	for _, d := range in.DataDirs() {
		step := WithSafeguards(MakeDir(h, DataDirectory(v, h, d)), EtcdUserExists(h))
		step.Until = plan.AnyOf(isFormerDataDir(h, d), step.Until)
		steps = append(steps, step)
	}
	if d := view.WorkingDir(in); d != "" {
		step := MakeDir(h, config.OwnedFile{Path: d, Owner: in.User, Group: in.User, Mode: 0o755})
		step.Until = guard.GlobMatches(h, d, d)
		step = step.Reading(fact.Only(&view.HostPart{Globs: []string{d}}))
		steps = append(steps, step)
	}
	return steps
}

var errDirNotInUse = errors.New("the directory is not in use")

// isSitesConfDir holds when etcd's own directory keeps its owner and mode: it has served a member, or has TLS
// files that other programs may read, and it is not closed to etcd.
func isSitesConfDir(h, dir string) plan.Condition {
	return guard.OnHost(h, func(v view.View, facts host.Facts) error {
		const groupOrOthersEnter = 0o011
		l, d := v.LayoutOn(h), facts.Dirs[dir]
		isInDir := func(file string) bool { return path.Dir(file) == dir && slices.Contains(d.Entries, path.Base(file)) }
		isInUse := v.HasFormerMember(h) || slices.ContainsFunc([]string{l.CA, l.Cert, l.Key}, isInDir)
		mayEnter := l.User == "root" || d.Owner == l.User || d.Mode&groupOrOthersEnter != 0
		if !d.Exists || !isInUse || !mayEnter {
			return errDirNotInUse
		}
		return nil
	})
}

// isFormerDataDir holds when a data directory keeps its group and mode: it has served a member, and etcd owns it.
func isFormerDataDir(h, dir string) plan.Condition {
	return guard.OnHost(h, func(v view.View, facts host.Facts) error {
		const ownerHasAll = 0o700
		d := facts.Dirs[dir]
		if !v.HasFormerMember(h) || d.Owner != v.LayoutOn(h).User || d.Mode&ownerHasAll != ownerHasAll {
			return errDirNotInUse
		}
		return nil
	})
}

// DataDirectory returns the owner and mode of a data directory. The user that runs an existing
// member may have no group of its own name.
func DataDirectory(v view.View, h, dir string) config.OwnedFile {
	in := view.InstallationOn(v, h)
	o := in.Place(config.DataDirectory(dir))
	if d := v.HostOrZero(h).Facts.Dirs[in.DataDir]; in.Own() && d.Owner == in.User && d.Group != "" {
		o.Group = d.Group
	}
	return o
}

var absolutePathPattern = regexp.MustCompile(`[=\s"'](/[\w./-]+)`)

// UncreatedFileWarnings warns of the per-host files that a new member's template names for other
// programs than etcd.
func UncreatedFileWarnings(v view.View, h string) (warnings []advice.Note) {
	in := view.InstallationOn(v, h)
	for _, f := range in.Template.Files {
		original, _ := view.InstallationOn(v, in.Template.From).Template.File(f.Path)
		for _, assignment := range config.Variables(f.Content) {
			m := absolutePathPattern.FindStringSubmatch(assignment)
			if m == nil || !original.Exists || strings.HasPrefix(assignment, "ETCD_") {
				continue
			}
			isCreated := slices.Contains([]string{in.Cert, in.Key, in.DataDir}, m[1])
			if !isCreated && !bytes.Contains(original.Content, []byte(m[1])) {
				warnings = append(warnings, advice.NoteOn(h, "%s on %s will name %s, which etcdrill does not create",
					f.Path, h, m[1]))
			}
		}
	}
	return warnings
}

// BackUpUnit keeps a copy of a unit before its file is removed or replaced, unless it is the
// one that etcdrill writes from the inventory. On a shared host, the copy also shows which unit was this cluster's.
func BackUpUnit(v view.View, h string, or ...plan.Condition) []plan.Step {
	file, declared := v.LayoutOn(h).UnitPath(), member.Declared(&v.Wanted, v.Spec(h))
	isDeclared := bytes.Equal(v.HostOrZero(h).Facts.Files[file].Content, guard.WantedUnit(&declared))
	if isDeclared && !v.IsSharedHost(h) {
		return nil
	}
	return BackUpFile(plan.StepBackUpUnit, v, h, file, "back up the unit", append(or, guard.UnitFileState(h, "masked"))...)
}

// BackUpConf keeps a copy of a configuration before it is removed, replaced or edited.
func BackUpConf(v view.View, h string, or ...plan.Condition) []plan.Step {
	return BackUpFile(plan.StepBackUpConfig, v, h, v.LayoutOn(h).Conf, "back up the configuration", or...)
}

// BackUpReplacedConf is BackUpConf before an Install. A file that an interrupted run has
// written, with nothing added to it, needs no copy.
func BackUpReplacedConf(v view.View, h string, written plan.Condition) []plan.Step {
	l, hv := v.LayoutOn(h), v.HostOrZero(h)
	content := hv.Facts.Files[l.Conf].Content
	m, err := config.ParseConf(l.Form, content)
	if err == nil && len(m.Other) == 0 && bytes.Equal(m.RenderConf(l.Form), content) {
		return nil
	}
	return BackUpConf(v, h, written)
}

// BackUpFile copies a file beside itself before it is removed or replaced, unless one of some
// conditions holds. An earlier copy gets a name of its own first.
func BackUpFile(id plan.StepID, v view.View, h, file, title string, or ...plan.Condition) []plan.Step {
	files, to := v.HostOrZero(h).Facts.Files, config.KeptPath(file)
	f := files[file]
	if unknown := plan.UnknownWithoutRoot(v, id, title, h, file); unknown != nil {
		unknown[0].Until = plan.AnyOf(append(or, unknown[0].Until)...)
		return unknown
	}
	if !f.Exists || f.Problem != "" || f.Real == "/dev/null" || len(f.Content) == 0 {
		return nil
	}
	step := plan.Step{
		ID:    id,
		Title: title,
		Host:  h,
		Act:   plan.On{Host: h, Act: WriteSecretLike(f, to, f.Content)}, // not with the access of an earlier copy
		Until: plan.AnyOf(append(or, guard.FileGone(h, file), guard.HasContent(h, to, f.Content))...),
	}
	earlier := files[to]
	if len(earlier.Content) == 0 || bytes.Equal(earlier.Content, f.Content) {
		return []plan.Step{step}
	}
	backup := BackupAction(file, earlier)
	return []plan.Step{OnHost(id, strings.Replace(title, "back up", "back up the previous backup of", 1), h,
		backup, plan.AnyOf(step.Until, guard.GlobMatches(h, view.EarlierCopiesGlob(file), backup.Path))), step}
}

// BackupAction copies a file to a name that is made from its content, so that it replaces no
// other copy.
func BackupAction(file string, f host.File) host.WriteFile {
	return WriteSecretLike(f, config.KeptPath(file)+"."+plan.Digest(string(f.Content)), f.Content)
}

// WriteLike returns the action that writes a file with the owner and the mode of another.
func WriteLike(like host.File, path string, content []byte) host.WriteFile {
	return host.WriteFile{Path: path, Content: content, Owner: like.Owner, Group: like.Group, Mode: like.Mode}
}

// WriteSecretLike is WriteLike for a file that may hold a secret.
func WriteSecretLike(like host.File, path string, content []byte) host.WriteFile {
	w := WriteLike(like, path, content)
	w.Secret = true
	return w
}

// PrepareHost returns the steps that create the directories and the unit on a host, and install
// its certificate.
func PrepareHost(v view.View, h string) []plan.Step {
	return slices.Concat(Batched(append(makeDirs(v, h), installTLS(v, h)...)...), writeUnit(v, h), Batched(writeClientEnv(v, h)...))
}

// writeClientEnv writes etcdctl.sh on a host that has none.
func writeClientEnv(v view.View, h string) []plan.Step {
	if plan.LeavesLoginFiles(v, h) {
		return nil
	}
	env := plan.Install{Host: h, File: view.EnvFile}
	return []plan.Step{{
		ID:    plan.StepWriteClientEnv,
		Title: "write etcdctl's environment",
		Host:  h,
		Act:   env,
		Until: plan.AnyOf(guard.FileExists(h, config.EnvPath), guard.FileInstalled(env)),
	}}
}

// MakeDir returns the step that creates a directory with its owner and mode.
func MakeDir(h string, d config.OwnedFile) plan.Step {
	return OnHost(plan.StepMakeDir, "create "+d.Path, h,
		host.MakeDir{Path: d.Path, Owner: d.Owner, Group: d.Group, Mode: d.Mode}, guard.DirExists(h, d))
}

// SetAside returns the step that moves the contents of a data directory aside, once etcd is stopped.
func SetAside(h, dir, stamp string, needs ...plan.Safeguard) plan.Step {
	s := OnHost(plan.StepSetAsideData, "set aside "+dir, h, host.SetAside{Path: dir, Stamp: stamp}, guard.DirEmpty(h, dir))
	s.Needs = append([]plan.Safeguard{guard.EtcdStopped(h)}, needs...)
	return s
}

// OnHost returns a step that runs an action on a host, and is done when until holds. A file that the action
// replaces keeps its owner, group and mode.
func OnHost(id plan.StepID, title, h string, a host.Act, until plan.Condition, needs ...plan.Safeguard) plan.Step {
	if w, writes := a.(host.WriteFile); writes {
		w.KeepAccess = true
		a = w
	}
	return plan.Step{ID: id, Title: title, Host: h, Needs: needs, Act: plan.On{Host: h, Act: a}, Until: until}
}

// RemoveFile returns a step that deletes a file on a host, and is done when the file is gone.
func RemoveFile(id plan.StepID, h, path, title string) plan.Step {
	return OnHost(id, title, h, host.RemoveFile{Path: path}, guard.FileGone(h, path))
}
