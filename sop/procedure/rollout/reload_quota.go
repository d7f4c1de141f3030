package rollout

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// If the live keys fill the quota, only a larger quota ends a NOSPACE alarm. The members have
// to restart with it while the alarm is raised.

// InventoryQuotaFits reports whether the inventory sets a quota with room for every database.
func InventoryQuotaFits(v view.View) bool {
	wanted, _ := plan.WantedSettings(v, view.AnyHost)
	return wanted[plan.QuotaSetting] != "" &&
		!slices.ContainsFunc(v.Looks, func(l view.Look) bool {
			return guard.IsNearQuota(l.DBSize,
				plan.QuotaIn(wanted))
		})
}

// allowNoSpace lets a plan run under NOSPACE alarms, but under no other.
func allowNoSpace(p plan.Plan) {
	relax := func(needs []plan.Safeguard) {
		for i, s := range needs {
			if s.Name == guard.NoAlarm().Name {
				needs[i].Holds = onlyNoSpace
			}
		}
	}
	relax(p.Needs)
	for _, s := range p.Steps() {
		relax(s.Needs)
	}
}

func onlyNoSpace(v view.View) error {
	if len(view.ActiveAlarms(v)) == len(procedure.AlarmsOfKind(v, "NOSPACE")) {
		return nil
	}
	return guard.NoAlarm().Holds(v)
}

// minUsefulQuota is the quota below which etcd's own records and free pages leave too little room to shrink anything.
const minUsefulQuota = 1 << 20

// HasTinyQuota reports whether only a larger quota can make room on a member.
func HasTinyQuota(v view.View, l view.Look) bool {
	quota := procedure.QuotaOfMember(v, l)
	return quota > 0 && quota < minUsefulQuota
}

// LiveKeysAdvice says how to make room if compaction cannot.
func LiveKeysAdvice(v view.View, l view.Look) string {
	const etcdDefault = 2 << 30
	problem := "The live keys alone fill the quota. Delete keys, or set"
	quota := 2 * max(l.DBSize, procedure.QuotaOfMember(v, l))
	if HasTinyQuota(v, l) {
		problem = "The quota is too small for etcd; its unit is bytes. Set"
		quota = max(quota, etcdDefault)
	}
	return fmt.Sprintf("%s etcd_quota_backend_bytes: %d in %s; status then gives the commands that roll it out (%s).",
		problem, quota, view.FilesWithVariables(v, varname.QuotaBackendBytes), step.RollOutSettings(v))
}
