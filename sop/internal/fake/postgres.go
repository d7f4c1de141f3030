package fake

//lint:file-ignore ST1005 the errors have the texts of systemd and other programs

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Fakes of Patroni and vip-manager. They reproduce behaviour measured on the real programs.

// A Postgres is a PostgreSQL cluster. Its leader does not depend on the hosts' configuration
// files, because a running Patroni discovers the etcd members itself.
type Postgres struct {
	Name     string
	Leader   string // host name
	Timeline int
	// Failsafe is Patroni's failsafe_mode, which it reports while it cannot reach etcd.
	Failsafe bool
	Stuck    bool // no instance is ever promoted
	// Races is set if its Patronis are locked out without a login or by an expired certificate, and elect a
	// leader whenever there is none.
	Races bool
	// ListsSenders is set if its primary reports the replicas that stream from it.
	ListsSenders bool
	Switchovers  int // how many there have been
	// Machines are its hosts, by name.
	Machines []*Machine
	systemID uint64
	vip      string
	etcd     uint64 // ID of the etcd cluster that its Patronis last used
	// Upset, if set, is called when a host's Patroni reloads its configuration file.
	Upset func(p *Postgres, m *Machine)
}

// A patroniProcess is the Patroni daemon on one host.
type patroniProcess struct {
	// Python answers the trials of Patroni's own client, under the world's lock. Without it, the host has none.
	Python func(host.Trial) host.Tried
	// Process is listed among the processes of the host, if it is set.
	Process *host.Process
	// Processes, if set, replaces what activity.Instance.Trial prints about its PostgreSQL, and keeps that Down.
	Processes string
	// HiddenPassword, if set, wins over the file's. No observation shows it.
	HiddenPassword string
	// ClientCert, if set, makes its REST API use TLS, and accept only this certificate.
	ClientCert host.HTTPCredentials

	Pg            *Postgres
	name          string
	Version       string
	Restarts      int
	demoted       time.Time // when it restarted PostgreSQL as a replica
	Since         time.Time
	On            bool
	Down          bool   // PostgreSQL is stopped
	wasPrimary    bool   // when it stopped
	IsEmpty       bool   // its data directory is, until Patroni runs
	Broken        bool   // PostgreSQL cannot start
	Disabled      bool   // its unit is disabled
	KillMode      string // of its unit
	hasStartBlock bool   // systemd has loaded view.StartBlock
	starting      bool   // it has not reached etcd since its start, so it has no REST API
	Paused        bool
	Config        string // its copy of the dynamic configuration
	ConfigSaved   time.Time
	Elsewhere     bool      // it keeps its keys in another etcd
	CutOff        bool      // from etcd
	Allowlist     bool      // its REST API denies each POST
	RestartAt     string    // of a scheduled restart
	Upstream      string    // the host in its primary_conninfo
	Silent        bool      // its REST API does not respond
	Hangs         bool      // /liveness says that its loop does not run
	Deaf          bool      // it cannot read its file again
	LoadsSlowly   bool      // it has no handler for SIGHUP yet, so the next one ends it
	Read          string    // the configuration file as last read
	hup           bool      // a reload is pending for the next loop
	Phase         time.Time // start of the last loop; loops run every LoopWait
	Seen          time.Time // last successful contact with etcd
	ForkedEarly   int       // bytes by which its history files fork before those of the others
	Behind        int       // number of timelines it is behind
	Lacks         int       // WAL bytes not yet received
	OtherRecords  bool      // its WAL has other bytes than that of the other instances
	HasMuchWAL    bool      // a quick search for damage does not get through it
	HasDamagedWAL bool
	Slots         []string  // the replication slots in its data directory
	Knows         []string  // member endpoints from the last discovery
	asked         time.Time // time of the last discovery
	at            string    // the endpoint it is connected to
	with          int       // PID of the etcd on that endpoint
}

// follow keeps Patroni connected. When its member exits, Patroni's watch immediately moves to
// another known endpoint and refreshes the member list. Otherwise Patroni refreshes the list
// once every 10 times its ttl. After startup it does not use the endpoints in its
// configuration file.
func (p *patroniProcess) follow(w *world, now time.Time) {
	if pid := w.listener(p.at); pid != 0 && pid == p.with && now.Sub(p.asked) < 10*leaderTTL {
		return
	}
	i := slices.IndexFunc(p.Knows, func(e string) bool { return w.listener(e) != 0 && e != p.at })
	switch pid := w.listener(p.at); {
	case pid != 0 && (pid == p.with || i < 0):
	case i >= 0:
		p.at = p.Knows[i]
	default:
		return // etcd is unreachable until a known endpoint is back
	}
	p.with, p.asked, p.Knows = w.listener(p.at), now, w.endpoints()
}

// reachesEtcd reports whether Patroni can read its keys. It does not find a new cluster whose member
// has no HTTP gateway.
func (p *patroniProcess) reachesEtcd(w *world) bool {
	if p.CutOff || !w.serves() || w.listener(p.at) == 0 || w.turnsAway(p) {
		return false
	}
	u, _ := url.Parse(p.at) // listener has parsed it
	if w.Machines[u.Hostname()].blocksPatroni(p) {
		return false
	}
	member := w.Machines[u.Hostname()].Proc
	if p.Pg.Races && (!p.logsInTo(member.C) || w.Machines[u.Hostname()].HasExpiredCert()) {
		return false
	}
	return member.C.ID == p.Pg.etcd || member.servesAPI(probe.Gateway)
}

// memberKeys returns the keys that the running Patronis on some hosts keep alive in a cluster.
func (c *Cluster) memberKeys(on []*Machine) map[string]*mvccpb.KeyValue {
	keys := map[string]*mvccpb.KeyValue{}
	for _, m := range on {
		p := m.Patroni
		if !m.On || p == nil || !p.On || p.starting || p.Elsewhere || time.Since(p.Seen) > leaderTTL {
			continue
		}
		key, value := p.Pg.key("members/"+p.name), `{"api_url":"http://`+m.Name+`:8008/patroni"}`
		keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)}
	}
	return keys
}

// rewriteMemberKey lets memberKeys show the key again, after somebody has changed it.
func (p *patroniProcess) rewriteMemberKey(c *Cluster) {
	key := p.Pg.key("members/" + p.name)
	if c != nil && dcs.IsMarked(string(c.Keys[key].GetValue())) {
		delete(c.Keys, key)
	}
}

// listener returns the PID of the etcd process on an endpoint, or 0 if there is none.
func (w *world) listener(endpoint string) int {
	if !w.answersOneOf([]string{endpoint}) {
		return 0
	}
	u, _ := url.Parse(endpoint)
	return w.Machines[u.Hostname()].Proc.Pid
}

// endpoints returns the client URLs of the members that have started.
func (w *world) endpoints() (all []string) {
	for _, c := range w.Clusters {
		for _, e := range c.Members {
			if e.ClientURL != "" {
				all = append(all, e.ClientURL)
			}
		}
	}
	slices.Sort(all)
	return all
}

// A VIPManager is vip-manager on one host.
type VIPManager struct {
	Enabled  bool
	On       bool
	code     int
	Pid      int
	since    time.Time
	List     []string  // endpoints read at startup
	TLSParty           // CA bundle and certificate read at startup
	login    [2]string // user and password read at startup
	Rejects  string    // if list has this endpoint, it gets no response
	ip       string
	dropped  bool   // the address was removed since startup
	Dies     string // if list has this endpoint, it exits at startup
	watches  uint64 // ID of the etcd cluster that first answered; it sees no change in another
}

const (
	LoopWait  = 10 * time.Second
	leaderTTL = 30 * time.Second
	vipDrop   = 20 * time.Millisecond // from startup until it removes the address
	vipAnswer = vipDrop + 5*time.Millisecond
)

// tickClients advances Patroni and vip-manager to the time now.
func (m *Machine) tickClients(now time.Time) {
	if p := m.Patroni; p != nil && p.On {
		p.follow(m.W, now)
		for turn := p.Phase.Add(LoopWait); !turn.After(now); turn = turn.Add(LoopWait) {
			p.Phase = turn
			if p.hup && !p.Deaf {
				p.hup = false
				p.Read = m.Text(config.PatroniPath)
				if p.Pg.Upset != nil {
					p.Pg.Upset(p.Pg, m)
				}
			}
			if p.reachesEtcd(m.W) {
				p.Seen, p.starting = turn, false
				c := m.W.clusterAt([]string{p.at})
				m.runLoop(c)
				p.rewriteMemberKey(c)
			} else if p.HiddenPassword != "" {
				p.Seen = turn // a Patroni that is locked out still reads from the cache of its watch
			}
		}
	}
	if v := m.VIP; v != nil && v.On && !v.dropped && !now.Before(v.since.Add(vipDrop)) {
		m.Addrs[v.ip], v.dropped = false, true
	}
	if v := m.VIP; v != nil && v.On && !now.Before(v.since.Add(vipAnswer)) {
		// vip-manager polls once a second. If all members in its list are down, it changes
		// nothing.
		if m.W.answersOneOf(v.List) && (v.Rejects == "" || !slices.Contains(v.List, v.Rejects)) {
			id := m.W.clusterAt(v.List).ID
			if v.watches = cmp.Or(v.watches, id); v.watches == id {
				m.Addrs[m.Patroni.Pg.vip] = m.Patroni.Pg.Leader == m.Name
			}
		}
	}
}

// readLeaderKey is Patroni's first loop on a new etcd cluster without a pause. The instance in the leader
// key is promoted. Without that key a primary stays, or else an instance with the most data wins.
func (pg *Postgres) readLeaderKey(c *Cluster) {
	if pg.etcd == c.ID || pg.Stuck {
		return
	}
	pg.etcd = c.ID
	named := string(c.Keys[pg.key("leader")].GetValue())
	var best *Machine
	for _, m := range pg.Machines {
		switch {
		case !m.On || m.Patroni == nil || m.Patroni.Pg != pg || !m.Patroni.On:
		case m.Patroni.name == named:
			pg.Leader = m.Name
		case m.Patroni.HasNoFailover():
		case best == nil || cmp.Or(m.Patroni.Behind-best.Patroni.Behind, m.Patroni.Lacks-best.Patroni.Lacks) <= 0:
			best = m
		}
	}
	if pg.Leader == "" && best != nil {
		pg.Leader = best.Name
	}
}

// Demote is what Patroni does without etcd and without failsafe mode: it restarts the primary as a replica.
func (g *Rig) Demote(pg *Postgres) {
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	g.World.Tick()
	g.World.Machines[pg.Leader].Patroni.demoted, pg.Leader = time.Now(), ""
}

// serves reports whether a cluster has quorum and serves reads.
func (w *world) serves() bool {
	for _, c := range w.Clusters {
		if len(c.Procs) > 0 && c.quorum() && !errors.Is(c.full(), rpctypes.ErrCorrupt) {
			return true
		}
	}
	return false
}

// turnsAway reports whether a cluster has authentication enabled and Patroni is too old to log
// in.
func (w *world) turnsAway(p *patroniProcess) bool {
	for _, c := range w.Clusters {
		if c.Auth && !(dcs.Member{Version: p.Version}).LogsIn() {
			return true
		}
	}
	return false
}

// answersOneOf reports whether a member is serving on one of the endpoints.
func (w *world) answersOneOf(endpoints []string) bool { return w.clusterAt(endpoints) != nil }

// clusterAt returns the cluster of the first member that is serving on one of the endpoints, or nil.
func (w *world) clusterAt(endpoints []string) *Cluster {
	for _, e := range endpoints {
		u, err := url.Parse(e)
		if err != nil {
			continue
		}
		if m := w.Machines[u.Hostname()]; m != nil && m.On && m.Proc != nil && m.Proc.Ready && m.Proc.listens(Atoi(u.Port())) {
			return m.Proc.C
		}
	}
	return nil
}

func (m *Machine) Text(p string) string {
	if n := m.Files[p]; n != nil {
		return string(n.Content)
	}
	return ""
}

// StartVIP starts vip-manager. It exits if its configuration file is invalid. Otherwise it
// removes the address until etcd has responded.
func (m *Machine) StartVIP(now time.Time) {
	v := m.VIP
	c, err := config.ParseVIPManager([]byte(m.Text(config.VIPManagerPath)))
	m.W.pids++
	v.Pid, v.since, v.On, v.code = 5000+m.W.pids, now, err == nil, 0
	if err == nil && v.Dies != "" && slices.Contains(c.Endpoints, v.Dies) {
		err, v.On = errors.New("panic"), false
	}
	if err != nil {
		v.Pid, v.code = 0, 1
		return
	}
	if o, found := clients.Usual(clients.VIPManager).Override(m.clientFacts()); found {
		c.Endpoints = o.Endpoints
	}
	v.List, v.ip, v.dropped, v.watches = c.Endpoints, c.IP, false, 0
	v.login = [2]string{c.User, c.Password}
	v.TLSParty = TLSParty{Trust: m.File(c.CA).Content, Cert: m.File(c.Cert).Content}
}

// clientFacts returns the units of Patroni and vip-manager, and all files.
func (m *Machine) clientFacts() host.Facts {
	f := host.Facts{Units: map[string]host.Unit{}, Files: map[string]host.File{}}
	for _, u := range []string{config.PatroniUnit, config.VIPManagerUnit} {
		f.Units[u] = m.clientUnit(u)
	}
	for p := range m.Files {
		f.Files[p] = m.File(p)
	}
	return f
}

// clientUnit returns the unit of Patroni or vip-manager.
func (m *Machine) clientUnit(name string) host.Unit {
	u := m.Reloaded[name]
	u.Load, u.Active, u.Sub = "not-found", "inactive", "dead"
	switch {
	case m.hasBlockUnit(name):
		return m.blockUnit(name)
	case name == OtherUnit && m.Files[otherWantsPath()] != nil:
		u.Load, u.Enabled = "loaded", "enabled"
		u.Path = config.Layout{Unit: OtherUnit}.UnitPath()
	case name == config.PatroniUnit && m.Patroni != nil:
		u.Load, u.Enabled = "loaded", "enabled"
		u.KillMode = m.Patroni.KillMode
		if m.Patroni.hasStartBlock {
			u.DropIns = append(slices.Clip(u.DropIns), view.StartBlockPath(name))
		}
		if m.Patroni.Disabled {
			u.Enabled = "disabled"
		}
		if m.Patroni.On {
			u.Active, u.Sub, u.PID, u.Since = "active", "running", 4000+m.Patroni.Restarts, m.Patroni.Since.Add(m.Skew)
		}
	case name == config.VIPManagerUnit && m.VIP != nil:
		u.Load, u.Enabled = "loaded", "disabled"
		if m.VIP.Enabled {
			u.Enabled = "enabled"
		}
		switch {
		case m.VIP.On:
			u.Active, u.Sub, u.PID, u.Since = "active", "running", m.VIP.Pid, m.VIP.since.Add(m.Skew)
		case m.VIP.code != 0:
			u.Active, u.Sub, u.Exit = "failed", "failed", m.VIP.code
		}
	}
	return u
}

// clientSystemctl simulates systemctl for Patroni and vip-manager.
func (m *Machine) clientSystemctl(a host.Systemctl) error {
	switch {
	case m.hasBlockUnit(a.Unit):
		return m.blockSystemctl(a)
	case a.Unit == config.PatroniUnit && m.Patroni != nil && a.Verb == host.Reload:
		if !m.Patroni.On {
			return errors.New("patroni.service is not active, cannot reload.")
		}
		m.Patroni.hup = !m.Patroni.starting
		return nil
	case a.Unit == config.PatroniUnit && m.Patroni != nil && a.Verb == host.Hangup:
		if !m.Patroni.On {
			return errors.New("No main process to kill")
		}
		m.Patroni.hup = true
		if m.Patroni.LoadsSlowly {
			m.Patroni.LoadsSlowly = false
			m.StopPatroni()
		}
		return nil
	case a.Unit == config.PatroniUnit && m.Patroni != nil && a.Verb == host.Start:
		m.StartPatroni()
		return nil
	case a.Unit == config.PatroniUnit && m.Patroni != nil && a.Verb == host.Stop:
		m.StopPatroni()
		if slices.Contains(m.Reloaded[config.VIPManagerUnit].Requires, a.Unit) {
			m.VIP.On = false
		}
		return nil
	case a.Unit == config.PatroniUnit && m.Patroni != nil && a.Verb == host.Restart:
		m.StopPatroni()
		m.StartPatroni()
		return nil
	case m.Files["/run/systemd/system/"+a.Unit] != nil && m.Patroni != nil && a.Verb == host.Start:
		m.startPostgres()
		return nil
	case a.Unit == config.VIPManagerUnit && m.VIP != nil && (a.Verb == host.Restart || a.Verb == host.Start):
		m.StartVIP(time.Now()) // SIGTERM keeps the address; startup removes it
		return nil
	}
	return fmt.Errorf("Failed to %s %s: Unit %s not found.", a.Verb, a.Unit, a.Unit)
}

// get simulates Patroni's REST API.
func (m *Machine) get(address string, c host.HTTPCredentials) host.Reply {
	u, err := url.Parse(address)
	if other := m.W.Machines[view.HostOfURL(address)]; other != m && other.offersPatroni() {
		return other.get(address, c)
	}
	if err != nil || m.Patroni == nil || !m.Patroni.On || m.Patroni.Silent || m.Patroni.starting || u.Port() != "8008" || u.Hostname() != m.Name {
		return host.Reply{Problem: "connect: connection refused"}
	}
	p := m.Patroni
	if problem := p.rejection(address, c); problem != "" {
		return host.Reply{Problem: problem}
	}
	role := func(h string) string {
		if p.Pg.Leader == h {
			return "primary"
		}
		return "replica"
	}
	var page any
	switch u.Path {
	case "/patroni":
		page = map[string]any{
			"state": "running", "role": role(m.Name), "timeline": p.Pg.Timeline - p.Behind, "dcs_last_seen": p.Seen.Add(m.Skew).Unix(), "server_version": 170005,
			"database_system_identifier": fmt.Sprint(p.Pg.systemID),
			"xlog":                       map[string]any{"received_location": walEnd - p.Lacks, "replayed_location": 4000},
			"patroni":                    map[string]any{"version": p.Version, "scope": p.Pg.Name, "name": p.name},
		}
		if p.Pg.ListsSenders && p.Pg.Leader == m.Name {
			page.(map[string]any)["replication"] = p.Pg.senders()
		}
		if p.HasNoFailover() {
			page.(map[string]any)["tags"] = map[string]bool{"nofailover": true}
		}
		if p.Paused {
			page.(map[string]any)["pause"] = true
		}
		if p.Down {
			page.(map[string]any)["state"] = "stopped"
			delete(page.(map[string]any), "xlog")
		} else if leader := m.W.Machines[p.Pg.Leader]; leader != nil && leader != m && leader.On && !leader.Patroni.Down {
			page.(map[string]any)["replication_state"] = "streaming"
		}
		if !p.demoted.IsZero() {
			page.(map[string]any)["postmaster_start_time"] = p.demoted.Add(m.Skew).Format("2006-01-02 15:04:05.000000-07:00")
		}
		if p.Pg.Failsafe && time.Since(p.Seen) > LoopWait {
			page.(map[string]any)["failsafe_mode_is_active"] = true
		}
		if p.RestartAt != "" {
			page.(map[string]any)["scheduled_restart"] = map[string]string{"schedule": p.RestartAt}
		}
		c := m.W.clusterAt([]string{p.at})
		seesKey := p.Pg.Races && c != nil && c.Keys[p.Pg.key("leader")] != nil
		if (p.Pg.Leader == "" && !seesKey) || time.Since(p.Seen) > leaderTTL {
			page.(map[string]any)["cluster_unlocked"] = true
		}
	case "/liveness":
		if p.Hangs {
			return host.Reply{Status: 503}
		}
	case "/cluster":
		if p.reachesEtcd(m.W) { // it reads etcd for this page
			p.Seen = time.Now()
		}
		var members []any
		for _, on := range p.Pg.Machines {
			h := on.Name
			if o := on.Patroni; o != nil && o.Pg == p.Pg {
				r := role(h)
				if r == "primary" {
					r = "leader"
				}
				members = append(members, map[string]any{"name": o.name, "role": r, "state": "running", "host": h, "port": 5432, "timeline": p.Pg.Timeline})
			}
		}
		page = map[string]any{"members": members, "scope": p.Pg.Name}
	default:
		return host.Reply{Status: 404}
	}
	body, err := json.Marshal(page)
	if err != nil {
		return host.Reply{Problem: err.Error()}
	}
	return host.Reply{Status: 200, Body: body}
}

// lookAtClients fills in the facts about clients that q requests.
func (m *Machine) lookAtClients(q host.Question, f *host.Facts) {
	m.lookAtPostgresData(q, f)
	for _, u := range q.HTTP {
		if f.HTTP == nil {
			f.HTTP = map[string]host.Reply{}
		}
		f.HTTP[u] = m.get(u, q.HTTPCredentials[u])
	}
	if q.EtcdPackage {
		f.EtcdPackage = m.EtcdPackage
	}
	if q.Addrs {
		f.Addrs = nil
		if !view.IsHostName(m.Name) {
			f.Addrs = []string{cmp.Or(m.PrivateAddress, m.Name)}
		}
		for a, on := range m.Addrs {
			if on && a != "" {
				f.Addrs = append(f.Addrs, a)
			}
		}
		slices.Sort(f.Addrs)
	}
	for _, p := range q.Programs {
		if version, ok := m.Programs[p]; ok {
			if f.Programs == nil {
				f.Programs = map[string]host.Binary{}
			}
			f.Programs[p] = host.Binary{Path: p, Version: version}
		}
	}
	paths := slices.AppendSeq(slices.Collect(maps.Keys(m.Files)), maps.Keys(m.Programs))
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
}

// dumpClients describes the running state of Patroni and vip-manager.
func (m *Machine) dumpClients() string {
	var b strings.Builder
	if p := m.Patroni; p != nil {
		fmt.Fprintf(&b, "  patroni of %s: on %v, hup %v, leads %v, timeline %d, read %s\n", p.Pg.Name, p.On, p.hup, p.Pg.Leader == m.Name, p.Pg.Timeline, hostsLine(p.Read))
	}
	if v := m.VIP; v != nil {
		fmt.Fprintf(&b, "  vip-manager: on %v, list %v, bears %v\n", v.On, v.List, m.Addrs[m.Patroni.Pg.vip])
	}
	return b.String()
}

func hostsLine(text string) string {
	hosts, err := config.PatroniEndpoints([]byte(text))
	return fmt.Sprint(hosts, err)
}

// Postgres creates a PostgreSQL cluster on the given hosts, with the first host as leader. Its
// configuration files list the current voters.
func (g *Rig) Postgres(name, vip string, on ...string) *Postgres {
	g.T.Helper()
	c := g.Etcd()
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	var bare, urls []string
	for _, e := range c.Members {
		if !e.Learner {
			urls = append(urls, e.ClientURL)
			bare = append(bare, strings.TrimPrefix(e.ClientURL, "https://"))
		}
	}
	slices.Sort(urls)
	slices.Sort(bare)
	pg := &Postgres{Name: name, Leader: on[0], Timeline: 1, systemID: systemID, vip: vip, etcd: c.ID}
	now := time.Now()
	for i, h := range on {
		m := g.World.Machine(h)
		m.Mkdir("/run/systemd/system", "root", "root", 0o755)
		m.Users["postgres"] = true
		instance := fmt.Sprintf("%s-%d", name, i+1)
		m.Lay(config.PatroniPath, "postgres", "postgres", 0o640, patroniText(name, instance, h, bare))
		m.Patroni = &patroniProcess{
			Pg:       pg,
			name:     instance,
			Version:  "4.1.4",
			KillMode: "process",
			Config:   `{"ttl":30}`,
			On:       true,
			Since:    now,
			Phase:    now.Add(-time.Duration(i+1) * time.Second),
			Seen:     now,
			Read:     m.Text(config.PatroniPath),
			Knows:    urls,
			asked:    now,
			at:       urls[len(urls)-1],
		}
		m.Patroni.with = g.World.listener(m.Patroni.at)
		m.Lay(config.VIPManagerPath, "root", "postgres", 0o600, VIPText(name, instance, vip, urls))
		m.Programs[config.VIPManagerBin] = "3.0.0"
		m.VIP = &VIPManager{Enabled: true}
		m.StartVIP(now)
		pg.Machines = append(pg.Machines, m)
	}
	slices.SortFunc(pg.Machines, func(a, b *Machine) int { return strings.Compare(a.Name, b.Name) })
	return pg
}

func (m *Machine) Lay(p, owner, group string, mode fs.FileMode, text string) {
	if m.Files[path.Dir(p)] == nil {
		m.Mkdir(path.Dir(p), "root", "root", 0o755)
	}
	m.Files[p] = &Node{Content: []byte(text), Owner: owner, Group: group, Mode: mode}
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
  data_dir: /pg/data
`, scope, name, address, strings.Join(hosts, ","), address)
}

func VIPText(scope, name, vip string, urls []string) string {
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

// WithPostgres returns an inventory with the first n hosts as etcd hosts, plus the given infra
// hosts and PostgreSQL clusters.
func WithPostgres(n int, infra []string, clusters map[string][]string) string {
	var b strings.Builder
	b.WriteString(InventoryText(n, "", ""))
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

// Infra writes the files of an infra host for this cluster to a host.
func (g *Rig) Infra(name string) {
	g.T.Helper()
	c := g.Etcd()
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	m := g.World.Machine(name)
	m.Users["victoria"] = true
	var bare, urls []string
	for _, e := range c.Members {
		urls, bare = append(urls, e.ClientURL), append(bare, strings.TrimPrefix(e.ClientURL, "https://"))
		text := fmt.Sprintf("# %s @ %s\n- labels: { ip: %s , ins: %s , cls: etcd }\n  targets: [ %s:2379 ]\n", e.Name, view.HostOfURL(e.PeerURL), view.HostOfURL(e.PeerURL), e.Name, view.HostOfURL(e.PeerURL))
		m.Lay("/infra/targets/etcd/"+e.Name+".yml", "victoria", "infra", 0o640, text)
	}
	slices.Sort(urls)
	slices.Sort(bare)
	env := config.ClientEnv{Endpoints: urls, CAFile: config.InfraCAPath, CertFile: config.InfraCertPath, KeyFile: config.InfraKeyPath}
	m.Lay(config.EnvPath, "root", "root", 0o644, string(env.Render()))
	m.Lay(config.PatronictlInfraPath, "root", "admin", 0o640, strings.ReplaceAll(patroniText("", "", name, bare), "/pg/cert/server", "/etc/pki/infra"))
	m.Replace(config.PatronictlInfraPath, "  password: 'hush'", "  username: root\n  password: "+Secret)
}

// Client changes the state of a PostgreSQL host as the directive specifies.
func (g *Rig) Client(d *datadriven.TestData) string {
	g.T.Helper()
	var name string
	d.ScanArgs(g.T.(*testing.T), "host", &name)
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	m := g.World.Machines[name]
	edit := func(p string, edit func([]byte, []string) ([]byte, error), list []string) {
		after, err := edit(m.Files[p].Content, list)
		require.NoError(g.T, err)
		n := *m.Files[p]
		n.Content = after
		m.Files[p] = &n
	}
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "patroni":
			edit(config.PatroniPath, config.EditPatroni, a.Vals)
		case "vip":
			edit(config.VIPManagerPath, config.EditVIPManager, a.Vals)
		case "runs":
			m.VIP.List = a.Vals
		case "version":
			m.Programs[config.VIPManagerBin] = a.Vals[0]
		case "off":
			m.VIP.On, m.VIP.Pid = false, 0
		case "leads":
			m.Patroni.Pg.Leader = name
		case "scope":
			n := *m.Files[config.PatroniPath]
			n.Content = []byte(strings.Replace(string(n.Content), "scope: pg-test", "scope: "+a.Vals[0], 1))
			m.Files[config.PatroniPath] = &n
		}
	}
	return ""
}
