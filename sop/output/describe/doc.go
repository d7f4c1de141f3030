// Package describe describes an existing cluster for use elsewhere: as a capture for a rehearsal,
// a draft of an inventory, an environment for etcdctl, or sudoers rules.
//
// It may observe members and hosts, and write files on the admin host. It runs no procedure.
// Its only write to a cluster is the test key of CheckClient.
package describe
