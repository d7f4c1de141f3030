package step

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Patroni caches the etcd member list, and reloading its configuration does not replace that
// list. It fetches the list again at intervals of ten times its ttl, and when the member that
// it is connected to fails while another member in its list is running (set_ttl and
// _do_http_request in patroni/dcs/etcd.py). If all members in its list are removed between two
// fetches, it retries them forever, along with those that its file listed at startup. The
// primary is then demoted, or continues in failsafe mode, until Patroni is restarted. This
// happens, for example, if three hosts are replaced by three others within a minute.
//
// So the last member that every Patroni knows is removed only when Patroni is known to have
// fetched the list since the new members joined. That is the case after the interval has
// passed, or after etcd on that member was restarted while a second member that Patroni knew
// was running.

// PatroniAsks is how often Patroni reloads the member list by default, plus one iteration
// of its loop.
const PatroniAsks = 10*30*time.Second + 10*time.Second

// PatroniHosts returns the hosts on which Patroni runs and stores its keys in this cluster.
func PatroniHosts(v view.View) (names []string) {
	for _, p := range v.Wanted.Postgres {
		h := v.HostOrZero(p.Host)
		if slices.ContainsFunc(h.FoundClients, func(c clients.Client) bool {
			if c.Kind != clients.Patroni || !h.RunsClient(c) {
				return false
			}
			return plan.ListsThisCluster(v, h.Name, view.PatroniConf, h.Facts.Files[c.Path].Content) ||
				h.IsBehindProxy(c.Path) ||
				config.MeetsCluster(plan.ClientEndpoints(h, c), plan.KnownURLs(v, h.Name))
		}) {
			names = append(names, p.Host)
		}
	}
	return names
}

// PatroniDiscoveryTime returns the time until every Patroni has reloaded the member list, plus the time
// that a new member needs to receive the data before it appears in that list.
func PatroniDiscoveryTime(v view.View) time.Duration {
	longest := time.Duration(0)
	for _, name := range PatroniHosts(v) {
		asks := PatroniAsks
		h := v.HostOrZero(name)
		if d, err := dcs.ParseDynamic(h.Facts.HTTP[v.PatroniRESTURL(h, "config")].Body); err == nil {
			asks = 10*d.TTL + d.LoopWait
		}
		longest = max(longest, asks)
	}
	_, copying := guard.EstimateCopy(v)
	return longest + copying
}

// AddedRecently reports whether the member on a host was added so recently that a Patroni may
// not have reloaded the member list since.
func AddedRecently(v view.View, name string) bool {
	return guard.WasAddedWithin(v, name, 2*PatroniDiscoveryTime(v))
}

// MovedRecently is AddedRecently for a member whose host has a new address.
func MovedRecently(v view.View, name string) bool {
	return slices.ContainsFunc(view.KnownAddressChanges(v), func(c view.AddressChange) bool {
		isRecent := c.Completed.IsZero() || v.Taken.Sub(c.Completed) < 2*PatroniDiscoveryTime(v)
		return c.Host == name && isRecent
	})
}

// patronisKnowOthers reports whether every Patroni that is connected to the member on host at also knows
// another live member that is not in going. A member that is not in was, or was added
// recently, is known only to a Patroni that has reloaded the member list since. If ok is
// false, left is the remaining time to wait.
func patronisKnowOthers(v view.View, at string, was []uint64, going ...string) (left time.Duration, ok bool) {
	others := slices.DeleteFunc(v.LivingVoters(), func(m view.Member) bool {
		h := v.HostOf(m)
		return h == at || slices.Contains(going, h)
	})
	if slices.ContainsFunc(others, func(m view.Member) bool { return slices.Contains(was, m.ID) && !AddedRecently(v, v.HostOf(m)) }) {
		return 0, true
	}
	asks := PatroniDiscoveryTime(v)
	here, started := plan.EtcdUptime(v, at)
	left = asks
	for _, m := range others {
		up, runs := plan.EtcdUptime(v, v.HostOf(m))
		if runs && (up >= asks || started && up > here) {
			return 0, true
		}
		left = min(left, asks-up)
	}
	return left, false
}

// PatroniKnowsAnother checks that the member to be removed is not the last one that a Patroni knows.
// was lists the original members.
func PatroniKnowsAnother(id uint64, was []uint64) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name:      safeguard.PatroniKnows,
		Show:      show.OnHost("journalctl -u %s | grep 'ready to serve'", show.Unit()),
		WaitsUpTo: plan.Following,
		Holds: func(v view.View) error {
			m, listed := v.ByID(id)
			if !listed || !v.Alive(m) {
				return nil // no client is connected to it
			}
			if err := staticPatronisKeepVoter(v, m); err != nil {
				return err
			}
			at := v.HostOf(m)
			left, ok := patronisKnowOthers(v, at, was)
			if ok {
				return nil
			}
			who := PatroniHosts(v)
			if len(who) == 0 {
				return nil
			}
			return &plan.Refusal{
				Host: at,
				Found: fmt.Sprintf("this may be the last member that Patroni on %s knows; "+
					"Patroni reloads the member list within %d min",
					strings.Join(who, ", "), max(int(left.Minutes()), 1)),
				Needed: "a Patroni that has reloaded the member list since the new members joined",
				Hint:   advice.Say("wait that long, then run the same command again"),
			}
		},
	})
}

// ForcePatroniDiscovery returns the steps that restart a member that will be removed, while another member
// that Patroni knows is still running. Each Patroni that was connected to it switches to the
// other member, and reloads the member list.
func ForcePatroniDiscovery(v view.View, h string, going []string) []plan.Step {
	was := v.IDs()
	asked := func(v view.View) error {
		if _, runs := plan.EtcdUptime(v, h); !runs {
			return fmt.Errorf("etcd on %s is not running", h)
		}
		if _, ok := patronisKnowOthers(v, h, was, going...); !ok {
			return fmt.Errorf("etcd on %s has not been restarted since the new members joined", h)
		}
		return nil
	}
	steps := RestartFollower(v, h, asked)
	steps[0].Title += ", so that Patroni reloads the member list"
	return plan.ForClient("patroni", append([]plan.Step{ReloadUnitBeforeRestart(h, asked)}, steps...)...)
}

// staticPatroniHosts are the hosts whose running Patroni uses this cluster and does not
// discover its members.
func staticPatroniHosts(v view.View) (names []string) {
	users := PatroniHosts(v)
	for _, p := range v.Wanted.Postgres {
		h := v.HostOrZero(p.Host)
		if !v.UnitRuns(p.Host, h.PatroniClient().Unit) {
			continue
		}
		start := health.PatroniStartOn(v, p.Host)
		isListed := func(m view.Member) bool { return plan.ListsMember(v, start.Endpoints, p.Host, m) }
		listsMembersNow := slices.Contains(users, p.Host) && !h.IsBehindProxy(h.PatroniClient().Path)
		ours := listsMembersNow || slices.ContainsFunc(v.Members, isListed)
		if start.UseProxies && ours {
			names = append(names, p.Host)
		}
	}
	return names
}

// staticPatronisKeepVoter refuses unless every Patroni that does not discover members has
// a running voter left when a member is gone. It is checked after the files were
// refreshed, so that a restart of Patroni is all that the refusal asks for.
func staticPatronisKeepVoter(v view.View, leaving view.Member) error {
	var all plan.RefusalList
	for _, name := range staticPatroniHosts(v) {
		endpoints := health.PatroniStartOn(v, name).Endpoints
		knows := func(m view.Member) bool { return plan.ListsMember(v, endpoints, name, m) }
		found := "Patroni on this host has use_proxies set and does not discover members. "
		isKnownAndStays := func(m view.Member) bool { return m.ID != leaving.ID && knows(m) }
		switch {
		case len(endpoints) == 0:
			found += "Its configuration was changed after it started, so " + v.HostOf(leaving) +
				" may be the last member that it knows"
		case !knows(leaving) || slices.ContainsFunc(v.LivingVoters(), isKnownAndStays):
			continue
		default:
			found += fmt.Sprintf("It was started with %s, and %s is the last running member among them",
				strings.Join(endpoints, ", "), v.HostOf(leaving))
		}
		c := v.HostOrZero(name).PatroniClient()
		unit := strings.TrimSuffix(c.Unit, ".service")
		all = append(all, &plan.Refusal{
			Host:   name,
			Found:  found,
			Needed: "a Patroni that was started with the endpoint of a remaining member",
			Show:   advice.RunOnHost(name, shell.Sprintf("systemctl show -p ExecMainStartTimestamp %s; stat -L %s", unit, c.Path)),
			Hint: advice.Say("restart Patroni on this host (on a primary, switch over first) with %s, "+
				"then run the same command again", advice.RunOnHost(name, shell.Join("systemctl", "restart", unit)).Interrupting(c.Path)),
			Permanent: true,
		})
	}
	return all.OrElse(nil)
}

// IsNewMember reports whether the member on a host is new: it was added from this admin host, or from
// another admin host within the last day.
func IsNewMember(v view.View, name string) bool {
	_, ours := v.Admin.Added[name]
	return ours || guard.WasAddedWithin(v, name, 24*time.Hour)
}
