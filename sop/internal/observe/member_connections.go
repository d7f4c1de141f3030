package observe

import (
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// isAuthError reports whether err means that etcd requires a user, or a different user.
func isAuthError(err error) bool {
	return plan.IsEtcdError(err, rpctypes.ErrUserEmpty, rpctypes.ErrUserNotFound, rpctypes.ErrAuthFailed, rpctypes.ErrInvalidAuthToken, rpctypes.ErrPermissionDenied)
}

// loginOnNextCall makes the next call to a member log in, if err shows that the call had no user, or
// only the user in the client certificate. Such a connection was made before the member knew
// that authentication is enabled. A follower may learn that later than the client that enabled
// it.
func (s *Site) loginOnNextCall(endpoint string, c Etcd, err error) {
	if s.User != "" && plan.IsEtcdError(err, rpctypes.ErrUserEmpty, rpctypes.ErrUserNotFound) {
		_ = s.disconnect(endpoint, c) // nothing was written through this connection
	}
}

// MemberConn returns the connection to an endpoint. It dials on first use, and keeps the connection.
// It sends only reads, except in a context from etcdclient.AllowChanges.
func (s *Site) MemberConn(ctx context.Context, endpoint string) (Etcd, error) {
	s.mu.Lock()
	c, ok := s.conns[endpoint]
	s.mu.Unlock()
	if ok {
		return c, nil
	}
	c, err := s.Dial(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if old, ok := s.conns[endpoint]; ok {
		return old, c.Close()
	}
	if s.conns == nil {
		s.conns = map[string]Etcd{}
	}
	if m, ok := c.(*etcdclient.Conn); ok {
		m.BorrowFrom(s.login)
		m.OnlyObserve()
	}
	s.conns[endpoint] = c
	return c, nil
}

// login returns an authentication token for the Site's user, from any voter that responded in
// the last observation.
func (s *Site) login(ctx context.Context) (string, error) {
	err := errors.New("no voter answers")
	for _, endpoint := range s.LiveEndpoints() {
		var c Etcd
		if c, err = s.MemberConn(ctx, endpoint); err != nil {
			continue
		}
		m, ok := c.(*etcdclient.Conn)
		if !ok || m.BorrowsToken() {
			continue
		}
		var token string
		if token, err = m.Login(ctx); err == nil {
			return token, nil
		}
	}
	return "", err
}

// reconnectIfPromoted reconnects to a member that was a learner when it was dialed and has since been
// promoted, so that the connection can log in.
func (s *Site) reconnectIfPromoted(ctx context.Context, endpoint string, c Etcd) (Etcd, error) {
	if err := s.disconnect(endpoint, c); err != nil {
		return nil, err
	}
	return s.MemberConn(ctx, endpoint)
}

// disconnect closes a connection, so that the next call to the member reconnects.
func (s *Site) disconnect(endpoint string, c Etcd) error {
	s.mu.Lock()
	if s.conns[endpoint] == c {
		delete(s.conns, endpoint)
	}
	s.mu.Unlock()
	return c.Close()
}

// HostConn returns the connection to a host. It is created on first use, and kept.
func (s *Site) HostConn(spec inventory.Host) (host.Host, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h, ok := s.hostConns[spec.Name]; ok {
		return h, nil
	}
	h, err := s.Hosts(spec)
	if err != nil {
		return nil, err
	}
	if s.hostConns == nil {
		s.hostConns = map[string]host.Host{}
	}
	s.hostConns[spec.Name] = h
	return h, nil
}

// Connect begins to connect to the hosts of the members and to further hosts, so that the first
// observation of each waits less. It does not wait, and leaves all errors to that observation.
func (s *Site) Connect(ctx context.Context, further ...string) {
	var v view.View
	if s.readInventory(ctx, &v, view.Scope{Subjects: further}) != nil {
		return
	}
	s.preloaded = view.InventoryExtrasOf(&v.Inventory).LoadedInventory
	specs := slices.Clone(v.Wanted.Hosts)
	for _, name := range further {
		if _, listed := v.Wanted.Host(name); !listed && view.CheckHostSpelling(v, name) == nil {
			specs = append(specs, v.Spec(name))
		}
	}
	for _, spec := range specs[:min(len(specs), MaxParallelHosts)] {
		h, _ := s.HostConn(spec)
		if c, ok := h.(host.Connector); ok {
			go func() {
				ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Connecting])
				defer stop()
				c.Connect(ctx)
			}()
		}
	}
}

// LiveEndpoints returns the endpoints of the voters that responded in the last observation.
func (s *Site) LiveEndpoints() []string {
	v := s.LastObservation()
	var all []string
	for _, m := range v.LivingVoters() {
		all = append(all, v.LookOf(m.ID).Endpoint)
	}
	return all
}

// AnyVoter returns a connection to a live voter. It prefers the leader, which does not have to
// forward requests.
func (s *Site) AnyVoter(ctx context.Context) (Etcd, error) {
	v := s.LastObservation()
	if l, ok := v.Leader(); ok && v.Alive(l) {
		return s.MemberConn(ctx, v.LookOf(l.ID).Endpoint)
	}
	for _, e := range s.LiveEndpoints() {
		return s.MemberConn(ctx, e)
	}
	return nil, errors.New("no voter answers")
}

// VoterFor connects to the voter that a change is sent to. It prefers the leader, which does
// not need to forward the request. It never picks the member with the ID not, which is the
// subject of the change.
func (s *Site) VoterFor(ctx context.Context, v view.View, not uint64) (Etcd, error) {
	if l, ok := v.Leader(); ok && l.ID != not && v.Alive(l) {
		return s.MemberConn(ctx, v.LookOf(l.ID).Endpoint)
	}
	for _, m := range v.LivingVoters() {
		if m.ID != not {
			return s.MemberConn(ctx, v.LookOf(m.ID).Endpoint)
		}
	}
	return nil, errors.New("no voter answers")
}

// localAddrs returns the local addresses of this Site's connections to members.
func (s *Site) localAddrs() (all []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		if m, ok := c.(*etcdclient.Conn); ok {
			all = append(all, m.LocalAddrs()...)
		}
	}
	return all
}

// QueryHost sends a host one more question.
func (s *Site) QueryHost(ctx context.Context, v view.View, name string, q host.Question) (host.Facts, error) {
	h, err := s.HostConn(v.Spec(name))
	if err != nil {
		return host.Facts{}, err
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
	defer stop()
	return h.Look(ctx, q)
}
