package recovery

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/view"
)

// An instance is known by its name and its system identifier. After the hosts have got new addresses, Patroni's
// keys and the replicas' primary_conninfo still have the old ones, which then stand for no further instance.

func (s site) isRenumbered() bool { return len(s.view.AddressChanges()) > 0 }

// isOldAddress reports whether an instance that was found in a scope has left an address.
func (s site) isOldAddress(address string, scope Scope, named map[string]string) bool {
	return s.isRenumbered() && slices.ContainsFunc(scope.Instances, func(i Instance) bool {
		isSameDatabase := i.hasReadableData() && cmp.Or(scope.keys.SystemID(), i.WAL.SystemID) == i.WAL.SystemID
		return isSameDatabase && named[i.Name] == address
	})
}

// addressesByName returns the addresses that the keys of a snapshot have for the instances of a scope. Those
// keys expire when Patroni is stopped, so after a change of addresses, the one upstream of the replicas counts
// as the last primary's. That needs the cluster's last keys: in older ones, a promotion may be missing.
func (s site) addressesByName(prefix string, keys map[string]string, snapshot view.Saved) map[string]string {
	named := namedIn(keys)
	if !s.isRenumbered() {
		return named
	}
	scope := Scope{Prefix: prefix, keys: keys, Instances: s.inScope(prefix)}
	hasLastKeys := snapshot.Survivor && !snapshot.Behind && len(keys) > 0
	primary, hasLed := find(scope.Instances, scope.isLastPrimary)
	upstreams := slices.Compact(s.upstreamsOf(scope))
	if hasLastKeys && hasLed && len(upstreams) == 1 {
		named[primary.Name] = cmp.Or(named[primary.Name], upstreams[0])
	}
	return named
}
