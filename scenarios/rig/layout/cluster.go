package layout

import (
	"embed"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"text/template"
)

// A Cluster is a layout on particular hosts.
type Cluster struct {
	Layout
	Members []Host // the first members
	Spares  []Host
	// PreparedSpares makes Install give the spare hosts the programs and the user. A script cannot download
	// etcd in a lab. Otherwise only a package brings them, so that etcdrill's procedures must install them.
	PreparedSpares bool `json:"-"`

	running runningClients // zero except in InstallDatabase
}

// A Host is a host of a Cluster, with the identity that a member has there.
type Host struct {
	Address, Hostname  string
	Listed             string // its name in the inventory
	Member             string
	PeerURL, ClientURL string
}

// names returns the host name, and the other names that the inventory and the URLs have.
func (h Host) names() (names []string) {
	for _, name := range []string{h.Hostname, h.Listed, h.PeerURL, h.ClientURL} {
		if u, err := url.Parse(name); err == nil && u.Host != "" {
			name = u.Hostname()
		}
		if name != "" && name != h.Address && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// On places a layout on IPv4 addresses. Hosts are numbered in the order given.
func (l Layout) On(members, spares []string) *Cluster {
	var hosts []Host
	for i, address := range slices.Concat(members, spares) {
		h := Host{Address: address, Listed: address, Hostname: fmt.Sprintf(l.Hostname, l.First+i), Member: fmt.Sprintf(l.MemberName, l.First+i)}
		scheme, at := "http://", address
		if l.TLS() {
			scheme = "https://"
		}
		if l.NamedURLs {
			at = h.Hostname
		}
		if l.Aliases {
			h.Listed = h.Hostname
		}
		h.PeerURL, h.ClientURL = scheme+at+":2380", scheme+at+":2379"
		hosts = append(hosts, h)
	}
	return &Cluster{Layout: l, Members: hosts[:len(members)], Spares: hosts[len(members):]}
}

// Hosts returns the first members and the spare hosts. A nil Cluster has none.
func (c *Cluster) Hosts() []Host {
	if c == nil {
		return nil
	}
	return slices.Concat(c.Members, c.Spares)
}

// Host finds a host by its address or its host name.
func (c *Cluster) Host(name string) (Host, bool) {
	for _, h := range c.Hosts() {
		if name == h.Address || slices.Contains(h.names(), name) {
			return h, true
		}
	}
	return Host{}, false
}

// Addresses returns the address of each host name.
func (c *Cluster) Addresses() map[string]string {
	if c == nil {
		return nil
	}
	all := map[string]string{}
	for _, h := range c.Hosts() {
		for _, name := range h.names() {
			all[name] = h.Address
		}
	}
	return all
}

// HostsFile returns the content of /etc/hosts.
func (c *Cluster) HostsFile() string {
	text := "127.0.0.1 localhost\n::1 localhost\n"
	for _, h := range c.Hosts() {
		if names := h.names(); len(names) > 0 {
			text += h.Address + " " + strings.Join(names, " ") + "\n"
		}
	}
	return text
}

// InitialCluster returns the value of initial-cluster.
func (c *Cluster) InitialCluster() string {
	var peers []string
	for _, h := range c.Members {
		peers = append(peers, h.Member+"="+h.PeerURL)
	}
	return strings.Join(peers, ",")
}

// Expand replaces HOST in a path or a name of the layout.
func (h Host) Expand(text string) string { return strings.ReplaceAll(text, "HOST", h.Hostname) }

// Inventory returns the inventory that a user of the layout has.
func (c *Cluster) Inventory() ([]byte, error) {
	text, err := c.render("inventory", Host{})
	return []byte(text), err
}

//go:embed templates
var templates embed.FS

// render executes one part of the layout's template: "inventory", "package" (the files that
// come with the programs), "member" (the files that make a host a member) or "database" (see InstallDatabase).
func (c *Cluster) render(part string, h Host) (string, error) {
	t, err := template.ParseFS(templates, "templates/"+c.Name+".tmpl")
	if err != nil {
		return "", err
	}
	var text strings.Builder
	err = t.ExecuteTemplate(&text, part, struct {
		*Cluster
		runningClients
		Self Host
	}{c, c.running, h})
	return strings.TrimPrefix(text.String(), "\n"), err
}
