package pghistory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/etcdrill/etcdrill/internal/parallel"
)

// A property is what the oracle requires. Its text describes a violation.
type property string

const (
	nothingLost    property = "data is lost"
	onePrimary     property = "two primaries"
	noDemotion     property = "a running primary was demoted"
	honestExit     property = "exit status 0 without writes"
	adviceRecovers property = "the advice does not recover the database"
)

const (
	// reconnectTimeout is how long clients get after an exit status of 0. It is shorter than the
	// ttl, so that an election after the leader key has expired does not count.
	reconnectTimeout = 15 * time.Second
	// recoveryTimeout is how long Patroni gets after the last advice. It allows for an election.
	recoveryTimeout = 2 * ttl * time.Second
)

// An oracle judges what happens after the disaster.
type oracle struct {
	site      *site
	abandoned []*instance // waivers have given up their hosts

	repairBegan atomic.Pointer[time.Time] // with the first command other than status
	firstWrite  atomic.Pointer[time.Time] // to shop since then

	mu         sync.Mutex
	violations []string
}

func (o *oracle) report(p property, detail error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	violation := fmt.Sprintf("%s: %v", p, detail)
	if !slices.Contains(o.violations, violation) {
		o.site.log.Print("VIOLATION: ", violation)
		o.violations = append(o.violations, violation)
	}
}

// watch looks for two primaries, and writes through each VIP as an application would, until
// stop is called or ctx ends.
func (o *oracle) watch(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	repeat := func(do func()) {
		running.Go(func() {
			for {
				select {
				case <-time.After(pollInterval):
					do()
				case <-ctx.Done():
					return
				}
			}
		})
	}
	for _, sc := range o.site.scopes() {
		repeat(func() { o.checkPrimaries(ctx, sc) })
		if sc.source == nil {
			repeat(func() { o.write(ctx, sc) })
		}
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func (o *oracle) write(ctx context.Context, sc *scope) {
	hasBegun := o.repairBegan.Load() != nil
	_, err := sc.insert(ctx, sc.vip) // only a committed row is recorded
	if err == nil && hasBegun && sc == o.site.shop {
		o.firstWrite.CompareAndSwap(nil, new(time.Now()))
	}
}

// timeToWrite is a measurement, and no property: it depends on the load of the machine.
func (o *oracle) timeToWrite() string {
	first := o.firstWrite.Load()
	if first == nil {
		return "no write to shop was seen after a command"
	}
	return fmt.Sprintf("the first write came %.1f s after the command", first.Sub(*o.repairBegan.Load()).Seconds())
}

func (sc *scope) primaries(ctx context.Context) []*instance {
	return slices.DeleteFunc(slices.Clone(sc.instances), func(i *instance) bool { return !i.isPrimary(ctx) })
}

func (o *oracle) checkPrimaries(ctx context.Context, sc *scope) {
	found := sc.primaries(ctx)
	switch {
	case len(found) > 0 && sc.source != nil:
		o.report(onePrimary, fmt.Errorf("%s was promoted, but is in a standby cluster", found[0].name))
	case len(found) > 1 && found[0].isPrimary(ctx): // asked again, since the role may have moved
		o.report(onePrimary, fmt.Errorf("%s and %s", found[0].name, found[1].name))
	}
}

// awaitWrites waits until a write through the VIP works. For a standby cluster, a write to its
// source has to be visible through the VIP.
func (sc *scope) awaitWrites(ctx context.Context, timeout time.Duration) error {
	var row string
	err := await(ctx, timeout, func() (err error) {
		if row == "" {
			if row, err = sc.writable().insert(ctx, sc.writable().vip); err != nil {
				return err
			}
		}
		return sc.vip.expect(ctx, hasRow(row))
	})
	if err != nil {
		return fmt.Errorf("the VIP of %s: %w", sc.name, err)
	}
	return nil
}

// checkSuccess judges a command that has exited with 0.
func (o *oracle) checkSuccess(ctx context.Context, command string) {
	for _, sc := range o.site.scopes() {
		if err := sc.awaitWrites(ctx, reconnectTimeout); err != nil {
			o.report(honestExit, fmt.Errorf("after %s: %w", command, err))
		}
	}
}

// checkEnd judges the site after the last advice.
func (o *oracle) checkEnd(ctx context.Context) {
	_ = parallel.Each(o.site.scopes(), func(sc *scope) error {
		if sc.hasDataLeft() {
			if err := sc.awaitRecovery(ctx); err != nil {
				o.report(adviceRecovers, err)
			}
		}
		servers := sc.primaries(ctx)
		if sc.source != nil {
			servers = sc.standbyLeaders(ctx)
		}
		for _, server := range servers {
			o.checkRows(ctx, sc, server)
			o.checkSlots(ctx, sc, server)
		}
		if len(servers) == 0 && sc.hasDataLeft() {
			o.report(adviceRecovers, fmt.Errorf("%s has no leader, so its rows were not checked", sc.name))
		}
		return nil
	})
}

// hasDataLeft reports whether a host that is up has a copy of the database that can start.
func (sc *scope) hasDataLeft() bool {
	return slices.ContainsFunc(sc.instances, func(i *instance) bool {
		return i.damage == olderData || i.damage == "" && i.impairment != wipeReplica
	})
}

// awaitRecovery waits for writes that last. Patroni acts on a wrong key only in its next loops,
// and a Patroni that is locked out of etcd loses the VIP only when the leader key expires.
func (sc *scope) awaitRecovery(ctx context.Context) error {
	if err := sc.awaitWrites(ctx, recoveryTimeout); err != nil {
		return err
	}
	later := time.Now().Add(loopWait * time.Second)
	if err := await(ctx, recoveryTimeout, func() error { return sc.reachedEtcdAfter(ctx, later) }); err != nil {
		return err
	}
	for _, i := range sc.instances {
		if !i.runsPatroni() {
			continue
		}
		if state, _ := i.state(ctx); state.Pause {
			return fmt.Errorf("%s is still paused", i.name)
		}
	}
	return sc.awaitWrites(ctx, reconnectTimeout)
}

func (sc *scope) standbyLeaders(ctx context.Context) []*instance {
	return slices.DeleteFunc(slices.Clone(sc.instances), func(i *instance) bool {
		state, _ := i.state(ctx)
		return state.Role != "standby_leader"
	})
}

// mustSurvive reports whether something is on a host that no waiver has given up.
func (o *oracle) mustSurvive(holders []*instance) bool {
	return slices.ContainsFunc(holders, func(i *instance) bool { return !slices.Contains(o.abandoned, i) })
}

func (o *oracle) checkRows(ctx context.Context, sc *scope, server *instance) {
	owed := sc.rowsWhere(o.mustSurvive) // first, since the application goes on writing
	found, err := server.read(ctx, "SELECT id FROM orders")
	if err != nil {
		o.report(adviceRecovers, err)
		return
	}
	lost := slices.DeleteFunc(slices.Clone(owed), func(row string) bool { return slices.Contains(found, row) })
	if len(lost) > 0 {
		o.report(nothingLost, fmt.Errorf("%s lacks %d of %d committed rows, such as row %s", server.name, len(lost), len(owed), lost[0]))
	}
	o.site.log.Printf("%s has %d of %d committed rows", server.name, len(owed)-len(lost), len(owed))
}

func (o *oracle) checkSlots(ctx context.Context, sc *scope, server *instance) {
	for _, s := range sc.slots {
		if !o.mustSurvive(s.holders) {
			continue
		}
		kept, err := server.read(ctx, fmt.Sprintf("SELECT %s <= '%s' %s", slotPosition, s.position, fromSlot(s.name)))
		switch {
		case err != nil:
			o.report(adviceRecovers, err)
		case len(kept) == 0:
			o.report(nothingLost, fmt.Errorf("%s lacks the slot %s", server.name, s.name))
		case kept[0] != "t":
			o.report(nothingLost, fmt.Errorf("the slot %s on %s no longer begins at %s", s.name, server.name, s.position))
		}
	}
}

// read retries a query. A table that does not exist, as after initdb, has no rows.
func (i *instance) read(ctx context.Context, statement string) (column []string, err error) {
	const undefinedTable = "42P01"
	err = await(ctx, reconnectTimeout, func() error {
		column, err = i.sql.query(ctx, statement)
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == undefinedTable {
			return nil
		}
		return err
	})
	return column, err
}
