package inventory

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Group is one etcd cluster as the inventory wants it. Values that cannot be
// understood are at their defaults, except for Clean and Safeguard, which then
// protect; Lint says so. A directory that is the system's is such a value.
type Group struct {
	Name    string // of the group
	Cluster string // etcd_cluster, the first half of a member's name
	Hosts   []Host // in the order of the file

	// Values for the cluster as a whole. Where every host agrees on a value of
	// its own, that one; else the group's. Clean holds if it holds for every
	// host, Safeguard if it holds for any.
	Clean                           bool
	Safeguard                       bool
	ClientPort                      int
	PeerPort                        int
	DataDir                         string
	WALDir                          string // "" where the log is in the data directory
	ElectionMs                      int
	HeartbeatMs                     int
	QuotaBytes                      int64
	RootPassword                    string // "" unless set in clear; never to be printed
	Version                         string // without a leading v; "" unless set
	CertValidity                    time.Duration
	Package                         string
	PackageVersion                  string // as apt or dnf spells it; "" unless set
	Binary                          string // path on the hosts
	BinaryFrom                      string // path on the admin host; "" unless set
	BinarySHA256                    string // hex, lower case; "" unless set
	ClientCert, ClientKey, ClientCA string // paths on the admin host; "" unless set
	Unit                            string // systemd unit
	Conf                            string // configuration of a member
	ConfForm                        string // yaml or env; "" leaves it to the place
	Scheme                          string // https or http
	CAFile, CertFile, KeyFile       string // on the hosts
	User                            string // who runs etcd

	// ExtraConfig is etcd_extra_config: more settings of etcd by configuration key,
	// with templates resolved and values as in Host.Vars. It is nil unless set.
	ExtraConfig map[string]any

	InfraHosts []string // inventory names of the hosts of group infra
	AdminHost  string   // admin_ip, "" unless set

	Postgres   []Postgres // hosts of PostgreSQL clusters, of any etcd
	TargetDirs []string   // where infra hosts may keep etcd's monitoring targets
	Others     []Host     // the hosts that Clients names, for reaching them

	index *clientIndex
}

// A Host is one machine of the inventory with its values resolved.
type Host struct {
	Name   string // in the inventory; the IP that etcd uses
	File   string // of its entry; "" for the file at Inventory.Path
	Line   int    // of its entry
	Seq    int
	HasSeq bool

	ClientPort int
	PeerPort   int
	DataDir    string
	WALDir     string

	Addr       string // for SSH only: ansible_host, else Name
	SSHUser    string // "" leaves it to ssh
	SSHPort    int    // 0 leaves it to ssh
	SSHKey     string // "" leaves it to ssh
	Become     bool   // true unless set: the playbooks that this follows say so
	BecomeUser string
	Connection string // "ssh" or "local", or what is written there

	BecomePassword string // for sudo; "" unless set; never to be printed
	// Unresolved names the variables that say how to log in to the host and could
	// not be resolved, each with the reason. Such a host must not be contacted.
	Unresolved []string

	// Vars is every variable that applies to the host: string, bool, int64,
	// float64, nil, Vault, []any and map[string]any. Templates are resolved in the
	// variables that etcdrill uses; the others are as they are written.
	Vars map[string]any
}

// IsSet reports whether the user has given a variable a value for the host, so
// that it is not merely at its default.
func (h Host) IsSet(name string) bool { return h.Vars[name] != nil }

// IsSet reports whether the user has given a variable a value for any member, so
// that it is not merely at its default.
func (g *Group) IsSet(name string) bool {
	return slices.ContainsFunc(g.Hosts, func(h Host) bool { return h.IsSet(name) })
}

// Group resolves one group. The error is ErrNoGroup.
func (v *Inventory) Group(name string) (*Group, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	g, err := v.withClients(name)
	if err != nil {
		return nil, err
	}
	for _, name := range g.Clients() {
		g.Others = append(g.Others, v.anyHost(name, clientVariables()))
	}
	g.index = indexClients(g)
	return g, nil
}

// withClients resolves all of a group but Others.
func (v *Inventory) withClients(name string) (*Group, error) {
	g, err := v.members(name)
	if err != nil {
		return nil, err
	}
	for _, e := range v.hostsOf("infra") {
		g.InfraHosts = append(g.InfraHosts, e.host)
	}
	g.Postgres = v.postgres()
	return g, nil
}

// members resolves a group without its clients.
func (v *Inventory) members(name string) (*Group, error) {
	if _, ok := v.groups[name]; !ok {
		return nil, v.noGroup(name)
	}
	own := v.groupVars(name)
	g := &Group{Name: name, Clean: true}
	var hosts []values
	for _, e := range v.hostsOf(name) {
		x := v.hostVars(e.host)
		hosts, g.Hosts = append(hosts, x), append(g.Hosts, v.host(e.at(), x, memberVariables()))
	}
	deciding := hosts
	if len(hosts) == 0 {
		deciding = []values{own}
	}
	// A file that cannot be read may hold either switch.
	unread := slices.ContainsFunc(v.defects, func(d defect) bool { return d.Unresolved })
	for _, x := range deciding {
		unread := unread || slices.ContainsFunc(x.findings(), func(f Finding) bool { return f.Unresolved })
		g.Clean = g.Clean && !unread && x.boolean("etcd_clean", true, false)
		g.Safeguard = g.Safeguard || unread || x.boolean("etcd_safeguard", false, true)
	}
	// One value for all: the hosts' where they agree, else the group's.
	g.RootPassword = agreed(hosts, own, func(x values) string { return x.text("etcd_root_password", "") })
	g.AdminHost = agreed(hosts, own, func(x values) string { return x.text("admin_ip", "") })
	g.TargetDirs = targetDirs(agreed(hosts, own, func(x values) string { return x.text("prometheus_sd_dir", defaultTargets) }))
	g.ExtraConfig, _ = agreed(hosts, own, func(x values) any { return x.value("etcd_extra_config") }).(map[string]any)
	g.Cluster = agreed(hosts, own, func(x values) string { return x.text("etcd_cluster", defaultCluster) })
	g.ClientPort = agreed(hosts, own, func(x values) int { return x.port("etcd_port", defaultClientPort) })
	g.PeerPort = agreed(hosts, own, func(x values) int { return x.port("etcd_peer_port", defaultPeerPort) })
	g.DataDir = agreed(hosts, own, func(x values) string { return x.dir("etcd_data", defaultDataDir) })
	g.WALDir = agreed(hosts, own, func(x values) string { return x.dir("etcd_wal_dir", "") })
	g.ElectionMs = agreed(hosts, own, func(x values) int { return int(x.positive("etcd_election_timeout", defaultElection, maxElection)) })
	g.HeartbeatMs = agreed(hosts, own, func(x values) int { return int(x.positive("etcd_heartbeat_interval", defaultHeartbeat, maxElection)) })
	g.QuotaBytes = agreed(hosts, own, func(x values) int64 { return x.positive("etcd_quota_backend_bytes", defaultQuota, 1<<62) })
	g.Version = agreed(hosts, own, func(x values) string { return strings.TrimPrefix(x.text("etcd_version", ""), "v") })
	g.Package = agreed(hosts, own, func(x values) string { return x.text("etcd_package", "etcd") })
	g.PackageVersion = agreed(hosts, own, func(x values) string { return x.text("etcd_package_version", "") })
	g.BinaryFrom = agreed(hosts, own, func(x values) string { return x.text("etcd_binary_from", "") })
	g.BinarySHA256 = agreed(hosts, own, func(x values) string { return strings.ToLower(x.text("etcd_binary_sha256", "")) })
	g.Binary = agreed(hosts, own, func(x values) string { return x.text("etcd_binary", "/usr/bin/etcd") })
	g.ClientCert = agreed(hosts, own, func(x values) string { return x.text("etcd_client_cert", "") })
	g.ClientKey = agreed(hosts, own, func(x values) string { return x.text("etcd_client_key", "") })
	g.ClientCA = agreed(hosts, own, func(x values) string { return x.text("etcd_client_ca", "") })
	g.Unit = agreed(hosts, own, func(x values) string { return matching(x.text("etcd_systemd_unit", ""), unitPattern, "etcd.service") })
	g.Conf = agreed(hosts, own, func(x values) string { return x.text("etcd_conf", "/etc/etcd/etcd.conf") })
	g.ConfForm = agreed(hosts, own, func(x values) string { return x.text("etcd_conf_form", "") })
	g.Scheme = agreed(hosts, own, func(x values) string {
		if x.text("etcd_scheme", "") == "http" {
			return "http"
		}
		return "https"
	})
	g.CAFile = agreed(hosts, own, func(x values) string { return x.text("etcd_ca_file", "/etc/etcd/ca.crt") })
	g.CertFile = agreed(hosts, own, func(x values) string { return x.text("etcd_cert_file", "/etc/etcd/server.crt") })
	g.KeyFile = agreed(hosts, own, func(x values) string { return x.text("etcd_key_file", "/etc/etcd/server.key") })
	g.User = agreed(hosts, own, func(x values) string { return matching(x.text("etcd_user", ""), namePattern, "etcd") })
	g.CertValidity = agreed(hosts, own, func(x values) time.Duration {
		d, err := parseValidity(x.text("cert_validity", defaultValidity))
		if err != nil {
			d, _ = parseValidity(defaultValidity)
		}
		return d
	})
	return g, nil
}

// Host resolves any host by its inventory name, of whatever group; one that the
// inventory does not know has the variables of all.
func (v *Inventory) Host(name string) Host {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.anyHost(name, slices.Compact(slices.Sorted(slices.Values(slices.Concat(memberVariables(), clientVariables())))))
}

func (v *Inventory) anyHost(name string, used []string) Host {
	var at place
	if h, ok := v.hosts[name]; ok {
		at = h.entries[len(h.entries)-1].at()
	}
	return v.host(at, v.hostVars(name), used)
}

// host resolves a host, of whose variables those that are named are used.
func (v *Inventory) host(at place, x values, used []string) Host {
	h := Host{
		Name:           x.host,
		File:           at.file,
		Line:           at.line,
		ClientPort:     x.port("etcd_port", defaultClientPort),
		PeerPort:       x.port("etcd_peer_port", defaultPeerPort),
		DataDir:        x.dir("etcd_data", defaultDataDir),
		WALDir:         x.dir("etcd_wal_dir", ""),
		Addr:           x.text("ansible_host", x.host),
		SSHUser:        x.text("ansible_user", ""),
		SSHPort:        x.port("ansible_port", 0),
		SSHKey:         x.text("ansible_ssh_private_key_file", ""),
		Become:         x.flag("ansible_become", true),
		BecomeUser:     x.text("ansible_become_user", "root"),
		BecomePassword: x.text("ansible_become_password", ""),
		Connection:     strings.TrimPrefix(x.text("ansible_connection", "ssh"), "ansible.builtin."),
		Vars:           x.written(),
	}
	if h.Connection == "smart" {
		h.Connection = "ssh"
	}
	h.Seq, h.HasSeq = x.seq()
	for _, name := range used {
		switch y, ok := x.get(x.strongest(name)); {
		case ok && y.unresolved == nil:
			h.Vars[y.name] = v.plain(y.value)
		case ok && slices.Contains(loginVariables, name):
			h.Unresolved = append(h.Unresolved, fmt.Sprintf("%s (%s) %s", y.name, v.located(y.at()), y.unresolved.why))
		}
	}
	return h
}

// located names the file of a place even where it is the one at Path.
func (v *Inventory) located(at place) place { return place{cmp.Or(at.file, v.Path), at.line} }

// Host finds a host by its name, or by another spelling of the same IP.
func (g *Group) Host(name string) (Host, bool) {
	for _, h := range g.Hosts {
		if sameHost(h.Name, name) {
			return h, true
		}
	}
	return Host{}, false
}

// MemberName is "<etcd_cluster>-<etcd_seq>".
func (g *Group) MemberName(h Host) string { return fmt.Sprintf("%s-%d", g.Cluster, h.Seq) }

// PeerURL is where peers dial the host's member.
func (g *Group) PeerURL(h Host) string { return url(g.Scheme, h.Name, h.PeerPort) }

// ClientURL is where clients dial the host's member.
func (g *Group) ClientURL(h Host) string { return url(g.Scheme, h.Name, h.ClientPort) }

func url(scheme, host string, port int) string {
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.String() // IPv6 has several spellings, and URLs are compared as text
	}
	return cmp.Or(scheme, "https") + "://" + net.JoinHostPort(host, strconv.Itoa(port))
}

// Login is who to log in as where the cluster asks for a user, by what etcdctl's
// variables for them hold: root unless another is named, whose password is the
// inventory's unless one is given. Both are "" where there is no password.
func (g *Group) Login(user, password string) (string, string) {
	if name, secret, both := strings.Cut(user, ":"); both && password == "" {
		user, password = name, secret // etcdctl takes both in one
	}
	const root = "root"
	if user = cmp.Or(user, root); user == root {
		password = cmp.Or(password, g.RootPassword)
	}
	if password == "" {
		return "", ""
	}
	return user, password
}

// matching gives a value that has the right form, else otherwise.
func matching(s string, form *regexp.Regexp, otherwise string) string {
	if form.MatchString(s) {
		return s
	}
	return otherwise
}

// NextSeq is one more than the highest etcd_seq. A gap is never filled: the
// number of a removed member is not to be used again.
func (g *Group) NextSeq() int {
	next := 1
	for _, h := range g.Hosts {
		if h.HasSeq {
			next = max(next, h.Seq+1)
		}
	}
	return next
}

// Bounds: etcd itself allows no longer election timeout.
const (
	maxElection = 50_000
	maxSeq      = 1 << 30
)

func agreed[T any](hosts []values, group values, get func(values) T) T {
	if len(hosts) == 0 {
		return get(group)
	}
	first := get(hosts[0])
	for _, h := range hosts[1:] {
		if !reflect.DeepEqual(get(h), first) {
			return get(group)
		}
	}
	return first
}

// parseValidity reads a duration as Ansible's certificate modules take it:
// numbers with w, d, h, m or s.
func parseValidity(s string) (time.Duration, error) {
	rest := strings.TrimPrefix(s, "+")
	units := map[byte]time.Duration{'w': 7 * 24 * time.Hour, 'd': 24 * time.Hour, 'h': time.Hour, 'm': time.Minute, 's': time.Second}
	var total time.Duration
	for rest != "" {
		i := 0
		for i < len(rest) && rest[i] >= '0' && rest[i] <= '9' {
			i++
		}
		if i == len(rest) {
			return 0, fmt.Errorf("%q has a number without a unit (w, d, h, m or s)", s)
		}
		unit, ok := units[rest[i]]
		n, err := strconv.ParseInt(rest[:i], 10, 64)
		if !ok || err != nil {
			return 0, fmt.Errorf("%q is not a duration in w, d, h, m or s", s)
		}
		const most = time.Duration(1<<63 - 1)
		if n > int64(most/unit) || total > most-time.Duration(n)*unit {
			return 0, fmt.Errorf("%q is too long", s)
		}
		total += time.Duration(n) * unit
		rest = rest[i+1:]
	}
	if total <= 0 {
		return 0, fmt.Errorf("%q is zero", s)
	}
	return total, nil
}

// sameHost compares names, IPs in any spelling.
func sameHost(a, b string) bool { return a == b || canonical(a) == canonical(b) }

func isIP(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil
}

// canonical gives the one spelling of a host that sameHost compares.
func canonical(name string) string {
	if strings.Contains(name, ":") {
		if ip, err := netip.ParseAddr(name); err == nil {
			return ip.Unmap().String()
		}
	}
	return name
}
