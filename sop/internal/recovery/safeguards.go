package recovery

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// The names of the safeguards.

// steadyTime is how long a WAL position has to stay the same.
const steadyTime = time.Second

// CanPause is the safeguard for Unpausable.
func CanPause(snapshot view.Saved, wasInUse bool) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.PostgresLeader,
		Show: advice.StatusAsRoot().String(),
		Holds: func(v view.View) error {
			err := Unpausable(v, snapshot, wasInUse)
			for _, r := range plan.RefusalsIn(err) {
				r.Needed = "a Patroni that can be paused, with its present configuration"
				r.Hint = "repair that, or restore a snapshot that has the keys of this PostgreSQL cluster. " +
					"Before you waive it, make sure that Patroni stays stopped on that host"
			}
			return err
		},
	})
}

// Safeguards must hold before anything is done to a paused scope.
func Safeguards(prefix string) []plan.Safeguard {
	check := func(holds func(Paused) error) plan.Condition {
		return func(v view.View) error {
			if p, paused := PausedScope(v, prefix); paused {
				return holds(p)
			}
			return nil
		}
	}
	return []plan.Safeguard{
		{Name: safeguard.PostgresLeader, Show: "patronictl list", Holds: check(Paused.checkNoConflict)},
		plan.Waivable(plan.Safeguard{Name: safeguard.PostgresLeader, Show: "patronictl list", Holds: check(Paused.checkAllRead)}),
		plan.Waivable(plan.Safeguard{Name: safeguard.PostgresConfig, Show: "patronictl show-config", Holds: check(Paused.checkConfig)}),
	}
}

// StateSafeguard checks that a paused scope is still in the state that the steps before have waited for.
func StateSafeguard(prefix string, hosts []string, holds func(Paused, view.View) error) plan.Safeguard {
	return plan.Safeguard{
		Name:    safeguard.PostgresLeader,
		Show:    "patronictl list",
		Also:    hosts,
		Passing: plan.Settling,
		Holds: func(v view.View) error {
			p, _ := PausedScope(v, prefix)
			if err := holds(p, v); err != nil {
				return &plan.Refusal{Found: err.Error(), Needed: "instances whose state has settled", Hint: "run the same command again"}
			}
			return nil
		},
	}
}

func isGivenUp(v view.View, i Instance) bool {
	waived := view.ExtrasOf(&v).WaivedSafeguards
	return slices.Contains(waived, safeguard.PostgresLeader) || slices.Contains(waived, safeguard.PostgresLeader+":"+i.Host)
}

func (p Paused) checkNoConflict() error {
	wasRead := func(i Instance) bool { return i.Unread == nil && i.hasData() }
	for _, i := range p.Instances {
		if plan.IsHiddenError(i.Unread) {
			return i.Unread
		}
	}
	switch {
	case p.Conflict != "":
		return &plan.Refusal{
			Found:  p.Conflict,
			Needed: "one instance of " + p.Name() + " that has all committed rows",
			Hint: "decide which data to keep. Stop Patroni and PostgreSQL on an instance that you give up, " +
				"empty its data directory after you have copied it, and run the same command again",
		}
	case !slices.ContainsFunc(p.Instances, wasRead):
		return &plan.Refusal{
			Found:  "the data of no instance of " + p.Name() + " can be read",
			Needed: "the role and the WAL position of its instances",
			Hint: "bring its hosts back, or add them to the group patroni in the inventory, and run the same command again. " +
				"Or check its configuration, see that its primary runs, and then: patronictl resume. " +
				"If it does not use this etcd any more, delete its keys: " + shell.Sprintf("etcdctl del --prefix %s", p.Prefix),
		}
	}
	return nil
}

func (p Paused) checkAllRead() error {
	var refusals plan.RefusalList
	for _, i := range p.Unknown {
		found := fmt.Sprintf("%s has no data in %s", i, i.Config.DataDir)
		if i.Unread != nil {
			found = fmt.Sprintf("%s cannot be read", i)
		}
		refusals = append(refusals, &plan.Refusal{
			Host:   i.Host,
			Found:  found + ", and may have been the last primary of " + p.Name(),
			Needed: "the data of every instance",
			Hint: "bring that host or its disk back, and run the same command again. " +
				"Give it up only if its PostgreSQL is down for good",
		})
	}
	return refusals.OrElse(nil)
}

func (p Paused) checkConfig() error {
	if p.ConfigDoubt == "" {
		return nil
	}
	return &plan.Refusal{
		Host:   p.Name(),
		Found:  "the dynamic configuration of " + p.Name() + " may be outdated: " + p.ConfigDoubt,
		Needed: "a configuration that you have checked",
		Hint: "check above all standby_cluster, slots and synchronous_mode, and correct them with patronictl edit-config. " +
			"Then run the same command again with this safeguard waived",
	}
}
