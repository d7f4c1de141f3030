package observe

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ListCallers adds the client connections of each voter to v. A host that does not answer has none.
func (s *Observer) ListCallers(ctx context.Context, v view.View) view.View {
	hosts := slices.Clone(v.Hosts)
	var wg sync.WaitGroup
	for i, h := range hosts {
		if m, listed := v.At(h.Name); !listed || m.Learner || !h.Reachable() {
			continue
		}
		wg.Go(func() {
			if found, err := s.QueryHost(ctx, v, h.Name, host.Question{Callers: []int{v.Spec(h.Name).ClientPort}}); err == nil {
				hosts[i].Facts.Callers = found.Callers
			}
		})
	}
	wg.Wait()
	v.Hosts, v.Admin.Connections = hosts, s.localAddrs()
	s.identifyCallers(ctx, &v)
	return v
}

// callerOwners has the result of identifyCallers for each member's host. A connection keeps its process, so a host
// is asked only when it has a new one.
type callerOwners struct {
	mu       sync.Mutex
	byMember map[string]map[string]host.SocketOwner
}

// identifyCallers sets HostView.CallerOwners. It asks the hosts that the connections come from, if it may log in there.
func (s *Observer) identifyCallers(ctx context.Context, v *view.View) {
	hasCallers := func(h view.HostView) bool { return len(h.Facts.Callers) > 0 }
	if !s.run.IdentifiesCallers || !slices.ContainsFunc(v.Hosts, hasCallers) {
		return
	}
	s.callerOwners.mu.Lock()
	defer s.callerOwners.mu.Unlock()
	known := s.callerOwners.byMember

	var sources []string
	var ports []int
	for _, member := range v.Hosts {
		for port, callers := range member.Facts.Callers {
			for _, caller := range callers {
				if _, isKnown := known[member.Name][caller]; isKnown {
					continue
				}
				if source, canAsk := sourceOf(*v, member.Name, caller); canAsk {
					sources = textfmt.AppendNew(sources, source)
					ports = ask.WithPorts(ports, []int{port})
				}
			}
		}
	}
	answers := s.askForSocketOwners(ctx, *v, sources, ports)

	v.Hosts = slices.Clone(v.Hosts)
	for i, member := range v.Hosts {
		owners := map[string]host.SocketOwner{}
		for _, caller := range slices.Concat(slices.Collect(maps.Values(member.Facts.Callers))...) {
			source, canAsk := sourceOf(*v, member.Name, caller)
			if owner, isKnown := known[member.Name][caller]; isKnown {
				owners[caller] = owner
			} else if answer, hasAnswered := answers[source]; canAsk && hasAnswered {
				owners[caller] = answer[caller]
			}
		}
		v.Hosts[i].CallerOwners = owners
		known[member.Name] = owners
	}
}

// adminSource stands for the admin host among the names of hosts.
const adminSource = "the admin host"

// sourceOf returns the host that a connection to a member comes from, if that host can be asked about it.
func sourceOf(v view.View, member, caller string) (name string, canAsk bool) {
	address := view.HostOfURL(caller)
	switch {
	case slices.Contains(v.Admin.Connections, caller):
		return "", false
	case view.IsLoopback(address):
		return member, true
	}
	for _, h := range v.Hosts {
		if h.Reachable() && (h.Name == address || slices.Contains(h.Facts.Addrs, address)) {
			return h.Name, true
		}
	}
	isOwnAddress := func(own string) bool { return view.HostOfURL(own) == address }
	return adminSource, slices.ContainsFunc(v.Admin.Connections, isOwnAddress)
}

// askForSocketOwners returns Facts.SocketOwners for each of some hosts that answers.
func (s *Observer) askForSocketOwners(ctx context.Context, v view.View, hosts []string, ports []int) map[string]map[string]host.SocketOwner {
	var mu sync.Mutex
	answers := map[string]map[string]host.SocketOwner{}
	s.ForEachHost(ctx, len(hosts), func(i int) {
		if owners, err := s.socketOwnersOn(ctx, v, hosts[i], ports); err == nil {
			mu.Lock()
			defer mu.Unlock()
			answers[hosts[i]] = owners
		}
	}, func(int) {})
	return answers
}

func (s *Observer) socketOwnersOn(ctx context.Context, v view.View, name string, ports []int) (map[string]host.SocketOwner, error) {
	if name == adminSource {
		return host.SocketOwnersHere(host.SocketTablesHere(), ports)
	}
	facts, err := s.QueryHost(ctx, v, name, host.Question{ClientsOf: ports})
	return facts.SocketOwners, err
}
