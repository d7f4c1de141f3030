package runbook

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/internal/secretdir"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// AddUser creates a user with the password in a file on the admin host. If there is no such file, it first saves
// a random password there. A relative path starts at the inventory's directory. An existing user is left as it is.
func (r *Runbook) AddUser(user, passwordFile string) *Step {
	r.validateName(user)
	if passwordFile == "" {
		r.report("the password file of user %s is empty: give its path", user)
	}
	s := r.addChange(etcdChange{
		id:      "add-user",
		kind:    plan.ActAddUser,
		title:   fmt.Sprintf("add the user %s, with the password in %s", user, passwordFile),
		etcdctl: []string{"user", "add", user},
		apply: func(ctx context.Context, e *execution, c *clientv3.Client) error {
			password, err := e.password(passwordFile)
			if err == nil {
				_, err = c.UserAdd(ctx, user, password)
			}
			return ignoring(err, rpctypes.ErrUserAlreadyExist)
		},
		holds: authShows("the user "+user, func(a *view.AuthState) bool { return a.Users[user] != nil }),
	})
	s.adds = account{aUser, user}
	return s
}

// password reads a password file, or creates it. The file comes first, so that no kill can lose the password.
func (e *execution) password(file string) (string, error) {
	if file = e.localPath(file); !filepath.IsAbs(file) {
		file = filepath.Join(e.inventoryDir(), file)
	}
	content, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		random := make([]byte, 16)
		if _, err := io.ReadFull(e.site.Random, random); err != nil {
			return "", err
		}
		content = []byte(hex.EncodeToString(random) + "\n")
		if err = secretdir.Make(filepath.Dir(file), 0o700); err == nil {
			err = atomicfile.Write(file, content, 0o600)
		}
	}
	password := strings.TrimRight(string(content), "\r\n")
	if err == nil && password == "" {
		err = fmt.Errorf("%s is empty: put the password there, or delete it to get a random one", file)
	}
	if r := logins.CheckPassword("the password in "+file, password); err == nil && r != nil {
		err = r
	}
	return password, err
}

// DeleteUser deletes a user, if it exists. Safeguard login-in-use refuses while a running Patroni or
// vip-manager logs in as that user.
func (r *Runbook) DeleteUser(user string) *Step {
	r.validateName(user)
	s := r.addChange(etcdChange{
		id:      "delete-user",
		kind:    plan.ActRemoveUser,
		title:   "delete the user " + user,
		etcdctl: []string{"user", "delete", user},
		apply: func(ctx context.Context, _ *execution, c *clientv3.Client) error {
			_, err := c.UserDelete(ctx, user)
			return ignoring(err, rpctypes.ErrUserNotFound)
		},
		holds: authShows("that "+user+" is gone", func(a *view.AuthState) bool { return a.Users[user] == nil }),
	})
	return s.guardedBy(loginIsUnused(func(_ *view.AuthState, name string) bool { return name == user }))
}

// AddRole creates a role, unless it exists.
func (r *Runbook) AddRole(role string) *Step {
	r.validateName(role)
	s := r.addChange(etcdChange{
		id:      "add-role",
		kind:    plan.ActAddRole,
		title:   "add the role " + role,
		etcdctl: []string{"role", "add", role},
		apply: func(ctx context.Context, _ *execution, c *clientv3.Client) error {
			_, err := c.RoleAdd(ctx, role)
			return ignoring(err, rpctypes.ErrRoleAlreadyExist)
		},
		holds: authShows("the role "+role, func(a *view.AuthState) bool { return a.Roles[role] != nil }),
	})
	s.adds = account{aRole, role}
	return s
}

// DeleteRole deletes a role, if it exists. It has the safeguard of DeleteUser, for each user with that role.
func (r *Runbook) DeleteRole(role string) *Step {
	r.validateName(role)
	s := r.addChange(etcdChange{
		id:      "delete-role",
		kind:    plan.ActRemoveRole,
		title:   "delete the role " + role,
		etcdctl: []string{"role", "delete", role},
		apply: func(ctx context.Context, _ *execution, c *clientv3.Client) error {
			_, err := c.RoleDelete(ctx, role)
			return ignoring(err, rpctypes.ErrRoleNotFound)
		},
		holds: authShows("that "+role+" is gone", func(a *view.AuthState) bool { return a.Roles[role] == nil }),
	})
	return s.guardedBy(loginIsUnused(func(a *view.AuthState, name string) bool { return slices.Contains(a.Users[name], role) }))
}

// Access is what a role may do with keys.
type Access string

// The kinds of access.
const (
	Read      Access = "read"
	ReadWrite Access = "readwrite"
)

// GrantPrefix gives a role access to the keys that begin with a prefix.
func (r *Runbook) GrantPrefix(role, prefix string, access Access) *Step {
	r.validateName(role)
	kind, isKnown := map[Access]authpb.Permission_Type{Read: clientv3.PermRead, ReadWrite: clientv3.PermReadWrite}[access]
	if !isKnown || prefix == "" {
		r.report("GrantPrefix needs a prefix, and runbook.Read or runbook.ReadWrite")
	}
	end := clientv3.GetPrefixRangeEnd(prefix)
	isIt := func(p *authpb.Permission) bool {
		return string(p.Key) == prefix && string(p.RangeEnd) == end && p.PermType == kind
	}
	s := r.addChange(etcdChange{
		id:      "grant-prefix",
		kind:    plan.ActGrantPermission,
		title:   fmt.Sprintf("give the role %s %s access to %s", role, access, prefix),
		etcdctl: []string{"role", "grant-permission", "--prefix", role, string(access), prefix},
		apply: func(ctx context.Context, _ *execution, c *clientv3.Client) error {
			_, err := c.RoleGrantPermission(ctx, role, prefix, end, clientv3.PermissionType(kind))
			return err
		},
		holds: authShows("that permission", func(a *view.AuthState) bool { return slices.ContainsFunc(a.Roles[role], isIt) }),
	})
	if access == Read { // etcd replaces the role's permission for the same prefix
		allowsWrites := func(p *authpb.Permission) bool {
			return string(p.Key) == prefix && string(p.RangeEnd) == end && p.PermType != clientv3.PermRead
		}
		s.guardedBy(loginIsUnused(func(a *view.AuthState, user string) bool {
			return slices.Contains(a.Users[user], role) && slices.ContainsFunc(a.Roles[role], allowsWrites)
		}))
	}
	return s.needsAccounts(account{aRole, role})
}

// GrantRole gives a user a role.
func (r *Runbook) GrantRole(user, role string) *Step {
	r.validateName(user)
	return r.addChange(etcdChange{
		id:      "grant-role",
		kind:    plan.ActGrantRole,
		title:   fmt.Sprintf("give the user %s the role %s", user, role),
		etcdctl: []string{"user", "grant-role", user, role},
		apply: func(ctx context.Context, _ *execution, c *clientv3.Client) error {
			_, err := c.UserGrantRole(ctx, user, role)
			return err
		},
		holds: authShows("that role", func(a *view.AuthState) bool { return slices.Contains(a.Users[user], role) }),
	}).needsAccounts(account{aUser, user}, account{aRole, role})
}

func (r *Runbook) validateName(name string) {
	if name == "" || name == view.RootName {
		r.report("the name %q is empty, or is root, which only enableAuth manages", name)
	}
}

func ignoring(err, harmless error) error {
	if plan.IsEtcdError(err, harmless) {
		return nil
	}
	return err
}

// authShows returns the condition of a step that changes users or roles.
func authShows(what string, isShown func(*view.AuthState) bool) func(*execution, view.View) error {
	return func(e *execution, v view.View) error {
		auth, err := e.reads.auth(v)
		if err == nil && !isShown(auth) {
			return errors.New("etcd does not show " + what)
		}
		return err
	}
}

// loginIsUnused returns the safeguard of a step that takes the access of some users away.
func loginIsUnused(isAffected func(a *view.AuthState, user string) bool) func(*execution) plan.Safeguard {
	return func(e *execution) plan.Safeguard {
		return plan.Waivable(plan.Check(safeguard.LoginInUse, func(v view.View) error {
			auth, err := e.reads.auth(v)
			if err != nil || !auth.On {
				return err
			}
			var refusals plan.RefusalList
			affectsAUser := slices.ContainsFunc(slices.Collect(maps.Keys(auth.Users)), func(user string) bool {
				return isAffected(auth, user)
			})
			for _, name := range plan.PostgresHosts(v) {
				if affectsAUser && !v.HostOrZero(name).Reachable() {
					refusals = append(refusals, &plan.Refusal{
						Host:   name,
						Found:  "the host cannot be reached, so it is not known as whom its Patroni logs in",
						Needed: "no running client that depends on the user or the role",
						Hint:   advice.Say("bring that host back, and run the same command again"),
					})
				}
			}
			for _, login := range plan.ClientLogins(v) {
				if isAffected(auth, login.User) && v.HostOrZero(login.Host).RunsClient(login.Client) {
					refusals = append(refusals, &plan.Refusal{
						Host:   login.Host,
						Found:  fmt.Sprintf("the client with the file %s runs, and logs in as %s", login.Path, login.User),
						Needed: "no running client that depends on the user or the role",
						Hint:   advice.Say("stop that client, or give it another login"),
					})
				}
			}
			return refusals.OrElse(nil)
		}))
	}
}
