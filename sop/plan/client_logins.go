package plan

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A ClientCredentials holds a client's credentials, as its files and variables have them.
type ClientCredentials struct {
	Host, Path     string
	User, Password string
	Prefix         string // prefix of its keys; for a read-only client, its only key
	Writes         bool
	Client         clients.Client
}

// Key identifies the credentials by the host and the file that they come from.
func (c ClientCredentials) Key() string { return c.Host + ":" + c.Path }

// IsComplete reports whether there is a user and a password.
func (c ClientCredentials) IsComplete() bool { return c.User != "" && c.Password != "" }

// ClientLogins returns the logins of all clients that use this cluster's v3 API, or may do so.
func ClientLogins(v view.View) []ClientCredentials {
	var all []ClientCredentials
	for _, h := range v.Hosts {
		all = append(all, ClientLoginsOn(v, h)...)
	}
	return all
}

// ClientLoginsOn is ClientLogins for one host.
func ClientLoginsOn(v view.View, h view.HostView) (all []ClientCredentials) {
	for _, c := range h.FoundClients {
		if c.Kind == clients.Other || !UsesCluster(v, EndpointChange{}.RefreshFor(h.Name, c)) {
			continue
		}
		r := c.Access(h.Facts).Request
		login := ClientCredentials{Host: h.Name, Path: c.Path, User: r.User, Password: r.Password, Prefix: r.Reads, Client: c}
		if c.Kind == clients.Patroni {
			i := c.Patroni(h.Facts)
			if i.Unreadable == nil && i.Store != "etcd3" {
				continue
			}
			login.Prefix, login.Writes = i.ScopePrefix, true
		}
		all = append(all, login)
	}
	return all
}

// CheckLoginReadable returns an error if only root can read one of the sources of a client's login.
func CheckLoginReadable(v view.View, c ClientCredentials) error {
	facts := v.HostOrZero(c.Host).Facts
	return view.CheckReadableIn(c.Host, facts, slices.Concat(c.Client.Files(facts), facts.Units[c.Client.Unit].EnvFiles)...)
}

// LacksLogin reports whether a client is known to have no user, no password, or a password that etcd's user has lost
// to the wanted one.
func LacksLogin(v view.View, c ClientCredentials) bool {
	wanted := WantedPassword(v, c)
	isReplaced := v.HasWantedPassword(c.User) && wanted != "" && c.Password != wanted && wanted == AccountOf(v, c.User).Password
	return (!c.IsComplete() || isReplaced) && CheckLoginReadable(v, c) == nil
}

// PlannedLogins is ClientLogins after every client has got its PlannedLogin.
func PlannedLogins(v view.View) []ClientCredentials {
	all := ClientLogins(v)
	for i, c := range all {
		all[i] = PlannedLogin(v, c)
	}
	return all
}

// PlannedLogin returns the login that a client has, or else the one that Pigsty 4 would give it: the user is
// named after Patroni's scope, and the password is the WantedPassword.
func PlannedLogin(v view.View, c ClientCredentials) ClientCredentials {
	if LacksLogin(v, c) {
		c.Password = WantedPassword(v, c)
		named, _ := v.Spec(c.Host).Vars[varname.AutobaseUser].(string)
		c.User = cmp.Or(c.User, named, scopeOf(v, c))
	}
	return c
}

// InventoryPassword returns the password that the inventory has for the clients on a host, or "".
func InventoryPassword(v view.View, name string) string {
	password, _ := v.Spec(name).Vars[varname.ClientPassword].(string)
	return password
}

// scopeOf returns the scope of a client's keys. With Citus, the key of vip-manager is one level below it.
func scopeOf(v view.View, c ClientCredentials) string {
	for _, other := range ClientLoginsOn(v, v.HostOrZero(c.Host)) {
		if other.Writes && other.Prefix != "" && strings.HasPrefix(c.Prefix, other.Prefix) {
			return path.Base(other.Prefix)
		}
	}
	return strings.Trim(path.Base(path.Dir(c.Prefix)), "/.")
}

// WriteClientLogin writes the PlannedLogin into a client's file. The password is not part of the action.
type WriteClientLogin struct{ Host, Path string }

func (a WriteClientLogin) String() string { return "add a login to " + a.Path + " on " + a.Host }

// ByHand implements Act.
func (a WriteClientLogin) ByHand(v view.View) []string {
	var lines []string
	if w, err := a.Write(v); err == nil && a.changesAccess(v, w) {
		lines = append(lines,
			CommandOnHost(v, a.Host, shell.Sprintf("chown %s %s", w.Owner+":"+w.Group, a.Path)),
			CommandOnHost(v, a.Host, shell.Sprintf("chmod %s %s", fmt.Sprintf("%04o", w.Mode), a.Path)))
	}
	c, _ := a.Login(v)
	comment := fmt.Sprintf("   # the user %s, with the password in %s", PlannedLogin(v, c).User, PasswordVariable(c.User))
	return append(lines, CommandOnHost(v, a.Host, shell.Sprintf("vi %s", a.Path))+comment)
}

// Effects implements Act.
func (a WriteClientLogin) Effects(view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: a.Path, Role: LoginFile, IsSecret: true}}
}

func (a WriteClientLogin) traits() ActionTraits {
	return fileEditTraits(ActWriteFile, a.Host, nil)
}

// Login returns what the client has now.
func (a WriteClientLogin) Login(v view.View) (ClientCredentials, error) {
	for _, c := range ClientLoginsOn(v, v.HostOrZero(a.Host)) {
		if c.Path == a.Path {
			return c, nil
		}
	}
	return ClientCredentials{}, fmt.Errorf("%s on %s is not known to be the file of a client of this cluster", a.Path, a.Host)
}

// Write returns the file's new version.
func (a WriteClientLogin) Write(v view.View) (host.WriteFile, error) {
	c, err := a.Login(v)
	if err != nil {
		return host.WriteFile{}, err
	}
	if c = PlannedLogin(v, c); c.Password == "" {
		return host.WriteFile{}, fmt.Errorf("the inventory has no %s for %s", varname.ClientPassword, a.Host)
	}
	f, err := c.Client.WithLogin(v.HostOrZero(a.Host).Facts, c.User, c.Password)
	return host.WriteFile{Path: a.Path, Content: f.Content, Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: true}, err
}

func (a WriteClientLogin) changesAccess(v view.View, w host.WriteFile) bool {
	f := v.HostOrZero(a.Host).Facts.Files[a.Path]
	return f.Mode != w.Mode // the owner and the group only change with it
}

// edit describes the change for a dry run. It quotes nothing of the file, which has other secrets too.
func (a WriteClientLogin) edit(r *editReader) fileEdit {
	v := r.view
	w, err := a.Write(v)
	if err != nil { // a safeguard reports it
		return fileEdit{path: a.Path}
	}
	c, _ := a.Login(v)
	changes := []string{"+ user " + PlannedLogin(v, c).User, "+ " + wantedPasswordOf(c.User)}
	if a.changesAccess(v, w) {
		changes = append(changes, fmt.Sprintf("+ owner %s:%s and mode %04o, so that others cannot read it", w.Owner, w.Group, w.Mode))
	}
	return fileEdit{path: a.Path, changes: changes, details: strings.Join(changes, "\n") + "\n"}
}

// ReloadForLogin is a TellPatroni that fails if the unit has no command for a reload.
type ReloadForLogin struct{ TellPatroni }
