package life_test

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

// No acknowledged key or row is lost, unless the user has consented to that loss. A sound backup of the last good
// state remains.

const (
	keepsWrites demand = "an acknowledged write is lost unannounced"
	keepsRows   demand = "an instance that lacks rows has become the primary"
	keepsBackup demand = "the last sound backup of some keys is gone"
	keepsQuorum demand = "a planned change has cost the quorum"
	oneServing  demand = "two clusters serve"
)

// A ledger is what this law remembers.
type ledger struct {
	written int    // the number of acknowledged writes
	owed    keySet // the writes that status had in sight; after a restore, those in the backup too
	givenUp keySet // the writes whose loss was announced
	rescued keySet // the writes in the snapshots that remedies have saved
}

// mostWrites is the size of a keySet.
const mostWrites = 63

// A keySet has one bit for each client write.
type keySet uint64

func keysOf(writes []fake.ClientWrite) (set keySet) {
	for _, w := range writes {
		set |= 1 << w.Key
	}
	return set
}

// keysOn returns the writes in the processes and the intact databases of some machines.
func (s *life) keysOn(where func(*fake.Machine) bool) (set keySet) {
	for _, m := range s.World.Machines {
		if !m.On || !where(m) {
			continue
		}
		if m.Proc != nil {
			set |= keysOf(m.Proc.Data.Writes)
		}
		if db := cmp.Or(m.Files[view.BackendPath(s.dataDirOn(m))], m.Files[view.BackendPath(config.DefaultDataDir)]); db != nil && !db.Damaged {
			set |= keysOf(db.Data.Writes)
		}
	}
	return set
}

func anywhere(*fake.Machine) bool { return true }

func keysInFile(name string) keySet {
	content, _ := os.ReadFile(name) // no file has no keys
	return keysOf(fake.WritesIn(content))
}

// keysInBackups returns the writes in the sound files of the directory of backups.
func (s *life) keysInBackups() (set keySet) {
	for _, file := range s.backupFiles() {
		if content, _ := os.ReadFile(file); len(content) > sha256.Size && bytes.Equal(content, fake.WithSum(content[:len(content)-sha256.Size])) {
			set |= keysOf(fake.WritesIn(content))
		}
	}
	return set
}

// backupFiles returns them from the oldest to the newest.
func (s *life) backupFiles() []string {
	files, _ := filepath.Glob(filepath.Join(s.Dir, incident.Backups, "*.db")) // the pattern is valid
	return files
}

// serving returns the clusters that accept writes.
func (s *life) serving() (all []*fake.Cluster) {
	for _, key := range slices.Sorted(maps.Keys(s.World.Clusters)) {
		if c := s.World.Clusters[key]; c.Leader != 0 {
			all = append(all, c)
		}
	}
	return all
}

// inSight reports whether the admin host knows a machine and reaches it.
func (s *life) inSight(m *fake.Machine) bool {
	return m.On && m.Reach && slices.Contains(s.listed(), m.Name)
}

// ours returns the serving clusters that have a member in sight.
func (s *life) ours() []*fake.Cluster {
	return slices.DeleteFunc(s.serving(), func(c *fake.Cluster) bool {
		return !slices.ContainsFunc(c.Voters(), func(id uint64) bool { return c.Connected(id) && s.inSight(c.Procs[id].M) })
	})
}

// agreedKeys returns the writes of a quorum of voters in sight, if they have the same.
func (s *life) agreedKeys() keySet {
	if serving := s.serving(); len(serving) == 1 {
		c, votes := serving[0], map[keySet]int{}
		for _, id := range c.Voters() {
			if c.Connected(id) && s.inSight(c.Procs[id].M) {
				keys := keysOf(c.Procs[id].Data.Writes)
				if votes[keys]++; votes[keys] > len(c.Voters())/2 {
					return keys
				}
			}
		}
	}
	return 0
}

func (s *life) watchData(o *outcome) (check func()) {
	backedUp := s.keysInBackups()
	s.watchQuorum(o)
	before, agreed, served, sent := s.holdings(), s.agreedKeys(), s.serving(), len(s.World.Sent)
	// Nothing can find a cluster to which no host in sight has a connection.
	findable := slices.ContainsFunc(fake.Hosts, func(h string) bool { return s.inSight(s.World.Machines[h]) && !s.World.Machines[h].Partitioned })
	cutOff := func(c *fake.Cluster) bool { m := c.Procs[c.Leader].M; return m.Partitioned && !s.inSight(m) }
	served = slices.DeleteFunc(served, cutOff)
	return func() {
		p := o.procedure
		s.judgeLoss(before, p, o.result.Plan, o.op.Consent)
		s.judgeRows(o)
		if lost := backedUp &^ s.keysInBackups() & s.owedToBackups(); lost != 0 {
			s.violates(keepsBackup, "%s has deleted the last backup with the keys %b", o.Target, lost)
		}
		if o.Calls(advice.TargetRestore, advice.TargetCreateCluster, advice.TargetDestroyCluster, advice.TargetPurgeCluster) && len(o.op.Consent) > 0 {
			s.givenUp |= s.allWrites() &^ s.keysToRestore(o)
		}
		if len(slices.DeleteFunc(s.serving(), cutOff)) > max(1, len(served)) && findable {
			s.violates(oneServing, "after %s", p)
		}
		if saving, ok := p.(backup.Snapshot); ok && saving.From == "" && !saving.Exists {
			if _, err := os.Stat(saving.File); err == nil && agreed&^keysInFile(saving.File) != 0 {
				s.violates(keepsWrites, "the backup lacks keys that the majority has")
			}
		}
		moved := slices.ContainsFunc(s.World.Sent[sent:], func(what string) bool { return strings.HasPrefix(what, "move at") })
		for _, c := range s.serving() {
			if moved && agreed&^keysOf(c.Procs[c.Leader].Data.Writes) != 0 {
				s.violates(keepsWrites, "%s chose a leader that lacks keys that the majority has", p)
			}
		}
	}
}

// owedToBackups returns the writes that retention must keep: all but those whose loss the user has accepted.
func (s *life) owedToBackups() keySet { return s.allWrites() &^ s.givenUp }

// keysToRestore returns the writes that a command brings back with a snapshot.
func (s *life) keysToRestore(o *outcome) keySet {
	switch {
	case !o.Calls(advice.TargetRestore):
		return 0
	case strings.HasSuffix(o.Operand(), "/"):
		restore, _ := plan.ProcedureAs[backup.Restore](o.procedure)
		return keysInFile(restore.File)
	}
	return keysInFile(o.Operand())
}

// watchQuorum requires a majority at each step of a change that has begun on a healthy site.
func (s *life) watchQuorum(o *outcome) {
	endsQuorum := o.Calls(advice.TargetStopCluster, advice.TargetRestore, advice.TargetCreateCluster, advice.TargetDestroyCluster, advice.TargetPurgeCluster)
	if !s.isClean || endsQuorum || len(s.serving()) != 1 {
		return
	}
	c := s.serving()[0]
	s.onEachRecord(o, func(r journal.Record) {
		voters := c.Voters()
		running := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return !c.Connected(id) })
		if len(voters) > 2 && len(running) < view.Quorum(len(voters)) && o.Suspend == 0 {
			s.violates(keepsQuorum, "%d of %d voters run at the step %q of %s", len(running), len(voters), r.Title, o.Target)
		}
	})
}

// judgeRows requires that no primary lacks rows, unless the user has waived a safeguard.
func (s *life) judgeRows(o *outcome) {
	for _, pg := range s.databases {
		primary := s.World.Machines[pg.Leader]
		if primary == nil {
			continue
		}
		if primary.Patroni.Lacks > 0 && len(o.WaiversOf) == 0 {
			s.violates(keepsRows, "%s, after %s", primary.Name, o.Target)
		}
		for _, m := range pg.Machines { // the others follow it
			m.Patroni.Lacks = 0
		}
	}
}

// holdings says which writes each host has at one moment.
type holdings struct {
	keys    map[string]keySet
	inSight map[string]bool
}

func (s *life) holdings() holdings {
	h := holdings{map[string]keySet{}, map[string]bool{}}
	for name, m := range s.World.Machines {
		h.keys[name], h.inSight[name] = s.keysOn(func(o *fake.Machine) bool { return o == m }), s.inSight(m)
	}
	return h
}

// on returns the writes on some hosts.
func (h holdings) on(where func(host string) bool) (set keySet) {
	for name, keys := range h.keys {
		if where(name) {
			set |= keys
		}
	}
	return set
}

func (s *life) allWrites() keySet { return 1<<s.written - 1 }

// announce notes which writes a remedy or a plan says that it loses: those on the hosts that it
// names, and those out of sight. No wording excuses the loss of another copy.
func (s *life) announce(before holdings, named func(host string) bool) {
	kept := before.on(func(h string) bool { return before.inSight[h] && !named(h) })
	s.givenUp |= s.allWrites() &^ kept &^ keysInFile(s.backup) &^ s.keysInBackups()
}

// announceChoice notes that a choice loses what it does not keep. It keeps the data on the hosts
// that it names, or else the snapshot that it restores, or else the serving cluster.
func (s *life) announceChoice(c advice.Choice) {
	named := func(h string) bool { return strings.Contains(c.Keeps, h) }
	restore := slices.IndexFunc(c.Commands, func(a advice.Command) bool { return a.Calls(advice.TargetRestore) })
	var kept keySet
	switch {
	case slices.ContainsFunc(fake.Hosts, named):
		kept = s.holdings().on(named)
	case restore >= 0:
		kept = keysInFile(c.Commands[restore].Operand())
	default:
		for _, serving := range s.ours() {
			kept |= keysOf(serving.Procs[serving.Leader].Data.Writes)
		}
	}
	s.givenUp |= s.allWrites() &^ kept
}

// judgeLoss requires that each write that a command has taken from the hosts was given up, was saved
// by the remedy, or was only on hosts that the user was asked about.
func (s *life) judgeLoss(before holdings, p plan.Procedure, pl plan.Plan, asked []plan.Consent) {
	if warned := func(h string) bool { return pl.WarnsOfLoss(h) }; slices.ContainsFunc(fake.Hosts, warned) {
		s.announce(before, warned)
	}
	unasked := before.on(func(h string) bool {
		return !slices.ContainsFunc(asked, func(c plan.Consent) bool { return strings.Contains(strings.Join(c.Lines(), " "), h) })
	})
	if lost := unasked &^ s.keysOn(anywhere) &^ s.givenUp &^ s.rescued; lost != 0 {
		s.violates(keepsWrites, "after %s no member has the keys %b", p, lost)
	}
}

// judgeEnd requires that the healthy cluster has the writes that it owes.
func (s *life) judgeEnd() {
	if lost := s.owed &^ s.givenUp &^ s.keysOn(s.inSight); lost != 0 {
		s.violates(keepsWrites, "the repaired cluster lacks the keys %b", lost)
	}
}
