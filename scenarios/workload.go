package scenarios

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// loadAs starts or stops the load, as the invocation requires.
func (s *executor) loadAs(ctx context.Context, r invocation) error {
	if r.loaded || r.main {
		if err := s.loadPostgres(ctx); err != nil {
			return err
		}
	}
	switch {
	case r.loaded && s.load == nil && s.history == nil:
		return s.startLoad(ctx)
	case !r.loaded && s.load != nil:
		s.judge(ctx)
	}
	return nil
}

// loadPrefix is the prefix of the load's keys.
const loadPrefix = "/etcdrill/load/"

func (s *executor) startLoad(ctx context.Context) error {
	dial, err := s.rig.dialAs(embedded.Client, s.user, s.rig.Password)
	if err != nil {
		return fmt.Errorf("issue a certificate for the load: %w", err)
	}
	if s.dial != nil {
		dial = s.dial
	}
	log, err := workload.CreateLog(s.dir.path(historyFile))
	if err != nil {
		return fmt.Errorf("%w: %w", errLab, err)
	}
	spec := workload.Spec{Profile: s.profile, Seed: s.seed, Prefix: loadPrefix,
		Endpoints: func() []string { return s.endpoints(ctx) }, Refresh: s.refresh(), Dial: dial}
	if s.fixedEndpoints {
		spec.Endpoints, spec.Refresh = workload.Fixed(Endpoints(s.intended...)...), 0
	}
	if s.profile.Stale > 0 { // stale clients are identified by their address
		if spec.DialStale, err = s.rig.Dial(infraOfScenario); err != nil {
			return fmt.Errorf("issue a certificate for the stale clients: %w", err)
		}
	}
	if s.load, err = workload.Start(ctx, spec, log); err != nil {
		return fmt.Errorf("%w: clients are not served: %w", fault.ErrBroken, err)
	}
	return nil
}

// refresh returns how often the load's clients reread the endpoint lists. Otherwise a client
// with a working connection would never move, and a migration waits up to 15 minutes for the
// clients of its last old member. On the container lab, each read costs a connection to every
// host.
func (s *executor) refresh() time.Duration {
	if s.rig.Lab == nil {
		return 5 * time.Second
	}
	return 500 * time.Millisecond
}

// restarted returns the load's stale clients, or nil if the profile has none.
func (s *executor) restarted() fault.Restarted {
	if s.profile.Stale == 0 {
		return nil
	}
	return staleOf{s}
}

type staleOf struct{ s *executor }

// RestartStale implements fault.Restarted.
func (o staleOf) RestartStale() {
	if o.s.load != nil {
		o.s.load.RestartStale()
	}
}

// endpoints returns the endpoints that a client in the lab uses: those of the newest
// endpoint list on any host. The load thus depends on the endpoint lists as real clients
// do.
func (s *executor) endpoints(ctx context.Context) []string {
	hosts := s.rig.backend.Hosts()
	written, named := make([]time.Time, len(hosts)), make([][]string, len(hosts))
	var reading sync.WaitGroup
	for i, name := range hosts {
		reading.Go(func() {
			if lists, _ := s.rig.endpointLists(ctx, name); len(lists) > 0 && !lists[0].single {
				written[i], named[i] = lists[0].written, lists[0].urls
			}
		})
	}
	reading.Wait()
	var found []string
	var newest time.Time
	for i, at := range written {
		if at.After(newest) && len(named[i]) > 0 {
			newest, found = at, named[i]
		}
	}
	if found == nil && s.rig.layout != nil { // the layout has no such list
		listed, _ := s.rig.Hosts() // the load asks again
		for _, name := range listed {
			h, _ := s.rig.layout.Host(name)
			found = append(found, h.ClientURL)
		}
	}
	return found
}
