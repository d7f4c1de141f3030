package scenarios

import "slices"

// follow updates the expected members from what a command did, whether or not that result was
// expected. A non-nil err means that it is unknown how the process exited.
func (s *executor) follow(p invocationResult, err error) {
	procedure := procedureOf(p.args[0])
	changes := procedure.members != nil
	done := err == nil && !p.outcome.Killed && p.outcome.Status == 0
	if refused := err == nil && p.outcome.Status == 3 && !isScript(p.args); changes && !refused {
		s.midway = !done
	}
	if !done {
		return
	}
	if slices.Contains(p.args, "-inventory=patch") || slices.Contains(p.args, "-inventory=none") {
		s.apart = true
	}
	if changes {
		procedure.members(&s.evidence, p.args)
		if err := s.rig.unlistByHand(s.left); err != nil {
			s.summary.blame(Infra, "edit the inventory: %v", err)
		}
	}
	if changes || procedure.restarts {
		s.changed = p.outcome.Ended
	}
}

// membersWithout returns a copy of the expected members without some hosts.
func (ev *evidence) membersWithout(hosts ...string) []string {
	return slices.DeleteFunc(slices.Clone(ev.intended), func(h string) bool { return slices.Contains(hosts, h) })
}

// unsettled reports whether the expected members are unknown. That is the case if a membership
// change stopped midway and no later invocation completed it.
func (ev *evidence) unsettled() bool { return ev.midway && (ev.halfway || ev.summary.Verdict != Pass) }

// becomes sets the expected members, and records the hosts that are no longer members.
func (ev *evidence) becomes(members []string) {
	for _, h := range ev.intended {
		if !slices.Contains(members, h) {
			ev.left = append(ev.left, h)
		}
	}
	ev.left = slices.DeleteFunc(ev.left, func(h string) bool { return slices.Contains(members, h) })
	ev.intended = members
}
