package twin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// MaxData is the size of the largest database that is generated.
const MaxData = 256 << 20

// A Twin is a capture that is complete enough to be built.
type Twin struct {
	capture.Capture
	// Unlike lists what the twin does not reproduce. Build adds to it.
	Unlike []string
	// SampleNote is the entry of Unlike that says which PostgreSQL clusters were left out. It is empty if none was.
	SampleNote string

	group   *inventory.Group
	written map[string]bool // the keys that Build has generated and not deleted
	leftOut map[string]bool // the hosts that are not in the sample
}

// New adds spare hosts to a copy of a capture, and fills in what the capture leaves open. Of many
// PostgreSQL clusters, it takes a sample.
func New(c *capture.Capture, spares ...string) (*Twin, error) {
	t := &Twin{Capture: *c, Unlike: slices.Clone(c.Unknown), written: map[string]bool{}, leftOut: map[string]bool{}}
	t.Hosts = slices.Clone(c.Hosts)
	group, err := c.EtcdGroup()
	if err != nil {
		return nil, err
	}
	t.group = group
	t.sample(spares)
	for i := range t.Hosts {
		if h := &t.Hosts[i]; h.Installation != nil {
			h.Installation = t.withDefaults(*h.Installation)
		}
	}
	if t.templateHost() == nil {
		return nil, errors.New("the capture has no host with an installation of etcd")
	}
	for _, name := range spares {
		if err := t.addSpare(name); err != nil {
			return nil, err
		}
	}
	for i, h := range t.Hosts {
		if hasStartableUnit(h) || isInitialMember(h) {
			t.Hosts[i].Version = cmp.Or(h.Version, t.Version())
		}
		t.noteDifferencesOn(h)
	}
	if t.TLS() && t.Admin.CA != "key" && len(t.Members()) > 0 {
		t.noteDifference("an admin host without the CA's key: the twin's has it")
	}
	return t, nil
}

func (t *Twin) noteDifference(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(t.Unlike, text) {
		t.Unlike = append(t.Unlike, text)
	}
}

// withDefaults has Pigsty's values for those that are missing.
func (t *Twin) withDefaults(in capture.Installation) *capture.Installation {
	p := config.Pigsty()
	if in.Unit != "" && in.Unit != p.Unit {
		t.noteDifference("the unit's name %s: the twin has %s", in.Unit, p.Unit)
	}
	in.Unit = p.Unit
	in.Binary = cmp.Or(in.Binary, p.Binary)
	in.User = cmp.Or(in.User, p.User)
	in.Form = cmp.Or(in.Form, string(p.Form))
	in.DataDir = cmp.Or(in.DataDir, config.DefaultDataDir)
	in.Conf = cmp.Or(in.Conf, p.Conf)
	if in.Form == string(config.Flags) {
		in.Conf = ""
	}
	if strings.HasPrefix(in.ClientURL, "https:") || strings.HasPrefix(in.PeerURL, "https:") {
		in.TLS = tlsWithDefaults(in.TLS, pigstyTLS())
		in.PeerTLS = tlsWithDefaults(in.PeerTLS, in.TLS)
	} else {
		in.TLS = capture.TLS{}
		in.PeerTLS = capture.TLS{}
	}
	return &in
}

func pigstyTLS() capture.TLS {
	p := config.Pigsty()
	return capture.TLS{CA: p.CA, Cert: p.Cert, Key: p.Key}
}

func tlsWithDefaults(files, defaults capture.TLS) capture.TLS {
	return capture.TLS{
		CA:   cmp.Or(files.CA, defaults.CA),
		Cert: cmp.Or(files.Cert, defaults.Cert),
		Key:  cmp.Or(files.Key, defaults.Key),
	}
}

// NotRunning is the entry of Twin.Unlike for a kind of client that runs only in production.
func NotRunning(kind string) string {
	return "the running " + kind + ": the twin has its file, with the captured endpoints"
}

func (t *Twin) noteDifferencesOn(h capture.Host) {
	for _, c := range h.Clients {
		if c.Runs {
			t.noteDifference("%s", NotRunning(c.Kind))
		}
	}
	if Works(h) && h.Member.Behind > 0 && t.HasQuorum() {
		t.noteDifference("that the running member on %s is %d entries behind", h.Name, h.Member.Behind)
	}
}

// templateHost returns the host that others are made like: the first member, if there is one.
func (t *Twin) templateHost() *capture.Host {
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
		i = len(t.Hosts)
		t.Hosts = append(t.Hosts, capture.Host{Name: name, Address: name})
	}
	h := &t.Hosts[i]
	if h.Installation != nil {
		return nil
	}
	in := *t.templateHost().Installation
	in.Name = "spare"
	in.PeerURL = withHost(in.PeerURL, h.Address)
	in.ClientURL = withHost(in.ClientURL, h.Address)
	h.Installation = &in
	h.Version = t.Version()
	h.Has = []capture.Part{capture.User, capture.Etcdutl}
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
func (t *Twin) TLS() bool { return t.templateHost().Installation.TLS.Cert != "" }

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
		all[h.Version] = true
		all[h.Running] = true
	}
	delete(all, "")
	return slices.Sorted(maps.Keys(all))
}

// InventoryFor returns the twin's inventory, in which root has a password of the lab.
func (t *Twin) InventoryFor(password string, versions []string) ([]byte, error) {
	replaced := map[string]string{"etcd_systemd_unit": "", "etcd_root_password": password}
	if v := t.group.Version; v != "" && !slices.Contains(versions, v) {
		replaced["etcd_version"] = ""
		t.noteDifference("etcd_version of the inventory: the lab does not have %s", v)
	}
	switch {
	case t.Auth && t.Admin.Login:
		return t.InventoryFile(replaced, "etcd_root_password")
	case t.Auth:
		replaced["etcd_root_password"] = "not-" + password
	}
	return t.InventoryFile(replaced)
}
