package fake

//lint:file-ignore ST1005 the errors have the texts of systemd and other programs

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
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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
	signed  map[[2]string]bool // cache of signedBy, by certificate and CAs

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
	w := &world{Machines: map[string]*Machine{}, Clusters: map[uint64]*Cluster{}, Transfer: 300 * time.Millisecond, Packaged: "3.7.3", ConfPath: config.ConfPath, UnitName: config.UnitName}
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
	for _, m := range w.Machines {
		if m.On {
			m.tickClients(time.Now())
		}
	}
	w.watchTrust()
}

func (w *world) tickOnce(now time.Time) (moved bool) {
	for _, name := range slices.Sorted(maps.Keys(w.Machines)) {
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

// A Machine is one host.
type Machine struct {
	EtcdPackage    host.PackagedFile
	PrivateAddress string // if set, the address in Name reaches the host through NAT

	Platform string // empty for the usual one

	W            *world
	Name         string
	On           bool // powered on
	Reach        bool // reachable over SSH
	Hidden       bool // the admin host cannot reach its etcd
	Partitioned  bool // partitioned from its peers
	Skew         time.Duration
	Boot         int
	Version      string // installed etcd version, "" for none
	Free         int64
	Files        map[string]*Node
	Users        map[string]bool
	Mounts       map[string]bool
	Disks        []host.Mount    // the file systems besides /
	Env          []string        // the unit's Environment=
	Unresponsive map[string]bool // host:port pairs that it cannot connect to
	Claim        host.Claim
	Notes        []string // lines written to its system journal

	Listeners map[int]string    // other programs, by port
	Programs  map[string]string // versions by path
	Addrs     map[string]bool   // additional IP addresses
	Callers   []string          // clients connected to its etcd
	Distrust  map[string]string // handshake errors by host:port
	Rejects   int               // a port for which its firewall refuses the connections of other hosts
	Firewall  string            // the output of the trial that lists its packet filters

	Patroni  *patroniProcess
	VIP      *VIPManager
	Reloaded map[string]host.Unit // Env, EnvFiles and Args, by unit

	// systemd
	Known              string // the unit's files as systemd last loaded them
	patient            bool   // TimeoutStartSec=infinity is in effect
	Broken             int    // if not 0, each process exits at once with this status
	Proc               *Process
	ByHand             bool   // Proc was started from a shell, so that systemd does not know it
	log                string // the last line that etcd has logged
	ForceNew           bool   // the next start has force-new-cluster
	StartsWithDefaults bool   // its next start without data founds a cluster on localhost
	Failed             bool
	Exit               int
	again              time.Time // time of the automatic restart after a failure
	stopping           time.Time // time at which the stopping process exits
	restarts           bool      // start again after the process exits
}

// A Node is a file, a directory or a symbolic link.
type Node struct {
	dir          bool
	link         string
	Content      []byte
	Owner, Group string
	Mode         fs.FileMode
	Since        time.Time
	Data         *store // of a WAL or a database
	Damaged      bool
	keys         map[string]string // see patroniKeysIn
}

const WantsPath = "/etc/systemd/system/multi-user.target.wants/etcd.service"

func (m *Machine) Mkdir(dir, owner, group string, mode fs.FileMode) {
	for d := path.Dir(dir); d != "/"; d = path.Dir(d) {
		if m.Files[d] == nil {
			m.Files[d] = &Node{dir: true, Owner: "root", Group: "root", Mode: 0o755}
		}
	}
	m.Files[dir] = &Node{dir: true, Owner: owner, Group: group, Mode: mode}
}

// Under lists the contents of a directory recursively.
func (m *Machine) Under(dir string) []string {
	var all []string
	for p := range m.Files {
		if strings.HasPrefix(p, dir+"/") {
			all = append(all, p)
		}
	}
	slices.Sort(all)
	return all
}

// Entries returns the names of a directory's direct children.
func (m *Machine) Entries(dir string) []string {
	var names []string
	for _, p := range m.Under(dir) {
		if path.Dir(p) == dir {
			names = append(names, path.Base(p))
		}
	}
	return names
}

func (m *Machine) Masked() bool {
	n := m.Files[m.W.unitPath()]
	return n != nil && n.link == "/dev/null"
}

// UnitFiles returns what systemd would load now.
func (m *Machine) UnitFiles() string {
	n := m.Files[m.W.unitPath()]
	switch {
	case n == nil:
		return "not-found"
	case n.link != "":
		return "masked"
	}
	text := string(n.Content)
	if d := m.Files[config.JoinDropInPath]; d != nil {
		text += "\n# drop-in\n" + string(d.Content)
	}
	return text
}

// load loads the unit if it is not loaded yet, as systemd does when a unit is queried.
func (m *Machine) load() {
	if m.Known == "" || m.Known == "not-found" && m.Proc == nil {
		m.Reload()
	}
}

func (m *Machine) Reload() {
	if m.Patroni != nil {
		m.Patroni.hasStartBlock = m.Files[view.StartBlockPath(config.PatroniUnit)] != nil
	}
	m.Known = m.UnitFiles()
	m.patient = strings.Contains(m.Known, "TimeoutStartSec=infinity")
}

// These values match the unit that package config writes.
const (
	startTimeout = 60 * time.Second
	restartDelay = 5 * time.Second
)

func (m *Machine) tick(now time.Time) (moved bool) {
	p := m.Proc
	if p != nil && !m.stopping.IsZero() && !now.Before(m.stopping) {
		m.stopping = time.Time{}
		p.End(true)
		m.Exit, m.Failed = 0, false
		if m.restarts {
			m.restarts = false
			m.Start(now)
		}
		return true
	}
	if p != nil && !p.exitAt.IsZero() && !now.Before(p.exitAt) {
		m.exited(p, p.code, now)
		return true
	}
	if p != nil && !p.Ready && !m.patient && now.Sub(p.Since) >= startTimeout {
		m.exited(p, 15, now)
		return true
	}
	if p == nil && !m.again.IsZero() && !now.Before(m.again) {
		m.again = time.Time{}
		m.Start(now)
		return true
	}
	if p != nil && !p.Booted && p.exitAt.IsZero() && now.Sub(p.Since) >= bootTime {
		p.bootUp(now)
		return true
	}
	return m.W.TracksData && m.Linked() && p.meetPeers(now)
}

// exited records the exit of a process and simulates Restart=on-failure.
func (m *Machine) exited(p *Process, code int, now time.Time) {
	p.End(false)
	m.Exit, m.Failed = code, code != 0
	m.stopping, m.restarts = time.Time{}, false
	if code != 0 {
		m.again = now.Add(restartDelay)
	}
}

// Is sets the version of the installed etcd and of the running process.
func (m *Machine) Is(version string) {
	m.Version = version
	if m.Proc != nil {
		m.Proc.Version = version
	}
}

func (m *Machine) Start(now time.Time) {
	m.W.pids++
	m.Failed, m.Exit, m.again = false, 0, time.Time{}
	m.Proc = &Process{M: m, Pid: 1000 + m.W.pids, Since: now, Version: m.Version}
	if m.Broken != 0 {
		m.Proc.exitAt, m.Proc.code = now.Add(bootTime), m.Broken
	}
}

// PowerOff simulates a power loss.
func (m *Machine) PowerOff() {
	m.W.Mu.Lock()
	defer m.W.Mu.Unlock()
	m.W.Tick()
	if m.Proc != nil {
		m.Proc.End(false)
	}
	m.On, m.again, m.stopping, m.restarts = false, time.Time{}, time.Time{}, false
}

// PowerOn boots the machine, and starts etcd if its unit is enabled.
func (m *Machine) PowerOn() {
	m.W.Mu.Lock()
	defer m.W.Mu.Unlock()
	m.On = true
	m.Boot++
	m.Claim = host.Claim{}
	m.Reload()
	if m.Files[m.W.wantsPath()] != nil && !m.Masked() {
		m.Start(time.Now())
	}
}

// Kill simulates SIGKILL to etcd, without an automatic restart.
func (m *Machine) Kill() {
	m.W.Mu.Lock()
	defer m.W.Mu.Unlock()
	m.W.Tick()
	if m.Proc != nil {
		m.Proc.End(false)
	}
	m.Failed, m.Exit, m.again, m.stopping, m.restarts = true, 9, time.Time{}, time.Time{}, false
}

func (m *Machine) Unit() host.Unit {
	m.load()
	u := host.Unit{Active: "inactive", Sub: "dead", Load: "loaded", Exit: m.Exit, Path: m.W.unitPath(), Env: m.Env, Args: m.Reloaded[m.W.UnitName].Args}
	u.Dependents = m.Reloaded[m.W.UnitName].Dependents
	switch m.Known {
	case "not-found":
		u.Load, u.Path, u.Env = "not-found", "", nil
	case "masked":
		u.Load, u.Path, u.Env = "masked", "", nil
	}
	switch {
	case m.Masked():
		u.Enabled = "masked"
	case m.Files[m.W.unitPath()] == nil:
		u.Enabled = ""
	case m.Files[m.W.wantsPath()] != nil:
		u.Enabled = "enabled"
	default:
		u.Enabled = "disabled"
	}
	u.Stale = m.Known != m.UnitFiles()
	switch p := m.Proc; {
	case m.ByHand:
	case p != nil:
		u.PID, u.Since = p.Pid, p.Since.Add(m.Skew)
		switch {
		case !m.stopping.IsZero():
			u.Active, u.Sub = "deactivating", "stop-sigterm"
		case p.Ready:
			u.Active, u.Sub = "active", "running"
		default:
			u.Active, u.Sub = "activating", "start"
		}
	case !m.again.IsZero():
		u.Active, u.Sub = "activating", "auto-restart"
	case m.Failed:
		u.Active, u.Sub = "failed", "failed"
	}
	return u
}

// --- host.Host ---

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
	if err := wait.Sleep(ctx, latency); err != nil {
		return fmt.Errorf("%w: %w", host.ErrUnreachable, err)
	}
	h.m.W.Mu.Lock()
	h.m.W.Tick()
	if !h.m.On || !h.m.Reach {
		h.m.W.Mu.Unlock()
		<-ctx.Done()
		return fmt.Errorf("%w: connection timed out", host.ErrUnreachable)
	}
	return nil
}

func (h *Host) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	if err := h.enter(ctx); err != nil {
		return host.Facts{}, err
	}
	m := h.m
	defer m.W.Mu.Unlock()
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
		return nil, errors.New("the fake does not keep the content of a database")
	case strings.HasSuffix(p, ".wal") && len(f.Content) < 1024:
		who, err := view.Identify(f.Content)
		if c := m.W.Clusters[who.Cluster]; c != nil && err == nil {
			return c.LogOf(who.Member, c.Applied[who.Member]), nil
		}
	}
	return f.Content, nil
}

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
	case m.Unresponsive[to] || !ok || !other.On:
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
	var err error
	if !f.Drop {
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
		m.Files[a.Path] = &Node{Content: fmt.Appendf(nil, "snapshot of revision %d", saved.Revision), Owner: "root", Group: "root", Mode: 0o600, Data: &store{Writes: WritesIn(content)}, keys: keys}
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
	if !m.Users[a.Owner] {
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
const (
	StopTime = 80 * time.Millisecond
	bootTime = 100 * time.Millisecond
)

func (m *Machine) Systemctl(a host.Systemctl) error {
	now := time.Now()
	if a.Unit != m.W.UnitName && a.Unit != "" {
		return m.clientSystemctl(a)
	}
	m.load()
	if m.ByHand && slices.Contains([]host.Verb{host.Start, host.Stop, host.Restart}, a.Verb) {
		if m.Proc != nil {
			return nil
		}
		m.ByHand = false
	}
	file := m.Files[m.W.unitPath()]
	switch a.Verb {
	case host.DaemonReload:
		m.Reload()
	case host.Start, host.Restart:
		switch {
		case m.Known == "masked":
			return errors.New("Failed to start etcd.service: Unit etcd.service is masked.")
		case m.Known == "not-found":
			return errors.New("Failed to start etcd.service: Unit etcd.service not found.")
		case m.Proc == nil:
			m.Start(now)
		case a.Verb == host.Restart:
			m.restarts = true
			if m.stopping.IsZero() {
				m.stopping = now.Add(StopTime)
			}
		}
	case host.Stop:
		if m.Known == "not-found" && m.Proc == nil {
			return errors.New("Failed to stop etcd.service: Unit etcd.service not loaded.")
		}
		m.again, m.restarts = time.Time{}, false
		if m.Proc != nil && m.stopping.IsZero() {
			m.stopping = now.Add(StopTime)
		}
	case host.Enable:
		switch {
		case m.Masked():
			return errors.New("Failed to enable unit: Unit file /etc/systemd/system/etcd.service is masked.")
		case file == nil:
			return errors.New("Failed to enable unit: Unit file etcd.service does not exist.")
		}
		m.Files[m.W.wantsPath()] = &Node{link: m.W.unitPath()}
		m.Reload()
	case host.Disable:
		if file == nil {
			return errors.New("Failed to disable unit: Unit file etcd.service does not exist.")
		}
		delete(m.Files, m.W.wantsPath())
		m.Reload()
	case host.Mask:
		if file != nil && file.link == "" {
			return errors.New("Failed to mask unit: File /etc/systemd/system/etcd.service already exists.")
		}
		m.Files[m.W.unitPath()] = &Node{link: "/dev/null"}
		m.Reload()
	case host.Unmask:
		if m.Masked() {
			delete(m.Files, m.W.unitPath())
		}
		m.Reload()
	case host.ResetFailed:
		m.Failed, m.Exit = false, 0
	default:
		return fmt.Errorf("Unknown command verb %s.", a.Verb)
	}
	return nil
}

// claimed returns an error that names the holder if another run holds the host's lock.
func (m *Machine) claimed(a host.Claim) error {
	if m.Claim.Token != "" && m.Claim.Token != a.Token && !slices.Contains(a.Supersedes, m.Claim.Token) {
		return fmt.Errorf("%w: %s", host.ErrClaimed, m.Claim.Owner)
	}
	return nil
}

// Dump describes a machine's state without times, tokens, keys or IDs, so that two runs can be
// compared.
func (m *Machine) Dump(normal func(m *Machine, path string, n *Node) string) string {
	var b strings.Builder
	u := m.Unit()
	fmt.Fprintf(&b, "host %s: %s, %s, %s, stale %v, claimed %v\n", m.Name, u.Load, u.Active, cmp.Or(u.Enabled, "no file"), u.Stale, m.Claim.Token != "")
	fmt.Fprintf(&b, "  etcd %s, programs %v\n", m.Version, m.Programs)
	var lines []string
	for p, n := range m.Files {
		lines = append(lines, normal(m, p, n))
	}
	slices.Sort(lines)
	for _, l := range lines {
		if l != "" {
			b.WriteString("  " + l + "\n")
		}
	}
	b.WriteString(m.dumpClients())
	return b.String()
}

func (w *world) unitPath() string { return config.Layout{Unit: w.UnitName}.UnitPath() }

// wantsPath is the link that enables the members' unit.
func (w *world) wantsPath() string { return path.Join(path.Dir(WantsPath), w.UnitName) }
