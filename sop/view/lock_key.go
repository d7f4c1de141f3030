package view

// LockKey is the key of a cluster's lock, which has a lease of LockTTL.
//
// The lock keeps two etcdrill runs apart, with two limits. etcd has no membership call
// that is conditional on a key, so the lock can be lost between its check and such a
// call. And Ansible does not take the lock.
const LockKey = "/etcdrill/lock"

// RunbookKeys is the prefix of the keys that tell other admin hosts of an unfinished runbook.
const RunbookKeys = "/etcdrill/runbooks/"
