package procedure

import (
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// VotersAgree returns the safeguards that a quorum has one cluster ID and one member list, followed by more.
func VotersAgree(more ...plan.Safeguard) []plan.Safeguard {
	return append([]plan.Safeguard{guard.QuorumHolds(), guard.OneCluster(), guard.SameMemberList()}, more...)
}

// AllMembersReachable returns the safeguards that every voter answers and that every member's host
// is reachable.
func AllMembersReachable() []plan.Safeguard {
	return []plan.Safeguard{guard.EveryVoterAnswers(), MemberHostsReachable()}
}

// MemberHostsReachable checks that every member's host is reachable.
func MemberHostsReachable() plan.Safeguard {
	return plan.Check(safeguard.Reachable, func(v view.View) error {
		for _, m := range v.Members {
			h := v.HostOf(m)
			if v.Reaches(h) {
				continue
			}
			found, remedy := step.WhyUnreachable(v, h)
			return &plan.Refusal{
				Host:   h,
				Found:  found,
				Needed: "SSH access to every member's host",
				Hint:   advice.Say(remedy),
			}
		}
		return nil
	})
}

// RewordRefusal returns s with a function that changes the text of its refusal.
func RewordRefusal(s plan.Safeguard, reword func(view.View, *plan.Refusal)) plan.Safeguard {
	holds := s.Holds
	s.Holds = func(v view.View) error {
		err := holds(v)
		if r, refused := errors.AsType[*plan.Refusal](err); refused {
			reword(v, r)
		}
		return err
	}
	return s
}

// ReplaceSafeguards returns a copy of needs in which each safeguard in others replaces those with the
// same name.
func ReplaceSafeguards(needs []plan.Safeguard, others ...plan.Safeguard) []plan.Safeguard {
	needs = slices.Clone(needs)
	for i, s := range needs {
		for _, o := range others {
			if s.Name == o.Name {
				needs[i] = o
			}
		}
	}
	return needs
}

// ReplaceStepSafeguards applies replaceSafeguards to the safeguards of each step.
func ReplaceStepSafeguards(steps []plan.Step, others ...plan.Safeguard) []plan.Step {
	for i := range steps {
		steps[i].Needs = ReplaceSafeguards(steps[i].Needs, others...)
	}
	return steps
}

// WithoutSafeguard removes the safeguards with a name from needs.
func WithoutSafeguard(needs []plan.Safeguard, name string) []plan.Safeguard {
	return slices.DeleteFunc(needs, func(s plan.Safeguard) bool { return s.Name == name })
}
