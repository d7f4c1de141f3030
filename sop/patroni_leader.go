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

// A snapshot has the leader key of each PostgreSQL cluster, and its lease comes back
// with it. Patroni goes by the name in there: who is named is promoted, without a race
// and whatever it lacks, and who has led since steps down (process_healthy_cluster in
// patroni/ha.py). Where the Patroni that is named does not run, the key ends with its
// lease, and the others hold a race as ever.

// namesLeaders reports whether the snapshot names leaders, and there are hosts of
// PostgreSQL to hold that against.
func (p Restore) namesLeaders(v View) bool {
	return len(p.Snapshot.Leaders) > 0 && len(v.Wanted.Postgres) > 0
}

// nobodyOvertaken: nobody is promoted for being named in the snapshot who lacks what
// another has.
func (p Restore) nobodyOvertaken(note Restoring) Safeguard {
	return Safeguard{Name: "postgres-leader", Show: "curl http://HOST:8008/patroni",
		Risk:    "Patroni promotes the instance that the snapshot names as leader, and transactions that only the other instances have are lost",
		Passing: Settling, // without etcd they are about to step down
		Holds: func(v View) error {
			if note.made(v) {
				return nil // Patroni has read the key by now
			}
			var all refusals
			for _, cluster := range v.postgresClusters() {
				all = append(all, v.overtaken(v.postgres(cluster), p.Snapshot.Leaders)...)
			}
			return all.or(nil)
		}}
}

// overtaken refuses for the host of one PostgreSQL cluster that a leader key names, where
// another leads now or has more. On hosts that cannot be looked at it may be any.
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

// outdoes says who is not to lose the lead to the instance on a host; "" where nobody is
// worse off. Without etcd a primary steps down, unless in failsafe mode: then it counts
// who has written most, as in Patroni's own race. It is not certain where one cannot be
// asked.
func (v View) outdoes(now postgresView, h string) (why string, certain bool) {
	is, says := now.says[h]
	switch {
	case !says && !v.unitRuns(h, config.PatroniUnit), now.leader == h:
		return "", true
	case now.leader != "":
		return v.instance(now.leader) + " is the primary", true
	}
	for _, other := range now.hosts {
		o, answers := now.says[other]
		_, err := v.facts(other)
		switch {
		case other == h, !answers && err == nil && !v.unitRuns(other, config.PatroniUnit):
			continue // it is in no race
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

// unknownLeaders tells of leaders in the snapshot that nobody can ask, since the inventory
// does not have their hosts.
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

// leadersOf are those that keys name for a scope. With Citus each group has its own.
func leadersOf(keys map[string]string, scope string) (names []string) {
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if isOfScope(key, scope) {
			names = append(names, keys[key])
		}
	}
	return names
}

// isOfScope: before the scope there is Patroni's namespace, which may be any, and behind
// it the number of the group where there are some.
func isOfScope(key, scope string) bool {
	of := path.Dir(key)
	if _, err := strconv.Atoi(path.Base(of)); err == nil && path.Base(of) != scope {
		of = path.Dir(of)
	}
	return path.Base(of) == scope
}

// scopeOf is what Patroni calls a cluster: in Pigsty, and where nobody tells, what the
// inventory does.
func (v View) scopeOf(p postgresView) string {
	for _, h := range p.hosts {
		if scope, _ := v.instanceOn(h); scope != "" {
			return scope
		}
	}
	return p.name
}

// instanceOn is what Patroni on a host calls its cluster and itself: by its own word, or
// by its file where it is silent.
func (v View) instanceOn(h string) (scope, name string) {
	m, _ := v.patroniOn(h)
	f, _ := config.ParsePatroni(v.hostView(h).Facts.Files[config.PatroniPath].Content)
	return cmp.Or(m.Scope, f.Scope), cmp.Or(m.Name, f.Name)
}

// instance names it to people.
func (v View) instance(h string) string {
	_, name := v.instanceOn(h)
	return cmp.Or(name, h)
}

// postgresHosts are the inventory's.
func (v View) postgresHosts() (names []string) {
	for _, p := range v.Wanted.Postgres {
		names = append(names, p.Host)
	}
	return names
}
