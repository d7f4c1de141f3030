package plan

import (
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// NotePatroniRestore is NoteRestore for a restore that corrects Patroni's keys. It also records
// the states, so that a rerun gives the remaining members the same data.
type NotePatroniRestore struct {
	NoteRestore
	States []datadir.PatroniState
}

// String names the leaders, so that the hash of a reviewed plan covers them.
func (a NotePatroniRestore) String() string { return a.NoteRestore.String() + listLeaders(a.States) }

// SendCorrectedSnapshot sends a copy of a snapshot in which Patroni's keys have the given states.
type SendCorrectedSnapshot struct {
	Host     string
	Snapshot host.PutFile // its SHA256 is that of the unchanged snapshot
	States   []datadir.PatroniState
}

func (a SendCorrectedSnapshot) String() string {
	return On{a.Host, a.Snapshot}.String() + ", with Patroni's keys corrected"
}

// ByHand implements Act. No tool of etcd edits a snapshot.
func (a SendCorrectedSnapshot) ByHand(v view.View) []string {
	return append(On{a.Host, a.Snapshot}.ByHand(v), "# by hand, keep clients away from the new members until etcdctl has changed the keys that the plan names")
}
