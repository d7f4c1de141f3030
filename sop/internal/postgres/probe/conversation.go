package probe

import (
	"context"
	"net"
	"sync"
)

// A session is a connection on which one API is spoken. An empty token means no login.
type session interface {
	read(ctx context.Context, token string) error
	login(ctx context.Context) (token string, err error)
}

// converse makes the client's requests. The member list has an error of its own, because etcd denies it
// for other reasons than keys.
func (p *Prober) converse(ctx context.Context, from string, c *connection, r Request) (err, listErr error) {
	switch r.API {
	case V2:
		return httpSession{c, r}.readV2(), nil
	case GRPC:
		s, err := newGRPCSession(c, r)
		if err != nil {
			return err, nil
		}
		defer s.client.Close()
		_, err = p.readKeys(ctx, from, s, r)
		return err, nil
	}
	s := httpSession{c, r}
	token, err := p.readKeys(ctx, from, s, r)
	switch {
	case !r.ListsMembers, err != nil && !deniesAccess(err):
		return err, nil
	case r.ListsBeforeLogin:
		return err, s.listMembers("")
	case err != nil && token == "": // the list would only fail for the same reason
		return err, nil
	}
	return err, s.listMembers(token)
}

// readKeys reads without a login first, which tests everything that depends on the connection.
func (p *Prober) readKeys(ctx context.Context, from string, s session, r Request) (token string, err error) {
	err = s.read(ctx, "")
	if !r.LogsIn() || (err != nil && !deniesAccess(err)) {
		return "", err
	}
	token, err = p.token(ctx, from, s, r)
	switch {
	case isAuthDisabled(err):
		return "", nil
	case err != nil:
		return "", err
	}
	return token, s.read(ctx, token)
}

// A loginPlace is a server at which clients log in.
type loginPlace struct {
	api  API
	url  string
	host string // the client's, if the URL has a loopback address
}

// memberLogins are the results of the logins at one member, by user and password.
type memberLogins struct {
	sync.Mutex
	results map[[2]string]func() (string, error)
}

// token logs in once for all clients that share a user, and one user at a time, because a
// login costs the member 50 ms of CPU time.
func (p *Prober) token(ctx context.Context, from string, s session, r Request) (string, error) {
	place := loginPlace{api: r.API, url: r.URL}
	if isLoopback(r.Address()) {
		place.host = from
	}
	stored, _ := p.logins.LoadOrStore(place, &memberLogins{results: map[[2]string]func() (string, error){}})
	logins, key := stored.(*memberLogins), [2]string{r.User, r.Password}
	logins.Lock()
	defer logins.Unlock()
	if logins.results[key] == nil {
		logins.results[key] = sync.OnceValues(func() (string, error) { return s.login(ctx) })
	}
	return logins.results[key]()
}

// isLoopback reports whether an address means another server on each host.
func isLoopback(address string) bool {
	name, _, _ := net.SplitHostPort(address) // a request with an invalid address has failed before its login
	return name == "localhost" || net.ParseIP(name).IsLoopback()
}
