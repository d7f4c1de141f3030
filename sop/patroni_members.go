//lint:file-ignore ST1005 Patroni is a proper name

package sop

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/patroni"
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

// patronis returns the hosts on which Patroni runs and stores its keys in this cluster.
func (v View) patronis() (names []string) {
	for _, p := range v.Wanted.Postgres {
		h := v.hostView(p.Host)
		if slices.ContainsFunc(h.clients, func(c clients.Client) bool {
			return c.Kind == clients.Patroni && h.runs(c) && (v.meets(h.Name, PatroniConf, h.Facts.Files[c.Path].Content) || config.MeetsCluster(h.endpointsOf(c), v.knownURLs(h.Name)))
		}) {
			names = append(names, p.Host)
		}
	}
	return names
}

// patroniAsks returns the time until every Patroni has reloaded the member list, plus the time
// that a new member needs to receive the data before it appears in that list.
func (v View) patroniAsks() time.Duration {
	longest := time.Duration(0)
	for _, name := range v.patronis() {
		asks := PatroniAsks
		if d, err := patroni.ParseDynamic(v.hostView(name).Facts.HTTP[restURL(v, v.hostView(name), "config")].Body); err == nil {
			asks = 10*d.TTL + d.LoopWait
		}
		longest = max(longest, asks)
	}
	_, copying := v.copying()
	return longest + copying
}

// addedLately reports whether the member on a host was added so recently that a Patroni may
// not have reloaded the member list since.
func (v View) addedLately(name string) bool { return v.addedWithin(name, 2*v.patroniAsks()) }

// known reports whether every Patroni that is connected to the member on host at also knows
// another live member that is not in going. A member that is not in was, or was added
// recently, is known only to a Patroni that has reloaded the member list since. If ok is
// false, left is the remaining time to wait.
func (v View) known(at string, was []uint64, going ...string) (left time.Duration, ok bool) {
	others := slices.DeleteFunc(v.LivingVoters(), func(m Member) bool {
		h := v.HostOf(m)
		return h == at || slices.Contains(going, h)
	})
	if slices.ContainsFunc(others, func(m Member) bool { return slices.Contains(was, m.ID) && !v.addedLately(v.HostOf(m)) }) {
		return 0, true
	}
	asks := v.patroniAsks()
	here, started := v.uptime(at)
	left = asks
	for _, m := range others {
		up, runs := v.uptime(v.HostOf(m))
		if runs && (up >= asks || started && up > here) {
			return 0, true
		}
		left = min(left, asks-up)
	}
	return left, false
}

// knowsAnother checks that the member to be removed is not the last one that a Patroni knows.
// was lists the original members.
func knowsAnother(id uint64, was []uint64) Safeguard {
	return waivable(Safeguard{Name: "patroni-knows", Show: "journalctl -u etcd | grep 'ready to serve'", Passing: Following,
		Holds: func(v View) error {
			m, listed := v.ByID(id)
			if !listed || !v.Alive(m) {
				return nil // no client is connected to it
			}
			if err := v.fixedPatronisKeepOne(m); err != nil {
				return err
			}
			at := v.HostOf(m)
			left, ok := v.known(at, was)
			if ok {
				return nil
			}
			who := v.patronis()
			if len(who) == 0 {
				return nil
			}
			return &Refusal{Host: at, Found: fmt.Sprintf("this may be the last member that Patroni on %s knows; "+
				"Patroni reloads the member list within %d min", strings.Join(who, ", "), max(int(left.Minutes()), 1)),
				Needed: "a Patroni that has reloaded the member list since the new members joined", Hint: "wait that long, then run the same command again"}
		}})
}

// askAgain returns the steps that restart a member that will be removed, while another member
// that Patroni knows is still running. Each Patroni that was connected to it switches to the
// other member, and reloads the member list.
func askAgain(v View, h string, going []string) []Step {
	was := v.IDs()
	asked := func(v View) error {
		if _, runs := v.uptime(h); !runs {
			return fmt.Errorf("etcd on %s is not running", h)
		}
		if _, ok := v.known(h, was, going...); !ok {
			return fmt.Errorf("etcd on %s has not been restarted since the new members joined", h)
		}
		return nil
	}
	steps := restartNow(v, h, asked)
	steps[0].Title += ", so that Patroni reloads the member list"
	return append([]Step{reloadBefore(h, asked)}, steps...)
}
