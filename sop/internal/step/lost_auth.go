package step

import (
	"errors"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// AuthToBeLost returns the authentication that is lost with the cluster that is there, or
// nil if it has none.
func AuthToBeLost(v view.View) *view.LostAuth {
	on, known := v.AuthEnabled()
	if !known {
		on = showsSignsOfAuth(v)
	}
	if !on {
		return nil
	}
	return &view.LostAuth{Users: v.ObservedAuth.Users}
}

// showsSignsOfAuth judges a cluster that cannot be asked: by etcd.pass, by its last snapshot, or else by the
// passwords of root and of its clients.
func showsSignsOfAuth(v view.View) bool {
	switch {
	case v.Admin.ClusterID == 0 && len(guard.HostsWithEtcd(v)) == 0:
		return false
	case anyMemberHasPasswordFile(v), v.Admin.Snapshot != nil && v.Admin.Snapshot.Auth:
		return true
	case health.CreateUnfinished(v), anyClientLacksLogin(v):
		return false
	}
	return v.Wanted.RootPassword != ""
}

// AuthOfUnrecordedRebuild returns the authentication of the cluster that an interrupted rebuild has replaced, for an
// admin host that has no record of that run. It is nil unless the members have etcd.pass and every client has a login.
func AuthOfUnrecordedRebuild(v view.View) *view.LostAuth {
	on, _ := v.AuthEnabled()
	isHalfDone := health.CreateUnfinished(v) && !health.AnyMemberHasJoined(v)
	if on || !isHalfDone || !anyMemberHasPasswordFile(v) || anyClientLacksLogin(v) {
		return nil
	}
	return &view.LostAuth{}
}

func anyMemberHasPasswordFile(v view.View) bool {
	return slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return guard.PasswordPath(v, h.Name) != "" })
}

func anyClientLacksLogin(v view.View) bool {
	return slices.ContainsFunc(plan.ClientLogins(v), func(c plan.ClientCredentials) bool { return plan.LacksLogin(v, c) })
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

// DescribeLostAuth names the lost users. If they were not listed, it names those of the clients.
func DescribeLostAuth(l *view.LostAuth, v view.View) string {
	if len(l.Users) > 0 {
		return "these users are lost, with their roles: " + strings.Join(l.Users, ", ")
	}
	users := []string{view.RootName}
	for _, c := range plan.ClientLogins(v) {
		users = textfmt.AppendNew(users, c.User)
	}
	return "all users and roles are lost, among them " + strings.Join(users, ", ")
}

// WhyAuthIsExpected completes "authentication is off, although". It is empty if nothing
// suggests that authentication should be on.
func WhyAuthIsExpected(v view.View, lost *view.LostAuth) string {
	switch {
	case lost != nil:
		return "the replaced cluster had it on; " + DescribeLostAuth(lost, v)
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
