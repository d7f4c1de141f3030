package logins

import (
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An account is a user that must be able to log in: root, etcdrill's own user, or that of a known client.
type account struct {
	user    string
	clients []plan.ClientCredentials
	// present are the passwords that are in use: those of its running clients, or else of the others, and etcdrill's.
	present []password
	// wanted is the inventory's password for a client's user; empty if there is none.
	wanted string
}

type password struct{ value, where string }

// accounts returns them sorted by name. A PostgreSQL cluster whose hosts are all down has one only if its user exists.
func accounts(v view.View, from source) []account {
	byUser := presentAccounts(v)
	maps.DeleteFunc(byUser, func(user string, a account) bool {
		_, exists := from.Users[user]
		isOnlyNamed := len(a.clients) == 0 && user != view.RootName && user != v.Admin.User
		return isOnlyNamed && (!exists || from.isCurrent)
	})
	var all []account
	for _, user := range slices.Sorted(maps.Keys(byUser)) {
		all = append(all, byUser[user])
	}
	return all
}

func presentAccounts(v view.View) map[string]account {
	byUser := clientAccounts(v)
	addPassword := func(user string, p password) {
		if a := byUser[user]; p.value != "" {
			a.user = user
			a.present = append(a.present, p)
			byUser[user] = a
		}
	}
	addPassword(view.RootName, password{v.Wanted.RootPassword, varname.RootPassword})
	if v.Admin.User != view.RootName || v.Admin.Password != v.Wanted.RootPassword {
		addPassword(v.Admin.User, password{v.Admin.Password, "ETCDCTL_PASSWORD or " + config.PassPath})
	}
	for _, pg := range v.Wanted.Postgres {
		if _, isKnown := byUser[pg.Cluster]; !isKnown && !v.HostOrZero(pg.Host).Reachable() {
			addPassword(pg.Cluster, password{plan.InventoryPassword(v, pg.Host), varname.ClientPassword})
		}
	}
	return byUser
}

func clientAccounts(v view.View) map[string]account {
	byUser := map[string]account{}
	for _, c := range plan.ClientLogins(v) {
		if c.IsComplete() {
			a := byUser[c.User]
			a.user = c.User
			a.clients = append(a.clients, c)
			if a.wanted == "" && c.User != view.RootName {
				a.wanted = plan.InventoryPassword(v, c.Host)
			}
			byUser[c.User] = a
		}
	}
	isRunning := func(c plan.ClientCredentials) bool { return v.HostOrZero(c.Host).RunsClient(c.Client) }
	for user, a := range byUser {
		isAnyRunning := slices.ContainsFunc(a.clients, isRunning)
		for _, c := range a.clients {
			if isRunning(c) || !isAnyRunning {
				a.present = append(a.present, password{c.Password, describeFile(c)})
			}
		}
		byUser[user] = a
	}
	return byUser
}

// disagreement returns a present password that differs from the first.
func (a account) disagreement() (_ password, exists bool) {
	for _, p := range a.present {
		if p.value != a.present[0].value {
			return p, true
		}
	}
	return password{}, false
}

// worksWith reports whether a copy accepts one of the passwords.
func (a account) worksWith(s source) bool {
	isAccepted := func(p password) bool { return s.Users.Accepts(a.user, p.value) }
	return slices.ContainsFunc(a.present, isAccepted)
}
