package observe

import (
	"context"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/sop/host"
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
	return v
}
