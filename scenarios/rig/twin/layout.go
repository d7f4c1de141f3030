package twin

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
)

// Layout describes the twin to checks and faults, with the addresses of a lab. It is nil if the
// inventory and Pigsty's defaults say the same.
func (t *Twin) Layout(here func(string) string) *layout.Cluster {
	template := t.templateHost()
	in := template.Installation
	hasPigstyFiles := in.Conf == config.Pigsty().Conf && in.TLS == pigstyTLS()
	if hasPigstyFiles && !slices.ContainsFunc(t.Hosts, t.differsFromInventory) {
		return nil
	}
	c := &layout.Cluster{Layout: layout.Layout{
		Name: "captured", Group: t.Group, User: in.User, DataDir: in.DataDir, Conf: in.Conf, CA: in.TLS.CA,
		Pairs:     []layout.Pair{keyPairPattern(*template)},
		NamedURLs: slices.ContainsFunc(t.Hosts, hasNamedURL),
		Clients:   t.layoutClients(),
	}}
	for _, h := range t.Hosts {
		if h.Member != nil {
			c.Members = append(c.Members, layoutHost(h, here))
		} else {
			c.Spares = append(c.Spares, layoutHost(h, here))
		}
	}
	return c
}

// differsFromInventory reports whether a host's address, URLs or data directory cannot be taken from the
// inventory.
func (t *Twin) differsFromInventory(h capture.Host) bool {
	if h.Name != h.Address {
		return true
	}
	in := h.Installation
	listed, isListed := t.group.Host(h.Name)
	if in == nil || !isListed {
		return false
	}
	hasListedURLs := in.PeerURL == t.group.PeerURL(listed) && in.ClientURL == t.group.ClientURL(listed)
	return !hasListedURLs || in.DataDir != listed.DataDir
}

func hasNamedURL(h capture.Host) bool {
	in := h.Installation
	return in != nil && (capture.HostIn(in.PeerURL) != h.Address || capture.HostIn(in.ClientURL) != h.Address)
}

// keyPairPattern returns the paths of a host's certificate and key, with HOST in place of its name.
func keyPairPattern(h capture.Host) layout.Pair {
	files := h.Installation.TLS
	if h.Hostname == "" {
		return layout.Pair{Cert: files.Cert, Key: files.Key}
	}
	pattern := strings.NewReplacer("-"+h.Hostname, "-HOST", "/"+h.Hostname+".", "/HOST.")
	return layout.Pair{Cert: pattern.Replace(files.Cert), Key: pattern.Replace(files.Key)}
}

// layoutClients returns each path of a client's file once.
func (t *Twin) layoutClients() (all []layout.Client) {
	for _, h := range t.Hosts {
		for _, c := range h.Clients {
			if !slices.ContainsFunc(all, func(known layout.Client) bool { return known.Path == c.Path }) {
				all = append(all, layout.Client{Path: c.Path, Single: len(c.Endpoints) == 1})
			}
		}
	}
	return all
}

func layoutHost(h capture.Host, here func(string) string) layout.Host {
	l := layout.Host{Address: here(h.Address), Listed: here(h.Name), Hostname: h.Hostname}
	if in := h.Installation; in != nil {
		l.Member = in.Name
		l.PeerURL = here(in.PeerURL)
		l.ClientURL = here(in.ClientURL)
	}
	return l
}
