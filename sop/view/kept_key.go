package view

import "github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"

// A KeptKey is on the admin host if a repair by a release without fences has ended too early. It says which rows
// that repair protected by renewing a leader key, so that a later run can see whether a promotion has lost them.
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
