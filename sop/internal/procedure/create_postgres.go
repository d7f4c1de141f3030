package procedure

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// addReconnectStage ends a plan with the steps for PostgreSQL, if there are any.
func addReconnectStage(pl *plan.Plan, u step.EndpointUpdate) {
	if steps := u.Steps(); len(steps) > 0 {
		pl.Stages, pl.Warnings = append(pl.Stages, plan.Stage{Title: "reconnect PostgreSQL", Steps: steps}), append(pl.Warnings, u.Warnings()...)
	}
}

// reconnectPostgres adds what the PostgreSQL clusters need once an empty cluster is running.
func (p CreateCluster) reconnectPostgres(pl *plan.Plan, v view.View, token string) {
	lockedOut := p.lockedOutHosts(v)
	addReconnectStage(pl, step.ReconnectPostgres(v, token, lockedOut...))
	if len(lockedOut) > 0 {
		plan.WarnOfFollowUp(pl, "once the clients on "+strings.Join(lockedOut, ", ")+" can log in, restart vip-manager: reloadConfig -vips")
	}
	warnOfStoppedPatronis(pl, v)
}

// remainingVIPs returns the plan for a cluster that is complete. An interrupted run may have left
// vip-managers that still watch the old cluster.
func (p CreateCluster) remainingVIPs(v view.View) plan.Plan {
	pl := plan.Plan{Needs: guard.ServingSafeguards()}
	addReconnectStage(&pl, step.FinishReconnect(v, p.lockedOutHosts(v)...))
	if len(plan.PendingSteps(pl, v)) == 0 {
		return plan.Plan{NoCluster: !pl.Empty()} // so that the ending reports the vip-managers that were skipped
	}
	return pl
}

// lockedOutHosts returns the hosts with a client that cannot log in to a cluster whose only user is root.
func (p CreateCluster) lockedOutHosts(v view.View) (hosts []string) {
	if !p.Auth {
		return nil
	}
	for _, c := range observe.ClientLogins(v) {
		if _, isPostgres := v.Wanted.PostgresOn(c.Host); isPostgres && !mayLogInAsRoot(v, c) {
			hosts = append(hosts, c.Host)
		}
	}
	return slices.Compact(hosts)
}

// mayLogInAsRoot reports whether a client has root's password, or a file that could not be read.
func mayLogInAsRoot(v view.View, c observe.ClientCredentials) bool {
	return view.CheckReadableOn(v, c.Host, c.Path) != nil || c.User == view.RootName && c.Password == view.RootPassword(v)
}
