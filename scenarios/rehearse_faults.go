package scenarios

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
)

// withFaults injects faults into the main command of a run on a twin. That command may end in
// any way. If it does not succeed, it is run again once the faults are removed, and then
// it must.
func (sh runSpec) withFaults(t *twin, args []string, kind string, strikes []Strike) (runSpec, error) {
	if len(strikes) == 0 {
		return sh, nil
	}
	for _, k := range strikes {
		for _, r := range k.Fault.Roles() {
			if hosts := slices.Concat(t.members, t.spares); !slices.Contains(fault.Roles(), r) && !slices.Contains(hosts, string(r)) {
				return sh, usageError(fmt.Errorf("fault %q: the twin has no host %s; it has %s", k.Fault, r, strings.Join(hosts, ", ")))
			}
		}
		if needsDisks(k.Fault) {
			if err := baddisk.Possible(); err != nil && kind == embeddedLab {
				return sh, fmt.Errorf("fault %q: this machine cannot inject disk faults (lab:doctor says why): %w", k.Fault, err)
			}
			sh.rig.Disks = true
		}
	}
	p := &scenarioRunner{sc: Scenario{Procedure: strings.Join(args, " "), Strikes: strikes, Start: Start{Disks: sh.rig.Disks}}, seed: sh.rig.Seed}
	plain := sh.invocations
	sh.about, sh.ended = strings.TrimSpace(sh.about+" faults: "+strings.Join(p.sc.faultWords(), "; ")), p.ended
	sh.invocations = func(ctx context.Context, s *executor) ([]invocation, error) {
		invocations, err := plain(ctx, s)
		if err != nil {
			return nil, err
		}
		if err := p.arm(s); err != nil || p.skipped {
			return nil, err
		}
		i := slices.IndexFunc(invocations, func(r invocation) bool { return r.main })
		return slices.Replace(invocations, i, i+1, p.underFaults(s, invocations[i])...), nil
	}
	return sh, nil
}

// underFaults returns a command with the faults, and its rerun.
func (p *scenarioRunner) underFaults(s *executor, main invocation) []invocation {
	succeeded := false
	again := main
	again.name, again.settled, again.unless = "again: "+main.title(), false, func() bool { return succeeded }

	main.statuses = []int{sop.ExitOK, sop.ExitFailed, sop.ExitRefused, sop.ExitUndecided, sop.ExitInfrastructure}
	main.mayDie, main.moments = true, p.injector.moment
	main.begin = func(ctx context.Context, _ []string) error { return p.injector.begin(ctx) }
	main.end = func(ctx context.Context, _ []string) error { return p.removeFaults(ctx, s) }
	main.check = func(ctx context.Context, s *executor, o Outcome) error {
		if succeeded = o.Status == sop.ExitOK && !o.Killed; succeeded && again.check != nil {
			return again.check(ctx, s, o)
		}
		return nil
	}
	return []invocation{main, again}
}
