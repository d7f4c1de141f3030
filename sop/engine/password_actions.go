package engine

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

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
	if err := recordEndOfLogin(s); err != nil {
		return err
	}
	_, err = auth.UserChangePassword(ctx, &pb.AuthUserChangePasswordRequest{Name: a.User, Password: password})
	if a.User == view.RootName {
		s.FollowRootPassword() // also after an error, which may hide a success
	}
	return rpctypes.Error(err)
}

func recordEndOfLogin(s *observe.Observer) error {
	return s.StateDir().UpdateClientRecord(func(r *view.ClientRecord) { r.LoginEnded = s.Now().UTC() })
}

// A failedPasswordChange is a setback after which the next plan puts a user's former password back.
type failedPasswordChange struct {
	error
	user, former string
}

func (e failedPasswordChange) Unwrap() error { return e.error }

func (e failedPasswordChange) ruleOut(s *runState) (next string, ok bool) {
	isFirst := len(s.formerPasswords) == 0
	s.formerPasswords = map[string]string{e.user: e.former}
	return "putting the password of " + e.user + " back", isFirst
}

// addTemporaryUser can be repeated: it leaves what already exists.
func addTemporaryUser(ctx context.Context, auth pb.AuthClient, a plan.AddTemporaryUser, v view.View) error {
	password, err := wantedPassword(v, a.User)
	if err != nil {
		return err
	}
	_, err = auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: a.User, Password: password, Options: &authpb.UserAddOptions{}})
	if failedToAdd(err) {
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
