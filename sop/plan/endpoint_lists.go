package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/view"
)

// References are the files with endpoint lists: etcd.conf, etcdctl's environment, and the
// files of other clients. Only the endpoints in them are edited. A file that would not change
// is not written, and then nothing is reloaded or restarted.
//
// The inventory does not say which PostgreSQL cluster uses which etcd cluster. A client's file
// belongs to this cluster if its current endpoints include one of the members. Other files are
// not changed.

// An EndpointChange describes the new endpoint lists: the current voters, minus the hosts in without,
// plus the hosts in with. Dead voters are included, because they may come back. Learners are
// never included.
type EndpointChange struct {
	Without            []string // hosts whose members are left out
	With               []string // hosts whose members will be voters by then
	Departing          []string // hosts in without on which etcdctl's environment is still updated
	RestartVIPManagers bool     // restart every vip-manager that runs with a different list
	AsWanted           bool     // see Refresh
	ReloadsPatroni     bool     // as reloadConfig does; Patroni takes no endpoint from that
	NewCluster         bool     // no member runs yet, so a list that stays the same needs no restart
}

// ListsThisCluster reports whether a file on a host lists any member of this cluster. Any other file
// belongs to a client of another cluster, and is not changed. On a host with a pending update,
// members that were removed by runs from this admin host count too, because the file may list
// no others.
func ListsThisCluster(v view.View, name string, f view.File, content []byte) bool {
	if f == view.Conf {
		return true
	}
	endpoints, err := EndpointsIn(f, content)
	return err == nil && (config.MeetsCluster(endpoints, KnownURLs(v, name)) ||
		followsOwnPort(v, Refresh{Host: name, File: f, AsWanted: true}, endpoints))
}

// KnownURLs returns the client URLs that mean this cluster in a host's files. For a former host, or
// one with a pending update, they include those of removed members. A restore onto other hosts adds the old ones,
// and so does an unfinished change of addresses.
func KnownURLs(v view.View, name string) []string {
	var urls []string
	for _, m := range v.Members {
		urls = append(urls, view.URLsNamingMember(v, m, name)...)
	}
	for _, h := range v.Wanted.Hosts {
		urls = append(urls, v.ClientURL(h.Name))
	}
	if slices.Contains(v.Admin.PendingUpdates, name) || IsFormerHost(v, name) {
		for removed := range v.Admin.Removed {
			urls = append(urls, v.ClientURL(removed))
		}
	}
	return slices.Concat(urls, v.RestoreInProgress().OldEndpoints, v.OldClientURLs(v.AddressChanges()))
}

// listStatus is the relation of a client's file to this cluster.
type listStatus int

const (
	ListAbsent      listStatus = iota // no file, or the host was not observed
	ListForeign                       // lists another cluster, or no endpoints
	listLocalOnly                     // lists only the member on its own host; not changed
	ListProxied                       // lists no member, and reaches this cluster through a proxy; not changed
	ListOverridden                    // an acceptable override lists this cluster; not changed
	ListEditable                      // lists this cluster, and can be edited
	ListNotEditable                   // lists or may list this cluster, but cannot be edited
)

// ListStatusOf returns the standing of a client's file, and the reason if there is one.
func ListStatusOf(v view.View, a Refresh) (listStatus, error) {
	facts, err := view.HostFacts(v, a.Host)
	if err != nil {
		return ListAbsent, nil //nolint:nilerr // another safeguard reports an unreachable host
	}
	if why := view.CheckReadableIn(a.Host, facts, append(slices.Clone(facts.Units[ClientUnit(v, a)].EnvFiles), RefreshPath(a))...); why != nil {
		return ListNotEditable, why
	}
	if v.HostOrZero(a.Host).IsBehindProxy(RefreshPath(a)) {
		return ListProxied, nil
	}
	f := facts.Files[RefreshPath(a)]
	if o, found := FindOverride(v.HostOrZero(a.Host), RefreshPath(a)); found {
		own, _ := EndpointsIn(a.File, f.Content)
		return overrideStatus(v, a, o, own)
	}
	switch {
	case !f.Exists:
		return ListAbsent, nil
	case f.Problem != "":
		return ListNotEditable, fmt.Errorf("%s cannot be read: %s", RefreshPath(a), f.Problem)
	}
	endpoints, err := EndpointsIn(a.File, f.Content)
	switch {
	case errors.Is(err, config.ErrNoEndpoints):
		return ListForeign, fmt.Errorf("%s: %w", RefreshPath(a), err)
	case err != nil:
		return ListNotEditable, fmt.Errorf("%s: %w", RefreshPath(a), err)
	case a.File == OtherClientConf && !config.MeetsCluster(endpoints, KnownURLs(v, a.Host)):
		return ListForeign, fmt.Errorf("%s lists no member of this cluster", RefreshPath(a))
	case followsOwnPort(v, a, endpoints):
	case staysWithOwnMember(v, a, endpoints):
		return listLocalOnly, nil
	case listsOnlyLoopback(v, a.Host, endpoints) && hadMemberOnHost(v, a):
		return ListNotEditable, fmt.Errorf("%s lists %s, the member on the same host, which is being removed or has been removed", RefreshPath(a), strings.Join(endpoints, ", "))
	case !config.MeetsCluster(endpoints, KnownURLs(v, a.Host)):
		return ListForeign, fmt.Errorf("%s lists %s and no member of this cluster", RefreshPath(a), strings.Join(endpoints, ", "))
	}
	if _, err := RefreshedContent(v, f.Content, a); err != nil {
		return ListNotEditable, fmt.Errorf("%s: %w", RefreshPath(a), err)
	}
	return ListEditable, nil
}

// staysWithOwnMember reports whether a client is meant to list only the member on its own host.
func staysWithOwnMember(v view.View, a Refresh, endpoints []string) bool {
	listsOnlyOwn := listsOnlyLoopback(v, a.Host, endpoints) || usesOwnMember(v, a, endpoints)
	return listsOnlyOwn && IsMemberHost(v, a.Host) && !slices.Contains(a.Without, a.Host)
}

// followsOwnPort reports whether such a client is a Patroni or etcdctl whose member changes its port.
func followsOwnPort(v view.View, a Refresh, endpoints []string) bool {
	changesPort := a.AsWanted && len(v.RolloutClientPorts(a.Host)) > 0
	canFollow := a.File == view.PatroniConf || a.File == view.EnvFile
	return changesPort && canFollow && staysWithOwnMember(v, a, endpoints)
}

// listsOnlyLoopback reports whether endpoints lists only the member on the client's own host, by a
// loopback address. That does not show which other members the client can reach, or whether it
// can use TLS, so such a list must be edited by hand.
func listsOnlyLoopback(v view.View, name string, endpoints []string) bool {
	ports := append([]int{v.Spec(name).ClientPort}, v.RolloutClientPorts(name)...)
	return len(endpoints) > 0 && !slices.ContainsFunc(endpoints, func(e string) bool {
		return !view.IsHostLocal(e) || view.IsWildcard(e) || !slices.Contains(ports, view.EndpointPort(e))
	})
}

// usesOwnMember reports whether etcd3.host names the member on Patroni's own host, as in
// Percona's guide. Patroni discovers the others from it.
func usesOwnMember(v view.View, a Refresh, endpoints []string) bool {
	m, _ := v.At(a.Host)
	if a.File != view.PatroniConf || len(endpoints) != 1 || !ListsMember(v, endpoints, a.Host, m) {
		return false
	}
	return PatroniReading(v.HostOrZero(a.Host), RefreshPath(a)).Etcd.OneHost
}

// hadMemberOnHost reports whether the member on a's host is being removed, or was removed by a run
// from this admin host.
func hadMemberOnHost(v view.View, a Refresh) bool {
	_, removed := v.Admin.Removed[a.Host]
	return removed || slices.Contains(a.Without, a.Host)
}

// CountLiveVotersIn counts the live voters in endpoints, except those on the hosts in without.
func CountLiveVotersIn(v view.View, endpoints, without []string) (n int) {
	for _, m := range v.LivingVoters() {
		if !slices.Contains(without, v.HostOf(m)) && config.MeetsCluster(endpoints, view.ReachableClientURLs(v, m)) {
			n++
		}
	}
	return n
}

// RefreshFor returns the action that applies the change to a client's file.
func (c EndpointChange) RefreshFor(name string, client clients.Client) Refresh {
	a := Refresh{Host: name, File: ClientFileKinds[client.Kind], Without: c.Without, With: c.With, AsWanted: c.AsWanted}
	if client.Path != a.File.Path() {
		a.At = client.Path
	}
	return a
}

// ListsMember reports whether the endpoints of a client on a host include a member.
func ListsMember(v view.View, endpoints []string, on string, m view.Member) bool {
	local := func(e string) bool { return v.HostOf(m) == on && listsOnlyLoopback(v, on, []string{e}) }
	return config.MeetsCluster(endpoints, view.URLsNamingMember(v, m, on)) || slices.ContainsFunc(endpoints, local)
}
