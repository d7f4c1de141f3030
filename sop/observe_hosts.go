package sop

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// hostsOf lists the hosts to observe: the group's hosts, the procedure's subjects, the hosts
// with endpoint lists, and the hosts of the last observation.
func hostsOf(v View, scope Scope, last View) []inventory.Host {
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
	for _, h := range v.Wanted.Clients() {
		add(h)
	}
	for _, h := range last.Hosts {
		add(h.Name)
	}
	return hosts
}

func (s *Site) host(spec inventory.Host) (host.Host, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h, ok := s.hosts[spec.Name]; ok {
		return h, nil
	}
	h, err := s.Hosts(spec)
	if err != nil {
		return nil, err
	}
	if s.hosts == nil {
		s.hosts = map[string]host.Host{}
	}
	s.hosts[spec.Name] = h
	return h, nil
}

// Connect begins to connect to the hosts of the members and to further hosts, so that the first
// observation of each waits less. It does not wait, and leaves all errors to that observation.
func (s *Site) Connect(ctx context.Context, further ...string) {
	var v View
	if s.readInventory(ctx, &v, Scope{Subjects: further}) != nil {
		return
	}
	s.preloaded = v.Inventory.loaded
	specs := slices.Clone(v.Wanted.Hosts)
	for _, name := range further {
		if _, listed := v.Wanted.Host(name); !listed && v.named(name) == nil {
			specs = append(specs, v.Spec(name))
		}
	}
	for _, spec := range specs[:min(len(specs), hostsAtOnce)] {
		h, _ := s.host(spec)
		if c, ok := h.(host.Connector); ok {
			go func() {
				ctx, stop := context.WithTimeout(ctx, s.Deadlines[Connecting])
				defer stop()
				c.Connect(ctx)
			}()
		}
	}
}

func (s *Site) lookAtHost(ctx context.Context, v View, spec inventory.Host, scope Scope) HostView {
	last := s.last()
	known, _ := last.Host(spec.Name)
	part := scope.ofOthers
	if spec.Name == scope.Host {
		part = scope.Glimpse
	}
	if part != nil && !misasked(v, known) {
		if hv, ok := s.glimpseAt(ctx, v, spec, *part); ok {
			return hv
		}
	}
	hv := HostView{Name: spec.Name, Taken: s.Now(), found: known.found}
	h, err := s.host(spec)
	if err != nil {
		hv.Problem = err.Error()
		return hv
	}
	client := onlyClient(v, spec.Name, scope, last)
	scope.Logs = scope.Logs || scope.logOn == spec.Name && !answerOn(last, spec.Name).Answers()
	q, shakes, programs := s.hostQuestion(v, spec, scope, client, known, last)
	if scope.Fill && known.complete() && !misasked(v, known) && sameQuestion(q, known.asked) {
		return known
	}
	hv.asked = q
	s.connect(ctx, h)
	whole := ctx
	ctx, stop := context.WithTimeout(ctx, s.timeoutOf(q))
	defer stop()
	asked := s.Now()
	facts, err := h.Look(ctx, q)
	if err != nil {
		hv.Problem, hv.lacksSudo = err.Error(), errors.Is(err, host.ErrSudoPassword)
		hv.loggedIn = !errors.Is(err, host.ErrUnreachable) && ctx.Err() == nil
		return hv
	}
	answered := s.Now()
	keepHostIdentity(&facts, known.Facts, q)
	found, err := readNamedFiles(ctx, v, h, spec, client, known.found, &facts, &hv.asked)
	if err != nil {
		hv.Problem = err.Error()
		return hv
	}
	hv.found = found
	keepUnaskedFacts(&facts, known.Facts, q, scope, programs)
	if hv.Listen = known.Listen; q.Etcd != "" && isName(hostPart(v.PeerURL(spec.Name))) {
		if hv.Listen = cmp.Or(spec.IP, spec.Name); !slices.Contains(facts.Addrs, hv.Listen) {
			hv.Listen = s.listenOn(ctx, hostPart(v.PeerURL(spec.Name)), facts.Addrs)
		}
	}
	if scope.Reach && !client {
		readOffers(ctx, v, h, &facts)
	}
	if hv.Log, hv.LogProblem = known.Log, known.LogProblem; scope.Logs && !client {
		hv.Log, hv.LogProblem = s.raftLog(whole, h, spec, facts)
	}
	hv.Facts, hv.Shakes = facts, shaken(known.Shakes, shakes, facts.Handshakes)
	hv.Skew = leastSkew(facts.Clock, asked, answered)
	return findClients(ctx, h, hv, v, scope, last, s.Now)
}

// connect opens the connection to a host, so that its login does not count against a question.
func (s *Site) connect(ctx context.Context, h host.Host) {
	if c, ok := h.(host.Connector); ok {
		ctx, stop := context.WithTimeout(ctx, s.Deadlines[Connecting])
		defer stop()
		c.Connect(ctx)
	}
}

// timeoutOf returns how long a host may take to answer a question.
func (s *Site) timeoutOf(q host.Question) time.Duration {
	if len(q.Dial) > 0 || len(q.TLS) > 0 {
		return 2 * s.Deadlines[Inspecting] // the host waits for peers that do not respond
	}
	return s.Deadlines[Inspecting]
}

// keepHostIdentity reuses the addresses and the system of a host if q did not ask for them.
func keepHostIdentity(facts *host.Facts, known host.Facts, q host.Question) {
	if !q.Addrs {
		facts.Addrs = known.Addrs
	}
	if !q.System {
		facts.System = known.System
	}
}

// keepUnaskedFacts reuses the other facts that q did not ask for.
func keepUnaskedFacts(facts *host.Facts, known host.Facts, q host.Question, scope Scope, askedPrograms bool) {
	if q.Etcd == "" {
		facts.Ports, facts.Users, facts.Etcd = known.Ports, known.Users, known.Etcd
	}
	if len(q.Callers) == 0 {
		facts.Callers = known.Callers
	}
	if !scope.Reach {
		facts.Dials = kept(known.Dials, facts.Dials)
	}
	facts.HTTP = kept(known.HTTP, facts.HTTP)
	if !askedPrograms {
		facts.Programs = kept(known.Programs, facts.Programs)
	}
	if q.Package == "" {
		facts.Offers = known.Offers
	}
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

func dialable(url string) string {
	if _, after, ok := strings.Cut(url, "://"); ok {
		return after
	}
	return url
}
