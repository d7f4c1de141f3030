package fake

import (
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/view"
)

// follow resolves the last link to a directory that a path has.
func (m *Machine) follow(p string) string {
	for dir := p; len(dir) > len("/"); dir = path.Dir(dir) {
		if n := m.Files[dir]; n != nil && n.link != "" && path.Ext(dir) == "" {
			return n.link + strings.TrimPrefix(p, dir)
		}
	}
	return p
}

func (m *Machine) linkDir(a host.LinkDir) error {
	old := m.Files[a.Path]
	switch {
	case m.Files[a.Target] == nil || m.Files[path.Dir(a.Path)] == nil:
		return errors.New("no such file or directory")
	case m.Mounts[a.Path]:
		return errors.New("device or resource busy")
	case m.Proc != nil && m.Proc.Conf.WALDir == "":
		return errors.New("the fake's own rule: the WAL was replaced under a running etcd")
	case old != nil && old.dir:
		m.Files[a.Aside] = &Node{dir: true, Owner: "root", Group: "root", Mode: 0o700, Since: time.Now()}
		for _, p := range append(m.Under(a.Path), a.Path) {
			m.Files[a.Aside+strings.TrimPrefix(p, path.Dir(a.Path))] = m.Files[p]
			delete(m.Files, p)
		}
	}
	m.Link(a.Path, a.Target)
	return nil
}

// Link makes a path a symbolic link.
func (m *Machine) Link(p, target string) {
	m.Files[p] = &Node{link: target, Owner: "root", Group: "root", Mode: 0o777}
}

// detachWAL renames a link from data that was set aside to a WAL outside it.
func (m *Machine) detachWAL(aside string) {
	link := member.DefaultWALDir(aside)
	if !view.IsWithin(m.follow(link), aside) {
		m.Files[link+".link"] = m.Files[link]
		delete(m.Files, link)
	}
}

// lookAround answers the questions about file systems, searches and processes outside of units.
func (m *Machine) lookAround(q host.Question, f *host.Facts) {
	if q.Mounts {
		f.Mounts = append([]host.Mount{{Path: "/", Type: "ext4", Source: "/dev/sda1"}}, m.Disks...)
	}
	for _, top := range q.Search.Paths {
		for _, p := range m.Under(top) {
			text := string(m.Files[p].Content)
			if slices.ContainsFunc(q.Search.Words, func(word string) bool { return strings.Contains(text, word) }) {
				f.Mentions = append(f.Mentions, p)
			}
		}
	}
	if m.Patroni != nil && m.Patroni.Process != nil && slices.Contains(q.Processes, "patroni") {
		f.Processes = view.MergeFacts(f.Processes, map[string][]host.Process{"patroni": {*m.Patroni.Process}})
	}
	if m.OtherEtcdUnit != "" && slices.Contains(q.Processes, member.Program) {
		process := host.Process{PID: 4242, Unit: m.OtherEtcdUnit}
		f.Processes = view.MergeFacts(f.Processes, map[string][]host.Process{member.Program: {process}})
	}
	if p := m.Proc; m.ByHand && p != nil && len(q.Processes) > 0 {
		process := host.Process{PID: p.Pid, Open: []string{view.BackendPath(p.Conf.DataDir)}}
		f.Processes = view.MergeFacts(f.Processes, map[string][]host.Process{member.Program: {process}})
	}
}
