// Package mistake has the faults that an administrator causes by hand: with systemctl, with etcdctl, or in
// the files of a host. Fault specs name them. The lab does not undo them.
package mistake
