package remedy

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Shrink compacts the history but for keep revisions and defragments. It returns nothing
// if that was done and the live keys alone are too large for a share of the quota, or if that quota is tiny.
func Shrink(v view.View, keep int64, share float64) (remedy []advice.Command, loses string) {
	var compacted int64
	fits, isHopeless := true, false
	for _, r := range census.ServingVoters(v) {
		l := r.Report
		quota := procedure.QuotaOfMember(v, l)
		compacted = max(compacted, l.Compacted)
		if quota != 0 && float64(procedure.SizeAfterDefrag(v, l)) > share*float64(quota) {
			fits = false
			isHopeless = isHopeless || rollout.HasTinyQuota(v, l)
		}
	}
	defrag := advice.Run(advice.TargetDefrag).WithValue(advice.FlagLeast, "0")
	switch {
	case fits:
		return []advice.Command{defrag}, ""
	case isHopeless, v.Revision()-keep <= compacted+1:
		return nil, ""
	}
	compact := advice.Run(advice.TargetCompact).WithValue(advice.FlagKeep, fmt.Sprint(keep))
	loses = fmt.Sprintf("the key history before revision %d; current values are kept", v.Revision()-keep)
	if predict.Refusal(v, defrag) != nil {
		return []advice.Command{compact}, loses
	}
	return []advice.Command{compact, defrag}, loses
}

// RaiseOwnQuota is for a member whose quota is too small, while its file or another voter has one that
// fits. The data is not the cause then. It returns no commands otherwise.
func RaiseOwnQuota(v view.View, name string) (manual string, restart []advice.Command) {
	l := census.MemberOn(v, name).Report
	fits := func(quota int64) bool {
		return quota > procedure.QuotaOfMember(v, l) && !guard.IsNearQuota(l.DBSize, quota)
	}
	restart = []advice.Command{advice.Run(advice.TargetStopMember, name), advice.Run(advice.TargetStartMember, name)}
	if in := view.InstallationOn(v, name); in.Problem == nil && fits(plan.QuotaIn(in.Next.Values)) {
		return "", restart
	}
	for _, r := range census.ServingVoters(v) {
		if quota := procedure.QuotaOfMember(v, r.Report); fits(quota) {
			return fmt.Sprintf("Set %s to %d in %s on %s, as on %s.",
				plan.QuotaSetting, quota, health.SettingFile(v, name, plan.QuotaSetting), name, r.Host), restart
		}
	}
	return "", nil
}

// DeleteKeys deletes all keys of a PostgreSQL cluster that no longer exists.
func DeleteKeys(prefix string) []advice.Command {
	return []advice.Command{advice.Etcdctl("del", "--prefix", prefix)}
}
