package view

import "github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"

// A KeptKey says which rows a repair protects while it keeps the leader key of a scope. It stays on the admin host
// if that run ends too early, so that a later one can see whether a promotion has lost those rows.
type KeptKey struct {
	Prefix string `json:"prefix"`
	By     string `json:"by"` // the target
	// These describe the instance that was to lead.
	Host    string     `json:"host"`
	Name    string     `json:"name"`
	DataDir string     `json:"data_dir"`
	WAL     pgdata.WAL `json:"wal"`
	// Lagging names the instances that lacked a part of that WAL.
	Lagging []string `json:"lagging,omitempty"`
}
