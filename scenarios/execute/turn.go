package execute

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// A Turn lets a caller prepare a cluster before it knows the faults. Play calls it when the
// cluster has settled, and runs the scenario that it returns on that cluster. The two scenarios
// must have the same Start and the same command.
type Turn func(context.Context) (scenario.Scenario, error)

// turnAction is the test of a scenario that waits for its turn.
func (p *scenarioRunner) turnAction() Action {
	return Action{Name: "wait for the turn", AfterHealthInterval: p.scope.IsScript, needsPostgres: true,
		Do: func(ctx context.Context, ex *Executor) error {
			if err := p.takeTurn(ctx, ex); err != nil {
				return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
			}
			ex.runSteps(ctx, p.testSteps(ex))
			return nil
		}}
}

// takeTurn replaces the scenario.
func (p *scenarioRunner) takeTurn(ctx context.Context, ex *Executor) error {
	sc, err := p.spec.Turn(ctx)
	if err != nil {
		return err
	}
	p.spec.Turn = nil
	_ = p.injector.Close() // it has injected nothing
	p.setScenario(sc)
	ex.Seed = p.seed
	ex.Summary.Name, ex.Summary.Description, ex.Summary.Rerun = p.labels()
	if err := ex.Dir.Begin(*ex.Summary); err != nil {
		return err
	}
	return p.configure(ex)
}
