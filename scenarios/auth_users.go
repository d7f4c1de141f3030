package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// The users that are created in a lab before authentication is enabled.
const (
	rootUser     = "root"
	rootRole     = "root"     // has all permissions
	deputyUser   = "deputy"   // also has the root role
	loadUser     = "load"     // the workload's clients
	postgresUser = "postgres" // Patroni and vip-manager
	labPassword  = "lab"      // used only in disposable labs
)

// keeper is the part of an etcd client that creates users and roles.
type keeper interface {
	UserAdd(ctx context.Context, name, password string) (*clientv3.AuthUserAddResponse, error)
	RoleAdd(ctx context.Context, name string) (*clientv3.AuthRoleAddResponse, error)
	RoleGrantPermission(ctx context.Context, name, key, rangeEnd string, permission clientv3.PermissionType) (*clientv3.AuthRoleGrantPermissionResponse, error)
	UserGrantRole(ctx context.Context, user, role string) (*clientv3.AuthUserGrantRoleResponse, error)
}

// usersInvocations returns the invocations that give all clients of a cluster credentials before
// authentication is enabled.
func usersInvocations() []invocation {
	return []invocation{
		{name: "create users", check: func(ctx context.Context, s *executor, _ Outcome) error { return s.usersReady(ctx) }},
		{command: "clientEnv -install=true", name: "clientEnv, with a user for etcdctl"},
	}
}

// rootInvocations give the twin of createCluster -auth a password of its own. The load logs in as
// root, the only user of a new cluster.
func rootInvocations(args []string) []invocation {
	if !slices.Contains(args, "-auth") && !slices.Contains(args, "-auth=true") {
		return nil
	}
	return []invocation{{name: "a password for root", check: func(_ context.Context, s *executor, _ Outcome) error {
		s.logIn(rootUser)
		return nil
	}}}
}

// logIn gives etcdrill root's password, and makes the load log in as a user.
func (s *executor) logIn(load string) {
	s.rig.Password, s.user = labPassword, load
	if s.env == nil {
		s.env = map[string]string{}
	}
	s.env["ETCDCTL_USER"], s.env["ETCDCTL_PASSWORD"] = rootUser, labPassword
}

// usersReady prepares all clients for authentication. It gives root's password to etcdrill and
// to etcdctl on the members, and removes etcdctl's environment file so that it is written
// again. It creates users for the workload and for PostgreSQL that may write their own keys.
func (s *executor) usersReady(ctx context.Context) error {
	s.logIn(loadUser)
	for _, h := range s.intended {
		f := config.PassFile()
		for _, a := range []host.Act{
			host.WriteFile{Path: f.Path, Content: []byte(labPassword), Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: true},
			host.RemoveFile{Path: config.EnvPath},
		} {
			if err := s.rig.backend.Host(h).Do(ctx, a); err != nil {
				return fmt.Errorf("configure a user for etcdctl on %s: %w", h, err)
			}
		}
	}
	if err := errors.Join(s.mayWrite(ctx, loadUser, loadPrefix), s.mayWrite(ctx, postgresUser, "/pg/")); err != nil {
		return fmt.Errorf("create users: %w", err)
	}
	return nil
}

// mayWrite creates a user that may read and write the keys under a prefix.
func (s *executor) mayWrite(ctx context.Context, user, prefix string) error {
	return s.makeUser(ctx, user, user, func(k keeper) error {
		if _, err := k.RoleAdd(ctx, user); err != nil {
			return err
		}
		_, err := k.RoleGrantPermission(ctx, user, prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite))
		return err
	})
}

// deputise makes etcdrill log in as a second user with the root role, as at sites that reserve
// root's password for emergencies.
func (s *executor) deputise(ctx context.Context) error {
	if err := s.makeUser(ctx, deputyUser, rootRole, func(keeper) error { return nil }); err != nil {
		return fmt.Errorf("create a second admin user: %w", err)
	}
	s.env["ETCDCTL_USER"] = deputyUser
	return nil
}

// makeUser creates a user, calls makeRole, and grants the role to the user.
func (s *executor) makeUser(ctx context.Context, user, role string, makeRole func(k keeper) error) error {
	etcd, err := s.rig.member(ctx, s.intended[0])
	if err != nil {
		return err
	}
	defer etcd.Close()
	k, ok := etcd.(keeper)
	if !ok {
		return errors.New("this client cannot create users")
	}
	if _, err := k.UserAdd(ctx, user, labPassword); err != nil {
		return err
	}
	if err := makeRole(k); err != nil {
		return err
	}
	_, err = k.UserGrantRole(ctx, user, role)
	return err
}

// asksForUsers checks that every member rejects a request without credentials. asksNobody
// checks that every member accepts it.
func asksForUsers() Inspection {
	return Inspection{"asks-for-users", func(ctx context.Context, ev *evidence) error { return ev.withoutUser(ctx, rpctypes.ErrUserEmpty) }}
}

func asksNobody() Inspection {
	return Inspection{"asks-nobody", func(ctx context.Context, ev *evidence) error { return ev.withoutUser(ctx, nil) }}
}

// withoutUser sends a request without credentials to every member and expects the error want.
func (ev *evidence) withoutUser(ctx context.Context, want error) error {
	dial, err := ev.rig.dialAs(embedded.Client, "", "")
	if err != nil {
		return err
	}
	for _, h := range ev.intended {
		etcd, err := ev.rig.memberBy(ctx, dial, h)
		if err != nil {
			return err
		}
		_, err = etcd.Get(ctx, loadPrefix)
		etcd.Close()
		if !errors.Is(err, want) {
			return fmt.Errorf("a request without credentials to the member on %s returns %v, expected %v", h, err, want)
		}
	}
	return nil
}
