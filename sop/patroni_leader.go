package sop

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
)

// A snapshot contains the leader key of each PostgreSQL cluster, and a restore brings the key
// back with its lease. Patroni trusts the name in that key. The named instance is promoted
// without a leader race, however much data it lacks, and the instance that has been the
// primary since then is demoted (process_healthy_cluster in patroni/ha.py). If the named
// Patroni is not running, the key expires with its lease, and the other instances hold a
// normal leader race.

// namesLeaders reports whether the snapshot contains leader keys, and the inventory has
// PostgreSQL hosts to compare them with.
func (p Restore) namesLeaders(v View) bool {
	return len(p.Snapshot.Leaders) > 0 && len(v.Wanted.Postgres) > 0
}

// nobodyOvertaken checks that the snapshot's leader keys do not promote an instance that lacks
// data that another instance has.
func (p Restore) nobodyOvertaken(note Restoring) Safeguard {
	return waivable(Safeguard{Name: "postgres-leader", Show: "curl http://HOST:8008/patroni",
		Passing: Settling, // without etcd, the primaries are about to be demoted
		Holds: func(v View) error {
			if note.made(v) {
				return nil // Patroni has read the key by now
			}
			var all refusals
			for _, cluster := range v.postgresClusters() {
				all = append(all, v.overtaken(v.postgres(cluster), p.Snapshot.Leaders)...)
			}
			return all.or(nil)
		}})
}

// overtaken checks one PostgreSQL cluster. It refuses for the host that a leader key names, if
// another instance is the primary now or has more data. It also refuses for hosts that cannot
// be observed, because the named instance may be on any of them.
func (v View) overtaken(now postgresView, keys map[string]string) refusals {
	const needed = "that instance is the current primary, or has all data that the others have, or its Patroni is stopped"
	names := leadersOf(keys, v.scopeOf(now))
	if len(names) == 0 {
		return nil
	}
	var away refusals
	for _, h := range now.hosts {
		if _, err := v.facts(h); err != nil {
			away = append(away, &Refusal{certain: true, Host: h, Found: fmt.Sprintf("the snapshot names %s as leader of %s, "+
				"and that instance may be on %s: %v", strings.Join(names, " and "), now.name, h, err),
				Needed: needed, Hint: "make sure that Patroni is not running on this host, then add -waive=postgres-leader:" + h})
			continue
		}
		_, name := v.instanceOn(h)
		if !slices.Contains(names, name) {
			continue
		}
		why, certain := v.outdoes(now, h)
		if why == "" {
			return nil
		}
		hint := fmt.Sprintf("stop Patroni on %s until the new leader holds the key: systemctl stop patroni", h)
		if !certain {
			hint = fmt.Sprintf("find the last primary: compare the timeline and WAL location from pg_controldata on each host. "+
				"If it was %s: -waive=postgres-leader:%s. Only if it was another instance: %s", name, h, hint)
		}
		return refusals{{certain: certain, Host: h, Found: fmt.Sprintf("the snapshot names %s as leader of %s, and %s", name, now.name, why), Needed: needed, Hint: hint}}
	}
	return away
}

// outdoes returns the reason why the instance on host h must not become the primary, or "" if
// no other instance would lose data. Without etcd a primary is demoted, unless failsafe mode
// is on. If there is no primary, the instance that has written most wins, as in Patroni's own
// leader race. certain is false if an instance cannot be queried.
func (v View) outdoes(now postgresView, h string) (why string, certain bool) {
	is, says := now.says[h]
	switch {
	case !says && !v.unitRuns(h, v.hostView(h).patroni().Unit), now.leader == h:
		return "", true
	case now.leader != "":
		return v.instance(now.leader) + " is the primary", true
	}
	for _, other := range now.hosts {
		o, answers := now.says[other]
		_, err := v.facts(other)
		switch {
		case other == h, !answers && err == nil && !v.unitRuns(other, v.hostView(other).patroni().Unit):
			continue // it takes no part in a leader race
		case !answers:
			return fmt.Sprintf("the latest primary is unknown: %v", now.silent[other]), false
		case is.Written == 0 || o.Written == 0:
			return fmt.Sprintf("it is unknown whether %s has newer data", v.instance(other)), false
		case o.Timeline > is.Timeline || o.Timeline == is.Timeline && o.Written > is.Written:
			return v.instance(other) + " has newer data", true
		}
	}
	return "", true
}

// unknownLeaders returns warnings for leaders in the snapshot that cannot be checked, because
// the inventory does not list their hosts.
func (p Restore) unknownLeaders(v View) (all []string) {
	var scopes []string
	for _, cluster := range v.postgresClusters() {
		scopes = append(scopes, v.scopeOf(v.postgres(cluster)))
	}
	for _, key := range slices.Sorted(maps.Keys(p.Snapshot.Leaders)) {
		if !slices.ContainsFunc(scopes, func(s string) bool { return isOfScope(key, s) }) {
			all = append(all, fmt.Sprintf("the snapshot names %s in %s, and the inventory has no such PostgreSQL cluster: "+
				"if that is Patroni's leader key and another instance is the primary now, first stop Patroni on the host of %[1]s", p.Snapshot.Leaders[key], key))
		}
	}
	return all
}

// leadersOf returns the leader names that keys hold for a scope. With Citus, each group has
// its own leader.
func leadersOf(keys map[string]string, scope string) (names []string) {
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
func (v View) scopeOf(p postgresView) string {
	for _, h := range p.hosts {
		if scope, _ := v.instanceOn(h); scope != "" {
			return scope
		}
	}
	return p.name
}

// instanceOn returns the scope and instance name of the Patroni on a host. It uses Patroni's
// response or, if there is none, its configuration file.
func (v View) instanceOn(h string) (scope, name string) {
	m, _ := v.patroniOn(h)
	f, _ := config.ParsePatroni(v.hostView(h).Facts.Files[v.hostView(h).patroni().Path].Content)
	return cmp.Or(m.Scope, f.Scope), cmp.Or(m.Name, f.Name)
}

// instance returns the name of the instance on a host, for messages.
func (v View) instance(h string) string {
	_, name := v.instanceOn(h)
	return cmp.Or(name, h)
}

// postgresHosts returns the PostgreSQL hosts in the inventory.
func (v View) postgresHosts() (names []string) {
	for _, p := range v.Wanted.Postgres {
		names = append(names, p.Host)
	}
	return names
}
