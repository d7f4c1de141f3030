package sop

import (
	"bytes"
	"crypto/sha256"
	"fmt"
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
)

// The data of single members, in a world with tracksData, and what etcd does when members with one
// cluster ID and different histories meet.

// foundingIndex is the last raft index of a cluster that has never had a leader.
const foundingIndex = 10

// A clientWrite is an acknowledged write to a key of its own.
type clientWrite struct {
	key      int
	revision int64
	index    uint64 // only in a cluster's log
}

// A removalEntry is the raft entry that removes a member.
type removalEntry struct{ index, member uint64 }

// A store is one member's data, in its process or in its files.
type store struct {
	history, member uint64
	index           uint64 // zero until it has heard from a leader
	revision        int64
	deficit         int64 // the revisions that it has lost
	writes          []clientWrite
	members         []*pb.Member
}

func (s store) upTo(revision int64) []clientWrite {
	return slices.DeleteFunc(slices.Clone(s.writes), func(w clientWrite) bool { return w.revision > revision })
}

// database returns the store as a backend file.
func (s store) database() ([]byte, error) {
	dir, err := os.MkdirTemp("", "backend")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var keys []*mvccpb.KeyValue
	last := int64(1)
	for _, w := range s.writes {
		keys, last = append(keys, &mvccpb.KeyValue{Key: fmt.Appendf(nil, "/write/%d@%d;", w.key, w.revision), Value: []byte("x"), ModRevision: w.revision}), w.revision
	}
	if s.revision > last {
		keys = append(keys, &mvccpb.KeyValue{Key: []byte(LockKey), ModRevision: s.revision})
	}
	members := map[string]string{}
	for _, m := range s.members {
		members[ID(m.ID)] = fmt.Sprintf(`{"id":%d,"peerURLs":[%q],"isLearner":%v,"name":%q}`, m.ID, m.PeerURLs[0], m.IsLearner, m.Name)
	}
	b, err := backendBytes(path.Join(dir, "db"), len(keys), members, s.index, keys...)
	return b[:max(0, len(b)-sha256.Size)], err
}

var writePattern = regexp.MustCompile(`/write/(\d+)@(\d+);`)

// writesIn returns the writes in a file that database has made.
func writesIn(file []byte) (all []clientWrite) {
	for _, m := range writePattern.FindAllSubmatch(file, -1) {
		all = append(all, clientWrite{key: atoi(string(m[1])), revision: int64(atoi(string(m[2])))})
	}
	return all
}

// encode returns the content of a WAL or a database.
func (n *node) encode(w *world, name string) ([]byte, error) {
	if path.Ext(name) == ".wal" {
		log := w.clusters[n.data.history].logOf(n.data.member, n.data.index)
		if n.damaged { // a record with a wrong checksum, before the unused space
			log = slices.Insert(log, len(log)-4096, walFrame(entryRecord, []byte("damaged"))...)
		}
		return log, nil
	}
	if n.damaged {
		return make([]byte, 32<<10), nil
	}
	return n.data.database()
}

// configured returns the configuration of a machine's next start.
func (m *machine) configured() (config.Member, error) {
	if !m.w.tracksData || strings.Contains(m.known, config.ConfPath) { // a host without a sibling gets Pigsty's layout
		return config.ParseMember(m.file(config.ConfPath).Content)
	}
	if m.w.confPath != config.UnitPath {
		return config.ParseConf(config.FormOf(m.w.confPath), m.file(m.w.confPath).Content)
	}
	return config.ParseMember(flagPattern.ReplaceAll(bytes.Join(flagPattern.FindAll([]byte(m.known), -1), []byte("\n")), []byte("$1: $2")))
}

var flagPattern = regexp.MustCompile(`--([a-z-]+)[= ](\S+)`)

// linked reports whether the etcd on a machine exchanges messages with its peers.
func (m *machine) linked() bool {
	return m.proc != nil && m.proc.booted && !m.apart && m.proc.exitAt.IsZero()
}

func (p *proc) fatal(now time.Time, message string) {
	p.m.log = fmt.Sprintf(`{"level":"fatal","msg":%q}`, message)
	p.die(now, 0, 1)
}

// openData reads the files of a member that has run before.
func (p *proc) openData(now time.Time) bool {
	log, db := p.m.files[p.logPath()], p.m.files[databaseIn(p.conf.DataDir)]
	switch {
	case db.damaged:
		p.fatal(now, "failed to open database: invalid database")
		return false
	case log.damaged:
		p.fatal(now, "failed to read WAL, cannot be repaired: walpb: crc mismatch")
		return false
	}
	p.data, p.id = *db.data, db.data.member
	c := p.m.w.clusters[p.data.history]
	if p.m.forceNew {
		c = c.fork(p.data)
		for id := range c.members {
			if id != p.id {
				delete(c.members, id)
				c.removed[id] = now
			}
		}
		p.data.members = c.list()
	}
	p.enter(c)
	return true
}

// enter makes the process a part of a history.
func (p *proc) enter(c *cluster) {
	if p.booted {
		delete(p.c.procs, p.id)
		c.procs[p.id] = p
	}
	p.c, p.data.history, c.applied[p.id] = c, c.history, p.data.index
	p.wrote(time.Now())
}

// namesake returns a new, empty history with the ID of c.
func (c *cluster) namesake() *cluster {
	n := c.w.cluster(c.id + uint64(len(c.w.clusters)))
	n.id = c.id
	return n
}

// fork returns a history that continues from one member's data.
func (c *cluster) fork(from store) *cluster {
	n := c.namesake()
	n.head, n.revision, n.compacted, n.restored = max(from.index, foundingIndex), from.revision+from.deficit, min(c.compacted, from.revision), c.restored
	n.term, n.version, n.storage, n.removed = c.runAt(n.head).term, c.version, c.storage, maps.Clone(c.removed)
	n.runs = slices.DeleteFunc(slices.Clone(c.runs), func(r run) bool { return r.from > n.head })
	n.removals = slices.DeleteFunc(slices.Clone(c.removals), func(r removalEntry) bool { return r.index > n.head })
	n.writes = slices.DeleteFunc(slices.Clone(c.writes), func(w clientWrite) bool { return w.index > n.head })
	for _, m := range from.members {
		n.members[m.ID] = &entry{id: m.ID, name: m.Name, peerURL: m.PeerURLs[0], learner: m.IsLearner}
		for _, u := range m.ClientURLs {
			n.members[m.ID].clientURL = u
		}
		delete(n.removed, m.ID)
	}
	return n
}

// foundingHistory returns the history that a member without data begins with state new. It returns
// nil if the first peer that answers knows that the member has served before.
func (p *proc) foundingHistory(first *cluster) *cluster {
	for _, peer := range p.conf.Initial {
		if other := p.m.w.machines[hostPart(peer.URL)]; other.linked() && !p.m.apart {
			if e := other.proc.c.members[p.id]; e != nil && e.clientURL != "" {
				return nil
			}
			break
		}
	}
	for _, key := range slices.Sorted(maps.Keys(p.m.w.clusters)) {
		if c := p.m.w.clusters[key]; c.id == first.id && c.term == 1 {
			return c
		}
	}
	return first.namesake()
}

// meetPeers applies what a running member learns from its peers, and reports whether that changed it.
func (p *proc) meetPeers(now time.Time) bool {
	if p.data.index == 0 && p.c.leader != 0 && p.c.matched[p.id] == p.c.term {
		p.fatal(now, "tocommit(21) is out of range [lastIndex(0)]")
		return true
	}
	for _, peer := range p.data.members {
		other := p.m.w.machines[hostPart(peer.PeerURLs[0])]
		if other == p.m || !other.linked() || other.proc.c.id != p.c.id {
			continue
		}
		theirs := other.proc.c
		if _, gone := theirs.removed[p.id]; gone { // 410 Gone
			p.die(now, time.Second, 0)
			return true
		}
		blank := p.data.index == 0 && other.proc.data.index > 0
		if theirs != p.c && theirs.members[p.id] != nil && p.c.leader == 0 && (blank || theirs.leader != 0) {
			p.data = store{member: p.id, revision: 1, members: theirs.list()} // their leader overwrites it
			p.enter(theirs)
			return true
		}
	}
	return false
}

// electedWithoutWrites begins another history if members that have lost their logs have elected one
// that lacks committed writes.
func (c *cluster) electedWithoutWrites() bool {
	data := c.procs[c.leader].data
	if !slices.ContainsFunc(c.writes, func(w clientWrite) bool { return w.index > data.index }) {
		return false
	}
	n := c.fork(data)
	for id, p := range c.procs {
		if c.connected(id) {
			p.enter(n)
		}
	}
	c.leader = 0
	return true
}

// replicate applies the cluster's log. A member without data first gets the leader's.
func (p *proc) replicate() {
	c, s := p.c, &p.data
	if leader := c.procs[c.leader].data; s.index == 0 {
		s.index, s.writes, s.deficit = leader.index, leader.writes, leader.deficit
	}
	for _, w := range c.writes {
		if w.index > s.index {
			s.writes = append(slices.Clip(s.writes), clientWrite{key: w.key, revision: w.revision - s.deficit})
		}
	}
	s.index, s.revision, c.matched[p.id] = c.head, c.revision-s.deficit, c.term
	if c.members[p.id] != nil {
		s.members = c.list()
	}
}
