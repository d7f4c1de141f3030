package observe

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An Observer reads the state of a site into Views. It does not know whether its hosts are real or
// belong to a lab.
type Observer struct {
	*Site
	*Connections
	*caches
	*memory
	run *RunState // empty outside a run
}

// caches hold what earlier observations have learned.
type caches struct {
	mu           sync.Mutex
	timedOut     map[string]queryTimeoutRecord // by address:port; those that timed out in the last observation
	logCache     map[string]cachedLog          // by host
	programCache map[string]view.Program       // last result of reading each program to install, by path
	learnerLags  map[uint64][]uint64
	preloaded    *view.ParsedInventory // by Connect, before the first observation

	passwordSearched bool   // the members' etcd.pass was read
	passwordProblem  string // why that gave no password

	lastRun       atomic.Pointer[RunState] // see AsLastRun
	survey        atomic.Pointer[view.CopySurvey]
	plainSnapshot snapshotfile.PlainCopy
	rulesOff      view.DataRuleSet // always empty in the product, which has no way to set it; see fake.DisableRules

	callerOwners callerOwners
	silences     silences
	connectHolds []func() // release what Connect holds of silences; guarded by mu

	stateUpdates sync.Mutex // see statedir.Dir.Updates
}

// A memory has the last observations. An Observer with a focus has its own.
type memory struct {
	focus       *view.Focus // nil for the whole site
	lastView    view.View   // guarded by caches.mu, like recentViews
	recentViews []view.View // observations of the last second, and one older one

	adminMu     sync.Mutex // held while the admin host's state is read
	admin       view.AdminView
	adminCached bool // admin is still current
}

// newObserver returns an Observer that has no connections yet, and has observed nothing.
func newObserver(c *Site) *Observer {
	s := &Observer{Site: c, run: new(RunState), memory: new(memory), caches: &caches{
		timedOut:     map[string]queryTimeoutRecord{},
		logCache:     map[string]cachedLog{},
		programCache: map[string]view.Program{},
		callerOwners: callerOwners{byMember: map[string]map[string]host.SocketOwner{}},
	}}
	s.Connections = &Connections{config: c, liveEndpoints: s.LiveEndpoints, hosts: map[string]host.Host{}}
	s.hostPlaces = make(parallel.Semaphore, ParallelHosts())
	return s
}

// During returns an Observer that passes the state of a run to each observation. It shares its
// connections and caches with s.
func (s *Observer) During(run *RunState) *Observer {
	other := *s
	other.run = run
	return &other
}

// ForgetRecentViews drops the observations that later ones would be compared with.
func (s *Observer) ForgetRecentViews() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recentViews = nil
}

// Close closes the connections and removes temporary files.
func (s *Observer) Close() error {
	s.mu.Lock()
	holds := s.connectHolds
	s.connectHolds = nil
	s.mu.Unlock()
	for _, release := range holds {
		release()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.plainSnapshot.Remove(), s.closeMembers())
}
