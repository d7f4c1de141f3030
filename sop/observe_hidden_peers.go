package sop

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A hiddenPeer is a member that answers the admin host neither as etcd nor over SSH.
type hiddenPeer struct {
	host   string
	from   string // a host that can connect to its peer port; empty if none can
	closed bool   // its host refuses the connection
}

// probeHiddenPeers asks every reachable host whether it reaches the members that the admin host
// cannot. It asks only if the recorded cluster shows no quorum, or does not list such a host: a
// member that was forced to form its own cluster keeps the cluster ID.
func (s *Site) probeHiddenPeers(ctx context.Context, v View) []hiddenPeer {
	if v.Linear && cmp.Or(v.Admin.ClusterID, v.ClusterID()) == v.ClusterID() && !slices.ContainsFunc(v.goneHosts(), func(s memberState) bool { return !s.listed }) {
		return nil
	}
	names := v.strayHosts()
	for _, gone := range v.goneHosts() {
		names = append(names, gone.host)
	}
	var peers []hiddenPeer
	var q host.Question
	for _, name := range names {
		if !answerOn(v, name).Answers() {
			peers, q.Dial = append(peers, hiddenPeer{host: name}), append(q.Dial, dialable(v.PeerURL(name)))
		}
	}
	if len(peers) == 0 {
		return nil
	}
	ctx, stop := context.WithTimeout(ctx, 2*s.Deadlines[Inspecting])
	defer stop()
	askers := v.reachableHosts()
	answers := make([]host.Facts, len(askers))
	var wg sync.WaitGroup
	for i, spec := range askers {
		answers[i] = v.hostView(spec.Name).Facts
		unasked := slices.ContainsFunc(q.Dial, func(to string) bool { _, asked := answers[i].Dials[to]; return !asked })
		if h, err := s.host(spec); err == nil && unasked {
			wg.Go(func() { answers[i], _ = h.Look(ctx, q) }) // a host that does not answer gives no evidence
		}
	}
	wg.Wait()
	for i, facts := range answers {
		for j, to := range q.Dial {
			problem, asked := facts.Dials[to]
			if asked && problem == "" {
				peers[j].from = askers[i].Name
			}
			peers[j].closed = peers[j].closed || hostFailedWith(problem, failedRefused)
		}
	}
	return peers
}

// reachUnseen says how to bring the running members that are out of reach under control.
func reachUnseen(v View) string {
	running := slices.DeleteFunc(v.strayHosts(), func(h string) bool {
		return !answerOn(v, h).Answers() && (v.survey == nil || !slices.ContainsFunc(v.survey.hidden, func(p hiddenPeer) bool { return p.host == h && p.from != "" }))
	})
	if len(running) > 0 {
		return "add " + strings.Join(running, ", ") + " to the inventory"
	}
	return "repair the network between the admin host and those hosts"
}

// runningUnseen describes the hidden peers that are running. If there is one, mayRun counts those
// that are not known to be stopped.
func runningUnseen(v View) (evidence string, mayRun int) {
	if v.survey == nil {
		return "", 0
	}
	var links []string
	for _, p := range v.survey.hidden {
		if p.from != "" {
			links = append(links, p.from+" can connect to "+dialable(v.PeerURL(p.host)))
		}
		if p.from != "" || !p.closed {
			mayRun++
		}
	}
	if len(links) == 0 {
		return "", 0
	}
	return "etcd is running on hosts that the admin host cannot reach: " + strings.Join(links, ", "), mayRun
}
