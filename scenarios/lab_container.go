package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// MachineSpec configures the container lab for scenarios.
type MachineSpec struct {
	Root  string // absolute path of the directory of container labs
	Cache string // absolute path of the directory of etcd binaries
	Path  string // PATH for etcdrill, which needs ssh

	gate bool // see container.Spec.Gate
}

// A Stand is a container lab on which scenarios run one after another. Containers are slow
// to create, so they are reset between scenarios.
type Stand struct {
	lab  *container.Lab
	path string
	// stocked holds the hosts whose etcd version may differ from that of their image.
	stocked map[string]bool
	// withLayout lists the hosts on which the last scenario installed a layout.
	withLayout []string
}

// forMachines returns the scenarios for a container lab. It omits the kill sweeps, which are
// hundreds of runs, and the random walk, most of whose faults containers do not support. The
// tiers smoke and pr get a few scenarios that cover the supported kinds of faults and the
// procedures that do the most on hosts. All others are in tier nightly.
func forMachines(all []Scenario) []Scenario {
	few := map[string]Tier{
		"add": Smoke, "destroy-safeguarded": Smoke,
		"remove-leader": PR, "restart-leader-killed-between": PR, "leader-paused-at-promote": PR, "power-lost-once-promoted": PR,
		"leader-isolated-at-promote": PR, "disk-full-on-newcomer": PR, "certificate-expired": PR,
		"add-killed-once-announced": PR, "second-operator-removes": PR,
		"migrate-killed-then-to-others": PR, "replace-dead": PR, "upgrade-killed-once-put": PR,
		"restore-killed-while-restoring": PR, "survivor-that-runs": PR,
	}
	var rows []Scenario
	for _, s := range all {
		if s.Sweep != nil || s.Tier == Soak {
			continue
		}
		if s.Tier = Nightly; few[s.Name] != "" {
			s.Tier = few[s.Name]
		}
		rows = append(rows, s)
	}
	return rows
}

// machinesSuffer reports whether a container lab supports a fault.
func machinesSuffer(f fault.Fault) bool {
	return f.Probe(&fault.Ground{Lab: &containerBackend{}}) == nil
}

// spareDisk is the size of the spare host's disk, which a fault can fill. The disk is in
// memory, so that host cannot be powered off.
const spareDisk = 512 << 20

// raise creates the containers that the scenarios need.
func raise(ctx context.Context, spec MachineSpec, rows []Scenario, progress io.Writer) (*Stand, error) {
	var machines []container.MachineSpec
	var from []byte // each scenario replaces it with its own
	for _, s := range rows {
		t, err := s.Start.twin(ctx)
		if err != nil {
			return nil, err
		}
		hosts, err := labHosts(RigSpec{Inventory: t.founding, Group: s.Start.group(), Spares: t.spares, layout: s.Start.layout()})
		if err != nil {
			return nil, err
		}
		from = t.founding
		for _, h := range hosts {
			i := slices.IndexFunc(machines, func(m container.MachineSpec) bool { return m.Host == h })
			if i < 0 {
				i, machines = len(machines), append(machines, container.MachineSpec{Host: h})
			}
			if h == spare && s.Start.Inventory == nil || s.Start.Disks && len(t.spares) > 0 && h == t.spares[0] {
				machines[i].Disk = spareDisk
			}
		}
	}
	return spec.up(ctx, machines, from, progress)
}

func (spec MachineSpec) up(ctx context.Context, machines []container.MachineSpec, inventory []byte, progress io.Writer) (*Stand, error) {
	if spec.Root == "" || spec.Cache == "" {
		return nil, errors.New("a container lab needs a cache directory: set HOME or XDG_CACHE_HOME")
	}
	lab, err := container.Up(ctx, container.Spec{Root: spec.Root, Cache: spec.Cache, Machines: machines, Inventory: inventory, Gate: spec.gate, Progress: progress})
	if err != nil {
		return nil, fmt.Errorf("start the container lab: %w", err)
	}
	return &Stand{lab: lab, path: spec.Path, stocked: map[string]bool{}}, nil
}

// clear is a script that removes every trace of etcd from a host, whatever its state. Its
// arguments are the data directories of the next scenario.
const clear = `systemctl kill --signal=KILL --kill-whom=all etcd 2>/dev/null
systemctl unmask etcd 2>/dev/null
systemctl disable --now etcd 2>/dev/null
rm -rf /etc/etcd /etc/systemd/system/etcd.service /etc/systemd/system/etcd.service.d /etc/profile.d/etcdctl.sh /run/etcdrill.lock /etc/pki/infra.* /etc/pki/ca.crt /usr/bin/etcd-*
find /data -mindepth 1 -delete
for dir; do [ ! -d "$dir" ] || find "$dir" -mindepth 1 -delete; done
systemctl daemon-reload && systemctl reset-failed`

// build resets the containers, installs the inventory of a scenario, and provides the
// scenario's etcd versions as packages.
func (st *Stand) build(ctx context.Context, spec RigSpec) (*Rig, error) {
	hosts, err := labHosts(spec)
	if err != nil {
		return nil, err
	}
	group, err := groupOf(spec.Inventory, spec.Group)
	if err != nil {
		return nil, err
	}
	dirs := []string{group.DataDir, group.WALDir}
	for _, h := range group.Hosts {
		dirs = append(dirs, h.DataDir, h.WALDir)
	}
	info := st.lab.Info()
	g := newMachineGround(st, time.Now())
	offered := append(slices.Sorted(maps.Keys(spec.Versions)), image.DefaultEtcd)
	var clearing sync.WaitGroup
	errs := make([]error, len(info.Machines))
	for i, m := range st.lab.Machines() {
		plays := slices.Contains(hosts, m.Info().For)
		if plays {
			g.hosts = append(g.hosts, m.Host())
			st.stocked[m.Host()] = st.stocked[m.Host()] || spec.Version != ""
		}
		restock := plays && st.stocked[m.Host()]
		clearing.Go(func() {
			if errs[i] = st.clear(ctx, m, dirs); errs[i] == nil && restock {
				errs[i] = m.Stock(ctx, cmp.Or(spec.Version, image.DefaultEtcd), offered...)
			}
		})
	}
	clearing.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	st.withLayout = nil
	beside := filepath.Dir(info.Inventory)
	for _, name := range []string{"files", ".etcdrill", "elsewhere", layoutFile, fault.JournalName} {
		if err := os.RemoveAll(filepath.Join(beside, name)); err != nil {
			return nil, err
		}
	}
	if _, err := st.lab.Furnish(spec.Inventory); err != nil {
		return nil, err
	}
	if g.inventory, err = inventory.Read(info.Inventory); err != nil {
		return nil, err
	}
	if g.hands, err = ssh.New(ssh.Config{}); err != nil {
		return nil, err
	}
	if info.Gate != "" { // two SSH handshakes may take longer than a client waits for a connection
		var all []inventory.Host
		for _, h := range g.hosts {
			all = append(all, g.inventory.Host(h))
		}
		g.hands.Through(ctx, all)
	}
	return &Rig{Group: spec.Group, Executable: spec.Executable, backend: g}, nil
}

func (st *Stand) clear(ctx context.Context, m *container.Machine, dirs []string) error {
	if _, err := m.Heal(ctx); err != nil {
		return err
	}
	if err := m.Power(ctx, true); err != nil {
		return err
	}
	_, err := m.Run(ctx, append([]string{"/bin/sh", "-c", clear, "sh"}, dirs...)...)
	if err != nil || !slices.Contains(st.withLayout, m.Host()) {
		return err
	}
	if _, err := m.Run(ctx, "/bin/sh", "-c", clearLayout); err != nil {
		return err
	}
	return m.Install(ctx, m.Info().Etcd)
}

// down removes the containers.
func (st *Stand) down(ctx context.Context) error {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer stop()
	return st.lab.Down(ctx)
}

// containerBackend implements labBackend for a container lab, for one scenario. etcdrill and the
// clients are processes on this machine, so no fault can be injected between them and the lab.
type containerBackend struct {
	*Stand
	hands     *ssh.Client // used by checks and faults
	inventory *inventory.Inventory
	hosts     []string
	began     time.Time

	mu      sync.Mutex
	links   map[netswitch.Link]netswitch.Rule
	hits    map[netswitch.Link]int64 // packets dropped by filters that were since replaced
	refused map[string]int64         // writes refused by a full disk, by host
	off     map[string]bool          // hosts that are powered off
}

func newMachineGround(st *Stand, began time.Time) *containerBackend {
	return &containerBackend{Stand: st, began: began, links: map[netswitch.Link]netswitch.Rule{}, hits: map[netswitch.Link]int64{}, refused: map[string]int64{}, off: map[string]bool{}}
}

func (g *containerBackend) Kind() string            { return "container" }
func (g *containerBackend) Dir() string             { return g.lab.Info().Dir }
func (g *containerBackend) Inventory() string       { return g.lab.Info().Inventory }
func (g *containerBackend) Hosts() []string         { return slices.Clone(g.hosts) }
func (g *containerBackend) Here(text string) string { return g.lab.Info().Here(text) }

func (g *containerBackend) SetInventory(content []byte) error {
	_, err := g.lab.Furnish(content)
	return err
}

func (g *containerBackend) Host(name string) host.Host {
	spec, err := ssh.SpecOf(g.inventory.Host(name))
	if err != nil {
		return lost{name, err}
	}
	return g.hands.Host(spec)
}

// lost is a host that is unreachable for a known reason.
type lost struct {
	name string
	err  error
}

func (l lost) Name() string { return l.name }
func (l lost) Look(context.Context, host.Question) (host.Facts, error) {
	return host.Facts{}, fmt.Errorf("%w: %w", host.ErrUnreachable, l.err)
}
func (l lost) Do(context.Context, host.Act) error {
	return fmt.Errorf("%w: %w", host.ErrUnreachable, l.err)
}

func (l lost) Fetch(context.Context, string, io.Writer) error {
	return fmt.Errorf("%w: %w", host.ErrUnreachable, l.err)
}

// Connect implements labBackend. A connection from a host of the lab is tunneled through SSH, so
// that members see that host's address. If the lab is reached through a gate, all connections
// are tunneled.
func (g *containerBackend) Connect(at string) func(ctx context.Context, address string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		name := g.Here(at)
		if !slices.Contains(g.hosts, name) && g.lab.Info().Gate != "" {
			name, _, _ = net.SplitHostPort(address)
			if !slices.Contains(g.hosts, name) {
				return nil, fmt.Errorf("dial %s: it is not a host of the lab", address)
			}
		}
		if slices.Contains(g.hosts, name) {
			return g.hands.Through(ctx, []inventory.Host{g.inventory.Host(name)})(ctx, address)
		}
		var d net.Dialer
		return d.DialContext(ctx, "tcp", address)
	}
}

// Operate starts an etcdrill process on this machine.
func (g *containerBackend) Operate(ctx context.Context, argv, env []string, dir string, stdout, stderr *os.File) (process, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	cmd := exec.Command(argv[0], argv[1:]...) // no context: the caller stops the process
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr = env, dir, stdout, stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // the caller forwards Ctrl-C
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &localProcess{cmd: cmd, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		if err := cmd.Wait(); err != nil && cmd.ProcessState == nil {
			p.err = err
		}
	}()
	return p, nil
}

// localProcess is a process on this machine.
type localProcess struct {
	cmd  *exec.Cmd
	done chan struct{}
	err  error
}

func (p *localProcess) Done() <-chan struct{}      { return p.done }
func (p *localProcess) Signal(sig os.Signal) error { return p.cmd.Process.Signal(sig) }

// Wait returns the exit status. For a process that a signal killed, it is 128 plus the signal
// number.
func (p *localProcess) Wait() (int, error) {
	<-p.done
	if p.err != nil {
		return 0, p.err
	}
	if w, ok := p.cmd.ProcessState.Sys().(syscall.WaitStatus); ok && w.Signaled() {
		return 128 + int(w.Signal()), nil
	}
	return p.cmd.ProcessState.ExitCode(), nil
}

// CPU includes the CPU time of child processes, such as ssh.
func (p *localProcess) CPU() time.Duration {
	<-p.done
	if p.cmd.ProcessState == nil {
		return 0
	}
	return p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()
}

func (g *containerBackend) Surroundings() map[string]string {
	if g.path == "" {
		return nil
	}
	return map[string]string{"PATH": g.path}
}

// sh runs a shell script on a host, with words as its positional parameters.
func (g *containerBackend) sh(ctx context.Context, name, script string, words ...string) (string, error) {
	m, err := g.lab.Machine(name)
	if err != nil {
		return "", err
	}
	return m.Run(ctx, append([]string{"/bin/sh", "-c", script, "sh"}, words...)...)
}

// Read implements labBackend.
func (g *containerBackend) Read(ctx context.Context, name, path string) ([]byte, time.Time, error) {
	out, err := g.sh(ctx, name, `[ -e "$1" ] || exit 0; stat -L -c %.9Y "$1"; cat "$1"`, path)
	if err != nil {
		return nil, time.Time{}, err
	}
	if out == "" {
		return nil, time.Time{}, fmt.Errorf("%s on %s: %w", path, name, fs.ErrNotExist)
	}
	stamp, content, _ := strings.Cut(out, "\n")
	written, err := moment1970(stamp)
	return []byte(content), written, err
}

// moment1970 parses a Unix time in seconds with up to nine decimals.
func moment1970(text string) (time.Time, error) {
	whole, parts, _ := strings.Cut(text, ".")
	s, err := strconv.ParseInt(whole, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("parse a time: %w", err)
	}
	ns, err := strconv.ParseInt((parts + "000000000")[:9], 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("parse a time: %w", err)
	}
	return time.Unix(s, ns), nil
}

// Glob implements labBackend. The pattern must not contain spaces.
func (g *containerBackend) Glob(ctx context.Context, name, pattern string) ([]string, error) {
	out, err := g.sh(ctx, name, `for f in $1; do [ ! -e "$f" ] && [ ! -L "$f" ] || echo "$f"; done`, pattern)
	return strings.Fields(out), err
}

// places lists the paths that a procedure may change on a host.
const places = "/etc/etcd /etc/systemd/system /etc/profile.d /etc/passwd /etc/group /etc/pki /usr/bin/etcd /usr/bin/etcdctl /var/lib/etcd /data " + layoutPlaces + " " + host.LockPath

// Fingerprint implements labBackend. It omits the members' data and the file that the disk-full
// fault writes.
func (g *containerBackend) Fingerprint(ctx context.Context, name string) (map[string]string, error) {
	if g.isOff(name) {
		return map[string]string{"/": "switched off"}, nil
	}
	const look = `find $1 -xdev ! -path '*/member/*' ! -name .etcdrill-filler \( -type f -printf '%p\t%m %u:%g %s ' -exec sha256sum {} \; -o -printf '%p\t%m %u:%g %y %l\n' \) 2>/dev/null; true`
	out, err := g.sh(ctx, name, look, places)
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for line := range strings.Lines(out) {
		path, print, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		if sum, _, file := strings.Cut(print, "  "); file {
			print = sum // drop the path that sha256sum repeats
		}
		all[path] = print
	}
	return all, nil
}

func (g *containerBackend) Newest(ctx context.Context, name string) (path string, written time.Time, err error) {
	if g.isOff(name) {
		return "", time.Time{}, nil
	}
	out, err := g.sh(ctx, name, `find $1 -xdev -type f -printf '%T@ %p\n' 2>/dev/null | sort -n | tail -n 1`, places)
	if err != nil || out == "" {
		return "", time.Time{}, err
	}
	stamp, path, _ := strings.Cut(strings.TrimSpace(out), " ")
	written, err = moment1970(stamp)
	return path, written, err
}

func (g *containerBackend) Logs(ctx context.Context, name string, to io.Writer) error {
	m, err := g.lab.Machine(name)
	if err != nil {
		return err
	}
	err = m.Exec(ctx, nil, to, "journalctl", "--no-pager", "-o", "short-iso-precise", fmt.Sprintf("--since=@%d", g.began.Unix()),
		"_SYSTEMD_UNIT="+config.UnitName, "+", "UNIT="+config.UnitName, "+", "SYSLOG_IDENTIFIER=etcdrill") // + means or
	if err != nil { // for example, the host is powered off
		_, err = fmt.Fprintf(to, "the log is incomplete: %v\n", err)
	}
	return err
}

func (g *containerBackend) Leave(context.Context) error { return g.hands.Close() }

// --- interfaces for faults ---

// Member implements fault.Members.
func (g *containerBackend) Member(ctx context.Context, name string, sig syscall.Signal) error {
	m, err := g.lab.Machine(name)
	if err != nil {
		return err
	}
	return m.Signal(ctx, config.UnitName, strings.TrimPrefix(unix.SignalName(sig), "SIG"))
}

// Power implements fault.Powered.
func (g *containerBackend) Power(ctx context.Context, name string, on bool) error {
	m, err := g.lab.Machine(name)
	if err != nil {
		return err
	}
	if m.Info().Disk > 0 && !on {
		return fmt.Errorf("power off %s: its disk is in memory and would be empty afterwards: %w", name, errors.ErrUnsupported)
	}
	if err := m.Power(ctx, on); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.off[name] = !on
	return nil
}

// isOff reports whether a host is powered off. Its files are then neither read nor written.
func (g *containerBackend) isOff(name string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.off[name]
}

// BearsLink implements fault.Choosy. A packet filter can cut a link, but supports no other
// network fault.
func (g *containerBackend) BearsLink(from, to fault.Role, rule netswitch.Rule) error {
	for _, r := range []fault.Role{from, to} {
		if r == fault.Admin || r == fault.Client {
			return fmt.Errorf("container lab: etcdrill and the clients share one machine outside the lab: %w", errors.ErrUnsupported)
		}
	}
	if rule.Cut || rule.Zero() {
		return nil
	}
	return fmt.Errorf("container lab: links can be cut, but %s is not available: %w", rule, errors.ErrUnsupported)
}

// BearsDisk implements fault.Choosy.
func (g *containerBackend) BearsDisk(f baddisk.Fault) error {
	if f.Full {
		return nil
	}
	return fmt.Errorf("container lab: a disk can be filled, but cannot be slow or lose unsynced data: %w", errors.ErrUnsupported)
}

// Link implements fault.Links with the packet filter of the receiving host.
func (g *containerBackend) Link(ctx context.Context, from, to string, rule netswitch.Rule) error {
	m, err := g.lab.Machine(to)
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.count(ctx, to); err != nil {
		return err
	}
	link := netswitch.Link{From: from, To: to}
	if rule.Zero() {
		delete(g.links, link)
	} else {
		g.links[link] = rule
	}
	var drops []container.Drop
	for l, r := range g.links {
		if l.To == to {
			drops = append(drops, container.Drop{From: l.From, Ports: r.Ports})
		}
	}
	return m.Lose(ctx, drops...)
}

// count records the packets that a host's filter has dropped, before the filter is replaced.
func (g *containerBackend) count(ctx context.Context, to string) error {
	lost, err := g.lost(ctx, to)
	for l, n := range lost {
		g.hits[l] += n
	}
	return err
}

func (g *containerBackend) lost(ctx context.Context, to string) (map[netswitch.Link]int64, error) {
	m, err := g.lab.Machine(to)
	if err != nil {
		return nil, err
	}
	counts, err := m.Lost(ctx)
	all := map[netswitch.Link]int64{}
	for from, n := range counts {
		all[netswitch.Link{From: from, To: to}] = n
	}
	return all, err
}

// Counters implements fault.Links.
func (g *containerBackend) Counters(ctx context.Context) (map[netswitch.Link]netswitch.Counter, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := map[netswitch.Link]netswitch.Counter{}
	for l, n := range g.hits {
		all[l] = netswitch.Counter{Cut: n}
	}
	asked := map[string]bool{}
	for l := range g.links {
		if asked[l.To] {
			continue
		}
		asked[l.To] = true
		lost, err := g.lost(ctx, l.To)
		if err != nil {
			return nil, err
		}
		for l, n := range lost {
			c := all[l]
			c.Cut += n
			all[l] = c
		}
	}
	return all, nil
}

// Disk implements fault.Disks. After it fills a disk, it immediately tests that a write fails.
func (g *containerBackend) Disk(ctx context.Context, name string, f baddisk.Fault) error {
	m, err := g.lab.Machine(name)
	if err != nil {
		return err
	}
	if !f.Full {
		return m.Free(ctx)
	}
	if err := m.Fill(ctx, 0); err != nil {
		return err
	}
	if _, err := m.Run(ctx, "dd", "if=/dev/zero", "of=/data/.etcdrill-filler", "bs=64k", "count=1", "oflag=append", "conv=notrunc", "status=none"); err != nil {
		g.mu.Lock()
		g.refused[name]++
		g.mu.Unlock()
	}
	return nil
}

// DiskCounts implements fault.Disks.
func (g *containerBackend) DiskCounts(_ context.Context, name string) (baddisk.Counts, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return baddisk.Counts{Refused: g.refused[name]}, nil
}
