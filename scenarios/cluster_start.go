package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// StartCluster creates the cluster that a scenario with this start would begin with, and
// leaves it running until Close. No load runs on it, and no checker judges it. Of the spec,
// PlaySpec, Lab, Machines, Report and the fields about the inventory apply. The context
// limits only the start.
func StartCluster(ctx context.Context, spec SuiteSpec, start Start) (*Cluster, error) {
	sc := Scenario{Name: "cluster-setup", Start: start, Procedure: "status", Quiet: true}
	if spec.Inventory != "" {
		if err := sc.useInventory(ctx, spec); err != nil {
			return nil, err
		}
	}
	return handOverCluster(ctx, spec.PlaySpec, func(ctx context.Context, play PlaySpec) error {
		res, err := RunSuite(ctx, SuiteSpec{PlaySpec: play, Lab: spec.Lab, Machines: spec.Machines, Report: spec.Report, Source: &SuiteSource{Scenarios: []Scenario{sc}}})
		if err == nil && res.Verdict != Pass {
			err = errors.New(strings.Join(res.Results[0].Reasons, "\n"))
		}
		return err
	})
}

// handOverCluster calls run in the background, which must run one scenario with the spec that it gets.
// It returns the scenario's cluster after the set-up. The context limits only that.
func handOverCluster(ctx context.Context, spec PlaySpec, run func(context.Context, PlaySpec) error) (*Cluster, error) {
	ready, closed, ended := make(chan *Cluster, 1), make(chan struct{}), make(chan error, 1)
	spec.handOver = &handOver{ready, closed}
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer cancel()
		ended <- run(life, spec)
	}()
	select {
	case c := <-ready:
		c.down = func(context.Context) error {
			c.abandon()
			close(closed)
			return <-ended
		}
		return c, nil
	case err := <-ended:
		return nil, err
	case <-ctx.Done():
		cancel()
		close(closed)
		<-ended
		if len(ready) > 0 {
			_ = (<-ready).disconnect() // the interruption is the error
		}
		return nil, ctx.Err()
	}
}

// A handOver gives the cluster of a scenario to the caller of StartCluster. The scenario runs
// in the background, and waits after its set-up until the cluster is closed.
type handOver struct {
	ready  chan<- *Cluster
	closed <-chan struct{}
}

func (h *handOver) invocation(disks bool) invocation {
	return invocation{name: "in use by the caller", check: func(_ context.Context, s *executor, _ Outcome) error {
		c, err := s.cluster()
		if err != nil {
			return err
		}
		c.disks = disks
		h.ready <- c
		<-h.closed
		return nil
	}}
}

// useInventory makes a scenario start with all members of the spec's inventory.
func (s *Scenario) useInventory(ctx context.Context, spec SuiteSpec) error {
	all := &inventories{group: spec.Group, read: spec.source().ReadInventory, loaded: map[string]*inventory.Inventory{}}
	if err := all.use(ctx, s, spec.Inventory, s.Start.Group); err != nil {
		return err
	}
	if n := len(s.Start.members()); cmp.Or(s.Start.Hosts, n) != n {
		return fmt.Errorf("%s were requested, but the inventory %s has %d", counted(s.Start.Hosts, "member"), spec.Inventory, n)
	}
	if s.Start.Vars != "" {
		return errors.New("Start.Vars cannot be combined with an inventory; set the variables there")
	}
	spares, err := freeHosts(ctx, s.Start, s.Start.Spares)
	s.Start.SpareHosts = slices.Concat(s.Start.SpareHosts, spares)
	return err
}
