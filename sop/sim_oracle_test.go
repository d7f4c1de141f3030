package sop

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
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

func keysOf(writes []clientWrite) (set keySet) {
	for _, w := range writes {
		set |= 1 << w.key
	}
	return set
}

// keysOn returns the writes in the processes and the intact databases of some machines.
func (s *simulation) keysOn(where func(*machine) bool) (set keySet) {
	for _, m := range s.w.machines {
		if !m.on || !where(m) {
			continue
		}
		if m.proc != nil {
			set |= keysOf(m.proc.data.writes)
		}
		if db := cmp.Or(m.files[databaseIn(s.dataDir)], m.files[databaseIn(config.DefaultDataDir)]); db != nil && !db.damaged {
			set |= keysOf(db.data.writes)
		}
	}
	return set
}

func anywhere(*machine) bool { return true }

func keysInFile(name string) keySet {
	content, _ := os.ReadFile(name) // no file has no keys
	return keysOf(writesIn(content))
}

// serving returns the clusters that accept writes.
func (s *simulation) serving() (all []*cluster) {
	for _, key := range slices.Sorted(maps.Keys(s.w.clusters)) {
		if c := s.w.clusters[key]; c.leader != 0 {
			all = append(all, c)
		}
	}
	return all
}

// listed returns the hosts of the inventory.
func (s *simulation) listed() []string {
	text := s.read()
	return slices.DeleteFunc(slices.Clone(hosts), func(h string) bool { return !strings.Contains(text, h) })
}

// inSight reports whether the admin host knows a machine and reaches it.
func (s *simulation) inSight(m *machine) bool {
	return m.on && m.reach && slices.Contains(s.listed(), m.name)
}

// ours returns the serving clusters that have a member in sight.
func (s *simulation) ours() []*cluster {
	return slices.DeleteFunc(s.serving(), func(c *cluster) bool {
		return !slices.ContainsFunc(c.voters(), func(id uint64) bool { return c.connected(id) && s.inSight(c.procs[id].m) })
	})
}

// agreedKeys returns the writes of a quorum of voters in sight, if they have the same.
func (s *simulation) agreedKeys() keySet {
	if serving := s.serving(); len(serving) == 1 {
		c, votes := serving[0], map[keySet]int{}
		for _, id := range c.voters() {
			if c.connected(id) && s.inSight(c.procs[id].m) {
				keys := keysOf(c.procs[id].data.writes)
				if votes[keys]++; votes[keys] > len(c.voters())/2 {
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
	if len(c.members) != len(listed) {
		return "the inventory differs from the member list", ""
	}
	keys := keysOf(c.procs[c.leader].data.writes)
	for id, e := range c.members {
		m := s.w.machines[hostPart(e.peerURL)]
		conf, err := m.configured()
		endpoints := m.text(config.EnvPath)
		switch {
		case !s.inSight(m) || e.learner || !c.connected(id) || !m.proc.ready:
			return m.name + " is not a working voter", ""
		case keysOf(m.proc.data.writes) != keys:
			return m.name + " has other data than the leader", ""
		case err != nil || m.files[databaseIn(conf.DataDir)] == nil || s.walOn(m) != nil && s.walOn(m).damaged:
			if other = m.name + " would not come back from a restart"; s.Root {
				return other, ""
			}
		case slices.ContainsFunc(hosts, func(h string) bool {
			member := slices.Contains(listed, h)
			return strings.Contains(fmt.Sprint(conf.Initial), h) != member || endpoints != "" && strings.Contains(endpoints, h) != member
		}):
			other = m.name + " has an outdated list of members"
		case m.known != m.unitFiles():
			other = "systemd on " + m.name + " has not loaded the changed unit"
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
func (s *simulation) watch() func(p Procedure, announced bool) {
	had, agreed, served, sent := s.keysOn(anywhere), s.agreedKeys(), s.serving(), len(s.w.sent)
	// Nothing can find a cluster to which no host in sight has a connection.
	findable := slices.ContainsFunc(hosts, func(h string) bool { return s.inSight(s.w.machines[h]) && !s.w.machines[h].apart })
	cutOff := func(c *cluster) bool { m := c.procs[c.leader].m; return m.apart && !s.inSight(m) }
	served = slices.DeleteFunc(served, cutOff)
	return func(p Procedure, announced bool) {
		if lost := had &^ s.keysOn(anywhere); lost != 0 && !announced {
			s.violates(keepsWrites, "after %s no member has the keys %b", p, lost)
		}
		if len(slices.DeleteFunc(s.serving(), cutOff)) > max(1, len(served)) && findable {
			s.violates(oneServing, "after %s", p)
		}
		if saving, ok := p.(Snapshot); ok && saving.From == "" {
			if _, err := os.Stat(saving.File); err == nil && agreed&^keysInFile(saving.File) != 0 {
				s.violates(keepsWrites, "the backup lacks keys that the majority has")
			}
		}
		moved := slices.ContainsFunc(s.w.sent[sent:], func(what string) bool { return strings.HasPrefix(what, "move at") })
		for _, c := range s.serving() {
			if moved && agreed&^keysOf(c.procs[c.leader].data.writes) != 0 {
				s.violates(keepsWrites, "%s chose a leader that lacks keys that the majority has", p)
			}
		}
	}
}

// announce notes which writes a remedy says that it loses: those on the hosts that it names, and
// those out of sight. No wording excuses the loss of another copy.
func (s *simulation) announce(loses, about string) {
	if loses != "" {
		named := func(m *machine) bool { return m.name == about || strings.Contains(loses, m.name) }
		kept := s.keysOn(func(m *machine) bool { return s.inSight(m) && !named(m) })
		s.givenUp |= (1<<s.written - 1) &^ kept
	}
}

// judgeEnd requires that the healthy cluster has the writes that were in sight or in the backup.
func (s *simulation) judgeEnd(existed keySet) {
	if lost := existed &^ s.givenUp &^ s.keysOn(s.inSight); lost != 0 {
		s.violates(keepsWrites, "the repaired cluster lacks the keys %b", lost)
	}
}
