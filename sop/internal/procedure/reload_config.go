package procedure

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// ReloadConfig updates every file that lists the members: etcd.conf on members, etcdctl's
// environment on members, admin and infra hosts, and the files of Patroni, vip-manager,
// patronictl and monitoring. It restarts members only on request, because a running member
// keeps the member list in its data.
type ReloadConfig struct {
	Only    []string // hosts or kinds of file; empty for all
	Restart bool     // restart the members afterwards, one at a time
	VIPs    bool     // restart every vip-manager that runs with a different list, or whose VIP does not follow the leader
	Since   time.Time
	Soak    time.Duration
	// Settings also applies the inventory's timing, quota and etcd_extra_config to the
	// members' configurations.
	Settings bool
}

// String implements Procedure.
func (p ReloadConfig) String() string {
	s := "reloadConfig"
	if len(p.Only) > 0 {
		s += " -only=" + strings.Join(p.Only, ",")
	}
	if p.Settings {
		s += " -settings"
	}
	if p.Restart {
		s += " -restart"
	}
	if p.VIPs {
		s += " -vips"
	}
	return s
}

func (p ReloadConfig) traits() plan.ProcedureTraits { return plan.ProcedureTraits{RepairsVIPs: p.VIPs} }

// Awaits implements Awaiter, like Restart.Awaits.
func (p ReloadConfig) Awaits(v view.View) error {
	if !p.Restart {
		return nil
	}
	return step.RunningMembersAnswer(v)
}

// Asks makes each host test-start its etcd with the new settings before the first change.
func (p ReloadConfig) Asks(s *view.Scope) { s.Try = s.Try || p.Settings && s.AllHosts }

// withSettings adds the inventory's settings to a plan. With a restart, each file is edited
// just before its member restarts, so that settings which do not work stay on one member.
func (p ReloadConfig) withSettings(v view.View, pl plan.Plan, restarts []plan.Stage) plan.Plan {
	var hosts []string
	var edits []plan.Step
	checks := []plan.Safeguard{step.InventorySettingsValid(), memberHostsReachable()}
	for i, m := range rollingOrder(v) {
		h := v.HostOf(m)
		if len(p.Only) > 0 && !slices.Contains(p.Only, h) && !slices.Contains(p.Only, string(view.Conf)) {
			continue
		}
		hosts, checks = append(hosts, h), append(checks, step.SettingsEditable(h))
		if p.Restart {
			restarts[i].Steps = append(step.ApplySettings(v, h), restarts[i].Steps...)
		} else {
			edits = append(edits, step.ApplySettings(v, h)...)
		}
	}
	if len(edits) > 0 {
		pl.Stages = append(pl.Stages, plan.Stage{Title: "apply the inventory's settings", Steps: edits})
	}
	pl.Needs = append(pl.Needs, checks...)
	pl.Reached = append(pl.Reached, checks...)
	pl.Warnings = append(pl.Warnings, step.SettingsNotes(v, slices.Sorted(slices.Values(hosts)), p.Restart)...)
	return pl
}

// Plan implements Procedure.
func (p ReloadConfig) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, "to diagnose the cluster: status")
	}
	refs := step.UpdateEndpoints(v, plan.EndpointChange{RestartVIPManagers: p.VIPs})
	var vips step.EndpointUpdate
	if p.VIPs {
		vips = step.RepairVIPs(v)
	}
	needs := guard.ServingSafeguards()
	if p.Restart {
		needs = guard.RollingSafeguards()
	}
	if len(p.Only) == 0 {
		needs = slices.Concat(needs, step.EndpointHostsReachable(v), refs.Needs)
	} else {
		known := step.EndpointFileKinds()
		hosts := plan.EndpointListHosts(v)
		for _, o := range p.Only {
			if !slices.Contains(known, o) && !slices.Contains(hosts, o) {
				return plan.Plan{}, plan.Refuse("known-reference", "", "give hosts, or any of these files: "+strings.Join(known, ", "), "-only=%s is neither a host that has an "+
					"endpoint list nor the name of such a file", o)
			}
		}
		refs, vips = refs.Only(p.Only), vips.Only(p.Only)
	}
	pl := plan.Plan{Needs: needs, Reached: []plan.Safeguard{guard.InventoryAgrees()}, Warnings: refs.Warnings(), Stages: []plan.Stage{{Title: "update the endpoint lists", Steps: refs.Steps()}}}
	if steps := vips.Steps(); len(steps) > 0 {
		pl.Stages = append(pl.Stages, plan.Stage{Title: "reconnect PostgreSQL", Steps: steps})
		pl.Warnings = append(pl.Warnings, vips.Warnings()...)
	}
	var restarts []plan.Stage
	if p.Restart {
		restarts = restartStages(v, p.Since, p.Soak)
	}
	if p.Settings {
		pl = p.withSettings(v, pl, restarts)
	}
	if p.Restart {
		pl.Needs = append(pl.Needs, guard.EveryVoterAnswers(), memberHostsReachable())
		pl.Stages = append(pl.Stages, restarts...)
		pl.Warnings = append(pl.Warnings, noQuorumWarnings(v)...)
	}
	if p.Settings && InventoryQuotaFits(v) {
		allowNoSpace(pl)
	}
	if pl = step.UnlessDone(pl, v); pl.Empty() {
		// An empty plan must still warn about files that could not be read or edited.
		hosts := slices.DeleteFunc(slices.Clone(p.Only), func(o string) bool { return slices.Contains(step.EndpointFileKinds(), o) })
		for _, s := range append(step.EndpointHostsReachable(v), refs.Needs...) {
			var why *plan.Refusal
			if !errors.As(s.Holds(v), &why) || len(hosts) > 0 && len(hosts) == len(p.Only) && !slices.Contains(hosts, why.Host) {
				continue
			}
			switch s.Name {
			case "references-reachable":
				pl.Warnings = append(pl.Warnings, plan.RefusalReason(why)+"; its endpoint lists were not checked")
			case "references-editable":
				pl.Warnings = append(pl.Warnings, why.Host+": "+plan.RefusalReason(why)+"; the endpoint list is not updated")
			}
		}
	}
	return pl, nil
}
