// Package monitor observes the members while a script runs, because a script keeps no journal.
//
// A Watcher turns the members' reports into events, such as learner-added, at which faults can
// start. A Recorder notes when each member was down and who voted, for the check quorum-kept.
// It also decides which cluster the lab follows, and has the rig read each new process of etcd.
//
// It only reads, needs no quorum, and judges nothing.
package monitor
