package output

import (
	"maps"
	"time"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// Every run waits: a new member refuses connections until it has started. A wait is news only once it
// has taken longer than usual.

const (
	// usualWait covers the start of a member, and etcd's HealthInterval.
	usualWait = 10 * time.Second
	// usualPatroniWait covers two of Patroni's loops.
	usualPatroniWait = 25 * time.Second
)

// usualTime returns how long the wait of a record takes in a good run.
func usualTime(r journal.Record) time.Duration {
	isPartOfEveryRun := r.Step > 0 || r.Safeguard != "" || r.Etcd
	switch {
	case !isPartOfEveryRun, r.StepID == plan.StepSoak: // such as another run's lock; the user has asked for a soak
		return 0
	case r.Safeguard == safeguard.StaleClients: // the user may have to move those clients
		return 0
	case r.StepID == plan.StepReloadPatroni, r.StepID == plan.StepCheckPostgres:
		return usualPatroniWait
	}
	return usualWait
}

// A waiter is a step or a safeguard that waits.
type waiter struct {
	step        int // 0 for a safeguard
	title, host string
}

// waitStarts has the time at which each waiter began to wait.
type waitStarts map[waiter]time.Time

// follow returns for how long the waiter of a record has waited.
func (w waitStarts) follow(r journal.Record) time.Duration {
	if r.State != journal.Waiting { // a safeguard may wait again before the next step
		maps.DeleteFunc(w, func(who waiter, _ time.Time) bool { return who.step == 0 || who.step == r.Step })
		return 0
	}
	who := waiter{r.Step, r.Title, r.Host}
	if _, waits := w[who]; !waits {
		w[who] = r.Time
	}
	return r.Time.Sub(w[who])
}
