package step

import (
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// AuthToBeLost returns the authentication that is lost with the cluster that is there, or
// nil if it has none.
func AuthToBeLost(v view.View) *view.LostAuth {
	hasCluster := v.Admin.ClusterID != 0 || len(guard.HostsWithEtcd(v)) > 0
	if !hasCluster || !logins.WasEnabled(v) {
		return nil
	}
	return &view.LostAuth{Users: logins.FormerUsers(v)}
}

// RecordAuth is the stage that records the users of a cluster before it is stopped.
func RecordAuth(lost *view.LostAuth) []plan.Stage {
	if lost == nil {
		return nil
	}
	recorded := func(v view.View) error {
		if r := v.Admin.RecordedLostAuth; r == nil || len(lost.Users) > 0 && !slices.Equal(r.Users, lost.Users) {
			return errors.New("the users are not recorded yet")
		}
		return nil
	}
	return []plan.Stage{{
		Title: "record the users",
		Steps: []plan.Step{{
			ID:    plan.StepRecordUsers,
			Title: "record the users of the old cluster",
			Act:   plan.RecordUsers{Users: lost.Users},
			Until: recorded,
		}},
	}}
}

// WhyAuthIsExpected completes "authentication is off, although". It is empty if nothing
// suggests that authentication should be on.
func WhyAuthIsExpected(v view.View, lost *view.LostAuth) string {
	switch {
	case lost != nil:
		return "the replaced cluster had it on"
	case v.Wanted.RootPassword != "" || v.Wanted.IsSet(varname.RootPassword):
		return "the inventory sets etcd_root_password"
	}
	return ""
}

// AuthOffNotice describes a running cluster whose authentication is unexpectedly off. It
// is empty for any other.
func AuthOffNotice(v view.View) string {
	why := WhyAuthIsExpected(v, v.Admin.RecordedLostAuth)
	if on, known := v.AuthEnabled(); on || !known || why == "" {
		return ""
	}
	return "authentication is off, although " + why
}

// HasJustEnabledAuth reports whether this run has enabled authentication, or an interrupted one shortly before it.
func HasJustEnabledAuth(v view.View) bool { return v.Taken.Sub(v.Admin.Clients.Asked) < RecheckWindow }
