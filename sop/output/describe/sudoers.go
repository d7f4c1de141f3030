package describe

import (
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// SudoRules returns the sudoers rules that the hosts of a group and of its clients need:
// one command for each SSH user. user is the default for hosts that have no user in the
// inventory.
func SudoRules(inv *inventory.Inventory, g *inventory.Group, user, command string) []config.SudoRule {
	var rules []config.SudoRule
	add := func(h inventory.Host) {
		who := h.SSHUser
		if who == "" {
			who = user
		}
		if h.Become && who != h.BecomeUser && who != "root" {
			rules = append(rules, config.SudoRule{User: who, As: h.BecomeUser, Command: command})
		}
	}
	for _, h := range g.Hosts {
		add(h)
	}
	for _, name := range g.InfraHosts {
		add(inv.Host(name))
	}
	for _, p := range g.Postgres {
		add(inv.Host(p.Host))
	}
	if g.AdminHost != "" {
		add(inv.Host(g.AdminHost))
	}
	return rules
}
