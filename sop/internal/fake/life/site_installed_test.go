package life_test

import (
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
)

// This file generates a site, and builds it as an installer would: without any procedure.

type access struct {
	Owner, Group string
	Mode         fs.FileMode
}

// A layout is where a site has etcd's files.
type layout struct {
	Name, Conf, TLSDir string
	Start              string // the lines of the unit that start etcd
}

func (l layout) isPigsty() bool { return l.Conf == config.ConfPath }
func (l layout) ca() string     { return path.Join(l.TLSDir, "ca.crt") }
func (l layout) cert() string   { return path.Join(l.TLSDir, "server.crt") }
func (l layout) key() string    { return path.Join(l.TLSDir, "server.key") }

var layouts = []layout{
	{"Pigsty", config.ConfPath, config.ConfDir, "ExecStart=/usr/bin/etcd --config-file " + config.ConfPath},
	{"YAML", "/opt/etcd/etcd.yaml", "/etc/site/tls", "ExecStart=/usr/bin/etcd --config-file /opt/etcd/etcd.yaml"},
	{"environment", "/etc/default/etcd", "/etc/etcd/ssl", "EnvironmentFile=/etc/default/etcd\nExecStart=/usr/bin/etcd"},
}

// A clientCheck is what the members ask of a client's connection.
type clientCheck string

const (
	noCertificate clientCheck = "no certificate"
	ownCA         clientCheck = "a certificate of the cluster's CA"
	twoCAs        clientCheck = "a certificate of either of two CAs"
)

const sharedGroup = "tls"

// An installation is what the number of an installer decides.
type installation struct {
	Layout   layout
	Check    clientCheck
	Logins   bool
	PeerPair bool // the members have a certificate of its own for their peers

	Key, Cert, Conf, Unit, TLSDir, DataDir access

	Tuning    map[string]string // on all members
	OwnTuning map[string]string // on the second member
	UnitLine  string
	DropIn    bool
}

// sharesKey reports whether Patroni and PostgreSQL use the members' certificates.
func (s installation) sharesKey() bool { return s.Key.Group == sharedGroup }

func pick[T access | string | bool](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// generate takes the layout and the check in turn, so that three seeds have each of them, and nine each pair.
func generate(seed int) installation {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	checks := []clientCheck{noCertificate, ownCA, twoCAs}
	shared := access{"root", sharedGroup, 0o640}
	s := installation{
		Layout:   layouts[seed%len(layouts)],
		Check:    checks[(seed+seed/len(layouts))%len(checks)],
		Logins:   pick(r, false, true),
		PeerPair: pick(r, false, false, true),
		Key:      pick(r, shared, shared, access{"etcd", "etcd", 0o400}, access{"root", "etcd", 0o440}),
		Cert:     pick(r, shared, access{"root", "root", 0o444}, access{"etcd", "etcd", 0o664}),
		Conf:     pick(r, shared, access{"root", "etcd", 0o640}, access{"etcd", "root", 0o600}),
		Unit:     pick(r, access{"root", "root", 0o644}, access{"root", "root", 0o664}),
		TLSDir:   pick(r, access{"root", sharedGroup, 0o750}, access{"root", "root", 0o755}),
		DataDir:  pick(r, access{"etcd", "etcd", 0o700}, access{"etcd", sharedGroup, 0o750}),
		Tuning:   map[string]string{"quota-backend-bytes": pick(r, "3221225472", "6442450944")},
		UnitLine: pick(r, "LimitNOFILE=40000", "Nice=-5", "OOMScoreAdjust=-900"),
		DropIn:   pick(r, false, true),
	}
	for _, setting := range []string{
		"election-timeout=3000", "heartbeat-interval=150", "auto-compaction-retention=2h", "max-request-bytes=4194304",
		"snapshot-count=5000", "tls-min-version=TLS1.3", "metrics=extensive", "auth-token-ttl=900",
	} {
		if key, value, _ := strings.Cut(setting, "="); pick(r, false, true) {
			s.Tuning[key] = value
		}
	}
	if pick(r, false, true) {
		s.OwnTuning = map[string]string{"log-level": "debug"}
	}
	return s
}

var members = fake.Hosts[:3]

// The files of a caller that no inventory lists.
const (
	callerCA        = "/home/app/ca.crt"
	callerCert      = "/home/app/own.crt"
	callerOtherCert = "/home/app/other.crt"
)

// A installer installs a site on the fake hosts.
type installer struct {
	installation
	*fake.Rig
	ca, otherCA *pki.CA
}

func (s installation) build(g *fake.Rig) {
	b := installer{installation: s, Rig: g, ca: fake.NewCA(g, "site")}
	var err error
	b.otherCA, err = pki.NewCANamed(rand.NewChaCha8([32]byte{1}), time.Now(), "applications")
	require.NoError(g.T, err)
	require.NoError(g.T, g.PKI().Save(b.ca))
	g.World.TracksData = true
	g.World.ConfPath = s.Layout.Conf
	for _, m := range g.World.Machines {
		m.SharedGroup = sharedGroup
		m.Users[sharedGroup] = true
		m.Lay("/etc/group", "root", "root", 0o644, sharedGroup+":x:990:etcd,postgres\n")
	}
	for _, name := range members {
		b.installMember(g.World.Machines[name])
	}
	for range 5 { // the members act only when they are looked at
		time.Sleep(time.Second)
		g.Etcd()
	}
	require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
	b.installClients()
	g.World.VerifyCertificates()
	g.Settle()
	if s.Logins {
		g.Ask("pg_etcd_password: hush")
		g.MustAs(g.AsRoot(), auth.EnableAuth{})
		g.Settle()
	}
	require.Empty(g.T, g.LockedOutClients())
}

func (b installer) issue(ca *pki.CA, name, address string) pki.Pair {
	var seed [32]byte
	copy(seed[:], name+address)
	pair, err := ca.Issue(rand.NewChaCha8(seed), time.Now(), pki.Leaf{Name: name, Host: address})
	require.NoError(b.T, err)
	return pair
}

func lay(m *fake.Machine, file string, a access, content []byte) {
	m.Lay(file, a.Owner, a.Group, a.Mode, string(content))
}

func memberName(address string) string {
	return fmt.Sprint("etcd-", 1+slices.Index(fake.Hosts, address))
}

func (b installer) installMember(m *fake.Machine) {
	l := b.Layout
	m.Mkdir(l.TLSDir, b.TLSDir.Owner, b.TLSDir.Group, b.TLSDir.Mode)
	m.Mkdir(config.DefaultDataDir, b.DataDir.Owner, b.DataDir.Group, b.DataDir.Mode)
	trusted := b.ca.CertPEM
	if b.Check == twoCAs {
		trusted = slices.Concat(trusted, b.otherCA.CertPEM)
	}
	lay(m, l.ca(), b.Cert, trusted)
	server := b.issue(b.ca, memberName(m.Name), m.Name)
	lay(m, l.cert(), b.Cert, server.CertPEM)
	lay(m, l.key(), b.Key, server.KeyPEM)
	if b.PeerPair {
		peer := b.issue(b.ca, "peer", m.Name)
		lay(m, path.Join(l.TLSDir, "peer.crt"), b.Cert, peer.CertPEM)
		lay(m, path.Join(l.TLSDir, "peer.key"), b.Key, peer.KeyPEM)
	}
	lay(m, l.Conf, b.installation.Conf, b.confOf(m.Name))
	unit := "[Service]\nType=notify\nUser=etcd\n" + l.Start + "\n" + b.UnitLine +
		"\nRestart=on-failure\n\n[Install]\nWantedBy=multi-user.target\n"
	lay(m, config.UnitPath, b.Unit, []byte(unit))
	if b.DropIn {
		lay(m, fake.TestDropIn, b.Unit, []byte("[Service]\nIOSchedulingPriority=0\n"))
	}
	b.OnHost(m.Name,
		host.Systemctl{Verb: host.DaemonReload},
		host.Systemctl{Verb: host.Enable, Unit: config.UnitName},
		host.Systemctl{Verb: host.Start, Unit: config.UnitName, NoBlock: true})
}

func (b installer) confOf(address string) []byte {
	var peers []string
	for _, name := range members {
		peers = append(peers, memberName(name)+"=https://"+name+":2380")
	}
	values := map[string]string{
		"name":                        memberName(address),
		"data-dir":                    config.DefaultDataDir,
		"initial-cluster":             strings.Join(peers, ","),
		"initial-cluster-state":       "new",
		"initial-cluster-token":       "site",
		"initial-advertise-peer-urls": "https://" + address + ":2380",
		"listen-peer-urls":            "https://" + address + ":2380",
		"advertise-client-urls":       "https://" + address + ":2379",
		"listen-client-urls":          "https://0.0.0.0:2379",
	}
	maps.Copy(values, b.Tuning)
	if address == members[1] {
		maps.Copy(values, b.OwnTuning)
	}
	l := b.Layout
	client := map[string]string{"cert-file": l.cert(), "key-file": l.key(), "trusted-ca-file": l.ca()}
	peer := maps.Clone(client)
	if b.Check == noCertificate {
		delete(client, "trusted-ca-file")
	}
	if b.PeerPair {
		peer["cert-file"] = path.Join(l.TLSDir, "peer.crt")
		peer["key-file"] = path.Join(l.TLSDir, "peer.key")
	}
	if config.FormOf(l.Conf) == config.Env {
		return []byte(variables("ETCD_", values) + variables("ETCD_", client) + variables("ETCD_PEER_", peer))
	}
	return []byte(yamlLines("", values) +
		"client-transport-security:\n" + yamlLines("  ", client) +
		"peer-transport-security:\n" + yamlLines("  ", peer))
}

func yamlLines(indent string, values map[string]string) (text string) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		text += indent + key + ": " + values[key] + "\n"
	}
	return text
}

func variables(prefix string, values map[string]string) (text string) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		text += prefix + strings.ToUpper(strings.ReplaceAll(key, "-", "_")) + "=" + values[key] + "\n"
	}
	return text
}

// postgresHosts returns the hosts of Patroni, the primary first.
func (s installation) postgresHosts() []string {
	if s.sharesKey() {
		return members
	}
	return fake.PgHosts
}

func (b installer) installClients() {
	b.Postgres("pg-test", fake.VIP, b.postgresHosts()...)
	for _, name := range b.postgresHosts() {
		m, own := b.World.Machines[name], access{"postgres", "postgres", 0o600}
		lay(m, fake.ClientCA, own, b.ca.CertPEM)
		lay(m, fake.ClientCert, own, b.issue(b.ca, "pg", name).CertPEM)
		if b.sharesKey() {
			parameters := fmt.Sprintf("  parameters: {ssl_cert_file: %s, ssl_key_file: %s}\n", b.Layout.cert(), b.Layout.key())
			m.Replace(config.PatroniPath, "  data_dir:", parameters+"  data_dir:")
		}
		if b.Check == noCertificate {
			m.Replace(config.PatroniPath, "  cert: /pg/cert/server.crt\n  key: /pg/cert/server.key\n", "")
		}
		m.StartVIP(time.Now())
	}
	caller, public := b.World.Machines[fake.InfraHost], access{"root", "root", 0o644}
	lay(caller, callerCA, public, b.ca.CertPEM)
	lay(caller, callerCert, public, b.issue(b.ca, "app", caller.Name).CertPEM)
	lay(caller, callerOtherCert, public, b.issue(b.otherCA, "app", caller.Name).CertPEM)

	inventory := fake.WithPostgres(len(members), nil, map[string][]string{"pg-test": b.postgresHosts()})
	if !b.Layout.isPigsty() { // the inventory then describes no layout
		for i := range members {
			inventory = strings.Replace(inventory, fmt.Sprintf(" etcd_seq: %d ", i+1), "", 1)
		}
	}
	b.Write(inventory)
}
