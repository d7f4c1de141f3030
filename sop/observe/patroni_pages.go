package observe

import (
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Patroni answers /patroni from memory, but needs etcd for /cluster and /config. Without etcd, each such
// request holds one of the five threads of its REST API for retry_timeout, also after the caller has
// gone. A replica without a free thread misses the primary's POST /failsafe, and the primary is demoted.
// So those pages are requested only here, after the members and /patroni have answered.

// loopSlack allows for the time that Patroni's loop takes, and for the rounding of dcs_last_seen.
const loopSlack = 2 * time.Second

// readPatroniPages adds /cluster and /config to the hosts that this observation has inspected.
func (s *Observer) readPatroniPages(ctx context.Context, v *view.View, scope view.Scope, last view.View) {
	if !v.Linear && !health.AdminHostLockedOut(*v) {
		return
	}
	var inspected []int
	for n, h := range v.Hosts {
		if h.Reachable() && !h.Taken.Before(v.Taken) && len(h.LastQuestion.HTTP) > 0 {
			inspected = append(inspected, n)
		}
	}
	hosts := slices.Clone(v.Hosts)
	skip := func(int) {}
	s.ForEachHost(ctx, len(inspected), func(n int) {
		h := &hosts[inspected[n]]
		s.readPagesOn(ctx, *v, h, ask.NeedsClientSearch(scope, last.HostOrZero(h.Name)))
	}, skip)
	v.Hosts = hosts
}

// readPagesOn may ask twice, because /config can show that a longer silence is normal for the instance.
func (s *Observer) readPagesOn(ctx context.Context, v view.View, h *view.HostView, isFull bool) {
	var asked []string
	for range 2 {
		urls := slices.DeleteFunc(harmlessPages(v, *h, isFull), func(url string) bool { return slices.Contains(asked, url) })
		if len(urls) == 0 {
			return
		}
		asked = append(asked, urls...)
		facts, err := s.QueryHost(ctx, v, h.Name, view.PatroniQuestion(v, *h, urls...))
		h.Facts.HTTP = view.MergeFacts(h.Facts.HTTP, facts.HTTP)
		if cluster := v.PatroniRESTURL(*h, "cluster"); slices.Contains(urls, cluster) {
			h.PatroniClusterReadAt = s.Now()
			if err != nil { // the earlier page must not pass for a new one
				h.Facts.HTTP = withoutKeys(h.Facts.HTTP, []string{cluster})
			}
		}
		if err != nil {
			return
		}
	}
}

// harmlessPages returns the URLs of the pages that are wanted from a host, and that will not wait for etcd.
// An instance that sees the leader key answers /config from its last read. /cluster makes it read again,
// which is safe only if its last loop is not overdue. If it is, /liveness says whether the loop still runs.
func harmlessPages(v view.View, h view.HostView, isFull bool) (urls []string) {
	if !isFull && leaderAnswered(v, h.Name) {
		return nil
	}
	managed := h.ManagedPatroni()
	if m, err := v.PatroniStatusOn(h.Name); err == nil && health.SeesLeaderKey(h, m) {
		if m.Fresh(h.Facts.Clock, health.LoopWaitOf(v, h, managed)+loopSlack) {
			urls = append(urls, view.InstanceURL(v, h, managed, "cluster"))
		}
		if isFull {
			urls = append(urls, view.InstanceURL(v, h, managed, "config"))
		}
	}
	for _, i := range h.PatroniInstances() {
		m, err := view.InstanceStatus(v, h, i)
		if isFull && err == nil && !m.Fresh(h.Facts.Clock, health.LoopWaitOf(v, h, i)+loopSlack) {
			urls = append(urls, view.InstanceURL(v, h, i, view.LivenessPage))
		}
		if !isFull || i.Client == managed.Client {
			continue
		}
		if err == nil && health.SeesLeaderKey(h, m) {
			urls = append(urls, view.InstanceURL(v, h, i, "config"))
		}
	}
	return urls
}

// leaderAnswered reports whether the leader of a host's PostgreSQL cluster has identified itself.
func leaderAnswered(v view.View, name string) bool {
	pg, listed := v.Wanted.PostgresOn(name)
	if !listed {
		return false
	}
	p := health.PostgresState(v, pg.Cluster)
	return p.States[p.Leader].LeadsUnderPatroni()
}
