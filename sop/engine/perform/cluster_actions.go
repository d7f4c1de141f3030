package perform

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// callVoter executes an action that any voter can take, except one that it removes.
func callVoter(ctx context.Context, s *observe.Observer, a plan.Act, v view.View) (string, error) {
	removal, _ := a.(plan.Expel) // no member has the ID 0
	c, err := s.VoterFor(ctx, v, removal.ID)
	if err != nil {
		return "", err
	}
	switch a := a.(type) {
	case plan.AddLearner:
		r, err := c.AddLearner(ctx, v.PeerURL(a.Host))
		if err != nil {
			return "", err
		}
		return "member " + view.ID(r.Member.ID), nil
	case plan.Expel:
		return "member " + view.ID(a.ID), c.Remove(ctx, a.ID)
	case plan.Downgrade:
		return "", c.Downgrade(ctx, a.To)
	case plan.CancelDowngrade:
		return "", c.Downgrade(ctx, "")
	case plan.CompactTo:
		return fmt.Sprintf("revision %d", a.Revision), c.Compact(ctx, a.Revision)
	case plan.ClearAlarm:
		return "", c.Disarm(ctx, a.Alarm.Member, a.Alarm.Kind)
	case plan.ChangeAuth:
		return "", changeAuth(ctx, s, c.Auth(), a)
	case plan.ChangePassword:
		defer s.ForgetPasswordTests()
		return "", changePassword(ctx, s, c.Auth(), a, v)
	case plan.AddTemporaryUser:
		defer s.ForgetPasswordTests()
		return "", addTemporaryUser(ctx, c.Auth(), a, v)
	case plan.RemoveTemporaryUser:
		return "", removeTemporaryUser(ctx, s, c.Auth(), a)
	case plan.CallEtcd:
		return "", CallFunction(ctx, c, a)
	case plan.DisableAuth:
		_, err = c.Auth().AuthDisable(ctx, &pb.AuthDisableRequest{})
		_ = s.Close() // the tokens of existing connections are no longer valid
		return "", rpctypes.Error(err)
	}
	return "", fmt.Errorf("action type %T is not sent to a voter", a)
}

func promoteLearner(ctx context.Context, s *observe.Connections, a plan.Promote, v view.View) (string, error) {
	m, ok := v.At(a.Host)
	if !ok {
		return "", fmt.Errorf("%s is not on the member list", v.PeerURL(a.Host))
	}
	c, err := s.VoterFor(ctx, v, m.ID)
	if err != nil {
		return "", err
	}
	return "member " + view.ID(m.ID), c.Promote(ctx, m.ID)
}

func moveLeader(ctx context.Context, s *observe.Observer, a plan.MoveLeader, v view.View) (string, error) {
	to, ok := plan.PickTransferee(v, a.From, a.To...)
	if !ok {
		return "", errors.New("no other voter is in sync with the leader")
	}
	leader, ok := v.Leader()
	if !ok {
		return "", errors.New("the voters do not agree on a leader")
	}
	c, err := s.MemberConn(ctx, v.LookOf(leader.ID).Endpoint)
	if err != nil {
		return "", err
	}
	err = c.MoveLeader(ctx, to.ID)
	s.ForgetRecentViews() // this run changed the leader, so the change is expected
	return fmt.Sprintf("from %s to %s", view.ID(leader.ID), view.ID(to.ID)), err
}

func changeAuth(ctx context.Context, s *observe.Observer, auth pb.AuthClient, a plan.ChangeAuth) (err error) {
	switch a.Verb {
	case plan.AddRootRole:
		_, err = auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: view.RootName})
	case plan.DropRootUser:
		_, err = auth.UserDelete(ctx, &pb.AuthUserDeleteRequest{Name: view.RootName})
	case plan.AddRootUser:
		_, err = auth.UserAdd(ctx, &pb.AuthUserAddRequest{
			Name:     view.RootName,
			Password: s.Login().Password,
			Options:  &authpb.UserAddOptions{},
		})
	case plan.GrantRoot:
		_, err = auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: view.RootName, Role: view.RootName})
	case plan.TurnOn:
		noteTime := func(r *view.ClientRecord) { r.Asked = s.Now().UTC() }
		if err := s.StateDir().UpdateClientRecord(noteTime); err != nil {
			return err
		}
		_, err = auth.AuthEnable(ctx, &pb.AuthEnableRequest{})
		_ = s.Close() // existing connections have no user; new ones log in
		if err == nil {
			s.StateDir().ForgetLostAuth()
		}
	}
	return rpctypes.Error(err)
}

func setPeerURL(ctx context.Context, s *observe.Connections, id uint64, url string, v view.View) error {
	c, err := s.VoterFor(ctx, v, id)
	if err != nil {
		if c, err = s.VoterFor(ctx, v, 0); err != nil { // it may be the only voter
			return err
		}
	}
	return c.UpdatePeerURL(ctx, id, url)
}

func defragmentMember(ctx context.Context, s *observe.Connections, a plan.DefragMember, v view.View) (string, error) {
	m, ok := v.At(a.Host)
	if !ok {
		return "", fmt.Errorf("%s is not on the member list", v.PeerURL(a.Host))
	}
	c, err := s.MemberConn(ctx, v.LookOf(m.ID).Endpoint)
	if err != nil {
		return "", err
	}
	return "", c.Defragment(ctx)
}
