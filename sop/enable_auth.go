package sop

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/patroni"
)

// EnableAuth creates etcd's root user and enables authentication.
//
// From then on, a client that does not log in is locked out without warning. So the
// procedure refuses while a known client has no credentials in its file, or uses a user
// that does not exist or lacks a permission. Passwords cannot be tested beforehand, so
// they are checked first afterwards. The last check is that PostgreSQL keeps running.
type EnableAuth struct{}

// rootName is etcd's name for the user and the role that have all permissions.
const rootName = "root"

// String implements Procedure.
func (p EnableAuth) String() string { return "enableAuth" }

func (p EnableAuth) traits() procedureTraits { return procedureTraits{enablesAuth: true} }

// Asks implements ScopeWidener: it needs the users and roles. etcd sends these requests
// through its raft log, as it does a login, but they change no data.
func (p EnableAuth) Asks(s *Scope) { s.Auth = true }

// Lossy implements Destructive.
func (p EnableAuth) Lossy() {}

// Plan implements Procedure.
func (p EnableAuth) Plan(v View) (Plan, error) {
	if !v.Exists() {
		return Plan{}, v.nobody("to diagnose the cluster: status")
	}
	changing := []Safeguard{quorate(), oneCluster(), everyVoterAnswers(), rootPassword(), clientCredentials()}
	repaired := v.loginHosts()
	var files []Step
	for _, h := range repaired {
		files = append(files, loginSteps(v, h)...)
	}
	plan := Plan{
		Needs: slices.Concat(clusterNeeds(), []Safeguard{everyVoterAnswers(), rootPassword(), authVersion(), clientCredentials(), clientsTold(), envCredentials(repaired...)}),
		Stages: []Stage{
			{"set up etcdctl's login", abreast(files)},
			{"create the root user", rootSteps(changing)},
			{"enable authentication", []Step{
				turnAuthOn(append(slices.Clone(changing), clientsTold(), envCredentials())),
				{ID: StepWaitClientsLogIn, Title: "wait until all clients can log in", Until: All(weGetIn, clientsGetIn), Patience: Electing, Etcd: true},
			}},
		},
		Warnings: append(p.others(v), v.replacedPasswords(repaired)...),
	}
	_, high := v.span()
	plan.Needs = append(plan.Needs, patronisLogIn(v, high, true)...)
	if v.authOn() != nil || v.Taken.Sub(v.Admin.Clients.Asked) < lately {
		last := &plan.Stages[len(plan.Stages)-1]
		for _, pg := range v.dependents() {
			plan.Needs = append(plan.Needs, postgresSound(pg))
			last.Steps = append(last.Steps, Step{ID: StepCheckPostgres, Title: "check that " + pg.name + " keeps running", Host: pg.hosts[len(pg.hosts)-1], Also: pg.hosts,
				Until: staysIn(pg), Patience: Settling, Longer: heardWithin})
		}
	}
	return plan.ifOpen(v), nil
}

// rootSteps create the root user with our password, unless authentication is on already.
func rootSteps(needs []Safeguard) []Step {
	step := func(id StepID, title string, do AuthVerb, done Condition) Step {
		return Step{ID: id, Title: title, Act: ChangeAuth{do}, Until: either(View.authOn, done), Patience: Electing, Etcd: true, Needs: slices.Clone(needs)}
	}
	return []Step{
		step(StepAddRootRole, "add role root", AddRootRole, hasRole(rootName)),
		step(StepRemoveRootUser, "remove a root user with an unknown password", DropRootUser, lacksUser(rootName)),
		step(StepAddRootUser, "add user root", AddRootUser, knowsUser(rootName)),
		step(StepGrantRootRole, "grant the root role to root", GrantRoot, knowsUser(rootName, rootName)),
	}
}

func turnAuthOn(needs []Safeguard) Step {
	return Step{ID: StepEnableAuth, Title: "enable authentication", Act: ChangeAuth{TurnOn}, Until: View.authOn, Patience: Electing, Etcd: true, Needs: needs}
}

// dependents returns the PostgreSQL clusters whose Patroni instances store their keys in this
// cluster.
func (v View) dependents() []postgresView {
	var all []postgresView
	for _, cluster := range v.postgresClusters() {
		pg := v.postgres(cluster)
		if slices.ContainsFunc(v.patronis(), func(h string) bool { return slices.Contains(pg.hosts, h) }) {
			all = append(all, pg)
		}
	}
	return all
}

// staysIn holds when PostgreSQL keeps running with authentication enabled. A Patroni that is
// locked out stays the leader until its lease expires, so the check waits that long.
func staysIn(pg postgresView) Condition {
	goes := goesOn(pg, nil)
	return func(v View) error {
		if err := v.authOn(); err != nil {
			return err
		}
		if v.Taken.Sub(v.Admin.Clients.Asked) < heardWithin {
			return fmt.Errorf("a Patroni that is locked out stays the leader for up to %v", heardWithin)
		}
		if err := goes(v); err != nil {
			return fmt.Errorf("%w; if Patroni cannot log in, roll back: etcdctl --user=root auth disable", err)
		}
		return nil
	}
}

// others returns warnings about clients that appear in no known configuration file.
func (p EnableAuth) others(v View) []string {
	if v.authOn() == nil {
		return nil
	}
	all := []string{"clients that etcdrill does not know are locked out unless they log in; to roll back: etcdctl --user=root auth disable"}
	for _, m := range v.LivingVoters() {
		if w := v.LookOf(m.ID).Watches; w != nil && w.Open > 0 {
			all = append(all, fmt.Sprintf("%s has %d open watches; etcd does not report which clients own them", v.HostOf(m), w.Open))
		}
	}
	slices.Sort(all[1:])
	return all
}

// An AuthState holds etcd's users and roles.
type AuthState struct {
	On    bool
	Users map[string][]string             // roles by user
	Roles map[string][]*authpb.Permission // permissions by role
	// Logins has the result of each client login that was tested; empty means success.
	Logins map[string]string
}

// auth returns the users and roles that an available voter reported. It returns nil if they
// were not requested or no voter reported them.
func (v View) auth() *AuthState {
	for _, l := range v.Looks {
		if l.Auth != nil {
			return l.Auth
		}
	}
	return nil
}

// authOn holds when authentication is enabled.
func (v View) authOn() error {
	switch a := v.auth(); {
	case a == nil:
		return fmt.Errorf("it is unknown whether authentication is enabled")
	case !a.On:
		return fmt.Errorf("authentication is off")
	}
	return nil
}

func hasRole(name string) Condition {
	return func(v View) error {
		if a := v.auth(); a == nil || a.Roles[name] == nil {
			return fmt.Errorf("there is no role %s", name)
		}
		return nil
	}
}

func knowsUser(name string, roles ...string) Condition {
	return func(v View) error {
		a := v.auth()
		if a == nil || a.Users[name] == nil {
			return fmt.Errorf("there is no user %s", name)
		}
		for _, r := range roles {
			if !slices.Contains(a.Users[name], r) {
				return fmt.Errorf("user %s has no role %s", name, r)
			}
		}
		return nil
	}
}

func lacksUser(name string) Condition {
	return func(v View) error {
		if a := v.auth(); a == nil || a.Users[name] != nil {
			return fmt.Errorf("user %s exists", name)
		}
		return nil
	}
}

// weGetIn holds when every voter accepts etcdrill's root credentials.
func weGetIn(v View) error {
	for _, l := range v.Looks {
		if l.Denied != "" {
			return fmt.Errorf("%s rejects the root credentials: %s", l.Host, l.Denied)
		}
	}
	return v.authOn()
}

// clientsGetIn holds when etcd accepts the user and password of every known client.
func clientsGetIn(v View) error {
	a := v.auth()
	if a == nil {
		return v.authOn()
	}
	for _, c := range v.clientLogins() {
		switch problem, tried := a.Logins[c.key()]; {
		case !tried:
			return fmt.Errorf("the login of user %s from %s on %s has not been tested", c.User, c.Path, c.Host)
		case problem != "":
			return fmt.Errorf("user %s cannot log in with the password in %s on %s: %s; "+
				"correct the file or the password in etcd (etcdctl --user=root user passwd %s), or roll back: etcdctl --user=root auth disable", c.User, c.Path, c.Host, problem, c.User)
		}
	}
	return nil
}

// A clientLogin holds a client's credentials, as its configuration file has them.
type clientLogin struct {
	Host, Path     string
	User, password string
	Prefix         string // prefix of its keys; for a read-only client, its only key
	Writes         bool
}

func (c clientLogin) key() string { return c.Host + ":" + c.Path }

// clientLogins returns the logins of all clients whose files refer to this cluster.
func (v View) clientLogins() []clientLogin {
	var all []clientLogin
	for _, a := range foundFiles(v.Hosts...) {
		if a.File == otherClientConf || !usesCluster(v, a) {
			continue
		}
		c := clientLogin{Host: a.Host, Path: a.path()}
		content := v.hostView(a.Host).Facts.Files[a.path()].Content
		if a.File == PatroniConf {
			p, _ := config.ParsePatroni(content) // an unparsable file has no user
			c.User, c.password, c.Prefix, c.Writes = p.User, p.Password, p.Prefix(), true
		} else {
			m, _ := config.ParseVIPManager(content)
			c.User, c.password, c.Prefix = m.User, m.Password, m.TriggerKey
		}
		all = append(all, c)
	}
	return all
}

// clientCredentials requires that every known client will be able to log in.
func clientCredentials() Safeguard {
	return Safeguard{Name: "client-credentials", Show: "etcdctl user list; etcdctl role list",
		Holds: func(v View) error {
			for _, name := range v.referenceHosts() {
				if h, ok := v.Host(name); !ok || !h.Reachable() {
					return &Refusal{Host: name, Found: name + " cannot be reached, so the credentials of its clients cannot be checked: " + h.Problem, Needed: "SSH access to every host that has clients",
						Hint: h.accessAdvice("bring the host back, or remove it from the inventory if it is permanently gone")}
				}
			}
			a := v.auth()
			var hidden error
			for _, c := range v.clientLogins() {
				if why := v.hiddenOn(c.Host, c.Path); why != nil {
					hidden = why
				} else if err := c.check(a, v.Admin.password); err != nil {
					return err
				}
			}
			return hidden
		}}
}

// clientsTold requires that clients have loaded the credentials that are in their files.
// vip-manager reads its file at startup. Patroni also reads it on reload, but only reloads by
// etcdrill can be detected.
func clientsTold() Safeguard {
	return waivable(Safeguard{Name: "clients-told", Show: "systemctl show -p ExecMainStartTimestamp patroni vip-manager",
		Holds: func(v View) error {
			var all refusals
			for _, c := range v.clientLogins() {
				unit := v.hostView(c.Host).clientAt(c.Path).Unit
				if c.Path == v.hostView(c.Host).patroni().Path {
					h := v.hostView(c.Host)
					if told := v.Admin.Clients.Patroni[c.Host].Told; told.Add(h.Skew).After(h.Facts.Files[c.Path].Changed) {
						continue
					}
				}
				if startedSince(c.Host, unit, c.Path)(v) == nil {
					continue
				}
				found := fmt.Sprintf("%s was started before %s was changed", unit, c.Path)
				if n := len(all); n > 0 && all[n-1].Host == c.Host {
					all[n-1].Found += "; " + found
					continue
				}
				all = append(all, &Refusal{Host: c.Host, Found: found, Needed: "programs that have loaded their user and password",
					Hint: "on that host, restart vip-manager and reload Patroni; a reload cannot be detected, so then add -waive=clients-told:" + c.Host})
			}
			return all.or(nil)
		}})
}

// check returns the reason why a client would be locked out, or nil. The root user is created
// with the given password, regardless of any earlier one.
func (c clientLogin) check(a *AuthState, root string) error {
	wants := "read"
	if c.Writes {
		wants = "readwrite"
	}
	hint := fmt.Sprintf("etcdctl user add %[1]s; etcdctl role add %[1]s; etcdctl role grant-permission --prefix=true %[1]s %[2]s %[3]s; etcdctl user grant-role %[1]s %[1]s", orNone(c.User), wants, c.Prefix)
	lacks := func(format string, args ...any) error {
		return &Refusal{Host: c.Host, Found: fmt.Sprintf(format, args...), Needed: "a client that logs in as a user with the permissions it needs", Hint: hint}
	}
	switch {
	case c.User == "" || c.password == "":
		return &Refusal{Host: c.Host, Found: c.Path + " has no user and password", Needed: "a client that logs in", Hint: "add a user and password to the file, " +
			"and reload the client. They are harmless while authentication is off, except for Patroni before " + patroni.FirstToLogIn + ", which must be upgraded first"}
	case c.User == rootName && c.password != root:
		return &Refusal{Host: c.Host, Found: fmt.Sprintf("%s logs in as root, with a different password than the one root will get", c.Path), Needed: "a client with valid credentials",
			Hint: "give the client its own user; or use the client's password for root, in ETCDCTL_PASSWORD or in etcd_root_password in the inventory"}
	case c.User == rootName:
		return nil
	case a == nil:
		return lacks("it is unknown whether etcd has the user %s", c.User)
	case a.Users[c.User] == nil:
		return lacks("etcd has no user %s, which %s uses", c.User, c.Path)
	case !a.may(c.User, c.Prefix, c.Writes):
		return lacks("user %s, which %s uses, has no permission to %s %s", c.User, c.Path, wants, c.Prefix)
	}
	return nil
}

// may reports whether a user may read the single key prefix or, with write, read and write all
// keys with that prefix.
func (a *AuthState) may(user, prefix string, write bool) bool {
	var reads, writes bool
	for _, role := range a.Users[user] {
		if role == rootName {
			return true
		}
		for _, p := range a.Roles[role] {
			if !covers(p, prefix, write) {
				continue
			}
			reads = reads || p.PermType != authpb.WRITE
			writes = writes || p.PermType != authpb.READ
		}
	}
	return reads && (writes || !write)
}

// covers reports whether a permission applies to a key or, with all, to every key with that
// prefix. A permission that was granted without --prefix applies only to the exact key.
func covers(p *authpb.Permission, key string, all bool) bool {
	from, to := string(p.Key), string(p.RangeEnd)
	if to == "" {
		return from == key && !all
	}
	return from <= key && (to == "\x00" || to > key && !(all && strings.HasPrefix(to, key)))
}

// rootPassword requires that a password for root was given.
func rootPassword() Safeguard {
	return Safeguard{Name: "root-password", Show: "env | grep -c ETCDCTL_PASSWORD",
		Holds: func(v View) error {
			if v.Admin.User == rootName {
				return nil
			}
			return &Refusal{Found: "no password for etcd's root user was given", Needed: "a password for root",
				Hint: v.credentialsHint()}
		}}
}

// authVersion requires that no member runs a version that allows only root to read the member
// list. Patroni must read that list.
func authVersion() Safeguard {
	return Safeguard{Name: "auth-version", Show: "etcdctl endpoint status --cluster -w table",
		Holds: func(v View) error {
			for _, l := range v.Looks {
				if slices.Contains([]string{"3.6.9", "3.5.28"}, l.Version) && len(v.Wanted.Postgres) > 0 {
					return &Refusal{Host: l.Host, Found: "etcd " + l.Version + " allows only root to read the member list (etcd#21516), " +
						"and Patroni must read it", Needed: "a patch release without that bug",
						Hint: "upgrade first: upgrade VERSION"}
				}
			}
			return nil
		}}
}

// patronisLogIn requires that every Patroni with a user is compatible with an etcd release.
// With authentication enabled (asks), etcd 3.5.28 and later return the member list only to
// authenticated clients. With authentication disabled, etcd 3.6 and later report that with a
// different message, and an older Patroni does not start (patroni#3573, patroni#3525). There
// is one safeguard per host, so that each can be waived separately.
func patronisLogIn(v View, with release, asks bool) []Safeguard {
	if with.compare(release{3, 5, 28}) < 0 || with.line() == "3.5" && !asks {
		return nil
	}
	var all []Safeguard
	for _, c := range v.clientLogins() {
		if c.Path != v.hostView(c.Host).patroni().Path || c.User == "" && v.hiddenOn(c.Host, c.Path) == nil {
			continue
		}
		all = append(all, waivable(Safeguard{Name: "patroni-version", Show: "patroni --version",
			Holds: func(v View) error {
				m, err := v.patroniOn(c.Host)
				if err == nil && m.LogsIn() {
					return nil
				}
				if why := v.hiddenOn(c.Host, c.Path); why != nil {
					return why
				}
				r := &Refusal{Host: c.Host, Found: fmt.Sprintf("Patroni %s on this host logs in to etcd, "+
					"but is incompatible with authentication in etcd %s", orNone(m.Version), with),
					Needed: "Patroni " + patroni.FirstToLogIn + " or newer", Hint: "upgrade Patroni first, replicas before the primary"}
				if err != nil {
					r.Found = fmt.Sprintf("it is unknown whether Patroni on this host is compatible with authentication in etcd %s: %v", with, err)
				}
				return r
			}}))
	}
	return all
}

// An AuthVerb is one change to etcd's users, roles or authentication.
type AuthVerb string

// The changes to users, roles and authentication.
const (
	AddRootRole  AuthVerb = "add role root"
	DropRootUser AuthVerb = "remove user root"
	AddRootUser  AuthVerb = "add user root"
	GrantRoot    AuthVerb = "grant role root to user root"
	TurnOn       AuthVerb = "enable authentication"
)

// ChangeAuth changes etcd's users, roles or authentication. It does not contain the
// password.
type ChangeAuth struct{ Verb AuthVerb }

func (a ChangeAuth) String() string { return string(a.Verb) }

// ByHand implements Act.
func (a ChangeAuth) ByHand(View) []string {
	return []string{map[AuthVerb]string{
		AddRootRole: "etcdctl role add root", DropRootUser: "etcdctl user delete root", AddRootUser: "etcdctl user add root   # asks for the password",
		GrantRoot: "etcdctl user grant-role root root", TurnOn: "etcdctl auth enable",
	}[a.Verb]}
}

func (s *Site) changeAuth(ctx context.Context, a ChangeAuth, v View) (string, error) {
	c, err := s.voterFor(ctx, v, 0)
	if err != nil {
		return "", err
	}
	auth := c.Auth()
	switch a.Verb {
	case AddRootRole:
		_, err = auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: rootName})
	case DropRootUser:
		_, err = auth.UserDelete(ctx, &pb.AuthUserDeleteRequest{Name: rootName})
	case AddRootUser:
		_, err = auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: rootName, Password: s.Password, Options: &authpb.UserAddOptions{}})
	case GrantRoot:
		_, err = auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: rootName, Role: rootName})
	case TurnOn:
		r := s.clientRecord()
		r.Asked = s.Now().UTC()
		if err := s.keepClientRecord(r); err != nil {
			return "", err
		}
		_, err = auth.AuthEnable(ctx, &pb.AuthEnableRequest{})
		_ = s.Close() // existing connections have no user; new ones log in
		if err == nil {
			s.forgetLostAuth()
		}
	}
	return "", rpctypes.Error(err)
}

// authOf reads the users and roles from a voter. If authentication is enabled, it also tests
// the clients' logins. It returns nil if a read fails.
func (s *Site) authOf(ctx context.Context, c Etcd) *AuthState {
	auth := c.Auth()
	st, err := auth.AuthStatus(ctx, &pb.AuthStatusRequest{})
	if err != nil {
		return nil
	}
	a := &AuthState{On: st.Enabled, Users: map[string][]string{}, Roles: map[string][]*authpb.Permission{}, Logins: map[string]string{}}
	users, err := auth.UserList(ctx, &pb.AuthUserListRequest{})
	if err != nil {
		return nil
	}
	for _, name := range users.Users {
		u, err := auth.UserGet(ctx, &pb.AuthUserGetRequest{Name: name})
		if err != nil {
			return nil
		}
		a.Users[name] = append([]string{}, u.Roles...)
	}
	roles, err := auth.RoleList(ctx, &pb.AuthRoleListRequest{})
	if err != nil {
		return nil
	}
	for _, name := range roles.Roles {
		r, err := auth.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: name})
		if err != nil {
			return nil
		}
		a.Roles[name] = append([]*authpb.Permission{}, r.Perm...)
	}
	if !a.On {
		return a
	}
	for _, l := range s.last().clientLogins() {
		a.Logins[l.key()] = ""
		if _, err := auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: l.User, Password: l.password}); err != nil {
			a.Logins[l.key()] = rpctypes.Error(err).Error()
		}
	}
	return a
}
