package runbook

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An account is a user or a role of etcd.
type account struct {
	kind accountKind
	name string
}

type accountKind string

const (
	aUser accountKind = "user"
	aRole accountKind = "role"
)

func (a account) existsIn(auth *view.AuthState) bool {
	if a.kind == aUser {
		return auth.Users[a.name] != nil
	}
	return auth.Roles[a.name] != nil
}

// needsAccounts refuses a step unless its users and roles exist, or an earlier step is still going to add them.
// etcd would reject a mistyped name only at the step's turn, after the changes before it.
func (s *Step) needsAccounts(needed ...account) *Step {
	return s.guardedBy(func(e *execution) plan.Safeguard {
		return plan.Check(safeguard.KnownAccount, func(v view.View) error {
			auth, err := e.reads.auth(v)
			if err != nil {
				return err
			}
			var refusals plan.RefusalList
			for _, a := range needed {
				if !a.existsIn(auth) && !s.followsAdditionOf(a) {
					refusals = append(refusals, &plan.Refusal{
						Found:  fmt.Sprintf("etcd has no %s %s, which step %q (%s) needs", a.kind, a.name, s.title, s.line),
						Needed: "a user or a role that exists",
						Hint:   advice.Say("correct the name, or add it in an earlier step"),
					})
				}
			}
			return refusals.OrElse(nil)
		})
	})
}

// followsAdditionOf reports whether a step before this one has yet to add the account.
func (s *Step) followsAdditionOf(a account) bool {
	all := slices.Concat(s.list.steps, s.list.finalSteps)
	return slices.ContainsFunc(all[:slices.Index(all, s)], func(earlier *Step) bool {
		return earlier.adds == a && !earlier.isFinished()
	})
}
