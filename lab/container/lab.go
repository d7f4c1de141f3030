package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/internal/address"
)

// A MachineSpec specifies one machine.
type MachineSpec struct {
	Host string     // name in the inventory, an IPv4 address
	Role image.Role // default image.Machine
	Etcd string     // version to install; default image.DefaultEtcd
	// Disk, if not zero, makes /data a separate file system of that many bytes, which Fill can
	// fill. It is held in memory, so a reboot empties it. If Disk is zero, /data is a volume
	// on the engine's disk.
	Disk int64
}

// A Spec specifies the lab to create.
type Spec struct {
	Root  string // directory of labs: absolute, without spaces; created if missing
	Cache string // cache directory for etcd binaries: absolute; created if missing
	Name  string // a plain file name; default is the first free of container1, container2, ...

	Machines  []MachineSpec
	Inventory []byte // source of the lab's own inventory

	Keep     bool      // keep the lab after its creator exits; otherwise Heal then removes it
	Gate     bool      // use the gate (SSH jump host) even if it is not needed
	Started  time.Time // start time reported in Info; default now
	Progress io.Writer // receives messages about slow steps; may be nil
}

// MachineInfo describes a machine.
type MachineInfo struct {
	Host      string // name in the lab's inventory, which is also its address
	For       string // the corresponding host in Spec
	Role      image.Role
	Etcd      string // version in the image
	Container string // Docker container name
	Image     string
	Disk      int64
}

// Info describes a lab.
type Info struct {
	Name       string
	Dir        string
	Inventory  string // path of the lab's inventory
	SSHConfig  string // for manual use: ssh -F FILE HOST
	Key        string // private key of root and dba, on all machines
	KnownHosts string
	Hosts      []string // names of the machines, in Spec's order
	Machines   []MachineInfo
	Network    string // Docker network name
	Subnet     netip.Prefix
	Gateway    netip.Addr // the Docker host's address on the lab's network
	Gate       string     // "host port" of the gate; empty if machines are reached directly
	Engine     string     // the engine's address when the lab was created
	EngineID   string
	Cache      string
	Root       string // ID of the directory of labs, as used in labels
	Keep       bool
	Started    time.Time

	// State is "up", "dead", or a description of another state. Only List sets it.
	State string `json:"-"`
}

// A Lab is a running lab.
type Lab struct {
	engine   engine
	info     Info
	owner    *ownership // nil unless the lab ends with this process
	consoles consoles
}

// Labels of containers and networks.
const (
	labelRoot    = "etcdrill.root"
	labelLab     = "etcdrill.lab"
	labelMachine = "etcdrill.machine"
)

// Up creates a lab, building images if necessary, and returns when its machines are reachable.
// If ctx ends first or anything fails, Up removes everything except the images. Callers can
// check for ErrNoDocker, ErrExists, image.ErrNoBase and image.ErrVersion.
func Up(ctx context.Context, s Spec) (*Lab, error) {
	if s.Name != filepath.Base(filepath.Clean("/"+s.Name)) && s.Name != "" || strings.HasPrefix(s.Name, ".") || strings.ContainsAny(s.Name, " \t\n'\"\\$`%~") {
		return nil, fmt.Errorf("the lab name %q is not a plain file name", s.Name)
	}
	if s.Progress == nil {
		s.Progress = io.Discard
	}
	s.Machines = slices.Clone(s.Machines)
	var hosts []string
	for i := range s.Machines {
		m := &s.Machines[i]
		m.Role = cmp.Or(m.Role, image.Machine)
		m.Etcd = cmp.Or(m.Etcd, image.DefaultEtcd)
		hosts = append(hosts, m.Host)
	}
	from, err := networksOf(hosts)
	if err != nil {
		return nil, err
	}
	e, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	// Build the images first. They take longest, and a failure here leaves no lab behind.
	images := map[MachineSpec]string{}
	maker := e.maker(s.Cache, s.Progress)
	for _, m := range s.Machines {
		key := MachineSpec{Role: m.Role, Etcd: m.Etcd}
		if images[key] == "" {
			if images[key], _, err = maker.Ensure(ctx, m.Role, m.Etcd); err != nil {
				return nil, errors.Join(err, e.close())
			}
		}
	}
	dir, id, owner, err := claim(s.Root, s.Name)
	if err != nil {
		return nil, errors.Join(err, e.close())
	}
	l := &Lab{engine: e, owner: owner, info: Info{
		Name: filepath.Base(dir), Dir: dir, Root: id, Engine: e.docker.DaemonHost(), EngineID: e.id, Cache: s.Cache, Keep: s.Keep, Started: s.Started,
		Inventory:  filepath.Join(dir, inventoryName),
		SSHConfig:  filepath.Join(dir, sshConfigName),
		Key:        filepath.Join(dir, keyName),
		KnownHosts: filepath.Join(dir, knownName),
	}}
	if l.info.Started.IsZero() {
		l.info.Started = time.Now()
	}
	if err := l.raise(ctx, s, from, images); err != nil {
		end, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		return nil, errors.Join(fmt.Errorf("bring up lab %s: %w", l.info.Name, err), l.Down(end))
	}
	if s.Keep {
		owner.end()
		l.owner = nil
	}
	return l, nil
}

// raise creates the network, the files and the machines.
func (l *Lab) raise(ctx context.Context, s Spec, from []netip.Prefix, images map[MachineSpec]string) error {
	i := &l.info
	labels := map[string]string{labelRoot: i.Root, labelLab: i.Name}
	m, name, err := l.engine.makeNetwork(ctx, from, func(m mapping) (netip.Addr, error) {
		var err error
		i.Gateway, err = m.free(func(a netip.Addr) bool {
			stands := address.Replace(s.Inventory, m.addr)
			return slices.ContainsFunc(s.Machines, func(x MachineSpec) bool { return inLab(m, x.Host) == a.String() }) ||
				strings.Contains(string(stands), a.String())
		})
		return i.Gateway, err
	}, labels)
	if err != nil {
		return err
	}
	i.Network, i.Subnet = name, m.to
	for _, x := range s.Machines {
		host := inLab(m, x.Host)
		if err := m.usable(netip.MustParseAddr(host)); err != nil {
			return fmt.Errorf("machine for %s: %w", x.Host, err)
		}
		i.Hosts = append(i.Hosts, host)
		i.Machines = append(i.Machines, MachineInfo{
			Host: host, For: x.Host, Role: x.Role, Etcd: x.Etcd, Disk: x.Disk,
			Container: "etcdrill-" + host, Image: images[MachineSpec{Role: x.Role, Etcd: x.Etcd}],
		})
	}
	if err := writeInfo(*i); err != nil {
		return err
	}
	key, err := newKey("lab " + i.Name)
	if err != nil {
		return err
	}
	if err := os.WriteFile(i.Key, key.private, 0o600); err != nil {
		return fmt.Errorf("write the lab's key: %w", err)
	}
	keys := make(map[string]keyPair, len(i.Machines)+1)
	var known strings.Builder
	for _, host := range append(slices.Clone(i.Hosts), "gate") {
		if keys[host], err = newKey(host); err != nil {
			return err
		}
		fmt.Fprintf(&known, "%s %s\n", host, keys[host].public)
	}
	if err := os.WriteFile(i.KnownHosts, []byte(known.String()), 0o600); err != nil {
		return fmt.Errorf("write known hosts: %w", err)
	}
	err = each(i.Machines, func(x MachineInfo) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		// The engine completes a request even after the client has cancelled it. The container
		// could then appear after the cleanup, so do not cancel the request.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Minute)
		defer cancel()
		if err := l.start(ctx, x, key, keys[x.Host], labels); err != nil {
			return fmt.Errorf("machine %s: %w", x.Host, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// Podman creates a network's bridge only when its first container starts.
	here, err := local(i.Gateway)
	if err != nil {
		return err
	}
	if s.Gate || !here {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Minute)
		defer cancel()
		if i.Gate, err = l.openGate(last, key, keys["gate"], labels); err != nil {
			return fmt.Errorf("gate: %w", err)
		}
	}
	left, err := l.Furnish(s.Inventory)
	if err != nil {
		return err
	}
	for _, h := range left {
		fmt.Fprintf(s.Progress, "the lab's inventory leaves out %s, for which the lab has no container\n", h)
	}
	if err := os.WriteFile(i.SSHConfig, []byte(i.sshConfig()), 0o600); err != nil {
		return fmt.Errorf("write configuration of ssh: %w", err)
	}
	if err := each(l.Machines(), func(x *Machine) error { return x.AwaitUp(ctx) }); err != nil {
		return err
	}
	if err := writeInfo(*i); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(i.Dir, completeName), nil, 0o600); err != nil {
		return fmt.Errorf("save the lab's state: %w", err)
	}
	return nil
}

// Furnish writes the lab's inventory, derived from Spec's inventory or from another one with
// the same hosts. It returns the hosts that were left out because the lab has no machine for
// them.
func (l *Lab) Furnish(from []byte) (left []string, err error) {
	i := l.info
	m, err := i.mapping()
	if err != nil {
		return nil, err
	}
	isMachine := func(h string) bool { return slices.Contains(i.Hosts, h) }
	inventory, left, err := translate(from, m.addr, isMachine, reach{Key: i.Key, CommonArgs: i.commonArgs()})
	if err != nil {
		return left, err
	}
	if err := check(inventory, isMachine); err != nil {
		return left, fmt.Errorf("inventory of the lab: %w", err)
	}
	if err := os.WriteFile(i.Inventory, append([]byte(mark+i.Dir+"\n"), inventory...), 0o600); err != nil {
		return left, fmt.Errorf("write inventory: %w", err)
	}
	return left, nil
}

// mapping returns the mapping from Spec's addresses to the lab's.
func (i Info) mapping() (mapping, error) {
	hosts := make([]string, len(i.Machines))
	for n, m := range i.Machines {
		hosts[n] = m.For
	}
	from, err := networksOf(hosts)
	return mapping{from: from, to: i.Subnet}, err
}

// Here replaces the addresses of Spec's networks in text with the lab's addresses.
func (i Info) Here(text string) string {
	m, err := i.mapping()
	if err != nil {
		return text // a lab cannot be created without a valid mapping
	}
	return string(address.Replace([]byte(text), m.addr))
}

// inLab returns a host's address in the lab. networksOf must have validated the host as an
// address.
func inLab(m mapping, host string) string {
	a, _ := m.addr(netip.MustParseAddr(host))
	return a.String()
}

// each calls do for all elements, a few in parallel, and joins the errors.
func each[T any](all []T, do func(T) error) error {
	const atOnce = 4
	return errors.Join(parallel.Errors(atOnce, all, do)...)
}

// start creates and starts a machine's container.
func (l *Lab) start(ctx context.Context, x MachineInfo, user, host keyPair, labels map[string]string) error {
	addr := netip.MustParseAddr(x.Host)
	labels = with(labels, labelMachine, x.Host)
	files := []entry{
		{"ssh/ssh_host_ed25519_key", 0o600, host.private},
		{"ssh/ssh_host_ed25519_key.pub", 0o644, []byte(host.public + "\n")},
		{"ssh/etcdrill.pub", 0o644, []byte(user.public + "\n")},
		{"etcdrill-lab", 0o644, []byte(l.info.Name + "\n")},
	}
	if x.Disk > 0 {
		files = append(files, entry{"etcdrill-disk", 0o644, strconv.AppendInt(nil, x.Disk, 10)})
	}
	_, err := testcontainers.GenericContainer(ctx, testcontainers.GenericContainerRequest{
		Started: true, Logger: silent{},
		Image: x.Image, Name: x.Container, Labels: labels, Networks: []string{l.info.Network}, LifecycleHooks: l.engine.furnished("/etc", files...),
		// systemd needs these in an unprivileged container.
		Tmpfs:          map[string]string{"/run": "exec", "/run/lock": ""},
		ConfigModifier: func(c *container.Config) { c.Hostname = hostname(l.info.Subnet, addr) },
		HostConfigModifier: func(h *container.HostConfig) {
			h.NetworkMode = container.NetworkMode(l.info.Network)
			// Root needs SYS_PTRACE to read /proc/PID/environ, and SYS_NICE for renice and ionice.
			h.CapAdd = []string{"SYS_ADMIN", "NET_ADMIN", "SYS_PTRACE", "SYS_NICE"}
			// Docker grants these by default, and Podman does not. sshd and vip-manager need them.
			h.CapAdd = append(h.CapAdd, "AUDIT_WRITE", "NET_RAW")
			h.SecurityOpt = []string{"seccomp=unconfined", "apparmor=unconfined"}
			// A reboot from inside exits the container, which must then restart. A
			// container stopped from outside must stay off.
			h.RestartPolicy = container.RestartPolicy{Name: container.RestartPolicyUnlessStopped}
			if x.Disk == 0 {
				// The volume is removed with its container, and is directly on the disk.
				// The container's own files may be served by a process that handles one
				// request at a time. Every fsync of etcd's WAL would then block everything
				// else on the machine.
				h.Mounts = append(h.Mounts, mount.Mount{Type: mount.TypeVolume, Target: "/data", VolumeOptions: &mount.VolumeOptions{Labels: labels}})
			}
			l.engine.groups(h)
		},
		EndpointSettingsModifier: func(m map[string]*network.EndpointSettings) {
			m[l.info.Network] = endpoint(addr)
		},
	})
	return err
}

func endpoint(a netip.Addr) *network.EndpointSettings {
	return &network.EndpointSettings{IPAMConfig: &network.EndpointIPAMConfig{IPv4Address: a}}
}

// furnished returns hooks that copy files into a directory of a container before it starts.
// They are copied together, because the engine mounts the container's root again for each
// copy.
func (e engine) furnished(dir string, files ...entry) []testcontainers.ContainerLifecycleHooks {
	return []testcontainers.ContainerLifecycleHooks{{PostCreates: []testcontainers.ContainerHook{
		func(ctx context.Context, c testcontainers.Container) error {
			return e.put(ctx, c.GetContainerID(), dir, files...)
		},
	}}}
}

func with(labels map[string]string, key, value string) map[string]string {
	all := map[string]string{key: value}
	for k, v := range labels {
		all[k] = v
	}
	return all
}

// hostname derives a machine's host name from the end of its address.
func hostname(subnet netip.Prefix, a netip.Addr) string {
	b := a.As4()
	if subnet.Bits() == block {
		return fmt.Sprintf("host-%d", b[3])
	}
	return fmt.Sprintf("host-%d-%d", b[2], b[3])
}

// openGate starts the gate (SSH jump host) of a lab whose engine is remote. It returns the
// host and port at which this machine reaches the gate.
func (l *Lab) openGate(ctx context.Context, user, host keyPair, labels map[string]string) (string, error) {
	const port = "22/tcp"
	c, err := testcontainers.GenericContainer(ctx, testcontainers.GenericContainerRequest{
		Started: true, Logger: silent{},
		Image: l.info.Machines[0].Image, Name: "etcdrill-gate-" + l.info.Subnet.Addr().String(), Labels: labels,
		ExposedPorts: []string{port},
		Entrypoint:   []string{"/bin/sh", "-c", "mkdir -p /run/sshd && exec /usr/sbin/sshd -D -e"},
		Networks:     []string{l.engine.defaultNetwork, l.info.Network},
		LifecycleHooks: l.engine.furnished("/etc/ssh",
			entry{"ssh_host_ed25519_key", 0o600, host.private},
			entry{"etcdrill.pub", 0o644, []byte(user.public + "\n")}),
	})
	if err != nil {
		return "", err
	}
	mapped, err := c.MappedPort(ctx, port)
	if err != nil {
		return "", fmt.Errorf("get its port: %w", err)
	}
	return l.engine.host() + " " + mapped.Port(), nil
}

// host returns the Docker host's address, at which published ports are reached.
func (e engine) host() string {
	u, err := url.Parse(e.docker.DaemonHost())
	if err == nil && u.Hostname() != "" && u.Scheme != "unix" {
		return u.Hostname()
	}
	return net.IPv4(127, 0, 0, 1).String()
}

// groups allows systemd to create cgroups. With cgroup v1, the container needs all hierarchies
// of the Docker host. With cgroup v2, the container has its own subtree, which the boot script
// makes writable.
func (e engine) groups(h *container.HostConfig) {
	if e.unified {
		h.CgroupnsMode = container.CgroupnsModePrivate
		return
	}
	h.Binds = append(h.Binds, "/sys/fs/cgroup:/sys/fs/cgroup:rw")
	if e.cgroupfs {
		// Otherwise all containers together get the CPU share of one user session on the
		// Docker host, and are starved when that host is busy.
		h.CgroupParent = "/"
	}
}

// Open opens the lab in dir. The error wraps ErrGone if there is no such lab or none of its
// machines remains, and ErrElsewhere if the lab belongs to another engine.
func Open(ctx context.Context, dir string) (*Lab, error) {
	i, err := Describe(dir)
	if err != nil {
		return nil, err
	}
	e, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	l := &Lab{engine: e, info: i}
	if err := e.has(i); err != nil {
		return nil, errors.Join(err, e.close())
	}
	there, err := l.containers(ctx)
	if err == nil && len(there) == 0 {
		err = fmt.Errorf("%w: lab %s has no container left", ErrGone, i.Name)
	}
	if err != nil {
		return nil, errors.Join(err, e.close())
	}
	return l, nil
}

// Info describes the lab.
func (l *Lab) Info() Info { return l.info }

// Host returns the lab's name for a host of Spec, or "" if the lab has no machine for it.
func (i Info) Host(was string) string {
	for _, m := range i.Machines {
		if m.For == was {
			return m.Host
		}
	}
	return ""
}

// Holds returns nil if the host with this name and SSH address is a machine of the lab.
// Otherwise the error explains why it is not.
func (i Info) Holds(name, addr string) error {
	if slices.Contains(i.Hosts, name) && addr == name {
		return nil
	}
	if slices.Contains(i.Hosts, name) {
		return fmt.Errorf("host %s has the SSH address %s, which is outside of lab %s", name, addr, i.Name)
	}
	if h := i.Host(name); h != "" {
		return fmt.Errorf("%s is not a host of lab %s; its address there is %s", name, i.Name, h)
	}
	return fmt.Errorf("%s is not a host of lab %s, which has %s", name, i.Name, strings.Join(i.Hosts, ", "))
}

// Machines returns all machines, in Spec's order.
func (l *Lab) Machines() []*Machine {
	all := make([]*Machine, len(l.info.Machines))
	for n, m := range l.info.Machines {
		all[n] = &Machine{lab: l, info: m}
	}
	return all
}

// Machine returns the machine that has the given name in the lab or in Spec.
func (l *Lab) Machine(name string) (*Machine, error) {
	for _, m := range l.Machines() {
		if m.info.Host == name {
			return m, nil
		}
	}
	for _, m := range l.Machines() {
		if m.info.For == name {
			return m, nil
		}
	}
	return nil, fmt.Errorf("lab %s has no host %s; it has %s", l.info.Name, name, strings.Join(l.info.Hosts, ", "))
}

// containers lists the lab's containers.
func (l *Lab) containers(ctx context.Context) ([]container.Summary, error) {
	return l.engine.labelled(ctx, labelRoot+"="+l.info.Root, labelLab+"="+l.info.Name)
}

// labelled lists the containers that have all the given labels, including stopped ones.
func (e engine) labelled(ctx context.Context, labels ...string) ([]container.Summary, error) {
	r, err := e.docker.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: client.Filters{}.Add("label", labels...)})
	if err != nil {
		return nil, fmt.Errorf("list containers: %w", err)
	}
	return r.Items, nil
}
