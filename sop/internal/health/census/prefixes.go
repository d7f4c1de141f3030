package census

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/view"
)

// All Patronis and vip-managers of a PostgreSQL cluster have to use one leader key.

// withPrefixDifferences compares each running Patroni with the others of its cluster.
func withPrefixDifferences(v view.View, rows []Instance) []Instance {
	clusters := make([][]clusterName, len(rows))
	instances := map[clusterName][]Instance{}
	for n, r := range rows {
		clusters[n] = clustersOf(v, r)
		for _, name := range clusters[n] {
			instances[name] = append(instances[name], r)
		}
	}
	for n, r := range rows {
		for _, name := range clusters[n] {
			usual := withUsualPrefix(instances[name])
			mayBeNamesake := name.scope != "" && countPrefix(instances[name], r) > 1
			if r.Config.ScopePrefix != usual.Config.ScopePrefix && !mayBeNamesake {
				rows[n].PrefixDifference = describePrefixes(r, usual)
			}
		}
	}
	return rows
}

// A clusterName has one of the things that show which instances belong together.
type clusterName struct{ pgCluster, scope, vip string }

// clustersOf returns nothing for a Patroni that shares its host: the inventory and the VIP may be of another.
func clustersOf(v view.View, r Instance) []clusterName {
	h := v.HostOrZero(r.Host)
	usesThisEtcd := r.Process.IsPresent() && r.Store.IsPresent() && r.File.IsPresent()
	if !usesThisEtcd || len(h.PatroniInstances()) > 1 {
		return nil
	}
	if v.IsPigstyPostgres(r.Host) {
		pg, _ := v.Wanted.PostgresOn(r.Host)
		return []clusterName{{pgCluster: pg.Cluster}}
	}
	names := []clusterName{{scope: r.Config.Scope}}
	vipManager := h.ManagedClient(clients.VIPManager)
	settings, err := config.ParseVIPManager(h.Facts.Files[vipManager.Path].Content)
	if err == nil && h.RunsClient(vipManager) {
		names = append(names, clusterName{vip: settings.IP})
	}
	return names
}

// withUsualPrefix returns an instance with the most common prefix. In a tie, one that has its key there wins.
func withUsualPrefix(rows []Instance) Instance {
	weight := func(r Instance) int {
		if r.Key.IsPresent() {
			return 2*countPrefix(rows, r) + 1
		}
		return 2 * countPrefix(rows, r)
	}
	return slices.MaxFunc(rows, func(a, b Instance) int { return weight(a) - weight(b) })
}

func countPrefix(rows []Instance, like Instance) (count int) {
	for _, r := range rows {
		if r.Config.ScopePrefix == like.Config.ScopePrefix {
			count++
		}
	}
	return count
}

func describePrefixes(r, usual Instance) string {
	const format = "%s on %s has the %s %s, but Patroni on %s has %s"
	if r.Config.Scope != usual.Config.Scope {
		return fmt.Sprintf(format, r.Config.Path, r.Host, "scope", r.Config.Scope, usual.Host, usual.Config.Scope)
	}
	return fmt.Sprintf(format, r.Config.Path, r.Host, "namespace", r.namespace(), usual.Host, usual.namespace())
}

func (r Instance) namespace() string {
	return strings.TrimSuffix(r.Config.ScopePrefix, r.Config.Scope+"/")
}

// TriggerDifference says why a vip-manager would not take the VIP when the Patroni on its host leads, or
// returns "". On a replica, that has no effect until the next switchover.
func TriggerDifference(v view.View, h view.HostView, c clients.Client) string {
	access := c.Access(h.Facts)
	unit := h.Facts.Units[c.Unit]
	isHidden := view.CheckReadableIn(h.Name, h.Facts, append(c.Files(h.Facts), unit.EnvFiles...)...) != nil
	key := access.Request.Reads
	if isHidden || unit.EnvIncomplete || key == "" || len(access.Endpoints) == 0 {
		return ""
	}
	var leaderKeys, names []string
	for _, i := range h.PatroniInstances() {
		if i.Prefix == "" { // it may be the one that is watched
			return ""
		}
		leaderKeys = append(leaderKeys, i.Prefix+"leader")
		if i.Prefix+"leader" == key {
			status, _ := view.InstanceStatus(v, h, i) // without an answer, its file has the name
			names = append(names, cmp.Or(status.Name, i.Name))
		}
	}
	subject := "vip-manager on " + h.Name
	if h.Facts.Files[c.Path].Exists {
		subject = c.Path + " on " + h.Name
	}
	value := cmp.Or(access.TriggerValue, h.Facts.System.Hostname)
	areNamesKnown := len(names) > 0 && names[0] != "" && value != ""
	switch {
	case areNamesKnown && !slices.Contains(names, value):
		return fmt.Sprintf("%s has the trigger-value %s, but Patroni is named %s there",
			subject, cmp.Or(access.TriggerValue, value+" (the host's name, by default)"), names[0])
	case len(names) == 0 && len(leaderKeys) > 0 && !mayWatchRightKey(v, h.Name, key):
		return fmt.Sprintf("%s has the trigger-key %s, but Patroni's leader key is %s",
			subject, key, strings.Join(leaderKeys, " or "))
	}
	return ""
}

// mayWatchRightKey reports whether a Patroni on a host runs under a leader key that no file there names, or may
// have a wrong file itself.
func mayWatchRightKey(v view.View, host, leaderKey string) bool {
	rows := Instances(v)
	isOfACluster := slices.ContainsFunc(rows, func(r Instance) bool { return r.Config.Prefix+"leader" == leaderKey })
	return slices.ContainsFunc(rows, func(r Instance) bool {
		usesKey := r.IsOnlyAKey() && path.Join(r.Key.Text, "../../leader") == leaderKey
		isWrong := r.PrefixDifference != "" || r.Conflict() == NoKey
		isUnproven := isOfACluster && !r.Key.IsPresent()
		return r.Host == host && (usesKey || isWrong || isUnproven)
	})
}
