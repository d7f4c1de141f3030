package sop

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A Site is the environment in which procedures run: the inventory and the state next to
// it, the hosts, and the connections to members. It does not know whether its hosts are
// real or belong to a lab.
type Site struct {
	Inventory string // path of the inventory file or directory
	Group     string // inventory group of the etcd hosts
	// Edit selects how the inventory is updated: edit, patch (only show the diff) or none.
	Edit string

	// Loaded is the inventory as the caller has read it with a Loader, which then reads
	// it again when it changes; nil to have a zero Loader read it.
	Loaded *inventory.Inventory

	State string  // directory next to the inventory for journals, snapshots and recorded state
	PKI   pki.Dir // files/pki

	Hosts func(spec inventory.Host) (host.Host, error)
	Dial  Dialer
	// Named are the TLS files that the user specified for Dial; empty if none.
	Named ClientFiles
	User  string // RBAC user that Dial logs in as; empty if none
	// Password is that user's password. It must never be printed.
	Password string
	// DialAs returns a Dialer that logs in. If it is set and Password is not, the password
	// in the members' etcd.pass is used when one is needed.
	DialAs func(user, password string) Dialer

	// Ask runs a program on the admin host and returns its version; nil if programs are not
	// run here.
	Ask func(ctx context.Context, program string) (string, error)

	// Etcdutl runs etcdutl with these arguments on the admin host, to restore the data for
	// hosts that have none. Package lab/etcdutl provides it. If it is nil, every host needs one.
	Etcdutl func(args []string) error

	// Free returns the free space for a path on the admin host; nil to skip that check.
	Free func(path string) int64

	// Resolve returns the addresses of a host that the inventory lists by name; nil if names
	// cannot be resolved.
	Resolve func(ctx context.Context, name string) ([]string, error)

	// Progress, if not nil, is called each time that an observation finishes a host.
	Progress func(done, total int)

	Now       func() time.Time
	Random    io.Reader
	Deadlines Deadlines
	Self      Holder // identifies this process in locks
	Meter     *Meter // of Dial's connections; may be nil

	mu        sync.Mutex
	conns     map[string]Etcd
	hosts     map[string]host.Host
	slow      map[string]miss // by endpoint; those that timed out in the last observation
	lock      *lock
	logs      map[string]readLog // by host
	programs  map[string]Program // last result of reading each program to install, by path
	lastView  View
	preloaded *loadedInventory     // by Connect, before the first observation
	edited    *inventory.Inventory // as this run left it
	lags      map[uint64][]uint64
	seen      []View            // observations of the last second, and one older one
	target    string            // etcd version to upgrade to; empty if there is no upgrade
	waived    []string          // see View
	badDonors map[string]string // see View; replaced, never modified

	recovering bool       // see View
	restores   bool       // see View
	building   sync.Mutex // held by buildData
	unpacked   unpackedBackup

	survey   atomic.Pointer[copySurvey]
	rulesOff dataRules // set only by tests

	passwordSought  bool   // the members' etcd.pass was read
	passwordProblem string // why that gave no password

	clientMu  sync.Mutex // held while the ClientRecord is changed
	adminMu   sync.Mutex // held while the admin host's state is read
	admin     AdminView
	adminKept bool // admin is still current
}

// ErrInventory means that the inventory cannot be used.
var ErrInventory = errors.New("inventory")

// ErrGround is an infrastructure error: a lab, SSH or Docker failed.
var ErrGround = errors.New("infrastructure error")

// A Scope selects what an observation covers. The zero Scope queries only the members.
type Scope struct {
	AllHosts  bool     // inspect every host
	Host      string   // inspect this host
	Also      []string // and these
	NoClients bool     // with AllHosts, skip hosts that are only clients
	Shake     bool     // try TLS handshakes from Host to the members, as its clients would
	Hash      bool     // get each member's hash at the last compacted revision
	Compacted bool     // get each member's compact revision
	Auth      bool     // list users and roles; if authentication is enabled, test the logins of known clients
	Serving   bool     // get each member's certificate with a separate handshake
	Trust     bool     // read the trust bundles and certificates of clients, and list the members' connections
	Reach     bool     // probe the peer ports between hosts
	Who       bool     // find the clients that depend on the cluster
	Disks     bool     // get the voters' disk latency
	Write     bool     // test whether the inventory is writable
	Ports     bool     // also list the listening ports on Host
	Still     bool     // the members have not changed since the last observation, so only hosts are inspected
	Fill      bool     // inspect a host that was just inspected only if more facts are needed
	Subjects  []string // hosts that may be in neither the inventory nor the member list
	Try       bool     // test the etcd that Host will run against its current configuration
	Stored    bool     // read the member list in each voter's backend
	Logs      bool     // read the end of the WAL on each inspected host
	// Glimpse, if not nil, limits the inspection of Host to what an action has changed.
	// Other facts about the host keep their old values.
	Glimpse *Glimpse

	ofOthers *Glimpse // like Glimpse, for the hosts other than Host
	// subjectTools limits to the Subjects the hosts on which etcdctl and etcdutl are run to
	// learn their versions.
	subjectTools bool
	logOn        string // like Logs, for one host
	snapshot     string // a file that counts as the newest snapshot, whichever cluster it is of
	repeats      int    // see corrected
	links        bool   // like Reach, but only between the members
	// slowMembers gives the members more time to answer.
	slowMembers bool
}

// Close closes the connections and removes temporary files.
func (s *Site) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	errs := []error{s.unpacked.remove()}
	for _, c := range s.conns {
		errs = append(errs, c.Close())
	}
	s.conns = nil
	return errors.Join(errs...)
}

// Observe observes the cluster once. It changes nothing.
func (s *Site) Observe(ctx context.Context, scope Scope) (View, error) {
	v := View{Taken: s.Now(), waived: s.waived, recovering: s.recovering, restores: s.restores, badDonors: s.badDonors, survey: s.survey.Load(), rulesOff: s.rulesOff}
	if err := s.readInventory(ctx, &v, scope); err != nil {
		return View{}, err
	}
	last := s.last()
	v.lockCheck = s.beginLockCheck()
	s.readAdmin(ctx, &v, scope)

	v.installations, v.addresses = last.installations, last.addresses
	if v.Inventory.loaded == last.Inventory.loaded && last.knowsSubjects(scope.Subjects) {
		v.Wanted = last.Wanted
	} else {
		expected := v
		expected.Hosts, expected.Members, expected.Looks = last.Hosts, last.Members, last.Looks
		expected = withInstallations(expected, member.Cluster{})
		v.Wanted, v.installations = expected.Wanted, expected.installations
	}

	hosts := hostsOf(v, scope, last)
	var wg sync.WaitGroup
	v.Hosts, v.hostAt = make([]HostView, len(hosts)), make(map[string]int, len(hosts))
	var asked []int
	for i, h := range hosts {
		old, ok := last.Host(h.Name)
		if !ok {
			old = HostView{Name: h.Name, Problem: "not inspected"}
		}
		v.Hosts[i], v.hostAt[h.Name] = old, i
		if scope.looksAt(h.Name, onlyClient(v, h.Name, scope, last)) {
			asked = append(asked, i)
		}
	}
	// Hosts and members are asked concurrently, so both sides work on copies: v has the hosts
	// as they were last seen until all of them have answered.
	wanted, looked := v, slices.Clone(v.Hosts)
	wg.Go(func() {
		s.eachHost(ctx, len(asked), func(i int) {
			looked[asked[i]] = s.lookAtHost(ctx, wanted, hosts[asked[i]], scope)
		}, func(i int) {
			looked[asked[i]] = HostView{Name: hosts[asked[i]].Name, Problem: ctx.Err().Error()}
		})
	})
	if scope.Still && !last.Taken.IsZero() {
		v.Looks, v.Members, v.Linear, v.Before, v.Lags = last.Looks, last.Members, last.Linear, last.Before, last.Lags
		v.asked, v.authMode, v.first = last.asked, last.authMode, last.first
		wg.Wait()
		v.Hosts = looked
		v = withInstallations(v, member.Cluster{})
		s.observeCerts(ctx, &v, scope, last)
		s.keep(&v)
		return s.corrected(ctx, v, scope)
	}
	endpoints := s.endpoints(v, hosts, last)
	leader, stop := s.askLastLeader(ctx, last, scope)
	defer stop()
	v.asked, v.Looks = v.Taken, s.askAll(ctx, endpoints, scope)
	// Query the members that are not in the inventory.
	var more []target
	for _, l := range v.Looks {
		for _, m := range l.Members {
			for _, u := range v.clientURLsOf(m) {
				t := target{endpoint: u}
				if !slices.ContainsFunc(endpoints, t.same) && !slices.ContainsFunc(more, t.same) {
					more = append(more, t)
				}
			}
		}
	}
	v.Looks = append(v.Looks, s.askAll(ctx, more, scope)...)
	if s.Now().Sub(v.Taken) > apart { // a member was slow, and the quorum may have been lost since
		leader = leaderAnswers{}
	}
	v.Members, v.Linear = s.membership(ctx, v.Looks, v.ClusterID(), scope, leader)
	v.authMode = s.observeAuthMode(ctx, v, last, scope, leader)
	s.askMore(ctx, &v, scope)
	for i := range v.Looks { // Stored is too expensive to read twice, and changes only with the membership
		if j := slices.IndexFunc(last.Looks, func(o Look) bool { return o.Stored != nil && o.MemberID == v.Looks[i].MemberID }); j >= 0 && v.Looks[i].Stored == nil {
			v.Looks[i].Stored = last.Looks[j].Stored
		}
	}
	for i, l := range v.Looks {
		if l.Host == "" && l.Answers() {
			if m, ok := v.ByID(l.MemberID); ok {
				v.Looks[i].Host = v.HostOf(m)
			}
		}
	}
	wg.Wait()
	v.Hosts = looked
	if err := ctx.Err(); err != nil {
		return View{}, err
	}
	v.addresses = s.memberAddresses(ctx, v)
	v = withInstallations(v, member.Cluster{})
	if s.adoptPassword(ctx, &v, scope) {
		return s.Observe(ctx, scope)
	}
	s.observeCerts(ctx, &v, scope, last)
	v.Admin.Connections = s.localAddrs() // includes the connections of this observation
	v.Before, v.first = s.before(v)
	v.Lags = s.sampleLags(v)
	s.keep(&v)
	return s.corrected(ctx, v, scope)
}

// keep stores v as the last observation. It first merges in the newer host data of concurrent
// observations.
func (s *Site) keep(v *View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	merged := false
	for i, h := range v.Hosts {
		if o, ok := s.lastView.Host(h.Name); ok && o.lastSeen().After(h.lastSeen()) {
			v.Hosts[i], merged = o, true
		}
	}
	if merged {
		*v = withInstallations(*v, member.Cluster{})
	}
	s.lastView = *v
}

// last returns the last observation.
func (s *Site) last() View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastView
}

// forgetRecentViews drops the observations that later ones would be compared with.
func (s *Site) forgetRecentViews() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen = nil
}

// keepEditedInventory stores the inventory as this run left it.
func (s *Site) keepEditedInventory(edited *inventory.Inventory) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.edited = edited
}

// openHost returns the connection to a host; nil if none was opened.
func (s *Site) openHost(name string) host.Host {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hosts[name]
}

// currentLock returns the lock that the run holds; nil if it holds none.
func (s *Site) currentLock() *lock {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lock
}

// swapLock records l as the lock that the run holds, and returns the previous one.
func (s *Site) swapLock(l *lock) *lock {
	s.mu.Lock()
	defer s.mu.Unlock()
	previous := s.lock
	s.lock = l
	return previous
}

// sampleLags records each learner's lag behind the leader, one sample per observation. The
// samples of a learner that does not respond are discarded.
func (s *Site) sampleLags(v View) map[uint64][]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	leader, ok := v.Leader()
	kept := map[uint64][]uint64{}
	for _, m := range v.Learners() {
		l := v.LookOf(m.ID)
		if !ok || !v.Alive(m) {
			continue
		}
		var lag uint64
		if head := v.LookOf(leader.ID).Index; head > l.Applied {
			lag = head - l.Applied
		}
		all := append(slices.Clone(s.lags[m.ID]), lag)
		kept[m.ID] = all[max(0, len(all)-lagSamples):]
	}
	s.lags = kept
	return kept
}

// apart is the minimum interval between two observations that distinguishes progress from a
// stall.
const apart = time.Second

// before returns the observation to compare v with, which is the newest one that is at least a
// second older, and stores v for later calls. If none is that old, it returns the first
// observation instead.
func (s *Site) before(v View) (found, first *View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.seen {
		if v.Taken.Sub(s.seen[i].Taken) < apart {
			break
		}
		found = &s.seen[i]
	}
	if found == nil && len(s.seen) > 0 {
		first = &s.seen[0]
	}
	young := slices.IndexFunc(s.seen, func(o View) bool { return v.Taken.Sub(o.Taken) < apart })
	if young < 0 {
		young = len(s.seen)
	}
	s.seen = append(slices.Clone(s.seen[max(0, young-1):]), v)
	return found, first
}
