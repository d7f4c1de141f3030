package scenarios

import (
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
	k, err := l.newInjector(ctx, strikes, seed)
	if err != nil {
		return err
	}
	defer k.close()
	for _, s := range strikes {
		if err := l.supports(k.env, s.Fault); err != nil {
			return usageError(err)
		}
	}
	return k.injectByHand(ctx, l.name, l.recallLinks, report)
}

// injectByHand injects all faults now into the named lab, and reports each. It returns when those
// with a duration have been removed. prepare is called before each removal.
func (k *injector) injectByHand(ctx context.Context, lab string, prepare func() error, report io.Writer) error {
	var failed error // guarded by k.mu
	removed := make(chan struct{}, len(k.strikes))
	k.remove = func(ctx context.Context, p *pending) error {
		ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Minute)
		defer stop()
		err := errors.Join(prepare(), p.wound.Heal(ctx))
		if err != nil {
			err = fmt.Errorf("%w; try lab:heal -name=%s", err, lab)
		}
		if instant(p.wound) {
			return err
		}
		if err == nil {
			fmt.Fprintf(report, "lab %s: removed: %s\n", lab, p.wound)
		}
		failed = errors.Join(failed, err)
		removed <- struct{}{}
		return nil
	}
	timed, err := k.injectAll(ctx, lab, report)
	for ; err == nil && timed > 0; timed-- {
		select {
		case <-removed:
		case <-ctx.Done(): // an interruption only ends the faults sooner
		}
	}
	err = errors.Join(err, k.end(ctx, err != nil)) // no timer removes a fault after this
	return errors.Join(err, failed, ctx.Err())
}

// injectAll injects and reports the faults. It returns how many of them a timer will remove.
func (k *injector) injectAll(ctx context.Context, lab string, report io.Writer) (timed int, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if err := k.strike(ctx, p, Moment{}); err != nil {
			return 0, err
		}
		switch {
		case instant(p.wound):
			fmt.Fprintf(report, "lab %s: injected: %s\n", lab, p.wound)
			if err := k.heal(ctx, p); err != nil { // it is over, so the journal must not list it
				return 0, err
			}
		case p.For > 0:
			fmt.Fprintf(report, "lab %s: injected for %v: %s\n", lab, p.For, p.wound)
			timed++
		default:
			fmt.Fprintf(report, "lab %s: injected until lab:heal: %s\n", lab, p.wound)
			p.Stays = true
		}
	}
	return timed, nil
}

// instant reports whether a fault ends by itself.
func instant(w *fault.Wound) bool { return w.Passing() || w.Returns() }

// newInjector prepares the lab for faults. Roles refer to the members that the cluster
// lists, or to the inventory's hosts if no member answers.
func (l *RunningLab) newInjector(ctx context.Context, strikes []Strike, seed int64) (*injector, error) {
	s := &executor{evidence: evidence{rig: l.rig, dir: runDir(l.rig.backend.Dir())}}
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
	k, err := s.newInjector(strikes, "", seed)
	if err != nil {
		return nil, err
	}
	if len(learners) > 0 {
		k.about(learners[0]) // so that a partition includes it
	}
	k.env.Disks = l.hasDisks(ctx)
	return k, nil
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
