package interactive

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/judge/monitor"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// Inject injects the faults of comma-separated specs, and reports each. A fault without a
// duration stays until Heal. Inject waits for the others and removes them, at once if ctx
// ends. If one fault cannot be injected, all are removed. Errors in specs wrap ErrScenario.
func (l *RunningLab) Inject(ctx context.Context, specs string, seed int64, report io.Writer) error {
	strikes, err := scenario.ParseFaults(specs, "lab:fault")
	if err != nil {
		return err
	}
	k, err := l.newInjector(ctx, strikes, seed)
	if err != nil {
		return err
	}
	defer k.Close()
	for _, s := range strikes {
		if err := l.supports(k.Env, s.Fault); err != nil {
			return scenario.UsageError(err)
		}
	}
	return k.InjectByHand(ctx, l.name, l.recallLinks, report)
}

// newInjector prepares the lab for faults. Roles refer to the members that the cluster
// lists, or to the inventory's hosts if no member answers.
func (l *RunningLab) newInjector(ctx context.Context, strikes []scenario.Strike, seed int64) (*execute.Injector, error) {
	ex := &execute.Executor{Evidence: judge.Evidence{Rig: l.rig, Dir: result.Dir(l.rig.Backend.Dir())}}
	var learners []string
	if w, err := monitor.NewWatcher(ctx, l.rig); err == nil { // else there is no cluster yet
		ex.Members, learners = w.Voters(), w.Hosts(true)
		w.Close()
	}
	var err error
	if len(ex.Members) == 0 {
		if ex.Members, err = l.rig.Hosts(); err != nil {
			return nil, err
		}
	}
	if err := l.recallLinks(); err != nil {
		return nil, err
	}
	k, err := ex.NewInjector(strikes, "", seed)
	if err != nil {
		return nil, err
	}
	if len(learners) > 0 {
		k.SetSubject(learners[0]) // so that a partition includes it
	}
	k.Env.Disks = l.hasDisks(ctx)
	return k, nil
}

// hasDisks reports whether the lab was made with disks that can fail.
func (l *RunningLab) hasDisks(ctx context.Context) bool {
	if g, ok := l.rig.Backend.(*backend.Container); ok {
		return slices.ContainsFunc(g.Lab.Info().Machines, func(m container.MachineInfo) bool { return m.Disk > 0 })
	}
	_, err := l.rig.Lab.DiskCounts(ctx, l.rig.Backend.Hosts()[0])
	return err == nil
}

// supports says why a fault cannot be injected into this lab.
func (l *RunningLab) supports(g *fault.Ground, f fault.Fault) error {
	for _, r := range f.Roles() {
		if !slices.Contains(fault.Roles(), r) {
			if _, err := l.host(string(r)); err != nil {
				return err
			}
		}
	}
	withDisks := *g
	withDisks.Disks = true
	if err := f.Probe(&withDisks); err != nil {
		return fmt.Errorf("%s: %w; fault:list shows what each lab supports", f, err)
	}
	if f.Probe(g) != nil {
		return fmt.Errorf("%s: the disks of lab %s cannot fail; create a lab with lab:up -disks", f, l.name)
	}
	return nil
}

// recallLinks makes a container lab aware of the partitions that other processes have injected.
func (l *RunningLab) recallLinks() error {
	if g, ok := l.rig.Backend.(*backend.Container); ok {
		return g.RecallLinks()
	}
	return nil
}

// Heal removes the active faults, and returns a line for each.
func (l *RunningLab) Heal(ctx context.Context) ([]string, error) {
	return fault.HealLab(ctx, l.rig.Backend, l.name, l.rig.Backend.Dir())
}
