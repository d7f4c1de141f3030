package twin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/capture"
)

// MaxClusters is the number of PostgreSQL clusters to which a twin reduces a larger site.
const MaxClusters = 10

// sample leaves out the hosts of the other PostgreSQL clusters, and notes that. It keeps every cluster that
// has a host with another role, or one of the spare hosts.
func (t *Twin) sample(spares []string) {
	clusters, hostsOf := t.postgresClusters()
	hasDiagnosis := map[string]bool{}
	for _, d := range t.Diagnoses {
		hasDiagnosis[d.Host] = true
	}
	isNeeded := func(h capture.Host) bool {
		isSpare := slices.Contains(spares, h.Name) || slices.Contains(spares, h.Address)
		isInfra := slices.Contains(t.group.InfraHosts, h.Name) || h.Name == t.group.AdminHost
		return h.Installation != nil || isSpare || isInfra
	}
	isUnusual := func(h capture.Host) bool { return h.Reach != "" || hasDiagnosis[h.Name] }
	var needed, unusual []string
	for i, name := range clusters {
		switch {
		case i == 0, slices.ContainsFunc(hostsOf[name], isNeeded): // a container lab runs PostgreSQL on the first
			needed = append(needed, name)
		case slices.ContainsFunc(hostsOf[name], isUnusual):
			unusual = append(unusual, name)
		}
	}
	kept := needed
	for _, name := range slices.Concat(unusual, clusters) {
		if len(kept) < MaxClusters && !slices.Contains(kept, name) {
			kept = append(kept, name)
		}
	}
	for _, name := range kept {
		delete(hostsOf, name)
	}
	if len(hostsOf) == 0 {
		return
	}
	for _, hosts := range hostsOf {
		for _, h := range hosts {
			t.leftOut[h.Name] = true
		}
	}
	t.removeLeftOut()
	t.SampleNote = fmt.Sprintf("%d of the %d PostgreSQL clusters, with %d hosts: the twin has only %s",
		len(hostsOf), len(clusters), len(t.leftOut), strings.Join(kept, ", "))
	t.noteDifference("%s", t.SampleNote)
}

// postgresClusters returns the clusters in the order of the inventory. Without pg_cluster, the scope of a
// host's Patroni says which one it belongs to.
func (t *Twin) postgresClusters() (names []string, hostsOf map[string][]capture.Host) {
	hostsOf = map[string][]capture.Host{}
	for _, pg := range t.group.Postgres {
		h := t.Host(pg.Host)
		if h == nil {
			continue
		}
		name := pg.Cluster
		entry, _ := t.group.Other(pg.Host)
		at := slices.IndexFunc(h.Clients, func(c capture.Client) bool { return c.Scope != "" })
		if at >= 0 && !entry.IsSet("pg_cluster") {
			name = h.Clients[at].Scope
		}
		if hostsOf[name] == nil {
			names = append(names, name)
		}
		hostsOf[name] = append(hostsOf[name], *h)
	}
	return names, hostsOf
}

// LeavesOut reports whether a host of the capture is not in the twin.
func (t *Twin) LeavesOut(host string) bool { return t.leftOut[host] }

func (t *Twin) removeLeftOut() {
	t.Hosts = slices.DeleteFunc(t.Hosts, func(h capture.Host) bool { return t.LeavesOut(h.Name) })
	t.Diagnoses = slices.DeleteFunc(slices.Clone(t.Diagnoses), func(d capture.Diagnosis) bool { return t.LeavesOut(d.Host) })
	t.Admin.Pending = slices.DeleteFunc(slices.Clone(t.Admin.Pending), t.LeavesOut)
	t.Inventory = t.withoutLeftOut(t.Inventory)
}

// withoutLeftOut also drops the groups that lose all their hosts.
func (t *Twin) withoutLeftOut(g capture.Group) capture.Group {
	own := capture.Group{Vars: g.Vars, Children: map[string]capture.Group{}}
	own.Hosts = slices.DeleteFunc(slices.Clone(g.Hosts), func(h capture.Entry) bool { return t.LeavesOut(h.Name) })
	for name, child := range g.Children {
		rest := t.withoutLeftOut(child)
		if len(child.Hosts) == 0 || len(rest.Hosts)+len(rest.Children) > 0 {
			own.Children[name] = rest
		}
	}
	return own
}
