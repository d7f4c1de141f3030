package view

import (
	"path"
	"slices"
	"strconv"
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
