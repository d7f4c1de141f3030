package sop

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// anyHost stands for a host where the question is about the cluster as a whole.
const anyHost = ""

// installation returns how etcd is installed on a host, or would be. It is the only source
// of a member's unit, paths, name and URLs. The result must not be changed.
func (v View) installation(name string) *member.Installation {
	if in, ok := v.installations[name]; ok {
		return in
	}
	in := member.Declared(&v.Wanted, v.Spec(name))
	if usual, ok := v.installations[anyHost]; ok {
		in.Layout = usual.Layout
	}
	in.Problem = fmt.Errorf("%s was not inspected", name)
	if v.installations == nil { // a View that no Site has made
		in.Next, in.Problem = newReader(v, name, in.Layout).Resolve()
	}
	return &in
}

func (v View) layout(name string) config.Layout { return v.installation(name).Layout }

// unit returns the name of the systemd unit that runs etcd.
func (v View) unit(name string) string { return v.installation(name).Unit }

// settingsOn returns the effective configuration of a host at its next start. With an
// error, the result has what could be determined.
func (v View) settingsOn(name string) (settings.Config, error) {
	in := v.installation(name)
	return in.Next, in.Problem
}

// settingsReader returns a reader for the settings of a host under other assumptions.
func settingsReader(v View, name string) *member.Reader { return newReader(v, name, v.layout(name)) }

func newReader(v View, name string, l config.Layout) *member.Reader {
	r := &member.Reader{Host: name, Layout: l}
	r.Facts, r.Problem = v.facts(name)
	return r
}

// owned returns a file's path, owner and mode on a host.
func (v View) owned(name string, f File) config.OwnedFile {
	in := v.installation(name)
	o := in.Place(f.owned())
	if f != Conf {
		return o
	}
	if like, ok := in.Template.File(o.Path); ok {
		o.Owner, o.Group, o.Mode = localOwner(in, name, like.Owner), localOwner(in, name, like.Group), like.Mode
	} else if in.Form == config.Flags {
		o.Owner, o.Group = "root", "root"
	}
	o.Secret = in.Form != config.YAML // it may have other programs' variables
	return o
}

// localOwner translates a user or group of a template. Only root and etcd's user are known
// to exist on another host.
func localOwner(in *member.Installation, name, owner string) string {
	if owner == "root" || in.Template.From == name {
		return owner
	}
	return in.User
}

// at returns a file's path if it differs from the path in Pigsty's layout, and "" otherwise.
func (v View) at(name string, f File) string {
	if p := v.owned(name, f).Path; p != f.Path() {
		return p
	}
	return ""
}

// withInstallations returns v with the installations that its hosts and its member list
// show. Of c, the caller may set Recall, Relocate or Vacate.
func withInstallations(v View, c member.Cluster) View {
	if v.Inventory.loaded == nil {
		return v
	}
	declared := View{Wanted: *v.Inventory.loaded.group, Newcomers: v.Newcomers}
	g := &declared.Wanted
	add := func(name string) {
		if slices.ContainsFunc(c.Hosts, func(h member.Host) bool { return h.Spec.Name == name }) {
			return
		}
		spec, hv := declared.Spec(name), v.hostView(name)
		if spec.Name != name { // another spelling of an address
			return
		}
		if name == anyHost && g.IsSet("etcd_scheme") {
			spec.Vars = map[string]any{"etcd_scheme": g.Scheme}
		}
		_, inGroup := g.Host(name)
		h := member.Host{Spec: spec, Outside: !inGroup, Declared: member.Declared(g, spec), Facts: hv.Facts}
		if previous := v.installations[name]; previous != nil {
			h.Previous = *previous
		}
		if hv.found != nil {
			h.Reading = hv.found.Reading
		}
		if _, err := v.facts(name); err != nil {
			if h.Reading.Next, h.Reading.Running, h.Reading.Problem = (settings.Config{}), nil, err; hv.found != nil {
				h.Facts = hv.found.facts // its paths have not changed because it is down
			}
		}
		c.Hosts = append(c.Hosts, h)
	}
	for _, h := range slices.Concat(g.Hosts, v.Newcomers) {
		add(h.Name)
	}
	for _, h := range v.Hosts {
		if h.found != nil {
			add(h.Name)
		}
	}
	add(anyHost)
	for _, m := range v.Members {
		listed := member.Listed{Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs}
		if i := slices.IndexFunc(v.Looks, func(l Look) bool { return l.Answers() && l.MemberID == m.ID }); i >= 0 {
			listed.AnswersOn = v.Looks[i].Host
		}
		c.Members = append(c.Members, listed)
	}
	c.Relocate = c.Relocate || !c.Vacate && !c.Recall && (v.restores || v.Admin.Restoring != nil && !v.Admin.Restoring.Done)
	// Only Pigsty's inventories describe a whole cluster. With others, a new cluster is laid
	// out as the last one was.
	c.Recall = c.Recall || !g.IsSet("etcd_seq") && (c.Vacate || !v.Exists()) || c.Relocate
	c.Addresses = v.addresses
	c.Reserved = func(name, address string) bool {
		cert, issued := v.Admin.Issued[name]
		return issued && !pki.IssuedTo(cert, address)
	}
	v.installations = c.Installations()

	usual := placed(inventory.Host{}, v.installations[anyHost])
	v.Wanted = *g
	v.Wanted.ClientPort, v.Wanted.PeerPort, v.Wanted.DataDir, v.Wanted.WALDir = usual.ClientPort, usual.PeerPort, usual.DataDir, usual.WALDir
	v.Wanted.Scheme, _, _ = strings.Cut(v.PeerURL(anyHost), ":")
	v.Wanted.Hosts = nil
	for _, h := range g.Hosts {
		v.Wanted.Hosts = append(v.Wanted.Hosts, placed(h, v.installations[h.Name]))
	}
	v.Wanted = withFormerHosts(v)
	v.Wanted.Postgres = observedPostgres(v)
	return v
}

// placed returns an inventory entry with the directories and ports of an installation.
func placed(h inventory.Host, in *member.Installation) inventory.Host {
	port := func(url string) int {
		n, _ := strconv.Atoi(url[strings.LastIndex(url, ":")+1:]) // every URL has one
		return n
	}
	if in != nil {
		h.DataDir, h.WALDir, h.ClientPort, h.PeerPort = in.DataDir, in.WALDir, port(in.ClientURL), port(in.PeerURL)
	}
	return h
}

// A contradiction is a layout variable that disagrees with its host.
type contradiction struct{ host, variable, declared, found string }

func (c contradiction) aboutData() bool {
	return c.variable == "etcd_data" || c.variable == "etcd_wal_dir"
}

func (c contradiction) String() string {
	switch c.variable {
	case "etcd_data":
		return fmt.Sprintf("the member on %s has its data in %s, and the inventory says %s", c.host, c.found, c.declared)
	case "etcd_wal_dir":
		return fmt.Sprintf("the member on %s has its WAL in %s, and the inventory says %s", c.host, cmp.Or(c.found, "its data directory"), c.declared)
	}
	return fmt.Sprintf("the member on %s uses %s, and the inventory says %s: %s", c.host, c.found, c.variable, c.declared)
}

// contradictions compares the variables that the inventory sets with the members' hosts.
func contradictions(v View) (all []contradiction) {
	if v.Inventory.loaded == nil {
		return nil
	}
	g := v.Inventory.loaded.group
	for _, h := range g.Hosts {
		in, declared := v.installation(h.Name), member.Declared(g, h)
		for _, f := range member.Fields() {
			if said, is := *f.Of(&declared), *f.Of(in); in.Own() && h.IsSet(f.Variable) && path.Clean(said) != path.Clean(is) {
				all = append(all, contradiction{h.Name, f.Variable, said, is})
			}
		}
		if in.Own() && h.MemberName != "" && h.MemberName != in.Name {
			all = append(all, contradiction{h.Name, "etcd_member_name", h.MemberName, in.Name})
		}
	}
	return all
}

// layoutWarnings are the contradictions for a plan, once for each variable.
func layoutWarnings(v View) (all []string) {
	seen := map[string]bool{}
	for _, c := range contradictions(v) {
		if !seen[c.variable] {
			all, seen[c.variable] = append(all, c.String()+"; "+c.variable+" applies only to new hosts and new clusters"), true
		}
	}
	return all
}
