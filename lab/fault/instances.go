package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
)

// Instances are the processes of a user's client. Each has a host of its own.
type Instances interface {
	Hosts() []string
	// Acting returns the host of the instance that acts as the leader, or else that of the first.
	Acting() string
	Signal(host string, sig syscall.Signal) error
	// Notify changes the key that the instances watch, and waits briefly until they have received that. If
	// no key is known, it only waits.
	Notify(ctx context.Context) error
}

// Sockets is a lab that can list and reset the connections of its hosts.
type Sockets interface {
	Connections(ctx context.Context, at string) ([]embedded.Connection, error)
	ResetConnections(ctx context.Context, at string, to netip.Addr) ([]embedded.Connection, error)
}

// ErrNotConnected reports that a fault has found no connection to aim at.
var ErrNotConnected = errors.New("the workload has no open connection to a member")

var instanceHost = regexp.MustCompile(`^instance-[1-9][0-9]?$`)

// IsInstance reports whether a role stands for an instance of the workload.
func (r Role) IsInstance() bool { return r == Acting || instanceHost.MatchString(string(r)) }

// NeedsWorkload reports whether a fault can be injected only while a workload runs.
func NeedsWorkload(f Fault) bool {
	ofWorkload := func(r Role) bool { return r.IsInstance() || r == Connected }
	return slices.ContainsFunc(f.Roles(), ofWorkload) || f.Kind() == resetKind || f.Kind() == silenceKind
}

// ProbeWorkload returns an error if a fault needs a workload, and cannot reach one in g.
func ProbeWorkload(g *Ground, f Fault) error {
	switch {
	case !NeedsWorkload(f):
		return nil
	case g.Instances == nil:
		return errors.New("it needs the workload of a scenario")
	}
	_, err := needs[Sockets](g, "give an instance of the workload a host of its own")
	return err
}

func (g *Ground) instanceHosts() []string {
	if g.Instances == nil {
		return nil
	}
	return g.Instances.Hosts()
}

// workloadRole resolves an instance, or Connected.
func (g *Ground) workloadRole(ctx context.Context, r Role, members []string) ([]string, error) {
	switch {
	case g.Instances == nil:
		return nil, fmt.Errorf("%w: %s needs a workload", ErrNoRole, r)
	case r == Acting:
		return []string{g.Instances.Acting()}, nil
	case r == Connected:
		member, err := g.servingMember(ctx, members)
		return []string{member}, err
	case !slices.Contains(g.Instances.Hosts(), string(r)):
		return nil, fmt.Errorf("%w: the workload has no %s", ErrNoRole, r)
	}
	return []string{string(r)}, nil
}

// servingMember returns the member that sends the most to the acting instance. etcd's client connects to all
// of its endpoints, but each watch and each lease depends on one.
func (g *Ground) servingMember(ctx context.Context, members []string) (string, error) {
	instance := g.Instances.Acting()
	before, err := g.bytesReceived(ctx, instance, members)
	if err != nil {
		return "", err
	}
	if err := g.Instances.Notify(ctx); err != nil {
		return "", err
	}
	after, err := g.bytesReceived(ctx, instance, members)
	if err != nil {
		return "", err
	}
	return slices.MaxFunc(slices.Sorted(maps.Keys(after)), func(a, b string) int {
		return cmp.Or(cmp.Compare(after[a]-before[a], after[b]-before[b]), cmp.Compare(after[a], after[b]))
	}), nil
}

// bytesReceived counts what an instance has received on its open connections, by member. It waits for a first one.
func (g *Ground) bytesReceived(ctx context.Context, instance string, members []string) (map[string]int64, error) {
	waiting, stop := context.WithTimeout(ctx, patience)
	defer stop()
	received := map[string]int64{}
	err := wait.Poll(waiting, 50*time.Millisecond, func() error {
		all, err := g.connectionsTo(ctx, instance, members)
		for _, c := range all {
			received[c.Remote.Addr().String()] += int64(c.Received)
		}
		if err == nil && len(all) == 0 {
			return ErrNotConnected
		}
		return err
	})
	return received, err
}

func (g *Ground) connectionsTo(ctx context.Context, instance string, members []string) ([]embedded.Connection, error) {
	all, err := g.Lab.(Sockets).Connections(ctx, instance)
	isElsewhere := func(c embedded.Connection) bool { return !slices.Contains(members, c.Remote.Addr().String()) }
	return slices.DeleteFunc(all, isElsewhere), err
}

// partitionedInstances returns the instances that reach no voter once some links are cut.
func (g *Ground) partitionedInstances(ctx context.Context, cut []netswitch.Link) (found []string) {
	for _, instance := range g.instanceHosts() {
		voters, _ := g.Cast.Hosts(ctx, g, Voters) // without voters, it reaches none
		reaches := func(voter string) bool {
			return !slices.Contains(cut, netswitch.Link{From: instance, To: voter}) && !slices.Contains(cut, netswitch.Link{From: voter, To: instance})
		}
		if !slices.ContainsFunc(voters, reaches) {
			found = append(found, instance)
		}
	}
	return found
}

// pauseInstance stops the processes of an instance.
func pauseInstance(g *Ground, host string) Harm {
	return Harm{
		Hosts: []string{host}, Effects: Effects{KeepsFiles: true}, paused: []string{host},
		Do:   func(context.Context) error { return g.Instances.Signal(host, syscall.SIGSTOP) },
		Undo: func(context.Context) error { return g.Instances.Signal(host, syscall.SIGCONT) },
	}
}

// PausedInstances returns the instances that do not run during the fault.
func (w *Wound) PausedInstances() []string { return w.harm.paused }

// PartitionedInstances returns the instances that reach no member during the fault.
func (w *Wound) PartitionedInstances() []string { return w.harm.partitioned }
