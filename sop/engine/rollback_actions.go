package engine

import (
	"context"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// undoActions returns the actions that are left of a rollback, or the reason why there is no way back.
func (r rollback) undoActions(ctx context.Context, v view.View, name string, c statedir.Change) (acts []plan.Act, obstacle string, err error) {
	if !replacesAnything(c) && !isLeftStopped(v, name, c) {
		return nil, "it was made outside of this run, and etcdrill has no earlier version to put back", nil
	}
	for _, f := range undoOrder(c.Files) {
		now, err := readFile(ctx, r.observer, v, name, f.Path)
		switch {
		case err != nil:
			return nil, "", err
		case rules.DigestOf(now) == rules.DigestOf(f.Old):
		case !slices.Contains(f.Written, rules.DigestOf(now)):
			return nil, f.Path + " has been edited since", nil
		case f.Old.Exists:
			acts = append(acts, plan.On{Host: name, Act: step.WriteSecretLike(f.Old, f.Path, f.Old.Content)})
		default:
			acts = append(acts, plan.On{Host: name, Act: host.RemoveFile{Path: f.Path}})
		}
	}
	if c.Version != "" && v.HostOrZero(name).Facts.Etcd.Version != c.Version {
		if obstacle, err := r.whyOldBinaryFails(ctx, v, name, c); err != nil || obstacle != "" {
			return nil, obstacle, err
		}
		acts = append(acts, undoBinary(v, name, c.Version)...)
	}
	if m, _ := v.ByID(c.Member); c.PeerURL != "" && !slices.Contains(m.PeerURLs, c.PeerURL) {
		acts = append(acts, plan.RestorePeerURL{ID: c.Member, Host: name, URL: c.PeerURL})
	}
	if c.Restarts {
		acts = append(acts, undoWALLink(v, name, c)...)
	}
	if obstacle, err := r.whyRulesForbid(ctx, v, undo{name, c, acts}); err != nil || obstacle != "" {
		return nil, obstacle, err
	}
	return acts, "", nil
}

// undoOrder returns the last file first, but private keys before all others: a certificate is written
// only if the host has its key.
func undoOrder(files []statedir.ReplacedFile) []statedir.ReplacedFile {
	var keys, others []statedir.ReplacedFile
	for _, f := range slices.Backward(files) {
		if perform.PublicKeyIn(f.Old.Content) != nil {
			keys = append(keys, f)
		} else {
			others = append(others, f)
		}
	}
	return append(keys, others...)
}

// undoBinary puts the kept binary of a version back. It first keeps the installed one, since its
// package counts as installed and a rerun takes the binary from there.
func undoBinary(v view.View, name, version string) (acts []plan.Act) {
	facts := v.HostOrZero(name).Facts
	binary, installed := v.LayoutOn(name).Binary, facts.Etcd.Version
	if kept := view.VersionedPath(binary, installed); facts.Programs[kept].Version != installed {
		acts = append(acts, plan.On{Host: name, Act: host.CopyProgram{From: binary, Path: kept}})
	}
	return append(acts, plan.On{Host: name, Act: host.CopyProgram{From: view.VersionedPath(binary, version), Path: binary}})
}

// undoWALLink gives a stopped member its WAL back in the old place, if member/wal leads to a copy that it
// has not written to. The new place may be why it does not start.
func undoWALLink(v view.View, name string, c statedir.Change) []plan.Act {
	restored, _ := filesAfterUndo(v, name, c).Resolve() // whyUnsafeToStart reports the error
	dataDir := path.Dir(path.Dir(view.PathsInUse(v, name, restored.Values)[0]))
	link, dirs := member.DefaultWALDir(dataDir), v.HostOrZero(name).Facts.Dirs
	work, owner := host.AsidePath(dataDir, "copy"), step.DataDirectory(v, name, dataDir)
	for _, m := range v.RolloutOn(name).Moves {
		if !isLinkTo(v, name, link, m.To.Path) || !isUnusedCopy(v, name, m.To.Path) {
			continue
		}
		if m.From.Path == link { // the link has replaced the original
			back := host.CopyDir{From: m.To.Path, Path: link, Work: work, Owner: owner.Owner, Group: owner.Group}
			return []plan.Act{plan.On{Host: name, Act: back}}
		}
		original := dirs[m.From.Path]
		if original.WAL && !view.IsOlderCopy(original, dirs[m.To.Path]) {
			return []plan.Act{plan.On{Host: name, Act: host.LinkDir{Path: link, Target: m.From.Path, Aside: work}}}
		}
	}
	return nil
}

// isLinkTo reports whether member/wal in a data directory is a symbolic link to another directory.
func isLinkTo(v view.View, name, link, dir string) bool {
	isLink := v.WALLinkAt(name, link) != "" && dir != link
	return isLink && v.RealPath(name, link) == v.RealPath(name, dir)
}

// isUnusedCopy reports whether a directory is a rollout's copy that etcd has not written to, and cannot now.
func isUnusedCopy(v view.View, name, dir string) bool {
	_, isCopy := v.RolloutOn(name).Copied[dir]
	isStopped := guard.UnitStopped(name)(v) == nil
	return isCopy && isStopped && !v.CopyWasUsed(name, dir)
}

// filesAfterUndo reads a host's settings as a rollback would leave them.
func filesAfterUndo(v view.View, name string, c statedir.Change) *member.Reader {
	reader := v.SettingsReaderOn(name)
	for _, f := range c.Files {
		if f.Old.Exists {
			reader.Assuming(f.Path, f.Old.Content)
		} else if _, read := reader.Facts.Files[f.Path]; read && f.Path != reader.Layout.UnitPath() {
			reader.Assuming(f.Path, nil)
		}
	}
	return reader
}
