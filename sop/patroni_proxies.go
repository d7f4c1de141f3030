//lint:file-ignore ST1005 Patroni is a proper name

package sop

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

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

// patroniStartOn returns what is known about the start of the Patroni on a host. Its
// endpoints are unknown if somebody else has changed their source since.
func (v View) patroniStartOn(name string) PatroniStart {
	facts := v.hostView(name).Facts
	u, f := facts.Units[config.PatroniUnit], facts.Files[config.PatroniPath]
	conf, _ := config.ParsePatroni(f.Content) // a file that cannot be parsed sets nothing
	start := PatroniStart{BootID: facts.BootID, PID: u.PID, UseProxies: config.PatroniUsesProxies(conf, unitEnv(facts, u))}
	if o, found := overrideOf(name, facts, PatroniConf); found {
		if !o.changed.After(u.Since) {
			start.Endpoints = o.Endpoints
		}
		return start
	}
	if was, ok := v.Admin.Clients.Started[name]; ok && was.BootID == start.BootID && was.PID == start.PID {
		return was
	}
	if !f.Changed.After(u.Since) {
		start.Endpoints, _ = config.PatroniEndpoints(f.Content)
	}
	return start
}

// unitEnv returns a unit's variables as NAME=value. Later ones override earlier ones.
func unitEnv(facts host.Facts, u host.Unit) []string {
	env := slices.Clone(u.Env)
	for _, p := range u.EnvFiles {
		env = append(env, config.Variables(facts.Files[p].Content)...)
	}
	return env
}

// fixedPatronis are the hosts whose running Patroni uses this cluster and does not
// discover its members.
func (v View) fixedPatronis() (names []string) {
	for _, p := range v.Wanted.Postgres {
		if !v.unitRuns(p.Host, config.PatroniUnit) {
			continue
		}
		start := v.patroniStartOn(p.Host)
		ours := slices.Contains(v.patronis(), p.Host) || slices.ContainsFunc(v.Members, func(m Member) bool { return v.listNames(start.Endpoints, p.Host, m) })
		if start.UseProxies && ours {
			names = append(names, p.Host)
		}
	}
	return names
}

// listNames reports whether the endpoints of a client on a host include a member.
func (v View) listNames(endpoints []string, on string, m Member) bool {
	local := func(e string) bool { return v.HostOf(m) == on && v.byLoopback(on, []string{e}) }
	return config.MeetsCluster(endpoints, v.urlsNaming(m, on)) || slices.ContainsFunc(endpoints, local)
}

// fixedPatronisKeepOne refuses unless every Patroni that does not discover members has
// a running voter left when a member is gone. It is checked after the files were
// refreshed, so that a restart of Patroni is all that the refusal asks for.
func (v View) fixedPatronisKeepOne(leaving Member) error {
	var all refusals
	for _, name := range v.fixedPatronis() {
		endpoints := v.patroniStartOn(name).Endpoints
		knows := func(m Member) bool { return v.listNames(endpoints, name, m) }
		found := "Patroni on this host has use_proxies set and does not discover members. "
		switch {
		case len(endpoints) == 0:
			found += "Its configuration was changed after it started, so " + v.HostOf(leaving) + " may be the last member that it knows"
		case !knows(leaving) || slices.ContainsFunc(v.LivingVoters(), func(m Member) bool { return m.ID != leaving.ID && knows(m) }):
			continue
		default:
			found += fmt.Sprintf("It was started with %s, and %s is the last running member among them", strings.Join(endpoints, ", "), v.HostOf(leaving))
		}
		all = append(all, &Refusal{Host: name, Found: found, Needed: "a Patroni that was started with the endpoint of a remaining member", certain: true,
			Show: "systemctl show -p ExecMainStartTimestamp patroni; stat -L " + config.PatroniPath,
			Hint: "restart Patroni on this host (systemctl restart patroni; on a primary, switch over first), then run the same command again"})
	}
	return all.or(nil)
}

// editPatroni updates the endpoints in a Patroni file. Where the file has room for one
// member only, a running one is preferred.
func (v View) editPatroni(content []byte, a Refresh) ([]byte, error) {
	endpoints := a.endpoints(v)
	if p, err := config.ParsePatroni(content); err == nil && p.ByURL {
		running := slices.DeleteFunc(slices.Clone(endpoints), func(e string) bool { return v.livingIn([]string{e}, nil) == 0 })
		endpoints = append(running, slices.DeleteFunc(endpoints, func(e string) bool { return slices.Contains(running, e) })...)
	}
	return config.EditPatroni(content, endpoints)
}
