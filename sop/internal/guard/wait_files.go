package guard

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// OnHost returns a condition on the facts of a host. It does not hold while those are unknown.
func OnHost(name string, holds func(view.View, host.Facts) error) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err != nil {
			return err
		}
		return holds(v, facts)
	}
}

// OnPath is OnHost for a condition on a file or a directory. It does not hold if only root can read that.
func OnPath(name, path string, holds func(view.View, host.Facts) error) plan.Condition {
	return OnHost(name, func(v view.View, facts host.Facts) error {
		if err := view.CheckReadableIn(name, facts, path); err != nil {
			return err
		}
		return holds(v, facts)
	})
}

// FileInstalled holds when a file on a host matches what the Install would write.
func FileInstalled(a plan.Install) plan.Condition {
	return OnPath(a.Host, plan.InstallPath(a), func(v view.View, facts host.Facts) error {
		if plan.IsTLSFile(a.File) {
			return checkTLSFileInstalled(v, a, facts)
		}
		f := facts.Files[plan.InstallPath(a)]
		if !f.Exists {
			return fmt.Errorf("%s does not exist on %s", plan.InstallPath(a), a.Host)
		}
		want, err := WantedContent(v, a)
		if err != nil {
			return err
		}
		if !bytes.Equal(f.Content, want) {
			return fmt.Errorf("%s on %s does not have the expected contents", plan.InstallPath(a), a.Host)
		}
		if a.File == view.Conf && v.ConfIsClosedToEtcd(a.Host) {
			return fmt.Errorf("%s on %s is %s:%s %04o, so etcd cannot read it",
				plan.InstallPath(a), a.Host, f.Owner, f.Group, f.Mode.Perm())
		}
		return nil
	})
}

// EndpointsCurrent holds when a Refresh would change nothing. That includes the case that the file does
// not exist.
func EndpointsCurrent(a plan.Refresh) plan.Condition {
	return OnPath(a.Host, plan.RefreshPath(a), func(v view.View, facts host.Facts) error {
		f := facts.Files[plan.RefreshPath(a)]
		if !f.Exists || !plan.ListsThisCluster(v, a.Host, a.File, f.Content) {
			return nil
		}
		want, err := plan.RefreshedContent(v, f.Content, a)
		if err != nil {
			return err
		}
		if !bytes.Equal(f.Content, want) {
			return fmt.Errorf("%s on %s has outdated endpoints", plan.RefreshPath(a), a.Host)
		}
		return nil
	})
}

// FileGone holds when a file does not exist on a host.
func FileGone(name, path string) plan.Condition {
	return OnPath(name, path, func(_ view.View, facts host.Facts) error {
		if facts.Files[path].Exists {
			return fmt.Errorf("%s exists on %s", path, name)
		}
		return nil
	})
}

// DirExists holds when a directory exists with the given owner, group and mode.
func DirExists(name string, d config.OwnedFile) plan.Condition {
	return OnHost(name, func(_ view.View, facts host.Facts) error {
		got := facts.Dirs[d.Path]
		switch {
		case !got.Exists && view.IsPermissionProblem(got.Problem):
			return &view.Hidden{Host: name, Path: d.Path}
		case !got.Exists:
			return fmt.Errorf("%s does not exist on %s", d.Path, name)
		case got.Owner != d.Owner || got.Group != d.Group || got.Mode.Perm() != d.Mode.Perm():
			return fmt.Errorf("%s on %s is %s:%s %04o", d.Path, name, got.Owner, got.Group, got.Mode.Perm())
		}
		return nil
	})
}

// DirEmpty holds when a directory contains nothing except set-aside data.
func DirEmpty(name, path string) plan.Condition {
	return OnPath(name, path, func(_ view.View, facts host.Facts) error {
		if left := DirEntries(facts.Dirs[path]); len(left) > 0 {
			return fmt.Errorf("%s on %s contains %s", path, name, strings.Join(left, ", "))
		}
		return nil
	})
}

// DirGone holds when a directory does not exist, or is empty and has no set-aside data either.
func DirGone(name, path string) plan.Condition {
	return OnPath(name, path, func(_ view.View, facts host.Facts) error {
		d := facts.Dirs[path]
		if len(DirEntries(d)) > 0 || len(d.Aside) > 0 {
			return fmt.Errorf("%s on %s is not empty", path, name)
		}
		return nil
	})
}

// DirEntries returns a directory's entries, except lost+found.
func DirEntries(d host.Dir) []string {
	return slices.DeleteFunc(slices.Clone(d.Entries), func(e string) bool { return e == "lost+found" })
}

// IsDirectory holds when a directory exists, regardless of its owner.
func IsDirectory(name, path string) plan.Condition {
	return OnHost(name, func(_ view.View, facts host.Facts) error {
		if !facts.Dirs[path].Exists {
			return fmt.Errorf("%s does not exist on %s", path, name)
		}
		return nil
	})
}

// FileExists holds when a path exists on a host.
func FileExists(name, path string) plan.Condition {
	return OnPath(name, path, func(_ view.View, facts host.Facts) error {
		if !facts.Files[path].Exists {
			return fmt.Errorf("%s does not exist on %s", path, name)
		}
		return nil
	})
}

// checkTLSFileInstalled is FileInstalled for a TLS file.
func checkTLSFileInstalled(v view.View, a plan.Install, facts host.Facts) error {
	if a.File == view.ServerKey {
		if want := v.Admin.KeySums[InstalledPair(v, a).FileName(v)]; want == "" || facts.Sums[plan.InstallPath(a)] != want {
			return fmt.Errorf("%s on %s is not the key that was issued", plan.InstallPath(a), a.Host)
		}
		return nil
	}
	f, user := facts.Files[plan.InstallPath(a)], v.LayoutOn(a.Host).User
	switch want, err := WantedTLSContent(v, a); {
	case !f.Exists:
		return fmt.Errorf("%s does not exist on %s", plan.InstallPath(a), a.Host)
	case err != nil:
		return err
	case !bytes.Equal(f.Content, want):
		return fmt.Errorf("%s on %s does not have the expected contents", plan.InstallPath(a), a.Host)
	case !v.HasOwnTLSFiles(a.Host) && view.IsClosedTo(user, f):
		return fmt.Errorf("%s on %s cannot be read by the user %s", plan.InstallPath(a), a.Host, user)
	}
	return nil
}

// UserCanRead assumes that a user other than root is in no group but its own.
func UserCanRead(user string, f host.File) bool {
	const owner, group, others = 0o400, 0o040, 0o004
	switch user { // only the first class that matches counts
	case "root":
		return true
	case f.Owner:
		return f.Mode&owner != 0
	case f.Group:
		return f.Mode&group != 0
	}
	return f.Mode&others != 0
}

// GlobMatches holds when a file is among the matches of a pattern.
func GlobMatches(name, pattern, file string) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err == nil && !slices.Contains(facts.Globs[pattern], file) {
			err = fmt.Errorf("%s does not exist on %s", file, name)
		}
		return err
	}
}

// HasContent holds when a file on a host has exactly this content.
func HasContent(name, file string, content []byte) plan.Condition {
	return plan.All(FileExists(name, file), func(v view.View) error {
		if !bytes.Equal(v.HostOrZero(name).Facts.Files[file].Content, content) {
			return fmt.Errorf("%s on %s does not have the expected contents", file, name)
		}
		return nil
	})
}

// ColonSuffix returns ": " and the problem, to append to a message. It returns "" if there is no
// problem.
func ColonSuffix(problem string) string {
	if problem == "" {
		return ""
	}
	return ": " + problem
}

// SettingsApplied holds when a host's configuration has the inventory's settings.
func SettingsApplied(name string) plan.Condition { return Edited(plan.EditSettings{Host: name}) }

// Edited holds when an edit of a member's settings has nothing left to change.
func Edited(a plan.EditSettings) plan.Condition {
	return func(v view.View) error {
		_, changes, err := a.Changes(v)
		if err == nil && len(changes) > 0 {
			err = fmt.Errorf("%s on %s differs from the inventory", changes[0].Key, a.Host)
		}
		return err
	}
}
