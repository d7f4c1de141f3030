package member

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A Cluster is all that is known about the hosts of one cluster.
type Cluster struct {
	Hosts   []Host   // new hosts in the order in which they join
	Members []Listed // empty if no member answers
	// Addresses are those of the host names in the member list.
	Addresses map[string][]string
	Mode      Mode
	// Reserved reports whether a member name belongs to a host with another address.
	Reserved func(name, address string) bool
}

// A Mode says what counts as a member's installation.
type Mode int

// The modes.
const (
	// AsFound takes the members as they are.
	AsFound Mode = iota
	// Recall lets configurations without data and kept copies count too, as for a purge.
	Recall
	// Relocate is Recall for a restore: etcd_data replaces a directory whose data is lost, as with its disk.
	Relocate
	// Vacate treats all members as taken down, for a plan that creates the inventory's cluster in their place.
	Vacate
	// Rebuild is Vacate for a new cluster that is laid out as the last one was.
	Rebuild
)

func (m Mode) countsLeftovers() bool { return m == Recall || m == Relocate || m == Rebuild }
func (m Mode) replacesMembers() bool { return m == Vacate || m == Rebuild }

// A Host is one host of a Cluster.
type Host struct {
	Spec     inventory.Host
	Outside  bool         // it is not in the inventory's group
	Declared Installation // from the inventory alone
	Previous Installation // from the last observation; zero at first
	Reading  Reading
	Facts    host.Facts
}

// A Listed is an entry of the member list.
type Listed struct {
	ID         uint64
	Name       string // empty until the member has started
	PeerURLs   []string
	ClientURLs []string
	AnswersOn  string   // inventory name of the host, if it is known
	AnswersAt  []string // the URLs at which it has answered
}

// Declared returns the installation that the inventory alone gives a host.
func Declared(g *inventory.Group, h inventory.Host) Installation {
	p := config.Pigsty()
	l := config.Layout{
		Unit: cmp.Or(g.Unit, p.Unit), Binary: cmp.Or(g.Binary, p.Binary), User: cmp.Or(g.User, p.User), Conf: cmp.Or(g.Conf, p.Conf),
		CA: cmp.Or(h.CAFile, g.CAFile, p.CA), Cert: cmp.Or(h.CertFile, g.CertFile, p.Cert), Key: cmp.Or(h.KeyFile, g.KeyFile, p.Key), TLS: g.Scheme != "http",
	}
	if l.Form = config.Form(cmp.Or(g.ConfForm, string(config.FormOf(l.Conf)))); l.Form == config.Flags {
		l.Conf = l.UnitPath()
	}
	in := Installation{Layout: l, Name: g.MemberName(h), DataDir: h.DataDir, WALDir: h.WALDir, PeerURL: g.PeerURL(h), ClientURL: g.ClientURL(h)}
	in.Wanted = Wanted{Name: in.Name, PeerURL: in.PeerURL, ClientURL: in.ClientURL}
	return in
}

// A Field is a part of an Installation that a layout variable can set.
type Field struct {
	Variable string
	Of       func(*Installation) *string
}

// Fields returns the parts that layout variables can set, apart from the name and the URLs.
func Fields() []Field { return fields }

var fields = []Field{
	{"etcd_systemd_unit", func(in *Installation) *string { return &in.Unit }},
	{"etcd_binary", func(in *Installation) *string { return &in.Binary }},
	{"etcd_user", func(in *Installation) *string { return &in.User }},
	{"etcd_conf", func(in *Installation) *string { return &in.Conf }},
	{"etcd_conf_form", func(in *Installation) *string { return (*string)(&in.Form) }},
	{"etcd_ca_file", func(in *Installation) *string { return &in.CA }},
	{"etcd_cert_file", func(in *Installation) *string { return &in.Cert }},
	{"etcd_key_file", func(in *Installation) *string { return &in.Key }},
	{"etcd_data", func(in *Installation) *string { return &in.DataDir }},
	{"etcd_wal_dir", func(in *Installation) *string { return &in.WALDir }},
}

// A node is a Host while its installation is worked out.
type node struct {
	*Host
	in      Installation
	listed  *Listed
	present bool   // the reading is of a member, and not of a package or of leftovers
	before  Choice // see Rollout.Before; zero if the member cannot go back
}

// Installations returns the installation of each host, by inventory name.
func (c Cluster) Installations() map[string]*Installation {
	var nodes, siblings []*node
	for i := range c.Hosts {
		nodes = append(nodes, &node{Host: &c.Hosts[i], in: c.Hosts[i].Declared})
	}
	c.match(nodes)
	for _, n := range nodes {
		if n.present = c.present(n); n.present {
			c.adopt(n)
			if n.Reading.Values != nil && (n.listed != nil || !c.listNamesHosts() && !n.Outside) {
				siblings = append(siblings, n)
			}
		}
	}
	c.readRecords(nodes)
	c.setURLs(nodes, siblings)
	c.setNames(nodes)
	all := map[string]*Installation{}
	for _, n := range nodes {
		if !n.present || n.Reading.Template.From == "" {
			n.derive(siblings)
			if n.present {
				c.adopt(n)
			} else if n.in.Origin == FromInventory && n.Reading.Own() {
				n.in.Unit = n.Reading.Unit // a second unit would compete for the ports
			}
		}
		n.in.Next, n.in.Problem, n.in.Running = n.Reading.Next, n.Reading.Problem, n.Reading.Running
		n.in.NextDataDir, n.in.NextWALDir = n.Reading.NextDataDir, n.Reading.NextWALDir
		if !n.in.Rollout.HasChanges() { // its layout may be known only now
			n.readRecord()
		}
		if n.in.WALDir == DefaultWALDir(n.in.DataDir) {
			n.in.WALDir = ""
		}
		n.in.Wanted = n.wanted()
		all[n.Spec.Name] = &n.in
	}
	return all
}

// listNamesHosts is false without a member list, and for one that has only peer URLs on loopback.
func (c Cluster) listNamesHosts() bool {
	return slices.ContainsFunc(c.Members, func(m Listed) bool {
		return !parseEndpoint(firstRemote(strings.Join(m.PeerURLs, ","))).local()
	})
}

func (c Cluster) present(n *node) bool {
	r, unit := n.Reading, n.Facts.Units[n.Reading.Unit]
	switch {
	case c.Mode.countsLeftovers() && r.Own():
		return true
	case c.Mode.replacesMembers():
		return false
	case n.listed != nil && n.listed.Name != "", r.Own() && (r.HasData(n.Facts) || unit.Runs()):
		return true
	}
	// Without a member list, an enabled unit is a member that has lost its data or its file.
	return len(c.Members) == 0 && (unit.Enabled == "enabled" || unit.Runs()) && (r.Own() || r.Opaque || r.Form == config.YAML)
}

// adopt takes over all that a host shows.
func (c Cluster) adopt(n *node) {
	r := n.Reading.Installation
	answers := n.listed != nil && n.listed.AnswersOn == n.Spec.Name // then its process has its data
	if !answers && !r.Own() && r.RunsWithDefaults() && len(c.Members) > 1 && r.Next.Sources["data-dir"] != cmp.Or(r.Conf, settings.CommandLine) {
		r.DataDir, r.WALDir = "", "" // those of its process, and not of the member
	}
	if lost := !r.HasData(n.Facts) && len(n.Facts.Dirs[r.DataDir].Aside) == 0; (c.Mode == Relocate && lost || c.Mode.replacesMembers()) && n.Spec.IsSet("etcd_data") {
		r.Template = r.Template.rewritten(nil, nil, substitution{{r.DataDir, n.Declared.DataDir}})
		r.DataDir = n.Declared.DataDir
	}
	for _, f := range fields {
		*f.Of(&n.in) = cmp.Or(*f.Of(&r), *f.Of(&n.in))
	}
	if r.DataDir != "" {
		n.in.WALDir = r.WALDir
	}
	if r.Own() {
		n.in.Origin = r.Origin
	}
	if r.Template.From != "" {
		n.in.Template = r.Template
	}
}

// mostFrequent returns the first of the most frequent values, or the zero value.
func mostFrequent[T comparable](all []T) (best T) {
	count := map[T]int{}
	for _, v := range all {
		count[v]++
	}
	if len(all) == 0 {
		return best
	}
	return slices.MaxFunc(all, func(a, b T) int { return count[a] - count[b] })
}
