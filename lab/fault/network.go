package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
)

// Cut drops all packets between two roles, in both directions.
func Cut(from, to Role) Fault {
	return links{kind: "cut", from: from, to: to, both: true, rule: netswitch.Rule{Cut: true}}
}

// CutOneWay drops all packets from one role to another, but not those in the other
// direction.
func CutOneWay(from, to Role) Fault {
	return links{kind: "one-way cut", from: from, to: to, rule: netswitch.Rule{Cut: true}}
}

// Degrade impairs the links between two roles, in both directions: delay, jitter, loss,
// duplication, reordering, rate.
func Degrade(from, to Role, rule netswitch.Rule) Fault {
	return links{kind: degradation(rule), from: from, to: to, both: true, rule: rule}
}

// Isolate partitions a role from every host except the admin host, as if etcdrill were on
// the wrong side of the partition.
func Isolate(who Role) Fault {
	return links{kind: "isolation", from: who, to: "", both: true, rule: netswitch.Rule{Cut: true},
		effects: Effects{LosesVote: true, OutlastsRestart: true, Verb: "was isolated"}}
}

// Firewall blocks one port of a role's hosts, such as the peer port. Other traffic passes.
func Firewall(who Role, port int) Fault {
	return links{kind: "firewall", from: who, to: "", both: true, rule: netswitch.Rule{Cut: true, Ports: []int{port}}}
}

// degradation names the effects of a rule, without their parameters.
func degradation(r netswitch.Rule) string {
	var words []string
	for _, w := range []struct {
		on   bool
		name string
	}{
		{r.Cut, "cut"}, {r.Delay > 0 || r.Jitter > 0, "delay"}, {r.Loss > 0, "loss"},
		{r.Duplicate > 0, "duplication"}, {r.Reorder > 0, "reordering"}, {r.Rate > 0, "rate"},
	} {
		if w.on {
			words = append(words, w.name)
		}
	}
	return strings.Join(words, " and ")
}

// links is a fault on directed links. An empty to means all other members.
type links struct {
	kind     string
	from, to Role
	both     bool
	rule     netswitch.Rule
	effects  Effects
}

func (l links) String() string {
	switch {
	case l.kind == "firewall":
		return fmt.Sprintf("block port %d of %s with a firewall", l.rule.Ports[0], l.from)
	case l.to == "" && l.from.IsInstance():
		return fmt.Sprintf("isolate %s from the members", l.from)
	case l.to == "":
		return fmt.Sprintf("isolate %s from the other members", l.from)
	case !l.both:
		return fmt.Sprintf("%s from %s to %s", l.rule, l.from, l.to)
	}
	return fmt.Sprintf("%s between %s and %s", l.rule, l.from, l.to)
}

func (l links) Kind() string { return l.kind }
func (l links) Band() Band   { return Network }

func (l links) Roles() []Role {
	if l.to == "" {
		return []Role{l.from}
	}
	return []Role{l.from, l.to}
}

func (l links) Probe(g *Ground) error {
	_, err := needs[Links](g, "inject network faults")
	if c, ok := g.Lab.(Choosy); ok {
		err = errors.Join(err, c.BearsLink(l.from, l.to, l.rule))
	}
	for _, r := range l.Roles() {
		err = errors.Join(err, r.Check())
	}
	if l.rule.Zero() {
		err = errors.Join(err, errors.New("the network rule is empty"))
	}
	return errors.Join(err, l.rule.Validate())
}

func (l links) Plan(ctx context.Context, g *Ground) (Harm, error) {
	from, err := g.Cast.Hosts(ctx, g, l.from)
	if err != nil {
		return Harm{}, err
	}
	to := l.to
	if to == "" {
		to = Everyone
	}
	others, err := g.Cast.Hosts(ctx, g, to)
	if err != nil {
		return Harm{}, err
	}
	var pairs []netswitch.Link
	for _, a := range from {
		for _, b := range others {
			within := l.from != l.to && slices.Contains(from, b) && slices.Contains(others, a)
			if a == b || within {
				continue // links between hosts that are in both roles stay healthy
			}
			pairs = append(pairs, netswitch.Link{From: a, To: b})
			if l.both {
				pairs = append(pairs, netswitch.Link{From: b, To: a})
			}
		}
	}
	h, err := onLinks(ctx, g, pairs, l.rule)
	if !l.from.IsInstance() {
		h.Effects = l.effects
	}
	if l.rule.Cut && len(l.rule.Ports) == 0 {
		h.partitioned = g.partitionedInstances(ctx, pairs)
	}
	if l.to == "" {
		h.Hosts = sorted(from) // the other hosts are healthy
	}
	return h, err
}

// onLinks returns a Harm that sets one rule on the given links. The fault has taken effect
// when the counters of one link show a newly affected frame.
func onLinks(ctx context.Context, g *Ground, pairs []netswitch.Link, rule netswitch.Rule) (Harm, error) {
	lab := g.Lab.(Links)
	pairs = slices.Clone(pairs)
	slices.SortFunc(pairs, func(a, b netswitch.Link) int { return strings.Compare(a.String(), b.String()) })
	pairs = slices.Compact(pairs)
	if len(pairs) == 0 {
		return Harm{}, fmt.Errorf("%w: there is no link between them", ErrNoRole)
	}
	before, err := lab.Counters(ctx)
	if err != nil {
		return Harm{}, err
	}
	var hosts []string
	for _, p := range pairs {
		hosts = append(hosts, p.From, p.To)
	}
	return Harm{Hosts: sorted(hosts), Remedy: Remedy{Links: pairs}, rule: rule,
		Do: func(ctx context.Context) error {
			for _, p := range pairs {
				if err := g.setLink(ctx, p, rule); err != nil {
					return err
				}
			}
			return nil
		},
		Bit: func(ctx context.Context) error {
			after, err := lab.Counters(ctx)
			if err != nil {
				return err
			}
			for _, p := range pairs {
				if after[p].Hits() > before[p].Hits() {
					return nil
				}
			}
			return fmt.Errorf("no packet was affected on %s", strconv.Itoa(len(pairs))+" links")
		}}, nil
}

// Ring lets every voter reach a different majority: itself and its nearest neighbors. It
// needs four voters.
func Ring() Fault { return shape{"ring"} }

// Bridge partitions the voters into two halves, with one voter that reaches both.
func Bridge() Fault { return shape{"bridge"} }

type shape struct{ kind string }

func (s shape) String() string { return s.kind + " of voters" }
func (s shape) Kind() string   { return s.kind }
func (s shape) Band() Band     { return Network }
func (s shape) Roles() []Role  { return []Role{Voters} }

func (s shape) Probe(g *Ground) error {
	return links{from: Voters, rule: netswitch.Rule{Cut: true}}.Probe(g)
}

func (s shape) Plan(ctx context.Context, g *Ground) (Harm, error) {
	voters, err := g.Cast.Hosts(ctx, g, Voters)
	if err != nil {
		return Harm{}, err
	}
	voters = slices.Clone(voters)
	g.Random.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	sees := bridged
	least := 3
	if s.kind == "ring" {
		sees, least = ringed, 4
	}
	if len(voters) < least {
		return Harm{}, fmt.Errorf("%w: a %s needs %d voters, there are %d", ErrNoRole, s.kind, least, len(voters))
	}
	var pairs []netswitch.Link
	for i := range voters {
		for j := range voters {
			if i != j && !sees(len(voters), i, j) {
				pairs = append(pairs, netswitch.Link{From: voters[i], To: voters[j]})
			}
		}
	}
	return onLinks(ctx, g, pairs, netswitch.Rule{Cut: true})
}

// bridged reports whether voter i of n reaches voter j in a bridge. The first voter reaches
// all others, and the rest reach their own half.
func bridged(n, i, j int) bool {
	half := (n - 1) / 2
	return i == 0 || j == 0 || (i <= half) == (j <= half)
}

// ringed reports whether voter i of n reaches voter j in a ring. A voter reaches enough
// neighbours to form a majority with them.
func ringed(n, i, j int) bool {
	others := n / 2 // size of a majority, excluding this voter
	right, left := (others+1)/2, (others+1)/2
	away := (j - i + n) % n
	return away <= right || n-away <= left
}

// Blackhole drops the packets from the admin host to a role's hosts, so that connections
// time out instead of being refused.
func Blackhole(who Role) Fault { return Cut(Admin, who) }

// Slow is the rule for a long-distance link.
func Slow(delay, jitter time.Duration) netswitch.Rule {
	return netswitch.Rule{Delay: delay, Jitter: jitter}
}
