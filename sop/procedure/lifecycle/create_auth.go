package lifecycle

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/view"
)

// loginRequest describes the cluster with a token to package logins.
func (p CreateCluster) loginRequest(v view.View, token string, rebuild bool) logins.Request {
	_, wasBegun := health.UnfinishedCreateToken(v)
	wasBegun = wasBegun && !health.AnyMemberHasJoined(v)
	hasRecord := v.Admin.RecordedLostAuth != nil
	hasPasswordFile := func(h string) bool { return guard.PasswordPath(v, h) != "" }
	// Another admin host has no record of the teardown, but etcd.pass is still there.
	continuesRebuild := wasBegun && slices.ContainsFunc(guard.ReachableHostNames(v), hasPasswordFile)
	return logins.Request{
		Token:           token,
		Auth:            authFlag(p.Auth, p.NoAuth),
		ReplacesCluster: rebuild || isLostCluster(v) || hasRecord || continuesRebuild,
		WasTornDown:     v.Admin.ClusterID == 0 && (hasRecord || wasBegun || wasTornDown(v, len(p.interrupted) > 0)),
	}
}

// isLostCluster reports whether a cluster is recorded, and no host has anything of it to take down.
func isLostCluster(v view.View) bool {
	return v.Admin.ClusterID != 0 && len(guard.HostsWithEtcd(v)) == 0
}

// authWarnings name the files that get another password, or a password that the new cluster does not use.
func (p CreateCluster) authWarnings(v view.View, access logins.Decision) []advice.Note {
	if access.IsOn() {
		return step.PasswordWarnings(v, guard.ReachableHostNames(v))
	}
	why := step.WhyAuthIsExpected(v, nil)
	if why == "" || len(access.Notes) > 0 {
		return nil
	}
	return advice.NewNotes("authentication is off in the new cluster, although " + why + ". To enable it, add -auth")
}
