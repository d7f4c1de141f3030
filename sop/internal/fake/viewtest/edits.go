package viewtest

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Change is an argument of Site.Edit. It sets single facts in the finished View.
type Change func(v *view.View)

// Together combines changes.
func Together(changes ...Change) Change {
	return func(v *view.View) {
		for _, change := range changes {
			change(v)
		}
	}
}

// OnHost edits the observation of a host.
func OnHost(name string, edit func(h *view.HostView)) Change {
	return func(v *view.View) {
		edit(&v.Hosts[slices.IndexFunc(v.Hosts, func(h view.HostView) bool { return h.Name == name })])
	}
}

// FactsOf edits the facts about a host. An unreachable one has none.
func FactsOf(name string, edit func(f *host.Facts)) Change {
	return OnHost(name, func(h *view.HostView) {
		if h.Reachable() {
			edit(&h.Facts)
		}
	})
}

// UnitOn edits etcd's unit on a host.
func UnitOn(name string, edit func(u *host.Unit)) Change {
	return FactsOf(name, func(f *host.Facts) {
		u := f.Units[config.UnitName]
		edit(&u)
		f.Units[config.UnitName] = u
	})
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
		file := v.HostOrZero(name).Facts.Files[path]
		edit(&file)
		FileOn(name, path, file)(v)
		in := view.InstallationOn(*v, name)
		in.Next, in.Problem = v.SettingsReaderOn(name).Resolve()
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
	return func(v *view.View) { edit(v.Installations[name]) }
}

// DirOn puts a directory on a host.
func DirOn(name, path string, dir host.Dir) Change {
	return FactsOf(name, func(f *host.Facts) { f.Dirs[path] = dir })
}

// DataOf returns the data directory of a member.
func DataOf(memberID, clusterID uint64) host.Dir {
	head := WALHead(clusterID, memberID)
	return host.Dir{Exists: true, Entries: []string{"member"}, WAL: true, WALHead: head, FreeBytes: 1 << 40}
}

// Reports edits the answers of the members on some hosts, or of all that answer.
func Reports(edit func(l *view.Look), names ...string) Change {
	return func(v *view.View) {
		for i, l := range v.Looks {
			if (len(names) == 0 && l.Answers()) || slices.Contains(names, l.Host) {
				edit(&v.Looks[i])
			}
		}
	}
}

// Listed edits the entry of a host's member in every member list.
func Listed(name string, edit func(m *view.Member)) Change {
	editIn := func(list []view.Member) {
		if i := slices.IndexFunc(list, func(m view.Member) bool { return m.ID == IDOf(name) }); i >= 0 {
			edit(&list[i])
		}
	}
	return func(v *view.View) {
		editIn(v.Members)
		for _, l := range v.Looks {
			editIn(l.Members)
		}
	}
}

// Variable sets a variable of a host in the inventory. It has no effect on the host's other fields.
func Variable(name, variable, value string) Change {
	return func(v *view.View) {
		i := slices.IndexFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return h.Name == name })
		v.Wanted.Hosts[i].Vars = map[string]any{variable: value}
	}
}

// OnAdminHost edits the state on the admin host.
func OnAdminHost(edit func(a *view.AdminView)) Change { return func(v *view.View) { edit(&v.Admin) } }
