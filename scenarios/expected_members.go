package scenarios

import "slices"

// follow keeps the account of who is to be a member, by what was done, wanted or
// not. With an error nobody can tell how the operator ended.
func (s *stage) follow(p played, err error) {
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
		procedure.members(s, p.args)
	}
	if changes || procedure.restarts {
		s.changed = p.outcome.Ended
	}
}

// membersWithout returns a copy of the expected members without some hosts.
func (s *stage) membersWithout(hosts ...string) []string {
	return slices.DeleteFunc(slices.Clone(s.intended), func(h string) bool { return slices.Contains(hosts, h) })
}

// unsettled says that nobody knows who is to be a member: what was to come after a
// change that stopped midway was not played.
func (s *stage) unsettled() bool { return s.midway && (s.halfway || s.summary.Verdict != Pass) }

// becomes notes who is to be a member from now on, and who is none any more.
func (s *stage) becomes(members []string) {
	for _, h := range s.intended {
		if !slices.Contains(members, h) {
			s.left = append(s.left, h)
		}
	}
	s.left = slices.DeleteFunc(s.left, func(h string) bool { return slices.Contains(members, h) })
	s.intended = members
}
