package lifecycle

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// emptyData returns the data of a cluster without a snapshot. It is seeded only for Patroni or for etcd's users.
// Otherwise the members make their own at their first start.
func emptyData(v view.View, token string, access logins.Decision, replacesCluster bool) procedure.MemberData {
	created, _ := config.TokenTime(token)
	d := procedure.MemberData{Record: view.Restoring{Token: token, Stamp: plan.Stamp(created), SHA256: "empty"}, Access: access}
	seed, hasScopes := d.RecordedSeed(v), len(recovery.Scopes(v, view.Saved{})) > 0
	lacksEtcdutl := func(h string) bool { return version.Etcd(v.HostOrZero(h).Facts.Etcd.Version).Lacks(version.HasEtcdutl) }
	if !access.IsOn() && slices.ContainsFunc(guard.ReachableHostNames(v), lacksEtcdutl) {
		d.Access.ChangesData = false // with authentication off, the old users are no reason to refuse etcd 3.4
	}
	if seed == nil && !hasScopes && !d.Access.ChangesData {
		return d
	}
	mayHaveTokens := recovery.HasLogins(v) || (replacesCluster && access.IsOn())
	d = d.WithSeed(v, mayHaveTokens)
	hasKeys := hasScopes
	if seed != nil {
		hasKeys = len(seed.Edits) > 0
	}
	if !hasKeys && !d.RaisesRaftIndex {
		d.Record.Bump = 1 // it starts at the same revision as a cluster without a seed
	}
	return d
}

// mustBeginAgain reports whether the unfinished cluster with this token cannot be completed safely.
// Another admin host may have seeded some of its members, or an earlier release has left them without
// the HTTP gateway.
func (p CreateCluster) mustBeginAgain(v view.View, token string) bool {
	d := emptyData(v, token, logins.Decide(v, p.loginRequest(v, token, false)), false)
	hosts := guard.ReachableHostNames(v)
	lacksGateway := func(h string) bool {
		const setting = "enable-grpc-gateway"
		values := view.InstallationOn(v, h).Next.Values
		isFounding := values["initial-cluster-token"] == token && values["initial-cluster-state"] != config.StateExisting
		return isFounding && values[setting] == "false" && plan.DefaultSettings(v, h)[setting] != "false"
	}
	lacksData := func(h string) bool { return d.ExistsOn(v, h)(v) != nil }
	servesWithoutSeed := v.Linear && view.NewestReport(v).Revision < view.Bump
	isHalfSeeded := d.LacksSeed(v) && slices.ContainsFunc(hosts, lacksData) && !servesWithoutSeed
	return isHalfSeeded || d.AdmitsOthers(v) || slices.ContainsFunc(hosts, lacksGateway)
}

// canPause is the safeguard that every Patroni can be paused before it reaches the new cluster.
func (p CreateCluster) canPause(v view.View, rebuild bool) plan.Safeguard {
	wasInUse := rebuild || v.Admin.ClusterID != 0 || v.Admin.Snapshot != nil
	return recovery.CanPause(view.Saved{}, wasInUse)
}

// reconnectPostgres adds what the PostgreSQL clusters need once an empty cluster is running.
func (p CreateCluster) reconnectPostgres(pl *plan.Plan, v view.View, d procedure.MemberData) {
	lockedOut := lockedOutPostgresHosts(v, d.Access)
	var resume []plan.Step
	if d.IsSeeded || d.LacksSeed(v) {
		resume = step.ResumeScopes(v, view.ExpectedClusterID(v, d.Record.Token), view.Saved{})
	}
	procedure.AnnouncePause(pl, v, d)
	procedure.AddPostgresStage(pl, v, resume, step.ReconnectPostgres(v, d.Record.Token, lockedOut...))
	if len(lockedOut) > 0 {
		plan.WarnOfFollowUp(pl, v, advice.Notef("once the clients on %s can log in", strings.Join(lockedOut, ", ")).
			Advise(", restart vip-manager: %s", advice.ReloadConfig().With(advice.FlagVIPs)))
	}
	procedure.WarnOfStoppedPatronis(pl, v)
}

// remainingPostgres returns the plan for a cluster that is complete. An earlier recovery may have left
// scopes paused, or vip-managers that still watch the old cluster.
func (p CreateCluster) remainingPostgres(v view.View) plan.Plan {
	finish := procedure.FinishRecovery{Command: p.String()}
	for _, c := range plan.ClientLogins(v) {
		if _, isPostgres := v.Wanted.PostgresOn(c.Host); isPostgres && p.Auth && plan.LacksLogin(v, c) {
			finish.LockedOut = textfmt.AppendNew(finish.LockedOut, c.Host)
		}
	}
	return finish.RemainingPlan(v)
}
