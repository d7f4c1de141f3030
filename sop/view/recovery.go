package view

import (
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

// A Seed is what the data of a restored or rebuilt cluster gets before its first start. It is
// recorded on the admin host, so that all members get the same data, also after an interruption.
type Seed struct {
	Token string `json:"token"` // initial-cluster-token of that cluster
	Stamp string `json:"stamp"` // timestamp in the name of the work directory on the hosts
	// Empty is set if there is no snapshot to start from.
	Empty *datadir.EmptyCluster `json:"empty,omitempty"`
	// RaftIndex is where the log starts; zero to leave that to etcdutl.
	RaftIndex uint64            `json:"raft_index,omitempty"`
	Edits     []datadir.KeyEdit `json:"edits,omitempty"`
	Pauses    []Pause           `json:"pauses,omitempty"` // as they are stored by the Edits
	// ClearsAlarms is set if the snapshot has alarms.
	ClearsAlarms bool `json:"clears_alarms,omitempty"`
	// Auth is who may connect. Releases before 11 left that to the snapshot, and recorded nil.
	Auth *datadir.Auth `json:"auth,omitempty"`
}

// PauseKeys is the prefix of the keys that hold a Pause. The prefix of its scope follows.
const PauseKeys = "/etcdrill/paused"

// A Pause is what was known about a Patroni scope when a recovery paused it, and cannot be
// observed later. It is stored in etcd until the scope is resumed.
type Pause struct {
	Prefix string `json:"prefix"`
	// Planned is set if the scope was paused in the running cluster. Its keys at that time then stand for the snapshot.
	Planned bool `json:"planned,omitempty"`
	// By is the target that has paused it for a repair. It is empty after stopCluster, a restore or a rebuild.
	By string `json:"by,omitempty"`
	// WasStopped is set if stopCluster has found all its Patronis and instances stopped.
	WasStopped bool `json:"was_stopped,omitempty"`
	// Excused are the hosts that such a repair does not wait for, as long as their data cannot be read.
	Excused []string `json:"excused,omitempty"`
	// HadSyncStandby is set if a readable instance had every synchronous commit. Only then is the last primary excused.
	HadSyncStandby bool `json:"had_sync_standby,omitempty"`
	// Named has the address of each instance that the snapshot names, and of each known
	// instance whose data was missing.
	Named map[string]string `json:"named,omitempty"`
	// Hosts had an instance, or could not be read. They still count after they have left the inventory.
	Hosts []string `json:"hosts,omitempty"`
	// HadMembers is set if an instance had data, or was running when the snapshot was taken.
	HadMembers bool `json:"had_members,omitempty"`
	// Primary is the instance that ran as the primary, or that the outage had demoted.
	Primary string `json:"primary,omitempty"`
	// Confirmed is set if it held the leader key, or failsafe mode kept it. Then there is no later primary.
	Confirmed bool `json:"confirmed,omitempty"`
	// ConfigDoubt says why the configuration may be outdated; empty if there is no such reason.
	ConfigDoubt string `json:"config_doubt,omitempty"`
	// MayHaveNewerConfig are the hosts whose copy of the configuration could not be compared.
	MayHaveNewerConfig []string `json:"may_have_newer_config,omitempty"`
	// Missing are the hosts whose data could not be read, and whose instance was not started since.
	Missing []string `json:"missing,omitempty"`
	// Diverged are the instances that were seen to have other records than another instance.
	Diverged []DivergedInstance `json:"diverged,omitempty"`
	// Writer is only in the records of release 6. It has the position of a running primary for each host
	// that this primary was not known to contain.
	Writer map[string]InstanceWAL `json:"writer,omitempty"`
	// Leader is the leader of the scope in the snapshot; nil if there is none.
	Leader *InstanceWAL `json:"snapshot_leader,omitempty"`
	// Request is the key "failover" that a pause in the running cluster has deleted; empty if there was none.
	Request string `json:"failover_request,omitempty"`
	// Failovers are the promotions that the snapshot's key "history" records.
	Failovers []Failover `json:"failovers,omitempty"`
	// UndecodableKeys may have named a further instance, or the leader's position.
	UndecodableKeys []string `json:"undecodable_keys,omitempty"`
}

// A DivergedInstance has the tail of an instance's WAL from the time when a difference was seen.
type DivergedInstance struct {
	Host     string      `json:"host"`
	Name     string      `json:"name"`
	SystemID string      `json:"system_id"`
	Tail     pgdata.Tail `json:"tail"`
	// ContainedIn names the instances that had all of its WAL at that time.
	ContainedIn []string `json:"contained_in,omitempty"`
}

// An InstanceWAL is the WAL that an instance had at some time.
type InstanceWAL struct {
	Name string     `json:"name"`
	WAL  pgdata.WAL `json:"wal"`
}

// A Failover is a promotion by Patroni. It gave up the WAL that the old timeline has beyond the fork.
type Failover struct {
	SystemID string      `json:"system_id"`
	Fork     pgdata.Fork `json:"fork"`
	Time     time.Time   `json:"time"` // zero if it is not known
}

// A PausedScope is a Pause with the present keys of its scope.
type PausedScope struct {
	Pause
	Keys           dcs.Keys // by their names without the prefix
	ConfigRevision int64
}

// ScopeKeys are the present keys of a scope.
type ScopeKeys struct {
	Prefix         string
	Keys           dcs.Keys // by their names without the prefix
	ConfigRevision int64
}

// LiveScopeOf returns one of the LiveScopes.
func LiveScopeOf(v View, prefix string) (_ ScopeKeys, exists bool) {
	for i := range v.recovery.live {
		if v.recovery.live[i].Prefix == prefix {
			return v.recovery.live[i], true
		}
	}
	return ScopeKeys{}, false
}

// LiveKeysOf returns the keys of one of the LiveScopes, or nil.
func (v View) LiveKeysOf(prefix string) dcs.Keys {
	scope, _ := LiveScopeOf(v, prefix)
	return scope.Keys
}

// PausedScopeOf returns one of the PausedScopes.
func PausedScopeOf(v View, prefix string) (_ PausedScope, exists bool) {
	for i := range v.recovery.paused {
		if v.recovery.paused[i].Prefix == prefix {
			return v.recovery.paused[i], true
		}
	}
	return PausedScope{}, false
}

// recoveryState is the part of a View about recoveries under Patroni.
type recoveryState struct {
	keysRead bool
	paused   []PausedScope
	live     []ScopeKeys // see LiveScopes
	liveRead bool
}

// PausedScopes returns the scopes that have a Pause, and whether those keys were read for the whole site.
func (v View) PausedScopes() (scopes []PausedScope, read bool) {
	return v.recovery.paused, v.recovery.keysRead && v.Focus == nil
}

// WithPausedScopes returns v with the scopes that were read from its cluster.
func WithPausedScopes(v View, scopes []PausedScope) View {
	v.recovery.paused, v.recovery.keysRead = scopes, true
	return v
}

// KnownPauses returns the records of a scope's pauses: that in the cluster, and then that of the last seed,
// which may be older.
func KnownPauses(v View, prefix string) (all []Pause) {
	if scope, exists := PausedScopeOf(v, prefix); exists {
		all = append(all, scope.Pause)
	}
	if seed := v.Admin.LastSeed; seed != nil {
		for i := range seed.Pauses {
			if seed.Pauses[i].Prefix == prefix {
				all = append(all, seed.Pauses[i])
			}
		}
	}
	return all
}

// SeedOf returns the recorded seed of the cluster with this token, or nil.
func (v View) SeedOf(token string) *Seed {
	if s := v.Admin.LastSeed; s != nil && s.Token == token {
		return s
	}
	return nil
}

// PatroniKeys returns the keys of a snapshot that describe Patroni's scopes and instances.
func PatroniKeys(s Saved) map[string]string { return s.patroni }

// SnapshotAuth returns the users and roles in a snapshot.
func SnapshotAuth(s Saved) datadir.Auth { return s.auth }

// WithSnapshotAuth returns s with the users and roles that SnapshotAuth returns.
func WithSnapshotAuth(s Saved, auth datadir.Auth) Saved {
	s.auth = auth
	return s
}

// WithPatroniKeys returns s with the keys that PatroniKeys returns.
func WithPatroniKeys(s Saved, keys map[string]string) Saved {
	s.patroni = keys
	return s
}
