package engine

import (
	"context"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Voters that all follow the leader may be unable to elect another. So the Runner probes the links
// between them before any action that takes a voter away, whichever procedure it belongs to.

// probeLinks returns v with the links that are broken in two probes.
func probeLinks(ctx context.Context, s *observe.Observer, v view.View) view.View {
	return withBrokenLinks(s, v, brokenLinks(ctx, s, v, false))
}

func withBrokenLinks(s *observe.Observer, v view.View, broken []view.PeerLink) view.View {
	return s.AmendSurvey(v, func(found *view.CopySurvey) { found.BrokenLinks = broken })
}

// brokenLinks probes twice if it finds any. dialed means that the hosts have just tried each
// other's peer ports for v.
func brokenLinks(ctx context.Context, s *observe.Observer, v view.View, dialed bool) []view.PeerLink {
	broken := probeLinksOnce(ctx, s, v, dialed)
	if len(broken) > 0 && wait.Sleep(ctx, observe.ProgressGap) == nil {
		again := probeLinksOnce(ctx, s, v, false)
		broken = slices.DeleteFunc(broken, func(l view.PeerLink) bool { return !slices.Contains(again, l) })
	}
	return broken
}

func probeLinksOnce(ctx context.Context, s *observe.Observer, v view.View, dialed bool) []view.PeerLink {
	voters, probed := plan.WorkingVoters(v), v
	if len(voters) < 3 { // a link between two is the leader's
		return nil
	}
	probed.Hosts = slices.Clone(v.Hosts)
	probed.Looks = slices.Clone(v.Looks)
	probed.Examined = true
	var wg sync.WaitGroup
	for i, hv := range v.Hosts {
		probed.Hosts[i].Facts.Dials = nil
		if !hv.Reachable() || !slices.Contains(voters, hv.Name) {
			continue
		}
		var q host.Question
		for _, other := range plan.WorkingVoters(v, hv.Name) {
			q.Dial = append(q.Dial, view.WithoutScheme(v.PeerURL(other)))
		}
		untried := func(address string) bool { _, tried := hv.Facts.Dials[address]; return !tried }
		if dialed && !slices.ContainsFunc(q.Dial, untried) {
			probed.Hosts[i].Facts.Dials = hv.Facts.Dials
			continue
		}
		wg.Go(func() {
			facts, _ := s.QueryHost(ctx, v, hv.Name, q) // a host that does not answer gives no evidence
			probed.Hosts[i].Facts.Dials = facts.Dials
		})
	}
	for i, l := range v.Looks {
		probed.Looks[i].ReportedHealth = nil
		if l.Answers() && slices.Contains(voters, l.Host) {
			wg.Go(func() {
				ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
				defer stop()
				if c, err := s.MemberConn(ctx, l.Endpoint); err == nil {
					observe.ReadHealth(ctx, c, &probed.Looks[i])
				}
			})
		}
	}
	wg.Wait()
	return probed.BrokenLinks()
}
