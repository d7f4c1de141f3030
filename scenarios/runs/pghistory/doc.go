// Package pghistory tests recovery under real Patroni with generated histories. It has only tests.
//
//	go test ./scenarios/runs/pghistory -v -history.seed=100 -history.seeds=12 -timeout=1h
//
// A seed draws a history: a site, events before and after a snapshot, a disaster that takes
// etcd's data and may damage an instance, the order in which the instances return, and a restore
// or a rebuild that may be killed. The test builds the site in a container lab. An operator then
// runs the etcdrill binary, and does whatever its refusals and status advise.
//
// Every third seed draws an outage that loses no data of etcd instead: a lost quorum, a power cut, NOSPACE
// or a lockout. A replica lags, and Patronis are stopped, killed, restarted or cut off from etcd. The operator only
// follows status. The first repair may be killed around the start of etcd, and nothing is done until the leader key
// has expired. Each history logs the time from the first command to the first write.
//
// In some histories, a colleague on another admin host begins first. That run is suspended, and wakes up at the end.
//
// A failure prints the history in a form for -history.replay, in which keys may be left out:
//
//	go test ./scenarios/runs/pghistory -v -history.replay='victim=primary events=snapshot,switchover,lag'
//
// The oracle asks only PostgreSQL and Patroni, and shares no code with package sop. It requires:
//
//   - No committed row and no slot is lost, unless a waiver gave up every host that had it.
//   - A scope never has two primaries.
//   - A primary that has outlasted an outage is not demoted by its repair.
//   - A run that wakes up changes neither the etcd cluster nor a primary.
//   - After a recovery or a status -check that exits with 0, writes through the VIP work.
//   - Once every host can be read or was given up, the advice leads to working writes.
//
// The first rule holds in asynchronous mode too: a row counts as long as one instance has it, so
// only a wrong promotion can lose a row. The operator gives up only instances that are lost or
// worthless, so a waiver that is not needed breaks the last rule.
//
// TestActivities uses the same site to hold a real Patroni in each activity that status knows.
package pghistory
