package fake

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file answers the questions to a host.

// A Host is one run's connection to a machine.
type Host struct {
	m  *Machine
	Op *Operator
}

func (h *Host) Name() string { return h.m.Name }

const latency = time.Millisecond

// ErrKilled is returned by every connection of a killed run, so that the run has no further
// effect.
var ErrKilled = errors.New("the operator is dead")

func (h *Host) enter(ctx context.Context) error {
	if h.Op.Dead.Load() {
		return ErrKilled
	}
	h.Op.WaitWhileSuspended()
	h.Op.HostCalls.Add(1)
	if err := wait.Sleep(ctx, cmp.Or(h.Op.HostLatency, latency)); err != nil {
		return fmt.Errorf("%w: %w", host.ErrUnreachable, err)
	}
	h.m.W.Mu.Lock()
	h.m.W.Tick()
	if !h.m.On || !h.m.Reach {
		h.m.W.Mu.Unlock()
		<-ctx.Done()
		return fmt.Errorf("%w: connection timed out", host.ErrUnreachable)
	}
	if h.m.W.large != nil {
		h.m.tickClients(time.Now())
	}
	return nil
}

func (h *Host) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	if err := h.enter(ctx); err != nil {
		return host.Facts{}, err
	}
	m := h.m
	defer m.W.Mu.Unlock()
	if m.FailsGlob != "" && slices.Contains(q.Globs, m.FailsGlob) {
		return host.Facts{}, fmt.Errorf("%w: connection reset", host.ErrUnreachable)
	}
	f := host.Facts{
		Clock: time.Now().Add(m.Skew), BootID: fmt.Sprintf("boot-%s-%d", m.Name, m.Boot),
		Units: map[string]host.Unit{}, Files: map[string]host.File{}, Sums: map[string]string{}, Dirs: map[string]host.Dir{},
		Ports: map[int]string{}, Users: map[string]bool{}, Dials: map[string]string{},
	}
	for _, u := range q.Units {
		if f.Units[u] = m.clientUnit(u); u == m.W.UnitName {
			f.Units[u] = m.Unit()
		}
	}
	for _, p := range q.Files {
		f.Files[p] = m.File(p)
	}
	for _, p := range q.Sums {
		if h.Op.Plain && m.Files[path.Dir(p)] != nil && m.Files[path.Dir(p)].Mode&0o001 == 0 {
			f.Sums[p] = "" // cannot determine whether the file exists
		}
		if n := m.Files[p]; n != nil && n.dir {
			f.Sums[p] = ""
		}
		if file := m.File(p); file.Exists {
			sum := sha256.Sum256(file.Content)
			f.Sums[p] = hex.EncodeToString(sum[:])
		}
	}
	for _, d := range q.Dirs {
		f.Dirs[d] = m.DirFacts(d)
	}
	for _, port := range q.Ports {
		if by, ok := m.Listeners[port]; ok {
			f.Ports[port] = by
		} else if m.Proc != nil && m.Proc.listens(port) {
			f.Ports[port] = "etcd"
		}
	}
	for _, port := range q.Callers {
		if m.Proc != nil && m.Proc.listens(port) && len(m.Callers) > 0 {
			f.Callers = map[int][]string{port: m.Callers}
		}
	}
	if len(q.ClientsOf) > 0 {
		f.SocketOwners = maps.Clone(m.Sockets)
	}
	for _, u := range q.Users {
		f.Users[u] = m.Users[u]
	}
	for _, g := range q.Groups {
		if !m.Users[g] { // each user has a group of the same name
			f.MissingGroups = append(f.MissingGroups, g)
		}
	}
	for _, d := range q.Dial {
		f.Dials[d] = m.dial(d)
	}
	if slices.Contains(q.Journals, m.W.UnitName) && m.W.TracksData && !h.Op.Plain {
		f.Journals = map[string]string{m.W.UnitName: m.log}
	}
	if q.Etcd != "" {
		f.Etcd = host.Binary{Path: q.Etcd, Version: m.versionAt(q.Etcd)}
	}
	if q.System {
		f.System.Platform = cmp.Or(m.Platform, "Linux x86_64")
	}
	if q.Package != "" && m.W.Packaged != "" {
		if f.Offers = m.W.Offers; f.Offers == nil {
			f.Offers = []string{m.W.Packaged}
		}
	}
	for _, t := range q.Trials {
		f.Trials = append(f.Trials, m.try(t))
	}
	m.lookAtClients(q, &f)
	m.lookAround(q, &f)
	if h.Op.Plain {
		m.hide(&f)
	}
	return f, nil
}

// Fetch implements host.Host.
func (h *Host) Fetch(ctx context.Context, p string, w io.Writer) error {
	if err := h.enter(ctx); err != nil {
		return err
	}
	m := h.m
	content, err := m.content(p)
	m.W.Mu.Unlock()
	if err == nil {
		_, err = w.Write(content)
	}
	return err
}

// content returns the content of a file. For a WAL it returns the member's full log, which the
// fake file does not hold.
func (m *Machine) content(p string) ([]byte, error) {
	f := m.File(p)
	switch {
	case !f.Exists:
		return nil, fmt.Errorf("cat: %s: No such file or directory", p)
	case m.Files[p] != nil && m.Files[p].Data != nil:
		return m.Files[p].encode(m.W, p)
	case string(f.Content) == "database":
		return m.untrackedDatabase(p)
	case strings.HasSuffix(p, ".wal") && len(f.Content) < 1024:
		who, err := view.Identify(f.Content)
		if c := m.W.Clusters[who.Cluster]; c != nil && err == nil {
			return c.LogOf(who.Member, c.Applied[who.Member]), nil
		}
	}
	return f.Content, nil
}

// hide removes the facts that only root can read.
func (m *Machine) hide(f *host.Facts) {
	shut := func(p string, need fs.FileMode) bool {
		for d := path.Dir(p); d != "/"; d = path.Dir(d) {
			if n := m.Files[d]; n != nil && n.Mode&0o001 == 0 {
				return true
			}
		}
		n := m.Files[p]
		return n != nil && n.link == "" && n.Mode&need != need
	}
	for p := range f.Files {
		if shut(p, 0o004) {
			f.Files[p] = host.File{Exists: true, Problem: "Permission denied"}
		}
	}
	for p := range f.Sums {
		if shut(p, 0o004) {
			f.Sums[p] = ""
		}
	}
	for pattern, found := range f.Globs {
		f.Globs[pattern] = slices.DeleteFunc(found, func(p string) bool { return shut(p, 0) })
	}
	for p, d := range f.Dirs {
		if shut(p, 0o005) {
			f.Dirs[p] = host.Dir{Exists: d.Exists, Owner: d.Owner, Group: d.Group, Mode: d.Mode, FreeBytes: d.FreeBytes, Problem: "Permission denied"}
		}
	}
}

func (m *Machine) File(p string) host.File {
	n := m.Files[p]
	switch {
	case n == nil && p == config.BinaryPath && m.Version != "": // a program's content is its version
		return host.File{Exists: true, Content: []byte(m.Version)}
	case p == host.LockPath && m.Claim.Token != "":
		return host.File{Exists: true, Content: []byte(m.Claim.Token + "\n" + m.Claim.Owner + "\n")}
	case n == nil && m.Programs[p] != "":
		return host.File{Exists: true, Content: []byte(m.Programs[p])}
	case n == nil || n.dir:
		return host.File{}
	case n.link == "/dev/null":
		return host.File{Exists: true, Real: n.link, Owner: "root", Group: "root", Mode: 0o666}
	}
	return host.File{Exists: true, Real: p, Content: bytes.Clone(n.Content), Owner: n.Owner, Group: n.Group, Mode: n.Mode, Changed: n.Since.Add(m.Skew)}
}

func (m *Machine) DirFacts(p string) host.Dir {
	if real := m.follow(p); real != p {
		d := m.DirFacts(real)
		d.Real = real
		return d
	}
	n := m.Files[p]
	d := host.Dir{Mount: m.Mounts[p], FreeBytes: m.Free}
	if n == nil || !n.dir {
		return d
	}
	d.Exists, d.Owner, d.Group, d.Mode, d.Modified = true, n.Owner, n.Group, n.Mode, n.Since.Add(m.Skew)
	for _, mount := range slices.Sorted(maps.Keys(m.Mounts)) {
		if strings.HasPrefix(mount, p+"/") {
			d.Below = append(d.Below, mount)
		}
	}
	for _, name := range m.Entries(p) {
		if strings.HasPrefix(name, host.AsidePrefix) {
			a := host.Aside{Path: path.Join(p, name), Since: m.Files[path.Join(p, name)].Since}
			for _, below := range m.Under(a.Path) {
				a.Bytes += int64(len(m.Files[below].Content))
			}
			d.Aside = append(d.Aside, a)
			continue
		}
		d.Entries = append(d.Entries, name)
	}
	for _, below := range m.Under(p) {
		n := m.Files[below]
		d.UsedBytes += int64(len(n.Content))
		if written := n.Since.Add(m.Skew); !n.dir && !n.Since.IsZero() && written.After(d.Changed) && !strings.HasPrefix(below, path.Join(p, host.AsidePrefix)) {
			d.Changed = written
		}
	}
	if link := m.Files[path.Join(p, "member/wal")]; link != nil {
		d.WALLink = link.link
	}
	for _, wal := range []string{m.follow(path.Join(p, "member/wal")), path.Join(p, "wal"), p} {
		for _, name := range m.Entries(wal) {
			if strings.HasSuffix(name, ".wal") {
				d.WAL = true
				head := m.Files[path.Join(wal, name)].Content
				d.WALHead = bytes.Clone(head[:min(len(head), 512)])
			}
		}
		if d.WAL {
			break
		}
	}
	return d
}

// dial simulates a TCP connection and returns the error text, if any.
func (m *Machine) dial(to string) string {
	address, port, err := net.SplitHostPort(to)
	if err != nil {
		return err.Error()
	}
	other, ok := m.W.Machines[address]
	switch {
	case m.blocks(address):
		return "connect: Permission denied"
	case m.Unresponsive[to] || !ok || !other.On || other.blocks(m.Name):
		return "dial tcp " + to + ": i/o timeout"
	case m.W.TracksData && other != m && (m.Partitioned || other.Partitioned):
		return "connect to " + to + ": context deadline exceeded" // as in the embedded lab
	case other != m && other.Rejects == Atoi(port):
	case other.Proc != nil && other.Proc.listens(Atoi(port)), other.Listeners[Atoi(port)] != "":
		return ""
	}
	return "dial tcp " + to + ": connect: connection refused"
}

func Atoi(s string) int {
	n, _ := strconv.Atoi(s)
	return n
}
