package rollout

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ReloadConfig updates every file that lists the members: etcd.conf on members, etcdctl's
// environment on members, admin and infra hosts, and the files of Patroni, vip-manager,
// patronictl and monitoring. It restarts members only on request, because a running member
// keeps the member list in its data.
type ReloadConfig struct {
	Only    []string // hosts or kinds of file; empty for all
	Restart bool     // restart the members afterwards, one at a time
	// VIPs restarts every vip-manager that runs with a different list, or whose VIP does not follow
	// the leader.
	VIPs  bool
	Since time.Time
	Soak  time.Duration
	// Settings also applies the inventory's timing, quota and etcd_extra_config to the
	// members' configurations. With Restart and without Only, it also rolls out the
	// inventory's ports, data directories and member names.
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

// Traits implements plan.HasTraits.
func (p ReloadConfig) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		Awaits:      p.awaitsEarlierRun,
		RepairsVIPs: p.VIPs,
	}
}

// awaitsEarlierRun waits for a member that an interrupted run has just restarted.
func (p ReloadConfig) awaitsEarlierRun(v view.View) error {
	if !p.Restart {
		return nil
	}
	return step.RunningMembersAnswer(v)
}

// Asks makes each host test-start its etcd with the new settings before the first change.
func (p ReloadConfig) Asks(s *view.Scope) { s.TrialStart = s.TrialStart || p.Settings && s.AllHosts }

// Plan implements Procedure.
func (p ReloadConfig) Plan(v view.View) (plan.Plan, error) {
	if err := p.check(v); err != nil {
		return plan.Plan{}, err
	}
	var change rollout
	if p.rollsOut() {
		change = newRollout(v, p.Since, p.Soak)
	}
	endpoints, vips := p.updates(v, change)
	pl := plan.Plan{
		Needs:   p.safeguards(v, endpoints),
		Reached: []plan.Safeguard{guard.InventoryAgrees(p.ignoredHosts(v)...)},
	}
	plan.Warn(&pl, v, endpoints.Warnings()...)
	updateClients := []plan.Stage{procedure.Stage("update the endpoint lists", endpoints.Steps()...)}
	if steps := vips.Steps(); len(steps) > 0 {
		updateClients = append(updateClients, procedure.Stage("reconnect PostgreSQL", steps...))
		plan.Warn(&pl, v, vips.Warnings()...)
	}
	pl.Stages = slices.Concat(change.begin(v), change.moveData(v))
	if change.changesLists() {
		pl.Stages = slices.Concat(pl.Stages, change.applyAndOpen(v), change.advertiseNewPorts(v), updateClients,
			change.closeOldPorts(v))
	} else {
		pl.Stages = slices.Concat(pl.Stages, updateClients, change.applyAndOpen(v))
	}
	procedure.AddStages(&pl, change.finish(v)...)
	if p.Settings {
		p.applySettings(&pl, v)
	}
	if p.Restart {
		p.restartMembers(&pl, v, change)
	}
	if p.Settings {
		change.announce(&pl, v)
	}
	if p.Settings && InventoryQuotaFits(v) {
		allowNoSpace(pl)
	}
	pl = step.UnlessDone(pl, v)
	if pl.Empty() {
		plan.Warn(&pl, v, p.uncheckedFileWarnings(v, endpoints)...)
	}
	return pl, nil
}

// rollsOut reports whether the members get the inventory's ports, directories and names.
func (p ReloadConfig) rollsOut() bool { return p.Settings && p.Restart && len(p.Only) == 0 }

// ignoredHosts returns the hosts that the inventory may list without a member.
func (p ReloadConfig) ignoredHosts(v view.View) []string {
	if !p.Restart {
		return nil
	}
	return guard.SpareHosts(v)
}

func (p ReloadConfig) check(v view.View) error {
	if err := checkScheme(v); err != nil && p.Settings {
		return err
	}
	if !v.Exists() {
		return guard.RefuseNoCluster(v, procedure.StatusHint())
	}
	return p.checkOnly(v)
}

// checkOnly refuses a word in Only that is neither a host with an endpoint list nor a kind of file.
func (p ReloadConfig) checkOnly(v view.View) error {
	kinds := step.EndpointFileKinds()
	for _, word := range p.Only {
		if !slices.Contains(kinds, word) && !slices.Contains(plan.EndpointListHosts(v), word) {
			hint := "give hosts, or any of these files: " + strings.Join(kinds, ", ")
			return &plan.Refusal{
				Safeguard: safeguard.KnownReference,
				Found:     fmt.Sprintf("-only=%s is neither a host that has an endpoint list nor the name of such a file", word),
				Hint:      advice.Say(hint),
			}
		}
	}
	return nil
}

func (p ReloadConfig) updates(v view.View, change rollout) (endpoints, vips step.EndpointUpdate) {
	endpoints = step.UpdateEndpoints(v, plan.EndpointChange{
		AsWanted:           change.changesLists(),
		ReloadsPatroni:     true,
		RestartVIPManagers: p.VIPs || change.changesClientPorts(),
	})
	if p.VIPs {
		vips = step.RepairVIPs(v)
	}
	if len(p.Only) > 0 {
		return endpoints.Only(p.Only), vips.Only(p.Only)
	}
	return endpoints, vips
}

func (p ReloadConfig) safeguards(v view.View, endpoints step.EndpointUpdate) []plan.Safeguard {
	needs := guard.ServingSafeguards()
	if p.Restart {
		needs = guard.RollingSafeguards(p.ignoredHosts(v)...)
	}
	if len(p.Only) > 0 {
		return needs
	}
	return slices.Concat(needs, step.EndpointHostsReachable(v), endpoints.Needs)
}

// editsSettingsOn reports whether the member on a host gets the inventory's settings.
func (p ReloadConfig) editsSettingsOn(h string) bool {
	isSelected := len(p.Only) == 0 || slices.Contains(p.Only, h) || slices.Contains(p.Only, string(view.Conf))
	return p.Settings && isSelected
}

// applySettings adds the inventory's settings to a plan. With a restart, restartMembers makes the edits.
func (p ReloadConfig) applySettings(pl *plan.Plan, v view.View) {
	var hosts []string
	var edits []plan.Step
	checks := []plan.Safeguard{step.InventorySettingsValid(), procedure.MemberHostsReachable()}
	for _, m := range procedure.RollingOrder(v) {
		h := v.HostOf(m)
		if !p.editsSettingsOn(h) {
			continue
		}
		hosts = append(hosts, h)
		checks = append(checks, step.SettingsEditable(h))
		if !p.Restart {
			edits = append(edits, step.ApplySettings(v, h)...)
		}
	}
	slices.Sort(hosts)
	procedure.AddStages(pl, procedure.StageIfAny("apply the inventory's settings", edits...)...)
	pl.Needs = append(pl.Needs, checks...)
	pl.Reached = append(pl.Reached, checks...)
	plan.Warn(pl, v, step.SettingsNotes(v, hosts, p.Restart)...)
	plan.Warn(pl, v, step.SlowElectionWarnings(v, hosts)...)
	for _, text := range view.DescribeChanges(view.PendingChanges(v)) {
		pending := advice.NewNote(text)
		if !p.rollsOut() {
			pending = pending.Advise("; to roll that out, without -only: %s", advice.RollOut())
		}
		plan.Warn(pl, v, pending)
	}
}

// restartMembers adds a rolling restart. Each file is edited just before its member restarts, so that
// settings which do not work stay on one member.
func (p ReloadConfig) restartMembers(pl *plan.Plan, v view.View, change rollout) {
	pl.Needs = append(pl.Needs, guard.EveryVoterAnswers(change.stoppedHosts(v)...), procedure.MemberHostsReachable())
	if p.rollsOut() { // its rounds have the restarts
		pl.Needs = append(pl.Needs, change.safeguards(v)...)
		return
	}
	restarts := procedure.RestartStages(v, p.Since, p.Soak)
	for i, m := range procedure.RollingOrder(v) {
		if h := v.HostOf(m); p.editsSettingsOn(h) {
			restarts[i].Steps = append(step.ApplySettings(v, h), restarts[i].Steps...)
		}
	}
	procedure.AddStages(pl, restarts...)
}

// uncheckedFileWarnings warns about files that could not be read or edited, for a plan that is empty.
func (p ReloadConfig) uncheckedFileWarnings(v view.View, endpoints step.EndpointUpdate) (all []advice.Note) {
	isKind := func(word string) bool { return slices.Contains(step.EndpointFileKinds(), word) }
	namesOnlyHosts := len(p.Only) > 0 && !slices.ContainsFunc(p.Only, isKind)
	for _, s := range append(step.EndpointHostsReachable(v), endpoints.Needs...) {
		why, refused := errors.AsType[*plan.Refusal](s.Holds(v))
		if !refused || (namesOnlyHosts && !slices.Contains(p.Only, why.Host)) {
			continue
		}
		switch s.Name {
		case safeguard.ReferencesReachable:
			all = append(all, advice.NoteOn(why.Host, "%s; its endpoint lists were not checked", why.Found))
		case safeguard.ReferencesEditable:
			all = append(all, advice.NoteOn(why.Host, "%s: %s; the endpoint list is not updated", why.Host, why.Found))
		}
	}
	return all
}
