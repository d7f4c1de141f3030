package procedure

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// What createCluster and restore do with the decision of package logins.

// authFlag returns the value of -auth, or nil if it was not given.
func authFlag(enables, disables bool) *bool {
	if !enables && !disables {
		return nil
	}
	return &enables
}

func formatAuthFlag(value *bool) string {
	switch {
	case value == nil:
		return ""
	case *value:
		return " -auth"
	}
	return " -auth=false"
}

// addLogins adds the safeguards, the warnings and the question of a decision to a plan that has its Consent.
// hadClients is set if the new cluster replaces one, whose clients must keep working.
func addLogins(pl *plan.Plan, v view.View, d logins.Decision, hadClients bool) {
	if v.Survey == nil || !v.Survey.HasReadAuth { // status only predicts the plan
		return
	}
	hidden := checkDatabasesReadable(v)
	if d.Refusal != nil {
		var problem error = d.Refusal
		if hidden != nil && d.Refusal.Safeguard != safeguard.RootPassword {
			problem = hidden
		}
		pl.Needs = append(pl.Needs, plan.Check(d.Refusal.Safeguard, func(view.View) error { return problem }))
	}
	if hidden != nil || d.IsInEffect {
		return
	}
	for _, note := range d.Notes {
		announce(pl, v, note)
	}
	plan.AgreeToPasswords(pl, d.ChangedPasswords)
	var refusals plan.RefusalList
	for _, c := range d.LockedOut {
		plan.Warn(pl, v, advice.NoteOn(c.Host, "the client with %s on %s is locked out: %s", c.Path, c.Host, c.Why))
		refusals = append(refusals, refuseRejectedClient(c.Host, c.Path, c.Why, "correct its login, or use -auth=false"))
	}
	if hadClients && len(refusals) > 0 {
		pl.Needs = append(pl.Needs, clientsAreAccepted(refusals))
	}
}

// checkDatabasesReadable returns an error if only root can read what the decision depends on.
func checkDatabasesReadable(v view.View) error {
	hosts := guard.ReachableHostNames(v)
	i := slices.IndexFunc(hosts, func(h string) bool { return health.DataNeedsRoot(v, h) })
	if i < 0 {
		return nil
	}
	return view.CheckReadableOn(v, hosts[i], view.DataDirs(v.Spec(hosts[i]))...)
}

// lockedOutPostgresHosts returns the database hosts with a client that cannot log in to the new cluster.
func lockedOutPostgresHosts(v view.View, d logins.Decision) (hosts []string) {
	for _, c := range d.LockedOut {
		if _, isPostgres := v.Wanted.PostgresOn(c.Host); isPostgres {
			hosts = append(hosts, c.Host)
		}
	}
	return slices.Compact(hosts)
}
