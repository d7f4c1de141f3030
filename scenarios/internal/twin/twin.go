package twin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/layout"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// MaxData is the size of the largest database that is generated.
const MaxData = 256 << 20

// A Twin is a capture that is complete enough to be built.
type Twin struct {
	capture.Capture
	// Unlike lists what the twin does not reproduce. Build adds to it.
	Unlike []string

	group   *inventory.Group
	written map[string]bool // the keys that Build has generated and not deleted
}

// New adds spare hosts to a copy of a capture, and fills in what the capture leaves open.
func New(c *capture.Capture, spares ...string) (*Twin, error) {
	t := &Twin{Capture: *c, Unlike: slices.Clone(c.Unknown), written: map[string]bool{}}
	t.Hosts = slices.Clone(c.Hosts)
	var err error
	if t.group, err = c.EtcdGroup(); err != nil {
		return nil, err
	}
	for i := range t.Hosts {
		if h := &t.Hosts[i]; h.Installation != nil {
			h.Installation = t.completed(*h.Installation)
		}
	}
	if t.model() == nil {
		return nil, errors.New("the capture has no host with an installation of etcd")
	}
	for _, name := range spares {
		if err := t.addSpare(name); err != nil {
			return nil, err
		}
	}
	for i := range t.Hosts {
		t.complete(&t.Hosts[i])
	}
	if t.TLS() && t.Admin.CA != "key" && len(t.Members()) > 0 {
		t.unlike("an admin host without the CA's key: the twin's has it")
	}
	return t, nil
}

func (t *Twin) unlike(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(t.Unlike, text) {
		t.Unlike = append(t.Unlike, text)
	}
}

// completed has Pigsty's values for those that are missing.
func (t *Twin) completed(in capture.Installation) *capture.Installation {
	p := config.Pigsty()
	if in.Unit != "" && in.Unit != p.Unit {
		t.unlike("the unit's name %s: the twin has %s", in.Unit, p.Unit)
	}
	in.Unit, in.Binary, in.User, in.Form = p.Unit, cmp.Or(in.Binary, p.Binary), cmp.Or(in.User, p.User), cmp.Or(in.Form, string(p.Form))
	if in.DataDir = cmp.Or(in.DataDir, config.DefaultDataDir); in.Form == string(config.Flags) {
		in.Conf = ""
	} else {
		in.Conf = cmp.Or(in.Conf, p.Conf)
	}
	if strings.HasPrefix(in.ClientURL, "https:") || strings.HasPrefix(in.PeerURL, "https:") {
		in.TLS = capture.TLS{CA: cmp.Or(in.TLS.CA, p.CA), Cert: cmp.Or(in.TLS.Cert, p.Cert), Key: cmp.Or(in.TLS.Key, p.Key)}
		in.PeerTLS = capture.TLS{CA: cmp.Or(in.PeerTLS.CA, in.TLS.CA), Cert: cmp.Or(in.PeerTLS.Cert, in.TLS.Cert), Key: cmp.Or(in.PeerTLS.Key, in.TLS.Key)}
	} else {
		in.TLS, in.PeerTLS = capture.TLS{}, capture.TLS{}
	}
	return &in
}

// NotRunning is the entry of Twin.Unlike for a kind of client that runs only in production.
func NotRunning(kind string) string {
	return "the running " + kind + ": the twin has its file, with the captured endpoints"
}

func (t *Twin) complete(h *capture.Host) {
	if h.Version == "" && (h.Service != "" && h.Service != capture.Masked || founds(*h)) {
		h.Version = t.Version()
	}
	for _, c := range h.Clients {
		if c.Runs {
			t.unlike("%s", NotRunning(c.Kind))
		}
	}
	if h.Member != nil && h.Member.Behind > 0 && Works(*h) && t.HasQuorum() {
		t.unlike("that the running member on %s is %d entries behind", h.Name, h.Member.Behind)
	}
}

// model returns the host that others are made like: the first member, if there is one.
func (t *Twin) model() *capture.Host {
	i := slices.IndexFunc(t.Hosts, func(h capture.Host) bool { return h.Member != nil })
	if i < 0 {
		i = slices.IndexFunc(t.Hosts, func(h capture.Host) bool { return h.Installation != nil })
	}
	if i < 0 {
		return nil
	}
	return &t.Hosts[i]
}

// addSpare adds a host that has etcd's package and nothing else, unless the capture has the host.
func (t *Twin) addSpare(name string) error {
	i := slices.IndexFunc(t.Hosts, func(h capture.Host) bool { return h.Name == name || h.Address == name })
	if i < 0 {
		if _, err := netip.ParseAddr(name); err != nil {
			return fmt.Errorf("the capture has no host %s; give a spare host by its IP address", name)
		}
		i, t.Hosts = len(t.Hosts), append(t.Hosts, capture.Host{Name: name, Address: name})
	}
	if h, like := &t.Hosts[i], t.model(); h.Installation == nil {
		in := *like.Installation
		in.Name, in.PeerURL, in.ClientURL = "spare", withHost(in.PeerURL, h.Address), withHost(in.ClientURL, h.Address)
		h.Installation, h.Version, h.Has = &in, t.Version(), []capture.Part{capture.User, capture.Etcdutl}
	}
	return nil
}

func withHost(url, name string) string {
	if strings.Contains(name, ":") {
		name = "[" + name + "]"
	}
	scheme, _, _ := strings.Cut(url, "//")
	return scheme + "//" + name + url[strings.LastIndex(url, ":"):]
}

// TLS reports whether the members use TLS.
func (t *Twin) TLS() bool { return t.model().Installation.TLS.Cert != "" }

// Version returns the etcd version of the first member that has one; empty if none has.
func (t *Twin) Version() (version string) {
	for _, h := range slices.Concat(t.Members(), t.Hosts) {
		version = cmp.Or(version, h.Running, h.Version)
	}
	return version
}

// Versions returns all etcd versions, sorted.
func (t *Twin) Versions() []string {
	all := map[string]bool{}
	for _, h := range t.Hosts {
		all[h.Version], all[h.Running] = true, true
	}
	delete(all, "")
	return slices.Sorted(maps.Keys(all))
}

func (t *Twin) where(is func(capture.Host) bool) []capture.Host {
	return slices.DeleteFunc(slices.Clone(t.Hosts), func(h capture.Host) bool { return !is(h) })
}

// Members returns the hosts in the member list.
func (t *Twin) Members() []capture.Host {
	return t.where(func(h capture.Host) bool { return h.Member != nil })
}

// founds reports whether a host is a first member of the twin's cluster. A former member is,
// so that it has data of that cluster.
func founds(h capture.Host) bool {
	if h.Member != nil {
		return !h.Member.Learner && !h.Member.Unstarted
	}
	return h.Data != "" && h.Data != capture.Foreign || slices.Contains(h.Has, capture.SetAside)
}

// Works reports whether a host has a voter that serves.
func Works(h capture.Host) bool {
	return h.Member != nil && founds(h) && h.Service == capture.Running && (h.Data == capture.Own || h.Data == capture.Deleted) && h.Reach != capture.Down
}

// Broken returns the members that are not voters in good order.
func (t *Twin) Broken() []capture.Host {
	return t.where(func(h capture.Host) bool {
		return h.Member != nil && (!Works(h) || t.expired(h) || t.reaches(h) < t.quorum() || h.Reach != "" && h.Reach != capture.NoSSH)
	})
}

func (t *Twin) expired(h capture.Host) bool {
	return !h.CertificateExpires.IsZero() && h.CertificateExpires.Before(t.Taken)
}

func (t *Twin) quorum() int {
	return sop.Quorum(len(t.where(func(h capture.Host) bool { return h.Member != nil && !h.Member.Learner })))
}

// reaches counts the working voters that a host is connected to, including its own.
func (t *Twin) reaches(h capture.Host) int {
	return len(t.where(func(o capture.Host) bool {
		return Works(o) && !slices.Contains(h.CutOff, o.Name) && !slices.Contains(o.CutOff, h.Name)
	}))
}

// HasQuorum reports whether a working voter is connected to a majority.
func (t *Twin) HasQuorum() bool {
	return slices.ContainsFunc(t.Hosts, func(h capture.Host) bool { return Works(h) && t.reaches(h) >= t.quorum() })
}

// Alarmed reports whether a member has an alarm.
func (t *Twin) Alarmed() bool {
	return slices.ContainsFunc(t.Members(), func(h capture.Host) bool { return len(h.Member.Alarms) > 0 })
}

// InventoryFor returns the twin's inventory, in which root has a password of the lab.
func (t *Twin) InventoryFor(password string, versions []string) ([]byte, error) {
	replaced := map[string]string{"etcd_systemd_unit": "", "etcd_root_password": password}
	if v := t.group.Version; v != "" && !slices.Contains(versions, v) {
		replaced["etcd_version"] = ""
		t.unlike("etcd_version of the inventory: the lab does not have %s", v)
	}
	switch {
	case t.Auth && t.Admin.Login:
		return t.InventoryFile(replaced, "etcd_root_password")
	case t.Auth:
		replaced["etcd_root_password"] = "not-" + password
	}
	return t.InventoryFile(replaced)
}

// Layout describes the twin to checks and faults, with the addresses of a lab. It is nil if the
// inventory and Pigsty's defaults say the same.
func (t *Twin) Layout(here func(string) string) *layout.Cluster {
	like, p := t.model(), config.Pigsty()
	in := like.Installation
	c := &layout.Cluster{Layout: layout.Layout{Name: "captured", Group: t.Group, User: in.User, DataDir: in.DataDir, Conf: in.Conf, CA: in.TLS.CA}}
	general := strings.NewReplacer()
	if like.Hostname != "" {
		general = strings.NewReplacer("-"+like.Hostname, "-HOST", "/"+like.Hostname+".", "/HOST.")
	}
	c.Pairs = []layout.Pair{{Cert: general.Replace(in.TLS.Cert), Key: general.Replace(in.TLS.Key)}}
	standard := in.Conf == p.Conf && in.TLS == capture.TLS{CA: p.CA, Cert: p.Cert, Key: p.Key}
	for _, h := range t.Hosts {
		l := layout.Host{Address: here(h.Address), Listed: here(h.Name), Hostname: h.Hostname}
		standard = standard && h.Name == h.Address
		if in := h.Installation; in != nil {
			l.Member, l.PeerURL, l.ClientURL = in.Name, here(in.PeerURL), here(in.ClientURL)
			c.NamedURLs = c.NamedURLs || capture.HostIn(in.PeerURL) != h.Address || capture.HostIn(in.ClientURL) != h.Address
			if listed, ok := t.group.Host(h.Name); ok {
				standard = standard && in.PeerURL == t.group.PeerURL(listed) && in.ClientURL == t.group.ClientURL(listed) && in.DataDir == listed.DataDir
			}
		}
		if h.Member != nil {
			c.Members = append(c.Members, l)
		} else {
			c.Spares = append(c.Spares, l)
		}
		for _, client := range h.Clients {
			if !slices.ContainsFunc(c.Clients, func(o layout.Client) bool { return o.Path == client.Path }) {
				c.Clients = append(c.Clients, layout.Client{Path: client.Path, Single: len(client.Endpoints) == 1})
			}
		}
	}
	if standard {
		return nil
	}
	return c
}

// A Lab is where a twin is built. Hosts are known by their addresses in the lab.
type Lab struct {
	fault.Lab
	// Here replaces the addresses of the capture in a text with those of the lab.
	Here func(text string) string
	// Dial connects to one member, as root if login is set.
	Dial func(ctx context.Context, url string, login bool) (*clientv3.Client, error)
	// Backup saves a snapshot on the admin host, and dates it.
	Backup func(ctx context.Context, taken time.Time) error

	PKI      pki.Dir
	State    string // the admin host's state directory
	Password string // for root
	// Etcd is the version that the hosts have, and Packages are those that they can install.
	Etcd     string
	Packages []string
	// Snapshot is an unpacked snapshot without authentication. If it is empty, data is generated.
	Snapshot sop.Saved
	Now      time.Time
}

// A builder builds one twin in one lab.
type builder struct {
	*Twin
	lab   Lab
	ca    *pki.CA
	login bool       // authentication is enabled by now
	mu    sync.Mutex // for Unlike, while hosts are handled in parallel
}

// Build brings the fresh hosts of a lab into the twin's state.
func (t *Twin) Build(ctx context.Context, lab Lab) error {
	b := &builder{Twin: t, lab: lab}
	for _, phase := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"create the CA", b.createCA},
		{"install etcd", b.install},
		{"start the first members", b.found},
		{"remove the former members", b.removeFormer},
		{"generate the data", b.fill},
		{"cache the hashes", b.cacheHashes},
		{"add the learners", b.addLearners},
		{"enable authentication", b.enableAuth},
		{"write the admin host's records", b.record},
		{"corrupt the data", b.corrupt},
		{"transfer the leadership", b.moveLeader},
		{"write the final files", b.writeFinalFiles},
		{"add the unstarted members", b.addUnstarted},
		{"take the members down", b.takeDown},
		{"damage the hosts", b.damage},
		{"cut the connections", b.disconnect},
		{"wait for the members", b.settle},
	} {
		if err := phase.do(ctx); err != nil {
			return fmt.Errorf("build the twin: %s: %w", phase.name, err)
		}
	}
	return nil
}

func (b *builder) note(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unlike(format, args...)
}

// at returns the time in the lab that corresponds to a time in the capture.
func (b *builder) at(captured time.Time) time.Time { return b.lab.Now.Add(captured.Sub(b.Taken)) }

func (b *builder) on(h capture.Host) host.Host { return b.lab.Host(b.lab.Here(h.Address)) }

func (b *builder) do(ctx context.Context, h capture.Host, acts ...host.Act) error {
	_, err := host.DoAll(ctx, b.on(h), acts)
	return err
}

func systemctl(verb host.Verb) host.Act { return host.Systemctl{Verb: verb, Unit: config.UnitName} }

// startInBackground does not wait until etcd is ready, which it may never be.
func startInBackground() host.Act {
	return host.Systemctl{Verb: host.Start, Unit: config.UnitName, NoBlock: true}
}
