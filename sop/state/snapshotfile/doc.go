// Package snapshotfile verifies and unpacks the snapshot files on the admin host, reads the record
// next to each, proves them, and writes the copy with Patroni's keys that a restore starts from.
//
// It works on the paths that it is given. It does not take snapshots, choose among them or delete
// old ones, and does not connect to a host or to etcd.
package snapshotfile
