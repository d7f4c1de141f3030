// Package container is a lab whose hosts are Docker containers: Debian with systemd as
// PID 1, and sshd.
//
//	lab, err := container.Up(ctx, container.Spec{
//		Root:      filepath.Join(cache, "etcdrill", "containers"),
//		Cache:     filepath.Join(cache, "etcdrill", "images"),
//		Machines:  []container.MachineSpec{{Host: "10.10.10.10"}, {Host: "10.10.10.11", Role: image.Database}},
//		Inventory: inventory,
//	})
//	defer lab.Down(ctx)
//
// It provides an ordinary inventory. The hosts are reached by the same SSH code as in
// production, as the user dba with sudo. The Dockerfile in package image says how they
// differ from hosts that Pigsty has prepared. Set the variables that Environment
// returns before the first call.
//
// # Addresses
//
// Each lab has its own internal Docker network, which the Docker host can reach and
// which has no route out. Its range is part of 198.19.0.0/16, reserved for network
// tests, and never overlaps a route of this machine; using production's addresses would
// make production unreachable from here. So the hosts get new addresses with the same
// last number (10.10.10.2 may become 198.19.0.2). The lab's inventory has these addresses,
// none of the original ansible_ variables, and only the hosts that have a container.
//
// # Remote engines
//
// Files are copied into containers, not mounted, so the engine can run elsewhere
// (DOCKER_HOST). The lab then has one more container, the gate, which publishes a port
// and serves as the SSH jump host. Connections to etcd must go through it too. The Docker
// host must allow a published port, and its routes cannot be checked from here.
//
// # Cleanup
//
// Containers outlive the process that created them, so a lab is identified by labels and
// by its directory. Unless the lab is kept, its creator holds a file lock there. Heal
// removes the labs whose lock is free. The labels identify the directory of labs, so
// users who share an engine do not remove each other's labs.
//
// # Faults
//
// A Machine can be powered off and on, rebooted, paused, unplugged, limited, filled up,
// and cut off from single ports or peers. Heal finds these faults by inspecting the
// machines. Clocks cannot be changed: containers share the kernel's wall clock, and Go
// programs bypass preloaded libraries when they read it.
package container
