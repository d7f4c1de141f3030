package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/view"
)

// isPartOfRollout reports whether the cause's remedy continues an unfinished rollout, which repairs the effect too.
func isPartOfRollout(p pair) bool {
	v, rollout := p.view, advice.RollOut()
	if !isOnly(p.cause.Commands(), rollout) || p.cause.Condition() != "" || p.effect.NeedsPerson() {
		return false
	}
	var hosts []string // those whose member the effect needs started
	switch d := p.effect; {
	case isOnly(d.Commands(), advice.Run(advice.TargetReloadConfig)):
	case d.Rule.ID == string(health.FaultStopped):
		hosts = strings.Split(d.firstRepair().Operand(), ",")
	case d.Rule.ID == restartPending:
		hosts = hostsAwaitingRestart(v)
	default:
		return false
	}
	addsMove := !isOnly([]advice.Command{step.RollOutSettings(v)}, rollout)
	if addsMove || !rolloutHasBegun(v) || predict.Refusal(v, rollout) != nil {
		return false
	}
	started := predict.HostsStartedBy(v, rollout)
	return !slices.ContainsFunc(hosts, func(host string) bool { return !slices.Contains(started, host) })
}

// rolloutHasBegun reports whether a host has the record of a rollout, or has the inventory's settings
// in its file and has not loaded them. A rollout of settings alone leaves no record.
func rolloutHasBegun(v view.View) bool {
	return slices.ContainsFunc(comparableMembers(v), func(m plan.MemberConfig) bool {
		wanted, _ := plan.WantedSettings(v, m.Host)
		isWritten := len(wanted) > 0 && len(plan.SettingChanges(m.Values, wanted)) == 0
		hasRecord := v.RolloutOn(m.Host).Member != 0
		return hasRecord || (isWritten && view.HasUnloadedSettings(v, m.Host))
	})
}
