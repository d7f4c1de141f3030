package sop

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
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
	l := v.layout(spec.Name)
	q := host.Question{Files: []string{kubeadmManifest, config.EnvPath}, Processes: []string{member.Program}}
	member.Extend(&q, installationQuestion(v.installation(spec.Name)))
	if known.found != nil {
		member.Extend(&q, known.found.paths)
	}
	if l.TLS && v.Admin.CA == "" { // only needed before a CA is created
		q.Files = append(q.Files, config.InfraCAPath)
	}
	// Facts that are expensive to collect, and that no step changes, are usually reused from
	// the last observation.
	client := onlyClient(v, spec.Name, scope, last)
	if client {
		q = host.Question{}
	} else if scope.AllHosts || scope.Ports || known.Facts.Clock.IsZero() || misasked(v, known) {
		q.Ports, q.Users, q.Etcd = []int{spec.ClientPort, spec.PeerPort}, []string{l.User}, l.Binary
		q.Addrs, q.System = true, true
	}
	if !client && (scope.Trust || slices.Contains(scope.Also, spec.Name)) { // expensive: the kernel scans a table whose size grows with its memory
		q.Callers = []int{spec.ClientPort}
	}
	if spec.DataDir == kubeadmDataDir && !client {
		q.Units = append(q.Units, kubeletUnit)
	}
	if r := v.Admin.Restoring; r != nil && !r.Done && !client {
		for _, d := range dataDirs(spec) {
			q.Dirs = append(q.Dirs, r.work(d))
		}
	}
	if m, ok := memberAt(last.Members, v.PeerURL(spec.Name)); ok && m.Learner && !client {
		q.Globs = append(q.Globs, snapFiles(spec))
	}
	if u := known.Facts.Units[l.Unit]; scope.AllHosts && !client && (u.Active == "failed" || u.Active == "activating") {
		q.Journals = []string{l.Unit} // the log shows why etcd exits
	}
	if !client {
		q.Globs = append(q.Globs, databaseIn(spec.DataDir))
	}
	scope.Logs = scope.Logs || scope.logOn == spec.Name && !answerOn(last, spec.Name).Answers()
	if scope.Logs && !client {
		q.Globs, q.Dirs = append(q.Globs, walFiles(spec)...), append(q.Dirs, replayDir(spec))
	}
	shakes, programs := askClients(&q, v, spec, scope, known, last)
	if (scope.Auth || v.rootSecret() != "") && slices.Contains(q.Dirs, config.ConfDir) {
		q.Sums = append(q.Sums, config.PassPath)
	}
	if scope.Trust {
		askTrust(&q, spec.Name, known)
	}
	if !client {
		s.askPrograms(&q, v, scope, known)
		q.Globs = append(q.Globs, toolsGlob(v, spec.Name))
	}
	if (scope.Reach || scope.links) && !client {
		for _, other := range v.Wanted.Hosts {
			if other.Name != spec.Name {
				q.Dial = append(q.Dial, dialable(v.PeerURL(other.Name)))
			}
		}
		for _, h := range scope.Subjects {
			if u := dialable(v.PeerURL(h)); h != spec.Name && !slices.Contains(q.Dial, u) {
				q.Dial = append(q.Dial, u)
			}
		}
	}
	if !client {
		askSettings(&q, v, spec.Name, scope, last)
		askCerts(&q, spec.Name, last)
	}
	if scope.Fill && known.complete() && !misasked(v, known) && sameQuestion(q, known.asked) {
		return known
	}
	hv.asked = q
	if c, ok := h.(host.Connector); ok {
		first, stop := context.WithTimeout(ctx, s.Deadlines[Connecting])
		c.Connect(first)
		stop()
	}
	patience := s.Deadlines[Inspecting]
	if len(q.Dial) > 0 || len(q.TLS) > 0 {
		patience *= 2 // the host waits for peers that do not respond
	}
	whole := ctx
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	asked := s.Now()
	facts, err := h.Look(ctx, q)
	if err != nil {
		hv.Problem, hv.lacksSudo = err.Error(), errors.Is(err, host.ErrSudoPassword)
		hv.loggedIn = !errors.Is(err, host.ErrUnreachable) && ctx.Err() == nil
		return hv
	}
	answered := s.Now()
	if !q.Addrs {
		facts.Addrs = known.Facts.Addrs
	}
	if !q.System {
		facts.System = known.Facts.System
	}
	found, err := readNamedFiles(ctx, v, h, spec, client, known.found, &facts, &hv.asked)
	if err != nil {
		hv.Problem = err.Error()
		return hv
	}
	hv.found = found
	if q.Etcd == "" {
		facts.Ports, facts.Users, facts.Etcd = known.Facts.Ports, known.Facts.Users, known.Facts.Etcd
	}
	if len(q.Callers) == 0 {
		facts.Callers = known.Facts.Callers
	}
	if hv.Listen = known.Listen; q.Etcd != "" && isName(hostPart(v.PeerURL(spec.Name))) {
		if hv.Listen = cmp.Or(spec.IP, spec.Name); !slices.Contains(facts.Addrs, hv.Listen) {
			hv.Listen = s.listenOn(ctx, hostPart(v.PeerURL(spec.Name)), facts.Addrs)
		}
	}
	if !scope.Reach {
		facts.Dials = kept(known.Facts.Dials, facts.Dials)
	}
	facts.HTTP = kept(known.Facts.HTTP, facts.HTTP)
	if !programs {
		facts.Programs = kept(known.Facts.Programs, facts.Programs)
	}
	if q.Package == "" {
		facts.Offers = known.Facts.Offers
	}
	if scope.Reach && !client {
		readOffers(ctx, v, h, &facts)
	}
	if hv.Log, hv.LogProblem = known.Log, known.LogProblem; scope.Logs && !client {
		hv.Log, hv.LogProblem = s.raftLog(whole, h, spec, facts)
	}
	hv.Facts, hv.Shakes = facts, shaken(known.Shakes, shakes, facts.Handshakes)
	if !facts.Clock.IsZero() {
		// The host read its clock at some time between the request and the response.
		switch {
		case facts.Clock.Before(asked):
			hv.Skew = facts.Clock.Sub(asked)
		case facts.Clock.After(answered):
			hv.Skew = facts.Clock.Sub(answered)
		}
	}
	return findClients(ctx, h, hv, v, scope, last, s.Now)
}

func dialable(url string) string {
	if _, after, ok := strings.Cut(url, "://"); ok {
		return after
	}
	return url
}
