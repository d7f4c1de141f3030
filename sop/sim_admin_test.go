package sop

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// follow does what status says until it passes. It runs every command that is printed, even if
// the text offers something more careful, and makes any choice that it is given. It follows the
// text only where there is no command, or where the commands have not helped.
func (s *simulation) follow() {
	const rounds = 10
	var existed keySet
	var last string
	for range rounds {
		op := s.operator()
		op.plain, op.Site.rulesOff = !s.Root, s.rulesOff
		running := s.running()
		v, err := op.Site.Examine(context.Background())
		require.NoError(s.t, err)
		found := due(v)
		s.logf("$ status -sudo=%v", s.Root)
		for _, d := range found {
			s.logf("%s", strings.TrimSpace(d.export(v, Caller{}).Text()))
		}
		existed |= s.keysOn(s.inSight)
		if s.judgeStatus(len(found) == 0); len(found) == 0 {
			s.judgeEnd(existed)
			return
		}
		if s.failure != nil || !slices.ContainsFunc(s.listed(), func(h string) bool { return s.w.machines[h].on }) {
			return // without a host, new ones have to be found
		}
		now := fmt.Sprint(found[0].rule.id, found[0].remedy, s.Root)
		byHand := now == last && slices.ContainsFunc(found, s.doByHand)
		if last = now; !byHand && !s.runRemedies(found, running) && !slices.ContainsFunc(found, s.doByHand) {
			s.violates(adviceEnds, "nothing to do about %s", found[0].rule.id)
		}
		if s.failure != nil {
			return
		}
		s.clientsWrite()
	}
	s.violates(adviceEnds, "not within %d rounds", rounds)
}

// runRemedies runs the printed commands in order, and reports whether there were any.
// running has the processes that ran when status began.
func (s *simulation) runRemedies(found []diagnosed, running []*proc) (acted bool) {
	untouched := true // no command has changed a host yet
	sawAll, unseen := s.Root, s.startedOutOfSight()
	down := map[string]bool{}
	for name, m := range s.w.machines {
		down[name] = !m.linked()
	}
	for _, d := range found {
		if len(d.choices) > 0 {
			c := d.choices[crc32.ChecksumIEEE([]byte(s.Incident.String()))%uint32(len(d.choices))]
			d.remedy, d.loses = c.commands, c.loses
			s.givenUp |= (1<<s.written - 1) &^ s.keysOn(func(m *machine) bool { return strings.Contains(c.keeps, m.name) })
		} else {
			s.announce(d.loses, d.host)
		}
		for _, a := range d.remedy {
			if a.calls("status", "inventory:check") {
				if _, sudo := a.flag("sudo"); sudo && !s.Root {
					s.Root, acted = true, true
				}
				continue
			}
			if a.calls("createCluster") && keysInFile(s.backup) != 0 {
				s.violates(keepsWrites, "%s ignores the backup", d.rule.id)
			}
			if a.calls("addMember") && a.operand() == s.replaced && d.rule.id == "host-not-member" {
				s.violates(adviceEnds, "it adds the host that was being replaced")
			}
			acted = true
			rejoined := a.calls("removeMember") && down[a.operand()] && s.w.machines[a.operand()].linked()
			sent := len(s.w.sent)
			err := s.run(a, 0, d.loses != "")
			started := untouched && len(s.w.sent) == sent && slices.ContainsFunc(s.running(), func(p *proc) bool { return !slices.Contains(running, p) })
			untouched = untouched && a.calls("forgetHost", "snapshot")
			// A start may reveal a fault that nothing showed before.
			r, refused := errors.AsType[*Refusal](err)
			if refused && r.Safeguard == "second-cluster" && s.startedOutOfSight() > unseen {
				return true // wiped members out of reach have left their crash loop since status ran
			}
			if refused && started && (r.Safeguard == "second-cluster" || r.Safeguard == "inventory-agrees") {
				return true // systemd has started a member since status began
			}
			if refused && rejoined && r.Safeguard == "nothing-pending" {
				return true // the wiped member has joined again by itself, so it is no longer removed as a dead one
			}
			if refused && sawAll {
				s.violates(adviceAllowed, "%s: %s is refused by %s", d.rule.id, a.target, r.Safeguard)
			} else if err != nil && sawAll && !a.calls("startMember", "repairMember") || s.waitedInVain(err) {
				s.violates(adviceAllowed, "%s: %s", d.rule.id, a.target)
			}
			if err != nil {
				s.Root = true // a run that fails prints what root sees
				return true
			}
		}
	}
	return acted
}

// running returns the processes that talk to their peers.
func (s *simulation) running() (all []*proc) {
	for _, m := range s.w.machines {
		if m.linked() {
			all = append(all, m.proc)
		}
	}
	return all
}

// startedOutOfSight counts the members that listen on hosts that the admin host does not reach.
func (s *simulation) startedOutOfSight() (n int) {
	for _, p := range s.running() {
		if !s.inSight(p.m) {
			n++
		}
	}
	return n
}

// waitedInVain reports whether a command has timed out for a reason that could be seen: not a crash,
// and without root only a partition.
func (s *simulation) waitedInVain(err error) bool {
	visible := s.Root || slices.ContainsFunc(hosts, func(h string) bool { return s.w.machines[h].apart })
	_, crashes := errors.AsType[*Falling](err)
	return err != nil && visible && !crashes && strings.Contains(err.Error(), "timed out after")
}

var listAdvice = regexp.MustCompile(`add [\d., ]+ to the inventory`)

// doByHand follows an instruction that has no command, and reports whether that changed anything.
func (s *simulation) doByHand(d diagnosed) (changed bool) {
	for i, name := range hosts {
		m := s.w.machines[name]
		if strings.Contains(listAdvice.FindString(d.manual), name) {
			line := "        " + name + ":"
			if s.Layout == incident.Pigsty {
				line += fmt.Sprintf(" { etcd_seq: %d }", i+1)
			}
			s.write(strings.Replace(s.read(), "hosts:\n", "hosts:\n"+line+"\n", 1))
			s.logf("%s is added to the inventory", name)
			changed = true
		}
		if m.hidden && mentions(strings.ToLower(d.manual), "between the admin host and", "repair ssh access") {
			m.hidden, m.reach, changed = false, true, true
			s.logf("the admin host reaches %s again", name)
		}
		if m.files[s.w.confPath] == nil && s.deleted[name] != nil && mentions(d.manual, "copy "+s.w.confPath+" from a backup") {
			m.files[s.w.confPath], changed = s.deleted[name], true
			s.logf("the configuration on %s is put back", name)
		}
		if m.apart && mentions(d.manual, "peer port") {
			m.apart, changed = false, true
			s.logf("the peers reach %s again", name)
		}
	}
	return changed
}

// run runs one command as package cli does, and gives any consent that it asks for.
func (s *simulation) run(a advice, kill int, announced bool) error {
	op := s.operator()
	op.Site.rulesOff, op.Site.Edit, op.Runner.Waive, op.Runner.Poll = s.rulesOff, "edit", a.waived, 500*time.Millisecond
	if edit, given := a.flag("inventory"); given {
		op.Site.Edit = edit
	}
	s.logf("$ %s", strings.Join(a.words(), " "))
	judge := s.watch()
	p, err := s.procedureOf(op.Site, a)
	if err == nil {
		var killed bool
		var at Point
		if killed, at, err = op.dieAt(kill, p); killed {
			err = errors.New("killed at " + string(at.StepID) + ", " + string(at.State))
		}
	}
	if err != nil {
		s.logf("  %v", err)
	}
	s.skipped = s.skipped && !a.calls("reloadConfig") || mentions(fmt.Sprint(a.waived), "reachable:") ||
		a.calls("addMember", "removeMember", "replaceMember") && err == nil && slices.ContainsFunc(s.listed(), func(h string) bool { return !s.inSight(s.w.machines[h]) })
	s.settle()
	warned := slices.ContainsFunc(op.records, func(r Record) bool { return strings.Contains(fmt.Sprint(r), "this loses ") })
	if warned {
		s.announce("this loses", a.operand())
	}
	judge(p, announced || warned || len(op.consent) > 0)
	return err
}

func (s *simulation) procedureOf(site *Site, a advice) (Procedure, error) {
	switch a.target {
	case "removeMember":
		return site.Removal(context.Background(), a.operand(), stampNow())
	case "replaceMember":
		return ReplaceMember{Old: a.operand(), New: a.operands[1], Stamp: stampNow()}, nil
	case "forgetHost":
		return ForgetHost{Hosts: strings.Split(a.operand(), ",")}, nil
	case "moveLeader":
		to, _ := a.flag("to")
		return MoveLeadership{To: to}, nil
	case "createCluster":
		p := s.create()
		if _, clean := a.flag("clean"); clean {
			p.Clean = new(true)
		}
		p.Waive = a.waived
		p, _ = site.ResumeCreate(p)
		return p, nil
	case "snapshot":
		_, err := os.Stat(a.operand())
		p := Snapshot{File: a.operand(), Exists: err == nil, Since: time.Now()}
		p.From, _ = a.flag("from")
		_, p.Survivors = a.flag("survivors")
		return p, nil
	case "restore":
		saved, err := ReadSnapshot(a.operand())
		p := s.restore(time.Now())
		p.File, p.Snapshot, p.Problem = a.operand(), saved, ""
		_, p.Again = a.flag("again")
		return p, err
	}
	p, known := a.procedure(View{Taken: time.Now()})
	require.True(s.t, known, "%s: the simulation cannot run %v", s.Incident, a)
	return p, nil
}
