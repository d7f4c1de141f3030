package viewtest

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// OnHost edits the observation of a host.
func OnHost(name string, edit func(h *view.HostView)) Change {
	return func(v *view.View) {
		edit(&v.Hosts[slices.IndexFunc(v.Hosts, func(h view.HostView) bool { return h.Name == name })])
	}
}

// FactsOf edits the facts about a host.
func FactsOf(name string, edit func(f *host.Facts)) Change {
	return OnHost(name, func(h *view.HostView) { edit(&h.Facts) })
}

// Unreachable makes SSH to a host fail. Its member still answers.
func Unreachable(name string) Change {
	return OnHost(name, func(h *view.HostView) { h.Problem, h.Facts = "no route to host", host.Facts{} })
}

// NotInspected leaves a host out of the observation.
func NotInspected(name string) Change {
	return func(v *view.View) {
		v.Hosts = slices.DeleteFunc(v.Hosts, func(h view.HostView) bool { return h.Name == name })
	}
}

// UnitOn edits etcd's unit on a host.
func UnitOn(name string, edit func(u *host.Unit)) Change {
	return FactsOf(name, func(f *host.Facts) {
		u := f.Units[config.UnitName]
		edit(&u)
		f.Units[config.UnitName] = u
	})
}

// UnitIs sets the state of etcd's unit on a host. A state in which it does not run ends its process.
func UnitIs(state, name string) Change {
	return UnitOn(name, func(u *host.Unit) {
		u.Active = state
		if !u.Runs() {
			u.Sub, u.PID, u.Since = "dead", 0, time.Time{}
		}
	})
}

// UpFor sets how long etcd has run on some hosts.
func UpFor(d time.Duration, names ...string) Change {
	return func(v *view.View) {
		for _, name := range names {
			UnitOn(name, func(u *host.Unit) { u.Since = Now().Add(-d) })(v)
		}
	}
}

// TextFile returns a file of etcd's user that is older than every process.
func TextFile(content string) host.File {
	changed := Now().Add(-24 * time.Hour)
	return host.File{Exists: true, Content: []byte(content), Owner: "etcd", Group: "etcd", Mode: 0o644, Changed: changed}
}

// FileOn puts a file on a host.
func FileOn(name, path string, file host.File) Change {
	return FactsOf(name, func(f *host.Facts) { f.Files[path] = file })
}

// EditFile edits a file on a host. The settings of the next start follow.
func EditFile(name, path string, edit func(f *host.File)) Change {
	return func(v *view.View) {
		file := view.HostOrZero(*v, name).Facts.Files[path]
		edit(&file)
		FileOn(name, path, file)(v)
		resolveSettings(v, name)
	}
}

// Touched makes a file on a host newer than its etcd process.
func Touched(name, path string) Change {
	return EditFile(name, path, func(f *host.File) { f.Changed = Now() })
}

// Unreadable makes a file on a host one that only root can read.
func Unreadable(name, path string) Change {
	return EditFile(name, path, func(f *host.File) { *f = host.File{Exists: true, Problem: Denied} })
}

// ConfLine appends a line to the configuration on a host. Its etcd has started with that line.
func ConfLine(name, line string) Change {
	return EditFile(name, config.ConfPath, func(f *host.File) { f.Content = append(f.Content, line+"\n"...) })
}

// Installation edits how etcd is installed on a host.
func Installation(name string, edit func(in *member.Installation)) Change {
	return func(v *view.View) { edit(view.ExtrasOf(v).Installations[name]) }
}

// Setting sets a value among the settings of a host's next start, but not in its files.
func Setting(name, key, value string) Change {
	return Installation(name, func(in *member.Installation) { in.Next.Values[key] = value })
}

// DirOn puts a directory on a host.
func DirOn(name, path string, dir host.Dir) Change {
	return FactsOf(name, func(f *host.Facts) { f.Dirs[path] = dir })
}

// NoData empties the data directory of a host.
func NoData(name string) Change {
	return DirOn(name, DataDir, host.Dir{Exists: true, FreeBytes: 1 << 40})
}

// DataOf returns the data directory of a member.
func DataOf(memberID, clusterID uint64) host.Dir {
	head := WALHead(clusterID, memberID)
	return host.Dir{Exists: true, Entries: []string{"member"}, WAL: true, WALHead: head, FreeBytes: 1 << 40}
}
