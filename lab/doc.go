// Package lab is the overview of the packages that provide hosts for experiments, put them under
// load, inject faults and check the outcome. It has no code of its own.
//
// A lab is a set of hosts on one machine, with the addresses of an inventory and no route to
// production. A procedure cannot distinguish them from real hosts. There are two kinds:
//
//   - [github.com/etcdrill/etcdrill/lab/embedded] uses Linux namespaces, and needs neither images
//     nor Docker. etcd is real; systemd and ssh are simulated.
//   - [github.com/etcdrill/etcdrill/lab/container] uses Docker containers with real systemd and sshd.
//     Its package postgres adds PostgreSQL, Patroni and vip-manager.
//
// An experiment on either kind uses three more packages, in this order:
//
//   - [github.com/etcdrill/etcdrill/lab/workload] runs clients, and records their history.
//   - [github.com/etcdrill/etcdrill/lab/fault] injects faults, and heals them.
//   - [github.com/etcdrill/etcdrill/lab/check] verifies the history and the final state of the cluster.
//
// Package shelf manages the directories of labs, and package etcdutl runs etcd's restore code.
//
// Most users need none of these directly. [github.com/etcdrill/etcdrill/scenarios] combines them
// into scenarios, and [github.com/etcdrill/etcdrill/cmd/etcdtest] gives a Go test a cluster.
package lab
