package judge

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/capture"
)

// An inheritedDamage is what was already wrong with the cluster that a twin copies. No check
// holds it against the command under test. The zero value excuses nothing.
type inheritedDamage struct {
	broken        []string // hosts whose members had no vote
	Unreachable   []string // hosts that the admin host could not reach
	noQuorum      bool
	rejectsWrites bool     // it has an alarm or no quorum
	failedChecks  []string // the standing checks that the copied state itself fails
}

// DamageOf returns the damage that a capture describes, with the addresses of a lab.
func DamageOf(t *rig.CapturedTwin, r *rig.Rig) inheritedDamage {
	unreachable := slices.DeleteFunc(slices.Clone(t.Hosts), func(h capture.Host) bool { return h.Reach == "" })
	return inheritedDamage{broken: t.AddressesIn(r, t.Broken()), Unreachable: t.AddressesIn(r, unreachable), noQuorum: !t.HasQuorum()}
}

// AsFaults describes the broken members to the checkers, as a fault that began at a time.
func (d inheritedDamage) AsFaults(since time.Time) []check.Fault {
	if len(d.broken) == 0 {
		return nil
	}
	return []check.Fault{{Name: rules.InheritedFault, Hosts: d.broken, Injected: since, Kills: true}}
}

const inheritedFailure notRun = "the captured cluster did not pass either"

// NoteFailedChecks runs the standing checks on a twin that has just been built.
func (ev *Evidence) NoteFailedChecks(ctx context.Context, healthy bool) {
	all := ev.Members
	ev.Members = ev.MembersWithout(ev.Damage.Unreachable...)
	for _, c := range StandingInspections() {
		lacksData := c.Name == "data-kept" && !healthy
		if lacksData || describesCluster(ev.Inspect(ctx, c)) {
			ev.Damage.failedChecks = append(ev.Damage.failedChecks, c.Name)
		}
	}
	ev.Members = slices.DeleteFunc(ev.Members, func(h string) bool { return slices.Contains(ev.Damage.broken, h) })
	ev.Damage.rejectsWrites = ev.Damage.noQuorum || errors.As(NoAlarm(ctx, ev), &rules.AlarmError{})
	ev.Members = all
}

// describesCluster reports whether the error of a check is a finding, and not a failure of the lab.
func describesCluster(err error) bool {
	return err != nil && !labFailed(err) && !errors.Is(err, starvation.ErrStarved)
}

// ExcuseBroken makes the final checks skip the members that were broken from the start and still
// are. The returned function undoes that.
func (ev *Evidence) ExcuseBroken(ctx context.Context) (undo func()) {
	members := ev.Members
	wasUnfinished := ev.ChangeUnfinished
	wasOnPurpose := ev.UnfinishedOnPurpose
	stillBroken := slices.DeleteFunc(slices.Clone(ev.Damage.broken), func(name string) bool {
		return !ev.isMember(name) || ev.servesReads(ctx, name)
	})
	if len(stillBroken) > 0 {
		ev.ExpectStopped(stillBroken)
	}
	return func() {
		ev.Members = members
		ev.ChangeUnfinished = wasUnfinished
		ev.UnfinishedOnPurpose = wasOnPurpose
	}
}

// servesReads reports whether a host has a voter that reaches a quorum.
func (ev *Evidence) servesReads(ctx context.Context, name string) bool {
	ctx, stop := context.WithTimeout(ctx, ev.Meter.Stretch(5*time.Second))
	defer stop()
	etcd, err := ev.Rig.Client(ctx, name)
	if err != nil {
		return false
	}
	defer etcd.Close()
	_, err = etcd.Get(ctx, LoadPrefix)
	return err == nil
}
