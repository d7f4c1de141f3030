package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
)

// The faults of one Ground may overlap on a host. A link or a disk then has all of its faults at once,
// and the removal of one fault does not end another.

// ErrMasked reports that a fault was not injected because of an earlier one, such as the pause of a
// member that has crashed.
var ErrMasked = errors.New("an earlier fault leaves it nothing to act on")

// isActive reports whether a fault lasts until its removal, and has not been removed.
func (w *Wound) isActive() bool { return !w.healed && !w.harm.Passing && !w.harm.Returns }

// activeWhere returns the active faults that meet a condition.
func (g *Ground) activeWhere(wanted func(Remedy) bool) (found []*Wound) {
	for _, w := range g.injected {
		if w.isActive() && wanted(w.harm.Remedy) {
			found = append(found, w)
		}
	}
	return found
}

// holds reports whether the remedy of an active fault has a host in one of its lists.
func (g *Ground) holds(name string, list func(Remedy) []string) bool {
	return len(g.activeWhere(func(r Remedy) bool { return slices.Contains(list(r), name) })) > 0
}

func (g *Ground) keepsOff(name string) bool {
	return g.isLost(name) || g.holds(name, func(r Remedy) []string { return r.Power })
}

func (g *Ground) isLost(name string) bool {
	return slices.ContainsFunc(g.injected, func(w *Wound) bool {
		return w.harm.Effects.LosesHost && slices.Contains(w.Hosts, name)
	})
}

func (g *Ground) keepsCrashed(name string) bool {
	return g.holds(name, func(r Remedy) []string { return r.Start })
}

// hasReplaced reports whether an active fault has replaced a file, and keeps the original.
func (g *Ground) hasReplaced(name, path string) bool {
	isThatFile := func(k Kept) bool { return k.Host == name && k.Path == path }
	return len(g.activeWhere(func(r Remedy) bool { return slices.ContainsFunc(r.Files, isThatFile) })) > 0
}

// needsPower fails if a fault keeps one of the hosts off.
func (g *Ground) needsPower(hosts []string) error {
	if i := slices.IndexFunc(hosts, g.keepsOff); i >= 0 {
		return fmt.Errorf("%s is switched off", hosts[i])
	}
	return nil
}

// explain names the earlier fault that may have made an injection fail. The hosts are nil if they are not known.
func (g *Ground) explain(f Fault, hosts []string, err error) error {
	isTarget := func(name string) bool { return hosts == nil || slices.Contains(hosts, name) }
	isVerdict := errors.Is(err, ErrBroken) || errors.Is(err, errors.ErrUnsupported)
	for _, w := range slices.Backward(g.injected) {
		mayBeInEffect := w.Mended.IsZero() || w.harm.Returns
		impairsMember := w.harm.Effects.LosesVote || w.Fault.Band() == Disk || w.Fault.Band() == Trust
		if !isVerdict && mayBeInEffect && impairsMember && slices.ContainsFunc(w.Hosts, isTarget) {
			return fmt.Errorf("%s: %w: %s: %w", f, ErrMasked, w, err)
		}
	}
	return fmt.Errorf("%s: %w", f, err)
}

// noteEffects records which faults on some hosts have taken effect, because the next fault may hide that.
func (g *Ground) noteEffects(ctx context.Context, hosts []string) {
	isTarget := func(name string) bool { return slices.Contains(hosts, name) }
	for _, w := range g.injected {
		if !w.healed && slices.ContainsFunc(w.Hosts, isTarget) {
			_ = w.Bit(ctx) // it may still take effect
		}
	}
}

// setLink gives a link a rule, together with those of the active faults.
func (g *Ground) setLink(ctx context.Context, link netswitch.Link, rule netswitch.Rule) error {
	for _, w := range g.activeWhere(func(r Remedy) bool { return slices.Contains(r.Links, link) }) {
		rule = combineRules(rule, w.harm.rule)
	}
	return g.Lab.(Links).Link(ctx, link.From, link.To, rule)
}

// combineRules returns a rule that is at least as severe as both, on the ports of both.
func combineRules(a, b netswitch.Rule) netswitch.Rule {
	if a.Zero() {
		return b
	}
	both := netswitch.Rule{
		Cut:       a.Cut || b.Cut,
		Delay:     max(a.Delay, b.Delay),
		Jitter:    max(a.Jitter, b.Jitter),
		Loss:      max(a.Loss, b.Loss),
		Duplicate: max(a.Duplicate, b.Duplicate),
		Reorder:   max(a.Reorder, b.Reorder),
		Rate:      max(a.Rate, b.Rate),
	}
	if a.Rate > 0 && b.Rate > 0 {
		both.Rate = min(a.Rate, b.Rate)
	}
	if len(a.Ports) > 0 && len(b.Ports) > 0 {
		both.Ports = slices.Concat(a.Ports, b.Ports)
	}
	return both
}

// setDisk gives a disk a fault, together with the active ones.
func (g *Ground) setDisk(ctx context.Context, name string, f baddisk.Fault) error {
	for _, w := range g.activeWhere(func(r Remedy) bool { return slices.Contains(r.Disks, name) }) {
		f.Full = f.Full || w.harm.disk.Full
		f.SyncDelay = max(f.SyncDelay, w.harm.disk.SyncDelay)
	}
	return g.Lab.(Disks).Disk(ctx, name, f)
}

// restoreDisks leaves each disk with only the active faults.
func (g *Ground) restoreDisks(ctx context.Context, hosts []string) (err error) {
	for _, name := range hosts {
		err = errors.Join(err, g.setDisk(ctx, name, baddisk.Fault{}))
	}
	return err
}

// removeWhatIsFree applies the parts of the remedy that no other fault is in the way of.
func (w *Wound) removeWhatIsFree(ctx context.Context) (err error) {
	g := w.ground
	for _, link := range w.postponed.Links {
		err = errors.Join(err, g.setLink(ctx, link, netswitch.Rule{}))
	}
	err = errors.Join(err, g.restoreDisks(ctx, w.postponed.Disks))
	now, later := g.divide(w.postponed)
	if err = errors.Join(err, now.Apply(ctx, g.Lab)); err == nil {
		w.postponed = later
	}
	return err
}

// divide returns the parts of a remedy that can be applied now, and those that have to wait. It leaves
// out links and disks.
func (g *Ground) divide(r Remedy) (now, later Remedy) {
	staysPaused := func(name string) bool {
		return g.keepsOff(name) || g.holds(name, func(r Remedy) []string { return r.Resume })
	}
	staysDown := func(name string) bool { return g.keepsOff(name) || g.keepsCrashed(name) }
	now.Power, later.Power = partition(r.Power, g.keepsOff)
	now.Resume, later.Resume = partition(r.Resume, staysPaused)
	now.Start, later.Start = partition(r.Start, staysDown)
	now.Clocks, later.Clocks = partition(r.Clocks, g.keepsOff)
	now.Points, later.Points = partition(r.Points, func(a Armed) bool { return g.keepsOff(a.Host) })
	now.Files, later.Files = partition(r.Files, func(k Kept) bool { return g.keepsOff(k.Host) })
	return now, later
}

func partition[T string | Armed | Kept](all []T, waits func(T) bool) (now, later []T) {
	for _, item := range all {
		if waits(item) {
			later = append(later, item)
		} else {
			now = append(now, item)
		}
	}
	return now, later
}

// resumeRemovals continues the postponed removals, the newest fault first.
func (g *Ground) resumeRemovals(ctx context.Context) error {
	for _, w := range slices.Backward(g.injected) {
		if !w.healed || w.postponed.Empty() {
			continue
		}
		if err := w.removeWhatIsFree(ctx); err != nil {
			return fmt.Errorf("heal %s: %w", w.Fault, err)
		}
		if err := w.noteIfRemoved(); err != nil {
			return err
		}
	}
	return nil
}
