package simulation_test

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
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

// faults describes what is wrong with the world. All fields are empty for a healthy cluster.
type faults struct {
	visible  string // status must report it
	hidden   string // it threatens data, but status may be unable to see it
	harmless string // it does not threaten data or the quorum
}

func (s *simulation) faults() (f faults) {
	serving, listed := s.ours(), s.listed()
	if len(serving) != 1 {
		return faults{visible: fmt.Sprint(len(serving), " clusters serve")}
	}
	c := serving[0]
	if len(c.Members) != len(listed) {
		return faults{visible: "the inventory differs from the member list"}
	}
	keys := keysOf(c.Procs[c.Leader].Data.Writes)
	for id, e := range c.Members {
		m := s.World.Machines[view.HostOfURL(e.PeerURL)]
		conf, err := m.Configured()
		endpoints := m.Text(config.EnvPath)
		switch {
		case !s.inSight(m) || e.Learner || !c.Connected(id) || !m.Proc.Ready:
			return faults{visible: m.Name + " is not a working voter"}
		case keysOf(m.Proc.Data.Writes) != keys:
			return faults{visible: m.Name + " has other data than the leader"}
		case err != nil || m.Files[view.BackendPath(conf.DataDir)] == nil || s.walOn(m) != nil && s.walOn(m).Damaged:
			if f.hidden = m.Name + " would not come back from a restart"; s.Root {
				return faults{visible: f.hidden}
			}
		case slices.ContainsFunc(fake.Hosts, func(h string) bool {
			member := slices.Contains(listed, h)
			return strings.Contains(fmt.Sprint(conf.Initial), h) != member || endpoints != "" && strings.Contains(endpoints, h) != member
		}):
			f.harmless = m.Name + " has an outdated list of members"
		case m.Known != m.UnitFiles():
			f.harmless = "systemd on " + m.Name + " has not loaded the changed unit"
		}
	}
	if keys|s.givenUp != s.allWrites() {
		f.hidden = "the cluster has lost writes"
	}
	if s.skipped {
		f.harmless = "the update of a host is pending"
	}
	return f
}

// judgeStatus compares the findings that fail status -check with the world.
func (s *simulation) judgeStatus(found []diagnose.Diagnosed) {
	critical := slices.IndexFunc(found, func(d diagnose.Diagnosed) bool { return d.Severity == advice.SeverityCritical })
	switch f := s.faults(); {
	case len(found) == 0 && f.visible != "":
		s.violates(honestStatus, "it passes, but %s", f.visible)
	case len(found) == 1 && found[0].Rule.ID == "old-cluster" && critical < 0 && s.hasLeftoverMember():
	case len(found) > 0 && f == faults{}:
		s.violates(honestStatus, "it reports %s on a healthy cluster", found[0].Rule.ID)
	case critical >= 0 && f.visible+f.hidden == "":
		s.violates(honestStatus, "it calls %s critical, but only %s", found[critical].Rule.ID, f.harmless)
	}
}

// hasLeftoverMember reports whether a host outside the inventory still has the configuration and the WAL of a member.
func (s *simulation) hasLeftoverMember() bool {
	for _, m := range s.World.Machines {
		_, unconfigured := m.Configured()
		if unconfigured == nil && s.walOn(m) != nil && !slices.Contains(s.listed(), m.Name) {
			return true
		}
	}
	return false
}

// watch returns a function that judges what one command has done since.
func (s *simulation) watch() func(plan.Procedure, plan.Plan, []plan.Consent) {
	before, agreed, served, sent := s.holdings(), s.agreedKeys(), s.serving(), len(s.World.Sent)
	// Nothing can find a cluster to which no host in sight has a connection.
	findable := slices.ContainsFunc(fake.Hosts, func(h string) bool { return s.inSight(s.World.Machines[h]) && !s.World.Machines[h].Partitioned })
	cutOff := func(c *fake.Cluster) bool { m := c.Procs[c.Leader].M; return m.Partitioned && !s.inSight(m) }
	served = slices.DeleteFunc(served, cutOff)
	return func(p plan.Procedure, pl plan.Plan, asked []plan.Consent) {
		s.judgeLoss(before, p, pl, asked)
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

// holdings says which writes each host has at one moment.
type holdings struct {
	keys    map[string]keySet
	inSight map[string]bool
}

func (s *simulation) holdings() holdings {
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

func (s *simulation) allWrites() keySet { return 1<<s.written - 1 }

// announce notes which writes a remedy or a plan says that it loses: those on the hosts that it
// names, and those out of sight. No wording excuses the loss of another copy.
func (s *simulation) announce(before holdings, named func(host string) bool) {
	kept := before.on(func(h string) bool { return before.inSight[h] && !named(h) })
	s.givenUp |= s.allWrites() &^ kept &^ keysInFile(s.backup)
}

// announceChoice notes that a choice loses what it does not keep. It keeps the data on the hosts
// that it names, or else the snapshot that it restores, or else the serving cluster.
func (s *simulation) announceChoice(c advice.Choice) {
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
func (s *simulation) judgeLoss(before holdings, p plan.Procedure, pl plan.Plan, asked []plan.Consent) {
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
func (s *simulation) judgeEnd() {
	if lost := s.owed &^ s.givenUp &^ s.keysOn(s.inSight); lost != 0 {
		s.violates(keepsWrites, "the repaired cluster lacks the keys %b", lost)
	}
}
