package fake

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/view"
)

// try simulates a trial start of etcd, which must not be given the member's own data or ports.
func (m *Machine) try(t host.Trial) host.Tried {
	for _, file := range t.Reads {
		if at := m.obstacle(t, file); at != "" {
			n := m.Files[at]
			return host.Tried{Status: host.TrialDenied, Said: fmt.Sprintf("%s has the owner %s:%s and mode %04o, so the user %s cannot read %s",
				at, n.Owner, n.Group, n.Mode.Perm(), t.User, file)}
		}
	}
	if t.Program == "" {
		return host.Tried{}
	}
	if slices.Contains(t.Args, ask.FirewallTrialName) {
		return host.Tried{Said: m.Firewall}
	}
	if slices.Contains(t.Args, activity.TrialName) {
		return m.postgresProcesses()
	}
	if slices.Contains(t.Args, pgdata.InspectionName) {
		return host.Tried{Said: m.Patroni.searchWAL(t) + m.inspectPostgres(t).Said}
	}
	if slices.Contains(t.Args, clients.VersionTrialName) && m.Patroni != nil {
		return host.Tried{Said: m.Patroni.Version + "\n"}
	}
	if slices.Contains(t.Args, clients.PatronictlTrialName) || slices.Contains(t.Args, clients.StrictTLSTrialName) {
		return m.runPython(t)
	}
	if slices.Contains(t.Args, "--data-dir=/proc/etcdrill") {
		return m.bind(settings.Flags(t.Args)["listen-peer-urls"])
	}
	if m.W.RejectsSettings != nil {
		if said := m.W.RejectsSettings(m.versionAt(t.Program), t); said != "" {
			return host.Tried{Status: 2, Said: said}
		}
	}
	given := string(t.Config) + fmt.Sprint(t.Env)
	switch {
	case t.Serve && slices.Contains(t.Env, "ETCD_DATA_DIR=data") && !strings.Contains(given, "://"+m.Name):
		return host.Tried{}
	case t.Serve || !strings.Contains(given, config.Nowhere):
		return host.Tried{Status: 1, Said: "the fake's own rule: a trial had the member's data directory or address"}
	}
	return host.Tried{Status: 1, Said: `failed to list data directory","dir":"` + config.Nowhere}
}

// runPython runs a trial of Patroni's own client.
func (m *Machine) runPython(t host.Trial) host.Tried {
	const notFound = 127
	if m.Patroni == nil || m.Patroni.Python == nil {
		return host.Tried{Status: notFound}
	}
	return m.Patroni.Python(t)
}

// bind is an etcd that listens on some peer URLs, and has no certificate for its client URL.
func (m *Machine) bind(urls string) host.Tried {
	for _, url := range textfmt.Items(urls) {
		if _, taken := m.Listeners[view.EndpointPort(url)]; taken {
			return host.Tried{Status: 1, Said: "listen tcp " + view.WithoutScheme(url) + ": bind: address already in use"}
		}
	}
	return host.Tried{Status: 1, Said: "TLS key/cert (--cert-file, --key-file) must be provided for client url"}
}

// versionAt returns the version of the etcd at a path.
func (m *Machine) versionAt(program string) string {
	if version, kept := m.Programs[program]; kept && program != config.BinaryPath {
		return version
	}
	return m.Version
}

// obstacle returns the part of a path that keeps the user of a trial from reading it, or "".
func (m *Machine) obstacle(t host.Trial, file string) (found string) {
	groups := append([]string{t.User, t.Group}, t.Groups...)
	if m.SharedGroup != "" {
		groups = append(groups, m.SharedGroup)
	}
	for at, needs := file, fs.FileMode(4); at != "/" && t.User != "root"; at, needs = path.Dir(at), 1 {
		n := m.Files[at]
		if n == nil || n.link != "" {
			continue
		}
		may := n.Mode
		if n.Owner == t.User {
			may >>= 6
		} else if slices.Contains(groups, n.Group) {
			may >>= 3
		}
		if may&needs == 0 {
			found = at
		}
	}
	return found
}

// Logs sets what etcd has logged on the machine.
func (m *Machine) Logs(text string) { m.log = text }

// CanRead reports whether a file exists, and a user may open it.
func (m *Machine) CanRead(user, file string) bool {
	return m.File(file).Exists && m.obstacle(host.Trial{User: user}, file) == ""
}
