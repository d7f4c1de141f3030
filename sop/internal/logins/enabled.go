package logins

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// wasEnabled reports whether the former cluster had authentication on. It refuses if only the user can know.
func (f former) wasEnabled(v view.View, r Request) (bool, *plan.Refusal) {
	isOnNow, _ := v.AuthEnabled()
	switch {
	case isOnNow, f.newest.On, f.isOnInRival:
		return true, nil
	case f.isCertain, !r.ReplacesCluster:
		return false, nil
	case f.isOnInUnrelated, isOnByRecord(v):
		return true, nil
	}
	return f.wasEnabledByLogins(v)
}

func isOnByRecord(v view.View) bool {
	saved := v.Admin.Snapshot
	isOnInLastSnapshot := saved != nil && saved.Auth && saved.ClusterID == v.Admin.ClusterID
	return v.Admin.LastSeenAuth || v.Admin.RecordedLostAuth != nil || isOnInLastSnapshot
}

// wasEnabledByLogins judges by the passwords in the inventory and in the clients' files.
func (f former) wasEnabledByLogins(v view.View) (bool, *plan.Refusal) {
	var with, without []plan.ClientCredentials
	for _, c := range plan.ClientLogins(v) {
		switch {
		case plan.CheckLoginReadable(v, c) != nil:
		case c.IsComplete():
			with = append(with, c)
		default:
			without = append(without, c)
		}
	}
	mayBeIntact := slices.IndexFunc(f.unread, func(c view.StoredAuth) bool { return c.MayBeIntact })
	switch {
	case len(with) > 0 && len(without) > 0:
		return false, refuseToGuess(describeFile(with[0]) + " has a login, and " + describeFile(without[0]) + " has none")
	case len(without) > 0: // they could not have worked
		return false, nil
	case v.RootPassword() != "":
		return true, nil
	case len(with) > 0:
		return false, refuseToGuess("every known client has a login, and root's password is not known")
	case mayBeIntact >= 0:
		c := f.unread[mayBeIntact]
		return false, refuseToGuess(c.String() + " was not read: " + c.Problem)
	}
	return false, nil
}

func describeFile(c plan.ClientCredentials) string { return c.Path + " on " + c.Host }

func refuseToGuess(signs string) *plan.Refusal {
	return refuseAuth("no member's data shows whether authentication was on; "+signs,
		"your decision",
		advice.Say("add -auth=true, or -auth=false for a cluster without authentication"))
}

func refuseAuth(found, needed string, hint advice.Text) *plan.Refusal {
	return &plan.Refusal{Safeguard: safeguard.Auth, Found: found, Needed: needed, Hint: hint}
}
