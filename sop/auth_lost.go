package sop

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// authAtStake returns the authentication that is lost with the cluster that is there, or
// nil if it has none. A cluster that cannot be asked is judged by its last snapshot and
// by etcd.pass.
func (v View) authAtStake() *lostAuth {
	on, known := v.authEnabled()
	if !known {
		for _, h := range v.Wanted.Hosts {
			on = on || v.holdsData(h.Name) && (v.passFile(h.Name) != "" || v.Admin.Snapshot != nil && v.Admin.Snapshot.Auth)
		}
	}
	if !on {
		return nil
	}
	return &lostAuth{users: v.authMode.users}
}

// recordAuth is the stage that records the users of a cluster before it is stopped.
func recordAuth(v View) []Stage {
	lost := v.authAtStake()
	if lost == nil {
		return nil
	}
	recorded := func(v View) error {
		if r := v.Admin.lostAuth; r == nil || len(lost.users) > 0 && !slices.Equal(r.users, lost.users) {
			return errors.New("the users are not recorded yet")
		}
		return nil
	}
	return []Stage{{"record the users", []Step{{ID: StepRecordUsers, Title: "record the users of the old cluster", Act: recordUsers{lost.users}, Until: recorded}}}}
}

// describe names the lost users. If they were not listed, it names those of the clients.
func (l *lostAuth) describe(v View) string {
	if len(l.users) > 0 {
		return "these users are lost, with their roles: " + strings.Join(l.users, ", ")
	}
	users := []string{rootName}
	for _, c := range v.clientLogins() {
		if c.User != "" && !slices.Contains(users, c.User) {
			users = append(users, c.User)
		}
	}
	return "all users and roles are lost, among them " + strings.Join(users, ", ")
}

// whyAuthIsExpected completes "authentication is off, although". It is empty if nothing
// suggests that authentication should be on.
func (v View) whyAuthIsExpected(lost *lostAuth) string {
	switch {
	case lost != nil:
		return "the replaced cluster had it on; " + lost.describe(v)
	case v.Wanted.RootPassword != "" || v.Wanted.IsSet("etcd_root_password"):
		return "the inventory sets etcd_root_password"
	}
	return ""
}

// authOffNotice describes a running cluster whose authentication is unexpectedly off. It
// is empty for any other.
func (v View) authOffNotice() string {
	why := v.whyAuthIsExpected(v.Admin.lostAuth)
	if on, known := v.authEnabled(); on || !known || why == "" {
		return ""
	}
	return "authentication is off, although " + why
}

// authForecast says what createCluster is about to do to authentication, if that is
// worth a warning.
func (p CreateCluster) authForecast(v View, rebuild bool) []string {
	lost := v.Admin.lostAuth
	if rebuild {
		lost = cmp.Or(v.authAtStake(), lost)
	} else if on, _ := v.authEnabled(); on {
		return nil
	}
	why := v.whyAuthIsExpected(lost)
	switch {
	case !p.Auth && why != "":
		return []string{fmt.Sprintf("authentication is off in the new cluster, although %s. To enable it, add -auth", why)}
	case p.Auth && lost != nil:
		return []string{"the new cluster gets only a new root user; " + lost.describe(v)}
	}
	return nil
}
