package scenarios

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
)

// The checks of PostgreSQL that are not checkers of package postgres.
const (
	postgresRecoversCheck = "postgres-recovers"
	failoversCheck        = "failovers"
	demotionsCheck        = "demotions"
	sqlGapCheck           = "max-sql-gap"
)

// postgresLimits are what a run expects of PostgreSQL. The zero value expects the primary to
// stay, and sets no limit for a pause.
type postgresLimits struct {
	failovers, demotions int
	maxGap               time.Duration
}

// checkers returns the checks of the evidence.
func (l postgresLimits) checkers(e postgres.Evidence) []check.Checker {
	named := func(name string, err error) check.Checker {
		return check.Checker{Name: name, Check: func(context.Context, check.Evidence) error { return err }}
	}
	count := func(want int, failover bool) error {
		var found []string
		for _, c := range e.Changes() {
			if c.Failover() == failover {
				found = append(found, changeText(c))
			}
		}
		if len(found) == want {
			return nil
		}
		return fmt.Errorf("%w: %s", check.ErrViolation, strings.Join(append([]string{fmt.Sprintf("expected %d, found %d", want, len(found))}, found...), "; "))
	}
	all := []check.Checker{e.OnePrimary(), named(failoversCheck, count(l.failovers, true)), named(demotionsCheck, count(l.demotions, false))}
	for _, c := range e.Checkers() {
		if c.Name != samePrimaryCheck { // failovers and demotions take its place
			all = append(all, c)
		}
	}
	if l.maxGap > 0 {
		var err error
		if gap, _, _ := e.WriteGap(e.Began, e.Ended); gap > l.maxGap {
			err = fmt.Errorf("%w: SQL writes paused for %v, and the limit is %v", check.ErrViolation, gap.Round(time.Millisecond), l.maxGap)
		}
		all = append(all, named(sqlGapCheck, err))
	}
	return all
}

const samePrimaryCheck = "same-primary"

// checkNames returns the names of all checks of PostgreSQL.
func (l postgresLimits) checkNames() []string {
	names := []string{postgresRecoversCheck}
	for _, c := range l.checkers(postgres.Evidence{}) {
		names = append(names, c.Name)
	}
	return names
}

func changeText(c postgres.Change) string {
	without := fmt.Sprintf("%.0f s without a primary", max(c.Length(), 0).Seconds())
	switch {
	case c.Failover():
		return fmt.Sprintf("%s took over from %s after %s", c.New, c.Old, without)
	case c.New == "":
		return fmt.Sprintf("the primary %s was demoted, and no instance took over", c.Old)
	}
	return fmt.Sprintf("the primary %s was demoted or restarted, and was the primary again after %s", c.Old, without)
}

// A postgresRun is the PostgreSQL cluster of an executor, with its load and its monitor.
type postgresRun struct {
	settings postgres.Settings
	limits   postgresLimits
	database *labDatabase // nil before it starts
	load     *postgres.Load
	watch    *postgres.Watch
	seen     postgres.Evidence // set by judgePostgres
}

// withPostgres returns the invocations with one that starts PostgreSQL, before the first that
// needs it or runs under load.
func (s *executor) withPostgres(sh runSpec, invocations []invocation) []invocation {
	i := slices.IndexFunc(invocations, func(r invocation) bool { return r.loaded || r.needsPostgres })
	if sh.postgres == nil || i < 0 {
		s.summary.Unknown = append(s.summary.Unknown, "Patroni and vip-manager: they do not run in this test")
		return invocations
	}
	s.postgres = &postgresRun{settings: *sh.postgres, limits: sh.postgresLimits}
	return slices.Insert(invocations, i, invocation{name: "start PostgreSQL", check: func(ctx context.Context, s *executor, _ Outcome) error {
		switch err := s.startPostgres(ctx); {
		case errors.Is(err, errors.ErrUnsupported) && sh.postgresOptional:
			s.summary.Unknown = append(s.summary.Unknown, "Patroni and vip-manager: "+err.Error())
		case errors.Is(err, errors.ErrUnsupported):
			s.summary.blame(Skipped, "%v", err)
		case err != nil:
			return fmt.Errorf("%w: %w", errLab, err)
		}
		return nil
	}})
}

func (s *executor) startPostgres(ctx context.Context) (err error) {
	s.progress("starting PostgreSQL with %s", s.postgres.settings)
	user := s.user
	if user == loadUser {
		user = postgresUser
	}
	if s.postgres.database, err = s.rig.startPostgres(ctx, s.postgres.settings, s.intended, user); err != nil {
		return err
	}
	d := s.postgres.database
	s.changes.volatile = append(s.changes.volatile, patroniPrefix(d.spec.Cluster))
	s.summary.Unknown = append(s.summary.Unknown, fmt.Sprintf("production's PostgreSQL data, load and settings: the lab runs one empty cluster, %s, with %s", d.spec.Cluster, d.spec.Settings))
	return nil
}

// loadPostgres starts the SQL load and the monitor, unless they run or there is no database.
func (s *executor) loadPostgres(ctx context.Context) (err error) {
	p := s.postgres
	if p == nil || p.database == nil || p.load != nil {
		return nil
	}
	if p.load, err = p.database.Load(ctx, postgres.LoadSpec{}); err == nil {
		if p.watch, err = p.database.Watch(ctx); err != nil {
			p.load.Stop()
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errLab, err)
	}
	return nil
}

// judgePostgres waits for PostgreSQL to recover, stops its load and runs its checks. It does
// nothing if there is no such load.
func (s *executor) judgePostgres(ctx context.Context) {
	p := s.postgres
	if p == nil || p.watch == nil {
		return
	}
	s.progress("checking PostgreSQL")
	// Patroni reacts to a lost etcd only in its next loop, so first wait for one that succeeds.
	unwell := p.database.Hears(ctx)
	if unwell == nil {
		unwell = p.database.Recovered(ctx)
	}
	_ = pause(ctx, quietBeforeEach) // the clients reconnect; an interruption is handled below
	writes := p.load.Stop()
	seen, err := p.watch.Stop(ctx)
	seen.Writes, p.watch = writes, nil
	if ctx.Err() != nil {
		s.summary.blame(Unknown, "interrupted before PostgreSQL was checked")
		return
	}
	if err == nil {
		reading, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		seen.Rows, err = p.database.Rows(reading)
	}
	p.seen, s.summary.Database = seen, account(seen, s.results)
	s.summary.Database.Settings = p.settings.String()
	s.summary.Database.addHistory(seen)
	s.findings(ctx, check.Evidence{}, p.limits.checkers(seen)...)
	if unwell != nil { // without %w: a timeout is the finding here, not a failure of the lab
		s.record(ctx, postgresRecoversCheck, errors.New("PostgreSQL did not recover: "+strings.ReplaceAll(unwell.Error(), context.DeadlineExceeded.Error()+": ", "")))
		return
	}
	s.record(ctx, postgresRecoversCheck, nil)
	if err != nil {
		s.summary.blame(Unknown, "%v", err)
	}
}

// savePostgresLogs saves the logs of each instance as postgres/HOST.log.
func (s *executor) savePostgresLogs(ctx context.Context) error {
	if s.postgres == nil || s.postgres.database == nil {
		return nil
	}
	if err := os.Mkdir(s.dir.path("postgres"), 0o755); err != nil {
		return err
	}
	for _, m := range s.postgres.database.spec.Machines {
		var log strings.Builder
		if err := postgres.Logs(ctx, m, &log); err != nil { // for example, the host is powered off
			fmt.Fprintf(&log, "the log is incomplete: %v\n", err)
		}
		if err := os.WriteFile(s.dir.path("postgres", m.Host()+".log"), []byte(log.String()), 0o644); err != nil {
			return err
		}
	}
	return nil
}
