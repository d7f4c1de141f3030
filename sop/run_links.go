package sop

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Voters that all follow the leader may be unable to elect another. So the Runner probes the links
// between them before any action that takes a voter away, whichever procedure it belongs to.

// voterTakenBy returns the host of the working voter that an action stops, restarts, blocks or
// removes, or "".
func voterTakenBy(v View, a Act) string {
	t := traitsOf(a)
	on, _ := a.(On)
	takes := t.kind == ActRemoveMember || t.kind == ActDefragment || t.kind == ActUpdatePeerURL ||
		(t.kind == ActStopEtcd || t.kind == ActRestartEtcd) && isEtcdUnit(v, on)
	if !takes || !v.Linear || !slices.Contains(workingVoters(v), t.host) {
		return ""
	}
	return t.host
}

// workingVoters returns the hosts of the voters that count toward the quorum.
func workingVoters(v View, without ...string) (names []string) {
	for _, m := range v.Voters() {
		if h := v.HostOf(m); v.counts(m) && !slices.Contains(without, h) {
			names = append(names, h)
		}
	}
	return names
}

// linksKnownBroken returns the links that status or the last probe found broken.
func linksKnownBroken(v View) []link {
	if v.examined || v.survey == nil {
		return brokenLinks(v)
	}
	return v.survey.broken
}

// probeLinks returns v with the links that are broken in two probes.
func (s *Site) probeLinks(ctx context.Context, v View) View {
	broken := s.probeLinksOnce(ctx, v)
	if len(broken) > 0 && sleep(ctx, apart) == nil {
		again := s.probeLinksOnce(ctx, v)
		broken = slices.DeleteFunc(broken, func(l link) bool { return !slices.Contains(again, l) })
	}
	return s.amendSurvey(v, func(found *copySurvey) { found.broken = broken })
}

func (s *Site) probeLinksOnce(ctx context.Context, v View) []link {
	voters, probed := workingVoters(v), v
	if len(voters) < 3 { // a link between two is the leader's
		return nil
	}
	probed.Hosts, probed.Looks, probed.examined = slices.Clone(v.Hosts), slices.Clone(v.Looks), true
	var wg sync.WaitGroup
	for i, hv := range v.Hosts {
		h, err := s.host(v.Spec(hv.Name))
		if probed.Hosts[i].Facts.Dials = nil; err != nil || !hv.Reachable() || !slices.Contains(voters, hv.Name) {
			continue
		}
		var q host.Question
		for _, other := range workingVoters(v, hv.Name) {
			q.Dial = append(q.Dial, dialable(v.PeerURL(other)))
		}
		wg.Go(func() {
			ctx, stop := context.WithTimeout(ctx, s.Deadlines[Inspecting])
			defer stop()
			facts, _ := h.Look(ctx, q) // a host that does not answer gives no evidence
			probed.Hosts[i].Facts.Dials = facts.Dials
		})
	}
	for i, l := range v.Looks {
		if probed.Looks[i].health = nil; l.Answers() && slices.Contains(voters, l.Host) {
			wg.Go(func() {
				ctx, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
				defer stop()
				if c, err := s.conn(ctx, l.Endpoint); err == nil {
					readHealth(ctx, c, &probed.Looks[i])
				}
			})
		}
	}
	wg.Wait()
	return brokenLinks(probed)
}

// staysLinked requires that some voter reaches a quorum without the one that an action takes, and
// without those that the plan stops for good. Whether enough voters run is checked elsewhere.
func (e planEffects) staysLinked(a Act) Safeguard {
	return Safeguard{Name: "votes", Show: "nc -z HOST PEER_PORT", Holds: func(v View) error {
		name, voters := voterTakenBy(v, a), len(v.Voters())
		away := []string{name}
		switch traitsOf(a).kind {
		case ActRemoveMember:
			voters--
		case ActStopEtcd:
			away = append(away, slices.DeleteFunc(slices.Clone(e.stopped), func(h string) bool { return slices.Contains(e.started, h) })...)
		}
		left, broken := workingVoters(v, away...), linksKnownBroken(v)
		if name == "" || len(left) < Quorum(voters) || tolerance(left, broken, Quorum(voters)) >= 0 {
			return nil
		}
		var down []string
		for _, l := range broken {
			if slices.Contains(left, l[0]) && slices.Contains(left, l[1]) {
				down = append(down, l[0]+" and "+l[1])
			}
		}
		return &Refusal{Host: name, Found: fmt.Sprintf("without this member no voter would reach a quorum: there is no connection between %s", strings.Join(down, ", nor between ")),
			Needed: "a quorum of voters that are connected to each other", Hint: "open the peer ports between those hosts, in both directions; to check the links: status"}
	}}
}

// cutOffFromQuorum reports whether broken links keep the voter on a host from being the leader.
func cutOffFromQuorum(v View, name string) bool {
	broken := linksKnownBroken(v)
	return len(broken) > 0 && !canLead(name, workingVoters(v), broken, Quorum(len(v.Voters())))
}

// canLead reports whether the voter on a host reaches a quorum of some voters, itself included.
func canLead(name string, voters []string, broken []link, quorum int) bool {
	return len(slices.DeleteFunc(slices.Clone(voters), func(other string) bool {
		return slices.Contains(broken, link{name, other}) || slices.Contains(broken, link{other, name})
	})) >= quorum
}
