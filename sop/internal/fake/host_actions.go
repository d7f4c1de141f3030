package fake

//lint:file-ignore ST1005 the errors have the texts of apt

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file applies the actions on a host.

// replayLog simulates etcd replaying its WAL on a copy of its data.
func (m *Machine) replayLog(a host.ReplayLog) error {
	var who view.Identity
	for _, p := range append(m.Under(a.DataDir), m.Under(cmp.Or(a.WALDir, a.DataDir))...) {
		if path.Base(p) == a.Segment {
			who, _ = view.Identify(m.Files[p].Content)
		}
	}
	switch c := m.W.Clusters[who.Cluster]; {
	case c == nil || m.Files[a.Work] == nil:
		return errors.New("no such file or directory")
	case m.Proc != nil:
		return errors.New("the fake's own rule: data was copied under a running etcd")
	case m.W.TracksData:
		db := m.Files[view.BackendPath(a.DataDir)]
		if db == nil || db.Damaged {
			return errors.New("panic: failed to open database: invalid database")
		}
		m.Files[a.Path] = db
		return nil
	case c.beyond[who.Member] > 0 && len(a.Record) == 0:
		return errors.New("the fake's own rule: the end of a log was thrown away")
	case c.Members[who.Member].Learner && !bytes.Contains(a.Record, []byte("isPromote")):
		return errors.New("panic: removed all voters")
	default:
		b, err := BackendOf(c, who.Member)
		if err != nil {
			return err
		}
		m.Files[a.Path] = &Node{Content: b[:len(b)-sha256.Size], Owner: "root", Group: "root", Mode: 0o600}
		return nil
	}
}

func (h *Host) Do(ctx context.Context, a host.Act) error {
	if err := h.enter(ctx); err != nil {
		return err
	}
	m := h.m
	f := m.W.injectFault(m.Name, a.String())
	if f.Err != nil {
		m.W.Mu.Unlock()
		return f.Err
	}
	err := m.Claim.CheckToken(host.RequiredToken(ctx, m.Name))
	if err == nil && !f.Drop {
		if _, note := a.(host.Note); !note { // a note is not a change
			m.W.Sent = append(m.W.Sent, a.String()+" on "+m.Name)
		}
		err = m.Do(a)
	}
	m.W.Mu.Unlock()
	if f.Drop || f.Lost {
		<-ctx.Done()
		return fmt.Errorf("%w: connection lost", host.ErrUnknown)
	}
	if err != nil {
		return &host.Failure{Host: m.Name, Act: a.String(), Err: err}
	}
	if s, ok := a.(host.Systemctl); ok && !s.NoBlock && s.Unit == h.m.W.UnitName {
		return h.settle(ctx, s.Verb)
	}
	return nil
}

// settle blocks as systemctl does. For Type=notify, a start blocks until etcd is ready.
func (h *Host) settle(ctx context.Context, verb host.Verb) error {
	for {
		h.m.W.Mu.Lock()
		h.m.W.Tick()
		p, busy := h.m.Proc, !h.m.stopping.IsZero()
		h.m.W.Mu.Unlock()
		switch verb {
		case host.Start, host.Restart:
			if p != nil && p.Ready {
				return nil
			}
		case host.Stop:
			if !busy {
				return nil
			}
		default:
			return nil
		}
		if err := wait.Sleep(ctx, 50*time.Millisecond); err != nil {
			return fmt.Errorf("%w: %w", host.ErrUnknown, err)
		}
	}
}

func (m *Machine) Do(a host.Act) error {
	switch a := a.(type) {
	case host.WriteFile:
		return m.Write(a)
	case host.RemoveFile:
		delete(m.Files, a.Path)
		return nil
	case host.MakeDir:
		if !m.Users[a.Owner] {
			return fmt.Errorf("install: invalid user: %q", a.Owner)
		}
		m.Mkdir(a.Path, a.Owner, a.Group, a.Mode)
		return nil
	case host.SetAside:
		a.Path = m.follow(a.Path)
		return m.setAside(a)
	case host.LinkDir:
		return m.linkDir(a)
	case host.Delete:
		a.Path = m.follow(a.Path)
		for _, p := range m.Under(a.Path) {
			delete(m.Files, p)
		}
		if !m.Mounts[a.Path] {
			delete(m.Files, a.Path)
		}
		return nil
	case host.Claim:
		if err := m.claimed(a); err != nil {
			return err
		}
		m.Claim = a
		return nil
	case host.Release:
		if m.Claim.Token == a.Token {
			m.Claim = host.Claim{}
		}
		return nil
	case host.Systemctl:
		return m.Systemctl(a)
	case host.InstallPackage:
		if m.W.Packaged == "" {
			return fmt.Errorf("E: Unable to locate package %s", a.Package)
		}
		m.Version = m.W.Packaged
		if m.W.Offers == nil || a.Version == "" {
			return nil
		}
		for _, o := range m.W.Offers {
			if ok, _ := path.Match(a.Version, o); ok {
				m.Version, _, _ = strings.Cut(o, "-")
				return nil
			}
		}
		return fmt.Errorf("E: Version '%s' for '%s' was not found", a.Version, a.Package)
	case host.CopyProgram:
		version := m.Programs[a.From]
		if a.From == config.BinaryPath {
			version = m.Version
		}
		if version == "" {
			return fmt.Errorf("install: cannot stat %q: No such file or directory", a.From)
		}
		if a.Path == config.BinaryPath {
			m.Version = version
		} else {
			m.Programs[a.Path] = version
		}
		return nil
	case host.PutProgram:
		content, err := os.ReadFile(a.From)
		if sum := sha256.Sum256(content); err != nil || hex.EncodeToString(sum[:]) != a.SHA256 {
			return fmt.Errorf("sha256 of %s is not %s: %w", a.From, a.SHA256, err)
		}
		m.Files[a.Path] = &Node{Content: content, Owner: "root", Group: "root", Mode: 0o755}
		if _, beside := strings.CutPrefix(a.Path, config.BinaryPath+"-"); beside || strings.HasSuffix(a.Path, "tl") {
			m.Programs = maps.Clone(m.Programs)
			m.Programs[a.Path] = strings.TrimSpace(string(content))
			return nil
		}
		m.Version = strings.TrimSpace(string(content))
		return nil
	case host.PutFile:
		content, err := os.ReadFile(a.From)
		if sum := sha256.Sum256(content); err != nil || hex.EncodeToString(sum[:]) != a.SHA256 {
			return fmt.Errorf("sha256 of %s is not %s: %w", a.From, a.SHA256, err)
		}
		saved, err := snapshotfile.VerifySnapshot(a.From)
		if err != nil {
			return err
		}
		keys, err := patroniKeysIn(a.From)
		if err != nil {
			return err
		}
		if d := m.Files[path.Dir(a.Path)]; d == nil || !d.dir {
			return fmt.Errorf("install: cannot create regular file %q: No such file or directory", a.Path)
		}
		m.Files[a.Path] = &Node{
			Content: fmt.Appendf(nil, "snapshot of revision %d", saved.Revision),
			Owner:   "root",
			Group:   "root",
			Mode:    0o600,
			Data:    &store{Writes: WritesIn(content)},
			keys:    keys,
			auth:    view.SnapshotAuth(saved),
		}
		return nil
	case host.RestoreData:
		return m.restoreData(a)
	case host.ReplayLog:
		return m.replayLog(a)
	case host.CopyDir:
		return m.copyDir(a)
	case host.Note:
		m.Notes = append(slices.Clip(m.Notes), a.Line)
		return nil
	case host.Command: // the fake knows one program
		if len(a.Args) == 2 && a.Args[0] == "touch" {
			m.Lay(a.Args[1], "root", "root", 0o644, "")
		}
		return nil
	case host.AddUser:
		m.Users[a.Name] = true
		return nil
	}
	return fmt.Errorf("unknown act %T", a)
}

func (m *Machine) copyDir(a host.CopyDir) error {
	a.From = m.follow(a.From)
	switch {
	case a.From == a.Path:
		return errors.New("they are the same file")
	case m.Files[a.From] == nil || m.Files[path.Dir(a.Path)] == nil:
		return errors.New("no such file or directory")
	case m.Proc != nil:
		return errors.New("the fake's own rule: data was copied under a running etcd")
	}
	for _, p := range m.Under(a.Path) {
		delete(m.Files, p)
	}
	for _, p := range append(m.Under(a.From), a.From) {
		m.Files[a.Path+strings.TrimPrefix(p, a.From)] = m.Files[p]
	}
	return nil
}

// UtilityPath is the path of etcdutl.
const UtilityPath = "/usr/bin/etcdutl"

// restoreData simulates the restore by etcdutl and the move into the data directory.
func (m *Machine) restoreData(a host.RestoreData) error {
	snapshot, work := m.Files[a.Snapshot], m.Files[a.Work]
	switch {
	case m.Programs[a.Program] == "":
		return fmt.Errorf("%s: not found", a.Program)
	case snapshot == nil || work == nil || a.WALDir != "" && m.Files[a.WALWork] == nil:
		return errors.New("no such file or directory")
	case m.Files[path.Join(a.DataDir, "member")] != nil:
		return fmt.Errorf("mv: cannot overwrite '%s/member': File exists", a.DataDir)
	case !m.Users[a.Owner]:
		return fmt.Errorf("install: invalid user: %q", a.Owner)
	case m.Proc != nil:
		return errors.New("the fake's own rule: data was restored under a running etcd")
	}
	conf := config.Member{Name: a.Name, PeerURL: a.PeerURL, Token: a.Token, DataDir: a.DataDir, WALDir: a.WALDir}
	for _, one := range strings.Split(a.Initial, ",") {
		name, url, _ := strings.Cut(one, "=")
		conf.Initial = append(conf.Initial, config.Peer{Name: name, URL: url})
	}
	p := &Process{M: m, Conf: conf}
	if !p.found(time.Now()) {
		return errors.New("it is none of the initial cluster")
	}
	p.C.Revision = int64(Atoi(strings.TrimPrefix(string(snapshot.Content), "snapshot of revision "))) + a.Bump
	p.C.Compacted = p.C.Revision
	if p.C.restoredKeys != nil && !maps.Equal(p.C.restoredKeys, snapshot.keys) {
		return errors.New("the fake's own rule: members of one cluster are restored with different keys")
	}
	if p.C.restoredKeys == nil {
		p.C.restoredKeys = snapshot.keys
		p.C.restoreAuth(snapshot.auth)
		for key, value := range snapshot.keys {
			p.C.Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), ModRevision: p.C.Revision}
		}
	}
	if m.W.TracksData {
		p.C.restored = true
		p.Data.Writes, p.Data.index, p.Data.Revision = snapshot.Data.Writes, foundingIndex, p.C.Revision
		p.wrote(time.Now())
	}
	return nil
}

func (m *Machine) Write(a host.WriteFile) error {
	if d := m.Files[path.Dir(a.Path)]; d == nil || !d.dir {
		return fmt.Errorf("install: cannot create regular file %q: No such file or directory", a.Path)
	}
	if old := m.Files[a.Path]; old != nil && a.KeepAccess {
		a.Owner, a.Group, a.Mode = old.Owner, old.Group, old.Mode
	} else if !m.Users[a.Owner] {
		return fmt.Errorf("install: invalid user: %q", a.Owner)
	}
	if n := m.Files[a.Path]; n != nil && n.link != "" {
		return nil // the write follows the link to /dev/null
	}
	m.Files[a.Path] = &Node{Content: bytes.Clone(a.Content), Owner: a.Owner, Group: a.Group, Mode: a.Mode.Perm(), Since: time.Now()}
	return nil
}

func (m *Machine) setAside(a host.SetAside) error {
	to := host.AsidePath(a.Path, a.Stamp)
	var move []string
	for _, name := range m.Entries(a.Path) {
		if !strings.HasPrefix(name, host.AsidePrefix) && name != "lost+found" {
			move = append(move, name)
		}
	}
	if len(move) == 0 {
		return nil
	}
	inUse := func(dir string) bool { return view.IsWithin(dir, a.Path) || view.IsWithin(a.Path, dir) }
	if p := m.Proc; p != nil && (!p.Ready || inUse(path.Dir(view.BackendPath(p.Conf.DataDir))) || inUse(p.walDir())) {
		return errors.New("the fake's own rule: data was moved away under a running etcd")
	}
	if below := m.DirFacts(a.Path).Below; len(below) > 0 {
		return fmt.Errorf("mv: cannot move '%s' to '%s': Device or resource busy", below[0], to)
	}
	m.Files[to] = &Node{dir: true, Owner: "root", Group: "root", Mode: 0o700, Since: time.Now()}
	for _, name := range move {
		from := path.Join(a.Path, name)
		for _, p := range append(m.Under(from), from) {
			m.Files[path.Join(to, strings.TrimPrefix(p, a.Path))] = m.Files[p]
			delete(m.Files, p)
		}
	}
	m.detachWAL(to)
	return nil
}

// StopTime is how long etcd takes to stop. bootTime is how long it takes to read its data.

// claimed returns an error that names the holder if another run holds the host's lock.
func (m *Machine) claimed(a host.Claim) error {
	if m.Claim.Token != "" && m.Claim.Token != a.Token && !slices.Contains(a.Supersedes, m.Claim.Token) {
		return fmt.Errorf("%w: %s", host.ErrClaimed, m.Claim.Owner)
	}
	return nil
}
