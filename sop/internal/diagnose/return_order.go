package diagnose

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// In a cluster without a primary, the first Patroni that reaches etcd may be promoted. It compares its WAL only with
// that of the Patronis that answer. One that is stopped, or that waits for etcd at its start, may have more.

// A returnOrder says which Patronis of a cluster must not reach etcd before there is a leader.
type returnOrder struct {
	first    siteClient   // it has the newest data; zero if that is not known
	heldBack []siteClient // they may lack rows
}

func (o returnOrder) holdsBack(c siteClient) bool { return slices.ContainsFunc(o.heldBack, c.is) }

func (c siteClient) is(other siteClient) bool {
	return c.host.Name == other.host.Name && c.Path == other.Path
}

// returnOrderOf returns the order in a client's cluster. It is zero if none is needed.
func (s siteClients) returnOrderOf(c siteClient) (o returnOrder) {
	if c.Kind != clients.Patroni || !s.mayBePromoted(c) {
		return o
	}
	var all []siteClient
	for _, r := range s.rows {
		if r.Config.Prefix == c.row.Config.Prefix {
			all = append(all, s.withFile(r.Host, r.Config.Path))
		}
	}
	if !slices.ContainsFunc(all, siteClient.isSilent) {
		return o
	}
	newest := s.withNewestData(c)
	o.first = newest[0]
	for _, other := range all {
		if !other.row.Status.Paused && !slices.ContainsFunc(newest, other.is) {
			o.heldBack = append(o.heldBack, other)
		}
	}
	return o
}

// isSilent is false for a REST API that only etcdrill cannot use.
func (c siteClient) isSilent() bool { return c.row.Answer.IsAbsent() || !c.row.Process.IsPresent() }

// withNewestData returns the instance that a recovery would choose. If that is a replica, those with the same WAL
// follow, because synchronous mode may allow only one of them to lead. Without the WAL, it returns the lastPrimary.
func (s siteClients) withNewestData(c siteClient) []siteClient {
	scope, wasRead := recovery.LiveScope(s.view, c.row.Config.Prefix)
	lacksInstances := len(scope.Instances) < len(hostsNaming(s.view, scope.Prefix)) // they have other endpoints
	if !wasRead || lacksInstances {
		return []siteClient{s.lastPrimary(c)}
	}
	choice := scope.Choice(s.view)
	best := choice.Primary
	if best.Host == "" || choice.DescribeDoubt() != "" {
		return []siteClient{s.lastPrimary(c)}
	}
	newest := []siteClient{s.withFile(best.Host, best.Config.Path)}
	for _, i := range scope.Instances {
		hasSameWAL := i.WAL.Timeline == best.WAL.Timeline && i.WAL.End == best.WAL.End
		if hasSameWAL && !best.IsPrimary() {
			newest = append(newest, s.withFile(i.Host, i.Config.Path))
		}
	}
	return newest
}

// lastPrimary returns the only instance of a Patroni's cluster whose data is that of a primary on the newest
// timeline. It is zero unless pg_control of each instance was read.
func (s siteClients) lastPrimary(c siteClient) siteClient {
	for _, scope := range view.PatroniScopes(s.view) {
		if scope.Prefix != c.row.Config.Prefix || len(scope.Unread) > 0 {
			continue
		}
		copies := slices.Concat(scope.Instances, scope.Elsewhere)
		isOther := func(i view.ScopeInstance) bool { return i.SystemID != scope.Initialize }
		if primary, isKnown := lastPrimaryOf(copies); isKnown && !slices.ContainsFunc(copies, isOther) {
			return s.withFile(primary.Host, primary.Config.Path)
		}
	}
	return siteClient{}
}

// mayBePromoted reports whether a Patroni's cluster has other instances, and none runs as the primary.
func (s siteClients) mayBePromoted(c siteClient) bool {
	hasOthers := false
	for _, r := range s.rows {
		if r.Config.Prefix != c.row.Config.Prefix || (r.Host == c.host.Name && r.Config.Path == c.Path) {
			continue
		}
		if r.Status.Leads() && r.Status.Runs() {
			return false
		}
		hasOthers = true
	}
	return hasOthers || slices.ContainsFunc(s.view.Hosts, func(h view.HostView) bool { return !h.Reachable() })
}

// needsReturnOrder reports whether a Patroni that runs may be held back, so that the instances' WAL has to be read.
func needsReturnOrder(v view.View) bool {
	s := clientsOf(v)
	for _, r := range s.rows {
		c := s.withFile(r.Host, r.Config.Path)
		if r.Process.IsPresent() && s.returnOrderOf(c).holdsBack(c) {
			return true
		}
	}
	return false
}

func (o returnOrder) caution() string {
	first := cmp.Or(o.first.host.Name, "the instance with the newest data")
	return "Patroni on " + first + " has to reach etcd first, or another may be promoted without the last rows. " +
		"Stop the others during a repair that lets all in at once."
}

// around adapts a choice that may let all Patronis in at once. It stops those that are held back until there is a
// leader. If that is not possible, that becomes a condition.
func (o returnOrder) around(choice advice.Choice) advice.Choice {
	var stops, starts []advice.Command
	for _, c := range o.heldBack {
		switch {
		case !c.row.Process.IsPresent():
		case c.Unit == "" || !o.first.row.Process.IsPresent():
			choice.OnlyIf = "the Patronis that may lack rows are stopped"
			return choice
		default:
			stops = append(stops, c.systemctl("stop"))
			starts = append(starts, c.restartUnderLeader())
		}
	}
	choice.Commands = slices.Concat(stops, choice.Commands, starts)
	return choice
}

// applyReturnOrder orders findings as their clients have to get etcd back: the first Patroni that does may be
// promoted, so a primary comes first, and then the replica with the most WAL. vip-manager comes last.
// It adds a caution where another order can lose rows.
func (s siteClients) applyReturnOrder(all []advice.Finding) []advice.Finding {
	type rank struct {
		class int
		wal   uint64
	}
	ranks := map[clientFile]rank{}
	for i, f := range all {
		c := s.withFile(f.Host, f.Client.File)
		order := s.returnOrderOf(c)
		if len(order.heldBack) > 0 && f.Severity != advice.SeverityInfo {
			all[i].Add(order.caution())
		}
		r := rank{class: 1, wal: s.walOf(c)}
		switch {
		case c.Kind != clients.Patroni:
			r = rank{class: 3}
		case order.holdsBack(c):
			r.class = 2
		case c.row.Status.Leads(), order.first.is(c):
			r = rank{class: 0}
		}
		ranks[clientFile{f.Host, f.Client.File}] = r
	}
	slices.SortStableFunc(all, func(a, b advice.Finding) int {
		first, second := ranks[clientFile{a.Host, a.Client.File}], ranks[clientFile{b.Host, b.Client.File}]
		return cmp.Or(cmp.Compare(first.class, second.class), cmp.Compare(second.wal, first.wal))
	})
	return all
}
