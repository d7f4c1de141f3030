package view

import "time"

// A LeaderKey is the leader key of a PostgreSQL cluster in etcd.
type LeaderKey struct {
	Leader string
	TTL    time.Duration // what remains of its lease; zero without a lease
}

// LeaderKeys returns the leader keys by their names. They are read only in a new cluster that
// Patroni cannot use yet, and are nil otherwise.
func LeaderKeys(v View) map[string]LeaderKey { return v.leaderKeys }

// SetLeaderKeys sets View.leaderKeys.
func SetLeaderKeys(v *View, to map[string]LeaderKey) { v.leaderKeys = to }
