package sop

import (
	"fmt"
	"slices"
)

// If the live keys fill the quota, only a larger quota ends a NOSPACE alarm. The members have
// to restart with it while the alarm is raised.

// inventoryQuotaFits reports whether the inventory sets a quota with room for every database.
func inventoryQuotaFits(v View) bool {
	wanted, _ := v.wantedSettings(anyHost)
	return wanted[quotaSetting] != "" && !slices.ContainsFunc(v.Looks, func(l Look) bool { return crowded(l.DBSize, quotaIn(wanted)) })
}

// despiteNoSpace lets a plan run under NOSPACE alarms, but under no other.
func despiteNoSpace(plan Plan) {
	relax := func(needs []Safeguard) {
		for i, s := range needs {
			if s.Name == noAlarm().Name {
				needs[i].Holds = onlyNoSpace
			}
		}
	}
	relax(plan.Needs)
	for _, s := range plan.Steps() {
		relax(s.Needs)
	}
}

func onlyNoSpace(v View) error {
	if len(v.raised()) == len(v.alarmsOf("NOSPACE")) {
		return nil
	}
	return noAlarm().Holds(v)
}

func rollingOutQuota() advice {
	return runTarget(targetReloadConfig).with(flagSettings).with(flagRestart)
}

// liveKeysTooLarge says how to make room if compaction cannot.
func liveKeysTooLarge(v View, l Look) string {
	return fmt.Sprintf("The live keys alone fill the quota. Delete keys, or set etcd_quota_backend_bytes: %d in %s; status then gives the commands that roll it out (reloadConfig -settings -restart).",
		2*max(l.DBSize, v.quotaOfMember(l)), v.Inventory.Path)
}
