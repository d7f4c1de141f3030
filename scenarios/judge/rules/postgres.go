package rules

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// The checks of PostgreSQL that are not checkers of package postgres.
const (
	PostgresRecoversCheck = "postgres-recovers"
	FailoversCheck        = "failovers"
	DemotionsCheck        = "demotions"
	VIPFollowsCheck       = "vip-follows"
	SQLGapCheck           = "max-sql-gap"
	NoRestartCheck        = "no-postgres-restart"
)

// PostgresLimits are what a run expects of PostgreSQL. The zero value expects the primary to
// stay, and sets no limit for a pause.
type PostgresLimits struct {
	Failovers, Demotions int
	Switchovers          int // how many more failovers there may be, because the run has asked for them
	MaxGap               time.Duration
	NoRestart            bool // of any instance
}

// Checkers returns the checks of the evidence.
func (l PostgresLimits) Checkers(e postgres.Evidence) []check.Checker {
	named := func(name string, err error) check.Checker {
		return check.Checker{Name: name, Check: func(context.Context, check.Evidence) error { return err }}
	}
	count := func(want, optional int, failover bool) error {
		var found []string
		for _, c := range e.Changes() {
			if c.Failover() == failover {
				found = append(found, PrimaryChangeText(c))
			}
		}
		if len(found) >= want && len(found) <= want+optional {
			return nil
		}
		return fmt.Errorf("%w: %s", check.ErrViolation, strings.Join(append([]string{fmt.Sprintf("expected %d, found %d", want, len(found))}, found...), "; "))
	}
	all := []check.Checker{e.OnePrimary(), named(FailoversCheck, count(l.Failovers, l.Switchovers, true)), named(DemotionsCheck, count(l.Demotions, 0, false))}
	for _, c := range e.Checkers() {
		if c.Name != SamePrimaryCheck { // failovers and demotions take its place
			all = append(all, c)
		}
	}
	if l.NoRestart {
		all = append(all, named(NoRestartCheck, checkStartTimes(e)))
	}
	if l.MaxGap > 0 {
		longest := func(from, to time.Time) (time.Time, time.Duration) {
			gap, at, _ := e.WriteGap(from, to)
			return at, gap
		}
		all = append(all, check.Checker{Name: SQLGapCheck, Check: func(_ context.Context, run check.Evidence) error {
			err := checkPauses("SQL writes", result.Window{From: e.Began, To: e.Ended}, l.MaxGap, run.Stalls, longest)
			if err == nil || errors.Is(err, starvation.ErrStarved) {
				return err
			}
			return fmt.Errorf("%w: %w", check.ErrViolation, err)
		}})
	}
	return all
}

// checkStartTimes requires that each instance has the same postmaster at the end as at the start.
func checkStartTimes(e postgres.Evidence) error {
	for _, name := range e.Instances {
		before := e.Before.Started[name]
		after, answered := e.After.Started[name]
		switch {
		case before == "" || !answered:
			return fmt.Errorf("%w: %s did not report its start time", check.ErrUnknown, name)
		case after == "":
			return fmt.Errorf("%w: %s was stopped", check.ErrViolation, name)
		case after != before:
			return fmt.Errorf("%w: %s was restarted at %s", check.ErrViolation, name, after)
		}
	}
	return nil
}

// SamePrimaryCheck fails if the primary or its timeline changes.
const SamePrimaryCheck = "same-primary"

// CheckNames returns the names of all checks of PostgreSQL.
func (l PostgresLimits) CheckNames(hasVIP bool) []string {
	names := []string{PostgresRecoversCheck}
	for _, c := range l.Checkers(postgres.Evidence{NoVIP: !hasVIP}) {
		names = append(names, c.Name)
	}
	return names
}

// PrimaryChangeText describes a failover or a demotion.
func PrimaryChangeText(c postgres.Change) string {
	without := fmt.Sprintf("%.0f s without a primary", max(c.Length(), 0).Seconds())
	switch {
	case c.Failover():
		return fmt.Sprintf("%s took over from %s after %s", c.New, c.Old, without)
	case c.New == "":
		return fmt.Sprintf("the primary %s was demoted, and no instance took over", c.Old)
	}
	return fmt.Sprintf("the primary %s was demoted or restarted, and was the primary again after %s", c.Old, without)
}
