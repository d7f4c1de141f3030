package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The phases of a run know no particular client of etcd. They call the hooks in this file.

// recordTestedEdits records the edits with which a vip-manager is seen to work.
func (cc clientChecker) recordTestedEdits(v view.View) error {
	return cc.observer.StateDir().RecordTestedEdits(step.HostsWithWorkingEdit(v))
}

// recordBeforeSteps records what the steps may hide. One may restart a vip-manager. A host that
// is unreachable now may be back at the end, and would then seem to use another cluster.
func (cc clientChecker) recordBeforeSteps(v view.View) error {
	if err := cc.recordTestedEdits(v); err != nil {
		return err
	}
	return recordPendingUpdates(cc.observer, cc.procedure, v)
}

// recordAfterSteps records which clients are up to date.
func (cc clientChecker) recordAfterSteps(v view.View) error {
	return errors.Join(
		recordPendingUpdates(cc.observer, cc.procedure, v),
		completeAddressChanges(cc.observer.StateDir(), v),
		cc.observer.StateDir().RecordAppliedReloads(v),
		cc.recordTestedEdits(v),
		cc.observer.StateDir().MergeClientUpdates(),
	)
}

// recordWithoutSteps makes the records that a killed run may not have made.
func (cc clientChecker) recordWithoutSteps(v view.View) error {
	if !v.Exists() {
		return nil
	}
	return errors.Join(
		recordPendingUpdates(cc.observer, cc.procedure, v),
		completeAddressChanges(cc.observer.StateDir(), v),
		cc.recordTestedEdits(v),
		cc.observer.StateDir().MergeClientUpdates(),
	)
}

// safeguards returns the safeguards that the clients add to those of the first change.
func (cc clientChecker) safeguards(ctx context.Context, pl plan.Plan, v view.View) []plan.Safeguard {
	return slices.Concat(
		cc.patronisCanReconnect(ctx, pl, v),
		cc.patronisAcceptCerts(ctx, pl, v),
		cc.passwordsMatch(ctx, v),
	)
}
