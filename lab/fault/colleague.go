package fault

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// These faults simulate changes that another administrator makes concurrently, without
// etcdrill.

// MovePeer changes the peer port of a role's member in the member list, as etcdctl member
// update does, without a restart. The member keeps listening on the old port, and new
// connections go to the new one.
func MovePeer(who Role) Fault { return movePeer{who} }

type movePeer struct{ who Role }

func (m movePeer) String() string {
	return fmt.Sprintf("change the peer URL of %s in the member list", m.who)
}
func (m movePeer) Kind() string        { return "peer URL" }
func (m movePeer) Band() Band          { return Operator }
func (m movePeer) Roles() []Role       { return []Role{m.who} }
func (m movePeer) Probe(*Ground) error { return m.who.Check() }
func (m movePeer) Source() string      { return fmt.Sprintf("fault.MovePeer(%s)", m.who.source()) }

func (m movePeer) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, m.who)
	if err != nil {
		return Harm{}, err
	}
	var was []string
	// update applies change to the peer URLs of the member on hosts[0].
	update := func(ctx context.Context, change func(now []string) []string) error {
		ctx, stop := context.WithTimeout(ctx, patience)
		defer stop()
		return onMember(ctx, g, hosts[0], func(c workload.Etcd) error {
			r, err := c.MemberList(ctx)
			if err != nil {
				return err
			}
			for _, listed := range r.Members {
				if listed.ID == r.Header.MemberId {
					_, err = c.MemberUpdate(ctx, listed.ID, change(listed.PeerURLs))
				}
			}
			return err
		})
	}
	return Harm{Hosts: hosts[:1],
		Do: func(ctx context.Context) error {
			return update(ctx, func(now []string) []string {
				was = now
				return []string{strings.Replace(now[0], ":2380", ":2390", 1)}
			})
		},
		Undo: func(ctx context.Context) error {
			return update(ctx, func([]string) []string { return was })
		}}, nil
}

// ChangePassword changes the password of etcd's root user behind etcdrill's back. That
// invalidates root's tokens, and etcdrill knows only the old password. Removing the fault
// restores it.
func ChangePassword() Fault { return changedPassword{} }

const otherPassword = "another"

type changedPassword struct{}

func (changedPassword) String() string      { return "change root's password" }
func (changedPassword) Kind() string        { return "password" }
func (changedPassword) Band() Band          { return Trust }
func (changedPassword) Roles() []Role       { return []Role{Voters} }
func (changedPassword) Probe(*Ground) error { return nil }
func (changedPassword) Source() string      { return "fault.ChangePassword()" }

func (changedPassword) Plan(ctx context.Context, g *Ground) (Harm, error) {
	voters, err := g.Cast.Hosts(ctx, g, Voters)
	if err != nil {
		return Harm{}, err
	}
	change := func(was, is string) func(ctx context.Context) error {
		return func(ctx context.Context) error {
			return g.Cast.As(ctx, voters[0], rootUser, was, func(ctx context.Context, c workload.Etcd) error {
				_, err := c.UserChangePassword(ctx, rootUser, is)
				return err
			})
		}
	}
	return Harm{Hosts: voters, Do: change(rootPassword, otherPassword), Undo: change(otherPassword, rootPassword)}, nil
}

// Demote revokes the root role of a user, who can still authenticate but lacks
// permissions. Removing the fault grants it again. etcd does not allow this for the user
// root.
func Demote(user string) Fault { return demoted{user} }

type demoted struct{ user string }

func (d demoted) String() string    { return fmt.Sprintf("revoke the root role of user %s", d.user) }
func (demoted) Kind() string        { return "role revoked" }
func (demoted) Band() Band          { return Trust }
func (demoted) Roles() []Role       { return []Role{Voters} }
func (demoted) Probe(*Ground) error { return nil }
func (d demoted) Source() string    { return fmt.Sprintf("fault.Demote(%q)", d.user) }

func (d demoted) Plan(ctx context.Context, g *Ground) (Harm, error) {
	voters, err := g.Cast.Hosts(ctx, g, Voters)
	if err != nil {
		return Harm{}, err
	}
	asRoot := func(change func(ctx context.Context, p workload.Etcd) error) func(ctx context.Context) error {
		return func(ctx context.Context) error {
			return g.Cast.As(ctx, voters[0], rootUser, rootPassword, change)
		}
	}
	return Harm{Hosts: voters,
		Do: asRoot(func(ctx context.Context, p workload.Etcd) error {
			_, err := p.UserRevokeRole(ctx, d.user, rootRole)
			return err
		}),
		Undo: asRoot(func(ctx context.Context, p workload.Etcd) error {
			_, err := p.UserGrantRole(ctx, d.user, rootRole)
			return err
		})}, nil
}
