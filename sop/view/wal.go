package view

import (
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// An Identity identifies the Member and the Cluster that a write-ahead log belongs to.
type Identity = datadir.Identity

// A Position is a position in a raft log: a Term and an Index.
type Position = datadir.Position

// A RaftLog describes how far a member's write-ahead log goes. It has the Identity, the position
// of the Last entry, and raft's Term, Vote and Commit. It is Torn if its last record is incomplete.
type RaftLog = datadir.RaftLog

// Identify reads the member ID and the cluster ID from the first bytes of a WAL segment.
func Identify(head []byte) (Identity, error) { return datadir.Identify(head) }

// WALHead returns the first bytes of a host's WAL, from whichever directory holds it.
func WALHead(facts host.Facts, spec inventory.Host) []byte {
	for _, path := range DataDirs(spec) {
		if d := facts.Dirs[path]; d.WAL {
			return d.WALHead
		}
	}
	return nil
}
