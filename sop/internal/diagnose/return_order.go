package diagnose

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// In a cluster without a primary, the first Patroni that reaches etcd may be promoted. It compares its WAL only with
// that of the instances that have a key and report a position at that moment. Any other may have more.

// A returnOrder says which Patronis of a cluster must not reach etcd before there is a leader.
type returnOrder struct {
	first    siteClient   // it has the newest data; zero if no instance is known to
	doubt    string       // why another instance may have newer data; empty if none can
	heldBack []siteClient // they may lack rows
}

func (o returnOrder) holdsBack(c siteClient) bool { return slices.ContainsFunc(o.heldBack, c.is) }

func (c siteClient) is(other siteClient) bool {
	return c.host.Name == other.host.Name && c.Path == other.Path
}

// returnOrderOf returns the order in a client's cluster. It is zero if none is needed.
func (s siteClients) returnOrderOf(c siteClient) (o returnOrder) {
	if !s.isInLeaderlessCluster(c) {
		return o
	}
	newest, doubt := s.withNewestData(c)
	o = returnOrder{first: newest[0], doubt: doubt}
	for _, other := range s.clusterOf(c) {
		if !other.row.Status.Paused && !slices.ContainsFunc(newest, other.is) {
			o.heldBack = append(o.heldBack, other)
		}
	}
	return o
}

// isInLeaderlessCluster is false if all Patronis run, and etcdrill cannot use their REST APIs.
func (s siteClients) isInLeaderlessCluster(c siteClient) bool {
	if c.Kind != clients.Patroni || c.isPrimary() || !s.mayBePromoted(c) {
		return false
	}
	isKnownNotToLead := func(i siteClient) bool { return i.row.Answer.WasRead() || !i.row.Process.IsPresent() }
	return slices.ContainsFunc(s.clusterOf(c), isKnownNotToLead)
}

func (s siteClients) clusterOf(c siteClient) (all []siteClient) {
	for _, r := range s.rows {
		if r.Config.Prefix == c.row.Config.Prefix {
			all = append(all, s.withFile(r.Host, r.Config.Path))
		}
	}
	return all
}

// withNewestData returns at least one instance, which is zero if nothing is known. It returns all replicas with the
// same WAL, because synchronous mode may allow only one of them to lead.
func (s siteClients) withNewestData(c siteClient) (newest []siteClient, doubt string) {
	if reported := s.newestByReports(c); len(reported) > 0 {
		return reported, ""
	}
	newest, doubt = s.newestByRecoveryRule(c)
	if last := s.lastPrimary(c); doubt != "" && last.Path != "" {
		return []siteClient{last}, ""
	}
	return newest, doubt
}

// newestByReports returns nothing unless each Patroni reports its position.
func (s siteClients) newestByReports(c siteClient) []siteClient {
	all := s.clusterOf(c)
	byWAL := func(a, b siteClient) int { return cmp.Compare(s.walOf(a), s.walOf(b)) }
	if s.walOf(slices.MinFunc(all, byWAL)) == 0 || s.hasUnreachableHost() {
		return nil
	}
	best := slices.MaxFunc(all, byWAL)
	return slices.DeleteFunc(all, func(i siteClient) bool { return byWAL(i, best) < 0 })
}

func (s siteClients) newestByRecoveryRule(c siteClient) (newest []siteClient, doubt string) {
	const unread = "the WAL of the instances could not be compared"
	scope, _ := recovery.LiveScope(s.view, c.row.Config.Prefix)
	if len(scope.Instances) < len(s.clusterOf(c)) { // its keys were not read, or an instance names another etcd
		return []siteClient{{}}, unread
	}
	choice := scope.Choice(s.view)
	best := choice.Primary
	if best.Host == "" {
		return []siteClient{{}}, unread
	}
	newest = []siteClient{s.withFile(best.Host, best.Config.Path)}
	doubt = choice.DescribeDoubt()
	if doubt != "" || best.IsPrimary() {
		return newest, doubt
	}
	for _, i := range scope.Instances {
		if i.WAL.Timeline == best.WAL.Timeline && i.WAL.End == best.WAL.End {
			newest = append(newest, s.withFile(i.Host, i.Config.Path))
		}
	}
	return newest, ""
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
	return hasOthers || s.hasUnreachableHost()
}

func (s siteClients) hasUnreachableHost() bool {
	return slices.ContainsFunc(s.view.Hosts, func(h view.HostView) bool { return !h.Reachable() })
}

// needsReturnOrder reports whether the order for a Patroni that runs depends on WAL that has not been read.
func needsReturnOrder(v view.View) bool {
	s := clientsOf(v)
	for _, r := range s.rows {
		if r.Process.IsPresent() && s.returnOrderOf(s.withFile(r.Host, r.Config.Path)).doubt != "" {
			return true
		}
	}
	return false
}
