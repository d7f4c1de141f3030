package procedure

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
	"github.com/etcdrill/etcdrill/sop/view"
)

// emptyData returns the data of a cluster without a snapshot. It is seeded only for Patroni or for etcd's users.
// Otherwise the members make their own at their first start.
func emptyData(v view.View, token string, access logins.Decision, replacesCluster bool) memberData {
	created, _ := config.TokenTime(token)
	d := memberData{record: view.Restoring{Token: token, Stamp: plan.Stamp(created), SHA256: "empty"}, access: access}
	seed, hasScopes := d.recordedSeed(v), len(recovery.Scopes(v, view.Saved{})) > 0
	lacksEtcdutl := func(h string) bool { return version.Etcd(v.HostOrZero(h).Facts.Etcd.Version).Lacks(version.HasEtcdutl) }
	if !access.IsOn() && slices.ContainsFunc(guard.ReachableHostNames(v), lacksEtcdutl) {
		d.access.ChangesData = false // with authentication off, the old users are no reason to refuse etcd 3.4
	}
	if seed == nil && !hasScopes && !d.access.ChangesData {
		return d
	}
	mayHaveTokens := recovery.HasLogins(v) || (replacesCluster && access.IsOn())
	d = d.withSeed(v, mayHaveTokens)
	hasKeys := hasScopes
	if seed != nil {
		hasKeys = len(seed.Edits) > 0
	}
	if !hasKeys && !d.raisesRaftIndex {
		d.record.Bump = 1 // it starts at the same revision as a cluster without a seed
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
	lacksData := func(h string) bool { return d.existsOn(v, h)(v) != nil }
	servesWithoutSeed := v.Linear && view.NewestReport(v).Revision < view.Bump
	isHalfSeeded := d.lacksSeed(v) && slices.ContainsFunc(hosts, lacksData) && !servesWithoutSeed
	return isHalfSeeded || d.admitsOthers(v) || slices.ContainsFunc(hosts, lacksGateway)
}

// canPause is the safeguard that every Patroni can be paused before it reaches the new cluster.
func (p CreateCluster) canPause(v view.View, rebuild bool) plan.Safeguard {
	wasInUse := rebuild || v.Admin.ClusterID != 0 || v.Admin.Snapshot != nil
	return recovery.CanPause(view.Saved{}, wasInUse)
}

// reconnectPostgres adds what the PostgreSQL clusters need once an empty cluster is running.
func (p CreateCluster) reconnectPostgres(pl *plan.Plan, v view.View, d memberData) {
	lockedOut := lockedOutPostgresHosts(v, d.access)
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
	finish := finishRecovery{command: p.String()}
	for _, c := range plan.ClientLogins(v) {
		if _, isPostgres := v.Wanted.PostgresOn(c.Host); isPostgres && p.Auth && plan.LacksLogin(v, c) {
			finish.lockedOut = textfmt.AppendNew(finish.lockedOut, c.Host)
		}
	}
	return finish.plan(v)
}
