package fake

import (
	"bytes"
	"context"
	"crypto/sha1"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A Cluster is the replicated state of a fake etcd cluster. Live members have applied all of
// it, learners lag behind, and dead members stay at their last index.
type Cluster struct {
	w  *world
	ID uint64
	// history distinguishes clusters that share an ID. For the first one, it equals the ID.
	history  uint64
	restored bool
	// restoredKeys are Patroni's keys in the snapshot that it was restored from.
	restoredKeys map[string]string
	Writes       []ClientWrite     // in its log
	matched      map[uint64]uint64 // the last term in which each member acknowledged entries

	Members  map[uint64]*MemberEntry
	Removed  map[uint64]time.Time
	removals []removalEntry
	Procs    map[uint64]*Process
	Applied  map[uint64]uint64
	beyond   map[uint64]uint64 // number of log entries after applied, not known to be committed
	runs     []walRun          // the log entries, by term

	Head, term uint64
	Leader     uint64
	Since      time.Time // when the leader was elected or lost

	Revision, Compacted int64
	before              int64 // the previous compact revision
	Keys                map[string]*mvccpb.KeyValue
	Leases              map[int64]*lease
	Alarms              map[uint64]string // by member ID
	Auth                bool
	Users               map[string]*User
	Roles               map[string][]*authpb.Permission
	DBSize              int64
	Unused              map[uint64]int64     // unused bytes in each member's database
	OverstatesUse       uint64               // a member that counts those as in use, as just after a compaction
	Busy                map[uint64]time.Time // members that are defragmenting, and unresponsive until then
	watchers, behind    int
	Stuck               map[uint64][]byte // members that keep presenting this certificate

	version        string    // cluster version (major.minor); "" until it is set
	settledVersion time.Time // since when the cluster version could change
	storage        string    // storage version; follows the cluster version
	Down           string    // downgrade target (major.minor); "" for none
	// Stale lists the members whose promotion is missing from a backend, and ghosts the
	// removed members that are still in it. The key is the ID of the member that owns the
	// backend.
	Stale, Ghosts map[uint64][]uint64

	// Overrides for the responses of single members, by ID.
	Lists map[uint64][]view.Member
	// LinearListError is the answer to each request for a linearizable member list.
	LinearListError error
	Hashes          map[uint64]uint32
	Forgot          map[uint64]int // compactions until a restarted member has the hash of the previous one
	Fsync           map[uint64]time.Duration
	Says            map[uint64]func(*pb.StatusResponse)
}

// A MemberEntry is one member in the member list.
type MemberEntry struct {
	ID                 uint64
	Name               string
	PeerURL, ClientURL string
	Learner            bool
	Advertised         []string // overrides ClientURL
}

type lease struct {
	ttl int64
	Due time.Time
	// patroni is the host whose Patroni renews it, and restarts counts the earlier processes of that Patroni.
	patroni  string
	restarts int
}

func (l *lease) renew(now time.Time) { l.Due = now.Add(time.Duration(l.ttl) * time.Second) }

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

func (w *world) cluster(id uint64) *Cluster {
	c, ok := w.Clusters[id]
	if !ok {
		c = &Cluster{
			w: w, ID: id, history: id, matched: map[uint64]uint64{}, Members: map[uint64]*MemberEntry{}, Removed: map[uint64]time.Time{}, Procs: map[uint64]*Process{}, Applied: map[uint64]uint64{}, beyond: map[uint64]uint64{},
			Head: foundingIndex, term: 1, runs: []walRun{{from: 1, term: 1}}, Revision: 1, Keys: map[string]*mvccpb.KeyValue{}, Leases: map[int64]*lease{}, Alarms: map[uint64]string{}, DBSize: 20 << 10,
			Stale: map[uint64][]uint64{}, Ghosts: map[uint64][]uint64{},
			Users: map[string]*User{}, Roles: map[string][]*authpb.Permission{},
			Unused: map[uint64]int64{}, Busy: map[uint64]time.Time{},
			Lists: map[uint64][]view.Member{}, Hashes: map[uint64]uint32{}, Forgot: map[uint64]int{}, Fsync: map[uint64]time.Duration{}, Says: map[uint64]func(*pb.StatusResponse){},
		}
		w.Clusters[id] = c
	}
	return c
}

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
	for _, f := range []string{conf.CAFile, conf.CertFile, conf.KeyFile} {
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

// monitor raises or lowers the cluster version, after a delay, once all members allow another
// version.
func (c *Cluster) monitor(now time.Time) (moved bool) {
	const takes = 4 * time.Second
	low, all := "", true
	for id := range c.Members {
		p := c.Procs[id]
		if p == nil || !p.Ready {
			all = false
			continue
		}
		if line := view.MinorVersion(p.Version); low == "" || line < low {
			low = line
		}
	}
	want := low
	if c.Down != "" {
		want = c.Down
	}
	if c.Leader == 0 || !all || want == c.version && (c.Down == "" || c.storage == c.version && c.Down != low) {
		c.settledVersion = time.Time{}
		return false
	}
	if c.settledVersion.IsZero() {
		c.settledVersion = now
	}
	if c.version != "" && now.Sub(c.settledVersion) < takes {
		return false
	}
	c.settledVersion = time.Time{}
	if c.Down != "" && c.Down == low { // all members run the target version
		c.Down = ""
	}
	c.version, c.storage = want, want
	c.Head++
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

// WALHead returns the start of a WAL segment: a CRC record and a metadata record, each in its
// own frame.
func WALHead(member, cluster uint64) []byte {
	var meta []byte
	meta = protowire.AppendVarint(protowire.AppendTag(meta, 1, protowire.VarintType), member)
	meta = protowire.AppendVarint(protowire.AppendTag(meta, 2, protowire.VarintType), cluster)
	return slices.Concat(WALFrame(4, nil), WALFrame(1, meta), make([]byte, 512))
}

// WALFrame frames a walpb.Record. Its CRC is only correct up to the first record of a WAL that
// has data.
func WALFrame(kind uint64, data []byte) []byte {
	return datadir.Frame(kind, data, crc32.Update(0, castagnoli(), data))
}

// LogOf returns the whole WAL of a member, as it is on disk.
func (c *Cluster) LogOf(id, commit uint64) []byte {
	var crc uint32
	var b []byte
	removed := map[uint64]uint64{}
	for _, r := range c.removals {
		removed[r.index] = r.member
	}
	add := func(kind uint64, fields ...uint64) {
		var data []byte
		for i, n := range fields {
			data = protowire.AppendVarint(protowire.AppendTag(data, protowire.Number(i+1), protowire.VarintType), n)
		}
		if kind == entryRecord && fields[0] == 1 { // a raftpb.ConfChange
			data = protowire.AppendBytes(protowire.AppendTag(data, 4, protowire.BytesType), protowire.AppendVarint([]byte{2 << 3, 1, 3 << 3}, removed[fields[2]]))
		} else if kind == entryRecord && c.w.TracksData {
			data = protowire.AppendString(protowire.AppendTag(data, 4, protowire.BytesType), view.ID(c.runAt(fields[2]).history))
		} else if kind == entryRecord {
			data = protowire.AppendString(protowire.AppendTag(data, 4, protowire.BytesType), "a request")
		}
		crc = crc32.Update(crc, castagnoli(), data)
		b = append(b, datadir.Frame(kind, data, crc)...)
	}
	add(crcRecord)
	add(metadataRecord, id, c.ID)
	add(snapshotRecord, 0, 0)
	for i := uint64(1); i <= commit+c.beyond[id]; i++ {
		var entryType uint64
		if removed[i] != 0 && c.w.TracksData {
			entryType = 1
		}
		add(entryRecord, entryType, c.runAt(i).term, i)
		if c.restored && i == foundingIndex {
			add(snapshotRecord, i, 1)
		}
	}
	if commit > 0 {
		add(stateRecord, c.runAt(commit).term, 0, commit)
	}
	return append(b, make([]byte, 4096)...)
}

func (c *Cluster) runAt(index uint64) (found walRun) {
	for _, r := range c.runs {
		if r.from <= index {
			found = r
		}
	}
	return found
}

// Voters returns the IDs of the voters, sorted.
func (c *Cluster) Voters() []uint64 {
	var ids []uint64
	for id, e := range c.Members {
		if !e.Learner {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Connected reports whether a member is running and can reach its peers.
func (c *Cluster) Connected(id uint64) bool {
	p := c.Procs[id]
	return p != nil && p.Booted && (!p.M.Partitioned || len(c.Members) == 1) && p.exitAt.IsZero()
}

func (c *Cluster) quorum() bool {
	n, alive := c.Voters(), 0
	for _, id := range n {
		if c.Connected(id) {
			alive++
		}
	}
	return len(n) > 0 && alive >= view.Quorum(len(n))
}

func (c *Cluster) elect(now time.Time) {
	if !c.quorum() {
		return
	}
	for _, id := range c.Voters() {
		if c.Connected(id) && (c.Leader == 0 || c.Applied[id] > c.Applied[c.Leader]) {
			c.Leader = id
		}
	}
	if c.w.TracksData && c.electedWithoutWrites() {
		return
	}
	c.NextTerm()
	c.Since = now
}

// NextTerm starts a new term and appends an entry. The new leader gives every lease its whole TTL again.
func (c *Cluster) NextTerm() {
	for _, l := range c.Leases {
		l.renew(time.Now())
	}
	c.term++
	c.Head++
	c.runs = append(slices.Clip(c.runs), walRun{from: c.Head, term: c.term, history: c.history})
}

func (c *Cluster) tick(now time.Time) (moved bool) {
	e, listed := c.Members[c.Leader]
	switch {
	case c.Leader != 0 && (!listed || e.Learner || !c.Connected(c.Leader)):
		c.Leader, c.Since = 0, now
		return true
	case c.Leader != 0 && !c.quorum():
		c.Leader, c.Since = 0, now // CheckQuorum
		return true
	case c.Leader == 0 && c.quorum() && now.Sub(c.Since) >= electionTime:
		c.elect(now)
		return true
	}
	for _, id := range slices.Sorted(maps.Keys(c.Procs)) {
		p := c.Procs[id]
		if at, gone := c.Removed[id]; gone && p.exitAt.IsZero() && !c.w.TracksData {
			p.exitAt, p.code = at.Add(time.Second), 0
			return true
		}
		if e := c.Members[id]; e != nil && c.Connected(id) && !p.Ready && c.Leader != 0 && now.Sub(p.Joined) >= publishTime && (c.Applied[id] > 0 || !e.Learner || now.Sub(p.Joined) >= c.w.Transfer) {
			if e.Learner && e.Name == "" && c.w.Swallows {
				p.swallowed = true
				p.M.Files[path.Join(p.Conf.DataDir, "member/snap/0000000000000002-0000000000000009.snap")] = &Node{Owner: "etcd", Group: "etcd", Mode: 0o600}
			}
			p.Ready = !p.swallowed || now.Sub(p.Joined) >= 7*time.Second
			if !p.Ready && e.Name != "" {
				continue
			}
			e.Name, e.ClientURL, p.M.log = p.Conf.Name, p.Conf.ClientURL, "ready to serve client requests"
			for _, other := range c.Procs { // members that apply the publish entry store the whole member entry
				if other.repairsData() {
					c.Stale[other.ID] = slices.DeleteFunc(slices.Clone(c.Stale[other.ID]), func(stale uint64) bool { return stale == id })
				}
			}
			c.Head++
			if e.Learner {
				p.Joined = now
			}
			moved = true
		}
	}
	moved = c.monitor(now) || moved
	for _, id := range slices.Sorted(maps.Keys(c.Procs)) {
		if p := c.Procs[id]; c.Connected(id) && c.Leader != 0 && p.Ready {
			if has := c.Head - c.lag(p, now); has != c.Applied[id] {
				if c.Applied[id] = has; c.w.TracksData {
					p.Replicate()
				}
				p.wrote(now)
			}
		}
	}
	for id, until := range c.Busy {
		if !now.Before(until) {
			delete(c.Busy, id)
			c.Unused[id] = LeftUnused
			moved = true
		}
	}
	if c.Leader != 0 {
		for _, id := range slices.Sorted(maps.Keys(c.Leases)) {
			if c.isRenewedByPatroni(c.Leases[id]) {
				c.Leases[id].renew(now)
			}
			if now.After(c.Leases[id].Due) {
				c.Revoke(id)
			}
		}
	}
	return moved
}

// lag returns how many entries a learner is behind. The number decreases over time.
func (c *Cluster) lag(p *Process, now time.Time) uint64 {
	if e := c.Members[p.ID]; e == nil || !e.Learner || c.w.Lag == 0 {
		return 0
	}
	left := c.w.LagTime - now.Sub(p.Joined)
	if left <= 0 {
		return 0
	}
	return min(c.Head-1, uint64(float64(c.w.Lag)*float64(left)/float64(c.w.LagTime)))
}

func (c *Cluster) Revoke(id int64) {
	delete(c.Leases, id)
	for k, kv := range c.Keys {
		if kv.Lease == id {
			delete(c.Keys, k)
			c.Revision++
		}
	}
	c.Head++
}

// connectedFor reports whether a voter's connection to the queried member has lasted for
// etcd's HealthInterval.
func (c *Cluster) connectedFor(id, asked uint64, now time.Time) bool {
	if !c.Connected(id) {
		return false
	}
	since := c.Procs[id].Joined
	if mine := c.Procs[asked].Joined; mine.After(since) {
		since = mine
	}
	return id == asked || now.Sub(since) >= plan.HealthInterval
}

func (c *Cluster) active(asked uint64, now time.Time) (n int) {
	for _, id := range c.Voters() {
		if c.connectedFor(id, asked, now) {
			n++
		}
	}
	return n
}

func (c *Cluster) AddLearner(asked uint64, url string, now time.Time) (*MemberEntry, error) {
	if n := len(c.Voters()); n > 1 && c.active(asked, now) < view.Quorum(n+1) {
		return nil, rpctypes.ErrUnhealthy
	}
	c.Head++ // even if the entry is rejected when it is applied
	salt := now.Unix()
	if c.w.TimelessIDs {
		salt = int64(len(c.Removed))
	}
	sum := sha1.Sum(fmt.Appendf(nil, "%s%d", url, salt))
	id := binary.BigEndian.Uint64(sum[:8])
	if _, gone := c.Removed[id]; gone {
		return nil, rpctypes.ErrMemberNotFound
	}
	if _, there := c.Members[id]; there {
		return nil, rpctypes.ErrMemberExist
	}
	for _, e := range c.Members {
		if e.PeerURL == url {
			return nil, rpctypes.ErrPeerURLExist
		}
	}
	for _, e := range c.Members {
		if e.Learner {
			return nil, rpctypes.ErrTooManyLearners
		}
	}
	e := &MemberEntry{ID: id, PeerURL: url, Learner: true}
	c.Members[id] = e
	return e, nil
}

func (c *Cluster) Promote(id uint64) error {
	e, ok := c.Members[id]
	if !ok {
		return rpctypes.ErrMemberNotFound
	}
	if !e.Learner {
		return rpctypes.ErrMemberNotLearner
	}
	// The leader's information may be stale: a learner that was stopped after it caught up is
	// still promoted.
	if float64(c.Applied[id]) < 0.9*float64(c.Head) {
		return rpctypes.ErrMemberLearnerNotReady
	}
	started := 1
	for _, v := range c.Voters() {
		if c.Members[v].Name != "" {
			started++
		}
	}
	if started < view.Quorum(len(c.Voters())+1) {
		return rpctypes.ErrMemberNotEnoughStarted
	}
	e.Learner = false
	c.Head++
	return nil
}

func (c *Cluster) Remove(asked, id uint64, now time.Time) error {
	e, ok := c.Members[id]
	if !ok {
		return rpctypes.ErrMemberNotFound
	}
	if !e.Learner {
		n, started := len(c.Voters()), 0
		for _, v := range c.Voters() {
			if v != id && c.Members[v].Name != "" {
				started++
			}
		}
		if n == 1 || started < view.Quorum(n-1) {
			return rpctypes.ErrMemberNotEnoughStarted
		}
		if (c.Connected(id) || id == asked) && c.active(asked, now)-1 < 1+(n-1)/2 {
			return rpctypes.ErrUnhealthy
		}
	}
	delete(c.Members, id)
	c.Removed[id] = now
	c.Head++
	c.removals = append(slices.Clip(c.removals), removalEntry{c.Head, id})
	if p := c.Procs[id]; c.w.TracksData && p != nil && p.Ready && !p.M.Partitioned { // the leader sends it the commit index
		p.Replicate()
		p.Enter(c)
	}
	return nil
}

// --- Etcd ---

// A Client is one operator's connection to a member.
type Client struct {
	w        *world
	op       *Operator
	endpoint string
}

// What a call requires.
const (
	local  = iota // only the member itself
	voter         // a voter, but no quorum
	linear        // a quorum
)

func gone(ctx context.Context) error {
	<-ctx.Done()
	if errors.Is(ctx.Err(), context.Canceled) {
		return status.Error(codes.Canceled, "context canceled")
	}
	return status.Error(codes.DeadlineExceeded, "context deadline exceeded")
}

// call waits for the member, and for a quorum if that is required, and then runs f.
func (e *Client) call(ctx context.Context, what string, needs int, f func(c *Cluster, p *Process, now time.Time) error) error {
	if e.op.Dead.Load() {
		return ErrKilled
	}
	if err := wait.Sleep(ctx, latency); err != nil {
		return gone(ctx)
	}
	for {
		again, err := e.try(ctx, what, needs, f)
		if !again {
			return err
		}
		if wait.Sleep(ctx, 20*time.Millisecond) != nil {
			return gone(ctx)
		}
		if e.op.Dead.Load() {
			return ErrKilled
		}
	}
}

// login is the only request that needs no user.
const login = "login"

func (e *Client) try(ctx context.Context, what string, needs int, f func(c *Cluster, p *Process, now time.Time) error) (again bool, err error) {
	w := e.w
	w.Mu.Lock()
	unlock := w.Mu.Unlock
	defer func() { unlock() }()
	hang := func() (bool, error) {
		w.Mu.Unlock()
		unlock = func() {}
		return false, gone(ctx)
	}
	w.Tick()
	m, ok := w.Machines[view.HostOfURL(e.endpoint)]
	if !ok || !m.On || m.Hidden {
		return hang()
	}
	p := m.Proc
	if p == nil || !p.Booted || !p.servesClientsOn(urlPort(e.endpoint)) || m.Rejects == view.EndpointPort(e.endpoint) {
		return false, status.Error(codes.Unavailable, fmt.Sprintf(`connection error: desc = "transport: Error while dialing: dial tcp %s: connect: connection refused"`, view.WithoutScheme(e.endpoint)))
	}
	if !p.Ready {
		return true, nil
	}
	if problem := e.op.stranger(p); problem != "" {
		return false, status.Error(codes.Unavailable, problem)
	}
	c, now := p.C, time.Now()
	if _, busy := c.Busy[p.ID]; busy {
		return true, nil
	}
	if c.Auth && e.op.User == "" && what != login {
		return false, rpctypes.ErrUserEmpty
	}
	if u := c.Users[e.op.User]; c.Auth && u != nil && e.op.Site.Password != "" && u.Password != e.op.Site.Password {
		return false, rpctypes.ErrAuthFailed
	}
	if entry := c.Members[p.ID]; needs != local && entry != nil && entry.Learner {
		return false, rpctypes.ErrGRPCNotSupportedForLearner
	}
	if needs == linear && (c.Leader == 0 || !c.quorum() || !c.Connected(p.ID)) {
		return true, nil
	}
	trouble := w.injectFault(e.endpoint, what)
	if trouble.Err != nil {
		return false, trouble.Err
	}
	if trouble.Drop {
		return hang()
	}
	err = f(c, p, now)
	switch {
	case err != nil:
	case slices.Contains([]string{"add", "promote", "remove", "move", "downgrade", "defrag", "compact", "disarm", "put", "delete", "grant", "revoke"}, what):
		w.Sent = append(w.Sent, what+" at "+m.Name)
	}
	w.Tick()
	if trouble.Lost {
		return hang()
	}
	if trouble.Late > 0 {
		w.Mu.Unlock()
		unlock = func() {}
		if wait.Sleep(ctx, trouble.Late) != nil {
			return false, gone(ctx)
		}
	}
	return false, err
}

func (c *Cluster) header(p *Process) *pb.ResponseHeader {
	if c.w.TracksData {
		return &pb.ResponseHeader{ClusterId: c.ID, MemberId: p.ID, Revision: p.Data.Revision, RaftTerm: c.runAt(p.Data.index).term}
	}
	return &pb.ResponseHeader{ClusterId: c.ID, MemberId: p.ID, Revision: c.Revision, RaftTerm: c.term}
}

func (e *Client) Status(ctx context.Context) (r *pb.StatusResponse, err error) {
	err = e.call(ctx, "status", local, func(c *Cluster, p *Process, now time.Time) error {
		r = &pb.StatusResponse{
			Header: c.header(p), Version: p.Version, DbSize: c.DBSize + c.Unused[p.ID], DbSizeInUse: c.DBSize, DbSizeQuota: p.Conf.QuotaBytes,
			Leader: c.Leader, RaftTerm: c.term, RaftIndex: c.Head, RaftAppliedIndex: c.Applied[p.ID],
		}
		if c.OverstatesUse == p.ID {
			r.DbSizeInUse = r.DbSize
		}
		if c.w.TracksData {
			r.RaftTerm, r.RaftIndex = r.Header.RaftTerm, p.Data.index
		}
		if view.MinorVersion(p.Version) > "3.5" {
			r.StorageVersion = c.storage + ".0"
			r.DowngradeInfo = &pb.DowngradeInfo{Enabled: c.Down != "", TargetVersion: c.Down + ".0"}
		}
		if p.ID != c.Leader && now.Sub(c.Since) < gossipTime || p.M.Partitioned && !c.Connected(p.ID) {
			r.Leader = 0
		}
		if en := c.Members[p.ID]; en != nil && en.Learner {
			r.IsLearner, r.RaftIndex = true, c.Applied[p.ID]
		}
		for _, id := range slices.Sorted(maps.Keys(c.Alarms)) {
			r.Errors = append(r.Errors, fmt.Sprintf("memberID:%d alarm:%s ", id, c.Alarms[id]))
		}
		if lie := c.Says[p.ID]; lie != nil {
			lie(r)
		}
		return nil
	})
	return r, err
}

func (c *Cluster) List() []*pb.Member {
	var all []*pb.Member
	for _, id := range slices.Sorted(maps.Keys(c.Members)) {
		m := c.Members[id]
		p := &pb.Member{ID: id, Name: m.Name, PeerURLs: []string{m.PeerURL}, IsLearner: m.Learner}
		if m.ClientURL != "" {
			p.ClientURLs = []string{m.ClientURL}
		}
		if m.Advertised != nil {
			p.ClientURLs = m.Advertised
		}
		all = append(all, p)
	}
	return all
}

func (e *Client) Members(ctx context.Context, linearizable bool) (r *pb.MemberListResponse, err error) {
	needs := voter
	if linearizable {
		needs = linear
	}
	err = e.call(ctx, "members", needs, func(c *Cluster, p *Process, _ time.Time) error {
		if linearizable && c.LinearListError != nil {
			return c.LinearListError
		}
		r = &pb.MemberListResponse{Header: c.header(p), Members: c.List()}
		if c.w.TracksData {
			r.Members = p.Data.members
		}
		if lie, ok := c.Lists[p.ID]; ok && !linearizable {
			r.Members = nil
			for _, m := range lie {
				r.Members = append(r.Members, &pb.Member{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, IsLearner: m.Learner})
			}
		}
		return nil
	})
	return r, err
}

func (e *Client) AddLearner(ctx context.Context, url string) (r *pb.MemberAddResponse, err error) {
	err = e.call(ctx, "add", linear, func(c *Cluster, p *Process, now time.Time) error {
		m, err := c.AddLearner(p.ID, url, now)
		if err != nil {
			return err
		}
		r = &pb.MemberAddResponse{Header: c.header(p), Member: &pb.Member{ID: m.ID, PeerURLs: []string{url}, IsLearner: true}, Members: c.List()}
		return nil
	})
	return r, err
}

func (e *Client) UpdatePeerURL(ctx context.Context, id uint64, url string) error {
	return e.call(ctx, "update", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		if c.Members[id] == nil {
			return rpctypes.ErrMemberNotFound
		}
		c.Members[id].PeerURL = url
		c.Head++
		return nil
	})
}

func (e *Client) Promote(ctx context.Context, id uint64) error {
	return e.call(ctx, "promote", linear, func(c *Cluster, _ *Process, _ time.Time) error { return c.Promote(id) })
}

func (e *Client) Remove(ctx context.Context, id uint64) error {
	return e.call(ctx, "remove", linear, func(c *Cluster, p *Process, now time.Time) error { return c.Remove(p.ID, id, now) })
}

func (e *Client) MoveLeader(ctx context.Context, to uint64) error {
	return e.call(ctx, "move", linear, func(c *Cluster, p *Process, now time.Time) error {
		if c.Leader != p.ID {
			return rpctypes.ErrNotLeader
		}
		if m, ok := c.Members[to]; !ok || m.Learner {
			return rpctypes.ErrBadLeaderTransferee
		}
		if !c.Connected(to) {
			return status.Error(codes.Unknown, "etcdserver: request timed out, leader transfer took too long")
		}
		c.Leader, c.Since = to, now
		c.NextTerm()
		return nil
	})
}

func (e *Client) ClusterVersion(ctx context.Context) (v string, err error) {
	err = e.call(ctx, "version", local, func(c *Cluster, _ *Process, _ time.Time) error {
		if c.version != "" {
			v = c.version + ".0"
		}
		return nil
	})
	return v, err
}

func (e *Client) Downgrade(ctx context.Context, to string) error {
	return e.call(ctx, "downgrade", linear, func(c *Cluster, p *Process, _ time.Time) error {
		switch {
		case to == "" && c.Down == "":
			return status.Error(codes.Unknown, "etcdserver: no inflight downgrade job")
		case to != "" && c.Down != "":
			return status.Error(codes.Unknown, "etcdserver: cluster has a downgrade job in progress")
		case to != "" && view.MinorVersion(p.Version) <= "3.5":
			return status.Error(codes.Unimplemented, "the fake's own rule: 3.5 does not go down")
		}
		c.Down = to
		return nil
	})
}

func (e *Client) HashKV(ctx context.Context, revision int64) (r *pb.HashKVResponse, err error) {
	err = e.call(ctx, "hash", voter, func(c *Cluster, p *Process, _ time.Time) error {
		switch {
		case revision == c.before && c.before > 0 && c.Forgot[p.ID] == 0:
		case revision < c.Compacted:
			return rpctypes.ErrCompacted
		case revision > c.Revision, revision > c.Compacted && c.DBSize > observe.MaxRecentHashSize && !errors.Is(c.full(), rpctypes.ErrCorrupt):
			return fmt.Errorf("the fake's own rule: revision %d is hashed, %d is the compacted one", revision, c.Compacted)
		case c.DBSize > guard.MaxHashedSize && !errors.Is(c.full(), rpctypes.ErrCorrupt):
			return errors.New("the fake's own rule: a large database may be read for its hash while writes wait")
		}
		h := fnv.New32()
		fmt.Fprint(h, revision)
		for _, w := range p.Data.UpTo(revision) {
			fmt.Fprint(h, w)
		}
		r = &pb.HashKVResponse{Header: c.header(p), Hash: h.Sum32() + c.Hashes[p.ID], CompactRevision: c.Compacted}
		return nil
	})
	return r, err
}

func (e *Client) Compacted(ctx context.Context) (rev int64, err error) {
	err = e.call(ctx, "compacted", voter, func(c *Cluster, _ *Process, _ time.Time) error {
		rev = c.Compacted
		return nil
	})
	return rev, err
}

func (e *Client) Snapshot(ctx context.Context) (r io.ReadCloser, err error) {
	err = e.call(ctx, "snapshot", voter, func(c *Cluster, p *Process, _ time.Time) error {
		b := slices.Clone(SnapshotBytes())
		if view.MinorVersion(p.Version) == "3.5" || len(c.leaders()) > 0 {
			var err error
			if b, err = BackendOf(c, p.ID); err != nil {
				return err
			}
		}
		if c.w.TracksData {
			db, err := p.Data.database()
			if err != nil {
				return err
			}
			b = WithSum(db)
		}
		b, err := withUsers(b, c.Users)
		if err != nil {
			return err
		}
		if e.w.Violate {
			b[len(b)/2] ^= 1
		}
		r = io.NopCloser(bytes.NewReader(b))
		return nil
	})
	return r, err
}

// DefragTime is the duration of a defragmentation. LeftUnused is the unused space that remains
// even in a freshly written database.
const (
	DefragTime = 3 * time.Second
	LeftUnused = 24 << 10
)

// Defragment continues even if its caller is gone. Unlike etcd, the fake rejects defragmenting
// two members at once, or the leader of a cluster with other voters.
func (e *Client) Defragment(ctx context.Context) error {
	err := e.call(ctx, "defrag", local, func(c *Cluster, p *Process, now time.Time) error {
		switch {
		case c.Leader == p.ID && len(c.Voters()) > 1:
			return errors.New("the fake's own rule: a leader is defragmented")
		case len(c.Busy) > 0:
			return errors.New("the fake's own rule: two are defragmented at once")
		}
		c.Busy[p.ID] = now.Add(DefragTime)
		return nil
	})
	if err != nil {
		return err
	}
	return e.call(ctx, "defragged", local, func(*Cluster, *Process, time.Time) error { return nil })
}

func (e *Client) Compact(ctx context.Context, revision int64) error {
	return e.call(ctx, "compact", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		switch {
		case errors.Is(c.full(), rpctypes.ErrCorrupt):
			return rpctypes.ErrCorrupt
		case revision > c.Revision:
			return rpctypes.ErrFutureRev
		case revision <= c.Compacted:
			return rpctypes.ErrCompacted
		}
		c.before, c.Compacted = c.Compacted, revision
		for id := range c.Forgot {
			c.Forgot[id] = max(0, c.Forgot[id]-1)
		}
		c.Head++
		return nil
	})
}

func (e *Client) Disarm(ctx context.Context, id uint64, kind string) error {
	return e.call(ctx, "disarm", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		if c.Alarms[id] == kind {
			delete(c.Alarms, id)
		}
		c.Head++
		return nil
	})
}

func (e *Client) Behind(ctx context.Context) (n int, err error) {
	err = e.call(ctx, "watchers", voter, func(c *Cluster, _ *Process, _ time.Time) error {
		n = c.behind
		return nil
	})
	return n, err
}

func (e *Client) Served(ctx context.Context) (cert []byte, err error) {
	err = e.call(ctx, "served", local, func(_ *Cluster, p *Process, _ time.Time) error {
		cert = p.M.File(p.Conf.CertFile).Content // read again at each handshake
		if old := p.C.Stuck[p.ID]; old != nil {
			cert = old
		}
		return nil
	})
	return cert, err
}

func (e *Client) Watchers(ctx context.Context) (n int, err error) {
	err = e.call(ctx, "watchers", voter, func(c *Cluster, _ *Process, _ time.Time) error {
		n = c.watchers
		return nil
	})
	return n, err
}

func (e *Client) Fsync(ctx context.Context) (d time.Duration, err error) {
	err = e.call(ctx, "fsync", local, func(c *Cluster, p *Process, _ time.Time) error {
		d = c.Fsync[p.ID]
		return nil
	})
	return d, err
}

func (e *Client) Auth() pb.AuthClient   { return authClient{e: e} }
func (e *Client) KV() clientv3.KV       { return clientv3.NewKVFromKVClient(kvClient{e: e}, nil) }
func (e *Client) Lease() clientv3.Lease { return leaseClient{e: e} }
func (e *Client) Close() error          { return nil }

// A User is an etcd user.
type User struct {
	Password string
	Roles    []string
}

// authClient implements the server side of users and roles.
type authClient struct {
	pb.AuthClient
	e *Client
}

func (a authClient) change(ctx context.Context, f func(c *Cluster) error) error {
	return a.e.call(ctx, "auth", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		c.Head++
		return f(c)
	})
}

func (a authClient) UserList(ctx context.Context, _ *pb.AuthUserListRequest, _ ...grpc.CallOption) (r *pb.AuthUserListResponse, err error) {
	err = a.e.call(ctx, "auth read", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		r = &pb.AuthUserListResponse{Users: slices.Sorted(maps.Keys(c.Users))}
		return nil
	})
	return r, err
}

func (a authClient) UserGet(ctx context.Context, in *pb.AuthUserGetRequest, _ ...grpc.CallOption) (r *pb.AuthUserGetResponse, err error) {
	err = a.e.call(ctx, "auth read", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		r = &pb.AuthUserGetResponse{Roles: c.Users[in.Name].Roles}
		return nil
	})
	return r, err
}

func (a authClient) RoleList(ctx context.Context, _ *pb.AuthRoleListRequest, _ ...grpc.CallOption) (r *pb.AuthRoleListResponse, err error) {
	err = a.e.call(ctx, "auth read", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		r = &pb.AuthRoleListResponse{Roles: slices.Sorted(maps.Keys(c.Roles))}
		return nil
	})
	return r, err
}

func (a authClient) RoleGet(ctx context.Context, in *pb.AuthRoleGetRequest, _ ...grpc.CallOption) (r *pb.AuthRoleGetResponse, err error) {
	err = a.e.call(ctx, "auth read", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		r = &pb.AuthRoleGetResponse{Perm: c.Roles[in.Role]}
		return nil
	})
	return r, err
}

func (a authClient) RoleAdd(ctx context.Context, in *pb.AuthRoleAddRequest, _ ...grpc.CallOption) (*pb.AuthRoleAddResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		if _, exists := c.Roles[in.Name]; exists {
			return rpctypes.ErrRoleAlreadyExist
		}
		c.Roles[in.Name] = []*authpb.Permission{}
		return nil
	})
}

func (a authClient) RoleGrantPermission(ctx context.Context, in *pb.AuthRoleGrantPermissionRequest, _ ...grpc.CallOption) (*pb.AuthRoleGrantPermissionResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		c.Roles[in.Name] = append(c.Roles[in.Name], in.Perm)
		return nil
	})
}

func (a authClient) UserDelete(ctx context.Context, in *pb.AuthUserDeleteRequest, _ ...grpc.CallOption) (*pb.AuthUserDeleteResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		delete(c.Users, in.Name)
		return nil
	})
}

func (a authClient) UserAdd(ctx context.Context, in *pb.AuthUserAddRequest, _ ...grpc.CallOption) (*pb.AuthUserAddResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		if c.Users[in.Name] != nil {
			return rpctypes.ErrUserAlreadyExist
		}
		c.Users[in.Name] = &User{Password: in.Password}
		return nil
	})
}

func (a authClient) UserGrantRole(ctx context.Context, in *pb.AuthUserGrantRoleRequest, _ ...grpc.CallOption) (*pb.AuthUserGrantRoleResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		c.Users[in.User].Roles = append(c.Users[in.User].Roles, in.Role)
		return nil
	})
}

func (a authClient) AuthEnable(ctx context.Context, _ *pb.AuthEnableRequest, _ ...grpc.CallOption) (*pb.AuthEnableResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		if u := c.Users["root"]; u == nil || !slices.Contains(u.Roles, "root") {
			return rpctypes.ErrRootUserNotExist
		}
		c.Auth = true
		return nil
	})
}

// AuthDisable implements pb.AuthClient.
func (a authClient) AuthDisable(ctx context.Context, _ *pb.AuthDisableRequest, _ ...grpc.CallOption) (*pb.AuthDisableResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		c.Auth = false
		return nil
	})
}

func (a authClient) Authenticate(ctx context.Context, in *pb.AuthenticateRequest, _ ...grpc.CallOption) (*pb.AuthenticateResponse, error) {
	return nil, a.e.call(ctx, login, linear, func(c *Cluster, _ *Process, _ time.Time) error {
		switch u := c.Users[in.Name]; {
		case !c.Auth:
			return rpctypes.ErrAuthNotEnabled
		case u == nil || u.Password != in.Password:
			return rpctypes.ErrAuthFailed
		}
		return nil
	})
}

// kvClient implements the server side of the KV calls that the lock and the probes use.
type kvClient struct {
	pb.KVClient
	e *Client
}

func (k kvClient) Range(ctx context.Context, in *pb.RangeRequest, _ ...grpc.CallOption) (r *pb.RangeResponse, err error) {
	needs := linear
	if in.Serializable {
		needs = local
	}
	err = k.e.call(ctx, "get", needs, func(c *Cluster, p *Process, _ time.Time) error {
		if err := c.full(); errors.Is(err, rpctypes.ErrCorrupt) {
			return err
		}
		r = c.read(p, in)
		return nil
	})
	return r, err
}

func (c *Cluster) read(p *Process, in *pb.RangeRequest) *pb.RangeResponse {
	r := &pb.RangeResponse{Header: c.header(p)}
	keys := c.Keys
	if strings.HasPrefix(string(in.Key), "/pg/") {
		keys = view.MergeFacts(c.memberKeys(), c.Keys)
	}
	for _, k := range slices.Sorted(maps.Keys(keys)) {
		isInRange := k >= string(in.Key) && (k < string(in.RangeEnd) || string(in.RangeEnd) == "\x00")
		if k == string(in.Key) || isInRange {
			r.Count++
			if !in.CountOnly {
				r.Kvs = append(r.Kvs, keys[k])
			}
		}
	}
	return r
}

func (c *Cluster) full() error {
	for _, a := range c.Alarms {
		switch a {
		case "NOSPACE":
			return rpctypes.ErrNoSpace
		case "CORRUPT":
			return rpctypes.ErrCorrupt
		}
	}
	return nil
}

func (c *Cluster) Put(in *pb.PutRequest) error {
	if err := c.full(); err != nil {
		return err
	}
	if _, ok := c.Leases[in.Lease]; in.Lease != 0 && !ok {
		return rpctypes.ErrLeaseNotFound
	}
	c.Revision++
	c.Head++
	kv := &mvccpb.KeyValue{Key: in.Key, Value: in.Value, Lease: in.Lease, CreateRevision: c.Revision, ModRevision: c.Revision, Version: 1}
	if old := c.Keys[string(in.Key)]; old != nil {
		kv.CreateRevision, kv.Version = old.CreateRevision, old.Version+1
	}
	c.Keys[string(in.Key)] = kv
	return nil
}

func (k kvClient) Put(ctx context.Context, in *pb.PutRequest, _ ...grpc.CallOption) (r *pb.PutResponse, err error) {
	err = k.e.call(ctx, "put", linear, func(c *Cluster, p *Process, _ time.Time) error {
		r = &pb.PutResponse{Header: c.header(p)}
		return c.Put(in)
	})
	return r, err
}

func (k kvClient) DeleteRange(ctx context.Context, in *pb.DeleteRangeRequest, _ ...grpc.CallOption) (r *pb.DeleteRangeResponse, err error) {
	err = k.e.call(ctx, "delete", linear, func(c *Cluster, p *Process, _ time.Time) error {
		if _, ok := c.Keys[string(in.Key)]; ok {
			delete(c.Keys, string(in.Key))
			c.Revision++
		}
		c.Head++
		r = &pb.DeleteRangeResponse{Header: c.header(p)}
		return nil
	})
	return r, err
}

func (k kvClient) Txn(ctx context.Context, in *pb.TxnRequest, _ ...grpc.CallOption) (r *pb.TxnResponse, err error) {
	err = k.e.call(ctx, "put", linear, func(c *Cluster, p *Process, _ time.Time) error {
		if err := c.full(); err != nil {
			return err
		}
		r = &pb.TxnResponse{Header: c.header(p), Succeeded: true}
		for _, cmp := range in.Compare {
			kv := c.Keys[string(cmp.Key)]
			if kv == nil {
				kv = &mvccpb.KeyValue{}
			}
			switch cmp.Target {
			case pb.Compare_CREATE:
				r.Succeeded = r.Succeeded && kv.CreateRevision == cmp.GetCreateRevision()
			case pb.Compare_MOD:
				r.Succeeded = r.Succeeded && kv.ModRevision == cmp.GetModRevision()
			case pb.Compare_VALUE:
				r.Succeeded = r.Succeeded && bytes.Equal(kv.Value, cmp.GetValue())
			default:
				return fmt.Errorf("the fake knows no comparison %v", cmp.Target)
			}
		}
		ops := in.Failure
		if r.Succeeded {
			ops = in.Success
		}
		for _, op := range ops {
			switch {
			case op.GetRequestPut() != nil:
				if err := c.Put(op.GetRequestPut()); err != nil {
					return err
				}
				r.Responses = append(r.Responses, &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: &pb.PutResponse{}}})
			case op.GetRequestDeleteRange() != nil:
				delete(c.Keys, string(op.GetRequestDeleteRange().Key))
			case op.GetRequestRange() != nil:
				r.Responses = append(r.Responses, &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: c.read(p, op.GetRequestRange())}})
			default:
				return fmt.Errorf("the fake knows no operation %v", op)
			}
		}
		return nil
	})
	return r, err
}

// leaseClient implements the lease calls that the lock uses.
type leaseClient struct {
	clientv3.Lease
	e *Client
}

var leaseIDs atomic.Int64

func (l leaseClient) Grant(ctx context.Context, ttl int64) (r *clientv3.LeaseGrantResponse, err error) {
	err = l.e.call(ctx, "grant", linear, func(c *Cluster, _ *Process, now time.Time) error {
		if err := c.full(); err != nil {
			return err
		}
		id := leaseIDs.Add(1)
		c.Leases[id] = &lease{ttl: ttl, Due: now.Add(time.Duration(ttl) * time.Second)}
		c.Head++
		r = &clientv3.LeaseGrantResponse{ID: clientv3.LeaseID(id), TTL: ttl}
		return nil
	})
	return r, err
}

func (l leaseClient) Revoke(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseRevokeResponse, error) {
	err := l.e.call(ctx, "revoke", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		if _, ok := c.Leases[int64(id)]; !ok {
			return rpctypes.ErrLeaseNotFound
		}
		c.Revoke(int64(id))
		return nil
	})
	return &clientv3.LeaseRevokeResponse{}, err
}

func (l leaseClient) TimeToLive(ctx context.Context, id clientv3.LeaseID, _ ...clientv3.LeaseOption) (r *clientv3.LeaseTimeToLiveResponse, err error) {
	err = l.e.call(ctx, "ttl", linear, func(c *Cluster, _ *Process, now time.Time) error {
		r = &clientv3.LeaseTimeToLiveResponse{ID: id, TTL: -1}
		if le, ok := c.Leases[int64(id)]; ok {
			r.TTL, r.GrantedTTL = int64(le.Due.Sub(now)/time.Second), le.ttl
		}
		return nil
	})
	return r, err
}

func (l leaseClient) KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (r *clientv3.LeaseKeepAliveResponse, err error) {
	err = l.e.call(ctx, "keepalive", linear, func(c *Cluster, _ *Process, now time.Time) error {
		le, ok := c.Leases[int64(id)]
		if !ok {
			return rpctypes.ErrLeaseNotFound
		}
		le.renew(now)
		r = &clientv3.LeaseKeepAliveResponse{ID: id, TTL: le.ttl}
		return nil
	})
	return r, err
}

func (e *Client) Health(ctx context.Context) (h etcdclient.Health, err error) {
	err = e.call(ctx, "fsync", local, func(c *Cluster, p *Process, _ time.Time) error {
		h.Fsync = c.Fsync[p.ID]
		for _, m := range e.w.Machines {
			if o := m.Proc; o != nil && o != p && o.C == c { // like etcd, it does not notice dropped packets
				h.Peers = append(h.Peers, o.ID)
			}
		}
		return nil
	})
	return h, err
}

func (e *Client) Ping(ctx context.Context) error {
	_, err := e.ClusterVersion(ctx)
	return err
}
