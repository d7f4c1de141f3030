// Package compat tests the compatibility promises of docs/reference/compatibility.md against
// files that a released version wrote. It has no code of its own.
//
// testdata has a directory for each release, named for its commit. These files are
// never edited: a test that fails here has found a broken promise.
//
//	interface.txt  its targets, arguments, flags, waivers and JSON keys
//	stored.zip     what it stored: admin/ (inventory, .etcdrill, files/pki), host/ (a
//	               member's /etc) and run/ (the directory of a scenario run); since cdc751e
//	               also removed/ (a removed member's /etc) and scenarios/. 730d342 has
//	               only rollback/ and restore/: admin hosts after a killed run
//	capture.yml    a capture (f3a3c9f, which has no stored.zip: the other format versions did not change)
//
// 94ee255 and the later releases have records instead, which their code wrote on the fakes. Their tests
// are in sop/state/statedir.
//
//	seed.etcd.json              from .etcdrill/, after a recovery that left a scope paused
//	paused.json                 the value of that scope's key below /etcdrill/paused/
//	paused-after-failover.json  such a value for a snapshot that records a failover (ea62eff)
//	etcd.conf.etcdrill-rollout  from a host, in a rollout of ports, directories and a name (not 9dc2760)
//
// c020071 has only what stopCluster writes: paused.json, and etcd.etcdrill-stopped from a host.
// 64db33e has only the files of a stopped Patroni: patroni.etcdrill-stopped, and the drop-in etcdrill-stopped.conf.
// 9c26240 has only interface.txt, because it has no new format.
// 09fa407 has programs.txtar, with the Go programs of its manual.
//
// The keys and passwords in stored.zip belong to a lab that no longer exists.
package compat
