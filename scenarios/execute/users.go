package execute

import (
	"context"
	"errors"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// UsersSetUp returns the steps that give all clients of a cluster credentials before authentication is
// enabled. The twin of a capture keeps etcdctl's files as production has them, so that it gets the same plan.
func UsersSetUp(t *rig.Twin) []Step {
	users := Action{Name: "create users", Do: createUsers}
	if t.Captured != nil {
		return []Step{users}
	}
	return []Step{
		users,
		Action{Name: "give etcdctl a password", Do: giveEtcdctlPasswords},
		Invocation{Command: "clientEnv -install=true", Name: "clientEnv, with a user for etcdctl"},
	}
}

// RootSetUp gives the twin of createCluster -auth a password of its own. The load logs in as
// root, the only user of a new cluster.
func RootSetUp(args []string) []Step {
	if !slices.Contains(args, "-auth") && !slices.Contains(args, "-auth=true") {
		return nil
	}
	return []Step{RootLogin()}
}

// RootLogin makes etcdrill and the load log in as root, with the lab's password.
func RootLogin() Step {
	return Action{Name: "a password for root", Do: func(_ context.Context, ex *Executor) error {
		ex.logIn(rig.RootUser)
		return nil
	}}
}

// logIn gives etcdrill root's password, and makes the load log in as a user.
func (ex *Executor) logIn(load string) {
	ex.Rig.Password, ex.user = rig.LabPassword, load
	if ex.Env == nil {
		ex.Env = map[string]string{}
	}
	ex.Env["ETCDCTL_USER"], ex.Env["ETCDCTL_PASSWORD"] = rig.RootUser, rig.LabPassword
}

// createUsers gives root's password to etcdrill, and creates users for the workload and for PostgreSQL
// that may write their own keys.
func createUsers(ctx context.Context, ex *Executor) error {
	ex.logIn(rig.LoadUser)
	return errors.Join(ex.createWriter(ctx, rig.LoadUser, judge.LoadPrefix), ex.createWriter(ctx, rig.PostgresUser, "/pg/"))
}

// giveEtcdctlPasswords also removes etcdctl's environment file, so that it is written again.
func giveEtcdctlPasswords(ctx context.Context, ex *Executor) error {
	f := config.PassFile()
	acts := []host.Act{
		host.WriteFile{Path: f.Path, Content: []byte(rig.LabPassword), Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: true},
		host.RemoveFile{Path: config.EnvPath},
	}
	for _, name := range ex.Members {
		if _, err := host.DoAll(ctx, ex.Rig.Backend.Host(name), acts); err != nil {
			return fmt.Errorf("on %s: %w", name, err)
		}
	}
	return nil
}

// createWriter creates a user that may read and write the keys under a prefix.
func (ex *Executor) createWriter(ctx context.Context, user, prefix string) error {
	return ex.makeUser(ctx, user, user, func(k workload.Etcd) error {
		if _, err := k.RoleAdd(ctx, user); err != nil {
			return err
		}
		_, err := k.RoleGrantPermission(ctx, user, prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite))
		return err
	})
}

// switchToDeputy makes etcdrill log in as a second user with the root role, as at sites that reserve
// root's password for emergencies.
func switchToDeputy(ctx context.Context, ex *Executor) error {
	if err := ex.makeUser(ctx, rig.DeputyUser, rig.RootRole, func(workload.Etcd) error { return nil }); err != nil {
		return err
	}
	ex.Env["ETCDCTL_USER"] = rig.DeputyUser
	return nil
}

// makeUser creates a user, calls makeRole, and grants the role to the user.
func (ex *Executor) makeUser(ctx context.Context, user, role string, makeRole func(k workload.Etcd) error) error {
	etcd, err := ex.Rig.Client(ctx, ex.Members[0])
	if err != nil {
		return err
	}
	defer etcd.Close()
	if _, err := etcd.UserAdd(ctx, user, rig.LabPassword); err != nil {
		return err
	}
	if err := makeRole(etcd); err != nil {
		return err
	}
	_, err = etcd.UserGrantRole(ctx, user, role)
	return err
}
