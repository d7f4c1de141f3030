package observe

import (
	"context"
	"crypto/tls"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A plannedProbe is a ClientProbe with its request. It already has an outcome if the request
// is not to be made.
type plannedProbe struct {
	view.ClientProbe
	request probe.Request
	member  view.Member
	assumed bool // the client's file cannot be read, so it may use another cluster or API
}

// ProbeClients returns v with the probes that the scope asks for.
func (s *Observer) ProbeClients(ctx context.Context, v view.View, scope view.Scope) view.View {
	if !scope.ProbesClients() {
		return v
	}
	var byHost [][]plannedProbe
	for _, h := range v.Hosts {
		var planned []plannedProbe
		for _, c := range h.FoundClients {
			planned = append(planned, planProbes(v, h, c, scope)...)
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
func (s *Observer) runProbes(ctx context.Context, v view.View, byHost [][]plannedProbe) {
	prober := &probe.Prober{Timeout: s.Deadlines[plan.Inspecting], Own: sync.OnceValues(func() (*tls.Config, error) {
		config, _, err := s.ClientTLS(&v.Wanted, s.Named, false)
		return config, err
	})}
	run := func(i int) { s.probeHost(ctx, v, prober, byHost[i]) }
	s.ForEachHost(ctx, len(byHost), run, run) // after ctx has ended, each request fails at once
}

// probeHost gives an outcome to the probes of one host that have none.
func (s *Observer) probeHost(ctx context.Context, v view.View, prober *probe.Prober, planned []plannedProbe) {
	var open []*plannedProbe
	var requests []probe.Request
	for i, p := range planned {
		if p.Outcome == "" {
			open, requests = append(open, &planned[i]), append(requests, p.request)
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
		p.CA, p.Cert, p.Key = p.request.CA, p.request.Cert, p.request.Key
		switch {
		case p.Outcome == probe.Accepted:
		case p.assumed && p.Outcome != probe.NotChecked:
			p.Outcome, p.Reason = probe.NotChecked, "only root can read the client's file, and etcdrill's own request fails: "+p.Reason
		case !p.request.UsesTLS() && slices.Contains(p.member.ClientURLs, "https://"+p.request.Address()):
			p.Outcome, p.Reason = probe.Rejected, "the client does not use TLS, and the member requires it" // it closes the connection without an answer
			p.Stage = probe.StageScheme
		case p.Stage == probe.StageLogin && willBeDeniedMemberList(v, *p):
			p.Further = append(p.Further, probe.Failure{Stage: probe.StageMemberList, Link: probe.LinkWorks})
		}
	}
}

// willBeDeniedMemberList goes by the member's release, because no request can show it without a valid login.
func willBeDeniedMemberList(v view.View, p plannedProbe) bool {
	asksAsUser := p.request.ListsMembers && p.request.API == probe.Gateway && p.request.User != view.RootName
	release := version.Etcd(v.LookOf(p.member.ID).Version)
	return asksAsUser && release.IsKnownToHave(version.ListsMembersOnlyToRoot)
}

// ClientAccess returns how a client uses etcd. If only root can read its settings, a Patroni is
// assumed to use the gateway of this cluster, and a vip-manager its gRPC API.
func ClientAccess(v view.View, h view.HostView, c clients.Client) (a clients.Access, assumed bool) {
	a = c.Access(h.Facts)
	if c.Kind == clients.VIPManager && vipManagerUsesV2(h) {
		a.Request.API = probe.V2
	}
	if installed := h.InstalledPatronis[c.Path]; installed != "" {
		a.Request.ListsBeforeLogin = a.Discovers && !dcs.Member{Version: installed}.LogsIn()
	}
	if view.CheckReadableIn(h.Name, h.Facts, c.Files(h.Facts)...) == nil {
		a.Request.Anonymous = view.CheckReadableIn(h.Name, h.Facts, h.Facts.Units[c.Unit].EnvFiles...) != nil
		return a, a.Request.Anonymous
	}
	a = clients.Access{Endpoints: v.VoterURLs(), Request: probe.Request{API: probe.Gateway, Reads: "/", Anonymous: true}}
	if c.Kind == clients.VIPManager {
		a.Request.API = probe.GRPC
	}
	return a, true
}

func vipManagerUsesV2(h view.HostView) bool {
	for _, path := range plan.VIPManagerPaths(h) {
		if is, known := version.Parse(h.Facts.Programs[path].Version); known {
			return is.Before(2, 0, 0)
		}
	}
	return false
}

// planProbes returns the probes of one client; none if it does not use this cluster.
func planProbes(v view.View, h view.HostView, c clients.Client, scope view.Scope) (all []plannedProbe) {
	if c.Kind == clients.Other || !view.ProbesClient(scope, h.Name, c.Kind) {
		return nil
	}
	a, assumed := ClientAccess(v, h, c)
	switch {
	case listsAnyMember(v, h.Name, a.Endpoints):
	case !h.IsBehindProxy(c.Path):
		return nil
	case scope.ProbesMember(""): // a proxy may lead to any member
		all = planProxyProbes(v, h, c, a)
	}
	for _, m := range v.Voters() {
		if !scope.ProbesMember(v.HostOf(m)) {
			continue
		}
		for _, url := range urlsUsedFor(v, h.Name, a, m) {
			p := planProbe(v, h, c, a, url)
			p.member = m
			p.MemberHost = v.HostOf(m)
			p.assumed = assumed
			if a.Unknown == nil && !v.Alive(m) {
				p.Outcome, p.Reason = probe.NotChecked, "the member does not answer"
			}
			all = append(all, p)
		}
	}
	return all
}

func listsAnyMember(v view.View, on string, endpoints []string) bool {
	return slices.ContainsFunc(v.Members, func(m view.Member) bool { return plan.ListsMember(v, endpoints, on, m) })
}

// planProxyProbes returns a probe for each endpoint of a client that lists no member.
func planProxyProbes(v view.View, h view.HostView, c clients.Client, a clients.Access) (all []plannedProbe) {
	a.Request.ThroughProxy = true
	for _, endpoint := range a.Endpoints {
		all = append(all, planProbe(v, h, c, a, a.URL(endpoint)))
	}
	return all
}

func planProbe(v view.View, h view.HostView, c clients.Client, a clients.Access, url string) plannedProbe {
	p := plannedProbe{request: a.Request, ClientProbe: view.ClientProbe{
		Host: h.Name, Kind: c.Kind, File: c.Path, API: a.Request.API, Idle: isIdle(h, c), Discovers: a.Discovers, Endpoint: url,
	}}
	p.request.URL = url
	switch {
	case a.Unknown != nil:
		p.Outcome, p.Reason = probe.NotChecked, a.Unknown.Error()
	case !v.Linear:
		p.Outcome, p.Reason = probe.NotChecked, "the cluster has no quorum"
	}
	return p
}

// urlsUsedFor returns the URLs at which a client on a host uses a member.
func urlsUsedFor(v view.View, on string, a clients.Access, m view.Member) (urls []string) {
	for _, e := range a.Endpoints {
		if plan.ListsMember(v, []string{e}, on, m) {
			urls = append(urls, a.URL(e))
		}
	}
	if advertised := view.ReachableClientURLs(v, m); a.Discovers && len(advertised) > 0 && !config.MeetsCluster(urls, advertised) {
		urls = append(urls, advertised[0])
	}
	return urls
}

// isIdle reports whether a client neither runs nor starts at boot. A host's only Patroni may be
// started in a way that cannot be seen.
func isIdle(h view.HostView, c clients.Client) bool {
	return !h.RunsClient(c) && h.Facts.Units[c.Unit].Enabled != "enabled" && (c.Unit != "" || c != h.PatroniClient())
}
