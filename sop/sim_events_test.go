package sop

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// build creates the incident's cluster.
func (s *simulation) build() {
	s.w.tracksData, s.dataDir = true, config.DefaultDataDir
	members := hosts[:s.Members]
	if s.Layout == incident.Pigsty {
		s.up()
	} else {
		s.write("all:\n  children:\n    etcd:\n      hosts:\n        " + strings.Join(members, ":\n        ") + ":\n")
		for i := range members {
			s.installByHand(i)
		}
	}
	s.clientsWrite()
	for _, name := range members {
		state := strings.NewReplacer("state: new", "state: existing", "=new", "=existing")
		if s.New {
			state = strings.NewReplacer(`"existing"`, `"new"`)
		}
		m := s.w.machines[name]
		m.files[s.w.confPath].content = []byte(state.Replace(m.text(s.w.confPath)))
		m.reload()
	}
	site := s.operator().Site
	require.NoError(s.t, os.RemoveAll(site.State))
	if s.Records {
		require.NoError(s.t, site.recordSeen(s.examine()))
		require.NoError(s.t, os.WriteFile(filepath.Join(site.State, "cluster-id.etcd"), []byte(ID(s.etcd().id)+"\n"), 0o600))
	}
}

// installByHand starts a member with paths and names that the inventory does not mention.
func (s *simulation) installByHand(i int) {
	var peers []string
	for j, name := range hosts[:s.Members] {
		peers = append(peers, fmt.Sprintf("node%d=http://%s:2380", j+1, name))
	}
	m, url := s.w.machines[hosts[i]], "http://"+hosts[i]
	s.dataDir = "/var/lib/etcd/main"
	var yaml, env, start string
	for _, kv := range [][2]string{
		{"name", fmt.Sprint("node", i+1)}, {"data-dir", s.dataDir},
		{"listen-client-urls", url + ":2379"}, {"advertise-client-urls", url + ":2379"},
		{"listen-peer-urls", url + ":2380"}, {"initial-advertise-peer-urls", url + ":2380"},
		{"initial-cluster", strings.Join(peers, ",")}, {"initial-cluster-state", "new"}, {"initial-cluster-token", "by-hand"},
	} {
		yaml += kv[0] + ": " + kv[1] + "\n"
		env += "ETCD_" + strings.ToUpper(strings.ReplaceAll(kv[0], "-", "_")) + "=" + kv[1] + "\n"
		start += " \\\n  --" + kv[0] + "=" + kv[1]
	}
	switch s.w.confPath = config.UnitPath; s.Layout {
	case incident.YAML:
		s.w.confPath, start = "/opt/etcd/etcd.yaml", " --config-file /opt/etcd/etcd.yaml"
		m.lay(s.w.confPath, "root", "root", 0o644, yaml)
	case incident.Env:
		s.w.confPath, start = "/etc/default/etcd", "\nEnvironmentFile=/etc/default/etcd"
		m.lay(s.w.confPath, "root", "root", 0o644, env)
	}
	m.mkdir(s.dataDir, "etcd", "etcd", 0o700)
	m.lay(config.UnitPath, "root", "root", 0o644, "[Service]\nType=notify\nUser=etcd\nExecStart=/usr/bin/etcd"+start+"\nRestart=on-failure\n\n[Install]\nWantedBy=multi-user.target\n")
	s.systemctl(host.Enable, m)
	s.systemctl(host.Start, m)
}

// settle lets time pass, in steps in which the members act.
func (s *simulation) settle() {
	for range 25 {
		time.Sleep(330 * time.Millisecond)
		s.w.mu.Lock()
		s.w.tick()
		s.w.mu.Unlock()
	}
}

// clientsWrite writes a new key to each cluster that serves.
func (s *simulation) clientsWrite() {
	s.settle()
	for _, c := range s.serving() {
		c.head++
		c.revision++
		c.writes = append(c.writes, clientWrite{s.written, c.revision, c.head})
		s.written++
	}
	s.w.tick()
}

func (s *simulation) systemctl(verb host.Verb, on ...*machine) {
	for _, m := range on {
		_ = m.systemctl(host.Systemctl{Verb: verb, Unit: config.UnitName}) // the unit may be gone by now
	}
	time.Sleep(stopTime)
	s.w.tick()
}

// procedure runs an event that is a procedure.
func (s *simulation) procedure(e incident.Event) {
	var names []string
	for _, h := range e.Hosts {
		names = append(names, hosts[h])
	}
	list, spare := strings.Join(names, ","), hosts[s.Members]
	args := []string{string(e.Kind), list}
	switch e.Kind {
	case incident.AddMember:
		args[1] = spare
	case incident.ReplaceMember:
		args = append(args, spare)
		defer func(c *cluster, before int) {
			if len(c.removed) > before {
				s.replaced = list
			}
		}(s.etcd(), len(s.etcd().removed))
	case incident.MoveLeader:
		args[1] = "-to=" + list
	case incident.Snapshot:
		args[1] = filepath.Join(s.dir, stampNow()+".db")
	}
	switch err := s.run(parseCall(args), e.Kill, false); {
	case err != nil:
	case e.Kind == incident.Snapshot:
		s.backup = args[1]
	case e.Kind == incident.ForgetHost && s.backup != "":
		_ = s.run(runTarget("restore", s.backup).waiving("runbook", perHost("unfenced", names)...), 0, false) // it may refuse
	}
}

// damage applies an event that is no procedure.
func (s *simulation) damage(e incident.Event) {
	s.logf("%s", e)
	var on []*machine
	for _, h := range e.Hosts {
		if m := s.w.machines[hosts[h]]; m.on {
			on = append(on, m)
		}
	}
	switch e.Kind {
	case incident.AddByHand:
		for _, c := range s.serving() {
			url := strings.Replace(c.members[c.leader].peerURL, c.procs[c.leader].m.name, hosts[s.Members], 1)
			if added, err := c.addLearner(c.leader, url, time.Now()); err == nil {
				added.learner = false
				for id, p := range c.procs { // they apply it before the leader steps down
					if !p.m.apart || id == c.leader {
						p.replicate()
						p.enter(c)
					}
				}
			}
		}
	case incident.Stop, incident.Wipe, incident.DeleteConfig:
		s.systemctl(host.Stop, on...)
	case incident.Reinstall, incident.DamageWAL, incident.DamageDB, incident.LoseWrites, incident.ForceNew:
		s.systemctl(host.Stop, on...)
		defer func() {
			s.systemctl(host.Start, on...)
			s.settle()
			for _, m := range on {
				m.forceNew = false
			}
		}()
	}
	for _, m := range on {
		s.damageHost(e.Kind, m)
	}
}

func (s *simulation) walOn(m *machine) *node {
	return m.files[strings.Replace(walPath, config.DefaultDataDir, s.dataDir, 1)]
}

func (s *simulation) damageHost(kind incident.Kind, m *machine) {
	db, log := m.files[databaseIn(s.dataDir)], s.walOn(m)
	switch kind {
	case incident.Reboot:
		m.powerOff()
		m.powerOn()
	case incident.LoseHost:
		m.powerOff()
	case incident.Hide:
		m.hidden, m.reach = true, false
	case incident.Partition:
		m.apart = true
	case incident.Wipe, incident.Reinstall, incident.Unlink:
		require.NoError(s.t, m.do(host.Delete{Path: s.dataDir + "/member"}))
	case incident.DamageWAL, incident.RotWAL:
		if log != nil {
			log.damaged = true
		}
	case incident.DamageDB:
		if db != nil {
			db.damaged = true
		}
	case incident.LoseWrites:
		if db != nil && len(db.data.writes) > 0 {
			d := db.data
			left := d.writes[len(d.writes)-1].revision - 1
			d.writes, d.deficit, d.revision = d.upTo(left), d.deficit+d.revision-left, left
		}
	case incident.ForceNew:
		m.forceNew = true
	case incident.DeleteConfig:
		if conf := m.files[s.w.confPath]; s.Layout != incident.Flags && conf != nil {
			s.deleted[m.name] = conf
			delete(m.files, s.w.confPath)
		}
	case incident.RemoveByHand:
		for _, c := range s.serving() {
			for id, e := range c.members {
				if hostPart(e.peerURL) == m.name {
					_ = c.remove(c.leader, id, time.Now()) // etcd may refuse
				}
			}
		}
	case incident.Unlist:
		if len(s.listed()) > 1 {
			s.write(strings.Join(slices.DeleteFunc(strings.SplitAfter(s.read(), "\n"), func(line string) bool { return strings.Contains(line, m.name) }), ""))
		}
	}
}
