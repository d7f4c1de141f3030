package life_test

import (
	"os"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

// happen applies one event. The clients write after it. A suspended run sleeps through one command of the others.
func (s *life) happen(e incident.Event) {
	wasSuspended := s.suspended != nil
	switch {
	case e.Kind.IsProcedure():
		s.procedure(e)
	case e.Kind == incident.Status:
		s.follow()
	case e.Kind == incident.Again && s.last != nil:
		time.Sleep(time.Minute) // for the lock
		s.lastError = s.runAs(request{s.last.Command, incident.Way{InRunbook: s.last.InRunbook, FromSecondHost: e.FromSecondHost}})
	case e.Kind == incident.Again:
	case e.Kind == incident.Set, e.Kind == incident.List, e.Kind == incident.Revert:
		s.logf("%s", e)
		s.editInventory(e)
	default:
		s.damage(e)
	}
	s.clientsWrite()
	if wasSuspended && (e.Kind.IsProcedure() || e.Kind == incident.Status || e.Kind == incident.Again) {
		s.wake()
	}
}

// foundingDamage can make members begin a new cluster by themselves.
var foundingDamage = []incident.Kind{incident.Reinstall, incident.Unlink, incident.ForceNew}

const anyHost = incident.AnyHost

// dataDirs returns all places where a member may have its data.
func (s *life) dataDirs() []string {
	return []string{s.dataDir, config.DefaultDataDir, incident.OtherDataDir}
}

func (s *life) dataDirOn(m *fake.Machine) string {
	if conf, err := m.Configured(); err == nil && conf.DataDir == incident.OtherDataDir {
		return conf.DataDir
	}
	return s.dataDir
}

// settle lets time pass, in steps in which the members act.
func (s *life) settle() {
	for range 25 {
		time.Sleep(330 * time.Millisecond)
		s.World.Mu.Lock()
		s.World.Tick()
		s.World.Mu.Unlock()
	}
	for _, m := range s.World.Machines { // the package has both programs
		m.Programs[fake.UtilityPath] = m.Version
	}
}

// clientsWrite writes a new key to each cluster that serves.
func (s *life) clientsWrite() {
	s.settle()
	for _, c := range s.serving() {
		if s.written == mostWrites || len(c.Alarms) > 0 {
			continue
		}
		c.Head++
		c.Revision++
		c.Writes = append(c.Writes, fake.ClientWrite{Key: s.written, Revision: c.Revision, Index: c.Head})
		s.written++
	}
	s.World.Tick()
}

func (s *life) systemctl(verb host.Verb, on ...*fake.Machine) {
	for _, m := range on {
		_ = m.Systemctl(host.Systemctl{Verb: verb, Unit: config.UnitName}) // the unit may be gone by now
	}
	time.Sleep(fake.StopTime)
	s.World.Tick()
}

// damage applies an event that is no procedure.
func (s *life) damage(e incident.Event) {
	s.logf("%s", e)
	s.isClean = s.isClean && e.Kind == incident.Days
	var on []*fake.Machine
	for _, h := range e.Hosts {
		if m := s.World.Machines[fake.Hosts[h]]; m.On {
			on = append(on, m)
		}
	}
	switch e.Kind {
	case incident.Days:
		s.LetPatroniLoop(time.Minute)
		time.Sleep(48 * time.Hour)
		s.LetPatroniLoop(time.Minute)
	case incident.PowerCut:
		s.cutPower()
	case incident.FillUp:
		for _, c := range s.serving() {
			c.Alarms[c.Leader] = "NOSPACE"
			for id := range c.Members {
				c.Unused[id] = 500 << 20
			}
		}
	case incident.DamageBackup:
		if files := s.backupFiles(); len(files) > 0 {
			require.NoError(s.T, os.Truncate(files[len(files)-1], 4096))
		}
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

// cutPower stops etcd and PostgreSQL everywhere. The replicas lack the last rows, and only Patroni comes back.
func (s *life) cutPower() {
	for _, p := range s.running() {
		s.systemctl(host.Stop, p.M)
	}
	for _, pg := range s.databases {
		for _, m := range pg.Machines {
			if pg.Leader != "" && m.Name != pg.Leader {
				m.Patroni.Lacks = 100
			}
		}
		if pg.Leader != "" {
			s.CutPower(pg)
		}
	}
	s.LetPatroniLoop(time.Minute)
}

func (s *life) walOn(m *fake.Machine) *fake.Node {
	return m.Files[strings.Replace(fake.WALPath, config.DefaultDataDir, s.dataDirOn(m), 1)]
}

func (s *life) damageHost(kind incident.Kind, m *fake.Machine) {
	db, log := m.Files[view.BackendPath(s.dataDirOn(m))], s.walOn(m)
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
		require.NoError(s.T, m.Do(host.Delete{Path: s.dataDirOn(m) + "/member"}))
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
			delete(s.access, location{m.Name, s.World.ConfPath}) // nothing shows whose it was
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
		s.unlist(m.Name)
		s.hasEdits = true
	}
}
