// Package statedir reads and writes .etcdrill, the state directory next to the inventory: the
// cluster's ID, journals, snapshots, and the records that let a later run go on or roll back.
//
// Every release must open what an earlier one stored here. The package does not connect to a host
// or to etcd.
package statedir
