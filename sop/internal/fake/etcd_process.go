package fake

import (
	"cmp"
	"crypto/sha1"
	"encoding/binary"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file has the life of an etcd process: its start, its first cluster, and its exit.

// A Process is one running etcd process.
type Process struct {
	M       *Machine
	Pid     int
	Since   time.Time
	Version string // of its binary, which may have been replaced since it started
	Conf    config.Member
	trust   []byte // the CAs that it read at startup
	Booted  bool   // it has read or created its data
	Ready   bool   // it has published its attributes and serves clients
	Joined  time.Time
	C       *Cluster
	ID      uint64
	Data    store
	exitAt  time.Time
	code    int
	// swallowed is set if its raft snapshot already contained its publish entry, so that it
	// keeps waiting for that entry.
	swallowed bool
}

const (
	electionTime = 1200 * time.Millisecond
	publishTime  = 60 * time.Millisecond
	gossipTime   = 20 * time.Millisecond // until followers learn of a new leader
)

func urlPort(url string) int {
	if i := strings.LastIndex(url, ":"); i >= 0 {
		return Atoi(url[i+1:])
	}
	return 0
}

func (p *Process) listens(port int) bool {
	return hasPort(port, p.Conf.PeerURL, p.Conf.ListenPeer) || p.Ready && p.servesClientsOn(port)
}

func (p *Process) servesClientsOn(port int) bool {
	return hasPort(port, p.Conf.ClientURL, p.Conf.ListenClient)
}

// hasPort reports whether a member has a port as its advertised one, or beside that.
func hasPort(port int, advertised string, listen []string) bool {
	listens := func(port int) bool { return slices.Contains(view.PortsIn(strings.Join(listen, ",")), port) }
	return urlPort(advertised) == port || listens(urlPort(advertised)) && listens(port)
}

// End terminates the process. A leader that is stopped gracefully transfers its leadership.
func (p *Process) End(politely bool) {
	p.M.Proc = nil
	if p.C == nil || p.C.Procs[p.ID] != p {
		return
	}
	c := p.C
	delete(c.Procs, p.ID)
	if c.Leader == p.ID {
		c.Leader, c.Since = 0, time.Now()
		if politely {
			c.elect(time.Now())
		}
	}
}

func (p *Process) die(now time.Time, after time.Duration, code int) {
	p.exitAt, p.code = now.Add(after), code
}

func (p *Process) walDir() string {
	if p.Conf.WALDir != "" {
		return p.Conf.WALDir
	}
	return p.M.follow(path.Join(p.Conf.DataDir, "member/wal"))
}

// beginsLog reports whether the process can create a WAL in a separate WAL directory. etcd
// creates a temporary directory next to it, deletes the WAL directory with its contents, and
// renames the temporary one.
func (p *Process) beginsLog() bool {
	m, dir := p.M, p.Conf.WALDir
	in := m.Files[path.Dir(dir)]
	return dir == "" || in != nil && in.Owner == "etcd" && !m.Mounts[dir] &&
		!slices.ContainsFunc(m.Under(dir), func(name string) bool { return m.Files[name].Owner != "etcd" })
}

// logPath returns the path of the process's only WAL file.
func (p *Process) logPath() string {
	return path.Join(p.walDir(), "0000000000000000-0000000000000000.wal")
}

// wrote updates the WAL and the database, unless they were deleted.
func (p *Process) wrote(now time.Time) {
	for _, name := range []string{p.logPath(), view.BackendPath(p.Conf.DataDir)} {
		if file := p.M.Files[name]; file != nil {
			later := *file
			if later.Since = now; p.M.W.TracksData {
				later.Data = new(p.Data)
			}
			p.M.Files[name] = &later
		}
	}
}

// bootUp simulates what etcd does between starting and becoming ready.
func (p *Process) bootUp(now time.Time) {
	m := p.M
	conf, err := m.Configured()
	p.Conf, m.log = conf, ""
	isNamesake := func(peer config.Peer) bool { return peer.Name == conf.Name && peer.URL != conf.PeerURL }
	if m.W.TracksData && slices.ContainsFunc(conf.Initial, isNamesake) && !m.DirFacts(conf.DataDir).WAL {
		p.fatal(now, "--initial-cluster has URLs that are missing from --initial-advertise-peer-urls")
		return
	}
	if d := m.Files[conf.DataDir]; err != nil || d == nil || d.Owner != "etcd" || m.Version == "" || conf.Check() != nil {
		p.die(now, 0, 1)
		return
	}
	// Without a CA for clients, it asks them for no certificate.
	for _, f := range []string{cmp.Or(conf.CAFile, conf.CertFile), conf.CertFile, conf.KeyFile} {
		if !m.File(f).Exists && strings.HasPrefix(conf.PeerURL, "https:") {
			p.die(now, 0, 1)
			return
		}
	}
	if _, taken := m.Listeners[urlPort(conf.PeerURL)]; taken {
		p.die(now, 0, 1)
		return
	}
	if other := m.W.Machines[view.HostOfURL(conf.PeerURL)]; m.W.TracksData && other != m {
		p.fatal(now, "listen tcp "+view.WithoutScheme(conf.PeerURL)+": bind: cannot assign requested address")
		return
	}
	p.trust = m.File(conf.CAFile).Content
	d := m.DirFacts(conf.DataDir)
	if conf.WALDir != "" {
		d = m.DirFacts(conf.WALDir)
	}
	switch {
	case d.WAL && m.W.TracksData:
		if !p.openData(now) {
			return
		}
	case d.WAL:
		who, err := view.Identify(d.WALHead)
		if err != nil {
			p.die(now, 0, 1)
			return
		}
		p.C, p.ID = m.W.cluster(who.Cluster), who.Member
		if _, gone := p.C.Removed[p.ID]; gone && len(p.C.Procs) > 0 {
			p.Booted = true
			p.die(now, time.Second, 0) // its peers answer 410 Gone
			return
		}
	case !p.beginsLog():
		p.die(now, 0, 1)
		return
	case m.StartsWithDefaults:
		p.foundWithDefaults()
	case conf.State == config.StateNew:
		if !p.found(now) {
			p.fatal(now, "member "+view.ID(p.ID)+" has already been bootstrapped")
			return
		}
	default:
		if !p.join() {
			p.fatal(now, "cannot fetch cluster info from peer urls")
			return
		}
	}
	if m.W.Starts != nil && !m.W.Starts(m) || !p.tolerates() {
		p.die(now, 0, 1)
		return
	}
	p.Booted, p.Joined = true, now
	p.C.Procs[p.ID] = p
}

// repairsData reports whether this is a 3.5 release that repairs the membership data in its backend.
func (p *Process) repairsData() bool {
	return view.MinorVersion(p.Version) == "3.5" && p.Version >= "3.5.32"
}

// tolerates reports whether this version of etcd can start with the member's data.
func (p *Process) tolerates() bool {
	line := view.MinorVersion(p.Version)
	switch {
	case p.C.version != "" && line < p.C.version && line < p.C.storage:
		return false // "invalid downgrade; server version is lower than determined cluster version"
	case p.repairsData():
		delete(p.C.Ghosts, p.ID)
	case line >= "3.6" && len(p.C.Stale[p.ID]) > 1:
		return false // "membership: too many learner members in cluster"
	}
	return true
}

// found creates the data of a member of a new cluster.
func (p *Process) found(now time.Time) bool {
	var ids []uint64
	self := false
	for _, peer := range p.Conf.Initial {
		ids = append(ids, view.ExpectedMemberID(peer.URL, p.Conf.Token))
		self = self || peer.Name == p.Conf.Name && peer.URL == p.Conf.PeerURL
	}
	if !self {
		return false
	}
	slices.Sort(ids)
	var b []byte
	for _, id := range ids {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	sum := sha1.Sum(b)
	c := p.M.W.cluster(binary.BigEndian.Uint64(sum[:8]))
	p.ID = view.ExpectedMemberID(p.Conf.PeerURL, p.Conf.Token)
	if p.M.W.TracksData {
		if c = p.foundingHistory(c); c == nil {
			return false
		}
	} else if c.Applied[p.ID] > 0 && len(c.Procs) > 0 {
		return false
	}
	if len(c.Members) == 0 {
		c.Since = now
		for _, peer := range p.Conf.Initial {
			id := view.ExpectedMemberID(peer.URL, p.Conf.Token)
			c.Members[id] = &MemberEntry{ID: id, Name: peer.Name, PeerURL: peer.URL}
		}
	}
	p.C = c
	p.writeData()
	return true
}

// join creates the data of a member that was added to an existing cluster.
func (p *Process) join() bool {
	for _, peer := range p.Conf.Initial {
		other, ok := p.M.W.Machines[view.HostOfURL(peer.URL)]
		if !ok || peer.URL == p.Conf.PeerURL || other.Proc == nil || !other.Proc.Booted || p.M.dial(view.WithoutScheme(peer.URL)) != "" {
			continue
		}
		c := other.Proc.C
		if len(c.Members) != len(p.Conf.Initial) {
			return false // "member count is unequal"
		}
		for _, e := range c.Members {
			if !slices.ContainsFunc(p.Conf.Initial, func(i config.Peer) bool { return i.URL == e.PeerURL }) {
				return false
			}
			if e.PeerURL == p.Conf.PeerURL {
				p.C, p.ID = c, e.ID
			}
		}
		if p.C == nil || !slices.Contains(p.Conf.Initial, config.Peer{Name: p.Conf.Name, URL: p.Conf.PeerURL}) {
			return false
		}
		p.writeData()
		return true
	}
	return false // no peer answers
}

func (p *Process) writeData() {
	m := p.M
	for _, d := range []string{path.Join(p.Conf.DataDir, "member"), p.walDir(), path.Join(p.Conf.DataDir, "member/snap")} {
		if m.Files[d] == nil {
			m.Mkdir(d, "etcd", "etcd", 0o700)
		}
	}
	now := time.Now()
	m.Files[p.logPath()] = &Node{Content: WALHead(p.ID, p.C.ID), Owner: "etcd", Group: "etcd", Mode: 0o600, Since: now}
	m.Files[path.Join(p.Conf.DataDir, "member/snap/db")] = &Node{Content: []byte("database"), Owner: "etcd", Group: "etcd", Mode: 0o600, Since: now}
	if m.W.TracksData {
		p.Data = store{member: p.ID, Revision: 1, members: p.C.List()}
		p.Enter(p.C)
	}
}
