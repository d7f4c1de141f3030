package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// StartCluster creates the cluster that a scenario with this start would begin with, and
// leaves it running until Close. No load runs on it, and no checker judges it. Of the spec,
// PlaySpec, Lab, Machines, Report and the fields about the inventory apply. The context
// limits only the start.
func StartCluster(ctx context.Context, spec SuiteSpec, start scenario.Start) (*execute.Cluster, error) {
	sc := scenario.Scenario{Name: "cluster-setup", Start: start, Procedure: "status", Quiet: true}
	if spec.Inventory != "" {
		if err := useInventory(ctx, &sc, spec); err != nil {
			return nil, err
		}
	}
	return execute.HandOverCluster(ctx, spec.PlaySpec, func(ctx context.Context, play execute.PlaySpec) error {
		res, err := RunSuite(ctx, SuiteSpec{PlaySpec: play, Lab: spec.Lab, Machines: spec.Machines, Report: spec.Report, Source: &SuiteSource{Scenarios: []scenario.Scenario{sc}}})
		if err == nil && res.Verdict != result.Pass {
			err = errors.New(strings.Join(res.Results[0].Reasons, "\n"))
		}
		return err
	})
}

// useInventory makes a scenario start with all members of the spec's inventory.
func useInventory(ctx context.Context, s *scenario.Scenario, spec SuiteSpec) error {
	all := &scenario.Inventories{Group: spec.Group, Read: spec.sourceOf().ReadInventory, Loaded: map[string]*inventory.Inventory{}}
	if err := all.Use(ctx, s, spec.Inventory, s.Start.Group); err != nil {
		return err
	}
	if n := len(scenario.MembersOf(s.Start)); cmp.Or(s.Start.Hosts, n) != n {
		return fmt.Errorf("%s were requested, but the inventory %s has %d", textfmt.Pluralize(s.Start.Hosts, "member"), spec.Inventory, n)
	}
	if s.Start.Vars != "" {
		return errors.New("Start.Vars cannot be combined with an inventory; set the variables there")
	}
	spares, err := scenario.FreeHosts(ctx, s.Start, s.Start.Spares)
	s.Start.SpareHosts = slices.Concat(s.Start.SpareHosts, spares)
	return err
}
