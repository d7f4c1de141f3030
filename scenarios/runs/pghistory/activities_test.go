package pghistory

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// TestActivities takes one pair of instances through every activity. Each is held until status has named it, and
// until every command that status prints has been run. The activity must then still be under way.
func TestActivities(t *testing.T) {
	testenv.Slow(t)
	needDocker(t)
	t.Parallel()
	ctx := interruptible(t)
	h, err := parse("failsafe=off")
	require.NoError(t, err)
	tour := &tour{t: t, ctx: ctx, admin: newOperator(ctx, t, h, binaryUnderTest(t))}

	tour.bootstrap()
	shop := tour.admin.site.shop
	first, second := shop.instances[0], shop.instances[1]
	tour.isSettled(first, second)

	tour.restart(second)
	tour.crash(second, "starting")
	tour.damageAndCopy(second)
	tour.isSettled(first, second)

	tour.restart(first)
	tour.crash(first, "in crash recovery")
	tour.isSettled(first, second)

	tour.switchOver(first, second)
	tour.isSettled(second, first)

	tour.failOverAndRewind(second, first)
	tour.isSettled(first, second)

	tour.stopUnderPause(first, second)
	tour.isSettled(first, second)

	tour.do(shop.configure(ctx, `{"standby_cluster": {"restore_command": "false"}}`))
	tour.awaitActivity(first, "standby leader")
}

// A tour is the state of TestActivities. Its methods end the test at the first error.
type tour struct {
	t     *testing.T
	ctx   context.Context
	admin *operator
}

func (x *tour) do(err error) {
	x.t.Helper()
	require.NoError(x.t, err)
}

func (x *tour) shell(i *instance, script string) {
	x.t.Helper()
	x.do(i.shell(x.ctx, script))
}

// A statusReport is the part of status -json that the tour reads.
type statusReport struct {
	text     string
	Postgres []struct {
		Primary    string
		Activities map[string]string
	}
	Diagnoses []struct{ ID, Severity string }
}

func (x *tour) status() (report statusReport, err error) {
	result, err := x.admin.etcdrill(x.ctx, "status", "-sudo", "-json")
	if err != nil {
		return report, err
	}
	report.text = result.stdout
	if err := json.Unmarshal([]byte(result.stdout), &report); err != nil {
		return report, err
	}
	if len(report.Postgres) != 1 {
		return report, fmt.Errorf("status lists %d PostgreSQL clusters", len(report.Postgres))
	}
	return report, nil
}

func (r statusReport) checkActivity(host, wanted string) error {
	if named := r.Postgres[0].Activities[host]; named != wanted {
		return fmt.Errorf("status says that %s is %s, and not %s", host, named, wanted)
	}
	return nil
}

func (r statusReport) problems() (ids []string) {
	for _, d := range r.Diagnoses {
		if d.Severity != "info" {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

func (x *tour) awaitActivity(i *instance, wanted string) (report statusReport) {
	x.t.Helper()
	x.admin.site.log.Printf("%s should be %s", i.Host(), wanted)
	x.do(await(x.ctx, stepTimeout, func() (err error) {
		if report, err = x.status(); err != nil {
			return err
		}
		return report.checkActivity(i.Host(), wanted)
	}))
	require.NotContains(x.t, report.problems(), "postgres-second-primary", "while %s is %s", i.Host(), wanted)
	acceptsWrites := wanted == "primary" || wanted == "standby leader"
	require.Equal(x.t, acceptsWrites, report.Postgres[0].Primary == i.Host(), "whether %s is the primary while it is %s", i.Host(), wanted)
	return report
}

// followAll runs every remedy and every choice of a report.
func (x *tour) followAll(report statusReport) {
	advice, err := adviceIn(report.text, func(string) bool { return true })
	x.do(err)
	for _, commands := range advice {
		for _, command := range commands {
			_, err := x.admin.etcdrill(x.ctx, command...)
			x.do(err)
		}
	}
}

// isHeldIn checks that status names an activity, and that none of its commands interrupts it.
func (x *tour) isHeldIn(i *instance, activity string) statusReport {
	x.t.Helper()
	patroni := func() string {
		pid, err := i.Run(x.ctx, "systemctl", "show", "-p", "MainPID", "patroni")
		x.do(err)
		return pid
	}
	report := x.awaitActivity(i, activity)
	before := patroni()
	x.followAll(report)
	after, err := x.status()
	x.do(err)
	x.do(after.checkActivity(i.Host(), activity))
	require.Equal(x.t, before, patroni(), "the advice has restarted Patroni")
	return after
}

// isSettled checks that both instances have every row.
func (x *tour) isSettled(primary, replica *instance) {
	x.t.Helper()
	shop := x.admin.site.shop
	shop.leader = primary
	x.do(shop.commitEverywhere(x.ctx))
	all := fmt.Sprintf("SELECT count(*) >= %d FROM orders", len(shop.rows))
	x.do(shop.awaitEverywhere(x.ctx, all))
	x.do(x.awaitActivity(primary, "primary").checkActivity(replica.Host(), "replica"))
}

const (
	programs = "/usr/lib/postgresql/17/bin/"
	// holdScript waits while a file exists.
	holdScript = `while [ -e /tmp/hold-$1 ]; do sleep 0.2; done`
	// originFile is read by every start of PostgreSQL, before the first connection.
	originFile = "/pg/data/pg_logical/replorigin_checkpoint"
)

// holdProgram makes one of PostgreSQL's programs wait before it begins its work.
func (x *tour) holdProgram(i *instance, name string) (release func()) {
	const install = `cd %[1]s; touch /tmp/hold-%[2]s; mv %[2]s %[2]s.real
printf '%%s\n' '#!/bin/sh' '[ $# -lt 2 ] || (set -- %[2]s; %[3]s)' 'exec %[1]s%[2]s.real "$@"' > %[2]s; chmod 755 %[2]s`
	x.shell(i, fmt.Sprintf(install, programs, name, holdScript))
	return func() { x.shell(i, "rm /tmp/hold-"+name) }
}

// holdStart makes the next start wait, by putting a pipe in the place of originFile. It has to be followed by a
// crash, because a checkpoint would replace the pipe.
func (x *tour) holdStart(i *instance) (release func()) {
	x.shell(i, fmt.Sprintf("mv %[1]s /pg/tmp/origin; mkfifo %[1]s; chown postgres %[1]s", originFile))
	return func() {
		x.shell(i, fmt.Sprintf("exec 3>%[1]s; cp -p /pg/tmp/origin /pg/tmp/copy; mv /pg/tmp/copy %[1]s; cat /pg/tmp/origin >&3", originFile))
	}
}

// holdStop makes the next stop wait for a process that is suspended.
func (x *tour) holdStop(i *instance) (release func()) {
	x.shell(i, "pkill -STOP -f '^postgres: .*background writer'")
	return func() { x.shell(i, "pkill -CONT -f '^postgres: .*background writer'") }
}

// request sends Patroni a request that is answered only when its action has ended.
func (x *tour) request(i *instance, path, body string) (wait func()) {
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		_ = i.change(x.ctx, http.MethodPost, path, body) // Patroni may give up waiting; the tour checks the result
	}()
	return func() { <-answered }
}

func (x *tour) bootstrap() {
	s := x.admin.site
	x.do(x.admin.prepare(x.ctx, s.createCluster()...))
	first := &instance{Machine: s.machines(s.hostsOf("shop"))[0]}
	release := x.holdProgram(first, "initdb")
	started := make(chan error, 1)
	go func() { started <- s.startScopes(x.ctx) }()
	x.isHeldIn(first, "bootstrapping")
	release()
	x.do(<-started)
	x.do(s.shop.configure(x.ctx, `{"primary_start_timeout": 300}`))
}

func (x *tour) restart(i *instance) {
	release := x.holdStop(i)
	wait := x.request(i, "/restart", "{}")
	x.do(await(x.ctx, stepTimeout, func() error { return i.shell(x.ctx, "grep -q stopping /pg/data/postmaster.pid") }))
	x.isHeldIn(i, "restarting")
	release()
	wait()
}

// crash kills PostgreSQL, which Patroni then starts again.
func (x *tour) crash(i *instance, activity string) {
	x.do(await(x.ctx, stepTimeout, func() error { return i.sql.expect(x.ctx, "SELECT true") }))
	release := x.holdStart(i)
	x.shell(i, "pkill -KILL -x postgres")
	x.do(await(x.ctx, stepTimeout, func() error { return i.shell(x.ctx, "grep -q starting /pg/data/postmaster.pid") }))
	x.isHeldIn(i, activity)
	release()
	x.do(await(x.ctx, stepTimeout, func() error { return i.sql.expect(x.ctx, "SELECT true") }))
}

// damageAndCopy leaves a replica as half a base backup does, and follows the advice for that.
func (x *tour) damageAndCopy(i *instance) {
	release := x.holdProgram(i, "pg_basebackup")
	x.shell(i, "systemctl stop patroni; rm /pg/data/global/pg_control; systemctl start patroni")
	x.do(await(x.ctx, stepTimeout, func() error {
		_, err := i.state(x.ctx)
		return err
	}))
	report := x.awaitActivity(i, "failed")
	require.Equal(x.t, []string{"postgres-failed"}, report.problems())
	x.followAll(report)
	x.shell(i, "test -s /pg/data.invalid/PG_VERSION")
	require.Empty(x.t, x.isHeldIn(i, "taking a base backup").problems())
	release()
}

func (x *tour) switchOver(from, to *instance) {
	x.shell(to, fmt.Sprintf(`touch /tmp/hold-promote; echo '%s' > /tmp/hold
sed -i --follow-symlinks 's|^postgresql:|&\n  pre_promote: sh /tmp/hold promote|' /etc/patroni/patroni.yml
systemctl reload patroni`, holdScript))
	release := x.holdStop(from)
	wait := x.request(from, "/switchover", fmt.Sprintf(`{"leader": %q, "candidate": %q}`, from.name, to.name))
	x.do(await(x.ctx, stepTimeout, func() error { return from.shell(x.ctx, "grep -q stopping /pg/data/postmaster.pid") }))
	x.isHeldIn(from, "stopping")
	release()
	x.isHeldIn(to, "promoting")
	x.shell(to, "rm /tmp/hold-promote")
	wait()
}

// failOverAndRewind kills a primary that has WAL of its own, and brings it back.
func (x *tour) failOverAndRewind(old, next *instance) {
	shop := x.admin.site.shop
	x.do(shop.cutReplication(x.ctx, next))
	_, err := old.sql.query(x.ctx, "CREATE TABLE only_here AS SELECT 1")
	x.do(err)
	releaseStart := x.holdStart(old)
	releaseRewind := x.holdProgram(old, "pg_rewind")
	x.shell(old, "systemctl kill -s KILL patroni; systemctl stop patroni")
	x.shell(next, "nft delete table inet replication")
	x.awaitActivity(old, "stopped")
	x.do(await(x.ctx, stepTimeout, func() error { return next.sql.expect(x.ctx, "SELECT NOT pg_is_in_recovery()") }))
	shop.leader = next

	x.shell(old, "systemctl start patroni")
	x.isHeldIn(old, "in crash recovery")
	x.setPause(false) // status has offered a pause, which saves the rows
	releaseStart()
	require.Empty(x.t, x.isHeldIn(old, "rewinding").problems())
	releaseRewind()
}

// stopUnderPause covers the activities that only a person ends.
func (x *tour) stopUnderPause(primary, replica *instance) {
	const signal = "kill -%s $(head -n 1 /pg/data/postmaster.pid)"
	x.setPause(true)
	releaseStop := x.holdStop(replica)
	x.shell(replica, fmt.Sprintf(signal, "INT"))
	x.awaitActivity(replica, "stopping")
	x.shell(replica, fmt.Sprintf(signal, "STOP"))
	x.awaitActivity(replica, "unknown")
	x.shell(replica, fmt.Sprintf(signal, "CONT"))
	releaseStop()
	x.awaitActivity(replica, "stopped")
	x.shell(replica, "find /pg/data/ -mindepth 1 -delete")
	x.awaitActivity(replica, "without data")

	x.shell(primary, fmt.Sprintf(signal, "INT"))
	x.awaitActivity(primary, "stopped")
	x.do(await(x.ctx, stepTimeout, func() error { return primary.change(x.ctx, http.MethodPost, "/restart", "{}") }))
	x.awaitActivity(primary, "primary")
	x.setPause(false)
}

func (x *tour) setPause(wanted bool) {
	shop := x.admin.site.shop
	x.do(shop.configure(x.ctx, fmt.Sprintf(`{"pause": %t}`, wanted)))
	for _, i := range shop.instances {
		x.do(await(x.ctx, stepTimeout, func() error {
			state, err := i.state(x.ctx)
			if err == nil && state.Pause != wanted {
				return fmt.Errorf("%s reports the pause as %t", i.name, state.Pause)
			}
			return err
		}))
	}
}
