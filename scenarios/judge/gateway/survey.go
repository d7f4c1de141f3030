package gateway

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/wait"
)

const (
	grpcAttempts    = 3 // before a member counts as unavailable
	gatewayAttempts = 5 // in a row, before a gateway counts as broken
	retryInterval   = 500 * time.Millisecond
)

// A member is what one endpoint answered.
type member struct {
	endpoint   string
	servesGRPC bool
	gatewayErr error // set only if the member serves gRPC
	keys       keyState
}

// A keyState is what a linearizable read finds of the holder's keys.
type keyState struct {
	hasMarker   bool
	leader      *mvccpb.KeyValue // nil if it does not exist
	leaseIsGone bool             // asked only if the leader key does not exist
}

// survey asks the members in parallel. A gateway that fails without rejecting the client is retried
// for at least the given time.
func survey(ctx context.Context, d Access, endpoints []string, lease int64, retryFor time.Duration) []member {
	members := make([]member, len(endpoints))
	var asking sync.WaitGroup
	for i, endpoint := range endpoints {
		asking.Go(func() {
			m, c := &members[i], newClient(d)
			m.endpoint = endpoint
			overGRPC := func() (err error) {
				m.keys, err = readKeys(ctx, d, endpoint, lease)
				return err
			}
			overHTTP := func() error {
				_, err := c.call(ctx, endpoint, "kv/range", request{Key: []byte(leaderKey)})
				return err
			}
			m.servesGRPC, m.gatewayErr = compare(ctx, overGRPC, overHTTP, retryFor)
		})
	}
	asking.Wait()
	return members
}

// compare alternates between both protocols, so that whatever affects the whole member affects both.
func compare(ctx context.Context, overGRPC, overHTTP func() error, retryFor time.Duration) (servesGRPC bool, gatewayErr error) {
	grpcFailures, gatewayFailures, since := 0, 0, time.Now()
	for {
		if overGRPC() != nil {
			if grpcFailures++; grpcFailures == grpcAttempts {
				return false, nil
			}
			gatewayFailures, since = 0, time.Now()
		} else {
			err := overHTTP()
			gatewayFailures++
			if err == nil || isRejection(err) || gatewayFailures >= gatewayAttempts && time.Since(since) >= retryFor {
				return true, err
			}
		}
		if wait.Sleep(ctx, retryInterval) != nil {
			return false, nil
		}
	}
}

// readKeys uses gRPC. The lease is 0 before it has been granted.
func readKeys(ctx context.Context, d Access, endpoint string, lease int64) (state keyState, err error) {
	ctx, stop := context.WithTimeout(ctx, requestTimeout)
	defer stop()
	etcd, err := d.Dial(ctx, endpoint)
	if err != nil {
		return state, err
	}
	defer etcd.Close()
	found, err := etcd.Get(ctx, keyPrefix, clientv3.WithPrefix())
	if err != nil {
		return state, err
	}
	for _, kv := range found.Kvs {
		switch string(kv.Key) {
		case markerKey:
			state.hasMarker = true
		case leaderKey:
			state.leader = kv
		}
	}
	if lease == 0 || state.leader != nil {
		return state, nil
	}
	_, err = etcd.KeepAliveOnce(ctx, clientv3.LeaseID(lease))
	if state.leaseIsGone = errors.Is(err, rpctypes.ErrLeaseNotFound); state.leaseIsGone {
		return state, nil
	}
	return state, err
}
