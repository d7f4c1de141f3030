// Package contract has the answers of etcd that safeguards rely on. The same test runs on the fake etcd, and on a real
// one of each supported version, so that the fake cannot hide a difference.
package contract

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/observe"
)

// Check tests the only member of a new cluster. It adds a learner with the peer URL, which never starts.
func Check(t *testing.T, c observe.Etcd, learnerURL string) {
	checkKeys(t, c)
	checkPages(t, c)
	checkLeases(t, c)
	checkCompaction(t, c)
	checkUsers(t, c)
	checkStatus(t, c)
	checkMembers(t, c, learnerURL)
}

// writing returns a context like that of a run, in which a connection may change the cluster.
func writing(t *testing.T) context.Context { return etcdclient.AllowChanges(t.Context()) }

func get(t *testing.T, c observe.Etcd, key string, options ...clientv3.OpOption) *clientv3.GetResponse {
	t.Helper()
	reply, err := c.KV().Get(writing(t), key, options...)
	require.NoError(t, err)
	return reply
}

func put(t *testing.T, c observe.Etcd, key, value string, options ...clientv3.OpOption) {
	t.Helper()
	_, err := c.KV().Put(writing(t), key, value, options...)
	require.NoError(t, err)
}

func checkKeys(t *testing.T, c observe.Etcd) {
	for _, key := range []string{"/k/b", "/k/a", "/k/c", "/k0", "/k/a"} {
		put(t, c, key, "of "+key)
	}
	one := get(t, c, "/k/a")
	require.Len(t, one.Kvs, 1)
	require.Equal(t, "of /k/a", string(one.Kvs[0].Value))
	require.Equal(t, one.Header.Revision, one.Kvs[0].ModRevision)
	require.Equal(t, one.Header.Revision-3, one.Kvs[0].CreateRevision)

	first := get(t, c, "/k/", clientv3.WithPrefix(), clientv3.WithKeysOnly(), clientv3.WithLimit(2))
	require.EqualValues(t, 3, first.Count, "the count ignores the limit")
	require.True(t, first.More)
	require.Len(t, first.Kvs, 2)
	require.Equal(t, "/k/a", string(first.Kvs[0].Key))
	require.Empty(t, first.Kvs[0].Value)
	require.Equal(t, one.Kvs[0].ModRevision, first.Kvs[0].ModRevision, "a keys-only read has the revision")

	counted := get(t, c, "/k/", clientv3.WithPrefix(), clientv3.WithCountOnly(), clientv3.WithSerializable())
	require.EqualValues(t, 3, counted.Count)
	require.Empty(t, counted.Kvs)

	for key, isAbsent := range map[string]bool{"/k/a": false, "/k/none": true} {
		reply, err := c.KV().Txn(writing(t)).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).Commit()
		require.NoError(t, err)
		require.Equal(t, isAbsent, reply.Succeeded, key)
	}
	deleted, err := c.KV().Delete(writing(t), "/k/", clientv3.WithPrefix())
	require.NoError(t, err)
	require.EqualValues(t, 3, deleted.Deleted)
	require.Len(t, get(t, c, "/k0").Kvs, 1)
}

// checkPages puts the only lease on a key that is not on the first page.
func checkPages(t *testing.T, c observe.Etcd) {
	const count = 120
	lease, err := c.Lease().Grant(writing(t), 600)
	require.NoError(t, err)
	for i := range count - 1 {
		put(t, c, fmt.Sprintf("/pages/%03d", i), "")
	}
	put(t, c, "/pages/last", "", clientv3.WithLease(lease.ID))
	for _, prefix := range []string{"/pages/", ""} {
		var leased []string
		seen := int64(0)
		for kv, err := range observe.KeysWithLeases(writing(t), c.KV(), time.Minute, prefix) {
			require.NoError(t, err)
			seen++
			if kv.Lease == int64(lease.ID) {
				leased = append(leased, string(kv.Key))
			}
		}
		require.Equal(t, []string{"/pages/last"}, leased)
		require.Equal(t, get(t, c, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly()).Count, seen)
	}
}

func checkLeases(t *testing.T, c observe.Etcd) {
	lease, err := c.Lease().Grant(writing(t), 600)
	require.NoError(t, err)
	put(t, c, "/leased", "value", clientv3.WithLease(lease.ID))
	require.EqualValues(t, lease.ID, get(t, c, "/leased").Kvs[0].Lease)
	left, err := c.Lease().TimeToLive(writing(t), lease.ID)
	require.NoError(t, err)
	require.EqualValues(t, 600, left.GrantedTTL)
	require.Positive(t, left.TTL)

	_, err = c.Lease().Revoke(writing(t), lease.ID)
	require.NoError(t, err)
	require.Empty(t, get(t, c, "/leased").Kvs)
	left, err = c.Lease().TimeToLive(writing(t), lease.ID)
	require.NoError(t, err)
	require.EqualValues(t, -1, left.TTL)
}

func checkCompaction(t *testing.T, c observe.Etcd) {
	compacted, err := c.Compacted(writing(t))
	require.NoError(t, err)
	require.Zero(t, compacted)
	revision := get(t, c, "/k0").Header.Revision - 1
	require.NoError(t, c.Compact(writing(t), revision))
	compacted, err = c.Compacted(writing(t))
	require.NoError(t, err)
	require.Equal(t, revision, compacted)
	hash, err := c.HashKV(writing(t), revision+1)
	require.NoError(t, err)
	require.Equal(t, revision, hash.CompactRevision)
	require.NotZero(t, hash.Hash)
}

func checkUsers(t *testing.T, c observe.Etcd) {
	ctx, auth := writing(t), c.Auth()
	_, err := auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "app"})
	require.NoError(t, err)
	for _, kind := range []authpb.Permission_Type{clientv3.PermReadWrite, clientv3.PermRead} {
		permission := &authpb.Permission{PermType: kind, Key: []byte("/app/"), RangeEnd: []byte("/app0")}
		_, err = auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: "app", Perm: permission})
		require.NoError(t, err)
		role, err := auth.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: "app"})
		require.NoError(t, err)
		require.Len(t, role.Perm, 1, "a permission replaces that for the same range")
		require.Equal(t, kind, role.Perm[0].PermType)
		require.Equal(t, "/app/ /app0", fmt.Sprintf("%s %s", role.Perm[0].Key, role.Perm[0].RangeEnd))
	}
	_, err = auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "pg1", Password: "example"})
	require.NoError(t, err)
	_, err = auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "pg1", Role: "app"})
	require.NoError(t, err)
	users, err := auth.UserList(ctx, &pb.AuthUserListRequest{})
	require.NoError(t, err)
	require.Equal(t, []string{"pg1"}, users.Users)
	user, err := auth.UserGet(ctx, &pb.AuthUserGetRequest{Name: "pg1"})
	require.NoError(t, err)
	require.Equal(t, []string{"app"}, user.Roles)
	roles, err := auth.RoleList(ctx, &pb.AuthRoleListRequest{})
	require.NoError(t, err)
	require.Equal(t, []string{"app"}, roles.Roles)
}

func checkStatus(t *testing.T, c observe.Etcd) {
	status, err := c.Status(writing(t))
	require.NoError(t, err)
	require.NotZero(t, status.Header.ClusterId)
	require.Equal(t, status.Header.MemberId, status.Leader)
	require.Equal(t, get(t, c, "/k0").Header.Revision, status.Header.Revision)
	require.Positive(t, status.RaftTerm)
	require.Positive(t, status.RaftAppliedIndex)
	require.GreaterOrEqual(t, status.RaftIndex, status.RaftAppliedIndex)
	require.Positive(t, status.DbSizeInUse)
	require.GreaterOrEqual(t, status.DbSize, status.DbSizeInUse)
	require.False(t, status.IsLearner)
	require.Empty(t, status.Errors)
	agreed, err := c.ClusterVersion(writing(t))
	require.NoError(t, err)
	require.Equal(t, version.Etcd(status.Version).Line()+".0", agreed)
}

func checkMembers(t *testing.T, c observe.Etcd, learnerURL string) {
	added, err := c.AddLearner(writing(t), learnerURL)
	require.NoError(t, err)
	for _, isLinearizable := range []bool{true, false} {
		list, err := c.Members(writing(t), isLinearizable)
		require.NoError(t, err)
		require.Len(t, list.Members, 2)
		for _, m := range list.Members {
			isNew := m.ID == added.Member.ID
			require.Equal(t, isNew, m.IsLearner)
			require.Equal(t, isNew, m.Name == "", "a member has no name until it has started")
			require.Equal(t, isNew, len(m.ClientURLs) == 0)
			require.Equal(t, isNew, m.PeerURLs[0] == learnerURL)
			require.Equal(t, isNew, m.ID != list.Header.MemberId)
		}
	}
	require.Error(t, c.Promote(writing(t), added.Member.ID), "it is not in sync")
}
