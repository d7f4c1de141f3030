package pghistory

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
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
	case failover:
		return sc.failOver(ctx)
	case walSwitch:
		_, err := sc.writable().leader.sql.query(ctx, "SELECT pg_switch_wal()")
		return err
	case reinit:
		return sc.reinitialize(ctx, sc.healthyReplicas()[0])
	}
	replica := sc.healthyReplicas()[0]
	replica.impairment = e
	switch e {
	case lagReplica:
		return sc.cutReplication(ctx, replica)
	case wipeReplica:
		return sc.wipe(ctx, replica)
	case drill:
		return replica.promoteByHand(ctx)
	case startAlone:
		return replica.startWithoutPromotion(ctx)
	case noFailover:
		// Patroni drops the logical slots of a replica that cannot be promoted.
		sc.forgetDataOf(replica, sc.rowsWhere(func([]*instance) bool { return true }))
		return replica.setNoFailover(ctx, true)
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
			if next.leads(ctx) {
				sc.leader = next
				return nil
			}
		}
		return errors.Join(errors.New("no replica has become the leader"), refusals)
	})
}

func (i *instance) leads(ctx context.Context) bool {
	state, err := i.state(ctx)
	return err == nil && (state.Role == "primary" || state.Role == "standby_leader")
}

// failOver leaves the old leader stopped.
func (sc *scope) failOver(ctx context.Context) error {
	// In synchronous mode, Patroni needs some loops to choose a standby that may take over.
	later := time.Now().Add(2 * loopWait * time.Second)
	if err := await(ctx, stepTimeout, func() error { return sc.reachedEtcdAfter(ctx, later) }); err != nil {
		return err
	}
	sc.leader.impairment = failover
	if err := sc.leader.stopPatroni(ctx); err != nil {
		return err
	}
	return await(ctx, stepTimeout, func() error {
		for _, next := range sc.healthy() {
			if next.leads(ctx) {
				sc.leader = next
				return nil
			}
		}
		return errors.New("no replica has become the leader")
	})
}

func (sc *scope) reinitialize(ctx context.Context, replica *instance) error {
	const mark = "/pg/data/global/pgsql_tmp_before_reinit"
	if err := replica.shell(ctx, "install -o postgres /dev/null "+mark); err != nil {
		return err
	}
	err := await(ctx, stepTimeout, func() error {
		return replica.change(ctx, http.MethodPost, "/reinitialize", `{"force": true}`)
	})
	if err != nil {
		return err
	}
	if err := await(ctx, stepTimeout, func() error { return replica.shell(ctx, "test ! -e "+mark) }); err != nil {
		return err
	}
	for _, s := range sc.slots {
		if err := sc.awaitEverywhere(ctx, slotIsReady(s.name)); err != nil {
			return err
		}
	}
	return nil
}

// promoteByHand leaves a stopped primary on a timeline of its own. Nobody needs its rows.
func (i *instance) promoteByHand(ctx context.Context) error {
	return i.byHand(ctx, startByHand+"pg_ctl promote -D /pg/data\n"+writeAndStop)
}

// startWithoutPromotion leaves what looks like a stopped replica that is ahead of its primary.
// It has written its own rows on the primary's timeline, and nobody needs those.
func (i *instance) startWithoutPromotion(ctx context.Context) error {
	return i.byHand(ctx, "rm /pg/data/standby.signal\n"+startByHand+writeAndStop+"touch /pg/data/standby.signal")
}

const (
	startByHand  = "pg_ctl start -D /pg/data -l /tmp/drill.log -o -csynchronous_commit=local\n"
	writeAndStop = `psql -c "CREATE TABLE drill AS SELECT generate_series(1, 50000)"
pg_ctl stop -D /pg/data
`
)

// byHand stops Patroni, and runs a script as the user postgres.
func (i *instance) byHand(ctx context.Context, script string) error {
	if err := i.stopPatroni(ctx); err != nil {
		return err
	}
	const asPostgres = `cd /tmp; runuser -u postgres -- sh -ec 'PATH=$(echo /usr/lib/postgresql/*/bin):$PATH; %s'`
	return i.shell(ctx, fmt.Sprintf(asPostgres, script))
}

func (i *instance) setNoFailover(ctx context.Context, forbidden bool) error {
	const edit = "sed -i --follow-symlinks 's/nofailover: .*/nofailover: %t/' %s; systemctl reload patroni"
	if err := i.shell(ctx, fmt.Sprintf(edit, forbidden, postgres.PatroniPath)); err != nil {
		return err
	}
	return await(ctx, stepTimeout, func() error {
		state, err := i.state(ctx)
		if err == nil && state.Tags.NoFailover != forbidden {
			return fmt.Errorf("%s has not read its tags yet", i.name)
		}
		return err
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
	if err := sc.awaitEverywhere(ctx, slotIsReady(name)); err != nil {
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

func slotIsReady(name string) string {
	return "SELECT slot_type = 'physical' OR confirmed_flush_lsn IS NOT NULL " + fromSlot(name)
}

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
	sc.forgetDataOf(replica, nil)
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
