package fake

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// The fake world consists of machines with a small file system and systemd, and a model of
// etcd that responds like the real one. It runs in the fake time of a synctest bubble. Nothing
// runs in the background: each call first processes the events that are due.

// A world holds all machines and clusters that a run can reach.
type world struct {
	// TimelessIDs keeps the time out of new members' IDs, by which members are ordered.
	TimelessIDs bool
	// TracksData gives each member its own data (data.go). Without it, all members
	// answer from the cluster's state, which a test may set as it likes.
	TracksData bool
	ConfPath   string // of every member; its name gives the form
	UnitName   string // of every member

	Mu       sync.Mutex
	Machines map[string]*Machine // by address, which is also the inventory name
	Clusters map[uint64]*Cluster // by history, including those that no longer run
	pids     int
	large    *largeWorld // nil unless WithManyClusters was called

	// Hazards injects faults. It is called before each request to a member and each action on a
	// host takes effect. Examples of what: "add", "promote", "put", "write
	// /etc/etcd/etcd.conf".
	Hazards func(where, what string) Fault
	// Violate corrupts every snapshot in transit.
	Violate bool
	// Sent lists the requests and actions that changed something, in order.
	Sent []string

	Packaged string   // etcd version of the package, "" for none
	Offers   []string // installable versions; if nil, every request installs packaged

	// Starts reports whether etcd starts on a machine. If it is nil, etcd starts on all.
	Starts func(m *Machine) bool
	// RejectsSettings returns the error that an etcd version prints for a configuration that it rejects.
	RejectsSettings func(version string, t host.Trial) string

	// strict makes a connection fail if one side does not trust the other. clients must be
	// able to connect at all times. CutOff records who was locked out.
	strict  bool
	clients map[string]TLSParty
	CutOff  []string
	signed  map[[2]uint64]bool // cache of signedBy, by the hashes of the certificate and the CAs

	Transfer time.Duration // time for a learner's initial database copy
	Swallows bool          // that copy already contains the learner's name
	Lag      uint64        // entries the learner is behind after the copy
	LagTime  time.Duration // time it needs to catch up
}

// A Fault is a failure injected into a call.
type Fault struct {
	Err  error         // the call returns this error and has no effect
	Lost bool          // the call takes effect but never responds
	Drop bool          // the call has no effect and never responds
	Late time.Duration // the call takes effect; a member responds after this delay
}

func newWorld(addresses ...string) *world {
	w := &world{
		Machines: map[string]*Machine{},
		Clusters: map[uint64]*Cluster{},
		Transfer: 300 * time.Millisecond,
		Packaged: "3.7.3",
		ConfPath: config.ConfPath,
		UnitName: config.UnitName,
	}
	for _, a := range addresses {
		w.Machine(a)
	}
	return w
}

// Machine returns the host with this address, and creates a blank one if there is none.
func (w *world) Machine(address string) *Machine {
	if m, ok := w.Machines[address]; ok {
		return m
	}
	m := &Machine{
		W: w, Name: address, On: true, Reach: true, Boot: 1, Version: "3.7.3", Free: 100 << 30,
		Files: map[string]*Node{}, Users: map[string]bool{"root": true, "etcd": true}, Listeners: map[int]string{},
		Mounts: map[string]bool{"/data/etcd": true}, Unresponsive: map[string]bool{},
		Programs: map[string]string{config.EtcdctlPath: "3.7.3", UtilityPath: "3.7.3"}, Addrs: map[string]bool{}, Distrust: map[string]string{},
	}
	for _, d := range []string{"/etc", "/etc/systemd/system", "/etc/profile.d", "/run", "/usr/bin", "/var/lib/etcd"} {
		m.Mkdir(d, "root", "root", 0o755)
	}
	w.Machines[address] = m
	return m
}

// Tick processes all events that are due. The caller must hold w.mu.
func (w *world) Tick() {
	for range 20 {
		if !w.tickOnce(time.Now()) {
			break
		}
	}
	if w.large != nil {
		w.large.tickPatronis(w)
		return
	}
	for _, m := range w.Machines {
		if m.On {
			m.tickClients(time.Now())
		}
	}
	w.watchTrust()
}

func (w *world) tickOnce(now time.Time) (moved bool) {
	names := Hosts // no other host of a large world has etcd
	if w.large == nil {
		names = slices.Sorted(maps.Keys(w.Machines))
	}
	for _, name := range names {
		if m := w.Machines[name]; m.On && m.tick(now) {
			moved = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(w.Clusters)) {
		if w.Clusters[id].tick(now) {
			moved = true
		}
	}
	return moved
}

func (w *world) injectFault(where, what string) Fault {
	if w.Hazards == nil {
		return Fault{}
	}
	return w.Hazards(where, what)
}
