package procedure

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A snapshot contains the leader key of each PostgreSQL cluster, and a restore brings the key
// back with its lease. Patroni trusts the name in that key. The named instance is promoted
// without a leader race, however much data it lacks, and the instance that has been the
// primary since then is demoted (process_healthy_cluster in patroni/ha.py). If the named
// Patroni is not running, the key expires with its lease, and the other instances hold a
// normal leader race.

// hasLeaderKeys reports whether the snapshot contains leader keys, and the inventory has
// PostgreSQL hosts to compare them with.
func (p Restore) hasLeaderKeys(v view.View) bool {
	return len(p.Snapshot.Leaders) > 0 && len(v.Wanted.Postgres) > 0
}

// NoStaleLeader checks that the snapshot's leader keys do not promote an instance that lacks
// data that another instance has.
func NoStaleLeader(p Restore, note view.Restoring) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: "postgres-leader", Show: "curl http://HOST:8008/patroni",
		Passing: plan.Settling, // without etcd, the primaries are about to be demoted
		Holds: func(v view.View) error {
			if health.RestoredClusterServes(note, v) {
				return nil // Patroni has read the key by now
			}
			var all plan.RefusalList
			for _, cluster := range step.PostgresClusters(v) {
				all = append(all, staleLeaderRefusals(v, observe.PostgresState(v, cluster), p.Snapshot.Leaders)...)
			}
			return all.OrElse(nil)
		}})
}

// staleLeaderRefusals checks one PostgreSQL cluster. It refuses for the host that a leader key names, if
// another instance is the primary now or has more data. It also refuses for hosts that cannot
// be observed, because the named instance may be on any of them.
func staleLeaderRefusals(v view.View, now observe.PostgresView, keys map[string]string) plan.RefusalList {
	const needed = "that instance is the current primary, or has all data that the others have, or its Patroni is stopped"
	names := LeadersOf(keys, scopeOf(v, now))
	if len(names) == 0 {
		return nil
	}
	var away plan.RefusalList
	for _, h := range now.Hosts {
		if _, err := view.HostFacts(v, h); err != nil {
			away = append(away, new(plan.WithPermanent(plan.Refusal{Host: h, Found: fmt.Sprintf("the snapshot names %s as leader of %s, "+
				"and that instance may be on %s: %v", strings.Join(names, " and "), now.Name, h, err),
				Needed: needed, Hint: "make sure that Patroni is not running on this host, then add -waive=postgres-leader:" + h}, true)))
			continue
		}
		_, name := view.PatroniInstanceOn(v, h)
		if !slices.Contains(names, name) {
			continue
		}
		why, certain := whyNotPrimary(v, now, h)
		if why == "" {
			return nil
		}
		hint := fmt.Sprintf("stop Patroni on %s until the new leader holds the key: systemctl stop patroni", h)
		if !certain {
			hint = fmt.Sprintf("find the last primary: compare the timeline and WAL location from pg_controldata on each host. "+
				"If it was %s: -waive=postgres-leader:%s. Only if it was another instance: %s", name, h, hint)
		}
		return plan.RefusalList{new(plan.WithPermanent(plan.Refusal{Host: h, Found: fmt.Sprintf("the snapshot names %s as leader of %s, and %s", name, now.Name, why), Needed: needed, Hint: hint}, certain))}
	}
	return away
}

// whyNotPrimary returns the reason why the instance on host h must not become the primary, or "" if
// no other instance would lose data. Without etcd a primary is demoted, unless failsafe mode
// is on. If there is no primary, the instance that has written most wins, as in Patroni's own
// leader race. certain is false if an instance cannot be queried.
func whyNotPrimary(v view.View, now observe.PostgresView, h string) (why string, certain bool) {
	is, says := now.Reports[h]
	switch {
	case !says && !view.UnitRuns(v, h, view.PatroniClient(view.HostOrZero(v, h)).Unit), now.Leader == h:
		return "", true
	case now.Leader != "":
		return step.PatroniInstanceName(v, now.Leader) + " is the primary", true
	}
	for _, other := range now.Hosts {
		o, answers := now.Reports[other]
		_, err := view.HostFacts(v, other)
		switch {
		case other == h, !answers && err == nil && !view.UnitRuns(v, other, view.PatroniClient(view.HostOrZero(v, other)).Unit):
			continue // it takes no part in a leader race
		case !answers:
			return fmt.Sprintf("the latest primary is unknown: %v", now.Unresponsive[other]), false
		case is.Written == 0 || o.Written == 0:
			return fmt.Sprintf("it is unknown whether %s has newer data", step.PatroniInstanceName(v, other)), false
		case o.Timeline > is.Timeline || o.Timeline == is.Timeline && o.Written > is.Written:
			return step.PatroniInstanceName(v, other) + " has newer data", true
		}
	}
	return "", true
}

// unknownLeaders returns warnings for leaders in the snapshot that cannot be checked, because
// the inventory does not list their hosts.
func (p Restore) unknownLeaders(v view.View) (all []string) {
	var scopes []string
	for _, cluster := range step.PostgresClusters(v) {
		scopes = append(scopes, scopeOf(v, observe.PostgresState(v, cluster)))
	}
	for _, key := range slices.Sorted(maps.Keys(p.Snapshot.Leaders)) {
		if !slices.ContainsFunc(scopes, func(s string) bool { return isOfScope(key, s) }) {
			all = append(all, fmt.Sprintf("the snapshot names %s in %s, and the inventory has no such PostgreSQL cluster: "+
				"if that is Patroni's leader key and another instance is the primary now, first stop Patroni on the host of %[1]s", p.Snapshot.Leaders[key], key))
		}
	}
	return all
}

// LeadersOf returns the leader names that keys hold for a scope. With Citus, each group has
// its own leader.
func LeadersOf(keys map[string]string, scope string) (names []string) {
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if isOfScope(key, scope) {
			names = append(names, keys[key])
		}
	}
	return names
}

// isOfScope reports whether a leader key belongs to a scope. In the key, the scope follows
// Patroni's namespace, which can be anything. If the cluster has groups, the group number
// follows the scope.
func isOfScope(key, scope string) bool {
	of := path.Dir(key)
	if _, err := strconv.Atoi(path.Base(of)); err == nil && path.Base(of) != scope {
		of = path.Dir(of)
	}
	return path.Base(of) == scope
}

// scopeOf returns Patroni's name for a cluster. If no host reports one, it returns the name in
// the inventory, which is the same in Pigsty.
func scopeOf(v view.View, p observe.PostgresView) string {
	for _, h := range p.Hosts {
		if scope, _ := view.PatroniInstanceOn(v, h); scope != "" {
			return scope
		}
	}
	return p.Name
}
