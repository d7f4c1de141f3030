package recovery

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/view"
)

// A site is the instances on all hosts.
type site struct {
	view view.View
	*index
}

// An index has the instances on the Hosts of one View.
type index struct {
	byPrefix map[string][]Instance
	// These have the same instances: by host, by the address that they advertise, and by pg_cluster.
	byHost, byAddress, byCluster map[string][]Instance
	unplaced                     []Instance // their scope is unknown
	absent                       []Instance

	hosts   []string
	hasHost map[string]bool
	aliases map[string]int // the first of the hosts that has an address or a name
	// whole is set for a focused View. It has the other hosts, so that each search covers the whole site.
	whole *index
}

func readSite(v view.View) site { return site{v, view.Derive(v, indexOf)} }

func indexOf(v view.View) *index {
	s := emptySite(v)
	if focus := v.Focus; focus != nil {
		s.whole = readSite(*focus.Site).index
	}
	for _, h := range v.Hosts {
		if h.Reachable() {
			s.addInstancesOn(h)
		} else if mayHavePatroni(v, h.Name) {
			s.unplaced = append(s.unplaced, Instance{Host: h.Name, Unread: errSilent})
		}
	}
	return s.index
}

// emptySite has the hosts of a View, and no instances yet.
func emptySite(v view.View) site {
	s := site{v, &index{
		byPrefix:  map[string][]Instance{},
		byHost:    map[string][]Instance{},
		byAddress: map[string][]Instance{},
		byCluster: map[string][]Instance{},
		hasHost:   map[string]bool{},
		aliases:   map[string]int{},
	}}
	for _, h := range v.Hosts {
		s.addHost(h.Name)
	}
	return s
}

func (s *site) addHost(name string) {
	spec := s.view.Spec(name)
	for _, alias := range aliasesOf(s.view, name, spec.IP, spec.Addr) {
		if _, isTaken := s.aliases[alias]; !isTaken {
			s.aliases[alias] = len(s.hosts)
		}
	}
	s.hosts = append(s.hosts, name)
	s.hasHost[name] = true
}

// search returns one of the lists of an index for the whole site. The caller may change it.
func (x *index) search(list func(*index) []Instance) []Instance {
	found := slices.Clone(list(x))
	if x.whole == nil {
		return found
	}
	for _, i := range list(x.whole) {
		if !x.hasHost[i.Host] {
			found = append(found, i)
		}
	}
	return found
}

func (x *index) inScope(prefix string) []Instance {
	return x.search(func(x *index) []Instance { return x.byPrefix[prefix] })
}

// outside is search without the instances of one scope. The others are in the order of their prefixes.
func (x *index) outside(prefix string, list func(*index) []Instance) []Instance {
	found := slices.DeleteFunc(x.search(list), func(i Instance) bool { return i.Config.Prefix == prefix })
	slices.SortStableFunc(found, func(a, b Instance) int { return strings.Compare(a.Config.Prefix, b.Config.Prefix) })
	return found
}

// othersOn returns the instances on a host that are in another scope.
func (x *index) othersOn(host, prefix string) []Instance {
	return x.outside(prefix, func(x *index) []Instance { return x.byHost[host] })
}

// hostWith returns the first host that has one of some addresses or names.
func (x *index) hostWith(aliases []string) (host string, found bool) {
	x = cmp.Or(x.whole, x)
	first := len(x.hosts)
	for _, alias := range aliases {
		if at, isKnown := x.aliases[alias]; isKnown {
			first = min(first, at)
		}
	}
	if first == len(x.hosts) {
		return "", false
	}
	return x.hosts[first], true
}

func (s *site) addInstancesOn(h view.HostView) {
	hasInstance := false
	for _, config := range h.PatroniInstances() {
		if i := ReadInstance(s.view, h, config); !i.isOnlyAFile() {
			hasInstance = true
			s.add(i)
		}
	}
	if _, listed := s.view.Wanted.PostgresOn(h.Name); listed && !hasInstance {
		s.absent = append(s.absent, Instance{Host: h.Name, isAbsent: true})
	}
}

// isOnlyAFile is true for a valid configuration without a data directory, for which no Patroni answers.
func (i Instance) isOnlyAFile() bool {
	hasNoDataDir := i.Config.DataDir == "" && i.Config.Unreadable == nil
	return hasNoDataDir && !i.Answers()
}

func (s *site) add(i Instance) {
	usesOtherStore := i.Config.Store != "" && !i.Config.UsesEtcd()
	if usesOtherStore {
		return
	}
	if prefix := i.Config.Prefix; prefix != "" {
		s.byPrefix[prefix] = append(s.byPrefix[prefix], i)
		s.byHost[i.Host] = append(s.byHost[i.Host], i)
		s.byAddress[i.advertisedHost()] = append(s.byAddress[i.advertisedHost()], i)
		if pg, _ := s.view.Wanted.PostgresOn(i.Host); s.view.IsPigstyPostgres(i.Host) {
			s.byCluster[pg.Cluster] = append(s.byCluster[pg.Cluster], i)
		}
		return
	}
	mayHaveData := i.hasData() || i.Unread != nil
	if mayHaveData || i.PatroniRuns {
		i.Unread = cmp.Or(i.Unread, view.CheckReadableOn(s.view, i.Host, i.Config.Path), i.Config.Unreadable)
		s.unplaced = append(s.unplaced, i)
	}
}

// mayHavePatroni reports whether there is a sign of Patroni for a host that cannot be asked. Without
// Pigsty's variables, a Patroni beside one member is such a sign for the other members.
func mayHavePatroni(v view.View, name string) bool {
	if _, listed := v.Wanted.PostgresOn(name); listed {
		return true
	}
	if view.CurrentHost(v, name) != name {
		return false
	}
	_, isMember := v.Wanted.Host(name)
	isFormerHost := slices.ContainsFunc(v.FormerHosts(), func(c view.ClientHost) bool { return c.Name == name })
	if !isMember && !isFormerHost {
		return false
	}
	for _, other := range v.Wanted.Hosts {
		hasPatroni := len(v.HostOrZero(other.Name).PatroniInstances()) > 0
		if hasPatroni && !v.IsPigstyPostgres(other.Name) {
			return true
		}
	}
	return false
}
