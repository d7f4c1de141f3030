package runbook

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// answers are those of one runbook, from its first run to its end.
type answers struct {
	given map[string][]string // by question; a record has them
	began time.Time
	view  view.View
	reads *reader
}

const membersQuestion = "members"

var sampleHosts = []string{"host1", "host2", "host3"}

// ask returns the recorded answer to a question, or finds and records it. An error ends the listing.
func (r *Runbook) ask(question string, madeUp []string, find func(v view.View) ([]string, error)) []string {
	if r.sample != nil {
		return slices.Clone(madeUp)
	}
	answer, isRecorded := r.answers.given[question]
	if !isRecorded {
		var err error
		if answer, err = find(r.answers.view); err != nil {
			r.abort(err)
		}
		r.answers.given[question] = answer
	}
	return slices.Clone(answer)
}

// Members returns the hosts of the members in a safe order: those that are down first, and the leader last.
//
// Like every question, it is answered before the first step, and a run that continues gets the same answer.
func (r *Runbook) Members() []string {
	return r.ask(membersQuestion, sampleHosts, func(v view.View) (hosts []string, _ error) {
		if !v.Exists() {
			return nil, guard.RefuseNoCluster(v, advice.Say("to diagnose the cluster: %s", advice.Status()))
		}
		leader, _ := v.Leader()
		rank := func(m view.Member) int {
			switch {
			case !view.MemberStateOn(v, v.HostOf(m)).Alive:
				return 0
			case m.ID != leader.ID:
				return 1
			}
			return 2
		}
		members := slices.SortedFunc(slices.Values(v.Members), func(a, b view.Member) int {
			return cmp.Or(rank(a)-rank(b), strings.Compare(v.HostOf(a), v.HostOf(b)))
		})
		for _, m := range members {
			hosts = append(hosts, v.HostOf(m))
		}
		return hosts, nil
	})
}

// DatabaseClusters returns the names of the PostgreSQL clusters in the inventory.
func (r *Runbook) DatabaseClusters() []string {
	return r.ask("database clusters", []string{"cluster1"}, func(v view.View) ([]string, error) {
		return step.PostgresClusters(v), nil
	})
}

// DatabaseHosts returns the hosts of a PostgreSQL cluster. One that runs a primary, or may, comes last.
func (r *Runbook) DatabaseHosts(cluster string) []string {
	return r.ask("database hosts of "+cluster, sampleHosts, func(v view.View) ([]string, error) {
		var replicas, primaries []string
		for _, host := range r.postgresState(v, cluster).Hosts {
			if checkNoPrimary(v, host) == nil {
				replicas = append(replicas, host)
			} else {
				primaries = append(primaries, host)
			}
		}
		return append(replicas, primaries...), nil
	})
}

// Primary returns the host that runs the primary of a PostgreSQL cluster. If none is known, the run is refused.
func (r *Runbook) Primary(cluster string) string {
	return r.ask("primary of "+cluster, sampleHosts[2:], func(v view.View) ([]string, error) {
		if primaries := r.postgresState(v, cluster).Primaries(); len(primaries) == 1 {
			return primaries, nil
		}
		return nil, &plan.Refusal{
			Safeguard: safeguard.PostgresSound,
			Found:     "the runbook asks for the primary of " + cluster + ", and its Patronis report none, or several",
			Needed:    "one primary",
			Show:      advice.StatusAsRoot(),
		}
	})[0]
}

func (r *Runbook) postgresState(v view.View, cluster string) health.PostgresView {
	if known := step.PostgresClusters(v); !slices.Contains(known, cluster) {
		r.abort(r.mistakeHere("the inventory has no PostgreSQL cluster %q; it has %s",
			cluster, textfmt.OrNone(plan.JoinFirstFew(known))))
	}
	return health.PostgresState(v, cluster)
}

// RunsPrimary reports whether a host runs a PostgreSQL primary of any cluster, or an instance that may be one.
func (r *Runbook) RunsPrimary(host string) bool {
	if r.sample != nil {
		return r.sample.isYes
	}
	answer := r.ask("runs a primary: "+host, nil, func(v view.View) ([]string, error) {
		if !isInInventory(v, host) {
			return nil, r.mistakeHere("%s", unknownHost(v, host))
		}
		return []string{fmt.Sprint(checkNoPrimary(v, host) != nil)}, nil
	})
	return slices.Contains(answer, "true")
}

// Keys returns the sorted names of the keys that begin with a prefix.
func (r *Runbook) Keys(prefix string) []string {
	r.prefixes = append(r.prefixes, prefix)
	var madeUp []string
	if r.sample != nil && r.sample.isYes {
		madeUp = []string{prefix + "a/b"}
	}
	return r.ask("keys below "+prefix, madeUp, func(v view.View) (names []string, _ error) {
		found, err := r.answers.reads.keys(v, below(prefix))
		for _, kv := range found {
			if !strings.HasPrefix(string(kv.Key), ownKeys) {
				names = append(names, string(kv.Key))
			}
		}
		return names, err
	})
}

// Stamp returns when the runbook began, such as 20270104T082916Z, for the names of files. Use it instead of
// time.Now, which would give a run that continues other steps.
func (r *Runbook) Stamp() string {
	if r.sample != nil {
		return plan.Stamp(time.Time{})
	}
	return plan.Stamp(r.answers.began)
}

func isInInventory(v view.View, host string) bool {
	_, isOther := v.Wanted.Other(host)
	_, isObserved := v.Host(host)
	return isOther || isObserved
}

func unknownHost(v view.View, host string) string {
	if loaded := v.Inventory.LoadedInventory.Inventory; loaded != nil && loaded.HasHost(host) {
		return host + " is neither a member of this cluster nor a client of it, and a runbook reaches only those: leave it out"
	}
	text := fmt.Sprintf("the inventory has no host %q", host)
	if near, ok := textfmt.Nearest(host, view.HostNames(v)); ok {
		text += "; did you mean " + near + "?"
	}
	return text
}
