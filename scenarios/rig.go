package scenarios

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/etcdutl"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/backend"
	"github.com/etcdrill/etcdrill/scenarios/internal/layout"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A Rig is a lab with an inventory, on which procedures can run.
type Rig struct {
	Lab   *embedded.Lab // nil for a container lab
	Group string
	// Executable is the etcdrill binary that Command runs. It may be empty if procedures run
	// only in this process.
	Executable string
	// Password is the password of etcd's root user. It is empty if authentication is never
	// enabled.
	Password string

	backend backend.Lab
	onTwin  *twinLayout     // nil unless a scenario runs on a twin; a pointer keeps Rig comparable
	layout  *layout.Cluster // nil if members are installed as Pigsty does it
}

// RigSpec configures a rig.
type RigSpec struct {
	Root       string   // directory of labs
	Executable string   // see Rig
	Inventory  []byte   // content of the lab's inventory
	Group      string   // the inventory group; defaults to etcd
	Spares     []string // lab hosts that are not in the inventory
	Seed       int64
	Mounts     []string // directories on every host that cannot be renamed
	Disks      bool     // data directories support disk faults; see embedded.Spec
	Points     bool     // members listen for requests to enable gofail points
	// Crowded means that other labs share the CPUs. Members then run with GOMAXPROCS=1, so
	// that they waste no time waking threads that have no CPU to run on.
	Crowded bool
	// Version is the etcd version installed on the hosts, or empty for the built-in one.
	// Versions holds the real binaries that the hosts can install as packages.
	Version  string
	Versions map[string]string
	Stand    *Stand // a container lab to use; nil creates an embedded lab
	// Loopback makes an embedded lab without namespaces, whose hosts have other addresses
	// than the inventory's; see embedded.Spec.
	Loopback bool

	layout   layout.Layout // zero for none
	captured *capturedTwin // nil for none
}

// Build starts a lab for an inventory. The lab has a host for each host of the group, each of
// the group's client hosts, and each spare.
func Build(ctx context.Context, spec RigSpec) (*Rig, error) {
	r, err := startLab(ctx, spec)
	if err == nil && spec.captured != nil {
		if err := spec.captured.attach(r); err != nil {
			return nil, errors.Join(err, r.backend.Leave(ctx))
		}
	}
	return r, err
}

func startLab(ctx context.Context, spec RigSpec) (*Rig, error) {
	if spec.Group == "" {
		spec.Group = "etcd"
	}
	if spec.Stand != nil {
		return spec.Stand.build(ctx, spec)
	}
	hosts, err := labHosts(spec)
	if err != nil {
		return nil, err
	}
	var environment []string
	if spec.Points {
		environment = []string{fault.PointsEnvironment}
	}
	if spec.Crowded {
		environment = append(environment, "GOMAXPROCS=1")
	}
	lab, err := embedded.Up(ctx, embedded.Spec{
		Root: spec.Root, Hosts: hosts, Inventory: spec.Inventory, Seed: spec.Seed,
		Executable: spec.Executable, Mounts: spec.Mounts, Disks: spec.Disks, DataDir: spec.layout.DataDir,
		Version: spec.Version, Versions: spec.Versions, Environment: environment, Loopback: spec.Loopback,
	})
	if err != nil {
		return nil, fmt.Errorf("start the lab: %w", err)
	}
	return &Rig{Lab: lab, Group: spec.Group, Executable: spec.Executable, backend: backend.Embedded{Lab: lab}}, nil
}

func labHosts(spec RigSpec) ([]string, error) {
	inv, err := inventory.Parse("inventory", spec.Inventory)
	if err != nil {
		return nil, err
	}
	g, err := inv.Group(spec.Group)
	if err != nil {
		return nil, err
	}
	var hosts []string
	for _, h := range g.Hosts {
		if spec.layout.Aliases {
			h.Name = h.Addr
		}
		hosts = append(hosts, h.Name)
	}
	for _, h := range slices.Concat(g.Clients(), spec.Spares) {
		if !slices.Contains(hosts, h) {
			hosts = append(hosts, h)
		}
	}
	return hosts, nil
}

// Inventory returns the path of the lab's inventory.
func (r *Rig) Inventory() string { return r.backend.Inventory() }

// State returns the directory of journals and snapshots.
func (r *Rig) State() string { return filepath.Join(filepath.Dir(r.Inventory()), ".etcdrill") }

func (r *Rig) pki() pki.Dir {
	return pki.Dir(filepath.Join(filepath.Dir(r.Inventory()), "files", "pki"))
}

// TLS returns a client TLS configuration with a certificate from the lab's CA. It fails before
// a cluster has been created. It is nil for a layout without TLS.
func (r *Rig) TLS() (*tls.Config, error) {
	if r.plainHTTP() {
		return nil, nil
	}
	config, err := clientTLS(r.pki())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errLab, err)
	}
	return config, nil
}

func clientTLS(keys pki.Dir) (*tls.Config, error) {
	ca, err := keys.Load()
	if err != nil {
		return nil, err
	}
	p, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: "etcdrill-client", Host: "127.0.0.1", Validity: 24 * time.Hour})
	if err != nil {
		return nil, err
	}
	return pki.TLSConfig(ca.CertPEM, p.CertPEM, p.KeyPEM)
}

// Dial connects to one member from a host of the lab, for loads and checkers. It logs in
// as root if authentication is enabled.
func (r *Rig) Dial(at string) (workload.Dial, error) {
	if r.Password != "" {
		return r.dialAs(at, rootUser, r.Password)
	}
	return r.dialAs(at, "", "")
}

func (r *Rig) dialAs(at, user, password string) (workload.Dial, error) {
	config, err := r.TLS()
	if err != nil {
		return nil, err
	}
	return workload.Dialer{TLS: config, Connect: r.connect(at), User: user, Password: password}.Dial, nil
}

// An Operator runs procedures on a rig within this process, using the network of the lab's
// admin host.
type Operator struct {
	Site   *sop.Site
	Runner *sop.Runner
	Told   []sop.Record // all records of its journal
}

// Operator returns a new Operator. Close its Site when done.
func (r *Rig) Operator(run string) *Operator {
	o := &Operator{}
	dial := r.connect(embedded.Admin)
	o.Site = &sop.Site{
		Etcdutl:   etcdutl.Run,
		Inventory: r.Inventory(), Group: r.Group, Edit: "edit",
		State: r.State(), PKI: r.pki(),
		Hosts: func(spec inventory.Host) (host.Host, error) { return r.backend.Host(r.address(spec.Name)), nil },
		Dial: func(_ context.Context, endpoint string) (sop.Etcd, error) {
			config, err := r.TLS()
			if err != nil {
				return nil, err
			}
			return sop.DialMember(clientv3.Config{TLS: config, DialTimeout: 2 * time.Second}, endpoint, dial)
		},
		Now: time.Now, Random: rand.Reader, Deadlines: sop.StandardDeadlines(),
		Self: sop.Holder{User: "operator", Host: "admin", BootID: "lab", PID: os.Getpid(), Run: run},
	}
	o.Runner = &sop.Runner{Site: o.Site, Run: run, Poll: 50 * time.Millisecond,
		Journal: sop.JournalFunc(func(rec sop.Record) error { o.Told = append(o.Told, rec); return nil })}
	return o
}

// Fingerprint hashes every file of every host, except the logs, which an idle member also
// writes.
func (r *Rig) Fingerprint(ctx context.Context) (map[string]string, error) {
	all := map[string]string{}
	hosts := r.backend.Hosts()
	prints, errs := make([]map[string]string, len(hosts)), make([]error, len(hosts))
	var hashing sync.WaitGroup
	for i, name := range hosts {
		hashing.Go(func() { prints[i], errs[i] = r.backend.Fingerprint(ctx, name) })
	}
	hashing.Wait()
	for i, name := range hosts {
		if errs[i] != nil {
			return nil, fmt.Errorf("hash the files of %s: %w", name, errs[i])
		}
		for path, sum := range prints[i] {
			all[name+":"+path] = sum
		}
	}
	content, err := os.ReadFile(r.Inventory())
	if err != nil {
		return nil, err
	}
	all["inventory"] = sop.Digest(string(content))
	return all, nil
}

// Hosts returns the hosts that the rig's inventory currently lists.
func (r *Rig) Hosts() ([]string, error) {
	hosts, err := hostsIn(r.Inventory(), r.Group)
	return mapped(hosts, r.address), err
}

func (r *Rig) group() (*inventory.Group, error) { return groupIn(r.Inventory(), r.Group) }

func hostsIn(path, group string) ([]string, error) {
	g, err := groupIn(path, group)
	if err != nil {
		return nil, err
	}
	var hosts []string
	for _, h := range g.Hosts {
		hosts = append(hosts, h.Name)
	}
	return hosts, nil
}

func groupIn(path, group string) (*inventory.Group, error) {
	inv, err := inventory.Read(path)
	if err != nil {
		return nil, err
	}
	return inv.Group(group)
}

// spec returns the inventory entry of a host. For a host that is not listed, it returns an
// entry with the group's ports.
func (r *Rig) spec(name string) (*inventory.Group, inventory.Host, error) {
	g, err := r.group()
	if err != nil {
		return nil, inventory.Host{}, err
	}
	h, ok := g.Host(name)
	if !ok {
		h = inventory.Host{Name: name, ClientPort: g.ClientPort, PeerPort: g.PeerPort}
	}
	if r.layout != nil {
		h.DataDir = r.layout.DataDir
	}
	return g, h, nil
}

// member connects to the member on a host, from the lab's client host.
func (r *Rig) member(ctx context.Context, name string) (workload.Etcd, error) {
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return nil, err
	}
	return r.memberBy(ctx, dial, name)
}

// memberBy is like member, but uses the given dial function.
func (r *Rig) memberBy(ctx context.Context, dial workload.Dial, name string) (workload.Etcd, error) {
	url, err := r.clientURL(name)
	if err != nil {
		return nil, err
	}
	return dial(ctx, url)
}

func (r *Rig) clientURL(name string) (string, error) {
	if h, ok := r.layout.Host(name); ok {
		return h.ClientURL, nil
	}
	g, h, err := r.spec(name)
	if err != nil {
		return "", err
	}
	return g.ClientURL(h), nil
}

func (r *Rig) peerURL(name string) (string, error) {
	if h, ok := r.layout.Host(name); ok {
		return h.PeerURL, nil
	}
	g, h, err := r.spec(name)
	if err != nil {
		return "", err
	}
	return g.PeerURL(h), nil
}

// Endpoints returns the client URLs of hosts, with the standard port.
func Endpoints(hosts ...string) []string {
	urls := make([]string, len(hosts))
	for i, h := range hosts {
		urls[i] = "https://" + h + ":2379"
		if strings.Contains(h, ":") {
			urls[i] = "https://[" + h + "]:2379"
		}
	}
	return urls
}
