package observe

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// probeConnections probes the clients against every URL that their lists may get, for Scope.PeerPorts and
// Scope.Handshakes. It leaves out the login, which costs a member 50 ms.
func (s *Observer) probeConnections(ctx context.Context, v *view.View, scope view.Scope) {
	if !scope.PeerPorts && !scope.Handshakes {
		return
	}
	var inScope []*view.HostView
	for i, h := range v.Hosts {
		isNew := scope.PeerPorts && (!h.Taken.Before(v.Taken) || scope.OnlyMissing && !h.ConnectionsWork())
		if h.Reachable() && (isNew || scope.Handshakes && h.Name == scope.Host) {
			inScope = append(inScope, &v.Hosts[i])
		}
	}
	byHost := make([][]ask.PlannedProbe, len(inScope))
	for i, h := range inScope {
		byHost[i] = ask.PlanConnections(*v, *h)
	}
	s.runProbes(ctx, *v, byHost)
	for i, h := range inScope {
		var results []view.ClientProbe
		for _, p := range byHost[i] {
			results = append(results, p.ClientProbe)
		}
		h.Connections = results
	}
}

// probeLogins fills AuthState.Logins from the clients' probes. A login that cannot be probed from its
// client's host is tried from here. Logins that worked are probed again only when all hosts are observed.
func (s *Observer) probeLogins(ctx context.Context, v, last view.View, scope view.Scope) {
	a := view.ReportedAuth(v)
	if a == nil || !a.On || !scope.Auth {
		return
	}
	logins := plan.ClientLogins(v)
	if was := view.ReportedAuth(last); was != nil && !scope.AllHosts && !slices.ContainsFunc(logins, func(l plan.ClientCredentials) bool {
		problem, tried := was.Logins[l.Key()]
		return !tried || problem != ""
	}) {
		a.Logins = was.Logins
		return
	}
	for _, p := range s.ProbeClients(ctx, v, view.Scope{}.ProbeClients()).ClientProbes() {
		key := plan.ClientCredentials{Host: p.Host, Path: p.File}.Key()
		if p.Denied || p.Outcome == probe.Accepted && a.Logins[key] == "" {
			a.Logins[key] = p.Reason
		}
	}
	for _, l := range logins {
		if _, probed := a.Logins[l.Key()]; !probed {
			a.Logins[l.Key()] = s.loginProblem(ctx, v, l)
		}
	}
}

func (s *Observer) loginProblem(ctx context.Context, v view.View, l plan.ClientCredentials) string {
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	c, err := s.VoterFor(ctx, v, 0)
	if err == nil {
		err = tryLogin(ctx, c, l.User, l.Password)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}
