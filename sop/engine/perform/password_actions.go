package perform

import (
	"context"
	"fmt"
	"path"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func wantedPassword(v view.View, user string) (string, error) {
	password := plan.AccountOf(v, user).Password
	if password == "" {
		return "", fmt.Errorf("the inventory has no %s for the user %s", plan.PasswordVariable(user), user)
	}
	return password, nil
}

func changePassword(ctx context.Context, s *observe.Observer, auth pb.AuthClient, a plan.ChangePassword, v view.View) error {
	password, err := wantedPassword(v, a.User)
	if err != nil {
		return err
	}
	_, err = auth.UserChangePassword(ctx, &pb.AuthUserChangePasswordRequest{Name: a.User, Password: password})
	if a.User == view.RootName {
		s.FollowRootPassword() // also after an error, which may hide a success
	}
	if err != nil {
		return rpctypes.Error(err)
	}
	if err := markMemberKeys(ctx, s, plan.AccountOf(v, a.User), v); err != nil {
		return fmt.Errorf("the password is changed, but Patroni's login cannot be tested: %w", err)
	}
	return recordEndOfLogin(s)
}

// markMemberKeys makes each Patroni of an account write to etcd once; see dcs.MarkMemberKey.
func markMemberKeys(ctx context.Context, s *observe.Observer, a plan.Account, v view.View) error {
	var prefixes []string
	for _, c := range a.Clients {
		if c.Client.Kind == clients.Patroni && c.Prefix != "" {
			prefixes = textfmt.AppendNew(prefixes, c.Prefix)
		}
	}
	for _, prefix := range prefixes {
		voter, err := s.VoterFor(ctx, v, 0)
		if err != nil {
			return err
		}
		keys, err := voter.KV().Get(ctx, prefix, clientv3.WithPrefix())
		if err != nil {
			return err
		}
		for _, kv := range keys.Kvs {
			key := string(kv.Key)
			marked, isJSON := dcs.MarkMemberKey(kv.Value)
			if !isJSON || path.Base(path.Dir(key)) != "members" {
				continue
			}
			// If the key has changed since, its Patroni has written it, or its lease has expired.
			isUnchanged := clientv3.Compare(clientv3.ModRevision(key), "=", kv.ModRevision)
			mark := clientv3.OpPut(key, marked, clientv3.WithLease(clientv3.LeaseID(kv.Lease)))
			if _, err := voter.KV().Txn(ctx).If(isUnchanged).Then(mark).Commit(); err != nil {
				return err
			}
		}
	}
	return nil
}

func recordEndOfLogin(s *observe.Observer) error {
	return s.StateDir().UpdateClientRecord(func(r *view.ClientRecord) { r.LoginEnded = s.Now().UTC() })
}

// addTemporaryUser can be repeated: it leaves what already exists.
func addTemporaryUser(ctx context.Context, auth pb.AuthClient, a plan.AddTemporaryUser, v view.View) error {
	password, err := wantedPassword(v, a.User)
	if err != nil {
		return err
	}
	_, err = auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: a.User, Password: password, Options: &authpb.UserAddOptions{}})
	if FailedToAdd(err) {
		return rpctypes.Error(err)
	}
	for _, role := range a.Roles(v) {
		if _, err := auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: a.User, Role: role}); err != nil {
			return rpctypes.Error(err)
		}
	}
	return nil
}

func removeTemporaryUser(ctx context.Context, s *observe.Observer, auth pb.AuthClient, a plan.RemoveTemporaryUser) error {
	if err := recordEndOfLogin(s); err != nil {
		return err
	}
	_, err := auth.UserDelete(ctx, &pb.AuthUserDeleteRequest{Name: a.User})
	return rpctypes.Error(err)
}
