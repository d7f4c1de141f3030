//lint:file-ignore ST1005 Patroni is a name, and is written like one

package sop

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/patroni"
)

// Patroni keeps a list of the members, and no reload makes it take another. It
// asks for them anew once in ten times its ttl, and when the member that it is
// connected to fails it while another of its list lives (set_ttl and
// _do_http_request in patroni/dcs/etcd.py). Where all members of its list go in
// between, it tries them, and those that its file named when it started, for
// ever: the primary steps down, or goes on in failsafe mode, until Patroni is
// restarted. Three hosts that are exchanged for three others in a minute are such
// a case.
//
// So the last member that every Patroni knows goes only when it is known that they
// have asked since others came: after that time, or where etcd on it was restarted
// meanwhile, with a second one beside it that they knew.

// PatroniAsks is how often Patroni reloads the member list by default, plus one iteration
// of its loop.
const PatroniAsks = 10*30*time.Second + 10*time.Second

// patronis are the hosts whose Patroni runs and keeps its keys in this cluster.
func (v View) patronis() (names []string) {
	for _, p := range v.Wanted.Postgres {
		facts, err := v.facts(p.Host)
		if err != nil || !v.unitRuns(p.Host, config.PatroniUnit) {
			continue
		}
		o, overridden := overrideOf(p.Host, facts, PatroniConf)
		f := facts.Files[PatroniConf.Path()]
		if f.Exists && v.meets(p.Host, PatroniConf, f.Content) || overridden && config.MeetsCluster(o.Endpoints, v.knownURLs(p.Host)) {
			names = append(names, p.Host)
		}
	}
	return names
}

// patroniAsks is how long it takes until each Patroni has asked for the members anew,
// and a newcomer had the data that it needs to be among them.
func (v View) patroniAsks() time.Duration {
	longest := time.Duration(0)
	for _, name := range v.patronis() {
		p, _ := v.Wanted.PostgresOn(name)
		asks := PatroniAsks
		if d, err := patroni.ParseDynamic(v.hostView(name).Facts.HTTP[restURL(p, "config")].Body); err == nil {
			asks = 10*d.TTL + d.LoopWait
		}
		longest = max(longest, asks)
	}
	_, copying := v.copying()
	return longest + copying
}

// addedLately reports whether a host's member was added so short a time ago that a
// Patroni may not have asked since.
func (v View) addedLately(name string) bool { return v.addedWithin(name, 2*v.patroniAsks()) }

// known reports whether every Patroni that is connected to the member on a host
// knows another that lives, and is not about to go. Who was no member in was, or was
// added a short time ago, is known to those alone who have asked since. If not, it
// tells how long that takes yet.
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

// knowsAnother: the member to go is not the last that a Patroni knows. Those in was
// were members before.
func knowsAnother(id uint64, was []uint64) Safeguard {
	return Safeguard{Name: "patroni-knows", Show: "journalctl -u etcd | grep 'ready to serve'", Passing: Following,
		Risk: "Patroni knows no remaining member until it is restarted: the primary is demoted, or runs on without etcd",
		Holds: func(v View) error {
			m, listed := v.ByID(id)
			if !listed || !v.Alive(m) {
				return nil // nobody is connected to it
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
		}}
}

// askAgain restarts the member on a host that is to go, while another that Patroni
// knows is there: whoever was connected to it goes to that one, and asks for the
// members.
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
