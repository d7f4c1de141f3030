package cli

import (
	"cmp"
	"context"
	"fmt"
	"net"

	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
)

// labNames holds the address of each host name in a lab. This machine's resolver is not
// asked, because it may know production hosts of the same names.
type labNames map[string]string

func (n labNames) address(name string) string { return cmp.Or(n[name], name) }

// resolved returns hosts with addresses in place of their names.
func (n labNames) resolved(hosts ...inventory.Host) (all []inventory.Host) {
	for _, h := range hosts {
		h.Name, h.Addr = n.address(h.Name), n.address(h.Addr)
		all = append(all, h)
	}
	return all
}

// lookup is a sop.Site.Resolve.
func (n labNames) lookup(_ context.Context, name string) ([]string, error) {
	if net.ParseIP(n.address(name)) == nil {
		return nil, fmt.Errorf("the lab has no host named %s", name)
	}
	return []string{n.address(name)}, nil
}

// resolving makes a way resolve the names. A nil way is this process's own network.
func (n labNames) resolving(way observe.Way) observe.Way {
	return func(ctx context.Context, address string) (net.Conn, error) {
		name, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		found, err := n.lookup(ctx, name)
		if err != nil {
			return nil, err
		}
		return way.Connect(ctx, net.JoinHostPort(found[0], port))
	}
}
