package scenarios

import (
	"slices"
	"strings"
)

// follow keeps the account of who is to be a member, by what was done, wanted or
// not. With an error nobody can tell how the operator ended.
func (s *stage) follow(p played, err error) {
	verb := p.args[0]
	changes := slices.Contains([]string{"createCluster", "restore", "destroyCluster", "purgeCluster", "addMember", "removeMember", "replaceMember", "migrate"}, verb)
	done := err == nil && !p.outcome.Killed && p.outcome.Status == 0
	if refused := err == nil && p.outcome.Status == 3; changes && !refused {
		s.midway = !done
	}
	if !done {
		return
	}
	if slices.Contains(p.args, "-inventory=patch") || slices.Contains(p.args, "-inventory=none") {
		s.apart = true
	}
	switch {
	case verb == "createCluster" || verb == "restore":
		if hosts, err := s.rig.Hosts(); err == nil {
			s.intended, s.apart = hosts, false
		}
	case verb == "destroyCluster" || verb == "purgeCluster":
		s.intended = nil
	case verb == "addMember" && !slices.Contains(s.intended, p.args[1]):
		s.intended = append(s.intended, p.args[1])
		s.left = slices.DeleteFunc(s.left, func(h string) bool { return h == p.args[1] })
	case verb == "removeMember":
		if slices.Contains(s.intended, p.args[1]) {
			s.left = append(s.left, p.args[1])
		}
		s.intended = slices.DeleteFunc(s.intended, func(h string) bool { return h == p.args[1] })
	case verb == "replaceMember":
		s.becomes(append(slices.DeleteFunc(slices.Clone(s.intended), func(h string) bool { return h == p.args[1] || h == p.args[2] }), p.args[2]))
	case verb == "migrate":
		s.becomes(strings.Split(p.args[1], ","))
	case verb == "purgeHost": // nothing was to be kept there
		s.left = slices.DeleteFunc(s.left, func(h string) bool { return h == p.args[1] })
		return
	case verb != "restart" && verb != "reloadConfig" && verb != "upgrade":
		return
	}
	s.changed = p.outcome.Ended
}

// unsettled says that nobody knows who is to be a member: what was to come after a
// change that stopped midway was not played.
func (s *stage) unsettled() bool { return s.midway && s.summary.Verdict != Pass }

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
