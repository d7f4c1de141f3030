package procedure

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/patroni"
)

// A pgInstance is what one Patroni reports about its PostgreSQL.
type pgInstance struct {
	patroni.Member
	host     string
	systemID string
	streams  bool // from another instance
	feeds    bool // another instance streams from it
	// restarted is set if PostgreSQL has started since Patroni last reached etcd. Without
	// etcd, Patroni restarts it only to demote it.
	restarted bool
}

// instanceOn returns the instance on a host, or why its state is unknown.
func instanceOn(v view.View, h string) (pgInstance, error) {
	m, err := view.PatroniStatusOn(v, h)
	if err != nil {
		return pgInstance{}, err
	}
	var more struct {
		SystemID  string            `json:"database_system_identifier"`
		Started   string            `json:"postmaster_start_time"`
		Receiving string            `json:"replication_state"`
		Senders   []json.RawMessage `json:"replication"`
	}
	hv := view.HostOrZero(v, h)
	_ = json.Unmarshal(hv.Facts.HTTP[view.PatroniRESTURL(v, hv, "patroni")].Body, &more) // old versions lack some of them
	started, _ := time.Parse("2006-01-02 15:04:05.999999Z07:00", more.Started)
	_, m.Name = view.PatroniInstanceOn(v, h)
	return pgInstance{Member: m, host: h, systemID: more.SystemID, streams: more.Receiving == "streaming", feeds: len(more.Senders) > 0,
		restarted: !m.LastSeen.IsZero() && started.After(m.LastSeen)}, nil
}

// isBehind reports whether another instance has data that this one lacks.
func (i pgInstance) isBehind(o pgInstance) bool {
	if i.Timeline != 0 && o.Timeline != 0 && i.Timeline != o.Timeline {
		return i.Timeline < o.Timeline
	}
	return i.Written < o.Written
}

// isContradictedBy reports whether another instance shows that this primary is an old one, or
// belongs to another PostgreSQL cluster.
func (i pgInstance) isContradictedBy(o pgInstance) bool {
	laterTimeline := i.Timeline != 0 && o.Timeline > i.Timeline
	otherSystem := i.systemID != "" && o.systemID != "" && i.systemID != o.systemID
	return laterTimeline || otherSystem
}

// isOutdated reports whether the instance with this name is known to lack data that another has.
func (c primaryChoice) isOutdated(name string) bool {
	return slices.ContainsFunc(c.answered, func(i pgInstance) bool {
		return i.Name == name && i.Runs() && !i.Leads() && i.Written != 0 && slices.ContainsFunc(c.answered, i.isBehind)
	})
}

// A primaryChoice says which instance of a PostgreSQL cluster gets the leader key.
type primaryChoice struct {
	primary pgInstance // zero if Patroni has to hold a leader race
	// doubts are the hosts that may have the primary, or more data than the others.
	doubts   plan.RefusalList
	answered []pgInstance
}

// choosePrimary returns the running primary. If there is none, as after an outage without failsafe
// mode, it returns the instance that was demoted, unless another one has more data. named is the
// instance in the leader key, which is the last resort.
func choosePrimary(v view.View, hosts []string, named string) (c primaryChoice) {
	doubt := func(h string, permanent bool, found string) {
		c.doubts = append(c.doubts, new(plan.WithPermanent(plan.Refusal{Host: h, Found: "the latest primary is unknown: " + found,
			Needed: "one running primary, or the WAL position of every instance",
			Hint: "stop no Patroni: that ends failsafe mode, and demotes a primary. A Patroni that is stopped cannot start without etcd; " +
				"any other instance may answer again. If no primary runs on that host, " +
				"add -waive=postgres-leader:" + h + "; Patroni then promotes the best of the other instances, and writes that only that host has are lost"}, permanent)))
	}
	var running, primaries []pgInstance
	var stopped []string
	for _, h := range hosts {
		i, err := instanceOn(v, h)
		hv := view.HostOrZero(v, h)
		switch {
		case err != nil && (!hv.Reachable() || view.UnitRuns(v, h, view.PatroniClient(hv).Unit)): // a busy host may answer next time
			doubt(h, false, err.Error())
			continue
		case err != nil:
			if hv.Facts.Units[view.PatroniClient(hv).Unit].Load == "loaded" {
				stopped = append(stopped, h)
			}
			continue
		case i.Runs() && i.Leads():
			primaries = append(primaries, i)
		case !i.Runs(): // it may be in the middle of a demotion
			doubt(h, false, fmt.Sprintf("PostgreSQL on %s is %s", h, i.State))
		case i.Written == 0:
			doubt(h, false, fmt.Sprintf("Patroni on %s reports no WAL position", h))
		default:
			running = append(running, i)
		}
		c.answered = append(c.answered, i)
	}
	switch {
	case len(primaries) == 1:
		if i := slices.IndexFunc(c.answered, primaries[0].isContradictedBy); i >= 0 {
			doubt(c.answered[i].host, true, fmt.Sprintf("%s runs as the primary, but %s has a later timeline or another system identifier",
				primaries[0].Name, c.answered[i].Name))
			return c
		}
		c.primary, c.doubts = primaries[0], nil
		return c
	case len(primaries) > 1:
		doubt(primaries[1].host, true, fmt.Sprintf("%s and %s both run as the primary", primaries[0].Name, primaries[1].Name))
	case len(c.answered) > 0: // if every Patroni is stopped, no instance is promoted before the user starts one
		for _, h := range stopped {
			doubt(h, true, "no primary runs, and Patroni is stopped on "+h+", which may have the latest data")
		}
	}
	if len(c.doubts) > 0 {
		return c
	}
	best := slices.DeleteFunc(slices.Clone(running), func(i pgInstance) bool { return i.streams || slices.ContainsFunc(running, i.isBehind) })
	first := func(is func(pgInstance) bool) int { return slices.IndexFunc(best, is) + 1 }
	if n := cmp.Or(first(func(i pgInstance) bool { return i.restarted }), first(func(i pgInstance) bool { return i.feeds }),
		first(func(i pgInstance) bool { return i.Name == named })); n > 0 {
		c.primary = best[n-1]
	}
	return c
}

// mayRace reports whether the instances may hold a leader race in a cluster without a leader key.
// They do not while Patroni is paused, or while failsafe mode keeps a primary running.
func (c primaryChoice) mayRace(v view.View) bool {
	if c.primary.Leads() {
		var dynamic struct {
			FailsafeMode bool `json:"failsafe_mode"`
		}
		hv := view.HostOrZero(v, c.primary.host)
		_ = json.Unmarshal(hv.Facts.HTTP[view.PatroniRESTURL(v, hv, "config")].Body, &dynamic) // this page needs etcd
		return !c.primary.Paused && !c.primary.Failsafe && !dynamic.FailsafeMode
	}
	return slices.ContainsFunc(c.answered, func(i pgInstance) bool { return i.Runs() && !i.Paused })
}

// checkLeader compares the instance that the group's leader key is to name, which may be "", with
// the present primary. It returns a refusal if that is another one, or the doubts if it is unknown.
func (g patroniGroup) checkLeader(v view.View, named string) (outdated, doubts plan.RefusalList) {
	switch c := choosePrimary(v, g.hosts, named); {
	case len(c.doubts) > 0 && !c.isOutdated(named):
		return nil, c.doubts
	case named != "" && named != c.primary.Name:
		return plan.RefusalList{new(plan.WithPermanent(plan.Refusal{Host: c.primary.host,
			Found:  fmt.Sprintf("the new cluster would name %s in %s, and that is no longer the latest primary", named, g.leaderKey()),
			Needed: "a leader key that names the latest primary", Hint: "run the same command again: it writes the key again, for the present primary"}, true))}, nil
	}
	return nil, nil
}

// leadersOf returns the values of the leader keys of some states, by key.
func leadersOf(states []datadir.PatroniState) map[string]string {
	leaders := map[string]string{}
	for _, s := range states {
		leaders[s.LeaderKey()] = s.Leader
	}
	return leaders
}

// postgresLeaderSafeguard returns the safeguard for a check of leader keys against the instances on some hosts.
func postgresLeaderSafeguard(hosts []string, holds plan.Condition) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: "postgres-leader", Show: "curl http://HOST:8008/patroni", Also: hosts, Holds: holds,
		Passing: plan.Settling}) // without etcd, a primary may be in the middle of its demotion
}
