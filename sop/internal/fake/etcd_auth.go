package fake

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
)

// This file has users and roles.

// A User is an etcd user.
type User struct {
	Password string
	Roles    []string
	// Hash stands for the password of a user that was restored, until Password is set.
	Hash []byte
}

// Accepts reports whether the user exists and has a password.
func (u *User) Accepts(password string) bool {
	if u != nil && u.Password == "" && u.Hash != nil {
		return datadir.Users{"": {Hash: u.Hash}}.Accepts("", password)
	}
	return u != nil && u.Password == password
}

// authClient implements the server side of users and roles.
type authClient struct {
	pb.AuthClient
	e *Client
}

func (a authClient) change(ctx context.Context, f func(c *Cluster) error) error {
	return a.e.call(ctx, "auth", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		c.Head++
		c.AuthRevision++
		return f(c)
	})
}

func (a authClient) UserList(ctx context.Context, _ *pb.AuthUserListRequest, _ ...grpc.CallOption) (r *pb.AuthUserListResponse, err error) {
	err = a.e.call(ctx, "auth read", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		r = &pb.AuthUserListResponse{Users: slices.Sorted(maps.Keys(c.Users))}
		return nil
	})
	return r, err
}

func (a authClient) UserGet(ctx context.Context, in *pb.AuthUserGetRequest, _ ...grpc.CallOption) (r *pb.AuthUserGetResponse, err error) {
	err = a.e.call(ctx, "auth read", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		r = &pb.AuthUserGetResponse{Roles: c.Users[in.Name].Roles}
		return nil
	})
	return r, err
}

func (a authClient) RoleList(ctx context.Context, _ *pb.AuthRoleListRequest, _ ...grpc.CallOption) (r *pb.AuthRoleListResponse, err error) {
	err = a.e.call(ctx, "auth read", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		r = &pb.AuthRoleListResponse{Roles: slices.Sorted(maps.Keys(c.Roles))}
		return nil
	})
	return r, err
}

func (a authClient) RoleGet(ctx context.Context, in *pb.AuthRoleGetRequest, _ ...grpc.CallOption) (r *pb.AuthRoleGetResponse, err error) {
	err = a.e.call(ctx, "auth read", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		r = &pb.AuthRoleGetResponse{Perm: c.Roles[in.Role]}
		return nil
	})
	return r, err
}

func (a authClient) RoleAdd(ctx context.Context, in *pb.AuthRoleAddRequest, _ ...grpc.CallOption) (*pb.AuthRoleAddResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		if _, exists := c.Roles[in.Name]; exists {
			return rpctypes.ErrRoleAlreadyExist
		}
		c.Roles[in.Name] = []*authpb.Permission{}
		return nil
	})
}

func (a authClient) RoleGrantPermission(ctx context.Context, in *pb.AuthRoleGrantPermissionRequest, _ ...grpc.CallOption) (*pb.AuthRoleGrantPermissionResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		hasSameRange := func(p *authpb.Permission) bool {
			return bytes.Equal(p.Key, in.Perm.Key) && bytes.Equal(p.RangeEnd, in.Perm.RangeEnd)
		}
		c.Roles[in.Name] = append(slices.DeleteFunc(slices.Clone(c.Roles[in.Name]), hasSameRange), in.Perm)
		return nil
	})
}

func (a authClient) UserDelete(ctx context.Context, in *pb.AuthUserDeleteRequest, _ ...grpc.CallOption) (*pb.AuthUserDeleteResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		delete(c.Users, in.Name)
		return nil
	})
}

func (a authClient) RoleDelete(ctx context.Context, in *pb.AuthRoleDeleteRequest, _ ...grpc.CallOption) (*pb.AuthRoleDeleteResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		delete(c.Roles, in.Role)
		return nil
	})
}

func (a authClient) UserAdd(ctx context.Context, in *pb.AuthUserAddRequest, _ ...grpc.CallOption) (*pb.AuthUserAddResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		if c.Users[in.Name] != nil {
			return rpctypes.ErrUserAlreadyExist
		}
		c.Users[in.Name] = &User{Password: in.Password}
		return nil
	})
}

// UserChangePassword implements pb.AuthClient.
func (a authClient) UserChangePassword(ctx context.Context, in *pb.AuthUserChangePasswordRequest, _ ...grpc.CallOption) (*pb.AuthUserChangePasswordResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		if c.Users[in.Name] == nil {
			return rpctypes.ErrUserNotFound
		}
		c.Users[in.Name].Password = in.Password
		return nil
	})
}

func (a authClient) UserGrantRole(ctx context.Context, in *pb.AuthUserGrantRoleRequest, _ ...grpc.CallOption) (*pb.AuthUserGrantRoleResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		c.Users[in.User].Roles = append(c.Users[in.User].Roles, in.Role)
		return nil
	})
}

func (a authClient) AuthEnable(ctx context.Context, _ *pb.AuthEnableRequest, _ ...grpc.CallOption) (*pb.AuthEnableResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		if u := c.Users["root"]; u == nil || !slices.Contains(u.Roles, "root") {
			return rpctypes.ErrRootUserNotExist
		}
		c.Auth = true
		c.AuthRevision-- // etcd does not count this change
		return nil
	})
}

// AuthDisable implements pb.AuthClient.
func (a authClient) AuthDisable(ctx context.Context, _ *pb.AuthDisableRequest, _ ...grpc.CallOption) (*pb.AuthDisableResponse, error) {
	return nil, a.change(ctx, func(c *Cluster) error {
		c.Auth = false
		return nil
	})
}

func (a authClient) Authenticate(ctx context.Context, in *pb.AuthenticateRequest, _ ...grpc.CallOption) (*pb.AuthenticateResponse, error) {
	return nil, a.e.call(ctx, login, linear, func(c *Cluster, _ *Process, _ time.Time) error {
		switch u := c.Users[in.Name]; {
		case !c.Auth:
			return rpctypes.ErrAuthNotEnabled
		case !u.Accepts(in.Password):
			return rpctypes.ErrAuthFailed
		}
		return nil
	})
}
