package sop

import (
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// These types mirror those of package datadir. They are not aliases, because apidiff takes a
// type that has moved to another package for a different type.

// An Identity identifies the member and the cluster that a write-ahead log belongs to.
type Identity struct{ Member, Cluster uint64 }

// A Position is a position in a raft log.
type Position struct{ Term, Index uint64 }

// Compare orders positions as raft does: by term, then by index.
func (p Position) Compare(o Position) int { return datadir.Position(p).Compare(datadir.Position(o)) }

// String returns the term and the index.
func (p Position) String() string { return datadir.Position(p).String() }

// A RaftLog describes how far a member's write-ahead log goes.
type RaftLog struct {
	Identity
	Last               Position // of the last entry
	Term, Vote, Commit uint64   // raft's hard state
	Torn               bool     // the last record is incomplete, as after a crash

	read datadir.RaftLog
}

func raftLogOf(l datadir.RaftLog) *RaftLog {
	return &RaftLog{Identity(l.Identity), Position(l.Last), l.Term, l.Vote, l.Commit, l.Torn, l}
}

// internal converts back. A caller may have set the exported fields.
func (l RaftLog) internal() datadir.RaftLog {
	r := l.read
	r.Identity, r.Last, r.Term, r.Vote, r.Commit, r.Torn = datadir.Identity(l.Identity), datadir.Position(l.Last), l.Term, l.Vote, l.Commit, l.Torn
	return r
}

// ErrNoIdentity means that a WAL segment does not begin with a member ID and a cluster ID.
var ErrNoIdentity = datadir.ErrNoIdentity

// ErrLog means that a write-ahead log cannot be read.
var ErrLog = datadir.ErrLog

// Identify reads the member ID and the cluster ID from the first bytes of a WAL segment.
func Identify(head []byte) (Identity, error) {
	id, err := datadir.Identify(head)
	return Identity(id), err
}

// logOf returns the first bytes of a host's WAL, from whichever directory holds it.
func logOf(facts host.Facts, spec inventory.Host) []byte {
	for _, path := range dataDirs(spec) {
		if d := facts.Dirs[path]; d.WAL {
			return d.WALHead
		}
	}
	return nil
}
