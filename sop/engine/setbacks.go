package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A setback is the failure of an action that another plan may avoid.
type setback interface {
	error
	// ruleOut keeps later plans from making the same attempt, and says what happens next. It
	// returns false if that attempt was ruled out before.
	ruleOut(s *runState) (next string, ok bool)
}

// errPlanAgain ends a run after a setback. Do then begins another.
var errPlanAgain = errors.New("plan again")

// planAgainOrFail ends a run in which a step has failed.
func (r *run) planAgainOrFail(ctx context.Context, failed error) error {
	s, found := setbackIn(failed)
	if !found || ctx.Err() != nil {
		return r.recordFailure(failed)
	}
	next, ok := s.ruleOut(r.runState)
	if !ok {
		return r.recordFailure(failed)
	}
	return cmp.Or(r.warn(fmt.Sprintf("%s: %v", next, failed)), errPlanAgain)
}

func isSetback(err error) bool {
	_, found := setbackIn(err)
	return found
}

// A failedAttempt is the first failure of a step that has an alternative.
type failedAttempt struct{ error }

func (e failedAttempt) Unwrap() error { return e.error }

func (failedAttempt) ruleOut(*runState) (next string, ok bool) { return "planning again", true }

// asSetback rules the step out at once, so that one new plan covers the failures of all lanes.
func (r *run) asSetback(s plan.Step, failed error) error {
	if user := s.RollsBackPasswordOf; user != "" && !isSetback(failed) {
		// After a killed run, no file may have it. Patroni then stays paused, which keeps the primary.
		if former := plan.AccountOf(r.result.firstView, user).FormerPassword(); former != "" {
			return failedPasswordChange{error: failed, user: user, former: former}
		}
	}
	if !s.HasAlternative {
		return failed
	}
	if s.Host != "" && (errors.Is(failed, host.ErrUnreachable) || !r.view.HostOrZero(s.Host).Reachable()) {
		return r.onFirstFailure(view.Attempt{Host: s.Host}, failed) // the step may work when that host is back
	}
	return r.onFirstFailure(s.Attempt(), failed)
}

func (s *runState) onFirstFailure(attempt view.Attempt, failed error) error {
	if _, hasFailedBefore := s.failedAttempts.LoadOrStore(attempt, true); hasFailedBefore {
		return failed
	}
	return failedAttempt{failed}
}

func (s *runState) attemptsThatFailed() map[view.Attempt]bool {
	all := map[view.Attempt]bool{}
	for attempt := range s.failedAttempts.Range {
		all[attempt.(view.Attempt)] = true
	}
	return all
}

func setbackIn(err error) (s setback, found bool) {
	if s, found = errors.AsType[setback](err); found {
		return s, true
	}
	donor, found := errors.AsType[perform.DonorError](err)
	return failedDonor{donor}, found
}

// A failedDonor is the setback of a copy of the data that gave no valid snapshot.
type failedDonor struct{ perform.DonorError }

// ruleOut keeps the donor's first failure for later Views.
func (e failedDonor) ruleOut(s *runState) (next string, ok bool) {
	if s.failedDonors[e.Host] != "" {
		return "", false
	}
	s.failedDonors[e.Host] = textfmt.FirstLine(e.Error())
	return "the data on " + e.Host + " cannot be used, trying another member", true
}

// A failedPasswordChange is a setback after which the next plan puts a user's former password back.
type failedPasswordChange struct {
	error
	user, former string
}

func (e failedPasswordChange) Unwrap() error { return e.error }

func (e failedPasswordChange) ruleOut(s *runState) (next string, ok bool) {
	isFirst := len(s.formerPasswords) == 0
	s.formerPasswords = map[string]string{e.user: e.former}
	return "putting the password of " + e.user + " back", isFirst
}
