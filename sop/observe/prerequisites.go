package observe

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// findPortInUse looks for another program at a port that the member does not use yet.
func (s *Observer) findPortInUse(ctx context.Context, v view.View, r *member.Reader) (guard.TrialResult, error) {
	c, _ := r.Resolve() // the caller has checked that
	m := view.MemberStateOn(v, r.Host).Member
	added := slices.DeleteFunc(view.ListenAddresses(c), func(a view.ListenAddress) bool {
		value, known := view.StartSetting(v, r.Host, a.Key)
		return known && value == c.Values[a.Key] || slices.ContainsFunc(slices.Concat(m.ClientURLs, m.PeerURLs), a.HasPortOf)
	})
	if len(added) == 0 || len(m.ClientURLs) == 0 { // without the member list, a proxy may be at the port
		return guard.TrialResult{}, nil
	}
	var q host.Question
	for _, a := range added {
		q.Ports, q.Dial = append(q.Ports, a.Port), append(q.Dial, a.String())
	}
	facts, err := s.QueryHost(ctx, v, r.Host, q)
	for _, a := range added {
		holder := facts.Ports[a.Port]
		mayBeMember := holder == host.UnknownListener || strings.Contains(holder, "etcd") || strings.HasPrefix(path.Base(r.Layout.Binary), holder)
		if holder != "" && !mayBeMember && (a.IsWildcard() || facts.Dials[a.String()] == "") {
			return guard.TrialResult{Fault: view.FaultServing, Found: fmt.Sprintf("%s has %s, and %s listens on that port", a.Key, a.URL, holder)}, nil
		}
	}
	return guard.TrialResult{}, err
}
