package sop

import "fmt"

// newMembersAnswer returns an error if a member that the procedure added, in this run or in an
// interrupted one, is down. The member list alone would show the goal as reached.
func newMembersAnswer(p Procedure, plan Plan, v View) error {
	var hosts []string
	for _, s := range plan.Steps() {
		if a, ok := s.Act.(Promote); ok {
			hosts = append(hosts, a.Host)
		}
	}
	hosts = append(hosts, traitsOfProcedure(p).newMembers(v)...)
	for _, h := range hosts {
		if _, listed := v.At(h); !listed {
			continue // the plan reports that
		}
		if err := answers(h)(v); err != nil {
			return fmt.Errorf("the new member counts for the quorum, but is down: %w; start it with startMember %s, or remove it with removeMember %s", err, h, h)
		}
	}
	return nil
}
