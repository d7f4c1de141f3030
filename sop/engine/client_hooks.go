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
func (r *run) recordTestedEdits(v view.View) error {
	return r.observer.StateDir().RecordTestedEdits(step.HostsWithWorkingEdit(v))
}

// recordClientsBeforeSteps records what the steps may hide. One may restart a vip-manager. A host that
// is unreachable now may be back at the end, and would then seem to use another cluster.
func (r *run) recordClientsBeforeSteps() error {
	if r.plan.ReadOnly {
		return nil
	}
	if err := r.recordTestedEdits(r.view); err != nil {
		return err
	}
	return recordPendingUpdates(r.observer, r.procedure, r.view)
}

// recordClientsAfterSteps records which clients are up to date.
func (r *run) recordClientsAfterSteps() error {
	if r.plan.ReadOnly {
		return nil
	}
	return errors.Join(
		recordPendingUpdates(r.observer, r.procedure, r.view),
		completeAddressChanges(r.observer.StateDir(), r.view),
		r.observer.StateDir().RecordAppliedReloads(r.view),
		r.recordTestedEdits(r.view),
		r.observer.StateDir().MergeClientUpdates(),
	)
}

// recordClientsWithoutSteps makes the records that a killed run may not have made.
func (r *run) recordClientsWithoutSteps() error {
	if r.plan.ReadOnly || !r.view.Exists() {
		return nil
	}
	return errors.Join(
		recordPendingUpdates(r.observer, r.procedure, r.view),
		completeAddressChanges(r.observer.StateDir(), r.view),
		r.recordTestedEdits(r.view),
		r.observer.StateDir().MergeClientUpdates(),
	)
}

// clientSafeguards returns the safeguards that the clients add to those of the first change.
func (r *run) clientSafeguards(ctx context.Context) []plan.Safeguard {
	return slices.Concat(
		r.patronisCanReconnect(ctx, r.view),
		r.patronisAcceptCerts(ctx, r.view),
		r.passwordsMatch(ctx, r.view),
	)
}

// judgeClients returns an error if the run would leave a client that it has acted on out of service.
func (r *run) judgeClients(ctx context.Context) (err error) {
	r.view, err = r.checkPostgres(ctx, r.view)
	r.result.View = r.view
	return err
}
