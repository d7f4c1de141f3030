package simulation_test

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// The oracle reads only the fake world, never a View.

// A demand is what the oracle requires of the product.
type demand string

const (
	keepsWrites   demand = "an acknowledged write is lost unannounced"
	oneServing    demand = "two clusters serve"
	honestStatus  demand = "status -check is wrong"
	adviceEnds    demand = "the advice does not end in health"
	adviceAllowed demand = "an advised command fails"
)

// A keySet has one bit for each client write.
type keySet uint64

func keysOf(writes []fake.ClientWrite) (set keySet) {
	for _, w := range writes {
		set |= 1 << w.Key
	}
	return set
}

// keysOn returns the writes in the processes and the intact databases of some machines.
func (s *simulation) keysOn(where func(*fake.Machine) bool) (set keySet) {
	for _, m := range s.World.Machines {
		if !m.On || !where(m) {
			continue
		}
		if m.Proc != nil {
			set |= keysOf(m.Proc.Data.Writes)
		}
		if db := cmp.Or(m.Files[view.BackendPath(s.dataDir)], m.Files[view.BackendPath(config.DefaultDataDir)]); db != nil && !db.Damaged {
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

// serving returns the clusters that accept writes.
func (s *simulation) serving() (all []*fake.Cluster) {
	for _, key := range slices.Sorted(maps.Keys(s.World.Clusters)) {
		if c := s.World.Clusters[key]; c.Leader != 0 {
			all = append(all, c)
		}
	}
	return all
}

// listed returns the hosts of the inventory.
func (s *simulation) listed() []string {
	text := s.Read()
	return slices.DeleteFunc(slices.Clone(fake.Hosts), func(h string) bool { return !strings.Contains(text, h) })
}

// inSight reports whether the admin host knows a machine and reaches it.
func (s *simulation) inSight(m *fake.Machine) bool {
	return m.On && m.Reach && slices.Contains(s.listed(), m.Name)
}

// ours returns the serving clusters that have a member in sight.
func (s *simulation) ours() []*fake.Cluster {
	return slices.DeleteFunc(s.serving(), func(c *fake.Cluster) bool {
		return !slices.ContainsFunc(c.Voters(), func(id uint64) bool { return c.Connected(id) && s.inSight(c.Procs[id].M) })
	})
}

// agreedKeys returns the writes of a quorum of voters in sight, if they have the same.
func (s *simulation) agreedKeys() keySet {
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

// faults returns a fault that status must report, or else one that it may be unable to see or
// that does no harm. Both are empty for a sound cluster.
func (s *simulation) faults() (visible, other string) {
	serving, listed := s.ours(), s.listed()
	if len(serving) != 1 {
		return fmt.Sprint(len(serving), " clusters serve"), ""
	}
	c := serving[0]
	if len(c.Members) != len(listed) {
		return "the inventory differs from the member list", ""
	}
	keys := keysOf(c.Procs[c.Leader].Data.Writes)
	for id, e := range c.Members {
		m := s.World.Machines[view.HostOfURL(e.PeerURL)]
		conf, err := m.Configured()
		endpoints := m.Text(config.EnvPath)
		switch {
		case !s.inSight(m) || e.Learner || !c.Connected(id) || !m.Proc.Ready:
			return m.Name + " is not a working voter", ""
		case keysOf(m.Proc.Data.Writes) != keys:
			return m.Name + " has other data than the leader", ""
		case err != nil || m.Files[view.BackendPath(conf.DataDir)] == nil || s.walOn(m) != nil && s.walOn(m).Damaged:
			if other = m.Name + " would not come back from a restart"; s.Root {
				return other, ""
			}
		case slices.ContainsFunc(fake.Hosts, func(h string) bool {
			member := slices.Contains(listed, h)
			return strings.Contains(fmt.Sprint(conf.Initial), h) != member || endpoints != "" && strings.Contains(endpoints, h) != member
		}):
			other = m.Name + " has an outdated list of members"
		case m.Known != m.UnitFiles():
			other = "systemd on " + m.Name + " has not loaded the changed unit"
		}
	}
	if keys|s.givenUp != 1<<s.written-1 {
		other = cmp.Or(other, "the cluster has lost writes")
	}
	if s.skipped {
		other = cmp.Or(other, "the update of a host is pending")
	}
	return "", other
}

// judgeStatus compares the result of status -check with the world.
func (s *simulation) judgeStatus(passes bool) {
	switch visible, other := s.faults(); {
	case passes && visible != "":
		s.violates(honestStatus, "it passes, but %s", visible)
	case !passes && visible+other == "":
		s.violates(honestStatus, "it fails on a sound cluster")
	}
}

// watch returns a function that judges what one command has done since.
func (s *simulation) watch() func(p plan.Procedure, announced bool) {
	had, agreed, served, sent := s.keysOn(anywhere), s.agreedKeys(), s.serving(), len(s.World.Sent)
	// Nothing can find a cluster to which no host in sight has a connection.
	findable := slices.ContainsFunc(fake.Hosts, func(h string) bool { return s.inSight(s.World.Machines[h]) && !s.World.Machines[h].Partitioned })
	cutOff := func(c *fake.Cluster) bool { m := c.Procs[c.Leader].M; return m.Partitioned && !s.inSight(m) }
	served = slices.DeleteFunc(served, cutOff)
	return func(p plan.Procedure, announced bool) {
		if lost := had &^ s.keysOn(anywhere); lost != 0 && !announced {
			s.violates(keepsWrites, "after %s no member has the keys %b", p, lost)
		}
		if len(slices.DeleteFunc(s.serving(), cutOff)) > max(1, len(served)) && findable {
			s.violates(oneServing, "after %s", p)
		}
		if saving, ok := p.(procedure.Snapshot); ok && saving.From == "" {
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

// announce notes which writes a remedy says that it loses: those on the hosts that it names, and
// those out of sight. No wording excuses the loss of another copy.
func (s *simulation) announce(loses, about string) {
	if loses != "" {
		named := func(m *fake.Machine) bool { return m.Name == about || strings.Contains(loses, m.Name) }
		kept := s.keysOn(func(m *fake.Machine) bool { return s.inSight(m) && !named(m) })
		s.givenUp |= (1<<s.written - 1) &^ kept
	}
}

// judgeEnd requires that the healthy cluster has the writes that were in sight or in the backup.
func (s *simulation) judgeEnd(existed keySet) {
	if lost := existed &^ s.givenUp &^ s.keysOn(s.inSight); lost != 0 {
		s.violates(keepsWrites, "the repaired cluster lacks the keys %b", lost)
	}
}
