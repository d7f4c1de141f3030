package fault

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// A Role is the target of a fault. It is resolved when the fault is injected. An IP
// address stands for the host that has it.
type Role string

// The roles.
const (
	Leader    Role = "leader"
	Follower  Role = "follower"  // one of them, by the seed
	Followers Role = "followers" // all of them
	Minority  Role = "minority"  // the leader, with as many followers as leave the others a quorum
	Majority  Role = "majority"  // those others
	Learner   Role = "learner"
	Subject   Role = "subject"  // the host that the procedure is about
	Target    Role = "target"   // the host that the step acts on at which it strikes
	Others    Role = "others"   // all members but for the subject
	Voters    Role = "voters"   // all of them
	Client    Role = "client"   // where the load comes from
	Admin     Role = "operator" // where the operator works
	Everyone  Role = "everyone" // every host of the lab that is there to be struck
)

// Roles are all roles that have a name.
func Roles() []Role {
	return []Role{Leader, Follower, Followers, Minority, Majority, Learner, Subject, Target, Others, Voters, Client, Admin, Everyone}
}

// ErrNoRole reports that a role is unknown, or that no host has it now.
var ErrNoRole = errors.New("no host has this role")

// Check validates a role before anything runs.
func (r Role) Check() error {
	if slices.Contains(Roles(), r) {
		return nil
	}
	if _, err := netip.ParseAddr(string(r)); err == nil {
		return nil
	}
	var names []string
	for _, known := range Roles() {
		names = append(names, string(known))
	}
	return fmt.Errorf("%w: %q is neither an address nor one of %s", ErrNoRole, string(r), strings.Join(names, ", "))
}

// A Cast resolves roles to hosts.
type Cast interface {
	// Hosts are the hosts of a role, sorted but for one that is picked.
	Hosts(ctx context.Context, g *Ground, r Role) ([]string, error)
	// Answers asks the member on a host for its status.
	Answers(ctx context.Context, host string) error
	// As speaks to the member on a host as a user.
	As(ctx context.Context, host, user, password string, f func(ctx context.Context, c workload.Etcd) error) error
	// Etcd speaks to the member on a host.
	Etcd(ctx context.Context, host string) (workload.Etcd, error)
}

// A Troupe is a Cast that queries the members.
type Troupe struct {
	Dial workload.Dial // from where the cluster can be reached
	// Login is Dial as a user.
	Login func(ctx context.Context, endpoint, user, password string) (workload.Etcd, error)
	// URL is a host's client URL.
	URL func(host string) (string, error)
	// Members are the hosts that are to be members now; Subject is who the
	// procedure is about, empty for none.
	Members func() []string
	Subject string
	Hands   [2]string // the lab's own hosts: operator, client
}

// patience is how long roles wait for a leader to be known.
const patience = 10 * time.Second

// Hosts implements Cast.
func (t Troupe) Hosts(ctx context.Context, g *Ground, r Role) ([]string, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	var hosts []string
	switch r {
	case Admin:
		hosts = []string{t.Hands[0]}
	case Client:
		hosts = []string{t.Hands[1]}
	case Subject:
		if t.Subject != "" {
			hosts = []string{t.Subject}
		}
	case Target:
		if g.Target != "" {
			hosts = []string{g.Target}
		}
	case Everyone:
		hosts = sorted(append(slices.Clone(t.Members()), t.subject()...))
	case Others:
		hosts = slices.DeleteFunc(sorted(t.Members()), func(h string) bool { return h == t.Subject })
	case Learner:
		return t.learner(ctx)
	case Voters:
		hosts = sorted(t.Members())
	case Leader, Follower, Followers, Minority, Majority:
		leader, followers, err := t.led(ctx)
		if err != nil {
			return nil, err
		}
		switch r {
		case Leader:
			hosts = []string{leader}
		case Followers:
			hosts = followers
		case Minority:
			hosts, _ = sides(leader, followers)
		case Majority:
			_, hosts = sides(leader, followers)
		case Follower:
			if len(followers) > 0 {
				hosts = []string{followers[g.Random.IntN(len(followers))]}
			}
		}
	default:
		hosts = []string{g.here(string(r))}
	}
	if len(hosts) == 0 {
		return nil, fmt.Errorf("%w: %s", ErrNoRole, r)
	}
	return hosts, nil
}

// sides parts the voters into the smallest quorum and the rest. The leader is with the
// rest, where there is one: that is the partition in which two may think that they lead.
func sides(leader string, followers []string) (minority, majority []string) {
	voters := append([]string{leader}, followers...)
	spare := (len(voters) - 1) / 2
	return sorted(voters[:spare]), sorted(voters[spare:])
}

func (t Troupe) subject() []string {
	if t.Subject == "" {
		return nil
	}
	return []string{t.Subject}
}

func sorted(names []string) []string {
	names = slices.Clone(names)
	slices.Sort(names)
	return slices.Compact(names)
}

// led asks the members until one says that it leads. Of two that do, the leader is that
// of the later term: the other has not heard yet that it was deposed.
func (t Troupe) led(ctx context.Context) (leader string, followers []string, err error) {
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	var unanswered error
	err = poll(ctx, 50*time.Millisecond, func() error {
		var latest uint64
		members := sorted(t.Members())
		for _, h := range members {
			term, err := t.leads(ctx, h)
			if err != nil {
				unanswered = err
			}
			if term > latest {
				leader, latest = h, term
			}
		}
		if latest == 0 {
			return errors.Join(fmt.Errorf("%w: no member reports that it is the leader", ErrNoRole), unanswered)
		}
		followers = slices.DeleteFunc(members, func(h string) bool { return h == leader })
		return nil
	})
	return leader, followers, err
}

// leads is the term in which the member on a host leads, 0 where it does not.
func (t Troupe) leads(ctx context.Context, name string) (term uint64, err error) {
	err = t.with(ctx, name, func(ctx context.Context, c workload.Etcd, url string) error {
		s, err := c.Status(ctx, url)
		if err == nil && s.Leader == s.Header.MemberId {
			term = s.RaftTerm
		}
		return err
	})
	return term, err
}

func (t Troupe) with(ctx context.Context, name string, f func(ctx context.Context, c workload.Etcd, url string) error) error {
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	url, err := t.URL(name)
	if err != nil {
		return err
	}
	c, err := t.Dial(ctx, url)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(ctx, c, url)
}

// Answers implements Cast.
func (t Troupe) Answers(ctx context.Context, name string) error {
	return t.with(ctx, name, func(ctx context.Context, c workload.Etcd, url string) error {
		_, err := c.Status(ctx, url)
		return err
	})
}

// Etcd implements Cast. The caller closes it.
func (t Troupe) Etcd(ctx context.Context, name string) (workload.Etcd, error) {
	url, err := t.URL(name)
	if err != nil {
		return nil, err
	}
	return t.Dial(ctx, url)
}

// As implements Cast.
func (t Troupe) As(ctx context.Context, name, user, password string, f func(ctx context.Context, c workload.Etcd) error) error {
	url, err := t.URL(name)
	if err != nil {
		return err
	}
	c, err := t.Login(ctx, url, user, password)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(ctx, c)
}

// learner finds the learner's host by its peer URL, since one that has not
// started has no other name.
func (t Troupe) learner(ctx context.Context) ([]string, error) {
	var last error
	for _, h := range sorted(t.Members()) {
		var hosts []string
		err := t.with(ctx, h, func(ctx context.Context, c workload.Etcd, _ string) error {
			r, err := c.MemberList(ctx)
			if err != nil {
				return err
			}
			for _, m := range r.Members {
				if !m.IsLearner {
					continue
				}
				for _, u := range m.PeerURLs {
					if name, ok := hostOf(u); ok {
						hosts = append(hosts, name)
					}
				}
			}
			return nil
		})
		if err == nil && len(hosts) > 0 {
			return sorted(hosts), nil
		}
		last = errors.Join(last, err)
	}
	return nil, errors.Join(fmt.Errorf("%w: there is no learner", ErrNoRole), last)
}

func hostOf(url string) (string, bool) {
	_, rest, _ := strings.Cut(url, "://")
	a, err := netip.ParseAddrPort(rest)
	return a.Addr().String(), err == nil
}

// besides gives the hosts of a role, and those of the voters that are not among them, of
// whom there has to be one.
func besides(ctx context.Context, g *Ground, who Role) (hosts, others []string, err error) {
	if hosts, err = g.Cast.Hosts(ctx, g, who); err != nil {
		return nil, nil, err
	}
	voters, err := g.Cast.Hosts(ctx, g, Voters)
	if err != nil {
		return nil, nil, err
	}
	others = slices.DeleteFunc(slices.Clone(voters), func(v string) bool { return slices.Contains(hosts, v) })
	if len(others) == 0 {
		return nil, nil, fmt.Errorf("%w: there is no voter other than %s", ErrNoRole, who)
	}
	return hosts, others, nil
}
