package inventory

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// A Group is the desired state of one etcd cluster in the inventory. Invalid values are
// replaced by their defaults, except for Clean and Safeguard, which take the value that
// protects data. A system directory counts as an invalid value. Lint reports invalid values.
type Group struct {
	Name    string // group name
	Cluster string // etcd_cluster, the prefix of member names
	Hosts   []Host // in file order

	// Cluster-wide values. If all hosts have the same value, that value is used, and otherwise
	// the group's. Clean is true if it is true for every host. Safeguard is true if it is true
	// for any host.
	Clean                           bool
	Safeguard                       bool
	ClientPort                      int
	PeerPort                        int
	DataDir                         string
	WALDir                          string // "" if the WAL is in the data directory
	ElectionMs                      int
	HeartbeatMs                     int
	QuotaBytes                      int64
	RootPassword                    string // "" unless set and resolved; must never be printed
	Version                         string // without a leading v; "" unless set
	CertValidity                    time.Duration
	Package                         string
	PackageSet                      bool   // the inventory sets etcd_package
	PackageVersion                  string // in the format of apt or dnf; "" unless set
	Binary                          string // path on the hosts
	BinaryFrom                      string // path on the admin host; "" unless set
	BinarySHA256                    string // hex, lower case; "" unless set
	ClientCert, ClientKey, ClientCA string // paths on the admin host; "" unless set
	CACertFrom, CAKeyFrom           string // likewise
	Unit                            string // systemd unit
	Conf                            string // path of a member's configuration
	ConfForm                        string // yaml, env or flags; "" means derived from the path
	Scheme                          string // https or http
	CAFile, CertFile, KeyFile       string // paths on the hosts
	User                            string // user that runs etcd

	// ExtraConfig is etcd_extra_config: more settings of etcd by configuration key,
	// with templates resolved and values as in Host.Vars. It is nil unless set.
	ExtraConfig map[string]any

	InfraHosts []string // inventory names of the hosts in the group infra
	APIServers []string // those in kubespray's group kube_control_plane, or the older kube-master
	AdminHost  string   // admin_ip, "" unless set

	Postgres   []Postgres // hosts of all PostgreSQL clusters, whichever etcd they use
	TargetDirs []string   // where infra hosts may keep etcd's monitoring targets
	Others     []Host     // the hosts that Clients returns, with their connection settings

	ClientFiles map[string][]string // etcd_client_files, for each host that has it

	ForeignScopes []string // etcd_foreign_scopes; see IsForeignScope

	TimeoutFactor int // the largest etcd_timeout_factor of the group, its hosts and its clients

	index *clientIndex
}

// A Host is one machine in the inventory, with its variables resolved.
type Host struct {
	Name   string // inventory name; etcd uses it in URLs unless IP is set
	File   string // of its entry; "" for the file at Inventory.Path
	Line   int    // line of its entry
	Seq    int
	HasSeq bool

	ClientPort int
	PeerPort   int
	DataDir    string
	WALDir     string

	IP                        string // the address that the inventory gives an alias for etcd; "" unless set
	MemberName                string // etcd_member_name; "" unless set
	CAFile, CertFile, KeyFile string // paths on this host; "" unless set
	// These are as in Group, for this host; "" unless set.
	Unit, Binary, User, Conf, ConfForm string

	Addr       string // for SSH only: ansible_host, or Name if that is unset
	SSHUser    string // "" means ssh's default
	SSHPort    int    // 0 means ssh's default
	SSHKey     string // "" means ssh's default
	Become     bool   // defaults to true, as in the playbooks that etcdrill follows
	BecomeUser string
	Connection string // "ssh", "local", or any other value as written

	BecomePassword string // for sudo; "" unless set; never to be printed
	// Secrets are the words in the host's ssh options that come from the vault or look like a
	// password. They must never be printed.
	Secrets []string
	// Unresolved names the variables that say how to log in to the host and could
	// not be resolved, each with the reason. Such a host must not be contacted.
	Unresolved []string

	// Vars holds every variable that applies to the host. Values are of type string, bool,
	// int64, float64, nil, Vault, []any or map[string]any. Templates are resolved only in the
	// variables that etcdrill uses.
	Vars map[string]any
}

// IsSet reports whether the user has given a variable a value for the host, so
// that it is not merely at its default.
func (h Host) IsSet(name string) bool {
	return h.Vars[name] != nil || slices.ContainsFunc(aliases[name], func(alias string) bool { return h.Vars[alias] != nil })
}

// IsSet reports whether the user has given a variable a value for any member, so
// that it is not merely at its default.
func (g *Group) IsSet(name string) bool {
	return slices.ContainsFunc(g.Hosts, func(h Host) bool { return h.IsSet(name) })
}

// Group resolves one group. The error is ErrNoGroup, or says that the group has too many hosts.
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
	g.IndexClients()
	g.TimeoutFactor = v.timeoutFactor(g)
	return g, nil
}

// Members is Group without the clients and the TimeoutFactor. It takes no longer on a site with many other hosts.
func (v *Inventory) Members(name string) (*Group, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.members(name)
}

func (v *Inventory) timeoutFactor(g *Group) int {
	factor := v.groupVars(g.Name).positive(varname.TimeoutFactor, 1, maxTimeoutFactor)
	for _, h := range slices.Concat(g.Hosts, g.Others) {
		if h.IsSet(varname.TimeoutFactor) {
			factor = max(factor, v.hostVars(h.Name).positive(varname.TimeoutFactor, 1, maxTimeoutFactor))
		}
	}
	return int(factor)
}

// withClients resolves all fields of a group except Others.
func (v *Inventory) withClients(name string) (*Group, error) {
	g, err := v.members(name)
	if err != nil {
		return nil, err
	}
	for _, e := range v.hostsOf("infra") {
		g.InfraHosts = append(g.InfraHosts, e.host)
	}
	for _, e := range slices.Concat(v.hostsOf("kube_control_plane"), v.hostsOf("kube-master")) {
		if !slices.Contains(g.APIServers, e.host) {
			g.APIServers = append(g.APIServers, e.host)
		}
	}
	g.Postgres, g.ClientFiles = v.postgres(), v.clientFiles()
	return g, nil
}

// members resolves a group without its clients.
func (v *Inventory) members(name string) (*Group, error) {
	if _, ok := v.groups[name]; !ok {
		return nil, v.noGroup(name)
	}
	if n := len(v.hostsOf(name)); n > maxMembers {
		return nil, fmt.Errorf("%w: group %s has %d hosts, and an etcd group may have %d; check its host ranges and children", errLimit, name, n, maxMembers)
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
	// An unreadable file may set etcd_clean or etcd_safeguard.
	unread := slices.ContainsFunc(v.defects, func(d defect) bool { return d.Unresolved })
	for _, x := range deciding {
		unread := unread || slices.ContainsFunc(x.findings(), func(f Finding) bool { return f.Unresolved })
		g.Clean = g.Clean && !unread && x.boolean("etcd_clean", true, false)
		g.Safeguard = g.Safeguard || unread || x.boolean("etcd_safeguard", false, true)
	}
	// Each field has the hosts' value if they all agree, and otherwise the group's. A host's own value is
	// read from its Host, unless the variable is one of varname.SameOnAllMembers.
	g.RootPassword = agreed(hosts, own, func(x values) string { return x.text("etcd_root_password", "") })
	g.AdminHost = agreed(hosts, own, func(x values) string { return x.text("admin_ip", "") })
	g.TargetDirs = targetDirs(agreed(hosts, own, func(x values) string { return x.text("prometheus_sd_dir", defaultTargets) }))
	g.ExtraConfig, _ = agreed(hosts, own, func(x values) any { return x.value("etcd_extra_config") }).(map[string]any)
	g.ForeignScopes, _ = scopePatterns(agreed(hosts, own, func(x values) any { return x.value(varname.ForeignScopes) }))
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
	g.PackageSet = slices.ContainsFunc(hosts, func(x values) bool { return x.text("etcd_package", "") != "" })
	g.PackageVersion = agreed(hosts, own, func(x values) string { return x.text("etcd_package_version", "") })
	g.BinaryFrom = agreed(hosts, own, func(x values) string { return x.text("etcd_binary_from", "") })
	g.BinarySHA256 = agreed(hosts, own, func(x values) string { return strings.ToLower(x.text("etcd_binary_sha256", "")) })
	g.Binary = agreed(hosts, own, func(x values) string { return x.text("etcd_binary", "/usr/bin/etcd") })
	g.ClientCert = agreed(hosts, own, func(x values) string { return x.text("etcd_client_cert", "") })
	g.ClientKey = agreed(hosts, own, func(x values) string { return x.text("etcd_client_key", "") })
	g.ClientCA = agreed(hosts, own, func(x values) string { return x.text("etcd_client_ca", "") })
	g.CACertFrom = agreed(hosts, own, func(x values) string { return x.text(varname.CACertFrom, "") })
	g.CAKeyFrom = agreed(hosts, own, func(x values) string { return x.text(varname.CAKeyFrom, "") })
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

// Host resolves a host of any group by its inventory name. A host that is not in the inventory
// gets the variables of the group all.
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

// host resolves a host. used lists the variables whose templates are resolved.
func (v *Inventory) host(at place, x values, used []string) Host {
	h := Host{
		Name:           x.host,
		File:           at.file,
		Line:           at.line,
		ClientPort:     x.port("etcd_port", defaultClientPort),
		PeerPort:       x.port("etcd_peer_port", defaultPeerPort),
		DataDir:        x.dir("etcd_data", defaultDataDir),
		WALDir:         x.dir("etcd_wal_dir", ""),
		IP:             x.address(),
		MemberName:     matching(x.text("etcd_member_name", ""), namePattern, ""),
		CAFile:         x.text("etcd_ca_file", ""),
		CertFile:       x.text("etcd_cert_file", ""),
		KeyFile:        x.text("etcd_key_file", ""),
		Unit:           matching(x.text("etcd_systemd_unit", ""), unitPattern, ""),
		Binary:         x.text("etcd_binary", ""),
		User:           matching(x.text("etcd_user", ""), namePattern, ""),
		Conf:           x.text("etcd_conf", ""),
		ConfForm:       x.text("etcd_conf_form", ""),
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
	if path.Clean(h.WALDir) == path.Join(h.DataDir, "member/wal") { // etcd's default
		h.WALDir = ""
	}
	h.Seq, h.HasSeq = x.seq()
	for _, name := range used {
		switch y, ok := x.get(x.strongest(name)); {
		case ok && y.unresolved == nil:
			h.Vars[y.name], h.Secrets = v.plain(y.value), append(h.Secrets, y.secrets...)
		case ok && slices.Contains(loginVariables, name):
			h.Unresolved = append(h.Unresolved, fmt.Sprintf("%s (%s) %s", y.name, v.located(y.at()), y.unresolved.why))
		}
	}
	if user := x.text(varname.AutobaseUser, ""); user != "" {
		h.Vars[varname.AutobaseUser] = user
	}
	if x.has(x.strongest(varname.ClientPassword)) { // a template that cannot be resolved must not pass for the password
		h.Vars[varname.ClientPassword] = x.text(varname.ClientPassword, "")
	}
	return h
}

// located returns a place with its file name filled in, even for the file at Path.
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

// MemberName returns the name of the host's member in a new cluster: etcd_member_name, or else
// "<etcd_cluster>-<etcd_seq>". In a group without etcd_seq, the member is named after its host.
func (g *Group) MemberName(h Host) string {
	switch {
	case h.MemberName != "":
		return h.MemberName
	case h.HasSeq || h.Seq != 0 || h.Name == "" || g.IsSet("etcd_seq"):
		return fmt.Sprintf("%s-%d", g.Cluster, h.Seq)
	}
	return g.unnumberedName(h)
}

// PeerURL returns the peer URL of the host's member.
func (g *Group) PeerURL(h Host) string { return url(g.Scheme, cmp.Or(h.IP, h.Name), h.PeerPort) }

// ClientURL returns the client URL of the host's member.
func (g *Group) ClientURL(h Host) string { return url(g.Scheme, cmp.Or(h.IP, h.Name), h.ClientPort) }

func url(scheme, host string, port int) string {
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.String() // IPv6 has several spellings, and URLs are compared as text
	}
	return cmp.Or(scheme, "https") + "://" + net.JoinHostPort(host, strconv.Itoa(port))
}

// Login returns the user and password for a cluster with authentication enabled, given the
// values of etcdctl's variables for them. The user defaults to root, and root's password
// defaults to the one in the inventory. Both results are "" if there is no password.
func (g *Group) Login(user, password string) (string, string) {
	if name, secret, both := strings.Cut(user, ":"); both && password == "" {
		user, password = name, secret // etcdctl accepts user:password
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

// matching returns s if it matches form, and the fallback otherwise.
func matching(s string, form *regexp.Regexp, otherwise string) string {
	if form.MatchString(s) {
		return s
	}
	return otherwise
}

// NextSeq returns the highest etcd_seq plus one. Gaps are never filled, because the number of
// a removed member must not be reused.
func (g *Group) NextSeq() int {
	next := 1
	for _, h := range g.Hosts {
		if h.HasSeq {
			next = max(next, h.Seq+1)
		}
	}
	return next
}

// Upper limits. etcd itself rejects an election timeout above maxElection.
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

// parseValidity parses a duration in the format of Ansible's certificate modules: numbers with
// the unit w, d, h, m or s.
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

// sameHost reports whether two names are equal or are spellings of the same IP.
func sameHost(a, b string) bool { return a == b || canonical(a) == canonical(b) }

func isIP(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil
}

// canonical returns the normalized spelling of a host, which sameHost compares.
func canonical(name string) string {
	if strings.Contains(name, ":") {
		if ip, err := netip.ParseAddr(name); err == nil {
			return ip.Unmap().String()
		}
	}
	return name
}
