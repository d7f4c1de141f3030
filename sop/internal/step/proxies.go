package step

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A proxy or a load balancer has a list of members that etcdrill can neither read nor edit. Only the
// answers that come through it show which members it has.

// DescribeProxy names a proxy and its clients.
func DescribeProxy(p view.Proxy) string {
	clients := p.ClientHosts[0]
	if others := len(p.ClientHosts) - 1; others > 0 {
		clients += " and " + textfmt.Pluralize(others, "other host")
	}
	return fmt.Sprintf("the proxy at %s (for the clients on %s)", p.Address, clients)
}

// ProxiesKnowAnother checks that each proxy forwards to a running voter besides the one to be removed.
func ProxiesKnowAnother(id uint64) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: safeguard.ProxyKnows, WaitsUpTo: plan.Looking, Holds: func(v view.View) error {
		leaving, isListed := v.ByID(id)
		if !isListed || !v.Alive(leaving) {
			return nil // no proxy depends on it
		}
		others := slices.DeleteFunc(v.LivingVoters(), func(m view.Member) bool { return m.ID == id })
		var addresses []string
		for _, m := range others {
			addresses = append(addresses, view.WithoutScheme(v.ClientURL(v.HostOf(m))))
		}
		var all plan.RefusalList
		for _, p := range view.Proxies(v) {
			hasAnswered := func(m view.Member) bool { return slices.Contains(p.Members, m.ID) }
			if slices.ContainsFunc(others, hasAnswered) {
				continue
			}
			found := "no request through " + DescribeProxy(p) + " shows which members it forwards to"
			if hasAnswered(leaving) {
				found = "only this member answers through " + DescribeProxy(p)
			}
			all = append(all, &plan.Refusal{
				Host:   v.HostOf(leaving),
				Found:  found,
				Needed: "a proxy that forwards to a member that stays",
				Hint: advice.Say("set the proxy's list to " + strings.Join(addresses, ",") +
					", and reload the proxy; then run the same command again"),
			})
		}
		return all.OrElse(nil)
	}})
}
