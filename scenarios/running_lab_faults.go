package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/backend"
)

// Inject injects the faults of comma-separated specs, and reports each. A fault without a
// duration stays until Heal. Inject waits for the others and removes them, at once if ctx
// ends. If one fault cannot be injected, all are removed. Errors in specs wrap ErrScenario.
func (l *RunningLab) Inject(ctx context.Context, specs string, seed int64, report io.Writer) error {
	strikes, err := ParseFaults(specs, "lab:fault")
	if err != nil {
		return err
	}
	g, err := l.faultGround(ctx, seed)
	if err != nil {
		return err
	}
	defer g.Journal.Close()
	for _, k := range strikes {
		if err := l.supports(g, k.Fault); err != nil {
			return usageError{err}
		}
	}
	var active []*pending
	remove := func(p *pending) error {
		ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Minute)
		defer stop()
		if err := errors.Join(l.recallLinks(), p.wound.Heal(ctx)); err != nil {
			return fmt.Errorf("%w; try lab:heal -name=%s", err, l.name)
		}
		return nil
	}
	for _, k := range strikes {
		p := &pending{Strike: k}
		if p.wound, err = fault.Strike(ctx, g, k.Fault); err != nil {
			for _, p := range slices.Backward(active) {
				err = errors.Join(err, remove(p))
				fmt.Fprintf(report, "lab %s: removed: %s\n", l.name, p.wound)
			}
			return err
		}
		switch {
		case p.wound.Passing() || p.wound.Returns():
			fmt.Fprintf(report, "lab %s: injected: %s\n", l.name, p.wound)
			if err := remove(p); err != nil { // it is over, so the journal must not list it
				return err
			}
			continue
		case k.For > 0:
			fmt.Fprintf(report, "lab %s: injected for %v: %s\n", l.name, k.For, p.wound)
		default:
			fmt.Fprintf(report, "lab %s: injected until lab:heal: %s\n", l.name, p.wound)
		}
		active = append(active, p)
	}
	timed := slices.DeleteFunc(active, func(p *pending) bool { return p.For == 0 })
	due := func(p *pending) time.Duration { return time.Until(p.wound.Struck.Add(p.For)) }
	slices.SortStableFunc(timed, func(a, b *pending) int { return cmp.Compare(due(a), due(b)) })
	var errs []error
	for _, p := range timed {
		_ = pause(ctx, due(p)) // an interruption only ends the fault sooner
		if err := remove(p); err != nil {
			errs = append(errs, err)
			continue
		}
		fmt.Fprintf(report, "lab %s: removed: %s\n", l.name, p.wound)
	}
	return errors.Join(append(errs, ctx.Err())...)
}

// faultGround prepares the lab for faults. Roles refer to the members that the cluster
// lists, or to the inventory's hosts if no member answers.
func (l *RunningLab) faultGround(ctx context.Context, seed int64) (*fault.Ground, error) {
	s := &executor{rig: l.rig, dir: runDir(l.rig.backend.Dir())}
	var learners []string
	if w, err := l.rig.watchCluster(ctx); err == nil { // else there is no cluster yet
		s.intended, learners = w.voters(), w.hosts(true)
		w.close()
	}
	var err error
	if len(s.intended) == 0 {
		if s.intended, err = l.rig.Hosts(); err != nil {
			return nil, err
		}
	}
	if err := l.recallLinks(); err != nil {
		return nil, err
	}
	k, err := s.newInjector(nil, "", seed)
	if err != nil {
		return nil, err
	}
	if len(learners) > 0 {
		k.about(learners[0]) // so that a partition includes it
	}
	k.env.Disks = l.hasDisks(ctx)
	return k.env, nil
}

// hasDisks reports whether the lab was made with disks that can fail.
func (l *RunningLab) hasDisks(ctx context.Context) bool {
	if g, ok := l.rig.backend.(*backend.Container); ok {
		return slices.ContainsFunc(g.Lab.Info().Machines, func(m container.MachineInfo) bool { return m.Disk > 0 })
	}
	_, err := l.rig.Lab.DiskCounts(ctx, l.rig.backend.Hosts()[0])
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
	if g, ok := l.rig.backend.(*backend.Container); ok {
		return g.RecallLinks()
	}
	return nil
}

// Heal removes the active faults, and returns a line for each.
func (l *RunningLab) Heal(ctx context.Context) ([]string, error) {
	return fault.HealLab(ctx, l.rig.backend, l.name, l.rig.backend.Dir())
}
