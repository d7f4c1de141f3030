package procedure

import (
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WaitUntilCaughtUp waits until the member on a host answers, has a leader and has caught up with it.
func WaitUntilCaughtUp(h string) plan.Step {
	return step.WaitUntilAnswers(h, plan.All(guard.MemberAnswers(h), guard.HasLeader, guard.CaughtUp(h)))
}

// SoakAfterStart waits until etcd on a host has run for the soak time.
func SoakAfterStart(h string, soak time.Duration) plan.Step {
	return step.Soak(h, soak, guard.UnitRanFor(h, soak))
}

// SoakBeforeChange waits until the run's last change is as old as the soak time. It is skipped if
// done holds, which is the goal of the next change.
func SoakBeforeChange(h string, soak time.Duration, done plan.Condition) plan.Step {
	s := step.Soak(h, soak, done)
	s.Soak = soak
	return s
}

// DeleteDir deletes a directory on a host.
func DeleteDir(id plan.StepID, h, dir, title string, needs ...plan.Safeguard) plan.Step {
	return step.OnHost(id, title, h, host.Delete{Path: dir}, guard.DirGone(h, dir), needs...)
}

// LinkNewWAL keeps the next playbook from starting a new member without a WAL that is elsewhere.
func LinkNewWAL(v view.View, h, wal, stamp string, needs ...plan.Safeguard) []plan.Step {
	spec := v.Spec(h)
	if spec.WALDir == "" || !v.HasInstaller() {
		return nil
	}
	return []plan.Step{step.LinkWAL(h, spec.DataDir, wal, stamp, needs...)}
}

// LinkWALOfRunningMember is linkNewWAL for a member that has created its data directory at its first start.
func LinkWALOfRunningMember(v view.View, h string) []plan.Step {
	spec := v.Spec(h)
	isUnused := ServesWithout(h, member.DefaultWALDir(spec.DataDir))
	return LinkNewWAL(v, h, plan.WALDirFor(v, spec), plan.Stamp(v.Taken), isUnused)
}
