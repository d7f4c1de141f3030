package observe

import (
	"context"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/service"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// InvestigateHosts adds evidence from the hosts to a view: unit logs and connection tests. It does
// nothing if all members serve and no link is suspect.
func (s *Observer) InvestigateHosts(ctx context.Context, v view.View) view.View {
	if v.AllMembersServe() && len(v.SuspectLinks()) == 0 {
		return v
	}
	hosts := slices.Clone(v.Hosts)
	var wg sync.WaitGroup
	for i, hv := range hosts {
		_, wanted := v.Wanted.Host(hv.Name)
		if !wanted || !hv.Reachable() {
			continue
		}
		q := evidenceQuestion(v, hv.Name)
		if len(q.Journals)+len(q.Dial) == 0 {
			continue
		}
		wg.Go(func() {
			if found, err := s.QueryHost(ctx, v, hv.Name, q); err == nil {
				f := &hosts[i].Facts
				f.Journals, f.Dials, f.HTTP = found.Journals, view.MergeFacts(f.Dials, found.Dials), view.MergeFacts(f.HTTP, found.HTTP)
			}
		})
	}
	wg.Wait()
	v.Hosts = hosts
	forgetBlockedDials(&v)
	return v
}

// evidenceQuestion is what diagnose.Investigate asks one host.
func evidenceQuestion(v view.View, name string) (q host.Question) {
	if l := v.LookAt(name); !l.Answers() {
		if l.Denied == "" {
			q.Journals = []string{v.UnitName(name)}
		}
		if l.Denied == "" && v.HostOrZero(name).Facts.Units[v.UnitName(name)].Active == "active" {
			q.HTTP = []string{health.VersionURL(v, name)}
		}
		return q
	}
	if v.LookAt(name).Leader == 0 { // its log has the errors of its peer connections
		q.Journals = []string{v.UnitName(name)}
	}
	for _, h := range v.Wanted.Hosts {
		if _, listed := v.At(h.Name); listed && h.Name != name && (v.LookAt(h.Name).Leader == 0 || v.LookAt(name).Leader == 0 || len(v.SuspectLinks()) > 0) {
			q.Dial = append(q.Dial, view.WithoutScheme(v.PeerURL(h.Name)))
		}
	}
	return q
}

// ReadServices returns v with the evidence about some services that fail. What a host does not report in
// time is left out.
func (s *Observer) ReadServices(ctx context.Context, v view.View, failing []service.Service) view.View {
	hosts := slices.Clone(v.Hosts)
	byHost := map[string][]service.Service{}
	for _, one := range failing {
		byHost[one.Host] = append(byHost[one.Host], one)
	}
	s.ForEachHost(ctx, len(hosts), func(i int) {
		if own := byHost[hosts[i].Name]; len(own) > 0 {
			s.readServicesOn(ctx, v, &hosts[i], own)
		}
	}, func(int) {})
	v.Hosts = hosts
	return v
}

func (s *Observer) readServicesOn(ctx context.Context, v view.View, h *view.HostView, failing []service.Service) {
	var q host.Question
	for _, one := range failing {
		q.Services = append(q.Services, one.Question)
	}
	found, _ := s.QueryHost(ctx, v, h.Name, q)
	h.Facts.Services = view.MergeFacts(h.Facts.Services, found.Services)
	for _, one := range failing {
		if dir := one.LaterLog(found.Services[one.Question.Name]); dir != "" {
			one.Question.Logs = append(slices.Clip(one.Question.Logs), dir)
			again, _ := s.QueryHost(ctx, v, h.Name, host.Question{Services: []host.Service{one.Question}})
			h.Facts.Services = view.MergeFacts(h.Facts.Services, again.Services)
		}
	}
	for _, one := range failing {
		if one.MayLackOpenFiles(found.Services[one.Question.Name]) {
			connected, _ := s.QueryHost(ctx, v, h.Name, host.Question{Callers: []int{one.Port}})
			h.Facts.Callers = connected.Callers
		}
	}
}

// ReadClusterVersion adds the cluster's version to the leader's report, if a member has never served.
func (s *Observer) ReadClusterVersion(ctx context.Context, v view.View) view.View {
	leader := slices.IndexFunc(v.Looks, func(l view.Look) bool { return v.IsOwnAnswer(l) && l.Leader == l.MemberID })
	if leader < 0 || !slices.ContainsFunc(v.Members, view.Member.NeverServed) {
		return v
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	if c, err := s.MemberConn(ctx, v.Looks[leader].Endpoint); err == nil {
		v.Looks = slices.Clone(v.Looks)
		v.Looks[leader].Cluster, _ = c.ClusterVersion(ctx) // it stays unknown then
	}
	return v
}
