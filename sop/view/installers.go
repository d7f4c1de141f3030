package view

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// An installer writes a member's configuration from a template at each run of its playbook, and so undoes
// what that template cannot express. None has wal-dir. A package, or a person, leaves the configuration alone.
type installer struct {
	playbook     string
	installed    func(View) bool
	dataVariable string // the only one that it takes the data directory from
	dataDir      string // without that variable
	hasPorts     bool   // it reads etcd_port and etcd_peer_port; otherwise it writes 2379 and 2380
	// name returns the name that it gives a member, or "" if that is unknown or the inventory's.
	name        func(View, inventory.Host) string
	nameMatters string   // why, if a different name does more than confuse
	ignores     []string // etcdrill's variables for settings that it does not read
	keepsLogins string   // how it comes to write the clients' logins; empty if it installs no such client
	lacksLogin  string   // what it runs without a login, and what to do about that

	sharesCert     bool // it copies the first host's certificate and key to all members, and keeps the CA's key there
	setsHome       bool // it makes the data directory the home of etcd's user
	installsBinary bool // it installs the release in etcd_version, which has a default
}

// AutobaseGroup is the group of the members in autobase's inventory.
const AutobaseGroup = "etcd_cluster"

var installers = []installer{{
	playbook:     "Pigsty's playbook etcd.yml",
	installed:    View.IsPigstySite,
	dataVariable: varname.Data,
	dataDir:      config.DefaultDataDir,
	hasPorts:     true,
	name:         func(v View, h inventory.Host) string { return fmt.Sprintf("%s-%d", v.Wanted.Cluster, h.Seq) },
	nameMatters:  ". Until then, etcd-rm.yml does not find the member, and deletes its data without removing it",
	ignores:      []string{varname.QuotaBackendBytes, varname.ExtraConfig},
	keepsLogins: "Pigsty 4 writes it from " + varname.ClientPassword + ", and needs " + varname.RootPassword +
		" in all.vars; the templates of an older Pigsty have no login, so add it there before you run pgsql.yml",
}, {
	playbook: "autobase's playbook",
	installed: func(v View) bool {
		l := v.LayoutOn(AnyHost)
		return v.Wanted.Name == AutobaseGroup && l.Conf == config.ConfPath && l.Form == config.Env
	},
	dataVariable: "etcd_data_dir",
	dataDir:      "/var/lib/etcd",
	name: func(v View, h inventory.Host) string {
		short, _, _ := strings.Cut(v.HostOrZero(h.Name).Facts.System.Hostname, ".")
		return short
	},
	ignores: []string{varname.ElectionTimeout, varname.HeartbeatInterval, varname.QuotaBackendBytes, varname.ExtraConfig},
	keepsLogins: "before you run autobase's playbook, set patroni_etcd_username and patroni_etcd_password, " +
		"and check with --check --diff that it keeps the login in both files",
	lacksLogin: "autobase calls etcdctl without a login in its health check and when it adds a member: " +
		"give those tasks ETCDCTL_USER, and add members with addMember. Its confd is a client too: without a user " +
		"that may read Patroni's keys in confd.toml, it no longer updates HAProxy's servers",

	sharesCert:     true,
	setsHome:       true,
	installsBinary: true,
}, {
	playbook:     "kubespray's playbook",
	installed:    func(v View) bool { return v.LayoutOn(AnyHost).Conf == "/etc/etcd.env" },
	dataVariable: "etcd_data_dir",
	dataDir:      "/var/lib/etcd",
	name:         func(View, inventory.Host) string { return "" },
	ignores:      []string{varname.ExtraConfig},

	installsBinary: true,
}}

func installerOf(v View) (installer, bool) {
	for _, i := range installers {
		if i.installed(v) {
			return i, true
		}
	}
	return installer{}, false
}

// HasInstaller reports whether the members have the layout of a tool that rewrites their configurations.
func (v View) HasInstaller() bool {
	_, found := installerOf(v)
	return found
}

// HowToKeepLogins says what keeps the installer from removing the logins of Patroni and vip-manager.
func (v View) HowToKeepLogins() string {
	i, _ := installerOf(v)
	return cmp.Or(i.keepsLogins, "if a tool writes those files, have it write the user and "+varname.ClientPassword+
		" as etcd3.username and etcd3.password, and as etcd-user and etcd-password")
}

// InstallerNeedsWithAuth says which parts of the installer fail once authentication is enabled, or returns "".
func (v View) InstallerNeedsWithAuth() string {
	i, _ := installerOf(v)
	return i.lacksLogin
}

// An UndoneValue is a value that a member has or is about to get, and that the next playbook would undo.
type UndoneValue struct {
	Host, Variable string
	Text           string      // names the value and the consequence
	Fix            advice.Text // how to make it last; empty for a WAL that only lacks its link
}

// UndoneValues compares what the inventory asks for with what the members' installer would write, and
// each binary with its package.
func UndoneValues(v View) []UndoneValue {
	all := undoneOnEachHost(v, installer.undoneOn)
	for _, m := range v.MembersByHost() {
		name := v.HostOf(m)
		all = append(all, UndoneBinary(v, name, v.HostOrZero(name).Facts.Etcd.Version)...)
	}
	return all
}

// UnlinkedWALs returns the members whose member/wal is not the WAL that they use now, whatever the inventory
// asks for. An interrupted move can leave an outdated WAL there.
func UnlinkedWALs(v View) []UndoneValue {
	return undoneOnEachHost(v, func(i installer, v View, h inventory.Host) []UndoneValue {
		in := InstallationOn(v, h.Name)
		wal := in.Wanted.WAL.Path
		for _, m := range in.Wanted.Moves {
			if !m.To.HasDatabase() {
				wal = m.From.Path
			}
		}
		return i.undoneWAL(v, h.Name, path.Clean(in.DataDir), wal)
	})
}

func undoneOnEachHost(v View, undoneOn func(installer, View, inventory.Host) []UndoneValue) (all []UndoneValue) {
	i, found := installerOf(v)
	if !found || len(v.Inventory.Faults) > 0 {
		return nil
	}
	for _, h := range v.Wanted.Hosts {
		if _, listed := MemberOnHost(v, h.Name); listed && InstallationOn(v, h.Name).Origin == member.FromHost {
			all = append(all, undoneOn(i, v, h)...)
		}
	}
	return all
}

// Note returns the Text, with the Fix as its advice.
func (u UndoneValue) Note() advice.Note {
	note := advice.Note{Host: u.Host, Details: u.Text}
	if u.Fix.IsEmpty() {
		return note
	}
	return note.Advise("; ").WithAdvice(u.Fix)
}

func (i installer) undoneOn(v View, h inventory.Host) (all []UndoneValue) {
	const (
		editTemplate = "change its template, or take the change back"
		rollOutAgain = "apply the inventory's settings again after each run of it"
	)
	w := InstallationOn(v, h.Name).Wanted
	add := func(variable, change, consequence, fix string) {
		text := i.describe(change, h.Name, consequence)
		all = append(all, UndoneValue{Host: h.Name, Variable: variable, Text: text, Fix: advice.Say(fix)})
	}
	for _, p := range []struct {
		variable, side, consequence string
		wanted, written             int
	}{
		{varname.Port, "client", "clients that know only the present port would be locked out", EndpointPort(w.ClientURL), 2379},
		{varname.PeerPort, "peer", "peers would no longer reach the member, which can cost the quorum", EndpointPort(w.PeerURL), 2380},
	} {
		change := fmt.Sprintf("change the %s port from %d to %d", p.side, p.wanted, p.written)
		switch {
		case p.wanted == p.written:
		case !i.hasPorts:
			add(p.variable, change, p.consequence, editTemplate)
		case !h.IsSet(p.variable):
			add(p.variable, change, p.consequence, fmt.Sprintf("set %s: %d in the inventory", p.variable, p.wanted))
		}
	}
	if written := i.dataDirOn(h); written != "" && written != w.DataDir {
		add(varname.Data, fmt.Sprintf("change the data directory from %s to %s", w.DataDir, written),
			"the member would start without its data", fmt.Sprintf("set %s: %s in the inventory", i.dataVariable, w.DataDir))
	}
	all = append(all, i.undoneWAL(v, h.Name, w.DataDir, w.WAL.Path)...)
	all = append(all, i.undoneHome(v, h.Name, w.DataDir)...)
	if h.Name == v.Wanted.Hosts[0].Name {
		all = slices.Concat(all, v.UnsharableCert(h.Name), MissingCAKey(v, h.Name))
	}
	if written := i.name(v, h); written != "" && written != w.Name {
		add(varname.MemberName, "rename the member", fmt.Sprintf("%s would become %s%s", w.Name, written, i.nameMatters),
			editTemplate)
	}
	for _, variable := range i.ignores {
		if h.IsSet(variable) {
			add(variable, "ignore "+variable, "the member would run with the template's settings", rollOutAgain)
		}
	}
	return all
}

func (i installer) describe(change, name, consequence string) string {
	return fmt.Sprintf("the next run of %s would %s on %s: %s", i.playbook, change, name, consequence)
}

// undoneWAL returns the danger to a WAL that member/wal in a data directory does not lead to.
func (i installer) undoneWAL(v View, name, dataDir, wal string) []UndoneValue {
	link := member.DefaultWALDir(dataDir)
	if wal == "" || v.RealPath(name, link) == v.RealPath(name, wal) || CheckReadableOn(v, name, dataDir) != nil {
		return nil
	}
	start := "without its WAL"
	if v.HostOrZero(name).Facts.Dirs[link].WAL {
		start = "with an outdated WAL"
	}
	consequence := fmt.Sprintf("the member would start %s, because %s is no link to %s", start, link, wal)
	return []UndoneValue{{Host: name, Variable: varname.WALDir, Text: i.describe("remove wal-dir", name, consequence)}}
}

// dataDirOn returns the data directory that the installer would write, or "" if a template hides it.
func (i installer) dataDirOn(h inventory.Host) string {
	if h.Vars[i.dataVariable] == nil {
		return i.dataDir
	}
	if dir, _ := h.Vars[i.dataVariable].(string); path.IsAbs(dir) && !strings.Contains(dir, "{") {
		return path.Clean(dir)
	}
	return ""
}
