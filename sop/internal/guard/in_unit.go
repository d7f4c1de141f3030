package guard

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// NotOutsideUnit holds unless the member on a host serves from a process that its unit does not control.
func NotOutsideUnit(name string) plan.Condition {
	return func(v view.View) error {
		if pid := view.PIDOutsideUnit(v, name); pid != 0 {
			return fmt.Errorf("the member on %s is process %d, which %s does not control", name, pid, v.UnitName(name))
		}
		return nil
	}
}

// RunsInUnit requires that a stop or a restart of the unit reaches the member.
func RunsInUnit(name string) plan.Safeguard {
	return plan.Check(safeguard.InUnit, func(v view.View) error {
		return plan.Refusal{
			Host:   name,
			Needed: "a member that systemd can stop",
			Hint: advice.Say("end that process on its host while the other voters serve, and then run %s",
				advice.Run(advice.TargetStartMember, name)),
		}.For(NotOutsideUnit(name)(v))
	})
}
