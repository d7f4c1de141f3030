package plan

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A user has one password, and etcd revokes its tokens when that changes. A Patroni that is rejected demotes its
// primary. So the clients log in as a temporary user with the same roles while the password changes.

const temporaryMark = ".etcdrill-"

var temporarySuffix = regexp.MustCompile(regexp.QuoteMeta(temporaryMark) + `\d+$`)

// PermanentUser returns the user that a temporary one replaces. It returns any other user as it is.
func PermanentUser(user string) string { return temporarySuffix.ReplaceAllString(user, "") }

// An Account is a user whose password etcdrill maintains.
type Account struct {
	User     string
	Password string // the wanted one; "" if there is none
	// Clients and Patronictls log in as the user, or as one of its temporary users.
	Clients, Patronictls []ClientCredentials
}

// Accounts returns root and the users of the known clients, sorted by name.
func Accounts(v view.View) (all []Account) {
	byUser := map[string]Account{view.RootName: {User: view.RootName, Password: v.WantedRootPassword()}}
	for _, c := range ClientLogins(v) {
		if c.IsComplete() {
			user := PermanentUser(c.User)
			a := byUser[user]
			a.User = user
			a.Password = cmp.Or(a.Password, WantedPassword(v, c))
			a.Clients = append(a.Clients, c)
			byUser[user] = a
		}
	}
	for _, c := range PatronictlLogins(v) {
		if a, isKnown := byUser[c.User]; isKnown {
			a.Patronictls = append(a.Patronictls, c)
			byUser[c.User] = a
		}
	}
	for _, user := range slices.Sorted(maps.Keys(byUser)) {
		all = append(all, byUser[user])
	}
	return all
}

// AccountOf returns the Account of a user or of a temporary user. It is empty if there is none.
func AccountOf(v view.View, user string) Account {
	for _, a := range Accounts(v) {
		if a.User == PermanentUser(user) {
			return a
		}
	}
	return Account{}
}

// WantedPassword returns the password that a client should have, or "" if it keeps its own.
func WantedPassword(v view.View, c ClientCredentials) string {
	if PermanentUser(c.User) == view.RootName {
		return v.WantedRootPassword()
	}
	return cmp.Or(v.FormerPasswords[PermanentUser(c.User)], InventoryPassword(v, c.Host))
}

// PasswordVariable returns the variable of the inventory that has a user's password.
func PasswordVariable(user string) string {
	if PermanentUser(user) == view.RootName {
		return varname.RootPassword
	}
	return varname.ClientPassword
}

// PatronictlLogins returns the logins in patronictl's files on the infra hosts. They have no Client.
func PatronictlLogins(v view.View) (all []ClientCredentials) {
	for _, name := range InfraHosts(v) {
		h := v.HostOrZero(name)
		for _, file := range PatronictlFiles(name) {
			isOfClient := slices.ContainsFunc(h.FoundClients, func(c clients.Client) bool {
				return c.Kind == clients.Patroni && c.Path == file.At
			})
			p, err := config.ParsePatroni(h.Facts.Files[file.At].Content)
			if err == nil && p.Password != "" && !isOfClient && UsesCluster(v, file) {
				all = append(all, ClientCredentials{Host: name, Path: file.At, User: p.User, Password: p.Password})
			}
		}
	}
	return all
}

// TemporaryUsers returns those that etcd has for the account.
func (a Account) TemporaryUsers(v view.View) (users []string) {
	if auth := view.ReportedAuth(v); auth != nil {
		for user := range auth.Users {
			if user != a.User && PermanentUser(user) == a.User {
				users = append(users, user)
			}
		}
	}
	slices.Sort(users)
	return users
}

// NextTemporaryUser returns a temporary user that has the wanted password, or else an unused name. One with another
// password is from a run with another inventory, and a client may still use it.
func (a Account) NextTemporaryUser(v view.View) string {
	existing := a.TemporaryUsers(v)
	for _, user := range existing {
		if v.HasWantedPassword(user) {
			return user
		}
	}
	for n := 1; ; n++ {
		if user := a.User + temporaryMark + strconv.Itoa(n); !slices.Contains(existing, user) {
			return user
		}
	}
}

// DiffersInEtcd reports whether etcd's user has to get the wanted password. If that could not be tested, as while
// authentication is off, the clients' files show which password it has.
func (a Account) DiffersInEtcd(v view.View) bool {
	auth := view.ReportedAuth(v)
	if a.Password == "" || auth == nil {
		return false
	}
	if has, isTested := auth.WantedPasswords[a.User]; isTested && auth.Users[a.User] != nil {
		return !has
	}
	if a.User == view.RootName {
		return auth.On && v.Admin.HasFormerPassword
	}
	return slices.ContainsFunc(a.Clients, a.IsOutdated)
}

// FormerPassword returns the password that the account is to lose, or "" if no client's file has it any more.
func (a Account) FormerPassword() string {
	for _, c := range a.Clients {
		if c.User == a.User && c.Password != a.Password {
			return c.Password
		}
	}
	return ""
}

// IsOutdated reports whether a file has another login than the account's.
func (a Account) IsOutdated(c ClientCredentials) bool {
	return c.User != a.User || c.Password != a.Password
}
