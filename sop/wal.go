package sop

import (
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// An Identity has the IDs of the Member and the Cluster that a write-ahead log belongs to.
type Identity = datadir.Identity

// A Position is a Term and an Index in a raft log. Its Compare method orders positions as raft
// does: by term, then by index.
type Position = datadir.Position

// A RaftLog describes how far a member's write-ahead log goes: its Identity, the Position of its
// Last entry, its hard state (Term, Vote and Commit), and whether the last record is Torn.
type RaftLog = datadir.RaftLog

// ErrNoIdentity means that a WAL segment does not begin with a member ID and a cluster ID.
var ErrNoIdentity = datadir.ErrNoIdentity

// ErrLog means that a write-ahead log cannot be read.
var ErrLog = datadir.ErrLog

// Identify reads the member ID and the cluster ID from the first bytes of a WAL segment.
func Identify(head []byte) (Identity, error) { return datadir.Identify(head) }

// logOf returns the first bytes of a host's WAL, from whichever directory holds it.
func logOf(facts host.Facts, spec inventory.Host) []byte {
	for _, path := range dataDirs(spec) {
		if d := facts.Dirs[path]; d.WAL {
			return d.WALHead
		}
	}
	return nil
}
