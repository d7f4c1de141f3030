// Package netswitch is a layer-2 switch in user space that injects network faults.
//
// The healthy links of a lab use a kernel bridge. While a link has a fault, the outer
// veth ends of the hosts are moved from the bridge to this switch:
//
//	sw := netswitch.New(seed)
//	defer sw.Close()
//
//	// Set rules before adding ports, so that they apply to the first frame.
//	err := sw.SetRule("etcd-1", "etcd-2", netswitch.Rule{Cut: true})
//	for _, h := range hosts {
//		wire, err := netswitch.OpenPort(h.OuterVeth) // in the lab's network namespace
//		err = sw.AddPort(netswitch.Port{Name: h.Name, Wire: wire, IP: h.IP, MAC: h.MAC})
//	}
//	...
//	err = sw.SetRule("etcd-1", "etcd-2", netswitch.Rule{}) // heal
//
// # Links and rules
//
// A Link is directed: etcd-1 to etcd-2 and etcd-2 to etcd-1 are two links, and cutting
// one of them is a one-way partition. A link has at most one Rule. Its parts apply in
// this order:
//
//	cut        drops every frame, including address resolution
//	loss       drops some frames
//	rate       limits by a token bucket and a bounded queue, and drops when that is full
//	delay      holds a frame for Delay plus up to Jitter
//	reorder    holds a frame 1 to 10 ms longer, while later ones pass
//	duplicate  delivers a frame twice
//
// Only Reorder changes the order of frames. A rule with Ports applies only to TCP segments
// from or to those ports, like a firewall. ARP and IPv6 neighbour discovery are affected
// only by a cut of the whole link: a lost ARP request blocks connections for a second,
// which would hide the effect of the requested fault.
//
// SetRule takes effect before it returns, also for frames that are being held: a cut drops
// them, and a heal delivers them. A rule may name ports that do not exist yet, and stays
// when a port is removed.
//
// # Randomness
//
// Each directed link has its own generator, seeded with the seed and the link's two names.
// Every frame under a rule takes four draws, whatever the rule is. So what happens to the
// nth such frame does not depend on other links, and raising Loss does not change which
// frames are duplicated. The traffic itself is not deterministic.
//
// # Counters
//
// Counters reports for each link what passed and what the rule did. A fault whose counters
// stay at zero had no effect. Overruns reports the frames that the kernel dropped before
// the switch saw them; unless it is zero, there was more loss than was requested.
//
// # Checksums and large frames
//
// A veth passes frames of up to 64 KiB without TCP checksums, because it leaves both to
// offloading. OpenPort asks the kernel for the virtio-net header that describes this. On
// a link without a rule, such a frame passes whole, with its header. On a link with a
// rule it is first split into segments, so that loss, order and rate apply to realistic
// packets. Offloading stays enabled on the hosts, so a crash leaves nothing to restore.
//
// # Forwarding
//
// A frame for a multicast or broadcast address goes to all other ports. A unicast frame
// goes to the port that declared the MAC address or has sent from it. If several ports
// share a MAC address, the destination IP decides. An unknown destination goes to all
// other ports. A bridge can be added as a port without IP or MAC; rules then treat all
// hosts on that bridge as one.
//
// # Files
//
// line.go models one link without sockets, goroutines or a clock: it takes frames and
// times, and returns the frames that are due. switch.go moves frames between ports,
// wire_linux.go is the packet socket, and frame.go parses and splits frames.
package netswitch
