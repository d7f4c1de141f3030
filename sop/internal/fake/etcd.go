package fake

import (
	"maps"
	"path"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/sop/view"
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
	AuthRevision        uint64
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
	if c.w.large == nil {
		c.tickLeases(now)
	}
	return moved
}

func (c *Cluster) tickLeases(now time.Time) {
	if c.Leader == 0 {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(c.Leases)) {
		if c.isRenewedByPatroni(c.Leases[id]) {
			c.Leases[id].renew(now)
		}
		if now.After(c.Leases[id].Due) {
			c.Revoke(id)
		}
	}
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
