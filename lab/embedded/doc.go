// Package embedded runs a lab on one Linux machine, without images and without Docker.
//
// A lab is a supervisor process with its own network, mount and PID namespaces, and a
// user namespace if the creator is not root. Each host has a root directory and a network
// namespace with one interface, eth0, which has the inventory's own address. A kernel
// bridge connects the hosts. There is no route out, so a process in the lab cannot reach
// production, although the addresses are the same.
//
//	lab, err := embedded.Up(ctx, embedded.Spec{
//		Root:      filepath.Join(cache, "etcdrill", "labs"),
//		Hosts:     []string{"10.10.10.10", "10.10.10.11", "10.10.10.12"},
//		Inventory: inventory,
//	})
//	defer lab.Down(ctx)
//	p, err := lab.Exec(ctx, embedded.Admin, argv, env, "", stdin, stdout, stderr)
//	status, err := p.Wait()
//
// The supervisor and the members are the program that calls Up, executed again. That
// program must therefore call Main first, in an init function or in TestMain. On other
// systems than Linux the package compiles, and Up returns an error.
//
// # Access from outside
//
// A Go process cannot enter another process's user namespace. Instead, the supervisor
// listens on a Unix socket in the lab's directory. On request it starts processes with
// the caller's standard streams, and hands out sockets that were created inside a host.
// Every lab has two extra hosts for this: Admin for etcdrill and Client for the load.
// Spec.Instances adds one for each instance of a user's client.
//
// # Cleanup
//
// The supervisor is the first process of its PID namespace. When it dies, the kernel
// kills all processes of the lab and removes its namespaces, interfaces and mounts. Only
// the directory is left, and Heal removes it. Every process of a lab inherits one locked
// file, so the lab has stopped exactly when that lock is free. The supervisor exits when
// its creator dies, unless Spec.Keep is set.
//
// # Network faults
//
// Healthy links use the kernel bridge. While any link has a fault, all hosts are moved to
// a switch in the supervisor (package netswitch), which can drop, delay and reorder the
// frames of each directed link.
//
// # Without namespaces
//
// Where Namespaces reports that they are not allowed, Spec.Loopback makes a lab that needs
// no privileges. It has the same hosts, services and process faults, and no network or
// disk faults.
//
//   - The lab reserves a /17 of 127.128.0.0/9. Its hosts and its inventory have addresses
//     from there in place of the real ones, and Info.Here translates any other text.
//   - Members do not change their root directory; see machine.Loopback.
//   - The supervisor refuses to connect to an address outside that range, or to a port on
//     which a program outside the lab listens on all addresses. Members have a dead HTTP
//     proxy, which stops their connections to any peer that is not on loopback.
//   - The supervisor has a parent, the guard. When either dies, the other kills all
//     processes of the lab.
package embedded
