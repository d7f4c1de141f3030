package observe

import (
	"context"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ipPatterns match the program ip. A host reports only the paths that match a pattern.
var ipPatterns = []string{"/usr/sbin/i?", "/sbin/i?", "/usr/bin/i?", "/bin/i?"}

// readNewBlocks completes the observation of a host that has listed a block for the first time.
func readNewBlocks(ctx context.Context, on host.Host, h view.HostView) view.HostView {
	if len(h.Facts.Globs[view.BlockPattern]) == 0 {
		return h
	}
	more := member.Extend(&h.LastQuestion, ask.BlockQuestion(h))
	if member.AsksNothing(more) {
		return h
	}
	rest, err := on.Look(ctx, more)
	if err != nil {
		return failedHost(h, err)
	}
	h.Facts.Files = view.MergeFacts(h.Facts.Files, rest.Files)
	h.Facts.Units = view.MergeFacts(h.Facts.Units, rest.Units)
	return h
}

// forgetBlockedDials removes the results of the connections that a block prevents. They say nothing about the network,
// and would keep the run that lifts the block from counting on a quorum.
func forgetBlockedDials(v *view.View) {
	for _, b := range view.Blocks(*v) {
		otherEnd := map[string]string{b.Member: b.Rival, b.Rival: b.Member}
		for n, h := range v.Hosts {
			if other, isBlocked := otherEnd[h.Name]; isBlocked {
				v.Hosts[n].Facts.Dials = withoutKeys(h.Facts.Dials, []string{view.WithoutScheme(v.PeerURL(other))})
			}
		}
	}
}

// SurveySilence returns v with a new view.SilenceSurvey. aliases has the names and the addresses of each silent host.
func (s *Observer) SurveySilence(ctx context.Context, v view.View, aliases map[string][]string) view.View {
	resolved := s.resolveHosts(ctx, v, slices.Concat(slices.Collect(maps.Values(aliases))...))
	survey := &view.SilenceSurvey{Hosts: map[string]view.SilentHost{}, IPProgram: map[string]string{}}
	q := host.Question{Globs: ipPatterns}
	for _, name := range slices.Sorted(maps.Keys(aliases)) {
		survey.Hosts[name] = addressesOf(aliases[name], resolved)
		q.Dial = append(q.Dial, probeTargets(v, name, survey.Hosts[name])...)
	}
	q.Dial = slices.Compact(slices.Sorted(slices.Values(q.Dial)))

	members := v.MemberStatesWhere(func(m view.MemberState) bool { return m.Reachable })
	answers := make([]host.Facts, len(members))
	s.ForEachHost(ctx, len(members), func(n int) {
		answers[n], _ = s.QueryHost(ctx, v, members[n].Host, q) // without an answer, no connection has failed
	}, func(int) {})

	for n, facts := range answers {
		survey.IPProgram[members[n].Host] = ipProgramIn(facts)
	}
	for name, silent := range survey.Hosts {
		mayReach := func(facts host.Facts) bool {
			return slices.ContainsFunc(probeTargets(v, name, silent), func(to string) bool { return !gotNoAnswer(facts.Dials[to]) })
		}
		silent.IsSilentForMembers = len(silent.Addresses) > 0 && !slices.ContainsFunc(answers, mayReach)
		survey.Hosts[name] = silent
	}
	v.SilenceSurvey = survey
	return v
}

// addressesOf leaves out loopback addresses, which stand for a tunnel.
func addressesOf(aliases []string, resolved map[string][]string) (silent view.SilentHost) {
	for _, alias := range aliases {
		found := []string{alias}
		if view.IsHostName(alias) {
			found = resolved[alias]
			silent.HasUnknownAddress = silent.HasUnknownAddress || len(found) == 0
		}
		for _, text := range found {
			if address, err := netip.ParseAddr(text); err == nil && !address.IsLoopback() {
				silent.Addresses = append(silent.Addresses, address.Unmap().WithZone(""))
			}
		}
	}
	slices.SortFunc(silent.Addresses, netip.Addr.Compare)
	silent.Addresses = slices.Compact(silent.Addresses)
	return silent
}

// probeTargets uses the peer port of a member, whose timeout an earlier observation has already waited for.
func probeTargets(v view.View, name string, silent view.SilentHost) (targets []string) {
	pg, _ := v.Wanted.PostgresOn(name)
	port := pg.Port
	if spec, isMember := v.Wanted.Host(name); isMember {
		port = spec.PeerPort
	}
	for _, address := range silent.Addresses {
		targets = append(targets, netip.AddrPortFrom(address, uint16(port)).String())
	}
	return targets
}

// gotNoAnswer is also true for a connection that a block has prevented.
func gotNoAnswer(problem string) bool {
	return view.HostFailedWith(problem, view.FailedNoAnswer) || strings.Contains(strings.ToLower(problem), "permission denied")
}

func ipProgramIn(facts host.Facts) string {
	for _, pattern := range ipPatterns {
		if program := path.Join(path.Dir(pattern), "ip"); slices.Contains(facts.Globs[pattern], program) {
			return program
		}
	}
	return ""
}
