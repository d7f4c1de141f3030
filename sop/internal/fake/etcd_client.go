package fake

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file takes a request to a member, and answers those about members and maintenance.

// A Client is one operator's connection to a member.
type Client struct {
	w        *world
	op       *Operator
	endpoint string
	as       *observe.Login // nil for the operator's own login
}

// AllowOtherLogins lets the operator connect with another password than its own, as the real program can.
func (op *Operator) AllowOtherLogins() {
	op.Site.DialAs = func(user, password string) observe.Dialer {
		return func(_ context.Context, endpoint string) (observe.Etcd, error) {
			return &Client{w: op.Rig.World, op: op, endpoint: endpoint, as: &observe.Login{User: user, Password: password}}, nil
		}
	}
}

func (e *Client) credentials() (user, password string) {
	if e.as != nil {
		return e.as.User, e.as.Password
	}
	return e.op.User, e.op.Site.Password
}

// What a call requires.
const (
	local  = iota // only the member itself
	voter         // a voter, but no quorum
	linear        // a quorum
)

func gone(ctx context.Context) error {
	<-ctx.Done()
	if errors.Is(ctx.Err(), context.Canceled) {
		return status.Error(codes.Canceled, "context canceled")
	}
	return status.Error(codes.DeadlineExceeded, "context deadline exceeded")
}

// call waits for the member, and for a quorum if that is required, and then runs f.
func (e *Client) call(ctx context.Context, what string, needs int, f func(c *Cluster, p *Process, now time.Time) error) error {
	if e.op.Dead.Load() {
		return ErrKilled
	}
	e.op.WaitWhileSuspended()
	e.op.EtcdRequests.Add(1)
	if err := wait.Sleep(ctx, cmp.Or(e.op.EtcdLatency, latency)); err != nil {
		return gone(ctx)
	}
	for {
		again, err := e.try(ctx, what, needs, f)
		if !again {
			return err
		}
		if wait.Sleep(ctx, 20*time.Millisecond) != nil {
			return gone(ctx)
		}
		if e.op.Dead.Load() {
			return ErrKilled
		}
	}
}

// login is the only request that needs no user.
const login = "login"

func (e *Client) try(ctx context.Context, what string, needs int, f func(c *Cluster, p *Process, now time.Time) error) (again bool, err error) {
	w := e.w
	w.Mu.Lock()
	unlock := w.Mu.Unlock
	defer func() { unlock() }()
	hang := func() (bool, error) {
		w.Mu.Unlock()
		unlock = func() {}
		return false, gone(ctx)
	}
	w.Tick()
	m, ok := w.Machines[view.HostOfURL(e.endpoint)]
	if !ok || !m.On || m.Hidden {
		return hang()
	}
	p := m.Proc
	if p == nil || !p.Booted || !p.servesClientsOn(urlPort(e.endpoint)) || m.Rejects == view.EndpointPort(e.endpoint) {
		const refused = `connection error: desc = "transport: Error while dialing: dial tcp %s: connect: connection refused"`
		return false, status.Errorf(codes.Unavailable, refused, view.WithoutScheme(e.endpoint))
	}
	if !p.Ready {
		return true, nil
	}
	if problem := e.op.stranger(p); problem != "" {
		return false, status.Error(codes.Unavailable, problem)
	}
	c, now := p.C, time.Now()
	if _, busy := c.Busy[p.ID]; busy {
		return true, nil
	}
	user, password := e.credentials()
	if c.Auth && user == "" && what != login {
		return false, rpctypes.ErrUserEmpty
	}
	if u := c.Users[user]; c.Auth && u != nil && password != "" && !u.Accepts(password) {
		return false, rpctypes.ErrAuthFailed
	}
	if entry := c.Members[p.ID]; needs != local && entry != nil && entry.Learner {
		return false, rpctypes.ErrGRPCNotSupportedForLearner
	}
	if needs == linear && (c.Leader == 0 || !c.quorum() || !c.Connected(p.ID)) {
		return true, nil
	}
	trouble := w.injectFault(e.endpoint, what)
	if trouble.Err != nil {
		return false, trouble.Err
	}
	if trouble.Drop {
		return hang()
	}
	err = f(c, p, now)
	switch {
	case err != nil:
	case slices.Contains([]string{"add", "promote", "remove", "move", "downgrade", "defrag", "compact", "disarm", "put", "delete", "grant", "revoke"}, what):
		w.Sent = append(w.Sent, what+" at "+m.Name)
	}
	w.Tick()
	if trouble.Lost {
		return hang()
	}
	if trouble.Late > 0 {
		w.Mu.Unlock()
		unlock = func() {}
		if wait.Sleep(ctx, trouble.Late) != nil {
			return false, gone(ctx)
		}
	}
	return false, err
}

func (c *Cluster) header(p *Process) *pb.ResponseHeader {
	if c.w.TracksData {
		return &pb.ResponseHeader{ClusterId: c.ID, MemberId: p.ID, Revision: p.Data.Revision, RaftTerm: c.runAt(p.Data.index).term}
	}
	return &pb.ResponseHeader{ClusterId: c.ID, MemberId: p.ID, Revision: c.Revision, RaftTerm: c.term}
}

func (e *Client) Status(ctx context.Context) (r *pb.StatusResponse, err error) {
	err = e.call(ctx, "status", local, func(c *Cluster, p *Process, now time.Time) error {
		r = &pb.StatusResponse{
			Header: c.header(p), Version: p.Version, DbSize: c.DBSize + c.Unused[p.ID], DbSizeInUse: c.DBSize, DbSizeQuota: p.Conf.QuotaBytes,
			Leader: c.Leader, RaftTerm: c.term, RaftIndex: c.Head, RaftAppliedIndex: c.Applied[p.ID],
		}
		if c.OverstatesUse == p.ID {
			r.DbSizeInUse = r.DbSize
		}
		if c.w.TracksData {
			r.RaftTerm, r.RaftIndex = r.Header.RaftTerm, p.Data.index
		}
		if view.MinorVersion(p.Version) > "3.5" {
			r.StorageVersion = c.storage + ".0"
			r.DowngradeInfo = &pb.DowngradeInfo{Enabled: c.Down != "", TargetVersion: c.Down + ".0"}
		}
		if p.ID != c.Leader && now.Sub(c.Since) < gossipTime || p.M.Partitioned && !c.Connected(p.ID) {
			r.Leader = 0
		}
		if en := c.Members[p.ID]; en != nil && en.Learner {
			r.IsLearner, r.RaftIndex = true, c.Applied[p.ID]
		}
		for _, id := range slices.Sorted(maps.Keys(c.Alarms)) {
			r.Errors = append(r.Errors, fmt.Sprintf("memberID:%d alarm:%s ", id, c.Alarms[id]))
		}
		if lie := c.Says[p.ID]; lie != nil {
			lie(r)
		}
		return nil
	})
	return r, err
}

func (c *Cluster) List() []*pb.Member {
	var all []*pb.Member
	for _, id := range slices.Sorted(maps.Keys(c.Members)) {
		m := c.Members[id]
		p := &pb.Member{ID: id, Name: m.Name, PeerURLs: []string{m.PeerURL}, IsLearner: m.Learner}
		if m.ClientURL != "" {
			p.ClientURLs = []string{m.ClientURL}
		}
		if m.Advertised != nil {
			p.ClientURLs = m.Advertised
		}
		all = append(all, p)
	}
	return all
}

func (e *Client) Members(ctx context.Context, linearizable bool) (r *pb.MemberListResponse, err error) {
	needs := voter
	if linearizable {
		needs = linear
	}
	err = e.call(ctx, "members", needs, func(c *Cluster, p *Process, _ time.Time) error {
		if linearizable && c.LinearListError != nil {
			return c.LinearListError
		}
		r = &pb.MemberListResponse{Header: c.header(p), Members: c.List()}
		if c.w.TracksData {
			r.Members = p.Data.members
		}
		if lie, ok := c.Lists[p.ID]; ok && !linearizable {
			r.Members = nil
			for _, m := range lie {
				r.Members = append(r.Members, &pb.Member{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, IsLearner: m.Learner})
			}
		}
		return nil
	})
	return r, err
}

func (e *Client) AddLearner(ctx context.Context, url string) (r *pb.MemberAddResponse, err error) {
	err = e.call(ctx, "add", linear, func(c *Cluster, p *Process, now time.Time) error {
		m, err := c.AddLearner(p.ID, url, now)
		if err != nil {
			return err
		}
		r = &pb.MemberAddResponse{Header: c.header(p), Member: &pb.Member{ID: m.ID, PeerURLs: []string{url}, IsLearner: true}, Members: c.List()}
		return nil
	})
	return r, err
}

func (e *Client) UpdatePeerURL(ctx context.Context, id uint64, url string) error {
	return e.call(ctx, "update", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		if c.Members[id] == nil {
			return rpctypes.ErrMemberNotFound
		}
		c.Members[id].PeerURL = url
		c.Head++
		return nil
	})
}

func (e *Client) Promote(ctx context.Context, id uint64) error {
	return e.call(ctx, "promote", linear, func(c *Cluster, _ *Process, _ time.Time) error { return c.Promote(id) })
}

func (e *Client) Remove(ctx context.Context, id uint64) error {
	return e.call(ctx, "remove", linear, func(c *Cluster, p *Process, now time.Time) error { return c.Remove(p.ID, id, now) })
}

func (e *Client) MoveLeader(ctx context.Context, to uint64) error {
	return e.call(ctx, "move", linear, func(c *Cluster, p *Process, now time.Time) error {
		if c.Leader != p.ID {
			return rpctypes.ErrNotLeader
		}
		if m, ok := c.Members[to]; !ok || m.Learner {
			return rpctypes.ErrBadLeaderTransferee
		}
		if !c.Connected(to) {
			return status.Error(codes.Unknown, "etcdserver: request timed out, leader transfer took too long")
		}
		c.Leader, c.Since = to, now
		c.NextTerm()
		return nil
	})
}

func (e *Client) ClusterVersion(ctx context.Context) (v string, err error) {
	err = e.call(ctx, "version", local, func(c *Cluster, _ *Process, _ time.Time) error {
		if c.version != "" {
			v = c.version + ".0"
		}
		return nil
	})
	return v, err
}

func (e *Client) Downgrade(ctx context.Context, to string) error {
	return e.call(ctx, "downgrade", linear, func(c *Cluster, p *Process, _ time.Time) error {
		switch {
		case to == "" && c.Down == "":
			return status.Error(codes.Unknown, "etcdserver: no inflight downgrade job")
		case to != "" && c.Down != "":
			return status.Error(codes.Unknown, "etcdserver: cluster has a downgrade job in progress")
		case to != "" && view.MinorVersion(p.Version) <= "3.5":
			return status.Error(codes.Unimplemented, "the fake's own rule: 3.5 does not go down")
		}
		c.Down = to
		return nil
	})
}

func (e *Client) HashKV(ctx context.Context, revision int64) (r *pb.HashKVResponse, err error) {
	err = e.call(ctx, "hash", voter, func(c *Cluster, p *Process, _ time.Time) error {
		switch {
		case revision == c.before && c.before > 0 && c.Forgot[p.ID] == 0:
		case revision < c.Compacted:
			return rpctypes.ErrCompacted
		case revision > c.Revision, revision > c.Compacted && c.DBSize > observe.MaxRecentHashSize && !errors.Is(c.full(), rpctypes.ErrCorrupt):
			return fmt.Errorf("the fake's own rule: revision %d is hashed, %d is the compacted one", revision, c.Compacted)
		case c.DBSize > guard.MaxHashedSize && !errors.Is(c.full(), rpctypes.ErrCorrupt):
			return errors.New("the fake's own rule: a large database may be read for its hash while writes wait")
		}
		h := fnv.New32()
		fmt.Fprint(h, revision)
		for _, w := range p.Data.UpTo(revision) {
			fmt.Fprint(h, w)
		}
		r = &pb.HashKVResponse{Header: c.header(p), Hash: h.Sum32() + c.Hashes[p.ID], CompactRevision: c.Compacted}
		return nil
	})
	return r, err
}

func (e *Client) Compacted(ctx context.Context) (rev int64, err error) {
	err = e.call(ctx, "compacted", voter, func(c *Cluster, _ *Process, _ time.Time) error {
		rev = c.Compacted
		return nil
	})
	return rev, err
}

func (e *Client) Snapshot(ctx context.Context) (r io.ReadCloser, err error) {
	err = e.call(ctx, "snapshot", voter, func(c *Cluster, p *Process, _ time.Time) error {
		b := slices.Clone(SnapshotBytes())
		if view.MinorVersion(p.Version) == "3.5" || len(c.leaders()) > 0 {
			var err error
			if b, err = BackendOf(c, p.ID); err != nil {
				return err
			}
		}
		if c.w.TracksData {
			db, err := p.Data.database(c.patroniKeys()...)
			if err != nil {
				return err
			}
			b = WithSum(db)
		}
		b, err := c.withAuth(b)
		if err != nil {
			return err
		}
		if e.w.Violate {
			b[len(b)/2] ^= 1
		}
		r = io.NopCloser(bytes.NewReader(b))
		return nil
	})
	return r, err
}

// DefragTime is the duration of a defragmentation. LeftUnused is the unused space that remains
// even in a freshly written database.
const (
	DefragTime = 3 * time.Second
	LeftUnused = 24 << 10
)

// Defragment continues even if its caller is gone. Unlike etcd, the fake rejects defragmenting
// two members at once, or the leader of a cluster with other voters.
func (e *Client) Defragment(ctx context.Context) error {
	err := e.call(ctx, "defrag", local, func(c *Cluster, p *Process, now time.Time) error {
		switch {
		case c.Leader == p.ID && len(c.Voters()) > 1:
			return errors.New("the fake's own rule: a leader is defragmented")
		case len(c.Busy) > 0:
			return errors.New("the fake's own rule: two are defragmented at once")
		}
		c.Busy[p.ID] = now.Add(DefragTime)
		return nil
	})
	if err != nil {
		return err
	}
	return e.call(ctx, "defragged", local, func(*Cluster, *Process, time.Time) error { return nil })
}

func (e *Client) Compact(ctx context.Context, revision int64) error {
	return e.call(ctx, "compact", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		switch {
		case errors.Is(c.full(), rpctypes.ErrCorrupt):
			return rpctypes.ErrCorrupt
		case revision > c.Revision:
			return rpctypes.ErrFutureRev
		case revision <= c.Compacted:
			return rpctypes.ErrCompacted
		}
		c.before, c.Compacted = c.Compacted, revision
		for id := range c.Forgot {
			c.Forgot[id] = max(0, c.Forgot[id]-1)
		}
		c.Head++
		return nil
	})
}

func (e *Client) Disarm(ctx context.Context, id uint64, kind string) error {
	return e.call(ctx, "disarm", linear, func(c *Cluster, _ *Process, _ time.Time) error {
		if c.Alarms[id] == kind {
			delete(c.Alarms, id)
		}
		c.Head++
		return nil
	})
}

func (e *Client) Behind(ctx context.Context) (n int, err error) {
	err = e.call(ctx, "watchers", voter, func(c *Cluster, _ *Process, _ time.Time) error {
		n = c.behind
		return nil
	})
	return n, err
}

func (e *Client) Served(ctx context.Context) (cert []byte, err error) {
	err = e.call(ctx, "served", local, func(_ *Cluster, p *Process, _ time.Time) error {
		if p.Conf.KeyFile != "" && !p.M.File(p.Conf.KeyFile).Exists {
			return errors.New("remote error: tls: internal error")
		}
		cert = p.M.File(p.Conf.CertFile).Content // read again at each handshake
		if old := p.C.Stuck[p.ID]; old != nil {
			cert = old
		}
		return nil
	})
	return cert, err
}

func (e *Client) Watchers(ctx context.Context) (n int, err error) {
	err = e.call(ctx, "watchers", voter, func(c *Cluster, _ *Process, _ time.Time) error {
		n = c.watchers
		return nil
	})
	return n, err
}

func (e *Client) Auth() pb.AuthClient   { return authClient{e: e} }
func (e *Client) KV() clientv3.KV       { return clientv3.NewKVFromKVClient(kvClient{e: e}, nil) }
func (e *Client) Lease() clientv3.Lease { return leaseClient{e: e} }
func (e *Client) Close() error          { return nil }

func (e *Client) Health(ctx context.Context) (h etcdclient.Health, err error) {
	err = e.call(ctx, "fsync", local, func(c *Cluster, p *Process, _ time.Time) error {
		h.Fsync = c.Fsync[p.ID]
		for _, m := range e.w.Machines {
			if o := m.Proc; o != nil && o != p && o.C == c { // like etcd, it does not notice dropped packets
				h.Peers = append(h.Peers, o.ID)
			}
		}
		return nil
	})
	return h, err
}

func (e *Client) Ping(ctx context.Context) error {
	_, err := e.ClusterVersion(ctx)
	return err
}
