package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A postgresRun is the PostgreSQL cluster of an executor, with its load and its monitor.
type postgresRun struct {
	settings postgres.Settings
	limits   rules.PostgresLimits
	Database *rig.Database // nil before it starts
	load     *postgres.Load
	watch    *postgres.Watch
	Seen     postgres.Evidence // set by CheckPostgres
	second   *postgresRun      // another cluster with the same load and checks; usually nil
	logs     map[string]string // by host, before a script; nil for a procedure
}

// all returns the clusters that have started, the first one last.
func (p *postgresRun) all() []*postgresRun {
	if p == nil || p.Database == nil {
		return nil
	}
	return append(p.second.all(), p)
}

// withPostgres adds the start of PostgreSQL, before the first step that needs it or runs under load.
func (ex *Executor) withPostgres(spec RunSpec, phases Phases) Phases {
	i := slices.IndexFunc(slices.Concat(phases.SetUp, phases.Test), func(s Step) bool {
		return s.conditions().underLoad || s.conditions().needsPostgres
	})
	if spec.Postgres == nil || i < 0 {
		ex.NoteUntested(postgresNotRun)
		if ex.Scope.IsScript {
			ex.NoteUntested(unseenByFiles)
		}
		return phases
	}
	ex.Postgres = &postgresRun{settings: *spec.Postgres, limits: *cmp.Or(ex.Scope.Postgres, &rules.PostgresLimits{})}
	var start Step = Action{Name: "start PostgreSQL", Do: func(ctx context.Context, ex *Executor) error {
		switch err := ex.startPostgres(ctx); {
		case errors.Is(err, errors.ErrUnsupported) && spec.postgresOptional:
			ex.NoteUntested("Patroni and vip-manager: " + err.Error())
		case errors.Is(err, errors.ErrUnsupported):
			result.Blame(ex.Summary, result.Skipped, "%v", err)
		case err != nil:
			return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
		}
		return nil
	}}
	if i <= len(phases.SetUp) {
		phases.SetUp = slices.Insert(phases.SetUp, i, start)
	} else { // the test itself creates the cluster
		phases.Test = slices.Insert(phases.Test, i-len(phases.SetUp), start)
	}
	return phases
}

func (ex *Executor) startPostgres(ctx context.Context) (err error) {
	ex.Progress("starting PostgreSQL with %s", ex.Postgres.settings)
	if ex.Postgres.Database, err = ex.Rig.StartPostgres(ctx, ex.Postgres.settings, ex.Members, ex.databaseUser()); err != nil {
		return err
	}
	d := ex.Postgres.Database
	ex.Changes.Volatile = append(ex.Changes.Volatile, d.Prefix)
	ex.Summary.Unknown = append(ex.Summary.Unknown, fmt.Sprintf("production's PostgreSQL data, load and settings: the lab runs one empty cluster, %s, with %s", d.Spec.Cluster, d.Spec.Settings))
	second, err := ex.Rig.StartSynchronousPostgres(ctx, d, ex.Members)
	if second != nil {
		ex.Postgres.second = &postgresRun{settings: ex.Postgres.settings, limits: ex.Postgres.limits, Database: second}
		ex.Changes.Volatile = append(ex.Changes.Volatile, second.Prefix)
	}
	return err
}

// loadPostgres starts the SQL load and the monitor, unless they run or there is no database.
func (ex *Executor) loadPostgres(ctx context.Context) error {
	for _, p := range ex.Postgres.all() {
		if ex.Scope.IsScript && p.logs == nil {
			p.logs = ex.readPatroniLogs(ctx, p)
		}
		if err := p.startLoad(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (p *postgresRun) startLoad(ctx context.Context) (err error) {
	if p.load != nil {
		return nil
	}
	if p.load, err = p.Database.Load(ctx, postgres.LoadSpec{}); err == nil {
		if p.watch, err = p.Database.Watch(ctx); err != nil {
			p.load.Stop()
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	}
	return nil
}

// CheckPostgres waits for PostgreSQL to recover, stops its load and runs its checks. It does
// nothing if there is no such load. The summary describes the first cluster.
func (ex *Executor) CheckPostgres(ctx context.Context) {
	for _, p := range ex.Postgres.all() {
		if p.watch != nil {
			ex.checkDatabase(ctx, p)
		}
	}
}

func (ex *Executor) checkDatabase(ctx context.Context, p *postgresRun) {
	ex.Progress("checking PostgreSQL")
	// Patroni reacts to a lost etcd only in its next loop, so first wait for one that succeeds.
	unwell := p.Database.Hears(ctx)
	if unwell == nil {
		unwell = p.Database.Recovered(ctx)
	}
	_ = rig.Pause(ctx, QuietWindow) // the clients reconnect; an interruption is handled below
	writes := p.load.Stop()
	seen, err := p.watch.Stop(ctx)
	seen.Writes, p.watch = writes, nil
	if ctx.Err() != nil {
		result.Blame(ex.Summary, result.Unknown, "interrupted before PostgreSQL was checked")
		return
	}
	if err == nil {
		reading, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		seen.Rows, err = p.Database.Rows(reading)
	}
	p.Seen, ex.Summary.Database = seen, summarizeDatabase(seen, ex.Results)
	ex.Summary.Database.Settings = p.settings.String()
	addHistory(ex.Summary.Database, seen)
	p.limits.Switchovers = ex.switchoversOf(p)
	ex.RunCheckers(ctx, check.Evidence{Stalls: ex.Meter.Stalls()}, p.limits.Checkers(seen)...)
	ex.comparePatroniLogs(ctx, p)
	if unwell != nil { // without %w: a timeout is the finding here, not a failure of the lab
		ex.Record(ctx, rules.PostgresRecoversCheck, errors.New("PostgreSQL did not recover: "+strings.ReplaceAll(unwell.Error(), context.DeadlineExceeded.Error()+": ", "")))
		return
	}
	ex.Record(ctx, rules.PostgresRecoversCheck, nil)
	if err != nil {
		result.Blame(ex.Summary, result.Unknown, "%v", err)
	}
}

// switchoversOf returns from how many hosts of a cluster a runbook has moved the primaries away.
func (ex *Executor) switchoversOf(p *postgresRun) (n int) {
	for _, m := range p.Database.Spec.Machines {
		switchesOver := func(rec journal.Record) bool {
			return rec.StepID == target.SwitchOverStep && rec.State == journal.Recorded && ex.Rig.Address(rec.Host) == m.Host()
		}
		if slices.ContainsFunc(ex.Results, func(r invocationResult) bool { return slices.ContainsFunc(r.Outcome.Journal, switchesOver) }) {
			n++
		}
	}
	return n
}

func (ex *Executor) readPatroniLogs(ctx context.Context, p *postgresRun) map[string]string {
	logs := map[string]string{}
	for _, m := range p.Database.Spec.Machines {
		var log strings.Builder
		if err := postgres.Logs(ctx, m, &log); err != nil {
			ex.NoteUntested("whether Patroni on " + m.Host() + " was locked out for a while: its log cannot be read")
			continue
		}
		logs[m.Host()] = log.String()
	}
	return logs
}

func (ex *Executor) comparePatroniLogs(ctx context.Context, p *postgresRun) {
	if p.logs == nil {
		return
	}
	now := ex.readPatroniLogs(ctx, p)
	for _, name := range slices.Sorted(maps.Keys(p.logs)) {
		ex.NotePatroniLog(name, p.logs[name], now[name])
	}
}

// savePostgresLogs saves the logs of each instance as postgres/HOST.log.
func (ex *Executor) savePostgresLogs(ctx context.Context) error {
	if ex.Postgres == nil || ex.Postgres.Database == nil {
		return nil
	}
	if err := os.Mkdir(ex.Dir.Path("postgres"), 0o755); err != nil {
		return err
	}
	var machines []postgres.Machine
	for _, p := range ex.Postgres.all() {
		machines = append(machines, p.Database.Spec.Machines...)
	}
	for _, m := range machines {
		var log strings.Builder
		if err := postgres.Logs(ctx, m, &log); err != nil { // for example, the host is powered off
			fmt.Fprintf(&log, "the log is incomplete: %v\n", err)
		}
		if err := os.WriteFile(ex.Dir.Path("postgres", m.Host()+".log"), []byte(log.String()), 0o644); err != nil {
			return err
		}
	}
	return nil
}
