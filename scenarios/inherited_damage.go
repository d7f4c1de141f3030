package scenarios

import (
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/sop/capture"
)

// An inheritedDamage is what was already wrong with the cluster that a twin copies. No check
// holds it against the command under test. The zero value excuses nothing.
type inheritedDamage struct {
	broken       []string // hosts whose members had no vote
	unreachable  []string // hosts that the admin host could not reach
	noQuorum     bool
	failedChecks []string // the standing checks that the copied state itself fails
}

// damageOf returns the damage that a capture describes, with the addresses of a lab.
func damageOf(t *capturedTwin, r *Rig) inheritedDamage {
	unreachable := slices.DeleteFunc(slices.Clone(t.Hosts), func(h capture.Host) bool { return h.Reach == "" })
	return inheritedDamage{broken: t.inLab(r, t.Broken()), unreachable: t.inLab(r, unreachable), noQuorum: !t.HasQuorum()}
}

// asFaults describes the broken members to the checkers, as a fault that began at a time.
func (d inheritedDamage) asFaults(since time.Time) []check.Fault {
	if len(d.broken) == 0 {
		return nil
	}
	return []check.Fault{{Name: "broken as in production", Hosts: d.broken, Injected: since, Kills: true}}
}

// withoutFailed removes the checks that the copied state failed.
func (d inheritedDamage) withoutFailed(checks []Inspection) []Inspection {
	return slices.DeleteFunc(checks, func(c Inspection) bool { return slices.Contains(d.failedChecks, c.Name) })
}

// noteFailedChecks runs the standing checks on a twin that has just been built.
func (ev *evidence) noteFailedChecks(ctx context.Context, healthy bool) {
	all := ev.intended
	ev.intended = ev.membersWithout(ev.damage.unreachable...)
	for _, c := range standing() {
		if c.Look(ctx, ev) != nil || c.Name == "data-kept" && !healthy {
			ev.damage.failedChecks = append(ev.damage.failedChecks, c.Name)
		}
	}
	ev.intended = all
}

// excuseBroken makes the final checks skip the members that were broken from the start and still
// are. The returned function undoes that.
func (ev *evidence) excuseBroken(ctx context.Context) (undo func()) {
	intended, midway, halfway := ev.intended, ev.midway, ev.halfway
	working := slices.DeleteFunc(slices.Clone(intended), func(h string) bool {
		return slices.Contains(ev.damage.broken, h) && !ev.servesReads(ctx, h)
	})
	if len(working) < len(intended) {
		ev.intended, ev.midway, ev.halfway = working, true, true
	}
	return func() { ev.intended, ev.midway, ev.halfway = intended, midway, halfway }
}

// servesReads reports whether a host has a voter that reaches a quorum.
func (ev *evidence) servesReads(ctx context.Context, name string) bool {
	ctx, stop := context.WithTimeout(ctx, 5*time.Second)
	defer stop()
	etcd, err := ev.rig.member(ctx, name)
	if err != nil {
		return false
	}
	defer etcd.Close()
	_, err = etcd.Get(ctx, loadPrefix)
	return err == nil
}
