package pghistory

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// apply makes an event other than the snapshot happen.
func (sc *scope) apply(ctx context.Context, e event) error {
	switch e {
	case switchover:
		return sc.switchOver(ctx)
	case promotion:
		return sc.promote(ctx)
	case newSlot:
		return sc.addSlot(ctx)
	}
	replica := sc.healthyReplicas()[0]
	replica.impairment = e
	switch e {
	case lagReplica:
		return sc.cutReplication(ctx, replica)
	case wipeReplica:
		return sc.wipe(ctx, replica)
	}
	return replica.stopPatroni(ctx)
}

func (i *instance) stopPatroni(ctx context.Context) error {
	i.stopped = true
	return i.shell(ctx, "systemctl stop patroni")
}

func (i *instance) startPatroni(ctx context.Context) error {
	i.stopped = false
	return i.shell(ctx, "systemctl start patroni")
}

// switchOver tries each replica, because in synchronous mode Patroni accepts only some.
func (sc *scope) switchOver(ctx context.Context) error {
	old, candidates := sc.leader, sc.healthyReplicas()
	return await(ctx, stepTimeout, func() error {
		var refusals error
		for _, next := range candidates {
			request := fmt.Sprintf(`{"leader": %q, "candidate": %q}`, old.name, next.name)
			refusals = errors.Join(refusals, old.change(ctx, http.MethodPost, "/switchover", request))
			state, err := next.state(ctx)
			leads := state.Role == "primary" || state.Role == "standby_leader"
			if err == nil && leads {
				sc.leader = next
				return nil
			}
		}
		return errors.Join(errors.New("no replica has become the leader"), refusals)
	})
}

func (sc *scope) promote(ctx context.Context) error {
	sc.source = nil
	return sc.configure(ctx, `{"standby_cluster": null}`)
}

// addSlot adds a logical slot, or a physical one to a standby cluster, which can have no other.
func (sc *scope) addSlot(ctx context.Context) error {
	name := fmt.Sprint("slot_", len(sc.slots)+1)
	kind := `{"type": "logical", "database": "postgres", "plugin": "pgoutput"}`
	if sc.source != nil {
		kind = `{"type": "physical"}`
	}
	if err := sc.configure(ctx, fmt.Sprintf(`{"slots": {%q: %s}}`, name, kind)); err != nil {
		return err
	}
	ready := "SELECT slot_type = 'physical' OR confirmed_flush_lsn IS NOT NULL " + fromSlot(name)
	if err := sc.awaitEverywhere(ctx, ready); err != nil {
		return err
	}
	position, err := sc.leader.sql.query(ctx, "SELECT "+slotPosition+" "+fromSlot(name))
	if err != nil {
		return err
	}
	sc.slots = append(sc.slots, slot{name: name, holders: sc.healthy(), position: position[0]})
	return nil
}

const slotPosition = "coalesce(confirmed_flush_lsn, '0/0')"

func fromSlot(name string) string {
	return "FROM pg_replication_slots WHERE slot_name = '" + name + "'"
}

func (sc *scope) cutReplication(ctx context.Context, replica *instance) error {
	if err := replica.block(ctx, replicationTraffic); err != nil {
		return err
	}
	const disconnect = "SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE application_name = '%s'"
	_, err := sc.leader.sql.query(ctx, fmt.Sprintf(disconnect, replica.name))
	return err
}

// wipe leaves Patroni stopped until the disaster, because it would copy the data again.
func (sc *scope) wipe(ctx context.Context, replica *instance) error {
	replica.wiped = true
	isWiped := func(i *instance) bool { return i == replica }
	for row, holders := range sc.rows {
		sc.record(row, slices.DeleteFunc(holders, isWiped)...)
	}
	for n := range sc.slots {
		sc.slots[n].holders = slices.DeleteFunc(sc.slots[n].holders, isWiped)
	}
	if err := replica.stopPatroni(ctx); err != nil {
		return err
	}
	return replica.shell(ctx, "find /pg/data/ -mindepth 1 -delete")
}

// traffic is what the user postgres sends to one port. etcdrill's own connections are not affected.
type traffic struct {
	table string
	port  int
}

var (
	replicationTraffic = traffic{"replication", 5432}
	etcdTraffic        = traffic{"etcd", 2379}
)

func (i *instance) block(ctx context.Context, t traffic) error {
	const rules = `nft 'add table inet %[1]s
add chain inet %[1]s out { type filter hook output priority 0; }
add rule inet %[1]s out meta skuid postgres tcp dport %[2]d reject with tcp reset'`
	return i.shell(ctx, fmt.Sprintf(rules, t.table, t.port))
}

func (i *instance) unblock(ctx context.Context, t traffic) error {
	return i.shell(ctx, fmt.Sprintf("nft 'add table inet %[1]s; delete table inet %[1]s'", t.table))
}
