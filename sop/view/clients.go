package view

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// ManagedClient returns the Patroni or vip-manager of a host that etcdrill reloads, restarts and checks.
func (h HostView) ManagedClient(k clients.Kind) clients.Client {
	if i := slices.IndexFunc(h.FoundClients, func(c clients.Client) bool { return c.Kind == k }); i >= 0 {
		return h.FoundClients[i]
	}
	return clients.Usual(k)
}

// PatroniClient returns the Patroni that etcdrill manages on a host.
func (h HostView) PatroniClient() clients.Client { return h.ManagedClient(clients.Patroni) }

// HasPostgres reports whether Patroni or vip-manager was found on a host.
func (h HostView) HasPostgres() bool {
	return slices.ContainsFunc(h.FoundClients, func(c clients.Client) bool { return c.Kind != clients.Other })
}

// ManyClusters is the number of PostgreSQL clusters above which the healthy ones are only counted.
const ManyClusters = 10

// HasManyClusters reports whether a site has more than ManyClusters.
func HasManyClusters(v View) bool {
	clusters := map[string]bool{}
	for _, pg := range v.Wanted.Postgres {
		clusters[pg.Cluster] = true
		if len(clusters) > ManyClusters {
			return true
		}
	}
	return false
}

// JoinClusters lists the names of some PostgreSQL clusters, or counts them if they are many.
func JoinClusters(names []string) string {
	if len(names) > ManyClusters {
		return textfmt.Pluralize(len(names), "cluster")
	}
	return strings.Join(names, ", ")
}

// IsPigstyPostgres reports whether Pigsty's variables describe the PostgreSQL on a host.
func (v View) IsPigstyPostgres(name string) bool {
	spec := inventoryEntry(v, name)
	return spec.IsSet("pg_cluster") || spec.IsSet("pg_seq") || spec.IsSet("pg_role")
}

// inventoryEntry returns a host's entry. Unlike View.Spec, it does not depend on observations.
func inventoryEntry(v View, name string) inventory.Host {
	if h, ok := v.Wanted.Host(name); ok {
		return h
	}
	h, _ := v.Wanted.Other(name)
	return h
}

// withObservedPostgres returns the group with the PostgreSQL hosts that were found too. Without
// Pigsty's variables, the scope in Patroni's file says which cluster a host belongs to.
func withObservedPostgres(v View) inventory.Group {
	g := v.Wanted
	var found []inventory.Postgres
	scopes := map[string]string{} // of the hosts that the group has in another cluster
	for _, h := range v.Hosts {
		p, isListed := g.PostgresOn(h.Name)
		if !isListed && !h.HasPostgres() {
			continue
		}
		if !isListed {
			p = inventory.Postgres{Host: h.Name, Cluster: "PostgreSQL"}
			found = append(found, p)
		}
		if v.IsPigstyPostgres(h.Name) {
			continue
		}
		if scope := scopeOn(v, h); scope != "" && scope != p.Cluster {
			scopes[p.Host] = scope
		}
	}
	if len(found)+len(scopes) == 0 {
		return g
	}
	g.Postgres = slices.Concat(g.Postgres, found)
	for i, p := range g.Postgres {
		g.Postgres[i].Cluster = cmp.Or(scopes[p.Host], p.Cluster)
	}
	g.IndexClients()
	return g
}

func scopeOn(v View, h HostView) string {
	scope, _ := v.PatroniInstanceOn(h.Name)
	if in := h.ManagedPatroni(); in.Prefix != in.ScopePrefix { // each group of Citus has its own leader
		scope += "/" + path.Base(in.Prefix)
	}
	return scope
}

// PatroniRESTURL returns the URL of a page of Patroni's REST API, for a request from its own host.
func (v View) PatroniRESTURL(h HostView, page string) string {
	return InstanceURL(v, h, h.ManagedPatroni(), page)
}

// A host that leaves the inventory with its member may still run Patroni. So the members' hosts
// that have clients are recorded, and remain client hosts until those clients are gone.

// A ClientHost records how to log in to a host, and its etcd_client_files. It has no password.
type ClientHost struct {
	Name       string            `json:"name"`
	Addr       string            `json:"address"`
	User       string            `json:"user,omitempty"`
	Port       int               `json:"port,omitempty"`
	Key        string            `json:"key_file,omitempty"`
	Connection string            `json:"connection"`
	Become     bool              `json:"become"`
	BecomeUser string            `json:"become_user,omitempty"`
	SSHArgs    map[string]string `json:"ssh_args,omitempty"` // by variable; "" stands for a member's value
	Files      []string          `json:"files,omitempty"`

	RecordPath string `json:"-"` // where the record is
}

// FormerHosts returns the recorded hosts that the inventory no longer has as members or clients.
func (v View) FormerHosts() []ClientHost {
	return slices.DeleteFunc(slices.Clone(v.Admin.RecordedClientHosts), func(c ClientHost) bool {
		_, member := v.Wanted.Host(c.Name)
		return member || v.Inventory.LoadedInventory.Group.IsClient(c.Name)
	})
}

// withFormerHosts returns the inventory's group with the former hosts added as clients.
func withFormerHosts(v View) inventory.Group {
	g := v.Wanted
	for _, c := range v.FormerHosts() {
		spec := v.Inventory.LoadedInventory.Inventory.Host(c.Name)
		if spec.Line == 0 { // it is in no other group either
			spec.Addr, spec.SSHUser, spec.SSHPort, spec.SSHKey = c.Addr, c.User, c.Port, c.Key
			spec.Connection, spec.Become, spec.BecomeUser = c.Connection, c.Become, c.BecomeUser
			for name, args := range c.SSHArgs {
				if args == "" && len(g.Hosts) > 0 {
					args, _ = g.Hosts[0].Vars[name].(string)
					spec.Secrets = slices.Concat(spec.Secrets, g.Hosts[0].Secrets)
				}
				spec.Vars = MergeFacts(spec.Vars, map[string]any{name: args})
			}
		}
		g.Others, g.ClientFiles = append(slices.Clip(g.Others), spec), MergeFacts(g.ClientFiles, map[string][]string{c.Name: c.Files})
		g.IndexClients()
	}
	return g
}

// A ClientRecord records this admin host's edits of files that a process reads only at
// startup or on reload. No file, unit or API shows which endpoints such a process
// currently uses. So each edit is recorded before it is made, together with the process
// that was running then.
type ClientRecord struct {
	Patroni map[string]PatroniRecord `json:"patroni,omitempty"`     // by host
	VIP     map[string][]VIPEdit     `json:"vip_manager,omitempty"` // by host, oldest first
	Asked   time.Time                `json:"asked,omitzero"`        // when this admin host enabled authentication
	// LoginEnded is when this admin host last changed a password, or removed a temporary user.
	LoginEnded time.Time `json:"user_removed,omitzero"`
	// Started has, by host, how each Patroni with use_proxies was configured at its start.
	Started map[string]PatroniStart `json:"patroni_started,omitempty"`
	// MemberLists identifies, by host, an etcd process and a configuration that differs from
	// the one it started with only in etcdrill's updates of the member list.
	MemberLists map[string]string `json:"member_lists,omitempty"`
	// VIPTested has the hosts on which a run has seen vip-manager work since the last edit that
	// was made while it ran.
	VIPTested map[string]bool `json:"vip_manager_tested,omitempty"`
}

// A PatroniRecord records the last reload of Patroni on a host.
type PatroniRecord struct {
	Owed       bool      `json:"owed,omitempty"` // its file was edited for a reload, and it has not been reloaded since
	ReloadedAt time.Time `json:"told,omitzero"`  // time of the last reload
	Sum        string    `json:"sum,omitempty"`  // hex SHA-256 of the file that Patroni read then
	// Leader and Timeline are the leader's host and the timeline of its PostgreSQL cluster
	// at that time; empty if unknown.
	Leader   string `json:"leader,omitempty"`
	Timeline int    `json:"timeline,omitempty"`
	// Applied is set once a finished run has seen that Patroni carried out the reload.
	Applied bool `json:"applied,omitempty"`
	// ListEdit is zero unless the last edit of its file has left nothing to load.
	ListEdit ListEdit `json:"list_edit,omitzero"`
}

// A VIPEdit is one edit that etcdrill made to a vip-manager file.
type VIPEdit struct {
	BootID string   `json:"boot_id,omitempty"`
	PID    int      `json:"pid,omitempty"` // PID at that time; 0 if it was not running
	Before []string `json:"before"`
	After  []string `json:"after"`
	Back   bool     `json:"back,omitempty"` // it rolled back the previous edit
	// Unread is set if the file was changed outside etcdrill after that process started, so
	// that the process may use neither list.
	Unread bool `json:"unread,omitempty"`
}

// PatroniStatusOn returns the status that Patroni on a host reports.
func (v View) PatroniStatusOn(name string) (dcs.Report, error) {
	if _, err := HostFacts(v, name); err != nil {
		return dcs.Report{}, err
	}
	h := v.HostOrZero(name)
	return statusAt(h, v.PatroniRESTURL(h, "patroni"))
}

// With etcd3.use_proxies, Patroni never asks for the member list, and a reload does not
// change its endpoints. It uses those that it read at its start until it is restarted.

// A PatroniStart is how a running Patroni was configured when it started. It is recorded
// before our first edit of its file, because nothing shows it afterwards.
type PatroniStart struct {
	BootID     string   `json:"boot_id,omitempty"`
	PID        int      `json:"pid"`
	UseProxies bool     `json:"use_proxies,omitempty"`
	Endpoints  []string `json:"endpoints,omitempty"` // empty if they are not known
}

// PatroniInstanceOn returns the scope and instance name of the Patroni on a host. It uses Patroni's
// response or, if there is none, its configuration file.
func (v View) PatroniInstanceOn(h string) (scope, name string) {
	m, _ := v.PatroniStatusOn(h)
	f := v.HostOrZero(h).ManagedPatroni()
	return cmp.Or(m.Scope, f.Scope), cmp.Or(m.Name, f.Name)
}

// RunsClient reports whether a client has a process or a running unit on a host.
func (h HostView) RunsClient(c clients.Client) bool {
	return c.PID != 0 || h.Facts.Units[c.Unit].Runs()
}
