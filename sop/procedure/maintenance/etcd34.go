package maintenance

import (
	"fmt"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// hasNoWayBack reports whether a voter runs a minor version to which the cluster cannot return.
func hasNoWayBack(v view.View) bool { return procedure.OldestVoter(v).Lacks(version.CanDowngrade) }

// canReach reports whether a change to a release is possible as far as downgrades go. A release that no
// cluster can return to is in reach only while a voter still runs its minor version.
func canReach(v view.View, to version.Version) bool {
	return !to.Lacks(version.CanDowngrade) || hasNoWayBack(v)
}

// checkPathOf34 refuses the changes of version from and to 3.4 that etcd does not support.
func checkPathOf34(v view.View, to version.Version) error {
	low := procedure.OldestVoter(v)
	hasAuth, _ := v.AuthEnabled()
	leavesMinor := to.Line() != low.Line()
	switch {
	case !canReach(v, to):
		return &plan.Refusal{
			Safeguard: safeguard.KnownVersion,
			Found:     fmt.Sprintf("the cluster runs %s or newer, and etcdrill cannot take a cluster back to %s", low, to.Line()),
			Hint:      advice.Say("give a release of " + version.UpgradeTargets()),
		}
	case leavesMinor && hasAuth && low.Lacks(version.CanUpgradeWithAuth):
		hint := advice.Say("run %s, which keeps the users and roles, and lets every client in; "+
			"then run the same command again, and after it %s",
			advice.Etcdctl("auth", "disable"), advice.Etcdctl("auth", "enable"))
		return &plan.Refusal{
			Safeguard: safeguard.KnownVersion,
			Found:     fmt.Sprintf("authentication is enabled, and etcd does not support a rolling upgrade from %s with it", low.Line()),
			Hint:      hint,
		}
	}
	return nil
}

// IsImpossibleDowngrade reports whether a call leads back to 3.4, although no voter runs that any more.
func IsImpossibleDowngrade(v view.View, call advice.Command) bool {
	return call.Calls(advice.TargetUpgrade) && !canReach(v, version.Etcd(call.Operand()))
}
