package life_test

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Each printed command is accepted, and following them ends in health.

const (
	adviceEnds    demand = "the advice does not end in health"
	adviceAllowed demand = "an advised command fails"
)

// examine is what status sees.
func (s *life) examine(asRoot bool) view.View {
	op := s.operator(request{})
	defer op.Site.Close()
	op.Plain = !asRoot
	v, err := diagnose.Examine(context.Background(), op.Site)
	require.NoError(s.T, err)
	return v
}

// follow does what status says until it passes. It runs every command that is printed, even if
// the text offers something more careful, and makes any choice that it is given. It follows the
// text only where there is no command, or where the commands have not helped.
func (s *life) follow() {
	const rounds = 10
	var last string
	for range rounds {
		running := s.running()
		v := s.examine(s.Root)
		found := fake.Due(v)
		s.logf("$ status -sudo=%v", s.Root)
		for _, d := range found {
			s.logf("%s", strings.TrimSpace(report.DiagnosisOf(d, v, advice.Caller{}).Text()))
		}
		s.owed |= s.keysOn(s.inSight)
		if s.judgeStatus(found); len(found) == 0 {
			s.judgeEnd()
			s.isClean, s.isContinued = s.Root && !s.skipped, false
			return
		}
		if s.failure != nil || !slices.ContainsFunc(s.listed(), func(h string) bool { return s.World.Machines[h].On }) {
			return // without a host, new ones have to be found
		}
		now := fmt.Sprint(found[0].Rule.ID, found[0].Commands(), s.Root)
		byHand := now == last && slices.ContainsFunc(found, s.doByHand)
		if last = now; !byHand && !s.runRemedies(found, running) && !slices.ContainsFunc(found, s.doByHand) {
			s.violates(adviceEnds, "nothing to do about %s", found[0].Rule.ID)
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
func (s *life) runRemedies(found []diagnose.Diagnosed, running []*fake.Process) (acted bool) {
	untouched := true // no command has changed a host yet
	hadRoot, unseen := s.Root, s.startedOutOfSight()
	down := map[string]bool{}
	for name, m := range s.World.Machines {
		down[name] = !m.Linked()
	}
	for _, d := range found {
		if len(d.Choices()) > 0 {
			c := d.Choices()[s.choice%len(d.Choices())]
			d.Recommend(c.Commands...)
			s.announceChoice(c)
		} else if d.Remedy().Loses != "" {
			s.announce(s.holdings(), func(h string) bool { return h == d.Host || strings.Contains(d.Remedy().Loses, h) })
		}
		for _, a := range d.Commands() {
			if a.Calls("status", "inventory:check") {
				if _, sudo := a.Flag("sudo"); sudo && !s.Root {
					s.Root, acted = true, true
				}
				continue
			}
			if a.Calls("createCluster") && (keysInFile(s.backup)|s.keysInBackups())&^s.givenUp != 0 && !s.usesSecondHost() {
				s.violates(keepsWrites, "%s ignores the backup", d.Rule.ID)
			}
			if a.Calls("restore") {
				s.owed |= cmp.Or(keysInFile(a.Operand()), keysInFile(s.backup))
			}
			if a.Calls("addMember") && a.Operand() == s.replaced && d.Rule.ID == "host-not-member" {
				s.violates(adviceEnds, "it adds the host that was being replaced")
			}
			acted = true
			unknown := unknownToStatus{data: !hadRoot}
			unknown.rejoined = a.Calls("removeMember") && down[a.Operand()] && s.World.Machines[a.Operand()].Linked()
			sent := len(s.World.Sent)
			hasStartedBefore := s.startedOutOfSight() > unseen // its start may time out while the command runs
			err := s.run(a)
			if err == nil {
				untouched = untouched && a.Calls("forgetHost", "snapshot")
				if a.Calls("snapshot") {
					s.rescued |= keysInFile(a.Operand())
				}
				continue
			}
			isNew := func(p *fake.Process) bool { return !slices.Contains(running, p) }
			unknown.started = untouched && len(s.World.Sent) == sent && slices.ContainsFunc(s.running(), isNew)
			unknown.startedOutOfSight = hasStartedBefore || s.startedOutOfSight() > unseen
			if !s.excuses(a, err, unknown) {
				s.violates(adviceAllowed, "%s: %s: %v", d.Rule.ID, a.Target, err)
			}
			s.Root = true // a run that fails prints what root sees
			return true
		}
	}
	return acted
}

// running returns the processes that talk to their peers.
func (s *life) running() (all []*fake.Process) {
	for _, m := range s.World.Machines {
		if m.Linked() {
			all = append(all, m.Proc)
		}
	}
	return all
}

// startedOutOfSight counts the members that listen on hosts that the admin host does not reach.
func (s *life) startedOutOfSight() (n int) {
	for _, p := range s.running() {
		if !s.inSight(p.M) {
			n++
		}
	}
	return n
}

var listAdvice = regexp.MustCompile(`add [\d., ]+ to the inventory`)

// applyAdvice matches the ways to finish apply. They are in the text, because a runbook has its own command line.
var applyAdvice = regexp.MustCompile(`run\s+(apply(?: -resume=[a-z-]+)?)`)

// doByHand follows an instruction that has no command, and reports whether that changed anything.
func (s *life) doByHand(d diagnose.Diagnosed) (changed bool) {
	if way := applyAdvice.FindStringSubmatch(d.Instructions().String()); way != nil {
		command := advice.ParseStored(way[1])
		if err := s.run(command); err != nil && !s.excuses(command, err, unknownToStatus{}) {
			s.violates(adviceAllowed, "%s: %s: %v", d.Rule.ID, way[1], err)
		}
		return true
	}
	if s.unlisted != "" && d.Rule.ID == "postgres-unlisted" {
		s.Write(s.Read() + s.unlisted)
		s.logf("the database hosts are added to the inventory")
		s.unlisted = ""
		return true
	}
	for i, name := range fake.Hosts {
		m := s.World.Machines[name]
		if strings.Contains(listAdvice.FindString(d.Instructions().String()), name) {
			s.list(name, i+1)
			s.logf("%s is added to the inventory", name)
			changed = true
		}
		if m.Hidden && textfmt.ContainsAny(strings.ToLower(d.Instructions().String()), "between the admin host and", "repair ssh access") {
			m.Hidden, m.Reach, changed = false, true, true
			s.logf("the admin host reaches %s again", name)
		}
		if m.Files[s.World.ConfPath] == nil && s.deleted[name] != nil && textfmt.ContainsAny(d.Instructions().String(), "copy "+s.World.ConfPath+" from a backup") {
			m.Files[s.World.ConfPath], changed = s.deleted[name], true
			s.logf("the configuration on %s is put back", name)
		}
		if m.Partitioned && textfmt.ContainsAny(d.Instructions().String(), "peer port") {
			m.Partitioned, changed = false, true
			s.logf("the peers reach %s again", name)
		}
	}
	return changed
}

// usesSecondHost reports whether the first admin host may lack the record of a backup.
func (s *life) usesSecondHost() bool {
	return slices.ContainsFunc(s.Events, func(e incident.Event) bool { return e.FromSecondHost || e.Suspend > 0 })
}
