package judge

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
)

// The checks of PostgreSQL that are not checkers of package postgres.
const (
	PostgresRecoversCheck = "postgres-recovers"
	FailoversCheck        = "failovers"
	DemotionsCheck        = "demotions"
	VIPFollowsCheck       = "vip-follows"
	SQLGapCheck           = "max-sql-gap"
)

// PostgresLimits are what a run expects of PostgreSQL. The zero value expects the primary to
// stay, and sets no limit for a pause.
type PostgresLimits struct {
	Failovers, Demotions int
	MaxGap               time.Duration
	// Election is set if any instance may follow a demoted primary. That counts as a demotion.
	Election bool
}

// Checkers returns the checks of the evidence.
func (l PostgresLimits) Checkers(e postgres.Evidence) []check.Checker {
	named := func(name string, err error) check.Checker {
		return check.Checker{Name: name, Check: func(context.Context, check.Evidence) error { return err }}
	}
	count := func(want int, failover bool) error {
		var found []string
		for _, c := range e.Changes() {
			if (c.Failover() && !l.Election) == failover {
				found = append(found, PrimaryChangeText(c))
			}
		}
		if len(found) == want {
			return nil
		}
		return fmt.Errorf("%w: %s", check.ErrViolation, strings.Join(append([]string{fmt.Sprintf("expected %d, found %d", want, len(found))}, found...), "; "))
	}
	all := []check.Checker{e.OnePrimary(), named(FailoversCheck, count(l.Failovers, true)), named(DemotionsCheck, count(l.Demotions, false))}
	for _, c := range e.Checkers() {
		if c.Name != SamePrimaryCheck { // failovers and demotions take its place
			all = append(all, c)
		}
	}
	if l.MaxGap > 0 {
		var err error
		if gap, _, _ := e.WriteGap(e.Began, e.Ended); gap > l.MaxGap {
			err = fmt.Errorf("%w: SQL writes paused for %v, and the limit is %v", check.ErrViolation, gap.Round(time.Millisecond), l.MaxGap)
		}
		all = append(all, named(SQLGapCheck, err))
	}
	return all
}

// SamePrimaryCheck fails if the primary or its timeline changes.
const SamePrimaryCheck = "same-primary"

// CheckNames returns the names of all checks of PostgreSQL.
func (l PostgresLimits) CheckNames() []string {
	names := []string{PostgresRecoversCheck}
	for _, c := range l.Checkers(postgres.Evidence{}) {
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
