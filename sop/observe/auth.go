package observe

import (
	"context"
	"math"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// readAuthState reads the users and roles from a voter. It returns nil if a read fails.
func (s *Observer) readAuthState(ctx context.Context, c Etcd) *view.AuthState {
	auth := c.Auth()
	on, err := isAuthEnabled(ctx, c)
	if err != nil {
		return nil
	}
	a := &view.AuthState{On: on, Users: map[string][]string{}, Roles: map[string][]*authpb.Permission{}, Logins: map[string]string{}}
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
	return a
}

// isAuthEnabled asks a voter, with a login that has no name. etcd's own request for this, AuthStatus, goes
// through the raft log, and makes members on 3.4 panic at every start.
func isAuthEnabled(ctx context.Context, c Etcd) (bool, error) {
	switch err := tryLogin(ctx, c, "", ""); {
	case plan.IsEtcdError(err, rpctypes.ErrAuthNotEnabled):
		return false, nil
	case isAuthError(err):
		return true, nil
	default:
		return false, err
	}
}

// observeAuthMode asks the leader when all hosts are observed, and otherwise keeps the
// last answer.
func (s *Observer) observeAuthMode(ctx context.Context, v, last view.View, scope view.Scope, leader leaderAnswers) view.AuthStatus {
	var was view.AuthStatus
	if v.Exists() && v.ClusterID() == last.ClusterID() {
		was = last.ObservedAuth
	}
	enabled := view.AuthStatus{Enabled: true, Known: true}
	switch {
	case slices.ContainsFunc(v.Looks, func(l view.Look) bool { return l.Denied != "" && inOwnGroup(v, l) }):
		return enabled
	case was.Known && !scope.AllHosts, !v.Linear:
		return was
	}
	if m, _ := v.Leader(); leader.login != nil && v.LookOf(m.ID).Endpoint == leader.endpoint && plan.IsEtcdError(leader.login(), rpctypes.ErrAuthNotEnabled) {
		return view.AuthStatus{Known: true}
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	c, err := s.VoterFor(ctx, v, 0)
	if err != nil {
		return was
	}
	// A connection has a user only if it was asked for one, but it can outlive its cluster.
	if m, ok := c.(*etcdclient.Conn); ok && m.LoggedIn() && (last.Taken.IsZero() || was.Enabled) {
		return enabled
	}
	switch on, err := isAuthEnabled(ctx, c); {
	case err != nil:
		return was
	case on:
		return enabled
	}
	return view.AuthStatus{Known: true}
}

// inOwnGroup reports whether l is an observation of a host in the inventory's group.
func inOwnGroup(v view.View, l view.Look) bool {
	_, wanted := v.Wanted.Host(l.Host)
	return wanted
}

func tryLogin(ctx context.Context, c Etcd, user, password string) error {
	_, err := c.Auth().Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: password})
	return rpctypes.Error(err)
}

// adminDeniedReason returns the reason why c's user may not administer the cluster, or "" if it may. It
// calls HashKV, because every user may list the members but only root may request a hash. A
// request for a future revision costs nothing.
func (s *Observer) adminDeniedReason(ctx context.Context, endpoint string, c Etcd) string {
	if _, err := c.HashKV(ctx, math.MaxInt64); isAuthError(err) {
		s.loginOnNextCall(endpoint, c, err)
		return Explain(err)
	}
	return ""
}
