package sop

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/patroni"
)

// Fakes of Patroni and vip-manager. They reproduce behaviour measured on the real programs.

// A fakePG is a PostgreSQL cluster. Its leader does not depend on the hosts' configuration
// files, because a running Patroni discovers the etcd members itself.
type fakePG struct {
	name     string
	leader   string // host name
	timeline int
	vip      string
	// upset, if set, is called when a host's Patroni reloads its configuration file.
	upset func(p *fakePG, m *machine)
}

// A fakePatroni is the Patroni daemon on one host.
type fakePatroni struct {
	pg       *fakePG
	name     string
	version  string
	restarts int
	since    time.Time
	on       bool
	silent   bool      // its REST API does not respond
	read     string    // the configuration file as last read
	hup      bool      // a reload is pending for the next loop
	phase    time.Time // start of the last loop; loops run every loopWait
	seen     time.Time // last successful contact with etcd
	pending  []string  // parameters that need a restart
	behind   int       // number of timelines it is behind
	lacks    int       // WAL bytes not yet received
	knows    []string  // member endpoints from the last discovery
	asked    time.Time // time of the last discovery
	at       string    // the endpoint it is connected to
	with     int       // PID of the etcd on that endpoint
}

// follow keeps Patroni connected. When its member exits, Patroni's watch immediately moves to
// another known endpoint and refreshes the member list. Otherwise Patroni refreshes the list
// once every 10 times its ttl. After startup it does not use the endpoints in its
// configuration file.
func (p *fakePatroni) follow(w *world, now time.Time) {
	if pid := w.listener(p.at); pid != 0 && pid == p.with && now.Sub(p.asked) < 10*leaderTTL {
		return
	}
	i := slices.IndexFunc(p.knows, func(e string) bool { return w.listener(e) != 0 && e != p.at })
	switch pid := w.listener(p.at); {
	case pid != 0 && (pid == p.with || i < 0):
	case i >= 0:
		p.at = p.knows[i]
	default:
		return // etcd is unreachable until a known endpoint is back
	}
	p.with, p.asked, p.knows = w.listener(p.at), now, w.endpoints()
}

// listener returns the PID of the etcd process on an endpoint, or 0 if there is none.
func (w *world) listener(endpoint string) int {
	if !w.answersOneOf([]string{endpoint}) {
		return 0
	}
	u, _ := url.Parse(endpoint)
	return w.machines[u.Hostname()].proc.pid
}

// endpoints returns the client URLs of the members that have started.
func (w *world) endpoints() (all []string) {
	for _, c := range w.clusters {
		for _, e := range c.members {
			if e.clientURL != "" {
				all = append(all, e.clientURL)
			}
		}
	}
	slices.Sort(all)
	return all
}

// A fakeVIP is vip-manager on one host.
type fakeVIP struct {
	version string
	enabled bool
	on      bool
	code    int
	pid     int
	since   time.Time
	list    []string // endpoints read at startup
	party            // CA bundle and certificate read at startup
	rejects string   // if list has this endpoint, it gets no response
	ip      string
	dropped bool   // the address was removed since startup
	dies    string // if list has this endpoint, it exits at startup
	answers time.Time
}

const (
	loopWait  = 10 * time.Second
	leaderTTL = 30 * time.Second
	vipDrop   = 20 * time.Millisecond // from startup until it removes the address
	vipAnswer = vipDrop + 5*time.Millisecond
)

// tickClients advances Patroni and vip-manager to the time now.
func (m *machine) tickClients(now time.Time) {
	if p := m.patroni; p != nil && p.on {
		p.follow(m.w, now)
		for turn := p.phase.Add(loopWait); !turn.After(now); turn = turn.Add(loopWait) {
			p.phase = turn
			if p.hup {
				p.hup = false
				p.read = m.text(config.PatroniPath)
				if p.pg.upset != nil {
					p.pg.upset(p.pg, m)
				}
			}
			if m.w.serves() && m.w.listener(p.at) != 0 && !m.w.turnsAway(p) {
				p.seen = turn
			}
		}
	}
	if v := m.vip; v != nil && v.on && !v.dropped && !now.Before(v.since.Add(vipDrop)) {
		m.addrs[v.ip], v.dropped = false, true
	}
	if v := m.vip; v != nil && v.on && !now.Before(v.since.Add(vipAnswer)) {
		// vip-manager polls once a second. If all members in its list are down, it changes
		// nothing.
		if m.w.answersOneOf(v.list) && (v.rejects == "" || !slices.Contains(v.list, v.rejects)) {
			m.addrs[m.patroni.pg.vip] = m.patroni.pg.leader == m.name
			v.answers = now
		}
	}
}

// serves reports whether a cluster has quorum and serves reads.
func (w *world) serves() bool {
	for _, c := range w.clusters {
		if len(c.procs) > 0 && c.quorum() && !errors.Is(c.full(), rpctypes.ErrCorrupt) {
			return true
		}
	}
	return false
}

// turnsAway reports whether a cluster has authentication enabled and Patroni is too old to log
// in.
func (w *world) turnsAway(p *fakePatroni) bool {
	for _, c := range w.clusters {
		if c.auth && !(patroni.Member{Version: p.version}).LogsIn() {
			return true
		}
	}
	return false
}

// answersOneOf reports whether a member is serving on one of the endpoints.
func (w *world) answersOneOf(endpoints []string) bool {
	for _, e := range endpoints {
		u, err := url.Parse(e)
		if err != nil {
			continue
		}
		if m := w.machines[u.Hostname()]; m != nil && m.on && m.proc != nil && m.proc.ready && m.proc.listens(atoi(u.Port())) {
			return true
		}
	}
	return false
}

func (m *machine) text(p string) string {
	if n := m.files[p]; n != nil {
		return string(n.content)
	}
	return ""
}

// startVIP starts vip-manager. It exits if its configuration file is invalid. Otherwise it
// removes the address until etcd has responded.
func (m *machine) startVIP(now time.Time) {
	v := m.vip
	c, err := config.ParseVIPManager([]byte(m.text(config.VIPManagerPath)))
	m.w.pids++
	v.pid, v.since, v.on, v.code = 5000+m.w.pids, now, err == nil, 0
	if err == nil && v.dies != "" && slices.Contains(c.Endpoints, v.dies) {
		err, v.on = errors.New("panic"), false
	}
	if err != nil {
		v.pid, v.code = 0, 1
		return
	}
	if o, found := clients.Usual(clients.VIPManager).Override(m.clientFacts()); found {
		c.Endpoints = o.Endpoints
	}
	v.list, v.ip, v.dropped = c.Endpoints, c.IP, false
	v.party = party{trust: m.file(c.CA).Content, cert: m.file(c.Cert).Content}
}

// clientFacts returns the units of Patroni and vip-manager, and all files.
func (m *machine) clientFacts() host.Facts {
	f := host.Facts{Units: map[string]host.Unit{}, Files: map[string]host.File{}}
	for _, u := range []string{config.PatroniUnit, config.VIPManagerUnit} {
		f.Units[u] = m.clientUnit(u)
	}
	for p := range m.files {
		f.Files[p] = m.file(p)
	}
	return f
}

// clientUnit returns the unit of Patroni or vip-manager.
func (m *machine) clientUnit(name string) host.Unit {
	u := m.told[name]
	u.Load, u.Active, u.Sub = "not-found", "inactive", "dead"
	switch {
	case name == config.PatroniUnit && m.patroni != nil:
		u.Load, u.Enabled = "loaded", "enabled"
		if m.patroni.on {
			u.Active, u.Sub, u.PID, u.Since = "active", "running", 4000+m.patroni.restarts, m.patroni.since.Add(m.skew)
		}
	case name == config.VIPManagerUnit && m.vip != nil:
		u.Load, u.Enabled = "loaded", "disabled"
		if m.vip.enabled {
			u.Enabled = "enabled"
		}
		switch {
		case m.vip.on:
			u.Active, u.Sub, u.PID, u.Since = "active", "running", m.vip.pid, m.vip.since.Add(m.skew)
		case m.vip.code != 0:
			u.Active, u.Sub, u.Exit = "failed", "failed", m.vip.code
		}
	}
	return u
}

// clientSystemctl simulates systemctl for Patroni and vip-manager.
func (m *machine) clientSystemctl(a host.Systemctl) error {
	switch {
	case a.Unit == config.PatroniUnit && m.patroni != nil && a.Verb == host.Reload:
		if !m.patroni.on {
			return errors.New("patroni.service is not active, cannot reload.")
		}
		m.patroni.hup = true
		return nil
	case a.Unit == config.VIPManagerUnit && m.vip != nil && a.Verb == host.Restart:
		m.startVIP(time.Now()) // SIGTERM keeps the address; startup removes it
		return nil
	}
	return fmt.Errorf("Failed to %s %s: Unit %s not found.", a.Verb, a.Unit, a.Unit)
}

// get simulates Patroni's REST API.
func (m *machine) get(address string) host.Reply {
	u, err := url.Parse(address)
	if err != nil || m.patroni == nil || !m.patroni.on || m.patroni.silent || u.Scheme != "http" || u.Port() != "8008" || u.Hostname() != m.name {
		return host.Reply{Problem: "connect: connection refused"}
	}
	p := m.patroni
	role := func(h string) string {
		if p.pg.leader == h {
			return "primary"
		}
		return "replica"
	}
	var page any
	switch u.Path {
	case "/patroni":
		page = map[string]any{
			"state": "running", "role": role(m.name), "timeline": p.pg.timeline - p.behind, "dcs_last_seen": p.seen.Add(m.skew).Unix(), "server_version": 170005,
			"xlog":    map[string]any{"received_location": 5000 - p.lacks, "replayed_location": 4000},
			"patroni": map[string]any{"version": p.version, "scope": p.pg.name, "name": p.name},
		}
		if len(p.pending) > 0 {
			reasons := map[string]any{}
			for _, name := range p.pending {
				reasons[name] = map[string]string{"old_value": "1", "new_value": "2"}
			}
			page.(map[string]any)["pending_restart"], page.(map[string]any)["pending_restart_reason"] = true, reasons
		}
		if p.pg.leader == "" || time.Since(p.seen) > leaderTTL {
			page.(map[string]any)["cluster_unlocked"] = true
		}
	case "/cluster":
		if m.w.serves() && m.w.listener(p.at) != 0 && !m.w.turnsAway(p) { // it reads etcd for this page
			p.seen = time.Now()
		}
		var members []any
		for _, h := range slices.Sorted(maps.Keys(m.w.machines)) {
			if o := m.w.machines[h].patroni; o != nil && o.pg == p.pg {
				r := role(h)
				if r == "primary" {
					r = "leader"
				}
				members = append(members, map[string]any{"name": o.name, "role": r, "state": "running", "host": h, "port": 5432, "timeline": p.pg.timeline})
			}
		}
		page = map[string]any{"members": members, "scope": p.pg.name}
	default:
		return host.Reply{Status: 404}
	}
	body, err := json.Marshal(page)
	if err != nil {
		return host.Reply{Problem: err.Error()}
	}
	return host.Reply{Status: 200, Body: body}
}

// shake simulates a TLS handshake and returns the error text, if any. A test can force a
// failure with m.distrust.
func (m *machine) shake(s host.Handshake) string {
	if problem := m.distrust[s.Address]; problem != "" {
		return problem
	}
	name, port, _ := net.SplitHostPort(s.Address)
	if o := m.w.machines[name]; o == nil || !o.on || o.proc == nil || !o.proc.ready || !o.proc.listens(atoi(port)) {
		return "dial tcp " + s.Address + ": connect: connection refused"
	}
	return m.w.handshake(party{trust: m.file(s.CA).Content, cert: m.file(s.Cert).Content}, m.w.machines[name].proc)
}

// lookAtClients fills in the facts about clients that q requests.
func (m *machine) lookAtClients(q host.Question, f *host.Facts) {
	for _, u := range q.HTTP {
		if f.HTTP == nil {
			f.HTTP = map[string]host.Reply{}
		}
		f.HTTP[u] = m.get(u)
	}
	if q.Addrs {
		f.Addrs = nil
		if !isName(m.name) {
			f.Addrs = []string{m.name}
		}
		for a, on := range m.addrs {
			if on && a != "" {
				f.Addrs = append(f.Addrs, a)
			}
		}
		slices.Sort(f.Addrs)
	}
	for _, p := range q.Programs {
		if version, ok := m.programs[p]; ok {
			if f.Programs == nil {
				f.Programs = map[string]host.Binary{}
			}
			f.Programs[p] = host.Binary{Path: p, Version: version}
		}
	}
	paths := slices.AppendSeq(slices.Collect(maps.Keys(m.files)), maps.Keys(m.programs))
	for _, g := range q.Globs {
		fixed := g[:strings.IndexAny(g+"*", `*?[\`)]
		for _, p := range paths {
			if !strings.HasPrefix(p, fixed) { // much cheaper than Match
				continue
			}
			if ok, _ := path.Match(g, p); ok {
				if f.Globs == nil {
					f.Globs = map[string][]string{}
				}
				f.Globs[g] = append(f.Globs[g], p)
			}
		}
		slices.Sort(f.Globs[g])
	}
	for _, s := range q.TLS {
		f.Handshakes = append(f.Handshakes, m.shake(s))
	}
}

// dumpClients describes the running state of Patroni and vip-manager.
func (m *machine) dumpClients() string {
	var b strings.Builder
	if p := m.patroni; p != nil {
		fmt.Fprintf(&b, "  patroni of %s: on %v, hup %v, leads %v, timeline %d, read %s\n", p.pg.name, p.on, p.hup, p.pg.leader == m.name, p.pg.timeline, hostsLine(p.read))
	}
	if v := m.vip; v != nil {
		fmt.Fprintf(&b, "  vip-manager: on %v, list %v, bears %v\n", v.on, v.list, m.addrs[m.patroni.pg.vip])
	}
	return b.String()
}

func hostsLine(text string) string {
	hosts, err := config.PatroniEndpoints([]byte(text))
	return fmt.Sprint(hosts, err)
}

// cloneClients copies the state of the clients to a machine of another world.
func (m *machine) cloneClients(to *machine, pgs map[*fakePG]*fakePG) {
	to.addrs, to.programs, to.distrust, to.told = maps.Clone(m.addrs), maps.Clone(m.programs), maps.Clone(m.distrust), maps.Clone(m.told)
	if m.patroni != nil {
		p := *m.patroni
		if pgs[p.pg] == nil {
			pg := *p.pg
			pgs[p.pg] = &pg
		}
		p.pg = pgs[p.pg]
		to.patroni = &p
	}
	if m.vip != nil {
		v := *m.vip
		to.vip = &v
	}
}

// postgres creates a PostgreSQL cluster on the given hosts, with the first host as leader. Its
// configuration files list the current voters.
func (g *ground) postgres(name, vip string, on ...string) *fakePG {
	g.t.Helper()
	c := g.etcd()
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	var bare, urls []string
	for _, e := range c.members {
		if !e.learner {
			urls = append(urls, e.clientURL)
			bare = append(bare, strings.TrimPrefix(e.clientURL, "https://"))
		}
	}
	slices.Sort(urls)
	slices.Sort(bare)
	pg := &fakePG{name: name, leader: on[0], timeline: 1, vip: vip}
	now := time.Now()
	for i, h := range on {
		m := g.w.machine(h)
		m.users["postgres"] = true
		instance := fmt.Sprintf("%s-%d", name, i+1)
		m.lay(config.PatroniPath, "postgres", "postgres", 0o640, patroniText(name, instance, h, bare))
		m.patroni = &fakePatroni{pg: pg, name: instance, version: "4.1.4", on: true, since: now, phase: now.Add(-time.Duration(i+1) * time.Second), seen: now, read: m.text(config.PatroniPath),
			knows: urls, asked: now, at: urls[len(urls)-1]}
		m.patroni.with = g.w.listener(m.patroni.at)
		m.lay(config.VIPManagerPath, "root", "postgres", 0o600, vipText(name, instance, vip, urls))
		m.programs[config.VIPManagerBin] = "3.0.0"
		m.vip = &fakeVIP{version: "3.0.0", enabled: true}
		m.startVIP(now)
	}
	return pg
}

func (m *machine) lay(p, owner, group string, mode fs.FileMode, text string) {
	if m.files[path.Dir(p)] == nil {
		m.mkdir(path.Dir(p), "root", "root", 0o755)
	}
	m.files[p] = &node{content: []byte(text), owner: owner, group: group, mode: mode}
}

func patroniText(scope, name, address string, hosts []string) string {
	return fmt.Sprintf(`# written by others
scope: %s
namespace: /pg/
name: %s
restapi:
  listen: 0.0.0.0:8008
  connect_address: %s:8008
  authentication: { username: 'postgres', password: 'Patroni.API' }
etcd3:
  hosts: '%s' # sorted
  protocol: https
  cacert: /pg/cert/ca.crt
  cert: /pg/cert/server.crt
  key: /pg/cert/server.key
  password: 'hush'
postgresql:
  connect_address: %s:5432
`, scope, name, address, strings.Join(hosts, ","), address)
}

func vipText(scope, name, vip string, urls []string) string {
	return fmt.Sprintf(`interval: 1000
trigger-key: "/pg/%s/leader"
trigger-value: "%s"
ip: %s
netmask: 24
interface: eth1
dcs-type: etcd
dcs-endpoints:
  - %s
etcd-ca-file: "/pg/cert/ca.crt"
etcd-cert-file: "/pg/cert/server.crt"
etcd-key-file: "/pg/cert/server.key"
etcd-password: "hush"
`, scope, name, vip, strings.Join(urls, "\n  - "))
}

// withPostgres returns an inventory with the first n hosts as etcd hosts, plus the given infra
// hosts and PostgreSQL clusters.
func withPostgres(n int, infra []string, clusters map[string][]string) string {
	var b strings.Builder
	b.WriteString(inventoryText(n, "", ""))
	if len(infra) > 0 {
		fmt.Fprintf(&b, "    infra: { hosts: { %s: { infra_seq: 1 } } }\n", strings.Join(infra, ": {}, "))
	}
	for _, name := range slices.Sorted(maps.Keys(clusters)) {
		fmt.Fprintf(&b, "    %s:\n      hosts:\n", name)
		for i, h := range clusters[name] {
			role := "replica"
			if i == 0 {
				role = "primary"
			}
			fmt.Fprintf(&b, "        %s: { pg_seq: %d, pg_role: %s }\n", h, i+1, role)
		}
		fmt.Fprintf(&b, "      vars: { pg_cluster: %s }\n", name)
	}
	return b.String()
}

// infra writes the files of an infra host for this cluster to a host.
func (g *ground) infra(name string) {
	g.t.Helper()
	c := g.etcd()
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	m := g.w.machine(name)
	m.users["victoria"] = true
	var bare, urls []string
	for _, e := range c.members {
		urls, bare = append(urls, e.clientURL), append(bare, strings.TrimPrefix(e.clientURL, "https://"))
		text := fmt.Sprintf("# %s @ %s\n- labels: { ip: %s , ins: %s , cls: etcd }\n  targets: [ %s:2379 ]\n", e.name, hostPart(e.peerURL), hostPart(e.peerURL), e.name, hostPart(e.peerURL))
		m.lay("/infra/targets/etcd/"+e.name+".yml", "victoria", "infra", 0o640, text)
	}
	slices.Sort(urls)
	slices.Sort(bare)
	env := config.ClientEnv{Endpoints: urls, CAFile: config.InfraCAPath, CertFile: config.InfraCertPath, KeyFile: config.InfraKeyPath}
	m.lay(config.EnvPath, "root", "root", 0o644, string(env.Render()))
	m.lay(config.PatronictlInfraPath, "root", "admin", 0o640, strings.ReplaceAll(patroniText("", "", name, bare), "/pg/cert/server", "/etc/pki/infra"))
}

// client changes the state of a PostgreSQL host as the directive specifies.
func (g *ground) client(d *datadriven.TestData) string {
	g.t.Helper()
	var name string
	d.ScanArgs(g.t.(*testing.T), "host", &name)
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	m := g.w.machines[name]
	edit := func(p string, edit func([]byte, []string) ([]byte, error), list []string) {
		after, err := edit(m.files[p].content, list)
		require.NoError(g.t, err)
		n := *m.files[p]
		n.content = after
		m.files[p] = &n
	}
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "patroni":
			edit(config.PatroniPath, config.EditPatroni, a.Vals)
		case "vip":
			edit(config.VIPManagerPath, config.EditVIPManager, a.Vals)
		case "runs":
			m.vip.list = a.Vals
		case "version":
			m.programs[config.VIPManagerBin] = a.Vals[0]
		case "off":
			m.vip.on, m.vip.pid = false, 0
		case "leads":
			m.patroni.pg.leader = name
		case "scope":
			n := *m.files[config.PatroniPath]
			n.content = []byte(strings.Replace(string(n.content), "scope: pg-test", "scope: "+a.Vals[0], 1))
			m.files[config.PatroniPath] = &n
		}
	}
	return ""
}
