package view

import (
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// An inventory can be older than a move of its cluster. A removed member's host keeps etcdctl.sh, which lists the
// members that remained, and which every user can read. The journals of the admin host name them too.

// A Forward is an endpoint outside the inventory at which the cluster may be now.
type Forward struct {
	Endpoint string
	From     string // the former member's host that names it
}

// Forwards returns where the former members' hosts in the inventory say that the cluster went. There are none
// while a quorum of the inventory's hosts has etcd.
func Forwards(v View) (all []Forward) {
	if v.Linear || len(HostsShowingEtcd(v)) >= Quorum(len(v.Wanted.Hosts)) {
		return nil
	}
	for _, h := range v.Wanted.Hosts {
		if isRetired(v, h) {
			all = append(all, ForwardsIn(v, h.Name, v.HostOrZero(h.Name).Facts)...)
		}
		if v.Admin.ClusterID != 0 && isRecordedAsRemoved(v, h.Name) {
			all = append(all, recordedForwards(v, h.Name)...)
		}
	}
	return all
}

// ForwardsIn returns the endpoints in a host's etcdctl.sh that are neither on that host nor in the inventory.
func ForwardsIn(v View, name string, facts host.Facts) (all []Forward) {
	for _, endpoint := range clientEnvIn(facts).Endpoints {
		isOwn := IsHostLocal(endpoint) || HostOfURL(endpoint) == name
		isListed := slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return isOnHost(v, h, endpoint) })
		if isOwn || isListed {
			continue
		}
		if !strings.Contains(endpoint, "://") {
			scheme, _, _ := strings.Cut(v.ClientURL(AnyHost), ":")
			endpoint = scheme + "://" + endpoint
		}
		all = append(all, Forward{Endpoint: endpoint, From: name})
	}
	return all
}

// recordedForwards returns the hosts that runs on this admin host have added and not removed.
func recordedForwards(v View, from string) (all []Forward) {
	for _, name := range slices.Sorted(maps.Keys(v.Admin.Added)) {
		if !isInInventory(v, name) && !isRecordedAsRemoved(v, name) {
			all = append(all, Forward{Endpoint: v.ClientURL(name), From: from})
		}
	}
	return all
}

// isForwardedTo reports whether the cluster is known to have left the inventory for the host of an endpoint.
func isForwardedTo(v View, endpoint string) bool {
	all := Forwards(v)
	for _, h := range v.Wanted.Hosts {
		if isDeparting(v, h) && len(HostsShowingEtcd(v)) <= 1 { // a move was interrupted before it cleared the last host
			all = append(all, ForwardsIn(v, h.Name, v.HostOrZero(h.Name).Facts)...)
		}
	}
	return slices.ContainsFunc(all, func(f Forward) bool { return HostOfURL(f.Endpoint) == HostOfURL(endpoint) })
}

// isDeparting reports whether the etcdctl.sh of a host does not list that host.
func isDeparting(v View, h inventory.Host) bool {
	endpoints := clientEnvIn(v.HostOrZero(h.Name).Facts).Endpoints
	return !slices.ContainsFunc(endpoints, func(endpoint string) bool { return isOnHost(v, h, endpoint) })
}

// isRetired reports whether a host looks as the removal of its member leaves it. That needs no root.
func isRetired(v View, h inventory.Host) bool {
	facts, layout := v.HostOrZero(h.Name).Facts, v.LayoutOn(h.Name)
	if ShowsEtcd(facts, v.UnitName(h.Name), DataDirs(h)) {
		return false
	}
	isMasked := facts.Units[v.UnitName(h.Name)].Load == "masked"
	if facts.Files[layout.UnitPath()].Exists && !isMasked { // destroyCluster leaves the unit file
		return false
	}
	env := clientEnvIn(facts)
	isOtherEtcd := func(endpoint string) bool { return isOnHost(v, h, endpoint) && EndpointPort(endpoint) != h.ClientPort }
	if slices.ContainsFunc(env.Endpoints, isOtherEtcd) { // the file is that of a second cluster on this host
		return false
	}
	dir := facts.Dirs[h.DataDir]
	mayHaveOldData := len(dir.Aside) > 0 || IsPermissionProblem(dir.Problem)
	hasMemberEnv := env.CertFile != "" && env.CertFile == layout.Cert // a client's host has another certificate
	return mayHaveOldData || hasMemberEnv || facts.Files[config.KeptPath(layout.Conf)].Exists
}

// ShowsEtcd reports whether a host has a unit that runs or starts at boot, or a WAL that could be seen.
func ShowsEtcd(facts host.Facts, unit string, dirs []string) bool {
	if u := facts.Units[unit]; u.Runs() || u.Enabled == "enabled" {
		return true
	}
	return slices.ContainsFunc(dirs, func(dir string) bool { return facts.Dirs[dir].WAL })
}

// HostsShowingEtcd returns the hosts of the inventory for which ShowsEtcd holds, or that answer.
func HostsShowingEtcd(v View) (names []string) {
	for _, h := range v.Wanted.Hosts {
		if ShowsEtcd(v.HostOrZero(h.Name).Facts, v.UnitName(h.Name), DataDirs(h)) || ReportOn(v, h.Name).Answers() {
			names = append(names, h.Name)
		}
	}
	return names
}

// isRecordedAsRemoved reports whether this admin host has removed the member on a host, and not added one since.
func isRecordedAsRemoved(v View, name string) bool {
	at, removed := v.Admin.Removed[name]
	return removed && !v.Admin.Added[name].After(at)
}

func clientEnvIn(facts host.Facts) config.ClientEnv {
	env, _ := config.ParseClientEnv(facts.Files[config.EnvPath].Content) // one that cannot be read lists nothing
	return env
}

// isOnHost reports whether an endpoint has a name or an address of a host.
func isOnHost(v View, h inventory.Host, endpoint string) bool {
	facts := v.HostOrZero(h.Name).Facts
	names := []string{h.Name, h.Addr, h.IP, HostOfURL(v.ClientURL(h.Name)), facts.System.Hostname}
	return slices.Contains(names, HostOfURL(endpoint)) || slices.Contains(facts.Addrs, HostOfURL(endpoint))
}
