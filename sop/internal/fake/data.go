package fake

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The data of single members, in a world with TracksData, and what etcd does when members with one
// cluster ID and different histories meet.

// foundingIndex is the last raft index of a cluster that has never had a leader.
const foundingIndex = 10

// A ClientWrite is an acknowledged write to a key of its own.
type ClientWrite struct {
	Key      int
	Revision int64
	Index    uint64 // only in a cluster's log
}

// A removalEntry is the raft entry that removes a member.
type removalEntry struct{ index, member uint64 }

// A store is one member's data, in its process or in its files.
type store struct {
	history, member uint64
	index           uint64 // zero until it has heard from a leader
	Revision        int64
	Deficit         int64 // the revisions that it has lost
	Writes          []ClientWrite
	members         []*pb.Member
}

func (s store) UpTo(revision int64) []ClientWrite {
	return slices.DeleteFunc(slices.Clone(s.Writes), func(w ClientWrite) bool { return w.Revision > revision })
}

// patroniKeys returns the keys of Patroni and of a pause. They have no history, and so count as of the first revision.
func (c *Cluster) patroniKeys() (all []*mvccpb.KeyValue) {
	if c == nil {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(c.Keys)) {
		if strings.HasPrefix(key, "/pg/") || strings.HasPrefix(key, view.PauseKeys) {
			all = append(all, &mvccpb.KeyValue{Key: []byte(key), Value: c.Keys[key].Value, ModRevision: 1})
		}
	}
	return all
}

// database returns the store as a backend file, which also has some keys of the first revision.
func (s store) database(keys ...*mvccpb.KeyValue) ([]byte, error) {
	dir, err := os.MkdirTemp("", "backend")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	last := int64(1)
	for _, w := range s.Writes {
		keys, last = append(keys, &mvccpb.KeyValue{Key: fmt.Appendf(nil, "/write/%d@%d;", w.Key, w.Revision), Value: []byte("x"), ModRevision: w.Revision}), w.Revision
	}
	if s.Revision > last {
		keys = append(keys, &mvccpb.KeyValue{Key: []byte(view.LockKey), ModRevision: s.Revision})
	}
	members := map[string]string{}
	for _, m := range s.members {
		members[view.ID(m.ID)] = fmt.Sprintf(`{"id":%d,"peerURLs":[%q],"isLearner":%v,"name":%q}`, m.ID, m.PeerURLs[0], m.IsLearner, m.Name)
	}
	b, err := BackendBytes(path.Join(dir, "db"), len(keys), members, s.index, keys...)
	return b[:max(0, len(b)-sha256.Size)], err
}

var writePattern = regexp.MustCompile(`/write/(\d+)@(\d+);`)

// WritesIn returns the writes in a file that database has made.
func WritesIn(file []byte) (all []ClientWrite) {
	for _, m := range writePattern.FindAllSubmatch(file, -1) {
		all = append(all, ClientWrite{Key: Atoi(string(m[1])), Revision: int64(Atoi(string(m[2])))})
	}
	return all
}

// encode returns the content of a WAL or a database.
func (n *Node) encode(w *world, name string) ([]byte, error) {
	if path.Ext(name) == ".wal" {
		log := w.Clusters[n.Data.history].LogOf(n.Data.member, n.Data.index)
		if n.Damaged { // a record with a wrong checksum, before the unused space
			log = slices.Insert(log, len(log)-4096, WALFrame(entryRecord, []byte("damaged"))...)
		}
		return log, nil
	}
	if n.Damaged {
		return make([]byte, 32<<10), nil
	}
	database, err := n.Data.database(w.Clusters[n.Data.history].patroniKeys()...)
	if c := w.Clusters[n.Data.history]; c != nil && err == nil {
		return c.databaseWithAuth(database)
	}
	return database, err
}

// Configured returns the configuration of a machine's next start.
func (m *Machine) Configured() (config.Member, error) {
	if !m.W.TracksData || strings.Contains(m.Known, config.ConfPath) { // a host without a sibling gets Pigsty's layout
		return config.ParseMember(m.File(config.ConfPath).Content)
	}
	if m.W.ConfPath != config.UnitPath {
		return config.ParseConf(config.FormOf(m.W.ConfPath), m.File(m.W.ConfPath).Content)
	}
	return config.ParseMember(flagPattern.ReplaceAll(bytes.Join(flagPattern.FindAll([]byte(m.Known), -1), []byte("\n")), []byte("$1: $2")))
}

var flagPattern = regexp.MustCompile(`--([a-z-]+)[= ](\S+)`)

// Linked reports whether the etcd on a machine exchanges messages with its peers.
func (m *Machine) Linked() bool {
	return m.Proc != nil && m.Proc.Booted && !m.Partitioned && m.Proc.exitAt.IsZero() && !m.isBlockedByPeers()
}

func (p *Process) fatal(now time.Time, message string) {
	p.M.log = fmt.Sprintf(`{"level":"fatal","msg":%q}`, message)
	p.die(now, 0, 1)
}

// openData reads the files of a member that has run before.
func (p *Process) openData(now time.Time) bool {
	log, db := p.M.Files[p.logPath()], p.M.Files[view.BackendPath(p.Conf.DataDir)]
	switch {
	case db.Damaged:
		p.fatal(now, "failed to open database: invalid database")
		return false
	case log.Damaged:
		p.fatal(now, "failed to read WAL, cannot be repaired: walpb: crc mismatch")
		return false
	}
	p.Data, p.ID = *db.Data, db.Data.member
	c := p.M.W.Clusters[p.Data.history]
	if p.M.ForceNew {
		c = c.fork(p.Data)
		for id := range c.Members {
			if id != p.ID {
				delete(c.Members, id)
				c.Removed[id] = now
			}
		}
		p.Data.members = c.List()
	}
	p.Enter(c)
	return true
}

// Enter makes the process a part of a history.
func (p *Process) Enter(c *Cluster) {
	if p.Booted {
		delete(p.C.Procs, p.ID)
		c.Procs[p.ID] = p
	}
	p.C, p.Data.history, c.Applied[p.ID] = c, c.history, p.Data.index
	p.wrote(time.Now())
}

// foundWithDefaults creates the cluster of one that a start without settings leaves behind.
func (p *Process) foundWithDefaults() {
	who := view.DefaultIdentity()
	p.C, p.ID = p.M.W.cluster(who.Cluster).namesake(), who.Member
	p.C.Members[p.ID] = &MemberEntry{ID: p.ID, Name: "default", PeerURL: "http://localhost:2380"}
	p.M.StartsWithDefaults = false
	p.writeData()
}

// namesake returns a new, empty history with the ID of c.
func (c *Cluster) namesake() *Cluster {
	n := c.w.cluster(c.ID + uint64(len(c.w.Clusters)))
	n.ID = c.ID
	return n
}

// fork returns a history that continues from one member's data.
func (c *Cluster) fork(from store) *Cluster {
	n := c.namesake()
	n.Head, n.Revision, n.Compacted, n.restored = max(from.index, foundingIndex), from.Revision+from.Deficit, min(c.Compacted, from.Revision), c.restored
	n.term, n.version, n.storage, n.Removed = c.runAt(n.Head).term, c.version, c.storage, maps.Clone(c.Removed)
	n.runs = slices.DeleteFunc(slices.Clone(c.runs), func(r walRun) bool { return r.from > n.Head })
	n.removals = slices.DeleteFunc(slices.Clone(c.removals), func(r removalEntry) bool { return r.index > n.Head })
	n.Writes = slices.DeleteFunc(slices.Clone(c.Writes), func(w ClientWrite) bool { return w.Index > n.Head })
	for _, m := range from.members {
		n.Members[m.ID] = &MemberEntry{ID: m.ID, Name: m.Name, PeerURL: m.PeerURLs[0], Learner: m.IsLearner}
		for _, u := range m.ClientURLs {
			n.Members[m.ID].ClientURL = u
		}
		delete(n.Removed, m.ID)
	}
	return n
}

// foundingHistory returns the history that a member without data begins with state new. It returns
// nil if the first peer that answers knows that the member has served before.
func (p *Process) foundingHistory(first *Cluster) *Cluster {
	for _, peer := range p.Conf.Initial {
		if other := p.M.W.Machines[view.HostOfURL(peer.URL)]; other.Linked() && !p.M.Partitioned {
			if e := other.Proc.C.Members[p.ID]; e != nil && e.ClientURL != "" {
				return nil
			}
			break
		}
	}
	for _, key := range slices.Sorted(maps.Keys(p.M.W.Clusters)) {
		if c := p.M.W.Clusters[key]; c.ID == first.ID && c.term == 1 {
			return c
		}
	}
	return first.namesake()
}

// meetPeers applies what a running member learns from its peers, and reports whether that changed it.
func (p *Process) meetPeers(now time.Time) bool {
	if p.Data.index == 0 && p.C.Leader != 0 && p.C.matched[p.ID] == p.C.term {
		p.fatal(now, "tocommit(21) is out of range [lastIndex(0)]")
		return true
	}
	for _, peer := range p.Data.members {
		other := p.M.W.Machines[view.HostOfURL(peer.PeerURLs[0])]
		if other == nil || other == p.M || !other.Linked() || other.Proc.C.ID != p.C.ID {
			continue
		}
		theirs := other.Proc.C
		if _, gone := theirs.Removed[p.ID]; gone { // 410 Gone
			p.die(now, time.Second, 0)
			return true
		}
		blank := p.Data.index == 0 && other.Proc.Data.index > 0
		if theirs != p.C && theirs.Members[p.ID] != nil && p.C.Leader == 0 && (blank || theirs.Leader != 0) {
			p.Data = store{member: p.ID, Revision: 1, members: theirs.List()} // their leader overwrites it
			p.Enter(theirs)
			return true
		}
	}
	return false
}

// electedWithoutWrites begins another history if members that have lost their logs have elected one
// that lacks committed writes.
func (c *Cluster) electedWithoutWrites() bool {
	data := c.Procs[c.Leader].Data
	if !slices.ContainsFunc(c.Writes, func(w ClientWrite) bool { return w.Index > data.index }) {
		return false
	}
	n := c.fork(data)
	for id, p := range c.Procs {
		if c.Connected(id) {
			p.Enter(n)
		}
	}
	c.Leader = 0
	return true
}

// Replicate applies the cluster's log. A member without data first gets the leader's.
func (p *Process) Replicate() {
	c, s := p.C, &p.Data
	if leader := c.Procs[c.Leader].Data; s.index == 0 {
		s.index, s.Writes, s.Deficit = leader.index, leader.Writes, leader.Deficit
	}
	for _, w := range c.Writes {
		if w.Index > s.index {
			s.Writes = append(slices.Clip(s.Writes), ClientWrite{Key: w.Key, Revision: w.Revision - s.Deficit})
		}
	}
	s.index, s.Revision, c.matched[p.ID] = c.Head, c.Revision-s.Deficit, c.term
	if c.Members[p.ID] != nil {
		s.members = c.List()
	}
}

// A walRun is a sequence of raft entries with the same term.
type walRun struct {
	from, term uint64
	history    uint64 // in which they were written
}

// The types of a walpb.Record.
const (
	metadataRecord = iota + 1
	entryRecord
	stateRecord
	crcRecord
	snapshotRecord
)

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }
