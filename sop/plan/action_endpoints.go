package plan

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/internal/text/diff"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Refresh updates the endpoints in an existing file on a host, and preserves every other
// byte.
type Refresh struct {
	Host    string
	File    view.File
	Without []string // hosts whose members are omitted
	With    []string // hosts whose members will be voters by then
	At      string   // path, if it differs from File.Path
	// AsWanted lists the members with the inventory's ports and names, which they will have by then.
	AsWanted bool
	// BeforeReload records that Patroni has to be reloaded afterwards, so that a run which continues does that.
	BeforeReload bool
}

// RefreshPath returns the file's path on the host.
func RefreshPath(a Refresh) string { return cmp.Or(a.At, a.File.Path()) }

func (a Refresh) String() string {
	return fmt.Sprintf("update the endpoints in %s on %s", RefreshPath(a), a.Host)
}

// ByHand implements Act.
func (a Refresh) ByHand(v view.View) []string {
	line := shell.Sprintf("vi %s", RefreshPath(a))
	switch a.File {
	case view.EnvFile:
		line += "   # ETCDCTL_ENDPOINTS=" + strings.Join(WantedEndpoints(a, v), ",")
	case view.PatroniConf, view.PatronictlConf:
		line += "   # etcd3.hosts"
	case view.VIPConf:
		line += "   # dcs-endpoints"
	case OtherClientConf:
		line += "   # " + strings.Join(WantedEndpoints(a, v), ",")
	default:
		form := v.LayoutOn(a.Host).Form
		line += initialClusterComment(form, initialCluster(WantedPeers(a, v)), "existing")
	}
	return []string{CommandOnHost(v, a.Host, line)}
}

// Effects implements Act.
func (a Refresh) Effects(view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: RefreshPath(a), Role: EndpointFile}}
}

func (a Refresh) traits() ActionTraits {
	t := fileEditTraits(ActRefreshEndpoints, a.Host, a.reobserve())
	t.CommitsChange = a.AsWanted
	return t
}

// Diff returns the change to a client's file. It is empty if nothing changes or the change
// is not known yet.
func (a Refresh) Diff(v view.View) string {
	f := v.HostOrZero(a.Host).Facts.Files[RefreshPath(a)]
	if !isClientConfig(a.File) || !f.Exists {
		return ""
	}
	after, err := RefreshedContent(v, f.Content, a)
	if err != nil {
		return ""
	}
	return diff.Masked(RefreshPath(a), f.Content, after)
}

// WantedEndpoints returns the endpoints that the file must list: all voters and no learners. Dead
// voters are included because they may come back.
func WantedEndpoints(a Refresh, v view.View) []string {
	v = a.withNewAddresses(v)
	urls := v.VoterURLs(a.Without...)
	for _, h := range a.With {
		urls = append(urls, v.ClientURL(h))
	}
	for _, m := range v.Voters() {
		for i, u := range urls {
			if a.AsWanted && slices.Contains(view.ReachableClientURLs(v, m), u) {
				urls[i] = atWantedPort(v, v.HostOf(m), u)
			}
		}
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// listedHosts returns the sorted hosts of the voters that the file must list.
func (a Refresh) listedHosts(v view.View) []string {
	hosts := slices.Clone(a.With)
	for _, m := range v.Voters() {
		if name := v.HostOf(m); !slices.Contains(a.Without, name) {
			hosts = append(hosts, name)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// withNewAddresses does not apply to a removal, which may name its member by the old address.
func (a Refresh) withNewAddresses(v view.View) view.View {
	if len(a.Without) > 0 {
		return v
	}
	return view.WithNewAddresses(v)
}

// atWantedPort returns what becomes of a client URL of the member on a host.
func atWantedPort(v view.View, name, url string) string {
	if !slices.Contains(v.RolloutClientPorts(name), view.EndpointPort(url)) {
		return url
	}
	return view.AtPort(url, view.EndpointPort(view.InstallationOn(v, name).Wanted.ClientURL))
}

// WantedPeers returns the members that an etcd.conf must list.
func WantedPeers(a Refresh, v view.View) []config.Peer {
	all := initialPeers(a.withNewAddresses(v), a.With, a.Without...)
	for _, h := range a.With {
		if !slices.ContainsFunc(all, func(p config.Peer) bool { return p.URL == v.PeerURL(h) }) {
			all = append(all, config.Peer{Name: v.MemberName(h), URL: v.PeerURL(h)})
		}
	}
	for _, h := range v.Wanted.Hosts {
		in := view.InstallationOn(v, h.Name)
		if i := slices.Index(all, config.Peer{Name: in.Name, URL: in.PeerURL}); a.AsWanted && i >= 0 {
			all[i] = config.Peer{Name: in.Wanted.Name, URL: in.Wanted.PeerURL}
		}
	}
	sortPeers(all)
	return all
}

// initialPeers returns the initial-cluster of a View: every member, except those on the hosts in
// without. Members on joining hosts get the names that they will have.
func initialPeers(v view.View, joining []string, without ...string) []config.Peer {
	var all []config.Peer
	for _, m := range v.Members {
		h := v.HostOf(m)
		if slices.Contains(without, h) {
			continue
		}
		name := m.Name
		if name == "" || slices.Contains(joining, h) {
			name = v.MemberName(h)
		} else if v.SharesName(m) { // etcd would take both for one member, and matches by URL
			name += "-" + view.ID(m.ID)
		}
		for _, u := range m.PeerURLs {
			all = append(all, config.Peer{Name: name, URL: u})
		}
	}
	sortPeers(all)
	return all
}

func sortPeers(all []config.Peer) {
	slices.SortFunc(all, func(a, b config.Peer) int { return strings.Compare(a.Name+a.URL, b.Name+b.URL) })
}

// editPeers sets the member list and the state "existing" in a configuration.
func editPeers(in *member.Installation, content []byte, peers []config.Peer) ([]byte, error) {
	state := config.StateExisting
	now, err := in.Configured()
	switch {
	case in.Next.Values["discovery-srv"]+in.Next.Values["discovery"]+in.Next.Values["discovery-endpoints"] != "":
		return content, nil // etcd exits if it has initial-cluster too
	case in.Form == config.YAML:
		return config.EditMember(content, config.MemberEdit{Initial: &peers, State: &state})
	case in.Problem != nil:
		return nil, in.Problem
	case err != nil:
		return content, nil // a package's file
	}
	changes := settings.Values{}
	if sortPeers(now.Initial); !slices.Equal(now.Initial, peers) {
		changes = RenderedSettings(config.Member{Initial: peers})
	}
	if now.State != state {
		changes["initial-cluster-state"] = state
	}
	maps.DeleteFunc(changes, func(key, _ string) bool { return !in.Editable(content, key) }) // a member with data ignores both
	return in.Edit(content, changes)
}

// withOwnPort gives some endpoints in a text the wanted port of the member on a host.
func withOwnPort(v view.View, name string, content []byte, endpoints []string) []byte {
	for _, e := range endpoints {
		address := view.WithoutScheme(e)
		content = []byte(member.ReplaceWord(string(content), address, atWantedPort(v, name, address)))
	}
	return content
}

// etcdctlEndpoints matches etcdctl's variable in a member's environment file, where kubespray has it.
var etcdctlEndpoints = regexp.MustCompile(`(?m)^(?:export +)?ETCDCTL_ENDPOINTS=.*`)

// editEtcdctlEndpoints replaces the old client ports in that variable.
func editEtcdctlEndpoints(v view.View, name string, content []byte) []byte {
	return etcdctlEndpoints.ReplaceAllFunc(content, func(line []byte) []byte {
		return withOwnPort(v, name, line, view.OldEndpointsOn(v, name))
	})
}

// editPatroniEndpoints updates the endpoints in a Patroni file. Where the file has room for one
// member only, a running one is preferred.
func editPatroniEndpoints(v view.View, content []byte, a Refresh) ([]byte, error) {
	have, _ := config.PatroniEndpoints(content) // EditPatroni reports the error
	if followsOwnPort(v, a, have) {
		return withOwnPort(v, a.Host, content, have), nil
	}
	endpoints := WantedEndpoints(a, v)
	if PatroniReading(v.HostOrZero(a.Host), RefreshPath(a)).Etcd.ByURL {
		running := slices.DeleteFunc(slices.Clone(endpoints), func(e string) bool { return CountLiveVotersIn(v, []string{e}, nil) == 0 })
		endpoints = append(running, slices.DeleteFunc(endpoints, func(e string) bool { return slices.Contains(running, e) })...)
	}
	for _, m := range v.Members { // a member that is listed by its host's name stays so
		var urls, hostNames []string
		for _, name := range view.URLsNamingMember(v, m, a.Host) {
			if view.WithoutScheme(name) == name {
				hostNames = append(hostNames, name)
			} else if !view.IsHostLocal(name) {
				urls = append(urls, name)
			}
		}
		at := slices.IndexFunc(endpoints, func(e string) bool { return slices.Contains(urls, e) })
		listed := slices.IndexFunc(hostNames, func(name string) bool { return slices.Contains(have, name) })
		if at >= 0 && listed >= 0 && !config.MeetsCluster(have, urls) {
			scheme := strings.TrimSuffix(endpoints[at], view.WithoutScheme(endpoints[at]))
			endpoints[at] = scheme + view.AtPort(hostNames[listed], view.EndpointPort(endpoints[at]))
		}
	}
	return config.EditPatroni(content, endpoints)
}

// RefreshedContent returns the content of a file with the endpoints or peers that a Refresh wants in
// it.
func RefreshedContent(v view.View, content []byte, a Refresh) ([]byte, error) {
	switch a.File {
	case view.EnvFile:
		if have, _ := EndpointsIn(a.File, content); followsOwnPort(v, a, have) {
			return withOwnPort(v, a.Host, content, have), nil
		}
		return config.EditClientEnv(content, WantedEndpoints(a, v))
	case view.PatroniConf, view.PatronictlConf:
		return editPatroniEndpoints(v, content, a)
	case OtherClientConf:
		return clients.EditLists(content, KnownURLs(v, a.Host), WantedEndpoints(a, v))
	case view.VIPConf:
		return config.EditVIPManager(content, WantedEndpoints(a, v))
	}
	if a.AsWanted {
		content = editEtcdctlEndpoints(v, a.Host, content)
	}
	return editPeers(view.InstallationOn(v, a.Host), content, WantedPeers(a, v))
}
