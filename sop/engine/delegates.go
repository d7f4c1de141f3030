package engine

// A run is the loop: observe, plan, guard, act, wait, record. It calls a type of its own for each other job.
// Those take a View and return the newer one, so only the run decides which View it goes on with. They are
// made for each call, because a lane has its own observer, and a run may plan again.

func (r *run) safeguards() safeguardChecker { return r.checkerFor(r.plan) }

func (r *run) locker() locker { return locker{r.waiter} }

func (r *run) clients() clientChecker { return clientChecker{r.waiter, r.accepted} }

func (r *run) rollback() rollback {
	return rollback{waiter: r.waiter, states: r.states, clients: r.clients(), apply: r.applyUndo}
}

func (r *run) changes() changeTracker {
	return changeTracker{waiter: r.waiter, plan: r.plan, states: r.states, clients: r.clients(), rollback: r.rollback()}
}

func (r *run) trials() trialStarter {
	return trialStarter{waiter: r.waiter, plan: r.plan, states: r.states, triedData: r.triedData, rollback: r.rollback()}
}
