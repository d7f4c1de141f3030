package execute

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
)

// A Turn lets a caller prepare a cluster before it knows the faults. Play calls it when the
// cluster has settled, and runs the scenario that it returns on that cluster. The two scenarios
// must have the same Start and the same command.
type Turn func(context.Context) (scenario.Scenario, error)

// turnInvocation ends the set-up of a scenario that waits for its turn.
func (p *scenarioRunner) turnInvocation(ex *Executor) Invocation {
	return Invocation{
		Name:                "wait for the turn",
		AfterHealthInterval: scenario.RunsScript(p.sc),
		Check:               p.takeTurn,
		followedBy:          func() []Invocation { return p.commandInvocations(ex) },
	}
}

// takeTurn replaces the scenario.
func (p *scenarioRunner) takeTurn(ctx context.Context, ex *Executor, _ rig.Outcome) error {
	sc, err := (*p.spec.turn)(ctx)
	if err != nil {
		return err
	}
	p.spec.turn = nil
	_ = p.injector.Close() // it has injected nothing
	p.sc, p.seed = sc, scenario.DeriveSeed(p.spec.Seed, sc.Name)
	ex.Seed = p.seed
	ex.Summary.Name, ex.Summary.Description, ex.Summary.Rerun = p.labels()
	if err := ex.Dir.Begin(*ex.Summary); err != nil {
		return err
	}
	return p.configure(ex)
}
