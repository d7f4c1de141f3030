package execute

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// setUp returns the steps that build what the scenario starts with.
func (p *scenarioRunner) setUp() []Step {
	start, postgres := p.sc.Start, p.sc.Postgres
	steps := p.createCluster()
	if data := p.twin.Data; data != nil {
		steps = append(steps, RestoreInvocation("restore "+filepath.Base(data.Path), data))
	}
	if !bytes.Equal(p.twin.FoundingInventory, p.twin.Inventory) { // it lists spare hosts
		steps = append(steps, InstallInventory(p.twin.Inventory))
	}
	if start.Waste > 0 {
		steps = append(steps, Action{Name: "fill the databases", Do: p.createWaste})
	}
	if start.Users {
		steps = append(steps, UsersSetUp(p.twin)...)
	}
	if postgres.Synchronous {
		steps = append(steps, Action{Name: "enable synchronous mode", Do: enableSynchronousMode, needsPostgres: true})
	}
	steps = slices.Concat(steps, p.commandsBefore(), postgresSetUp(postgres))
	if postgres.ReplacesHost {
		steps = append(steps, Action{Name: "replace a host in the inventory", Do: p.replaceHostInInventory})
	}
	if start.Deputy {
		steps = append(steps, Action{Name: "create a second admin user", Do: switchToDeputy})
	}
	return steps
}

func (p *scenarioRunner) createCluster() (steps []Step) {
	start := p.sc.Start
	if start.Blank && p.scope.IsFile {
		steps = RootSetUp(scenario.CommandWords(p.sc.Procedure))
	}
	switch {
	case p.twin.Captured != nil:
		return append(steps, BuildTwin(p.twin.Captured))
	case start.Layout != "":
		return append(steps, Action{Name: "install the layout " + start.Layout, Do: installLayout})
	case start.Blank:
		return steps
	}
	// A user's inventory may be refused, and then nothing was tested.
	return append(steps, Invocation{Command: "createCluster", MayRefuse: start.Inventory != nil})
}

// commandsBefore returns the scenario's own commands of the set-up, and the database stubs among them.
func (p *scenarioRunner) commandsBefore() (steps []Step) {
	recordKeys := func(ctx context.Context, _ []string) error {
		p.recordKeys(ctx, p.executor)
		p.executor.StopRecordingKeys()
		return nil
	}
	for i, c := range p.sc.Start.Before {
		if script, isShell := strings.CutPrefix(c, scenario.ShellPrefix); isShell {
			steps = append(steps, p.setupShell(fmt.Sprintf("before-%d", i+1), script))
		} else {
			steps = append(steps, Invocation{Command: c, Begin: recordKeys, needsPostgres: true, isAssertion: true})
		}
	}
	if p.hasDatabaseStubs() {
		var stubs Step = Action{Name: "write the files of Patroni and vip-manager", Do: installDatabaseStubs}
		steps = slices.Insert(steps, untilLastProcedure(p.sc.Start.Before), stubs)
	}
	return steps
}

// createWaste creates unused space in every member's backend.
func (p *scenarioRunner) createWaste(ctx context.Context, _ *Executor) error {
	h, err := fault.Waste(p.sc.Start.Waste).Plan(ctx, p.injector.Env)
	if err != nil {
		return err
	}
	return h.Do(ctx)
}
