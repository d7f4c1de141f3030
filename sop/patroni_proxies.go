//lint:file-ignore ST1005 Patroni is a proper name

package sop

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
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
	facts, c := v.hostView(name).Facts, v.hostView(name).patroni()
	u, f := facts.Units[c.Unit], facts.Files[c.Path]
	conf, _ := config.ParsePatroni(f.Content) // a file that cannot be parsed sets nothing
	start := PatroniStart{BootID: facts.BootID, PID: u.PID, UseProxies: config.PatroniUsesProxies(conf, c.Env(facts))}
	if o, found := overrideOf(v.hostView(name), c.Path); found {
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

// fixedPatronis are the hosts whose running Patroni uses this cluster and does not
// discover its members.
func (v View) fixedPatronis() (names []string) {
	for _, p := range v.Wanted.Postgres {
		if !v.unitRuns(p.Host, v.hostView(p.Host).patroni().Unit) {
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
		c := v.hostView(name).patroni()
		unit := strings.TrimSuffix(c.Unit, ".service")
		all = append(all, &Refusal{Host: name, Found: found, Needed: "a Patroni that was started with the endpoint of a remaining member", certain: true,
			Show: shell.Sprintf("systemctl show -p ExecMainStartTimestamp %s; stat -L %s", unit, c.Path),
			Hint: "restart Patroni on this host (systemctl restart " + unit + "; on a primary, switch over first), then run the same command again"})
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
	have, _ := config.PatroniEndpoints(content) // EditPatroni reports the error
	for _, m := range v.Members {               // a member that is listed by its host's name stays so
		at := slices.IndexFunc(endpoints, func(e string) bool { return slices.Contains(v.clientURLsOf(m), e) })
		for _, name := range v.urlsNaming(m, a.Host) {
			if at >= 0 && slices.Contains(have, name) && !config.MeetsCluster(have, v.clientURLsOf(m)) {
				endpoints[at] = strings.TrimSuffix(endpoints[at], dialable(endpoints[at])) + name
			}
		}
	}
	return config.EditPatroni(content, endpoints)
}
