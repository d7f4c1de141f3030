package sop

import (
	"errors"
	"slices"
	"strings"
	"time"
)

// ReloadConfig updates every file that lists the members: etcd.conf on members, etcdctl's
// environment on members, admin and infra hosts, and the files of Patroni, vip-manager,
// patronictl and monitoring. It restarts members only on request, because a running member
// keeps the member list in its data.
type ReloadConfig struct {
	Only    []string // hosts or kinds of file; empty for all
	Restart bool     // restart the members afterwards, one at a time
	VIPs    bool     // restart every vip-manager that still runs with a different list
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

// Awaits implements Awaiter, like Restart.Awaits.
func (p ReloadConfig) Awaits(v View) error {
	if !p.Restart {
		return nil
	}
	return runningAnswer(v)
}

// Asks makes each host test-start its etcd with the new settings before the first change.
func (p ReloadConfig) Asks(s *Scope) { s.Try = s.Try || p.Settings && s.AllHosts }

// withSettings adds the inventory's settings to a plan. With a restart, each file is edited
// just before its member restarts, so that settings which do not work stay on one member.
func (p ReloadConfig) withSettings(v View, plan Plan, restarts []Stage) Plan {
	var hosts []string
	var edits []Step
	checks := []Safeguard{inventorySettings(), membersAreHosts()}
	for i, m := range v.rollingOrder() {
		h := v.HostOf(m)
		if len(p.Only) > 0 && !slices.Contains(p.Only, h) && !slices.Contains(p.Only, string(Conf)) {
			continue
		}
		hosts, checks = append(hosts, h), append(checks, settingsEditable(h))
		if p.Restart {
			restarts[i].Steps = append(applySettings(v, h), restarts[i].Steps...)
		} else {
			edits = append(edits, applySettings(v, h)...)
		}
	}
	if len(edits) > 0 {
		plan.Stages = append(plan.Stages, Stage{"apply the inventory's settings", edits})
	}
	if wanted, _ := v.wantedSettings(""); wanted[quotaSetting] != "" { // raising it is the way out of a full database
		plan.Needs = slices.DeleteFunc(plan.Needs, func(s Safeguard) bool { return s.Name == quotaHeadroom().Name })
	}
	plan.Needs = append(plan.Needs, checks...)
	plan.Reached = append(plan.Reached, checks...)
	plan.Warnings = append(plan.Warnings, v.settingsNotes(slices.Sorted(slices.Values(hosts)), p.Restart)...)
	return plan
}

// Plan implements Procedure.
func (p ReloadConfig) Plan(v View) (Plan, error) {
	if !v.Exists() {
		return Plan{}, v.nobody("to diagnose the cluster: status")
	}
	refs := v.refreshmentOf(change{vips: p.VIPs})
	needs := clusterNeeds()
	if len(p.Only) == 0 {
		needs = slices.Concat(needs, membersReachable(v), refs.needs)
	} else {
		known := referenceKinds()
		hosts := v.referenceHosts()
		for _, o := range p.Only {
			if !slices.Contains(known, o) && !slices.Contains(hosts, o) {
				return Plan{}, refuse("known-reference", "", "give hosts, or any of these files: "+strings.Join(known, ", "), "-only=%s is neither a host that has an "+
					"endpoint list nor the name of such a file", o)
			}
		}
		refs = refs.only(p.Only)
	}
	plan := Plan{Needs: needs, Reached: []Safeguard{inventoryAgrees()}, Warnings: refs.warnings(), Stages: []Stage{{"update the endpoint lists", refs.steps()}}}
	var restarts []Stage
	if p.Restart {
		restarts = restartStages(v, p.Since, p.Soak)
	}
	if p.Settings {
		plan = p.withSettings(v, plan, restarts)
	}
	if p.Restart {
		plan.Needs = append(plan.Needs, everyVoterAnswers(), membersAreHosts())
		plan.Stages = append(plan.Stages, restarts...)
		plan.Warnings = append(plan.Warnings, restartsStopWrites(v)...)
	}
	if p.Settings && inventoryQuotaFits(v) {
		despiteNoSpace(plan)
	}
	if plan = plan.ifOpen(v); plan.Empty() {
		// An empty plan must still warn about files that could not be read or edited.
		hosts := slices.DeleteFunc(slices.Clone(p.Only), func(o string) bool { return slices.Contains(referenceKinds(), o) })
		for _, s := range append(membersReachable(v), refs.needs...) {
			var why *Refusal
			if !errors.As(s.Holds(v), &why) || len(hosts) > 0 && len(hosts) == len(p.Only) && !slices.Contains(hosts, why.Host) {
				continue
			}
			switch s.Name {
			case "references-reachable":
				plan.Warnings = append(plan.Warnings, plain(why)+"; its endpoint lists were not checked")
			case "references-editable":
				plan.Warnings = append(plan.Warnings, why.Host+": "+plain(why)+"; the endpoint list is not updated")
			}
		}
	}
	return plan, nil
}
