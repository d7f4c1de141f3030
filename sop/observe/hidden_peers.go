package observe

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/view"
)

// probeHiddenPeers asks every reachable host whether it reaches the members that the admin host
// cannot. It asks only if the recorded cluster shows no quorum, or does not list such a host: a
// member that was forced to form its own cluster keeps the cluster ID.
func (s *Observer) probeHiddenPeers(ctx context.Context, v view.View) []view.HiddenPeer {
	if v.Linear && cmp.Or(v.Admin.ClusterID, v.ClusterID()) == v.ClusterID() && !slices.ContainsFunc(v.GoneHosts(), func(s view.MemberState) bool { return !s.Listed }) {
		return nil
	}
	names := health.StrayHosts(v)
	for _, gone := range v.GoneHosts() {
		names = append(names, gone.Host)
	}
	var peers []view.HiddenPeer
	var peerPorts []string
	for _, name := range names {
		if !view.ReportOn(v, name).Answers() {
			peers = append(peers, view.HiddenPeer{Host: name})
			peerPorts = append(peerPorts, view.WithoutScheme(v.PeerURL(name)))
		}
	}
	return s.dialFromHosts(ctx, v, peers, peerPorts)
}

// dialFromHosts has every reachable host connect to the address:port of each peer, and fills in the results.
func (s *Observer) dialFromHosts(ctx context.Context, v view.View, peers []view.HiddenPeer, ports []string) []view.HiddenPeer {
	if len(peers) == 0 {
		return nil
	}
	q := host.Question{Dial: ports}
	askers := guard.ReachableHosts(v)
	answers := make([]host.Facts, len(askers))
	var wg sync.WaitGroup
	for i, spec := range askers {
		answers[i] = v.HostOrZero(spec.Name).Facts
		unasked := slices.ContainsFunc(q.Dial, func(to string) bool { _, asked := answers[i].Dials[to]; return !asked })
		if h, err := s.HostConn(spec); err == nil && unasked {
			wg.Go(func() { answers[i], _ = s.askHost(ctx, spec.Name, h, q, s.timeoutOf(q)) }) // a host that does not answer gives no evidence
		}
	}
	wg.Wait()
	for i, facts := range answers {
		for j, to := range q.Dial {
			problem, asked := facts.Dials[to]
			if asked && problem == "" {
				peers[j].ReachableFrom = askers[i].Name
			}
			peers[j].Refused = peers[j].Refused || view.HostFailedWith(problem, view.FailedRefused)
		}
	}
	return peers
}
