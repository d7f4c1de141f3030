package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
)

// Lead transfers the leadership to a role's host, so that the leader is known. It is
// harmless.
func Lead(who Role) Fault { return lead{who} }

type lead struct{ who Role }

func (l lead) String() string      { return fmt.Sprintf("%s leads", l.who) }
func (l lead) Kind() string        { return "leadership" }
func (l lead) Band() Band          { return Harmless }
func (l lead) Roles() []Role       { return []Role{l.who} }
func (l lead) Probe(*Ground) error { return l.who.Check() }

func (l lead) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, l.who)
	if err != nil {
		return Harm{}, err
	}
	return handOver(g, hosts[0], func(ctx context.Context) (string, error) {
		leader, err := g.Cast.Hosts(ctx, g, Leader)
		if err != nil {
			return "", err
		}
		return leader[0], nil
	}), nil
}

// Unseat transfers the leadership to another voter, chosen by the seed. It uses the member
// list and not roles, because during a migration some voters have no role yet. It is
// harmless.
func Unseat() Fault { return unseat{} }

type unseat struct{}

func (unseat) String() string      { return "move the leadership to another voter" }
func (unseat) Kind() string        { return "leadership" }
func (unseat) Band() Band          { return Harmless }
func (unseat) Roles() []Role       { return []Role{Leader} }
func (unseat) Probe(*Ground) error { return nil }

func (unseat) Plan(ctx context.Context, g *Ground) (Harm, error) {
	known, err := g.Cast.Hosts(ctx, g, Everyone)
	if err != nil {
		return Harm{}, err
	}
	leader, followers, err := seated(ctx, g, known)
	if err != nil {
		return Harm{}, err
	}
	if len(followers) == 0 {
		return Harm{}, fmt.Errorf("%w: there is no voter other than %s", ErrNoRole, leader)
	}
	followers = preferAnswering(ctx, g, followers)
	heir := followers[g.Random.IntN(len(followers))]
	return handOver(g, heir, func(ctx context.Context) (string, error) {
		leader, _, err := seated(ctx, g, []string{heir})
		return leader, err
	}), nil
}

// preferAnswering returns the hosts whose members know a leader, or all hosts if none does. A
// procedure may have stopped a follower, which then cannot take the leadership.
func preferAnswering(ctx context.Context, g *Ground, hosts []string) []string {
	answering := slices.DeleteFunc(slices.Clone(hosts), func(host string) bool {
		leader, _, err := seatedAt(ctx, g, host)
		return err != nil || leader == ""
	})
	if len(answering) == 0 {
		return hosts
	}
	return answering
}

// seated polls hosts until one reports a leader. It returns the leader and the other voters.
func seated(ctx context.Context, g *Ground, hosts []string) (leader string, followers []string, err error) {
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	err = wait.Poll(ctx, 50*time.Millisecond, func() (err error) {
		for _, h := range hosts {
			if leader, followers, err = seatedAt(ctx, g, h); leader != "" {
				return nil
			}
		}
		return errors.Join(fmt.Errorf("%w: none of %v reports a leader", ErrNoRole, hosts), err)
	})
	if err != nil {
		return "", nil, err
	}
	return leader, followers, nil
}

// seatedAt queries the member on one host. The member list is a linearizable read, so it needs
// a quorum.
func seatedAt(ctx context.Context, g *Ground, name string) (leader string, followers []string, err error) {
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	c, err := g.Cast.Etcd(ctx, name)
	if err != nil {
		return "", nil, err
	}
	defer c.Close()
	st, err := c.Status(ctx, g.clientURL(name))
	if err != nil {
		return "", nil, err
	}
	list, err := c.MemberList(ctx)
	if err != nil {
		return "", nil, err
	}
	for _, m := range list.Members {
		switch h, ok := g.hostOf(m.PeerURLs[0]); {
		case !ok || m.IsLearner:
		case m.ID == st.Leader:
			leader = h
		default:
			followers = append(followers, h)
		}
	}
	slices.Sort(followers)
	return leader, followers, nil
}

// handOver returns a Harm that requests a transfer from the current leader until the
// transferee, heir, is the leader.
func handOver(g *Ground, heir string, leads func(context.Context) (string, error)) Harm {
	return Harm{Hosts: []string{heir}, Passing: true, Do: func(ctx context.Context) error {
		ctx, stop := context.WithTimeout(ctx, 30*time.Second)
		defer stop()
		for {
			leader, err := leads(ctx)
			if err != nil || leader == heir {
				return err
			}
			if err := moveLeader(ctx, g, leader, heir); err != nil && ctx.Err() != nil {
				return err
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(100 * time.Millisecond): // check again
			}
		}
	}}
}

func moveLeader(ctx context.Context, g *Ground, from, to string) error {
	heir, err := g.Cast.Etcd(ctx, to)
	if err != nil {
		return err
	}
	defer heir.Close()
	st, err := heir.Status(ctx, g.clientURL(to))
	if err != nil {
		return err
	}
	c, err := g.Cast.Etcd(ctx, from)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.MoveLeader(ctx, st.Header.MemberId)
	return err
}
