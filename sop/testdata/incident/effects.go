package incident

import "slices"

// AnyHost makes Affects ignore the hosts.
const AnyHost = -1

// Affects reports whether an event of one of some kinds names a host.
func (in Incident) Affects(host int, kinds ...Kind) bool {
	return slices.ContainsFunc(in.Events, func(e Event) bool {
		return slices.Contains(kinds, e.Kind) && (host == AnyHost || slices.Contains(e.Hosts, host))
	})
}

// Wipes reports whether the incident deletes the data on a host.
func (in Incident) Wipes(host int) bool { return in.Affects(host, Wipe, Reinstall, Unlink) }

// MayCrash reports whether the incident gives etcd on a host a reason to exit when it is started:
// its data is damaged, it has lost its log, or its peers have removed it.
func (in Incident) MayCrash(host int) bool {
	forcedOut := slices.ContainsFunc(in.Events, func(e Event) bool {
		return e.Kind == ForceNew && !slices.Equal(e.Hosts, []int{host})
	})
	return forcedOut || in.Wipes(host) || in.Affects(host, DamageWAL, RotWAL, DamageDB, RemoveByHand)
}
