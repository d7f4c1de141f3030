package logins

import (
	"cmp"
	"fmt"
	"slices"

	"golang.org/x/crypto/bcrypt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// admit lets an account log in. from is where its user comes from, and newest what the cluster had last.
func (d *Decision) admit(v view.View, a account, from, newest source) {
	user, exists := d.Stored.Users[a.user]
	if !exists && len(a.clients) == 0 && a.user != view.RootName {
		return // nothing says which roles it had
	}
	d.Stored.Users[a.user] = user
	switch {
	case a.user == view.RootName:
		d.grantRole(a.user)
	case !exists, !from.isCurrent:
		d.grantKeys(a)
	}
	// An old inventory and an old snapshot agree with each other, but not with the members' etcd.pass.
	goesBack := !newest.isCurrent && isChangeOfPassword(v, a, newest)
	if user.NoPassword || (keepsPassword(a, from) && !goesBack) {
		return
	}
	if other, disagrees := a.disagreement(); disagrees {
		d.refuse(refuseAuth(
			fmt.Sprintf("%s and %s have different passwords for the user %s", a.present[0].where, other.where, a.user),
			"one password for each user",
			advice.Say("put the present password in both places, or unset the variable that is outdated")))
	}
	d.refuse(CheckPassword("the password in "+a.present[0].where, a.present[0].value))
	d.NewPasswords = append(d.NewPasswords, a.user)
	if isChangeOfPassword(v, a, newest) {
		d.ChangedPasswords = append(d.ChangedPasswords, a.user)
	}
}

// keepsPassword reports whether the stored hash stays. A member's stays if anybody has its password: the others
// were locked out before. An older one must accept all of them.
func keepsPassword(a account, from source) bool {
	if from.isCurrent {
		return a.worksWith(from) || (a.wanted != "" && from.Users.Accepts(a.user, a.wanted))
	}
	_, disagrees := a.disagreement()
	return !disagrees && a.worksWith(from)
}

// isChangeOfPassword reports whether the cluster is known to have had another password when it was lost.
func isChangeOfPassword(v view.View, a account, newest source) bool {
	if _, exists := newest.Users[a.user]; exists && newest.isCurrent {
		return !a.worksWith(newest)
	}
	wasInUse := newest.On || isOnByRecord(v)
	return a.user == view.RootName && wasInUse && len(guard.HostsWithOtherPassword(v, guard.ReachableHostNames(v))) > 0
}

// grantRole gives a user the role with its own name.
func (d *Decision) grantRole(name string) {
	if _, exists := d.Stored.Roles[name]; !exists {
		d.Stored.Roles[name] = nil
	}
	if user := d.Stored.Users[name]; !slices.Contains(user.Roles, name) {
		user.Roles = slices.Concat(user.Roles, []string{name})
		d.Stored.Users[name] = user
	}
}

// grantKeys gives a user access to the keys of its clients. It leaves a role alone that other users have.
func (d *Decision) grantKeys(a account) {
	writersFirst := slices.SortedStableFunc(slices.Values(a.clients), func(x, y plan.ClientCredentials) int {
		return view.CompareBools(y.Writes, x.Writes)
	})
	for _, c := range writersFirst {
		if c.Prefix == "" || MayAccess(stateOf(d.Stored), a.user, c.Prefix, c.Writes) {
			continue
		}
		d.grantRole(a.user)
		if state := stateOf(d.Stored); SharesRole(state, a.user) || MayAccess(state, a.user, c.Prefix, c.Writes) {
			continue
		}
		needed := PermissionOf(c)
		granted := datadir.Permission{Type: needed.PermType, Key: needed.Key, RangeEnd: needed.RangeEnd}
		d.Stored.Roles[a.user] = slices.Concat(d.Stored.Roles[a.user], []datadir.Permission{granted})
	}
}

// accepts reports whether the new cluster accepts a login. present are the presentAccounts.
func (d Decision) accepts(present map[string]account, user, password string) bool {
	if slices.Contains(d.NewPasswords, user) {
		return present[user].present[0].value == password
	}
	return d.Stored.Users.Accepts(user, password)
}

func (d Decision) lockouts(v view.View) (all []Lockout) {
	present, state := presentAccounts(v), stateOf(d.Stored)
	for _, c := range plan.ClientLogins(v) {
		switch {
		case plan.CheckLoginReadable(v, c) != nil:
		case !c.IsComplete():
			all = append(all, Lockout{c, "authentication is on, and it has no user and password"})
		case !d.accepts(present, c.User, c.Password):
			all = append(all, Lockout{c, "it logs in as " + c.User + ", with another password than that user has"})
		case c.Prefix != "" && !MayAccess(state, c.User, c.Prefix, c.Writes):
			all = append(all, Lockout{c, "its user " + c.User + " has no access to " + c.Prefix})
		}
	}
	return all
}

// checkOwnLogin refuses a cluster that the run could start, and then not check.
func (d Decision) checkOwnLogin(v view.View) *plan.Refusal {
	name := v.Admin.User
	user, exists := d.Stored.Users[name]
	_, hasRoot := d.Stored.Users[view.RootName]
	var found string
	switch {
	case name == "", !hasRoot:
		return &plan.Refusal{
			Safeguard: safeguard.RootPassword,
			Found:     "the new cluster has authentication on, and no password for etcd's root user was given",
			Needed:    "the password that root has now, or is to get",
			Hint:      advice.Say(guard.CredentialsHint(v) + "; for a cluster without authentication, use -auth=false"),
		}
	case !exists:
		found = "the new cluster has no user " + name
	case !d.accepts(presentAccounts(v), name, v.Admin.Password):
		found = "the user " + name + " keeps its password, and etcdrill was given another one"
	case !slices.Contains(user.Roles, view.RootName):
		found = "the user " + name + " does not have the role root"
	default:
		return nil
	}
	return refuseAuth(found, "a login with the role root", advice.Say(guard.CredentialsHint(v)))
}

// WithPasswords returns what a seed stores: the users of a decision, with the hashes of their new passwords.
// Its revision is above that of every copy, because a lower one would make old tokens valid again.
func WithPasswords(v view.View, decided plan.SeedAuth) (datadir.Auth, error) {
	auth, present := decided.Stored.Clone(), presentAccounts(v)
	for _, name := range decided.NewPasswords {
		if len(present[name].present) == 0 {
			return auth, fmt.Errorf("the password of the user %s can no longer be read", name)
		}
		user := auth.Users[name]
		cost, _ := bcrypt.Cost(user.Hash) // zero for a new user
		var err error
		user.Hash, err = bcrypt.GenerateFromPassword([]byte(present[name].present[0].value), cmp.Or(cost, bcrypt.DefaultCost))
		if err != nil {
			return auth, fmt.Errorf("hash the password of the user %s: %w", name, err)
		}
		auth.Users[name] = user
	}
	if !auth.IsUnused() { // no cluster changes its users once in a microsecond
		auth.Revision = max(auth.Revision+1, uint64(v.Taken.UnixMicro()))
	}
	return auth, nil
}
