package recovery

import (
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These functions read what a snapshot's keys say about the WAL. The record of the pause keeps it,
// because Patroni overwrites those keys in the new cluster.

// leaderIn returns what the leader of the scope had reported in a snapshot, or nil.
func (s Scope) leaderIn(snapshot view.Saved) *view.InstanceWAL {
	name := snapshot.Leaders[s.Prefix+"leader"]
	member, err := s.keys.Member(name)
	if err != nil { // see undecodableKeys
		return nil
	}
	if member.Timeline == 0 || s.keys.SystemID() == "" || s.config().IsPausedByRecovery() {
		return nil
	}
	wal := pgdata.WAL{SystemID: s.keys.SystemID(), Timeline: member.Timeline, End: member.Position}
	return &view.InstanceWAL{Name: name, WAL: wal}
}

// failovers returns the promotions in the key "history".
func (s Scope) failovers() (all []view.Failover, err error) {
	if s.config().IsPausedByRecovery() { // a primary that was never chosen may have written it
		return nil, nil
	}
	history, err := s.keys.History()
	for _, p := range history {
		all = append(all, view.Failover{SystemID: s.keys.SystemID(), Fork: p.Fork, Time: p.Time})
	}
	return all, err
}

// undecodableKeys returns the keys that may hide an instance or the leader's position, because they cannot be
// decoded. Any other member key still names its instance. The remaining keys can only excuse something, so the
// rule is stricter without them.
func (s Scope) undecodableKeys(snapshot view.Saved) (names []string) {
	ofLeader := dcs.MembersDir + snapshot.Leaders[s.Prefix+"leader"]
	for _, invalid := range s.keys.Undecodable() {
		if invalid.Key == "failsafe" || invalid.Key == ofLeader {
			names = append(names, invalid.Key)
		}
	}
	return names
}
