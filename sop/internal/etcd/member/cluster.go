package member

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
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
		Unit:   cmp.Or(h.Unit, g.Unit, p.Unit),
		Binary: cmp.Or(h.Binary, g.Binary, p.Binary),
		User:   cmp.Or(h.User, g.User, p.User),
		Conf:   cmp.Or(h.Conf, g.Conf, p.Conf),
		CA:     cmp.Or(h.CAFile, g.CAFile, p.CA),
		Cert:   cmp.Or(h.CertFile, g.CertFile, p.Cert),
		Key:    cmp.Or(h.KeyFile, g.KeyFile, p.Key),
		TLS:    g.Scheme != "http",
	}
	l.Form = cmp.Or(config.Form(h.ConfForm), config.Form(g.ConfForm), config.FormOf(l.Conf))
	if l.Form == config.Flags {
		l.Conf = l.UnitPath()
	}
	w := Wanted{Name: g.MemberName(h), PeerURL: g.PeerURL(h), ClientURL: g.ClientURL(h)}
	return Installation{
		Layout: l, DataDir: h.DataDir, WALDir: h.WALDir,
		Name: w.Name, PeerURL: w.PeerURL, ClientURL: w.ClientURL, Wanted: w,
	}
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

// isAnyHost reports whether the node stands for the cluster as a whole.
func (n *node) isAnyHost() bool { return n.Spec.Name == "" }

// keepsOwnLayout reports whether a host's own files count although they are only those of a former member.
// On a shared host, the siblings' unit, paths and ports may be those of the other cluster's member.
func (n *node) keepsOwnLayout() bool { return n.Reading.Own() && len(n.Reading.OtherMembers) > 0 }

// hasStarted reports whether the member list has a member on the host that has run.
func (n *node) hasStarted() bool { return n.listed != nil && n.listed.Name != "" }

// Installations returns the installation of each host, by inventory name.
func (c Cluster) Installations() map[string]*Installation {
	var nodes []*node
	for i := range c.Hosts {
		nodes = append(nodes, &node{Host: &c.Hosts[i], in: c.Hosts[i].Declared})
	}
	c.match(nodes)
	siblings := c.adoptMembers(nodes)
	c.readRecords(nodes)
	c.setURLs(nodes, siblings)
	setTLS(nodes, siblings)
	c.setNames(nodes)
	all := map[string]*Installation{}
	for _, n := range nodes {
		c.completeLayout(n, siblings)
		n.finish()
		all[n.Spec.Name] = &n.in
	}
	return all
}

// adoptMembers takes over what the members' hosts show. It returns those that other hosts can learn from.
func (c Cluster) adoptMembers(nodes []*node) (siblings []*node) {
	for _, n := range nodes {
		n.present = c.hasMember(n)
		if !n.present {
			continue
		}
		c.adopt(n)
		isOfThisCluster := n.listed != nil || (!c.listNamesHosts() && !n.Outside)
		if isOfThisCluster && n.Reading.Values != nil {
			siblings = append(siblings, n)
		}
	}
	return siblings
}

// completeLayout takes from the siblings what a host does not show itself.
func (c Cluster) completeLayout(n *node, siblings []*node) {
	if n.present && n.Reading.Template.From != "" {
		return
	}
	n.derive(siblings, !n.present && !c.Mode.countsLeftovers())
	switch {
	case n.present:
		c.adopt(n)
	case n.in.Origin == FromInventory && n.Reading.Own():
		n.in.Unit = n.Reading.Unit // a second unit would compete for the ports
		if n.formerFilesFit() {
			n.in.Template = n.Reading.Template
		}
	}
}

// formerFilesFit reports whether the unit of a host's former member can start the one that the inventory describes.
func (n *node) formerFilesFit() bool {
	was, is := n.Reading, n.in
	hasSameProgram := was.Binary == is.Binary && was.User == is.User
	return hasSameProgram && was.Conf == is.Conf && was.Form == is.Form && was.DataDir == is.DataDir
}

// finish adds the host's settings, and what follows from its layout.
func (n *node) finish() {
	n.in.Next, n.in.Problem = n.Reading.Next, n.Reading.Problem
	n.in.NextDataDir, n.in.NextWALDir = n.Reading.NextDataDir, n.Reading.NextWALDir
	n.in.Running = n.Reading.Running
	if !n.in.Rollout.HasChanges() { // the record's path may be known only now
		n.readRecord()
	}
	if n.in.WALDir == DefaultWALDir(n.in.DataDir) {
		n.in.WALDir = ""
	}
	n.in.Wanted = n.wanted()
}

// listNamesHosts is false without a member list, and for one that has only peer URLs on loopback.
func (c Cluster) listNamesHosts() bool {
	return slices.ContainsFunc(c.Members, func(m Listed) bool {
		return !parseEndpoint(firstRemote(strings.Join(m.PeerURLs, ","))).local()
	})
}

// hasMember distinguishes a member from a package's etcd and from leftovers.
func (c Cluster) hasMember(n *node) bool {
	r, unit := n.Reading, n.Facts.Units[n.Reading.Unit]
	switch {
	case c.Mode.countsLeftovers() && r.Own():
		return true
	case c.Mode.replacesMembers():
		return false
	case n.hasStarted():
		return true
	case r.Own() && (r.HasData(n.Facts) || unit.Runs()):
		return true
	}
	// Without a member list, a unit in use is a member that has lost its data or its file.
	isInUse := unit.Enabled == "enabled" || unit.Runs()
	mayBeConfigured := r.Own() || r.Opaque || r.Form == config.YAML
	return len(c.Members) == 0 && isInUse && mayBeConfigured
}

// showsStrayData reports whether a host's directories are those of a process that has started without the
// member's configuration.
func (c Cluster) showsStrayData(n *node) bool {
	r := n.Reading
	answersAsMember := n.listed != nil && n.listed.AnswersOn == n.Spec.Name
	isConfigured := r.Own() || r.Next.Sources["data-dir"] == cmp.Or(r.Conf, settings.CommandLine)
	return r.RunsWithDefaults() && len(c.Members) > 1 && !answersAsMember && !isConfigured
}

// mayReplaceDataDir reports whether a member's data directory has nothing that the plan needs.
func (c Cluster) mayReplaceDataDir(in Installation, facts host.Facts) bool {
	isLost := !in.HasData(facts) && len(facts.Dirs[in.DataDir].Aside) == 0
	return c.Mode.replacesMembers() || (c.Mode == Relocate && isLost)
}

// hasMovedSinceCopy reports whether only a kept copy describes the member, and its data has gone to the
// inventory's directory since. That copy is made before a change, such as that very move.
func (n *node) hasMovedSinceCopy() bool {
	r := n.Reading
	return r.Origin == FromCopies && len(r.OtherMembers) == 0 && !r.HasData(n.Facts) && n.Declared.HasData(n.Facts)
}

// adopt takes over all that a host shows.
func (c Cluster) adopt(n *node) {
	r := n.Reading.Installation
	if c.showsStrayData(n) {
		r.DataDir, r.WALDir = "", ""
	}
	if n.Spec.IsSet(varname.Data) && (c.mayReplaceDataDir(r, n.Facts) || n.hasMovedSinceCopy()) {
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
