package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A run makes only the changes that the user has reviewed, confirmed or agreed to.

// checkReviewed returns ErrPlanChanged if another plan was reviewed.
func (r *run) checkReviewed() error {
	isAlternative := len(r.observer.Run().FailedAttempts) > 0 // the reviewed plan has announced it
	isRollback := len(r.observer.Run().FormerPasswords) > 0
	if r.Expect == "" || isAlternative || isRollback {
		return nil
	}
	if digest := r.plan.Digest(r.view); digest != r.Expect {
		return fmt.Errorf("%w: %s was reviewed, but the current plan is %s", ErrPlanChanged, r.Expect, digest)
	}
	return nil
}

// confirm prepares the diff for the inventory, and asks the user to agree to what will be lost.
func (r *run) confirm() (err error) {
	if r.result.Patch, err = r.plan.Patch(r.view); err != nil {
		return err
	}
	if changes := r.plan.PasswordChanges(); len(changes) > 0 && !r.isReviewed() {
		return &plan.Refusal{
			Safeguard: safeguard.Consent,
			Found:     "there is no terminal to ask about this change: " + strings.Join(changes, "; "),
			Needed:    "a yes, or the hash of the reviewed plan",
			Hint: advice.Say("an old inventory has old passwords, so check that yours is the newest. " +
				"Then review the change with -plan -sudo, and add the -expect=HASH that it prints"),
		}
	}
	if changes := r.plan.Question(); len(changes) > 0 && r.Ask != nil {
		if err := r.Ask(changes); err != nil {
			return err
		}
	}
	switch {
	case r.plan.Consent == nil:
		return nil
	case r.Agree == nil:
		return &plan.Refusal{
			Safeguard: safeguard.Consent,
			Found:     "there is no terminal to ask for confirmation",
			Hint:      advice.Say("give the code that -plan -sudo shows: -confirm=CODE"),
		}
	}
	return r.Agree(*r.plan.Consent)
}

// isReviewed reports whether the user has seen the plan, or can be asked about it.
func (r *run) isReviewed() bool {
	return r.Expect != "" || r.Ask != nil || (r.part != nil && r.part.isReviewed)
}

// checkConfirmed returns ErrPlanChanged if the plan loses something else than the user has confirmed.
func (r *run) checkConfirmed(confirmed plan.Plan) error {
	for _, name := range plan.ClearanceOf(&r.plan).Confirmed {
		if !slices.Contains(plan.ClearanceOf(&confirmed).Confirmed, name) {
			return fmt.Errorf("%w during the wait for confirmation or for the lock: %s",
				ErrPlanChanged, rules.DescribeUnknownEtcd(r.view, name))
		}
	}
	needed := r.plan.Consent
	if needed == nil || (confirmed.Consent != nil && confirmed.Consent.Code == needed.Code) {
		return nil
	}
	return fmt.Errorf("%w during the wait for confirmation or for the lock: the confirmation code is now %s",
		ErrPlanChanged, needed.Code)
}

// checkStillDown returns ErrPlanChanged if the user has confirmed a loss while the cluster had no quorum, and it
// serves again. Its ID is the same, but it may have new writes.
func (r *run) checkStillDown(shown view.View) error {
	if r.plan.Consent == nil || shown.Votes().HasQuorum() || !r.view.Linear {
		return nil
	}
	return fmt.Errorf("%w during the wait for confirmation or for the lock: the cluster has a quorum again", ErrPlanChanged)
}

// checkAnswered returns ErrPlanChanged if the plan has other changes than the user was asked about.
func (r *run) checkAnswered(answered []string) error {
	needsNoAnswer := r.Ask == nil && (r.isReviewed() || len(r.plan.PasswordChanges()) == 0)
	if needsNoAnswer || slices.Equal(answered, r.plan.Question()) {
		return nil
	}
	return fmt.Errorf("%w during the wait for the answer or for the lock", ErrPlanChanged)
}
