package fault

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// A Role is the target of a fault. It is resolved when the fault is injected. An IP
// address stands for the host that has it, and instance-N for that instance of the workload.
type Role string

// The roles.
const (
	Leader    Role = "leader"
	Follower  Role = "follower"  // one follower, chosen by the seed
	Followers Role = "followers" // all followers
	Minority  Role = "minority"  // the leader and as many followers as leave the rest a quorum
	Majority  Role = "majority"  // the voters that are not in Minority
	Learner   Role = "learner"
	Subject   Role = "subject"  // the host that the procedure acts on
	Target    Role = "target"   // the host that the current step acts on
	Others    Role = "others"   // all members except the subject
	Voters    Role = "voters"   // all voters
	Client    Role = "client"   // the hosts of the load and of the workload's instances
	Admin     Role = "operator" // the admin host, where etcdrill runs
	Everyone  Role = "everyone" // all members and the subject
	// Bystander is one voter that is neither the subject nor the target. It is a follower if
	// possible.
	Bystander Role = "bystander"
	// Acting is the instance of the workload that acts as the leader, or else the first.
	Acting Role = "acting"
	// Connected is the member that serves that instance.
	Connected Role = "connected"
)

// Roles returns all named roles.
func Roles() []Role {
	return []Role{Leader, Follower, Followers, Minority, Majority, Learner, Subject, Target, Others, Voters, Client, Admin, Everyone, Bystander, Acting, Connected}
}

// ErrNoRole reports that a role is unknown, or that no host has it now.
var ErrNoRole = errors.New("no host has this role")

// Check validates a role before anything runs.
func (r Role) Check() error {
	if slices.Contains(Roles(), r) || r.IsInstance() {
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
	// Hosts returns the sorted hosts of a role. For a role that picks one host, it returns
	// only that host.
	Hosts(ctx context.Context, g *Ground, r Role) ([]string, error)
	// Answers requests the status of the member on a host, and returns an error if that fails.
	Answers(ctx context.Context, host string) error
	// As calls f with a client of the member on a host, authenticated as user.
	As(ctx context.Context, host, user, password string, f func(ctx context.Context, c workload.Etcd) error) error
	// Etcd returns a client of the member on a host.
	Etcd(ctx context.Context, host string) (workload.Etcd, error)
}

// A Troupe is a Cast that queries the members.
type Troupe struct {
	Dial workload.Dial // dials from a host that can reach the cluster
	// Login is like Dial, but authenticates as a user.
	Login func(ctx context.Context, endpoint, user, password string) (workload.Etcd, error)
	// URL returns a host's client URL.
	URL func(host string) (string, error)
	// Members returns the hosts that should be members now. Subject is the host that the
	// procedure acts on, or empty if there is none.
	Members func() []string
	Subject string
	Hands   [2]string // the lab's own hosts: admin, client
}

// patience is the timeout for finding the leader when a role is resolved.
const patience = 10 * time.Second

// Hosts implements Cast.
func (t Troupe) Hosts(ctx context.Context, g *Ground, r Role) ([]string, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	if r.IsInstance() || r == Connected {
		return g.workloadRole(ctx, r, t.Members())
	}
	var hosts []string
	switch r {
	case Admin:
		hosts = []string{t.Hands[0]}
	case Client:
		hosts = []string{t.Hands[1]}
		if _, hasOwnHosts := g.Lab.(Sockets); hasOwnHosts {
			hosts = append(hosts, g.instanceHosts()...)
		}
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
		return t.learner(ctx, g)
	case Voters:
		hosts = sorted(t.Members())
	case Leader, Follower, Followers, Minority, Majority, Bystander:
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
		case Bystander:
			slices.Reverse(followers) // most runbooks come to the last host last
			hosts = slices.DeleteFunc(append(followers, leader), func(h string) bool { return h == t.Subject || h == g.Target })
			hosts = hosts[:min(len(hosts), 1)]
		case Follower:
			// A voter that was added may not have started yet.
			if started := slices.DeleteFunc(slices.Clone(followers), func(h string) bool { return h == t.Subject && t.Answers(ctx, h) != nil }); len(started) > 0 {
				followers = started
			}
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

// sides splits the voters into the smallest quorum and the rest. The leader is in the rest,
// unless that is empty, because in this partition two members may both believe that they are
// the leader.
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

// led polls the members until one reports that it is the leader. If two do, it picks the one
// with the higher term, because the other has not yet learned that it was replaced.
func (t Troupe) led(ctx context.Context) (leader string, followers []string, err error) {
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	var unanswered error
	err = wait.Poll(ctx, 50*time.Millisecond, func() error {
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

// leads returns the raft term of the member on a host if it is the leader, and 0 otherwise.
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

// Etcd implements Cast. The caller must close the client.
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

// learner finds the learner's host by its peer URL, because a member that has not started has
// no name.
func (t Troupe) learner(ctx context.Context, g *Ground) ([]string, error) {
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
					if name, ok := g.hostOf(u); ok {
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

// besides returns the hosts of a role, and the other voters. It fails if there is no other
// voter.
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
