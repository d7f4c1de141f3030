package simulation_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

// build creates the incident's cluster.
func (s *simulation) build() {
	s.World.TracksData, s.dataDir = true, config.DefaultDataDir
	members := fake.Hosts[:s.Members]
	if s.Layout == incident.Pigsty {
		s.UpWith()
	} else {
		s.Write("all:\n  children:\n    etcd:\n      hosts:\n        " + strings.Join(members, ":\n        ") + ":\n")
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
		m := s.World.Machines[name]
		m.Files[s.World.ConfPath].Content = []byte(state.Replace(m.Text(s.World.ConfPath)))
		m.Reload()
	}
	site := s.Operator().Site
	require.NoError(s.T, os.RemoveAll(site.State))
	if s.Records {
		require.NoError(s.T, site.StateDir().RecordProgress(s.Examine()))
		require.NoError(s.T, os.WriteFile(filepath.Join(site.State, "cluster-id.etcd"), []byte(view.ID(s.Etcd().ID)+"\n"), 0o600))
	}
}

// installByHand starts a member with paths and names that the inventory does not mention.
func (s *simulation) installByHand(i int) {
	var peers []string
	for j, name := range fake.Hosts[:s.Members] {
		peers = append(peers, fmt.Sprintf("node%d=http://%s:2380", j+1, name))
	}
	m, url := s.World.Machines[fake.Hosts[i]], "http://"+fake.Hosts[i]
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
	switch s.World.ConfPath = config.UnitPath; s.Layout {
	case incident.YAML:
		s.World.ConfPath, start = "/opt/etcd/etcd.yaml", " --config-file /opt/etcd/etcd.yaml"
		m.Lay(s.World.ConfPath, "root", "root", 0o644, yaml)
	case incident.Env:
		s.World.ConfPath, start = "/etc/default/etcd", "\nEnvironmentFile=/etc/default/etcd"
		m.Lay(s.World.ConfPath, "root", "root", 0o644, env)
	}
	m.Mkdir(s.dataDir, "etcd", "etcd", 0o700)
	m.Lay(config.UnitPath, "root", "root", 0o644, "[Service]\nType=notify\nUser=etcd\nExecStart=/usr/bin/etcd"+start+"\nRestart=on-failure\n\n[Install]\nWantedBy=multi-user.target\n")
	s.systemctl(host.Enable, m)
	s.systemctl(host.Start, m)
}

// settle lets time pass, in steps in which the members act.
func (s *simulation) settle() {
	for range 25 {
		time.Sleep(330 * time.Millisecond)
		s.World.Mu.Lock()
		s.World.Tick()
		s.World.Mu.Unlock()
	}
}

// clientsWrite writes a new key to each cluster that serves.
func (s *simulation) clientsWrite() {
	s.settle()
	for _, c := range s.serving() {
		c.Head++
		c.Revision++
		c.Writes = append(c.Writes, fake.ClientWrite{Key: s.written, Revision: c.Revision, Index: c.Head})
		s.written++
	}
	s.World.Tick()
}

func (s *simulation) systemctl(verb host.Verb, on ...*fake.Machine) {
	for _, m := range on {
		_ = m.Systemctl(host.Systemctl{Verb: verb, Unit: config.UnitName}) // the unit may be gone by now
	}
	time.Sleep(fake.StopTime)
	s.World.Tick()
}

// procedure runs an event that is a procedure.
func (s *simulation) procedure(e incident.Event) {
	var names []string
	for _, h := range e.Hosts {
		names = append(names, fake.Hosts[h])
	}
	list, spare := strings.Join(names, ","), fake.Hosts[s.Members]
	args := []string{string(e.Kind), list}
	switch e.Kind {
	case incident.AddMember:
		args[1] = spare
	case incident.ReplaceMember:
		args = append(args, spare)
		defer func(c *fake.Cluster, before int) {
			if len(c.Removed) > before {
				s.replaced = list
			}
		}(s.Etcd(), len(s.Etcd().Removed))
	case incident.MoveLeader:
		args[1] = "-to=" + list
	case incident.Snapshot:
		args[1] = filepath.Join(s.Dir, fake.StampNow()+".db")
	}
	switch err := s.run(advice.ParseStored(strings.Join(args, " ")), e.Kill); {
	case err != nil:
	case e.Kind == incident.Snapshot:
		s.backup = args[1]
	case e.Kind == incident.ForgetHost && s.backup != "":
		_ = s.run(advice.Run("restore", s.backup).WithWaivers("runbook", advice.WaiversPerHost("unfenced", names)...), 0) // it may refuse
	}
}

// damage applies an event that is no procedure.
func (s *simulation) damage(e incident.Event) {
	s.logf("%s", e)
	var on []*fake.Machine
	for _, h := range e.Hosts {
		if m := s.World.Machines[fake.Hosts[h]]; m.On {
			on = append(on, m)
		}
	}
	switch e.Kind {
	case incident.SameIDs:
		s.installAgain(func(m *fake.Machine) { m.StartsWithDefaults = true })
	case incident.NeverStart:
		s.installAgain(s.giveSharedName)
	case incident.AddByHand:
		for _, c := range s.serving() {
			url := strings.Replace(c.Members[c.Leader].PeerURL, c.Procs[c.Leader].M.Name, fake.Hosts[s.Members], 1)
			if added, err := c.AddLearner(c.Leader, url, time.Now()); err == nil {
				added.Learner = false
				for id, p := range c.Procs { // they apply it before the leader steps down
					if !p.M.Partitioned || id == c.Leader {
						p.Replicate()
						p.Enter(c)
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
				m.ForceNew = false
			}
		}()
	}
	for _, m := range on {
		s.damageHost(e.Kind, m)
	}
}

func (s *simulation) walOn(m *fake.Machine) *fake.Node {
	return m.Files[strings.Replace(fake.WALPath, config.DefaultDataDir, s.dataDir, 1)]
}

func (s *simulation) damageHost(kind incident.Kind, m *fake.Machine) {
	db, log := m.Files[view.BackendPath(s.dataDir)], s.walOn(m)
	switch kind {
	case incident.Reboot:
		m.PowerOff()
		m.PowerOn()
	case incident.LoseHost:
		m.PowerOff()
	case incident.Readdress:
		s.moveToSpare(m)
	case incident.Hide:
		m.Hidden, m.Reach = true, false
	case incident.Partition:
		m.Partitioned = true
	case incident.Wipe, incident.Reinstall, incident.Unlink:
		require.NoError(s.T, m.Do(host.Delete{Path: s.dataDir + "/member"}))
	case incident.DamageWAL, incident.RotWAL:
		if log != nil {
			log.Damaged = true
		}
	case incident.DamageDB:
		if db != nil {
			db.Damaged = true
		}
	case incident.LoseWrites:
		if db != nil && len(db.Data.Writes) > 0 {
			d := db.Data
			left := d.Writes[len(d.Writes)-1].Revision - 1
			d.Writes, d.Deficit, d.Revision = d.UpTo(left), d.Deficit+d.Revision-left, left
		}
	case incident.ForceNew:
		m.ForceNew = true
	case incident.DeleteConfig:
		if conf := m.Files[s.World.ConfPath]; s.Layout != incident.Flags && conf != nil {
			s.deleted[m.Name] = conf
			delete(m.Files, s.World.ConfPath)
		}
	case incident.RemoveByHand:
		for _, c := range s.serving() {
			for id, e := range c.Members {
				if view.HostOfURL(e.PeerURL) == m.Name {
					_ = c.Remove(c.Leader, id, time.Now()) // etcd may refuse
				}
			}
		}
	case incident.Unlist:
		if len(s.listed()) > 1 {
			s.Write(strings.Join(slices.DeleteFunc(strings.SplitAfter(s.Read(), "\n"), func(line string) bool { return strings.Contains(line, m.Name) }), ""))
		}
	}
}
