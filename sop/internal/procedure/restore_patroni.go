package procedure

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A snapshot contains the leader key of each PostgreSQL cluster, and a restore brings the key
// back with its lease. Patroni trusts the name in that key. The named instance is promoted
// without a leader race, however much data it lacks, and the instance that has been the
// primary since then is demoted (process_healthy_cluster in patroni/ha.py).
//
// So the members are restored from a copy in which that key names the present primary. The
// keys of the instances stay: replicas need the primary's address from them, and each Patroni
// replaces its own in its first loop. The states are recorded before any host gets data, and
// every copy is made from that record, so that all members have the same data.

// A patroniGroup is the hosts whose Patronis share a leader key.
type patroniGroup struct {
	prefix string
	hosts  []string
}

func (g patroniGroup) leaderKey() string { return g.prefix + "leader" }

// patroniGroups returns the PostgreSQL clusters that were found, and that use this etcd or have a leader key in a
// snapshot with these leaders.
func patroniGroups(v view.View, leaders map[string]string) (groups []patroniGroup) {
	hosts, inSnapshot := map[string][]string{}, map[string][]string{}
	for key := range leaders {
		scope := observe.ScopeOfPatroniKey(key)
		inSnapshot[scope] = append(inSnapshot[scope], strings.TrimSuffix(key, "leader"))
	}
	for _, cluster := range step.PostgresClusters(v) {
		var prefixes, unread []string
		scope, mayHavePatroni := cluster, false // the name is the scope in Pigsty
		for _, pg := range v.Wanted.PostgresOf(cluster) {
			hv := view.HostOrZero(v, pg.Host)
			reported, _ := view.PatroniInstanceOn(v, pg.Host)
			scope = cmp.Or(reported, scope)
			mayHavePatroni = mayHavePatroni || reported != "" || !hv.Reachable() || view.CheckReadableOn(v, pg.Host, view.PatroniClient(hv).Path) != nil
			prefix := patroniPrefix(hv)
			if prefix == "" {
				unread = append(unread, pg.Host)
			} else if leaders[prefix+"leader"] != "" || observe.UsesCluster(v, plan.EndpointChange{}.RefreshFor(pg.Host, view.PatroniClient(hv))) {
				hosts[prefix], prefixes = append(hosts[prefix], pg.Host), append(prefixes, prefix)
			}
		}
		if mayHavePatroni && len(unread) == len(v.Wanted.PostgresOf(cluster)) && len(inSnapshot[scope]) == 1 { // as in a dry run without root
			prefixes = inSnapshot[scope]
		}
		for _, prefix := range slices.Compact(slices.Sorted(slices.Values(prefixes))) {
			hosts[prefix] = append(hosts[prefix], unread...)
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(hosts)) {
		groups = append(groups, patroniGroup{prefix, hosts[prefix]})
	}
	return groups
}

// patroniPrefix returns the prefix of the keys of the Patroni on a host, or "" if it is unknown.
func patroniPrefix(h view.HostView) string {
	client := view.PatroniClient(h)
	content := h.Facts.Files[client.Path].Content
	conf, _ := config.ParsePatroni(content) // a file that cannot be parsed sets nothing
	var more struct{ Citus struct{ Group string } }
	_ = yaml.Unmarshal(content, &more)
	overridden := map[string]*string{"PATRONI_NAMESPACE": &conf.Namespace, "PATRONI_SCOPE": &conf.Scope, "PATRONI_CITUS_GROUP": &more.Citus.Group}
	for _, variable := range client.Env(h.Facts) {
		if name, value, _ := strings.Cut(variable, "="); overridden[name] != nil {
			*overridden[name] = value
		}
	}
	if conf.Scope == "" {
		return ""
	}
	return path.Join(conf.Prefix(), more.Citus.Group) + "/"
}

// patroniStates returns the states that a restore writes to its copy of the snapshot: the recorded
// ones if it has begun, and otherwise the present ones.
func (p Restore) patroniStates(v view.View, note view.Restoring) (states []datadir.PatroniState) {
	if r := v.Admin.Restoring; r != nil && r.Token == note.Token {
		return view.RestoredPatroniStates(v.Admin)
	}
	for _, g := range patroniGroups(v, p.Snapshot.Leaders) {
		s := datadir.PatroniState{Prefix: g.prefix}
		c := choosePrimary(v, g.hosts, p.Snapshot.Leaders[s.LeaderKey()])
		if len(c.doubts) > 0 && p.Snapshot.Leaders[s.LeaderKey()] == "" {
			continue // no key promotes an instance, so Patroni decides with its keys as they are
		}
		s.Leader, s.SystemID = c.primary.Name, c.primary.systemID
		if len(c.answered) > 0 {
			s.Paused = new(cmp.Or(c.primary.Paused, c.primary.Name == "" && c.answered[0].Paused))
		}
		states = append(states, s)
	}
	return states
}

// checkPrimaries compares the leader keys that the members get with the present primaries. It returns
// the keys that name another instance, and the doubts about clusters whose primary is unknown.
func (p Restore) checkPrimaries(v view.View, states []datadir.PatroniState) (outdated, doubts plan.RefusalList) {
	leaders := map[string]string{}
	maps.Copy(leaders, p.Snapshot.Leaders)
	maps.Copy(leaders, leadersOf(states))
	for _, g := range patroniGroups(v, p.Snapshot.Leaders) {
		key := g.leaderKey()
		if p.Snapshot.Leaders[key] != "" || leaders[key] != "" { // otherwise the restore decides nothing for this cluster
			ownOutdated, ownDoubts := g.checkLeader(v, leaders[key])
			outdated, doubts = append(outdated, ownOutdated...), append(doubts, ownDoubts...)
		}
	}
	return outdated, doubts
}

// primaryHasChanged reports whether the data of an unfinished restore would promote an old primary.
// That data cannot be corrected on some members only, so the restore has to begin again.
func (p Restore) primaryHasChanged(v view.View, begun view.Restoring) bool {
	if begun.Done || begun.Token == p.Token || health.RestoredClusterServes(begun, v) {
		return false
	}
	outdated, _ := p.checkPrimaries(v, view.RestoredPatroniStates(v.Admin))
	return len(outdated) > 0
}

// NoStaleLeader checks that the restored leader keys do not promote an instance that lacks
// data that another instance has. While it waits, the given hosts of PostgreSQL are observed.
func NoStaleLeader(p Restore, note view.Restoring, hosts ...string) plan.Safeguard {
	return postgresLeaderSafeguard(hosts, func(v view.View) error {
		if health.RestoredClusterServes(note, v) {
			return nil // Patroni has read the key by now
		}
		outdated, doubts := p.checkPrimaries(v, p.patroniStates(v, note))
		return append(outdated, doubts...).OrElse(nil)
	})
}

// describeStates names the keys that differ between the snapshot and the restored data.
func (p Restore) describeStates(states []datadir.PatroniState) (lines []string) {
	for _, s := range states {
		var changes []string
		switch was := p.Snapshot.Leaders[s.LeaderKey()]; s.Leader {
		case "":
			changes = append(changes, "Patroni elects the primary")
		case was:
			changes = append(changes, fmt.Sprintf("%s keeps naming the primary, %s", s.LeaderKey(), s.Leader))
		default:
			changes = append(changes, fmt.Sprintf("%s is set to the latest primary, %s (the snapshot has %s)", s.LeaderKey(), s.Leader, plan.OrNone(was)))
		}
		changes = append(changes, strings.Join(s.DeletedKeys(), ", ")+" are deleted, if present")
		if s.SystemID != "" {
			changes = append(changes, s.SystemIDKey()+" gets the present system identifier")
		}
		if s.Paused != nil {
			changes = append(changes, fmt.Sprintf("%s gets pause: %t, as now, and its other settings return to those in the snapshot", s.ConfigKey(), *s.Paused))
		}
		lines = append(lines, "in the restored copy, not in the backup file: "+strings.Join(changes, "; "))
	}
	return lines
}

// warnOfUnknownLeaders warns of leader keys that stay as they are, because their PostgreSQL hosts were not found.
func (p Restore) warnOfUnknownLeaders(pl *plan.Plan, v view.View) {
	unknown := maps.Clone(p.Snapshot.Leaders)
	for _, g := range patroniGroups(v, p.Snapshot.Leaders) {
		delete(unknown, g.leaderKey())
	}
	for _, key := range slices.Sorted(maps.Keys(unknown)) {
		pl.Warnings = append(pl.Warnings, fmt.Sprintf("the snapshot names %s in %s, and no such PostgreSQL cluster was found. If that is Patroni's leader key, "+
			"Patroni promotes %[1]s, whichever instance is the primary now. Add the cluster's hosts to the inventory, so that the key is corrected. "+
			"Stopping Patroni on the host of %[1]s also prevents the promotion, but it ends failsafe mode and demotes the primary", unknown[key], key))
		plan.WarnOfFollowUp(pl, fmt.Sprintf("if you have stopped Patroni on the host of %s, start it once another instance holds %s: systemctl start patroni", unknown[key], key))
	}
}

// warnOfStoppedPatronis names the Patronis that somebody may have stopped for the recovery.
func warnOfStoppedPatronis(pl *plan.Plan, v view.View) {
	for _, h := range plan.PostgresHosts(v) {
		hv := view.HostOrZero(v, h)
		c := view.PatroniClient(hv)
		if hv.Facts.Units[c.Unit].Load == "loaded" && !observe.RunsClient(hv, c) && observe.UsesCluster(v, plan.EndpointChange{}.RefreshFor(h, c)) {
			plan.WarnOfFollowUp(pl, fmt.Sprintf("start Patroni on %s once etcd is back, on the primary's host first: systemctl start %s; "+
				"then check the VIP: reloadConfig -vips", h, c.Unit))
		}
	}
}
