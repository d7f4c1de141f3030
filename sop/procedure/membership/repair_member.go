package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RepairMember repairs members in place and keeps their data. It corrects what differs
// from the inventory and from files/pki: the peer URL in the member list, the URLs in the
// configuration, a missing or invalid configuration or binary, a flag that etcd no longer has, and
// the TLS files. It then restarts each member that needs it or does not serve. A member without a
// fault is left alone. If a host has a new address, the clients' endpoint lists are updated too.
type RepairMember struct {
	Hosts []string  // inventory names
	Since time.Time // a member that needs a restart must have started after this
}

// String implements Procedure.
func (p RepairMember) String() string { return "repairMember " + strings.Join(p.Hosts, ",") }

// Traits implements plan.HasTraits.
func (p RepairMember) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		IgnoresClients: true,
		Recovers:       true,
		ChangesVoters:  func(v view.View) bool { return len(v.AddressChangesOn(p.Hosts...)) > 0 },
	}
}

// Plan implements Procedure.
func (p RepairMember) Plan(v view.View) (plan.Plan, error) {
	pl, err := procedure.BeginRecoveryPlan(v, p.Hosts)
	if err != nil {
		return plan.Plan{}, err
	}
	pl.Needs = append(pl.Needs, guard.CredentialsValid())
	for _, h := range p.Hosts {
		steps, err := p.repair(v, view.MemberStateOn(v, h))
		if err != nil {
			return plan.Plan{}, err
		}
		pl.Needs = append(pl.Needs, tlsSafeguards(v, h)...)
		plan.Warn(&pl, v, droppedSettingsWarnings(v, steps)...)
		procedure.AddStages(&pl, procedure.Stage("repair "+v.MemberName(h), steps...))
		if v.Linear { // one at a time
			procedure.AddStages(&pl, procedure.AwaitMembers(v, []string{h}))
		}
	}
	if !v.Linear {
		procedure.AddStages(&pl, p.latePeerURLUpdates(v)...)
		procedure.AddStages(&pl, procedure.AwaitMembers(v, p.Hosts))
	}
	p.addClientUpdates(&pl, v)
	return step.UnlessDone(pl, v), nil
}

// tlsSafeguards are those of the TLS files that a member needs. No step makes them hold, so they are
// checked before the first change.
func tlsSafeguards(v view.View, h string) (needs []plan.Safeguard) {
	steps, _ := step.RepairTLS(v, view.MemberStateOn(v, h))
	for _, s := range steps {
		for _, need := range s.Needs {
			isListed := slices.ContainsFunc(needs, func(o plan.Safeguard) bool { return o.Name == need.Name })
			if s.Until(v) != nil && !isListed {
				needs = append(needs, need)
			}
		}
	}
	return needs
}

// repair returns the steps that repair one member.
func (p RepairMember) repair(v view.View, s view.MemberState) ([]plan.Step, error) {
	conf, err := repairConfig(v, s)
	if err != nil {
		return nil, err
	}
	binary, err := repairBinary(v, s.Host)
	if err != nil {
		return nil, err
	}
	tlsFiles, tlsNeedsRestart := step.RepairTLS(v, s)
	steps := slices.Concat(binary, repairPeerURL(v, s), conf, tlsFiles)
	for _, unknown := range unknownRepairs(v, s.Host) {
		if !slices.ContainsFunc(steps, func(o plan.Step) bool { return o.ID == unknown.ID && o.Act != nil }) {
			steps = append(steps, unknown)
		}
	}
	hasOldSettings := len(conf) > 0 || tlsNeedsRestart || s.HasStaleClientURL(v) || v.HasUnloadedCA(s)
	if hasOldSettings || !s.Unit.Runs() || isStuck(v, s, len(tlsFiles) > 0) {
		return append(steps, p.restart(v, s)...), nil
	}
	l := v.LayoutOn(s.Host)
	mayRestart := plan.UnknownWithoutRoot(v, plan.StepRestart, "restart etcd", s.Host, l.Conf, l.CA)
	return append(steps, mayRestart...), nil
}

// unknownRepairs returns placeholders for the repair of the files that only root can check.
func unknownRepairs(v view.View, h string) []plan.Step {
	l := v.LayoutOn(h)
	steps := plan.UnknownWithoutRoot(v, plan.StepWriteConfig, "correct "+l.Conf, h, l.Conf)
	if !l.TLS {
		return steps
	}
	steps = append(steps, plan.UnknownWithoutRoot(v, plan.WriteStepIDs[view.CACert], "write "+l.CA, h, l.CA)...)
	for _, p := range v.ManagedPairs(h) {
		steps = slices.Concat(steps,
			plan.UnknownWithoutRoot(v, plan.WriteStepIDs[view.ServerKey], "write "+p.Key, h, p.Cert, p.Key),
			plan.UnknownWithoutRoot(v, plan.StepWriteCert, "write "+p.Cert, h, p.Cert, p.Key))
	}
	return steps
}

// isStuck reports whether a member does not work, and is not just waiting for a quorum. A member whose
// only fault is its certificate reads the new one without a restart.
func isStuck(v view.View, s view.MemberState, getsTLSFiles bool) bool {
	serves := s.Alive && s.Report.Leader != 0
	if serves || (getsTLSFiles && s.Unit.Active == "active") {
		return false
	}
	return v.Linear || (!s.Alive && !s.WaitsForQuorum())
}

// restart restarts one member, once the files that it reads at its start are in place.
func (p RepairMember) restart(v view.View, s view.MemberState) []plan.Step {
	h := s.Host
	done := plan.All(guard.UnitStartedAfter(h, p.Since), guard.ConfigLoaded(h), hasReadCA(h))
	steps := procedure.EnableUnitSteps(v, h)
	isInQuorum := v.Linear && s.Alive && v.CountsForQuorum(s.Member)
	if !isInQuorum || len(v.Voters()) <= 1 {
		return append(steps, step.RestartEtcd(v, h, done))
	}
	return append(steps,
		procedure.TransferIfLeader(h, done, guard.QuorumHolds(), procedure.HasTransferee(h)),
		step.RestartEtcd(v, h, done),
	)
}

// hasReadCA holds unless the member's CA file was changed since etcd started.
func hasReadCA(h string) plan.Condition {
	return func(v view.View) error {
		facts, ca := v.HostOrZero(h).Facts, v.LayoutOn(h).CA
		if facts.Files[ca].Changed.After(facts.Units[v.UnitName(h)].Since) {
			return fmt.Errorf("%s on %s was changed since etcd started", ca, h)
		}
		return nil
	}
}

// repairPeerURL corrects the member list.
func repairPeerURL(v view.View, s view.MemberState) []plan.Step {
	if !s.HasWrongPeerURL(v) || updatesPeerURLLater(v, s.Host) {
		return nil
	}
	needs := []plan.Safeguard{guard.QuorumHolds(), procedure.PeerURLMayChange(s.Host)}
	if s.WorksAsListed(v) { // the update disconnects it until its restart
		needs = append(needs, guard.KeepsQuorum(s.Host))
	}
	a := plan.UpdatePeerURL{ID: s.Member.ID, Host: s.Host, URL: v.PeerURL(s.Host)}
	return []plan.Step{procedure.UpdatePeerURL(a, needs...)}
}

// repairBinary replaces an unusable binary with a sibling's. It keeps the old one under the
// name that an upgrade would give it.
func repairBinary(v view.View, h string) ([]plan.Step, error) {
	problem, sources := view.BinaryProblem(v, h), guard.ProgramSources(v, h)
	if problem == "" {
		return nil, nil
	}
	if len(sources) == 0 {
		return nil, &plan.Refusal{
			Safeguard: safeguard.Installed, Host: h,
			Found: fmt.Sprintf("%s, and no member on the same platform has the right version to copy", problem),
			Hint:  advice.Say("install the version that the members run"),
		}
	}
	from, binary := sources[0], v.LayoutOn(h).Binary
	install := plan.CopyProgram{
		FromHost: from.Name,
		FromPath: v.LayoutOn(from.Name).Binary,
		ToHost:   h,
		ToPath:   binary,
	}
	if old := v.HostOrZero(h).Facts.Etcd.Version; old != "" {
		install.Backup = host.CopyProgram{From: binary, Path: procedure.StagedPath(v, h, old)}
	}
	return []plan.Step{{
		ID:    plan.StepInstallEtcd,
		Title: "install etcd",
		Host:  h,
		Act:   install,
		Until: procedure.InstalledVersionIs(h, from.Facts.Etcd.Version),
	}}, nil
}
