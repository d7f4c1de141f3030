package fake

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdrill/etcdrill/sop/view"
)

// This file has keys and leases.

// kvClient implements the server side of the KV calls that the lock and the probes use.
type kvClient struct {
	pb.KVClient
	e *Client
}

func (k kvClient) Range(ctx context.Context, in *pb.RangeRequest, _ ...grpc.CallOption) (r *pb.RangeResponse, err error) {
	needs := linear
	if in.Serializable {
		needs = local
	}
	err = k.e.call(ctx, "get", needs, func(c *Cluster, p *Process, _ time.Time) error {
		if err := c.full(); errors.Is(err, rpctypes.ErrCorrupt) {
			return err
		}
		r = c.read(p, in)
		return nil
	})
	return r, err
}

func (c *Cluster) read(p *Process, in *pb.RangeRequest) *pb.RangeResponse {
	r := &pb.RangeResponse{Header: c.header(p)}
	from, end := string(in.Key), string(in.RangeEnd)
	for name, kv := range c.keysFrom(from, end) {
		isInRange := name >= from && (name < end || end == "\x00")
		if name == from || isInRange {
			r.Kvs = append(r.Kvs, kv)
		}
	}
	slices.SortFunc(r.Kvs, func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Key, b.Key) })
	r.Count = int64(len(r.Kvs))
	if in.CountOnly {
		r.Kvs = nil
	}
	if in.Limit > 0 && int64(len(r.Kvs)) > in.Limit {
		r.Kvs = r.Kvs[:in.Limit]
		r.More = true
	}
	if in.KeysOnly {
		for i, kv := range r.Kvs { // etcd 3.7 also leaves out the lease, so nothing may rely on it
			r.Kvs[i] = &mvccpb.KeyValue{
				Key: kv.Key, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version,
			}
		}
	}
	return r
}

// keysFrom returns at least the keys in a range.
func (c *Cluster) keysFrom(from, end string) map[string]*mvccpb.KeyValue {
	rest, isPatronis := strings.CutPrefix(from, "/pg/")
	scope, _, _ := strings.Cut(rest, "/")
	switch {
	case isPatronis && c.w.large != nil && c.w.large.clusters[scope] != nil:
		return c.keysOf(c.w.large.clusters[scope])
	case isPatronis, from == "/" && end != "":
		return view.MergeFacts(c.memberKeys(slices.Collect(maps.Values(c.w.Machines))), c.Keys)
	case end == "" && c.Keys[from] == nil:
		return nil
	case end == "":
		return map[string]*mvccpb.KeyValue{from: c.Keys[from]}
	}
	return c.Keys
}

func (c *Cluster) full() error {
	for _, a := range c.Alarms {
		switch a {
		case "NOSPACE":
			return rpctypes.ErrNoSpace
		case "CORRUPT":
			return rpctypes.ErrCorrupt
		}
	}
	return nil
}

func (c *Cluster) Put(in *pb.PutRequest) error {
	if err := c.full(); err != nil {
		return err
	}
	if _, ok := c.Leases[in.Lease]; in.Lease != 0 && !ok {
		return rpctypes.ErrLeaseNotFound
	}
	c.Revision++
	c.Head++
	kv := &mvccpb.KeyValue{Key: in.Key, Value: in.Value, Lease: in.Lease, CreateRevision: c.Revision, ModRevision: c.Revision, Version: 1}
	if old := c.Keys[string(in.Key)]; old != nil {
		kv.CreateRevision, kv.Version = old.CreateRevision, old.Version+1
	}
	c.Keys[string(in.Key)] = kv
	return nil
}

func (k kvClient) Put(ctx context.Context, in *pb.PutRequest, _ ...grpc.CallOption) (r *pb.PutResponse, err error) {
	err = k.e.call(ctx, "put", linear, func(c *Cluster, p *Process, _ time.Time) error {
		r = &pb.PutResponse{Header: c.header(p)}
		return c.Put(in)
	})
	return r, err
}

func (k kvClient) DeleteRange(ctx context.Context, in *pb.DeleteRangeRequest, _ ...grpc.CallOption) (r *pb.DeleteRangeResponse, err error) {
	err = k.e.call(ctx, "delete", linear, func(c *Cluster, p *Process, _ time.Time) error {
		before := len(c.Keys)
		for _, kv := range c.read(p, &pb.RangeRequest{Key: in.Key, RangeEnd: in.RangeEnd}).Kvs {
			delete(c.Keys, string(kv.Key))
		}
		if len(c.Keys) < before {
			c.Revision++
		}
		c.Head++
		r = &pb.DeleteRangeResponse{Header: c.header(p), Deleted: int64(before - len(c.Keys))}
		return nil
	})
	return r, err
}

func (k kvClient) Txn(ctx context.Context, in *pb.TxnRequest, _ ...grpc.CallOption) (r *pb.TxnResponse, err error) {
	err = k.e.call(ctx, "put", linear, func(c *Cluster, p *Process, _ time.Time) error {
		if err := c.full(); err != nil {
			return err
		}
		r = &pb.TxnResponse{Header: c.header(p), Succeeded: true}
		for _, cmp := range in.Compare {
			kv := c.Keys[string(cmp.Key)]
			if kv == nil {
				kv = &mvccpb.KeyValue{}
			}
			switch cmp.Target {
			case pb.Compare_CREATE:
				r.Succeeded = r.Succeeded && kv.CreateRevision == cmp.GetCreateRevision()
			case pb.Compare_MOD:
				r.Succeeded = r.Succeeded && kv.ModRevision == cmp.GetModRevision()
			case pb.Compare_VALUE:
				r.Succeeded = r.Succeeded && bytes.Equal(kv.Value, cmp.GetValue())
			default:
				return fmt.Errorf("the fake knows no comparison %v", cmp.Target)
			}
		}
		ops := in.Failure
		if r.Succeeded {
			ops = in.Success
		}
		for _, op := range ops {
			switch {
			case op.GetRequestPut() != nil:
				if err := c.Put(op.GetRequestPut()); err != nil {
					return err
				}
				r.Responses = append(r.Responses, &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: &pb.PutResponse{}}})
			case op.GetRequestDeleteRange() != nil:
				delete(c.Keys, string(op.GetRequestDeleteRange().Key))
			case op.GetRequestRange() != nil:
				r.Responses = append(r.Responses, &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: c.read(p, op.GetRequestRange())}})
			default:
				return fmt.Errorf("the fake knows no operation %v", op)
			}
		}
		return nil
	})
	return r, err
}

// leaseClient implements the lease calls that the lock uses.
type leaseClient struct {
	clientv3.Lease
	e *Client
}

var leaseIDs atomic.Int64

func (l leaseClient) Grant(ctx context.Context, ttl int64) (r *clientv3.LeaseGrantResponse, err error) {
	err = l.e.call(ctx, "grant", linear, func(c *Cluster, _ *Process, now time.Time) error {
		if err := c.full(); err != nil {
			return err
		}
		id := leaseIDs.Add(1)
		c.Leases[id] = &lease{ttl: ttl, Due: now.Add(time.Duration(ttl) * time.Second)}
		c.Head++
		r = &clientv3.LeaseGrantResponse{ID: clientv3.LeaseID(id), TTL: ttl}
		return nil
	})
	return r, err
}

func (l leaseClient) Revoke(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseRevokeResponse, error) {
	err := l.e.call(ctx, "revoke", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		if _, ok := c.Leases[int64(id)]; !ok {
			return rpctypes.ErrLeaseNotFound
		}
		c.Revoke(int64(id))
		return nil
	})
	return &clientv3.LeaseRevokeResponse{}, err
}

func (l leaseClient) TimeToLive(ctx context.Context, id clientv3.LeaseID, _ ...clientv3.LeaseOption) (r *clientv3.LeaseTimeToLiveResponse, err error) {
	err = l.e.call(ctx, "ttl", linear, func(c *Cluster, _ *Process, now time.Time) error {
		r = &clientv3.LeaseTimeToLiveResponse{ID: id, TTL: -1}
		if le, ok := c.Leases[int64(id)]; ok {
			r.TTL, r.GrantedTTL = int64(le.Due.Sub(now)/time.Second), le.ttl
		}
		return nil
	})
	return r, err
}

func (l leaseClient) KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (r *clientv3.LeaseKeepAliveResponse, err error) {
	err = l.e.call(ctx, "keepalive", linear, func(c *Cluster, _ *Process, now time.Time) error {
		le, ok := c.Leases[int64(id)]
		if !ok {
			return rpctypes.ErrLeaseNotFound
		}
		le.renew(now)
		r = &clientv3.LeaseKeepAliveResponse{ID: id, TTL: le.ttl}
		return nil
	})
	return r, err
}
