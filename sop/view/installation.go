package view

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// AnyHost stands for a host where the question is about the cluster as a whole.
const AnyHost = ""

// InstallationOn returns how etcd is installed on a host, or would be. It is the only source
// of a member's unit, paths, name and URLs. The result must not be changed.
func InstallationOn(v View, name string) *member.Installation {
	if in, ok := v.Installations[name]; ok {
		return in
	}
	in := member.Declared(&v.Wanted, v.Spec(name))
	if usual, ok := v.Installations[AnyHost]; ok {
		in.Layout = usual.Layout
	}
	in.Problem = fmt.Errorf("%s was not inspected", name)
	if v.Installations == nil { // a View that was not observed
		in.Next, in.Problem = newSettingsReader(v, name, in.Layout).Resolve()
	}
	return &in
}

// LayoutOn returns the paths and the unit of etcd's installation on a host.
func (v View) LayoutOn(name string) config.Layout { return InstallationOn(v, name).Layout }

// UnitName returns the name of the systemd unit that runs etcd.
func (v View) UnitName(name string) string { return InstallationOn(v, name).Unit }

// SettingsOn returns the effective configuration of a host at its next start. With an
// error, the result has what could be determined.
func (v View) SettingsOn(name string) (settings.Config, error) {
	in := InstallationOn(v, name)
	return in.Next, in.Problem
}

// WithEditedConf returns a copy of v in which the configuration file on a host has other content.
func WithEditedConf(v View, name string, content []byte) View {
	in := *InstallationOn(v, name)
	f := v.HostOrZero(name).Facts.Files[in.Conf]
	f.Content = content
	in.Next, in.Problem = v.SettingsReaderOn(name).Assuming(in.Conf, content).Resolve()
	v.Installations = MergeFacts(v.Installations, map[string]*member.Installation{name: &in})
	return WithFile(v, name, in.Conf, f)
}

// SettingsReaderOn returns a reader for the settings of a host under other assumptions.
func (v View) SettingsReaderOn(name string) *member.Reader {
	return newSettingsReader(v, name, v.LayoutOn(name))
}

func newSettingsReader(v View, name string, l config.Layout) *member.Reader {
	r := &member.Reader{Host: name, Layout: l}
	r.Facts, r.Problem = HostFacts(v, name)
	return r
}

// WithInstallations returns v with the installations that its hosts and its member list show.
func WithInstallations(v View, asked member.Mode) View {
	if v.Inventory.LoadedInventory == nil {
		return v
	}
	g := *v.Inventory.LoadedInventory.Group
	v.Installations = member.Cluster{
		Hosts:     clusterHosts(v, &g),
		Members:   listedMembers(v),
		Addresses: v.ResolvedAddresses,
		Mode:      installationMode(v, &g, asked),
		Reserved: func(name, address string) bool {
			cert, isIssued := v.Admin.Issued[name]
			return isIssued && !pki.IssuedTo(cert, address)
		},
	}.Installations()
	if f := v.Focus; f != nil { // the other clients stay as they were
		declared := g.Hosts
		g = f.Site.Wanted
		g.Hosts = declared
	}
	v.Wanted = groupAsInstalled(g, v.Installations)
	if v.Focus == nil {
		v.Wanted = withFormerHosts(v)
	}
	v.Wanted = withObservedPostgres(v)
	return v
}

// installationMode adapts the mode that a caller asks for to the site.
func installationMode(v View, g *inventory.Group, asked member.Mode) member.Mode {
	// Only Pigsty's inventories describe a whole cluster. With others, a new one is laid out as the last was.
	repeatsLayout := !g.IsSet(varname.Seq)
	hasUnfinishedRestore := v.Admin.Restoring != nil && !v.Admin.Restoring.Done
	switch {
	case asked == member.Vacate && repeatsLayout:
		return member.Rebuild
	case asked != member.AsFound:
		return asked
	case v.Restoring || hasUnfinishedRestore:
		return member.Relocate
	case repeatsLayout && !v.Exists():
		return member.Recall
	}
	return member.AsFound
}

// clusterHosts returns the hosts of the inventory, the new ones, the others that have etcd, and AnyHost.
func clusterHosts(v View, g *inventory.Group) (all []member.Host) {
	var names []string
	for _, h := range slices.Concat(g.Hosts, v.Newcomers) {
		names = append(names, h.Name)
	}
	for _, h := range v.Hosts {
		if h.FoundInstallation != nil {
			names = append(names, h.Name)
		}
	}
	names = append(names, AnyHost)

	declared := View{Wanted: *g, Newcomers: v.Newcomers}
	for i, name := range names {
		spec := declared.Spec(name)
		isOtherSpelling := spec.Name != name // of an address
		if !isOtherSpelling && !slices.Contains(names[:i], name) {
			all = append(all, clusterHost(v, g, spec))
		}
	}
	return all
}

func clusterHost(v View, g *inventory.Group, spec inventory.Host) member.Host {
	if spec.Name == AnyHost && g.IsSet(varname.Scheme) {
		spec.Vars = map[string]any{varname.Scheme: g.Scheme}
	}
	_, isInGroup := g.Host(spec.Name)
	h := member.Host{Spec: spec, Outside: !isInGroup, Declared: member.Declared(g, spec)}
	h.Facts = v.HostOrZero(spec.Name).Facts
	if previous := v.Installations[spec.Name]; previous != nil {
		h.Previous = *previous
	}
	found := v.DiscoveryOn(spec.Name)
	if found != nil {
		h.Reading = found.Reading
	}
	if _, err := HostFacts(v, spec.Name); err != nil {
		h.Reading.Next = settings.Config{}
		h.Reading.Running = nil
		h.Reading.Problem = err
		if found != nil {
			h.Facts = found.Facts // its paths have not changed because it is down
		}
	}
	return h
}

func listedMembers(v View) (all []member.Listed) {
	for _, m := range v.Members {
		listed := member.Listed{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs}
		for _, l := range slices.Backward(answersOf(v, m)) {
			listed.AnswersOn = l.Host
			listed.AnswersAt = append(listed.AnswersAt, l.Endpoint)
		}
		all = append(all, listed)
	}
	return all
}

// groupAsInstalled returns the inventory's group with the scheme, ports and directories that are in use.
func groupAsInstalled(g inventory.Group, installations map[string]*member.Installation) inventory.Group {
	usual := installations[AnyHost]
	g.Scheme, _, _ = strings.Cut(usual.PeerURL, ":")
	g.ClientPort, g.PeerPort = member.PortOf(usual.ClientURL), member.PortOf(usual.PeerURL)
	g.DataDir, g.WALDir = usual.DataDir, usual.WALDir
	g.Hosts = slices.Clone(g.Hosts)
	for i, h := range g.Hosts {
		g.Hosts[i] = withInstallationPaths(h, installations[h.Name])
	}
	return g
}

// withInstallationPaths returns an inventory entry with the directories and ports of an installation.
func withInstallationPaths(h inventory.Host, in *member.Installation) inventory.Host {
	if in != nil {
		h.DataDir, h.WALDir = in.DataDir, in.WALDir
		h.ClientPort, h.PeerPort = member.PortOf(in.ClientURL), member.PortOf(in.PeerURL)
	}
	return h
}

// A layoutConflict is a layout variable that disagrees with its host.
type layoutConflict struct{ Host, Variable, declared, found string }

func (c layoutConflict) AffectsData() bool {
	return c.Variable == varname.Data || c.Variable == varname.WALDir
}

func (c layoutConflict) String() string {
	switch c.Variable {
	case varname.Data:
		return fmt.Sprintf("the member on %s has its data in %s, and the inventory says %s", c.Host, c.found, c.declared)
	case varname.WALDir:
		return fmt.Sprintf("the member on %s has its WAL in %s, and the inventory says %s", c.Host,
			cmp.Or(c.found, "its data directory"), cmp.Or(c.declared, "the data directory"))
	}
	return fmt.Sprintf("the member on %s uses %s, and the inventory says %s: %s", c.Host, c.found, c.Variable, c.declared)
}

// LayoutConflicts compares the variables that the inventory sets with the members' hosts.
func LayoutConflicts(v View) (all []layoutConflict) {
	if v.Inventory.LoadedInventory == nil {
		return nil
	}
	g := v.Inventory.LoadedInventory.Group
	for _, h := range g.Hosts {
		in, declared := InstallationOn(v, h.Name), member.Declared(g, h)
		if declared.WALDir == member.DefaultWALDir(in.DataDir) {
			declared.WALDir = ""
		}
		for _, f := range member.Fields() {
			if said, is := *f.Of(&declared), *f.Of(in); in.Own() && h.IsSet(f.Variable) && path.Clean(said) != path.Clean(is) {
				all = append(all, layoutConflict{h.Name, f.Variable, said, is})
			}
		}
		if in.Own() && h.MemberName != "" && h.MemberName != in.Name {
			all = append(all, layoutConflict{h.Name, varname.MemberName, h.MemberName, in.Name})
		}
	}
	return all
}

// LayoutWarnings are the contradictions for a plan, once for each variable.
func LayoutWarnings(v View) (all []advice.Note) {
	seen := map[string]bool{}
	for _, c := range LayoutConflicts(v) {
		if !seen[c.Variable] {
			seen[c.Variable] = true
			all = append(all, advice.NoteOn(c.Host, "%s; %s applies only to new hosts and new clusters", c, c.Variable))
		}
	}
	return all
}

// Which files make up an installation is known only once others were read: a unit names
// environment files, these name a configuration file, and that names keys and directories.
// Each observation asks for all that earlier ones needed, and asks again only if that was not
// enough. A path stays in the question after a step has removed the file that named it.

// A Discovery is what an observation found out about the installation on a host.
type Discovery struct {
	member.Reading
	Facts       host.Facts
	Assumed     Placement     // what the question was made for
	NeededPaths host.Question // all that was ever needed
}

// A Placement is the part of an installation that decides what its host is asked.
type Placement struct {
	config.Layout
	DataDir, WALDir, PeerURL, ClientURL string
}

// kubeadm runs etcd as a static pod. Other installations use the same data directory.
const (
	KubeadmManifest = "/etc/kubernetes/manifests/etcd.yaml"
	KubeadmDataDir  = "/var/lib/etcd"
	KubeletUnit     = "kubelet.service"
)

// HasFormerMember reports whether a host has the configuration of a member, or the copy that was kept of one.
func (v View) HasFormerMember(name string) bool {
	found := v.DiscoveryOn(name)
	return found != nil && found.Own()
}

// DiscoveryOn returns what was last found of the installation on a host, or nil.
func (v View) DiscoveryOn(name string) *Discovery { return v.HostOrZero(name).FoundInstallation }
