package procedure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// emptyData returns the data of a cluster without a snapshot. It is seeded only if Patroni needs that.
// Otherwise the members make their own at their first start.
func emptyData(v view.View, token string) memberData {
	created, _ := config.TokenTime(token)
	d := memberData{record: view.Restoring{Token: token, Stamp: plan.Stamp(created), SHA256: "empty"}}
	if v.SeedOf(token) == nil && len(recovery.Scopes(v, view.Saved{})) == 0 {
		return d
	}
	return d.withSeed(v, recovery.HasLogins(v))
}

// mustBeginAgain reports whether the unfinished cluster with this token cannot be completed safely.
// Another admin host may have seeded some of its members, or an earlier release has left them without
// the HTTP gateway.
func mustBeginAgain(v view.View, token string) bool {
	d, hosts := emptyData(v, token), guard.ReachableHostNames(v)
	lacksGateway := func(h string) bool {
		const setting = "enable-grpc-gateway"
		values := view.InstallationOn(v, h).Next.Values
		isFounding := values["initial-cluster-token"] == token && values["initial-cluster-state"] != config.StateExisting
		return isFounding && values[setting] == "false" && plan.DefaultSettings(v, h)[setting] != "false"
	}
	lacksData := func(h string) bool { return d.existsOn(v, h)(v) != nil }
	servesWithoutSeed := v.Linear && view.NewestReport(v).Revision < view.Bump
	return slices.ContainsFunc(hosts, lacksGateway) || d.lacksSeed(v) && slices.ContainsFunc(hosts, lacksData) && !servesWithoutSeed
}

// canPause is the safeguard that every Patroni can be paused before it reaches the new cluster.
func (p CreateCluster) canPause(v view.View, rebuild bool) plan.Safeguard {
	wasInUse := rebuild || v.Admin.ClusterID != 0 || v.Admin.Snapshot != nil
	return recovery.CanPause(view.Saved{}, wasInUse)
}

// reconnectPostgres adds what the PostgreSQL clusters need once an empty cluster is running.
func (p CreateCluster) reconnectPostgres(pl *plan.Plan, v view.View, d memberData, getsUsers bool) {
	lockedOut := p.lockedOutHosts(v, getsUsers)
	var resume []plan.Step
	if d.isSeeded || d.lacksSeed(v) {
		resume = step.ResumeScopes(v, view.ExpectedClusterID(v, d.record.Token), view.Saved{})
	}
	announcePause(pl, v, d)
	addPostgresStage(pl, v, resume, step.ReconnectPostgres(v, d.record.Token, lockedOut...))
	if len(lockedOut) > 0 {
		plan.WarnOfFollowUp(pl, v, advice.Notef("once the clients on %s can log in", strings.Join(lockedOut, ", ")).
			Advise(", restart vip-manager: %s", advice.ReloadConfig().With(advice.FlagVIPs)))
	}
	warnOfStoppedPatronis(pl, v)
}

// remainingPostgres returns the plan for a cluster that is complete. An earlier recovery may have left
// scopes paused, or vip-managers that still watch the old cluster.
func (p CreateCluster) remainingPostgres(v view.View) plan.Plan {
	return finishRecovery{command: p.String(), lockedOut: p.lockedOutHosts(v, true)}.plan(v)
}

// lockedOutHosts returns the hosts with a client that cannot log in to the new cluster. getsUsers is
// set if the users of the clients are created.
func (p CreateCluster) lockedOutHosts(v view.View, getsUsers bool) (hosts []string) {
	if !p.Auth {
		return nil
	}
	for _, c := range plan.ClientLogins(v) {
		_, isPostgres := v.Wanted.PostgresOn(c.Host)
		if isPostgres && !mayLogInAsRoot(v, c) && !(getsUsers && hasOwnUser(c)) {
			hosts = append(hosts, c.Host)
		}
	}
	return slices.Compact(hosts)
}

func hasOwnUser(c plan.ClientCredentials) bool {
	return c.User != "" && c.User != view.RootName && c.Password != "" && c.Prefix != ""
}

// mayLogInAsRoot reports whether a client has root's password, or a file that could not be read.
func mayLogInAsRoot(v view.View, c plan.ClientCredentials) bool {
	return view.CheckReadableOn(v, c.Host, c.Path) != nil || c.User == view.RootName && c.Password == v.RootPassword()
}

// clientUsers returns the users that Patroni and vip-manager log in as, except root.
func clientUsers(v view.View) (users []string) {
	for _, c := range plan.ClientLogins(v) {
		if hasOwnUser(c) && !slices.Contains(users, c.User) {
			users = append(users, c.User)
		}
	}
	return users
}

// addClientUsers returns the steps that create some of the clientUsers.
func addClientUsers(users []string, needs []plan.Safeguard) (steps []plan.Step) {
	for _, user := range users {
		hasOwnRole := func(v view.View) error {
			if auth := view.ReportedAuth(v); auth == nil || !slices.Contains(auth.Users[user], user) {
				return fmt.Errorf("user %s does not have its role yet", user)
			}
			return nil
		}
		steps = append(steps, addClientUser(plan.AddClientUser{User: user}, hasOwnRole, needs))
	}
	return plan.ForClient("patroni", steps...)
}

func addClientUser(a plan.AddClientUser, done plan.Condition, needs []plan.Safeguard) plan.Step {
	return plan.Step{
		ID:    plan.StepAddClientUser,
		Title: "add user " + a.User + ", with access to its keys",
		Needs: needs,
		Act:   a,
		Until: done,
	}
}
