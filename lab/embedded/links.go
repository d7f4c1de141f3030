//go:build linux

package embedded

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// A network configures the links of one network namespace: that of the thread which opened it.
// Its socket stays in that namespace, so any thread may use it.
type network struct{ *netlink.Handle }

func openNetwork() (network, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return network{}, fmt.Errorf("open route socket: %w", err)
	}
	return network{h}, nil
}

// linkAt returns a reference to the link with an interface index.
func linkAt(index int) netlink.Link {
	return &netlink.Device{Index: index}
}

// newLink returns the attributes of a link that is up from the start.
func newLink(name string, index int) netlink.LinkAttrs {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.Index, attrs.Flags = name, index, net.FlagUp
	return attrs
}

// addBridge creates the lab's bridge.
func (w network) addBridge() error {
	if err := w.LinkAdd(&netlink.Bridge{LinkAttrs: newLink(bridgeName, bridge)}); err != nil {
		return fmt.Errorf("make bridge: %w", err)
	}
	return nil
}

// plug creates a veth pair for each host. One end is here, up and attached to master. The other
// end is in the host's namespace, and still down.
func (w network) plug(master int, hosts ...*node) error {
	for _, n := range hosts {
		pair := netlink.NewVeth(newLink(n.portName(), n.port))
		pair.MasterIndex = master
		pair.PeerName, pair.PeerHardwareAddr, pair.PeerNamespace = ethName, n.mac, netlink.NsFd(n.ns.Fd())
		if err := w.LinkAdd(pair); err != nil {
			return fmt.Errorf("make veth pair %s: %w", n.portName(), err)
		}
	}
	return nil
}

// setMaster attaches the ports of hosts to the bridge, or detaches them. A failure does not keep
// it from moving the others.
func (w network) setMaster(master int, hosts ...*node) (first error) {
	for _, n := range hosts {
		if err := w.LinkSetMasterByIndex(linkAt(n.port), master); err != nil && first == nil {
			first = fmt.Errorf("set the link's bridge: %w", err)
		}
	}
	return first
}

// awaitUp waits until the ports of hosts can carry frames. A link has a carrier as soon as it is
// brought up, but the kernel activates its queue and its bridge port slightly later. Frames
// sent before then are lost, which delays TCP by one second.
func (w network) awaitUp(ctx context.Context, hosts ...*node) error {
	for _, n := range hosts {
		for {
			link, err := w.LinkByIndex(n.port)
			if err != nil {
				return fmt.Errorf("get link: %w", err)
			}
			if link.Attrs().OperState == netlink.OperUp {
				break
			}
			if err := pause(ctx); err != nil {
				return fmt.Errorf("wait for link %d to come up: %w", n.port, err)
			}
		}
	}
	return nil
}

// bringUp brings a link up, and returns it.
func (w network) bringUp(name string) (netlink.Link, error) {
	link, err := w.LinkByName(name)
	if err == nil {
		err = w.LinkSetUp(link)
	}
	if err != nil {
		return nil, fmt.Errorf("bring link %s up: %w", name, err)
	}
	return link, nil
}

// addAddress skips duplicate address detection, so that the address works immediately.
func (w network) addAddress(link netlink.Link, a netip.Addr) error {
	if err := w.AddrAdd(link, &netlink.Addr{IPNet: hostPrefix(a), Flags: unix.IFA_F_NODAD}); err != nil {
		return fmt.Errorf("give address %s: %w", a, err)
	}
	return nil
}

// addRoute adds a route to one address that is directly on a link.
func (w network) addRoute(link netlink.Link, to, from netip.Addr) error {
	err := w.RouteAdd(&netlink.Route{
		LinkIndex: link.Attrs().Index,
		Dst:       hostPrefix(to),
		Src:       from.AsSlice(),
		Scope:     netlink.SCOPE_LINK,
		Protocol:  unix.RTPROT_STATIC,
	})
	if err != nil {
		return fmt.Errorf("route to %s: %w", to, err)
	}
	return nil
}

// hostPrefix returns the prefix that contains only one address.
func hostPrefix(a netip.Addr) *net.IPNet {
	return &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())}
}
