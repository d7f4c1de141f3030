package fake

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These are the parts of the fake Patroni that a recovery uses: its data directory, and its pause.

const (
	pgDataDir = "/pg/data"
	systemID  = 7000000000000000001
	walEnd    = 5000 // every timeline forks there
)

// runLoop is one iteration of a Patroni that reaches a cluster.
func (m *Machine) runLoop(c *Cluster) {
	p := m.Patroni
	var config struct{ Pause json.RawMessage }
	if kv := c.Keys[p.Pg.key("config")]; kv != nil {
		p.Config = string(kv.Value)
		_ = json.Unmarshal(kv.Value, &config)
	}
	if p.Paused = config.Pause != nil; p.Paused {
		m.runPausedLoop(c)
		return
	}
	staysDown := (p.Broken && p.Pg.Races) || p.Processes != ""
	p.Down = p.Down && staysDown
	p.Pg.readLeaderKey(c)
	if !p.Pg.Races || len(c.Alarms) > 0 {
		return
	}
	switch holder := string(c.Keys[p.Pg.key("leader")].GetValue()); {
	case p.Down && holder == p.name:
		delete(c.Keys, p.Pg.key("leader"))
	case p.Down:
	case holder == p.name:
		m.Lead(c)
	case holder == "" && !p.HasNoFailover():
		m.race(c)
	}
	if status := p.Pg.key("status"); p.Pg.Leader == m.Name {
		c.Keys[status] = &mvccpb.KeyValue{Key: []byte(status), Value: fmt.Appendf(nil, `{"optime":%d}`, walEnd)}
	}
}

// HasNoFailover reports whether Patroni has loaded that tag.
func (p *patroniProcess) HasNoFailover() bool {
	var loaded struct{ Tags struct{ NoFailover bool } }
	_ = yaml.Unmarshal([]byte(p.Read), &loaded) // an invalid file has no tag
	return loaded.Tags.NoFailover
}

// Lead makes the instance the primary, and attaches the leader key to a lease of its Patroni.
func (m *Machine) Lead(c *Cluster) {
	p, key := m.Patroni, m.Patroni.Pg.key("leader")
	p.Pg.Leader = m.Name
	if m.holdsLeaderKey(c) {
		return
	}
	id := leaseIDs.Add(1)
	c.Leases[id] = &lease{ttl: int64(leaderTTL / time.Second), patroni: m.Name, restarts: p.Restarts}
	c.Leases[id].renew(time.Now())
	c.Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(p.name), Lease: id}
}

func (m *Machine) holdsLeaderKey(c *Cluster) bool {
	key := c.Keys[m.Patroni.Pg.key("leader")]
	l := c.Leases[key.GetLease()]
	return l != nil && l.patroni == m.Name && c.isRenewedByPatroni(l)
}

func (c *Cluster) isRenewedByPatroni(l *lease) bool {
	m := c.w.Machines[l.patroni]
	if m == nil || !m.On || len(c.Alarms) > 0 {
		return false
	}
	p := m.Patroni
	return p.On && !p.starting && p.Restarts == l.restarts && p.reachesEtcd(c.w)
}

// race promotes an instance unless another Patroni reports a primary, or more WAL.
func (m *Machine) race(c *Cluster) {
	p, pg := m.Patroni, m.Patroni.Pg
	for _, other := range pg.Machines {
		if other == m || !other.offersPatroni() {
			continue
		}
		rival := other.Patroni
		reports := rival.Pg == pg && !rival.Down && !rival.Silent && !rival.starting && !rival.HasNoFailover()
		if reports && (pg.Leader == other.Name || rival.Lacks < p.Lacks) {
			return
		}
	}
	m.Lead(c)
}

func (m *Machine) offersPatroni() bool {
	return m != nil && m.On && m.Patroni != nil && m.Patroni.On
}

func (p *patroniProcess) logsInTo(c *Cluster) bool {
	loaded, _ := config.ParsePatroni([]byte(p.Read)) // an invalid file has no login
	user := c.Users[loaded.User]
	return !c.Auth || user.Accepts(cmp.Or(p.HiddenPassword, loaded.Password))
}

// StopPatroni also stops PostgreSQL, unless Patroni is paused or has not reached etcd since its start.
func (m *Machine) StopPatroni() {
	p := m.Patroni
	p.On = false
	p.RestartAt = ""
	sparesPostgres := (p.Paused || p.starting) && p.KillMode == "process"
	if sparesPostgres || p.Down {
		return
	}
	p.Down = true
	p.wasPrimary = p.Pg.Leader == m.Name
	if p.wasPrimary {
		p.Pg.Leader = ""
	}
}

// StartPatroni starts a Patroni that is stopped. It reads its file, and waits for etcd.
func (m *Machine) StartPatroni() {
	p := m.Patroni
	isBlocked := p.hasStartBlock && m.Files[view.StartBlockPath(config.PatroniUnit)] != nil
	if p.On || isBlocked {
		return
	}
	p.On = true
	p.starting = true
	p.Restarts++
	p.Since = time.Now()
	p.Phase = p.Since
	p.Read = m.Text(config.PatroniPath)
	listed, _ := config.PatroniEndpoints([]byte(p.Read)) // an invalid file lists nothing
	p.ForgetMembers()
	for _, endpoint := range listed {
		p.Knows = append(p.Knows, "https://"+view.WithoutScheme(endpoint))
	}
}

// ForgetMembers leaves a Patroni without etcd until it is restarted.
func (p *patroniProcess) ForgetMembers() {
	p.at = ""
	p.Knows = nil
}

func (pg *Postgres) key(name string) string { return "/pg/" + pg.Name + "/" + name }

// runPausedLoop starts nothing, and promotes only the instance that the key "failover" names.
func (m *Machine) runPausedLoop(c *Cluster) {
	p, pg := m.Patroni, m.Patroni.Pg
	leader := string(c.Keys[pg.key("leader")].GetValue())
	var failover struct{ Member string }
	_ = json.Unmarshal(c.Keys[pg.key("failover")].GetValue(), &failover)
	if failover.Member == p.name && leader == "" && !p.Down && !pg.Stuck && !p.HasNoFailover() {
		pg.Leader = m.Name
		delete(c.Keys, pg.key("failover"))
	}
	switch isPrimary := pg.Leader == m.Name; {
	case isPrimary && leader == "":
		c.Keys[pg.key("leader")] = &mvccpb.KeyValue{Key: []byte(pg.key("leader")), Value: []byte(p.name)}
	case !isPrimary && leader == p.name:
		delete(c.Keys, pg.key("leader"))
	}
}

// CutPower stops PostgreSQL on every host of a cluster. The Patronis start again, and wait for etcd.
func (g *Rig) CutPower(pg *Postgres) {
	for _, m := range pg.Machines {
		if p := m.Patroni; p != nil && p.Pg == pg {
			p.Down, p.wasPrimary, p.starting = true, pg.Leader == m.Name, true
		}
	}
	pg.Leader = ""
}

// Post implements probe.Poster for Patroni's /restart and /switchover.
func (h *Host) Post(ctx context.Context, url, body string, c host.HTTPCredentials) (host.Reply, error) {
	if err := h.enter(ctx); err != nil {
		return host.Reply{}, err
	}
	defer h.m.W.Mu.Unlock()
	p := h.m.Patroni
	switch {
	case p == nil || !p.On || p.starting:
		return host.Reply{Problem: "connection refused"}, nil
	case p.rejection(url, c) != "":
		return host.Reply{Problem: p.rejection(url, c)}, nil
	case p.Allowlist:
		return host.Reply{Status: 403, Body: []byte("Access is denied")}, nil
	case c.Password != "Patroni.API":
		return host.Reply{Status: 401}, nil
	case path.Base(url) == "switchover":
		return h.m.switchOver(body), nil
	case path.Base(url) != "restart":
		return host.Reply{Status: 404}, nil
	case !p.Down:
		return host.Reply{}, errors.New("the fake's own rule: a running PostgreSQL was restarted")
	case p.Broken:
		return host.Reply{Status: 503, Body: []byte("restart failed")}, nil
	}
	h.m.startPostgres()
	return host.Reply{Status: 200}, nil
}

// rejection says why the REST API accepts no connection of a client, in the words of a host, or returns "".
func (p *patroniProcess) rejection(url string, c host.HTTPCredentials) string {
	switch usesTLS := strings.HasPrefix(url, "https://"); {
	case p.ClientCert.Cert == "" && !usesTLS:
		return ""
	case p.ClientCert.Cert == "":
		return "curl: (35) error:0A00010B:SSL routines::wrong version number"
	case !usesTLS:
		return "curl: (56) Recv failure: Connection reset by peer"
	case c.Cert != p.ClientCert.Cert:
		return "curl: (56) OpenSSL SSL_read: tlsv1 alert unknown ca"
	case c.Key != p.ClientCert.Key || c.KeyPassword != p.ClientCert.KeyPassword:
		return "cannot load the client certificate: " + c.Key + " has another password"
	}
	return ""
}

func (m *Machine) startPostgres() {
	p := m.Patroni
	p.Down = false
	if p.wasPrimary {
		p.Pg.Leader = m.Name
	}
}

// lookAtPostgresData answers the questions about the data directory.
func (m *Machine) lookAtPostgresData(q host.Question, f *host.Facts) {
	p := m.Patroni
	isInDataDir := func(file string) bool { return strings.HasPrefix(file, pgDataDir+"/") }
	isAsked := slices.ContainsFunc(q.Files, isInDataDir) || slices.ContainsFunc(q.Globs, isInDataDir)
	if p == nil || (p.IsEmpty && !p.On) || !isAsked {
		return
	}
	isPrimary := p.Pg.Leader == m.Name || p.Down && p.wasPrimary
	files := map[string][]byte{
		pgdata.ControlFile: controlFile(p.Pg.systemID, isPrimary, p.Pg.Timeline-p.Behind),
		pgdata.ConfigFile:  []byte(p.Config),
	}
	if !isPrimary {
		files["standby.signal"] = nil
	}
	if !isPrimary && p.Upstream != "" {
		files["postgresql.conf"] = []byte("primary_conninfo = 'host=" + p.Upstream + "'\n")
	}
	history := ""
	for timeline := 2; timeline <= p.Pg.Timeline-p.Behind; timeline++ {
		history += fmt.Sprintf("%d\t0/%X\tno recovery target specified\n", timeline-1, walEnd-p.ForkedEarly)
		name := fmt.Sprintf("pg_wal/%08X.history", timeline)
		files[name] = []byte(history)
		if pattern := path.Join(pgDataDir, "pg_wal/*.history"); slices.Contains(q.Globs, pattern) {
			f.Globs = view.MergeFacts(f.Globs, map[string][]string{pattern: {path.Join(pgDataDir, name)}})
		}
	}
	if pattern := path.Join(pgDataDir, "pg_replslot/*"); slices.Contains(q.Globs, pattern) {
		f.Globs = view.MergeFacts(f.Globs, map[string][]string{pattern: p.Slots})
	}
	isWhole := slices.Contains(q.Files, path.Join(pgDataDir, pgdata.ControlFile))
	for name, content := range files {
		if !isWhole && !slices.Contains(q.Files, path.Join(pgDataDir, name)) {
			continue
		}
		f.Files[path.Join(pgDataDir, name)] = host.File{Exists: true, Content: content, Owner: "postgres", Changed: p.ConfigSaved}
	}
}

// inspectPostgres answers pgdata.InspectionTrial and pgdata.ChecksumTrial.
func (m *Machine) inspectPostgres(t host.Trial) host.Tried {
	const length = 24
	p := m.Patroni
	if positions := t.Args[len(pgdata.InspectionTrial(pgdata.Location{}, pgdata.Dir{}).Args):]; len(positions) > 0 {
		return p.checksums(positions)
	}
	record := fmt.Sprintf("rmgr: XLOG len (rec/tot): %[1]d/ %[1]d, tx: 0, lsn: 0/%[2]X, prev 0/0, desc: NOOP",
		length, walEnd-p.Lacks-length)
	return host.Tried{Said: fmt.Sprintf("wal %d 0 16777216 8192 |%s\n", p.Pg.Timeline-p.Behind, record)}
}

// checksums are the same on all instances up to the end of their WAL, except for OtherRecords.
func (p *patroniProcess) checksums(positions []string) host.Tried {
	said := "oldest 0 16777216 later\n"
	for _, position := range positions {
		at, _ := strconv.Atoi(position)
		sum := min(at, walEnd-p.Lacks)
		if p.OtherRecords {
			sum += walEnd
		}
		said += fmt.Sprintf("sum %d %d %d %d\n", p.Pg.Timeline-p.Behind, at, sum, at)
	}
	return host.Tried{Said: said}
}

func controlFile(systemID uint64, isPrimary bool, timeline int) []byte {
	const inArchiveRecovery, inProduction, end = 5, 6, 288
	file := make([]byte, end)
	binary.LittleEndian.PutUint64(file, systemID)
	binary.LittleEndian.PutUint32(file[8:], 1700)
	if file[16] = inArchiveRecovery; isPrimary {
		file[16] = inProduction
	}
	binary.LittleEndian.PutUint64(file[32:], 1000)
	binary.LittleEndian.PutUint32(file[48:], uint32(timeline))
	return binary.LittleEndian.AppendUint32(file, crc32.Checksum(file, crc32.MakeTable(crc32.Castagnoli)))
}

// patroniKeysIn returns the keys of Patroni and of a recovery that a snapshot has.
func patroniKeysIn(snapshot string) (map[string]string, error) {
	db, err := bbolt.Open(snapshot, 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return nil, err
	}
	defer db.Close()
	keys := map[string]string{}
	return keys, db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("key")).ForEach(func(revision, value []byte) error {
			var kv mvccpb.KeyValue
			_ = proto.Unmarshal(value, &kv) // a record without a key is left out
			key := string(kv.Key)
			if strings.HasSuffix(string(revision), "t") && len(revision) > 17 {
				delete(keys, key)
			} else if strings.HasPrefix(key, "/pg/") || strings.HasPrefix(key, view.PauseKeys) {
				keys[key] = string(kv.Value)
			}
			return nil
		})
	})
}
