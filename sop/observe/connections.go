package observe

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Connections are the connections to the hosts and the members of a site. Each is opened on first use.
type Connections struct {
	config        *Site
	liveEndpoints func() []string    // of the voters that last responded
	hostPlaces    parallel.Semaphore // see ForEachHost
	hostQueues    sync.Map           // a *hostQueue by host
	passwordTests sync.Map           // whether etcd has accepted a passwordTest

	lock    sync.Mutex
	members map[string]Etcd      // by endpoint
	hosts   map[string]host.Host // by name
	found   *Login               // with the password in the members' etcd.pass
	wanted  *Login               // with the inventory's password, if that has replaced the configured one
}

// A Login is the user of the connections to members, and the Dialer that logs in as that user.
type Login struct {
	User, Password string
	Dial           Dialer
	IsFormer       bool // it replaces a configured password, which root has yet to get
}

// Login returns the configured login, unless the password in the members' etcd.pass has replaced it.
func (s *Connections) Login() Login {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.found != nil && (s.found.IsFormer || s.config.Password == "") {
		return *s.found
	}
	if s.wanted != nil {
		return *s.wanted
	}
	return Login{User: s.config.User, Password: s.config.Password, Dial: s.config.Dial}
}

// logInAsRoot makes all later connections to members use a password that was found.
func (s *Connections) logInAsRoot(password string) {
	s.lock.Lock()
	s.found = &Login{User: view.RootName, Password: password, Dial: s.config.DialAs(view.RootName, password)}
	s.found.IsFormer = s.config.Password != ""
	s.lock.Unlock()
	_ = s.closeMembers() // these connections have no user, and have written nothing
}

// loginOnNextCall makes the next call to a member log in, if err shows that the call had no user, or
// only the user in the client certificate. Such a connection was made before the member knew
// that authentication is enabled. A follower may learn that later than the client that enabled
// it.
func (s *Connections) loginOnNextCall(endpoint string, c Etcd, err error) {
	if s.Login().User != "" && plan.IsEtcdError(err, rpctypes.ErrUserEmpty, rpctypes.ErrUserNotFound) {
		_ = s.disconnect(endpoint, c) // nothing was written through this connection
	}
}

// MemberConn returns the connection to an endpoint. It dials on first use, and keeps the connection.
// It sends only reads, except in a context from etcdclient.AllowChanges.
func (s *Connections) MemberConn(ctx context.Context, endpoint string) (Etcd, error) {
	if c := s.openMember(endpoint); c != nil {
		return c, nil
	}
	c, err := s.Login().Dial(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	if old, ok := s.members[endpoint]; ok {
		return old, c.Close()
	}
	if s.members == nil {
		s.members = map[string]Etcd{}
	}
	if m, ok := c.(*etcdclient.Conn); ok {
		m.BorrowFrom(s.token)
		m.OnlyObserve()
	}
	s.members[endpoint] = c
	return c, nil
}

// token returns an authentication token for the Login's user, from any voter that responded in
// the last observation.
func (s *Connections) token(ctx context.Context) (string, error) {
	err := errors.New("no voter answers")
	for _, endpoint := range s.liveEndpoints() {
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
func (s *Connections) reconnectIfPromoted(ctx context.Context, endpoint string, c Etcd) (Etcd, error) {
	if err := s.disconnect(endpoint, c); err != nil {
		return nil, err
	}
	return s.MemberConn(ctx, endpoint)
}

// disconnect closes a connection, so that the next call to the member reconnects.
func (s *Connections) disconnect(endpoint string, c Etcd) error {
	s.lock.Lock()
	if s.members[endpoint] == c {
		delete(s.members, endpoint)
	}
	s.lock.Unlock()
	return c.Close()
}

// HostConn returns the connection to a host. It is created on first use, and kept.
func (s *Connections) HostConn(spec inventory.Host) (host.Host, error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if h, ok := s.hosts[spec.Name]; ok {
		return h, nil
	}
	h, err := s.config.Hosts(spec)
	if err != nil {
		return nil, err
	}
	s.hosts[spec.Name] = h
	return h, nil
}

// VoterFor connects to the voter that a change is sent to. It prefers the leader, which does
// not need to forward the request. It never picks the member with the ID not, which is the
// subject of the change.
func (s *Connections) VoterFor(ctx context.Context, v view.View, not uint64) (Etcd, error) {
	if l, ok := v.Leader(); ok && l.ID != not && v.Alive(l) {
		return s.MemberConn(ctx, v.LookOf(l.ID).Endpoint)
	}
	others := slices.DeleteFunc(v.LivingVoters(), func(m view.Member) bool { return m.ID == not })
	if len(others) == 0 {
		return nil, errors.New("no voter answers")
	}
	// A voter in an earlier term may never catch up, and then answers no linearizable request. One without a
	// leader may be isolated, and then has the highest term if pre-vote is off.
	termOfLeader := func(m view.Member) uint64 {
		if look := v.LookOf(m.ID); look.Leader != 0 {
			return look.Term
		}
		return 0
	}
	latest := slices.MaxFunc(others, func(a, b view.Member) int { return cmp.Compare(termOfLeader(a), termOfLeader(b)) })
	return s.MemberConn(ctx, v.LookOf(latest.ID).Endpoint)
}

// localAddrs returns the local addresses of the connections to members.
func (s *Connections) localAddrs() (all []string) {
	s.lock.Lock()
	defer s.lock.Unlock()
	for _, c := range s.members {
		if m, ok := c.(*etcdclient.Conn); ok {
			all = append(all, m.LocalAddrs()...)
		}
	}
	return all
}

// openMember returns the connection to an endpoint; nil if none is open.
func (s *Connections) openMember(endpoint string) Etcd {
	s.lock.Lock()
	defer s.lock.Unlock()
	return s.members[endpoint]
}

// OpenHost returns the connection to a host; nil if none was opened.
func (s *Connections) OpenHost(name string) host.Host {
	s.lock.Lock()
	defer s.lock.Unlock()
	return s.hosts[name]
}

func (s *Connections) closeMembers() (err error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	for _, c := range s.members {
		err = errors.Join(err, c.Close())
	}
	s.members = nil
	return err
}
