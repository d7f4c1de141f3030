package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/system/hostlocal"
)

// A Survey has the ways to ask hosts and members.
type Survey struct {
	// Look inspects the host at an SSH destination.
	Look func(ctx context.Context, addr string, q host.Question) (host.Facts, error)
	// List reads the member list at a client URL.
	List func(ctx context.Context, clientURL string) ([]member.Listed, error)
	// Locate returns the SSH destination for a host in a URL, given the first host's /etc/hosts.
	Locate func(ctx context.Context, name string, hostsFile []byte) string
	Unit   string // "" to find it
}

// A Host is the host of one member.
type Host struct {
	Name, Addr                 string // as in its peer URL; for SSH
	Member, PeerURL, ClientURL string
	Reading                    member.Reading
	Facts                      host.Facts
	Problem                    error // why its installation is unknown
	HasPatroni                 bool  // the caller sets it
}

// A Cluster is the result of a survey.
type Cluster struct {
	Hosts    []*Host // sorted by member name; until then, the one that the survey started from is first
	Listed   bool    // they are from the member list
	Warnings []string
	// DatabaseHosts are the addresses in Patroni's keys that no member's host has. The caller sets them.
	DatabaseHosts []string
	unit          string // set if the inventory has to name it
}

const hostsFile = "/etc/hosts"

var errNoMember = errors.New("no etcd member is configured in a systemd unit there")

// From finds the cluster of the member on a host.
func (s Survey) From(ctx context.Context, addr string) (*Cluster, error) {
	first := &Host{Addr: addr}
	if err := s.read(ctx, first); err != nil {
		return nil, err
	}
	in := first.Reading
	first.Member, first.PeerURL, first.ClientURL = in.Name, cmp.Or(in.PeerURL, "http://localhost:2380"), in.ClientURL
	c := &Cluster{Hosts: []*Host{first}, unit: s.Unit}

	list, why := s.list(ctx, c.Hosts)
	if why != nil {
		for i := 0; i < len(c.Hosts); i++ {
			if h := c.Hosts[i]; h.Problem == nil && !h.otherCluster(first) {
				s.add(ctx, c, h.initialCluster())
			}
		}
		c.leaveOutFormerMembers()
		list, _ = s.list(ctx, c.Hosts[1:]) // the first error is reported
	}
	if c.Listed = len(list) > 0; c.Listed {
		c.Warnings = nil
		isFirst := func(h *Host) bool { return h.Addr == addr } // the list may have its peer URL on localhost
		if c.Hosts = s.add(ctx, c, list); !slices.ContainsFunc(c.Hosts, isFirst) {
			c.warn("%s is left out: it is not in the member list.", addr)
		}
	} else {
		c.warn("The member list could not be read, so these hosts are from initial-cluster in the members' configurations, "+
			"which may be out of date. Check them with status. The reason: %v", why)
		c.warnOfOtherPeers()
	}
	return c, cmp.Or(ctx.Err(), c.nameHosts())
}

func (c *Cluster) warn(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

// read finds the installation on a host. Each answer may name further files.
func (s Survey) read(ctx context.Context, h *Host) error {
	expected := member.Installation{Layout: config.Pigsty(), PeerURL: h.PeerURL}
	expected.Unit = cmp.Or(s.Unit, expected.Unit)
	asked := host.Question{Units: []string{expected.Unit}, Files: []string{hostsFile}, Globs: member.UnitPatterns(),
		Processes: []string{member.Program}, System: true, Addrs: true}
	const rounds = 12
	for range rounds {
		var err error
		if h.Facts, err = s.Look(ctx, h.Addr, asked); err != nil {
			return err
		}
		h.Reading = member.Read(h.Addr, h.Facts, expected, s.Unit != "" && h.PeerURL == "") // another host has its own name for it
		if r := h.Reading; r.Origin != member.FromHost && len(r.Others) == 1 && s.Unit == "" && h.PeerURL == "" {
			only := expected
			only.Unit = r.Others[0]
			h.Reading = member.Read(h.Addr, h.Facts, only, true)
			member.Extend(&h.Reading.Needed, r.Needed)
		}
		r := h.Reading
		if r.CA != "" {
			member.Extend(&r.Needed, host.Question{Dirs: []string{path.Dir(r.CA)}, Files: []string{r.CA, r.Cert}})
		}
		if port, err := strconv.Atoi(parse(r.PeerURL).Port()); err == nil {
			asked.Callers = []int{port}
		}
		if member.AsksNothing(member.Extend(&asked, r.Needed)) {
			break
		}
	}
	switch r := h.Reading; {
	case r.Origin == member.FromHost:
		return nil
	case len(r.Others) > 0:
		return fmt.Errorf("it has members in %s; choose one with -unit", strings.Join(r.Others, " and "))
	case h.Facts.Units[r.Unit].Runs() && member.ListensOnlyOnLocalhost(r):
		return fmt.Errorf("its etcd listens only on localhost; %s", member.HowToListen(r))
	case r.Opaque || h.Facts.Units[r.Unit].Runs():
		return fmt.Errorf("read the member's URLs from %s: %w", r.Unit, cmp.Or(r.Problem, errors.New("it sets none that other hosts can use")))
	}
	return errNoMember
}

// list returns the member list from the first host that gives it.
func (s Survey) list(ctx context.Context, hosts []*Host) ([]member.Listed, error) {
	err := errors.New("the member has no client URL for other hosts")
	for _, h := range hosts {
		if !isLocal(h.ClientURL) { // that would be another etcd, on the admin host
			var list []member.Listed
			if list, err = s.List(ctx, h.ClientURL); err == nil {
				return list, nil
			}
		}
	}
	return nil, err
}

// add returns the hosts of some members. It reads those that the cluster did not have yet.
func (s Survey) add(ctx context.Context, c *Cluster, members []member.Listed) (hosts []*Host) {
	first := c.Hosts[0]
	var wg sync.WaitGroup
	for _, m := range members {
		at := slices.IndexFunc(c.Hosts, func(h *Host) bool { return slices.Contains(m.PeerURLs, h.PeerURL) })
		if at < 0 {
			at, c.Hosts = len(c.Hosts), append(c.Hosts, &Host{Member: m.Name, PeerURL: remote(m.PeerURLs)})
			h := c.Hosts[at]
			wg.Go(func() {
				if h.Addr = first.Addr; !isLocal(h.PeerURL) {
					h.Addr = s.Locate(ctx, parse(h.PeerURL).Hostname(), first.Facts.Files[hostsFile].Content)
				}
				h.Problem = s.read(ctx, h)
			})
		}
		hosts = append(hosts, c.Hosts[at])
	}
	wg.Wait()
	for i, h := range hosts {
		h.Member, h.ClientURL = cmp.Or(h.Reading.Name, members[i].Name), cmp.Or(remote(members[i].ClientURLs), h.Reading.ClientURL)
		if c.Listed {
			h.Member = cmp.Or(members[i].Name, h.Member)
		}
	}
	return hosts
}

func (h *Host) initialCluster() (all []member.Listed) {
	urls := map[string][]string{}
	for _, item := range textfmt.Items(h.Reading.Values["initial-cluster"]) {
		if name, u, ok := strings.Cut(item, "="); ok {
			urls[name] = append(urls[name], u)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(urls)) {
		all = append(all, member.Listed{Name: name, PeerURLs: urls[name]})
	}
	return all
}

// clusterID is zero if the host has no data that can be read.
func (h *Host) clusterID() uint64 {
	id, _ := datadir.Identify(h.Facts.Dirs[cmp.Or(h.Reading.WALDir, h.Reading.DataDir)].WALHead)
	return id.Cluster
}

func (h *Host) otherCluster(than *Host) bool {
	a, b := h.clusterID(), than.clusterID()
	return a != 0 && b != 0 && a != b
}

func (c *Cluster) leaveOutFormerMembers() {
	first := c.Hosts[0]
	c.Hosts = slices.DeleteFunc(c.Hosts, func(h *Host) bool {
		switch {
		case errors.Is(h.Problem, errNoMember):
			c.warn("%s is in initial-cluster, and is left out: %v.", h.Addr, h.Problem)
		case h.otherCluster(first):
			c.warn("%s is in initial-cluster, and is left out: its data belongs to cluster %x.", h.Addr, h.clusterID())
		default:
			return false
		}
		return true
	})
}

// warnOfOtherPeers finds members that joined after the configurations were written.
func (c *Cluster) warnOfOtherPeers() {
	var known []string
	for _, h := range c.Hosts {
		known = append(append(known, parse(h.PeerURL).Hostname(), h.Addr), h.Facts.Addrs...)
	}
	for _, h := range c.Hosts {
		for _, caller := range slices.Concat(slices.Collect(maps.Values(h.Facts.Callers))...) {
			if ip, _, err := net.SplitHostPort(caller); err == nil && !hostlocal.Is(ip) && !slices.Contains(known, ip) {
				known = append(known, ip)
				c.warn("%s is connected to the peer port of %s, and may be a further member. If it is, give its address to inventory:init.", ip, h.Addr)
			}
		}
	}
}

func (c *Cluster) nameHosts() error {
	slices.SortStableFunc(c.Hosts, func(a, b *Host) int { return cmp.Or(len(a.Member)-len(b.Member), strings.Compare(a.Member, b.Member)) })
	for i, h := range c.Hosts {
		if h.Name = parse(h.PeerURL).Hostname(); isLocal(h.PeerURL) {
			h.Name = h.Addr
		}
		if at := slices.IndexFunc(c.Hosts[:i], func(o *Host) bool { return o.Name == h.Name }); at >= 0 {
			return fmt.Errorf("the peer URLs %s and %s are on one host, but an inventory has one member per host", c.Hosts[at].PeerURL, h.PeerURL)
		}
		switch {
		case errors.Is(h.Problem, host.ErrUnreachable):
			c.warn("%s was not inspected: %v. If SSH needs another address, set its ansible_host.", h.Name, h.Problem)
		case h.Problem != nil:
			c.warn("%s: %v.", h.Name, h.Problem)
		case !c.Listed && !h.Facts.Units[h.Reading.Unit].Runs():
			c.warn("etcd does not run on %s, so its member may have been removed.", h.Name)
		}
	}
	return nil
}

// parse returns an empty URL for one that is not valid.
func parse(text string) *url.URL {
	u, _ := url.Parse(text)
	return cmp.Or(u, &url.URL{})
}

func isLocal(u string) bool { return hostlocal.InURL(parse(u).Hostname()) }

// remote returns the first URL that other hosts can use, or else the first.
func remote(urls []string) string {
	return cmp.Or(append(slices.DeleteFunc(slices.Clone(urls), isLocal), urls...)...)
}
