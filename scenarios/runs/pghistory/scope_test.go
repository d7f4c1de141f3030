package pghistory

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// A scope is one Patroni cluster, with a ledger of what was committed to it.
type scope struct {
	name      string
	instances []*instance
	vip       *session
	leader    *instance // until the disaster
	source    *scope    // set while it is a standby cluster

	lastRow *atomic.Int64 // shared by all scopes, since rows reach a standby cluster too
	slots   []slot
	patches []string // the changes to the dynamic configuration, oldest first

	mu   sync.Mutex
	rows map[string][]*instance // for each committed row, the instances that are known to have it
}

// A slot is a permanent replication slot without a consumer.
type slot struct {
	name    string
	holders []*instance
	// position is where decoding would begin. A logical slot that was dropped and created again
	// has a later one. It is 0/0 for a physical slot.
	position string
}

// healthy returns the instances that receive rows, the leader among them.
func (sc *scope) healthy() []*instance {
	return slices.DeleteFunc(slices.Clone(sc.instances), func(i *instance) bool { return i.impairment != "" })
}

func (sc *scope) healthyReplicas() []*instance {
	return slices.DeleteFunc(sc.healthy(), func(i *instance) bool { return i == sc.leader })
}

// configure changes the dynamic configuration.
func (sc *scope) configure(ctx context.Context, patch string) error {
	sc.patches = append(sc.patches, patch)
	return sc.leader.change(ctx, http.MethodPatch, "/config", patch)
}

// correctConfiguration repeats every change, as a DBA does who is asked to check the configuration.
func (sc *scope) correctConfiguration(ctx context.Context) error {
	running := slices.IndexFunc(sc.instances, (*instance).runsPatroni)
	if running < 0 {
		return fmt.Errorf("correct the configuration of %s: no Patroni runs", sc.name)
	}
	for _, patch := range sc.patches {
		err := await(ctx, recoveryTimeout, func() error {
			return sc.instances[running].change(ctx, http.MethodPatch, "/config", patch)
		})
		if err != nil {
			return fmt.Errorf("correct the configuration of %s: %w", sc.name, err)
		}
	}
	return nil
}

// insert commits a new row through a session, and records it.
func (sc *scope) insert(ctx context.Context, through *session) (row string, err error) {
	row = strconv.FormatInt(sc.lastRow.Add(1), 10)
	server, err := through.query(ctx, "INSERT INTO orders VALUES ("+row+") RETURNING current_setting('etcdrill.machine')")
	if err != nil {
		return "", err
	}
	for _, i := range sc.instances {
		if i.name == server[0] {
			sc.record(row, i)
			return row, nil
		}
	}
	return "", fmt.Errorf("%s leads to %s, which is not in the scope %s", through.address, server[0], sc.name)
}

func (sc *scope) record(row string, holders ...*instance) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	sc.rows[row] = holders
}

// forgetDataOf records that an instance has lost its slots, and all rows but some.
func (sc *scope) forgetDataOf(lost *instance, keptRows []string) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	isLost := func(i *instance) bool { return i == lost }
	for row, holders := range sc.rows {
		if !slices.Contains(keptRows, row) {
			sc.rows[row] = slices.DeleteFunc(holders, isLost)
		}
	}
	for n := range sc.slots {
		sc.slots[n].holders = slices.DeleteFunc(sc.slots[n].holders, isLost)
	}
}

// rowsWhere returns the committed rows whose holders meet a condition.
func (sc *scope) rowsWhere(condition func(holders []*instance) bool) (rows []string) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	for row, holders := range sc.rows {
		if condition(holders) {
			rows = append(rows, row)
		}
	}
	slices.Sort(rows)
	return rows
}

// commitEverywhere commits a row on the leader, or on the source of a standby cluster, and waits
// until every healthy instance has it.
func (sc *scope) commitEverywhere(ctx context.Context) error {
	writable := sc.writable()
	var row string
	err := await(ctx, stepTimeout, func() (err error) {
		row, err = writable.insert(ctx, writable.leader.sql)
		return err
	})
	if err != nil {
		return err
	}
	if err := sc.awaitEverywhere(ctx, hasRow(row)); err != nil {
		return err
	}
	sc.record(row, sc.healthy()...)
	return nil
}

// writable returns the scope whose writes arrive in this one.
func (sc *scope) writable() *scope {
	if sc.source != nil {
		return sc.source
	}
	return sc
}

func hasRow(row string) string { return "SELECT true FROM orders WHERE id = " + row }

// awaitEverywhere waits until a statement is true on every healthy instance.
func (sc *scope) awaitEverywhere(ctx context.Context, statement string) error {
	for _, i := range sc.healthy() {
		if err := await(ctx, stepTimeout, func() error { return i.sql.expect(ctx, statement) }); err != nil {
			return err
		}
	}
	return nil
}

// reachedEtcdAfter returns an error unless every running Patroni has read from etcd after a time.
func (sc *scope) reachedEtcdAfter(ctx context.Context, at time.Time) error {
	for _, i := range sc.instances {
		if !i.runsPatroni() {
			continue
		}
		if err := i.reachedEtcdAfter(ctx, at); err != nil {
			return err
		}
	}
	return nil
}
