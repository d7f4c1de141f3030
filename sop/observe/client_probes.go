package observe

import (
	"context"
	"crypto/tls"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ProbeClients returns v with the probes that the scope asks for.
func (s *Observer) ProbeClients(ctx context.Context, v view.View, scope view.Scope) view.View {
	if !scope.ProbesClients() {
		return v
	}
	var byHost [][]ask.PlannedProbe
	for _, h := range v.Hosts {
		var planned []ask.PlannedProbe
		for _, c := range h.FoundClients {
			planned = append(planned, ask.PlanProbes(v, h, c, scope)...)
		}
		if len(planned) > 0 {
			byHost = append(byHost, planned)
		}
	}
	s.runProbes(ctx, v, byHost)
	var all []view.ClientProbe
	for _, p := range slices.Concat(byHost...) {
		all = append(all, p.ClientProbe)
	}
	view.SetClientProbes(&v, all)
	return v
}

// runProbes is probeHost for many hosts, which share the logins.
func (s *Observer) runProbes(ctx context.Context, v view.View, byHost [][]ask.PlannedProbe) {
	prober := &probe.Prober{Timeout: s.Deadlines[plan.Inspecting], Own: sync.OnceValues(func() (*tls.Config, error) {
		config, _, err := s.ClientTLS(&v.Wanted, s.Named, false)
		return config, err
	})}
	run := func(i int) { s.probeHost(ctx, v, prober, byHost[i]) }
	s.ForEachHost(ctx, len(byHost), run, run) // after ctx has ended, each request fails at once
}

// probeHost gives an outcome to the probes of one host that have none.
func (s *Observer) probeHost(ctx context.Context, v view.View, prober *probe.Prober, planned []ask.PlannedProbe) {
	var open []*ask.PlannedProbe
	var requests []probe.Request
	for i, p := range planned {
		if p.Outcome == "" {
			open, requests = append(open, &planned[i]), append(requests, p.Request)
		}
	}
	if len(open) == 0 {
		return
	}
	h, err := s.HostConn(v.Spec(planned[0].Host))
	if err != nil {
		for _, p := range open {
			p.Outcome, p.Reason = probe.NotChecked, err.Error()
		}
		return
	}
	s.connect(ctx, h)
	for i, result := range prober.Run(ctx, h, requests) {
		p := open[i]
		p.Outcome, p.Reason, p.Link = result.Outcome, result.Reason, result.Link
		p.Stage, p.Denied, p.KeyDenied = result.Stage, result.Denied, result.KeyDenied
		p.NeedsRoot = result.NeedsRoot
		p.Further = result.Further
		p.Origin = result.Origin
		p.Files = result.Files
		p.CA, p.Cert, p.Key = p.Request.CA, p.Request.Cert, p.Request.Key
		switch {
		case p.Outcome == probe.Accepted:
		case p.Assumed && p.Outcome != probe.NotChecked:
			p.Outcome, p.Reason = probe.NotChecked, "only root can read the client's file, and etcdrill's own request fails: "+p.Reason
		case !p.Request.UsesTLS() && slices.Contains(p.Member.ClientURLs, "https://"+p.Request.Address()):
			p.Outcome, p.Reason = probe.Rejected, "the client does not use TLS, and the member requires it" // it closes the connection without an answer
			p.Stage = probe.StageScheme
		case p.Stage == probe.StageLogin && willBeDeniedMemberList(v, *p):
			p.Further = append(p.Further, probe.Failure{Stage: probe.StageMemberList, Link: probe.LinkWorks})
		}
	}
}

// willBeDeniedMemberList goes by the member's release, because no request can show it without a valid login.
func willBeDeniedMemberList(v view.View, p ask.PlannedProbe) bool {
	asksAsUser := p.Request.ListsMembers && p.Request.API == probe.Gateway && p.Request.User != view.RootName
	release := version.Etcd(v.LookOf(p.Member.ID).Version)
	return asksAsUser && release.IsKnownToHave(version.ListsMembersOnlyToRoot)
}
