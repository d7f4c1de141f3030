package observe

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// hostsToObserve lists the hosts to observe: the group's hosts, the procedure's subjects, the hosts
// with endpoint lists, and the hosts of the last observation.
func hostsToObserve(v view.View, scope view.Scope, last view.View) []inventory.Host {
	hosts := slices.Clone(v.Wanted.Hosts)
	listed := map[string]bool{"": true}
	for _, h := range hosts {
		listed[h.Name] = true
	}
	add := func(name string) {
		if !listed[name] {
			hosts, listed[name] = append(hosts, v.Spec(name)), true
		}
	}
	for _, h := range scope.Subjects {
		add(h)
	}
	for _, h := range clientsToObserve(v, scope) {
		add(h)
	}
	for _, h := range last.Hosts {
		add(h.Name)
	}
	return hosts
}

// clientsToObserve adds a host to a focus only if the scope asks for it.
func clientsToObserve(v view.View, scope view.Scope) []string {
	focus := v.Focus
	if focus == nil || (scope.AllHosts && !scope.NoClients) {
		return v.Wanted.Clients()
	}
	return slices.DeleteFunc(append([]string{scope.Host}, scope.OtherHosts...), func(name string) bool {
		_, isKnown := focus.Site.Host(name)
		return !isKnown
	})
}

// An inspection is the part of an observation that is about one host.
type inspection struct {
	observation
	spec         inventory.Host
	isOnlyClient bool
	known        view.HostView // from the last observation
	result       view.HostView
}

func (s *Observer) observeHost(ctx context.Context, v view.View, spec inventory.Host, scope view.Scope) view.HostView {
	in := s.newInspection(v, spec, scope)
	if last, isSilent := s.silenceOf(spec.Name, scope); isSilent {
		in.result.Taken = last.began
		in.result.Problem = problemText(last.failure)
		return in.result
	}
	if partial, isEnough := in.readPart(ctx); isEnough {
		return partial
	}
	t, leave := s.awaitTurnOn(in.known)
	defer leave()
	in.result.Taken = s.Now()
	conn, err := s.HostConn(spec)
	if err != nil {
		in.result.Problem = problemText(err)
		return in.result
	}
	q, asksPrograms := s.hostQuestion(v, spec, in.scope, in.isOnlyClient, in.known, in.last)
	if in.mayReuseAnswer(q) {
		return in.known
	}

	if err := in.connectUnlessDead(ctx, conn); err != nil {
		in.result.Problem = problemText(err)
		return in.result
	}
	conn = s.inTurn(ctx, t, conn)
	limited, stop := context.WithTimeout(ctx, s.timeoutOf(q))
	defer stop()
	if err := in.ask(ctx, limited, conn, q); err != nil {
		in.result.Problem = problemText(err)
		return in.result
	}
	in.reuseUnaskedFacts(q, asksPrograms)
	if !in.isOnlyClient && (scope.AllHosts || scope.Tools || in.result.Listen == "") {
		in.findListenAddress(limited)
	}
	if in.scope.PeerPorts && !in.isOnlyClient {
		readPackageVersions(limited, v, conn, &in.result.Facts)
	}
	if in.scope.RaftLogs && !in.isOnlyClient {
		in.result.Log, in.result.LogProblem = s.readRaftLog(ctx, conn, spec, in.result.Facts)
	}
	withClients := findClients(limited, conn, readNewBlocks(limited, conn, in.result), v, in.scope, in.last)
	withProcesses := s.readPostgresProcesses(ctx, conn, withClients, v)
	return s.inspectPostgres(ctx, conn, withProcesses, v)
}

func (s *Observer) newInspection(v view.View, spec inventory.Host, scope view.Scope) *inspection {
	last := s.LastObservation()
	if scope.RaftLogHost == spec.Name && !view.ReportOn(last, spec.Name).Answers() {
		scope.RaftLogs = true
	}
	in := &inspection{
		observation:  observation{Observer: s, scope: scope, last: last, v: v},
		spec:         spec,
		isOnlyClient: ask.IsOnlyClient(v, spec.Name, scope, last),
		known:        last.HostOrZero(spec.Name),
		result:       view.HostView{Name: spec.Name},
	}
	in.result.FoundInstallation = last.DiscoveryOn(spec.Name)
	return in
}

// ask puts a question to the host, and reads the files that its answer names. limited is ctx with
// the timeout of the inspection.
func (in *inspection) ask(ctx, limited context.Context, conn host.Host, q host.Question) error {
	in.result.LastQuestion = q
	askedAt := in.Now()
	facts, err := in.askConnected(ctx, in.spec.Name, conn, q, in.timeoutOf(q), in.result.Taken)
	if err != nil {
		in.result.LacksSudo = errors.Is(err, host.ErrSudoPassword)
		in.result.LoggedIn = !errors.Is(err, host.ErrUnreachable) && limited.Err() == nil
		return err
	}
	skew := leastSkew(facts.Clock, askedAt, in.Now())
	keepHostIdentity(&facts, in.known.Facts, q)
	found, err := readNamedFiles(limited, in.v, conn, in.spec, in.isOnlyClient,
		in.result.FoundInstallation, &facts, &in.result.LastQuestion)
	if err != nil {
		return err
	}
	in.result.FoundInstallation = found
	in.result.Facts = facts
	in.result.Skew = skew
	return nil
}

// findListenAddress is for a member that advertises a name, because etcd listens only on addresses.
func (in *inspection) findListenAddress(ctx context.Context) {
	advertised := view.HostOfURL(in.v.PeerURL(in.spec.Name))
	if !view.IsHostName(advertised) {
		return
	}
	in.result.Listen = cmp.Or(in.spec.IP, in.spec.Name)
	if !slices.Contains(in.result.Facts.Addrs, in.result.Listen) {
		in.result.Listen = in.listenAddress(ctx, advertised, in.result.Facts.Addrs)
	}
}

// connect opens the connection to a host, so that its login does not count against a question.
func (s *Observer) connect(ctx context.Context, h host.Host) {
	if c, ok := h.(host.Connector); ok {
		ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Connecting])
		defer stop()
		c.Connect(ctx)
	}
}

// timeoutOf returns how long a host may take to answer a question.
func (s *Observer) timeoutOf(q host.Question) time.Duration {
	rounds := 1 + len(q.Trials)
	if len(q.Dial) > 0 {
		rounds++ // the host waits for peers that do not respond
	}
	return time.Duration(rounds) * s.Deadlines[plan.Inspecting]
}

// leastSkew returns how far a host's clock is off at least. The host read it at some time between
// the request and the response.
func leastSkew(clock, asked, answered time.Time) time.Duration {
	switch {
	case clock.IsZero():
	case clock.Before(asked):
		return clock.Sub(asked)
	case clock.After(answered):
		return clock.Sub(answered)
	}
	return 0
}

// scopeIncludes reports whether an observation with this scope includes a host.
func scopeIncludes(s view.Scope, name string, client bool) bool {
	isSkipped := client && s.NoClients
	return (s.AllHosts && !isSkipped) || s.Host == name || slices.Contains(s.OtherHosts, name)
}

// failedHost returns the view of a host on which a query has failed. It keeps only the installation.
func failedHost(h view.HostView, err error) view.HostView {
	failed := view.HostView{Name: h.Name, Taken: h.Taken, Problem: err.Error()}
	failed.FoundInstallation = h.FoundInstallation
	return failed
}

// problemText returns the text of an error, with any commands that SSH advises on lines of their own.
func problemText(err error) string {
	if u, isUnreachable := err.(*ssh.Unreachable); isUnreachable { //nolint:errorlint // a wrapper has more to say
		return u.Text()
	}
	return err.Error()
}
