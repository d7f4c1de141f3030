package execute

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/output"
)

// WithFaults injects faults into the main command of a run on a twin. That command may end in
// any way. If it does not succeed, it is run again once the faults are removed, and then
// it must.
func (spec RunSpec) WithFaults(t *rig.Twin, args []string, kind string, strikes []scenario.Strike) (RunSpec, error) {
	if len(strikes) == 0 {
		return spec, nil
	}
	for _, k := range strikes {
		for _, r := range k.Fault.Roles() {
			if hosts := slices.Concat(t.Members, t.Spares); !slices.Contains(fault.Roles(), r) && !slices.Contains(hosts, string(r)) {
				return spec, scenario.UsageError(fmt.Errorf("fault %q: the twin has no host %s; it has %s", k.Fault, r, strings.Join(hosts, ", ")))
			}
		}
		if scenario.NeedsDisks(k.Fault) {
			if err := baddisk.Possible(); err != nil && kind == rig.EmbeddedLab {
				return spec, fmt.Errorf("fault %q: this machine cannot inject disk faults (lab:doctor says why): %w", k.Fault, err)
			}
			spec.Rig.Disks = true
		}
	}
	p := &scenarioRunner{sc: scenario.Scenario{Procedure: strings.Join(args, " "), Strikes: strikes, Start: scenario.Start{Disks: spec.Rig.Disks}}, seed: spec.Rig.Seed}
	plain := spec.Phases
	spec.Description, spec.Ended = strings.TrimSpace(spec.Description+" faults: "+strings.Join(scenario.FaultDescriptions(p.sc), "; ")), p.finish
	spec.Phases = func(ctx context.Context, ex *Executor) (Phases, error) {
		phases, err := plain(ctx, ex)
		if err != nil {
			return Phases{}, err
		}
		if err := p.prepareFaults(ex); err != nil || p.skipped {
			return Phases{}, err
		}
		i := slices.IndexFunc(phases.Test, func(s Step) bool { return s.conditions().isMain })
		phases.Test = slices.Replace(phases.Test, i, i+1, p.underFaults(ex, phases.Test[i].(Invocation))...)
		return phases, nil
	}
	return spec, nil
}

// underFaults returns a command with the faults, and its rerun.
func (p *scenarioRunner) underFaults(ex *Executor, main Invocation) []Step {
	succeeded := false
	again := main
	again.Name, again.AfterHealthInterval, again.SkipIf = "again: "+main.Title(), false, func() bool { return succeeded }

	main.Statuses = []int{output.ExitOK, output.ExitFailed, output.ExitRefused, output.ExitUndecided, output.ExitInfrastructure}
	main.mayBeKilled, main.Moments = true, p.injector.atMoment
	main.Begin = func(ctx context.Context, _ []string) error { return p.injector.begin(ctx) }
	main.End = func(ctx context.Context, _ []string) error { return p.removeFaults(ctx, ex) }
	main.Check = func(ctx context.Context, ex *Executor, o rig.Outcome) error {
		succeeded = hasSucceeded(o)
		if succeeded && again.Check != nil {
			return again.Check(ctx, ex, o)
		}
		return nil
	}
	return []Step{main, again}
}
