package view

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
)

// ScopeOfPatroniKey returns the scope that a key belongs to, or "" if Patroni has no key of that
// name. The scope follows Patroni's namespace, which can be anything. With Citus, the number of a
// group follows the scope.
func ScopeOfPatroniKey(key string) string {
	of := path.Dir(key)
	switch {
	case path.Base(of) == "members", path.Base(of) == "optime" && path.Base(key) == "leader":
		of = path.Dir(of)
	case !slices.Contains(patroniKeyNames, path.Base(key)):
		return ""
	}
	if _, err := strconv.Atoi(path.Base(of)); err == nil {
		of = path.Dir(of)
	}
	return path.Base(of)
}

// patroniKeyNames are the keys that Patroni has below a cluster's prefix, other than those in a directory.
var patroniKeyNames = []string{"config", "failover", "failsafe", "history", "initialize", "leader", "status", "sync"}

// A PatroniScope is what Patroni's keys say about a PostgreSQL cluster, and what its instances have.
type PatroniScope struct {
	Prefix     string
	Initialize string // the system identifier of the database that the keys belong to; "" if there is none
	Leader     string // the name in the leader key; "" if there is none
	Instances  []ScopeInstance
	// Elsewhere are the instances that name the scope, and whose files name no member of this etcd.
	Elsewhere []ScopeInstance
	// Unread names the hosts and members that may have a database of the scope, and could not be read.
	Unread []string
}

// A ScopeInstance is an instance whose data directory was read.
type ScopeInstance struct {
	Host     string
	Config   clients.PatroniInstance
	SystemID string // "" if it has no database
}

// ListedKeys are the keys in the namespaces of the known instances. Only status reads them.
type ListedKeys struct {
	Namespaces []string // the prefixes under which all keys were read
	ByPrefix   map[string]dcs.Keys
}

// Covers reports whether a key would have been read.
func (k ListedKeys) Covers(key string) bool {
	return slices.ContainsFunc(k.Namespaces, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// PatroniKeysOf returns the present keys of a scope. It returns nil if the observation has read none.
func PatroniKeysOf(v View, prefix string) dcs.Keys {
	if keys := v.ListedKeys.ByPrefix[prefix]; keys != nil {
		return keys
	}
	if paused, exists := PausedScopeOf(v, prefix); exists {
		return paused.Keys
	}
	return v.LiveKeysOf(prefix)
}
