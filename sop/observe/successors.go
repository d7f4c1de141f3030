package observe

import (
	"context"
	"sync"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// findSuccessors follows the former members' hosts to the cluster, through any number of moves. Each host is
// asked once. What answers there is evidence, and does not become the cluster of a View.
func (s *Observer) findSuccessors(ctx context.Context, v view.View) (all []view.Successor) {
	asked := map[string]bool{}
	next := view.Forwards(v)
	for moves := 0; len(next) > 0; moves++ {
		var round []view.Successor
		for _, f := range next {
			if name := view.HostOfURL(f.Endpoint); !asked[name] {
				asked[name] = true
				round = append(round, view.Successor{Forward: f, Moves: moves})
			}
		}
		further := make([][]view.Forward, len(round))
		var wg sync.WaitGroup
		for i := range round {
			found := &round[i]
			wg.Go(func() {
				found.Answer = s.queryMember(ctx, memberTarget{endpoint: found.Endpoint}, view.Scope{AllHosts: true})
			})
			wg.Go(func() { further[i] = s.inspectSuccessor(ctx, v, found) })
		}
		wg.Wait()
		next = nil
		for i, found := range round {
			next = append(next, further[i]...)
			if view.MayHaveMember(found) {
				all = append(all, found)
			}
		}
	}
	return all
}

// inspectSuccessor finds out whether a host has etcd, and returns the endpoints that it names in turn. It
// expects etcd where the inventory's hosts had it.
func (s *Observer) inspectSuccessor(ctx context.Context, v view.View, found *view.Successor) []view.Forward {
	name := view.HostOfURL(found.Endpoint)
	unit, dirs := v.UnitName(view.AnyHost), view.DataDirs(v.Spec(name))
	facts, err := s.queryOutsider(ctx, v, name, host.Question{Files: []string{config.EnvPath}, Units: []string{unit}, Dirs: dirs})
	if err != nil {
		found.Problem = textfmt.FirstLine(err.Error())
		return nil
	}
	found.HasEtcd = view.ShowsEtcd(facts, unit, dirs)
	return view.ForwardsIn(v, name, facts)
}

// queryOutsider asks a host outside the inventory, with the login that it would have as a member.
func (s *Observer) queryOutsider(ctx context.Context, v view.View, name string, q host.Question) (host.Facts, error) {
	if err := view.CheckHostName(name); err != nil {
		return host.Facts{}, err
	}
	loaded := v.Inventory.LoadedInventory
	entry, err := resolveNewMember(ctx, loaded, name, loaded.Group.NextSeq())
	if err != nil {
		return host.Facts{}, err
	}
	h, err := s.HostConn(entry.Host)
	if err != nil {
		return host.Facts{}, err
	}
	return s.askHost(ctx, name, h, q, s.Deadlines[plan.Inspecting])
}
