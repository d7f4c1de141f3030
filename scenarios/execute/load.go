package execute

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// setLoadFor starts or stops the load, as a step requires.
func (ex *Executor) setLoadFor(ctx context.Context, c stepConditions) error {
	if c.underLoad || c.isMain {
		if err := ex.loadPostgres(ctx); err != nil {
			return err
		}
	}
	switch {
	case ex.pending != nil:
	case c.underLoad && ex.Load == nil && ex.History == nil:
		if c.mayFindDisaster && !ex.RecordKeys(ctx) {
			return nil
		}
		return ex.startLoad(ctx)
	case !c.underLoad && ex.Load != nil:
		ex.stopAndCheckLoad(ctx)
	}
	return nil
}

// startLimit is the time in which every client of the load must have written. If the lab was stalled
// for half of it, the result is unknown.
const startLimit = time.Minute

func (ex *Executor) loadSpec(ctx context.Context) (workload.Spec, error) {
	dial, err := ex.Rig.DialAs(embedded.Client, ex.user, ex.Rig.Password)
	if err != nil {
		return workload.Spec{}, fmt.Errorf("issue a certificate for the load: %w", err)
	}
	if ex.Dial != nil {
		dial = ex.Dial
	}
	spec := workload.Spec{Profile: ex.Profile, Seed: ex.Seed, Prefix: judge.LoadPrefix, Stretch: ex.Meter.Stretch, StartWithin: startLimit,
		Endpoints: func() []string { return ex.endpoints(ctx) }, Refresh: ex.refresh(), Dial: dial}
	if ex.FixedEndpoints {
		spec.Endpoints, spec.Refresh = workload.Fixed(rig.Endpoints(ex.Members...)...), 0
	}
	if ex.Profile.Stale > 0 { // stale clients are identified by their address
		if spec.DialStale, err = ex.Rig.Dial(rig.InfraHost); err != nil {
			return spec, fmt.Errorf("issue a certificate for the stale clients: %w", err)
		}
	}
	return spec, nil
}

func (ex *Executor) startLoad(ctx context.Context) error {
	ctx, ex.cancelLoad = context.WithCancel(ctx)
	spec, err := ex.loadSpec(ctx)
	if err != nil {
		return err
	}
	log, err := workload.CreateLog(ex.Dir.Path(result.HistoryFile))
	if err != nil {
		return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	}
	began := time.Now()
	if ex.Load, err = workload.Start(ctx, spec, log); err != nil {
		return ex.Meter.Excuse(fmt.Errorf("%w: clients are not served: %w", fault.ErrBroken, err), began, startLimit/2)
	}
	if ex.usesGateway {
		return ex.HoldLease(ctx, spec.Endpoints)
	}
	return nil
}

// refresh returns how often the load's clients reread the endpoint lists. Otherwise a client
// with a working connection would never move, and a migration waits up to 15 minutes for the
// clients of its last old member. On the container lab, each read costs a connection to every
// host.
func (ex *Executor) refresh() time.Duration {
	if ex.Rig.Lab == nil {
		return 5 * time.Second
	}
	return 500 * time.Millisecond
}

// restarted returns the load's stale clients, or nil if the profile has none.
func (ex *Executor) restarted() fault.Restarted {
	if ex.Profile.Stale == 0 {
		return nil
	}
	return staleClients{ex}
}

type staleClients struct{ s *Executor }

// RestartStale implements fault.Restarted.
func (o staleClients) RestartStale() {
	if o.s.Load != nil {
		o.s.Load.RestartStale()
	}
}

// listedEndpoints returns the endpoints of the newest endpoint list on any host.
func (ex *Executor) listedEndpoints(ctx context.Context) []string {
	hosts := ex.Rig.Backend.Hosts()
	written, named := make([]time.Time, len(hosts)), make([][]string, len(hosts))
	var reading sync.WaitGroup
	for i, name := range hosts {
		reading.Go(func() {
			if lists, _ := ex.Rig.EndpointLists(ctx, name); len(lists) > 0 && !lists[0].Single {
				written[i], named[i] = lists[0].Written, lists[0].URLs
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
	if found == nil && ex.Rig.Layout != nil { // the layout has no such list
		listed, _ := ex.Rig.Hosts() // the load asks again
		for _, name := range listed {
			h, _ := ex.Rig.Layout.Host(name)
			found = append(found, h.ClientURL)
		}
	}
	return found
}
