package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A PostgresView is the state of a PostgreSQL cluster, as its Patroni instances report it.
type PostgresView struct {
	Name       string
	ObservedAt time.Time // time of the observation
	Hosts      []string  // all hosts: replicas first, the leader last
	// Leader is the host that runs as the leader, or else the one that holds the leader key, whose PostgreSQL may be
	// down. It is "" if that is not known, or if several claim to be the leader.
	Leader       string
	Timeline     int                       // the leader's; 0 when unknown
	States       map[string]activity.State // of each host
	Reports      map[string]dcs.Report
	Unresponsive map[string]error // why a host did not respond
	Problem      string           // a problem of the cluster as a whole
}

// PostgresState returns the state of one PostgreSQL cluster.
func PostgresState(v view.View, cluster string) PostgresView {
	p := PostgresView{
		Name:         cluster,
		ObservedAt:   v.Taken,
		States:       map[string]activity.State{},
		Reports:      map[string]dcs.Report{},
		Unresponsive: map[string]error{},
	}
	var leaders, wanted []string
	for _, h := range v.Wanted.PostgresOf(cluster) {
		p.Hosts = append(p.Hosts, h.Host)
		if h.Role == "primary" {
			wanted = append(wanted, h.Host)
		}
		p.States[h.Host] = v.PostgresStateOn(h.Host)
		m, err := v.PatroniStatusOn(h.Host)
		if err != nil {
			p.Unresponsive[h.Host] = err
			continue
		}
		p.Reports[h.Host] = m
		if p.States[h.Host].LeadsUnderPatroni() {
			leaders = append(leaders, h.Host)
		}
	}
	switch len(leaders) {
	case 1:
		p.Leader = leaders[0]
	case 0:
		p.Leader = cmp.Or(listedLeader(v, p), silentKeyHolder(v, p))
		if p.Leader == "" && len(p.Reports) > 0 {
			p.Problem = "there is no leader in " + cluster
		}
	default:
		p.Problem = fmt.Sprintf("%s each report being the leader of %s", strings.Join(leaders, " and "), cluster)
	}
	p.Timeline = p.Reports[p.Leader].Timeline
	for _, h := range p.Hosts {
		seesNoLeaderKey := p.Reports[h].Failsafe || p.Reports[h].Unlocked
		if seesNoLeaderKey && p.Problem == "" {
			p.Problem = fmt.Sprintf("Patroni on %s does not see the leader key of %s in etcd", h, cluster)
		}
	}
	if p.Leader != "" {
		p.Hosts = movedToEnd(p.Hosts, []string{p.Leader})
	} else {
		p.Hosts = movedToEnd(p.Hosts, wanted)
	}
	return p
}

// Primaries returns the hosts whose instances accept writes, or lead a standby cluster. The holder of the leader
// key counts without being read only if a replica streams, because the key outlives a primary.
func (p PostgresView) Primaries() (hosts []string) {
	for _, name := range p.Hosts {
		if p.States[name].Leads() {
			hosts = append(hosts, name)
		}
	}
	state, isListed := p.States[p.Leader]
	isOutOfSight := p.Leader != "" && (!isListed || state.Activity == activity.Unknown)
	if isOutOfSight && len(hosts) == 0 && slices.ContainsFunc(p.Hosts, p.mayStream) {
		return []string{p.Leader}
	}
	slices.Sort(hosts)
	return hosts
}

func (p PostgresView) mayStream(name string) bool {
	report := p.Reports[name]
	isTooOldToSay := p.States[name].IsConfirmed && report.Name == ""
	return report.Streams() || isTooOldToSay
}

// silentKeyHolder returns the host that the leader key names, if its Patroni runs and its REST API cannot be used.
func silentKeyHolder(v view.View, p PostgresView) string {
	for name := range p.Unresponsive {
		h := v.HostOrZero(name)
		if s := view.InstanceSources(v, h, h.ManagedPatroni()); s.PatroniRuns && s.HoldsLeaderKey {
			return name
		}
	}
	return ""
}

func movedToEnd(hosts, last []string) []string {
	var front, back []string
	for _, h := range hosts {
		if slices.Contains(last, h) {
			back = append(back, h)
		} else {
			front = append(front, h)
		}
	}
	return append(front, back...)
}

// listedLeader returns the leader's host according to what the instances have read from etcd.
// The leader's own Patroni may not respond.
func listedLeader(v view.View, p PostgresView) string {
	for _, h := range p.Hosts {
		leader, isListed := leaderListedOn(v, h)
		if !isListed {
			continue
		}
		for _, other := range p.Hosts {
			if leader.Host == other || p.Reports[other].Name == leader.Name {
				return other
			}
		}
		if !v.IsPigstyPostgres(h) {
			return leader.Host // the inventory need not list every database host
		}
	}
	return ""
}

// leaderListedOn returns the leader on the page /cluster of a host's Patroni, if this observation has read it.
func leaderListedOn(v view.View, name string) (dcs.Listed, bool) {
	h := v.HostOrZero(name)
	if h.PatroniClusterReadAt.Before(h.Taken) {
		return dcs.Listed{}, false
	}
	c, _ := dcs.ParseCluster(h.Facts.HTTP[v.PatroniRESTURL(h, "cluster")].Body) // a bad page lists nobody
	for _, l := range c.Members {
		if l.Name == c.Leader {
			return l, true
		}
	}
	return dcs.Listed{}, false
}

// ReloadApplied reports whether Patroni's main loop, which applies a reload, has contacted etcd
// since the reload. A contact that etcdrill's request for /cluster caused counts only after loop_wait.
func ReloadApplied(v view.View, h view.HostView, m dcs.Report, reloaded time.Time) bool {
	loopWait := LoopWaitOf(v, h, h.ManagedPatroni())
	hasLooped := ReportedAfter(h, h.PatroniLastLoop, reloaded)
	return hasLooped || ReportedAfter(h, m.LastSeen, reloaded.Add(loopWait))
}

// ReportedAfter reports whether a time that Patroni reports, in whole seconds by its host's clock, is
// after a time of the admin host.
func ReportedAfter(h view.HostView, reported, than time.Time) bool {
	return reported.After(than.Add(h.Skew).Truncate(time.Second))
}

// LoopWaitOf returns an instance's loop_wait as it last reported it, or the default.
func LoopWaitOf(v view.View, h view.HostView, i clients.PatroniInstance) time.Duration {
	if d, err := dcs.ParseDynamic(h.Facts.HTTP[view.InstanceURL(v, h, i, "config")].Body); err == nil {
		return d.LoopWait
	}
	return dcs.DefaultLoopWait
}

// PatroniStartOn returns what is known about the start of the Patroni on a host. Its
// endpoints are unknown if somebody else has changed their source since.
func PatroniStartOn(v view.View, name string) view.PatroniStart {
	facts, c := v.HostOrZero(name).Facts, v.HostOrZero(name).PatroniClient()
	u, f := facts.Units[c.Unit], facts.Files[c.Path]
	start := view.PatroniStart{BootID: facts.BootID, PID: u.PID, UseProxies: c.Patroni(facts).Etcd.UseProxies}
	if o, found := plan.FindOverride(v.HostOrZero(name), c.Path); found {
		if !o.ChangedAt.After(u.Since) {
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

// MaxPatroniSilence is how recently Patroni must have reached etcd. By default, its loop_wait is 10 s and
// its ttl is 30 s.
const MaxPatroniSilence = 60 * time.Second

// SeesLeaderKey reports whether an instance's last read of etcd succeeded and showed a leader key. Patroni
// forgets the key when a read fails.
func SeesLeaderKey(h view.HostView, m dcs.Report) bool {
	return !m.Unlocked && !m.Failsafe && m.Fresh(h.Facts.Clock, MaxPatroniSilence)
}
