package fault

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
)

const (
	resetKind   = "connection reset"
	silenceKind = "silent connection"
)

// Reset aborts the connections of the workload to the members of a role.
func Reset(who Role) Fault { return reset{who} }

type reset struct{ who Role }

func (r reset) String() string        { return fmt.Sprintf("reset the workload's connections to %s", r.who) }
func (r reset) Kind() string          { return resetKind }
func (r reset) Band() Band            { return Network }
func (r reset) Roles() []Role         { return []Role{r.who} }
func (r reset) Source() string        { return fmt.Sprintf("fault.Reset(%s)", r.who.source()) }
func (r reset) Probe(g *Ground) error { return errors.Join(ProbeWorkload(g, r), r.who.Check()) }

func (r reset) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return onAll(ctx, g, r.who, patience, func(ctx context.Context, members []string) error {
		count := 0
		for _, member := range members {
			address, err := netip.ParseAddr(member)
			if err != nil {
				return fmt.Errorf("%w: %s is no member", ErrNoRole, member)
			}
			for _, instance := range g.Instances.Hosts() {
				ended, err := g.Lab.(Sockets).ResetConnections(ctx, instance, address)
				if err != nil {
					return err
				}
				count += len(ended)
			}
		}
		if count == 0 {
			return ErrNotConnected
		}
		return nil
	})
}

// Silence drops the packets of the workload's present connections to the members of a role, as a firewall
// does that has lost its state. New connections work.
func Silence(who Role) Fault { return silence{who} }

type silence struct{ who Role }

func (s silence) String() string {
	return fmt.Sprintf("silence the workload's connections to %s", s.who)
}
func (s silence) Kind() string          { return silenceKind }
func (s silence) Band() Band            { return Network }
func (s silence) Roles() []Role         { return []Role{s.who} }
func (s silence) Source() string        { return fmt.Sprintf("fault.Silence(%s)", s.who.source()) }
func (s silence) Probe(g *Ground) error { return errors.Join(ProbeWorkload(g, s), s.who.Check()) }

func (s silence) Plan(ctx context.Context, g *Ground) (Harm, error) {
	members, err := g.Cast.Hosts(ctx, g, s.who)
	if err != nil {
		return Harm{}, err
	}
	var pairs []netswitch.Link
	rule := netswitch.Rule{Cut: true}
	for _, instance := range g.Instances.Hosts() {
		all, err := g.connectionsTo(ctx, instance, members)
		if err != nil {
			return Harm{}, err
		}
		for _, c := range all {
			member := c.Remote.Addr().String()
			pairs = append(pairs, netswitch.Link{From: instance, To: member}, netswitch.Link{From: member, To: instance})
			rule.Ports = append(rule.Ports, int(c.Local.Port()))
		}
	}
	if len(pairs) == 0 {
		return Harm{}, ErrNotConnected
	}
	h, err := onLinks(ctx, g, pairs, rule)
	h.Hosts = members
	return h, err
}
