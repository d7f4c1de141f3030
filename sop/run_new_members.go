package sop

import (
	"fmt"
	"slices"
)

// newMembersAnswer returns an error if a member that the procedure added, in this run or in an
// interrupted one, is down. The member list alone would show the goal as reached.
func newMembersAnswer(p Procedure, plan Plan, v View) error {
	var hosts []string
	for _, s := range plan.Steps() {
		if a, ok := s.Act.(Promote); ok {
			hosts = append(hosts, a.Host)
		}
	}
	if a, ok := ProcedureAs[AddMember](p); ok {
		hosts = append(hosts, a.Host)
	}
	if r, ok := ProcedureAs[ReplaceMember](p); ok {
		hosts = append(hosts, r.New)
	}
	if m, ok := ProcedureAs[Migrate](p); ok {
		hosts = append(hosts, slices.DeleteFunc(slices.Clone(m.Hosts), func(h string) bool { return !v.came(h) })...)
	}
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
