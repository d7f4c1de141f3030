package procedure

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// RepairMember repairs members in place and keeps their data. It corrects what differs
// from the inventory and from files/pki: the peer URL in the member list, the URLs in the
// configuration, a missing or invalid configuration or binary, a flag that etcd no longer has, and
// the TLS files. It then restarts each member that needs it or does not serve. A member without a fault is left alone.
type RepairMember struct {
	Hosts []string  // inventory names
	Since time.Time // a member that needs a restart must have started after this
}

// String implements Procedure.
func (p RepairMember) String() string { return "repairMember " + strings.Join(p.Hosts, ",") }

func (p RepairMember) traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{IgnoresClients: true, Recovers: true}
}

// Plan implements Procedure.
func (p RepairMember) Plan(v view.View) (plan.Plan, error) {
	pl, err := beginRecoveryPlan(v, p.Hosts)
	if err != nil {
		return plan.Plan{}, err
	}
	pl.Needs = append(pl.Needs, guard.CredentialsValid())
	for _, h := range p.Hosts {
		s := view.MemberStateOn(v, h)
		conf, err := repairConfig(v, s)
		if err != nil {
			return plan.Plan{}, err
		}
		binary, err := repairBinary(v, h)
		if err != nil {
			return plan.Plan{}, err
		}
		tls, rereads := step.RepairTLS(v, s)
		steps := slices.Concat(binary, repairPeerURL(v, s), conf, tls)
		// A member whose only fault is its certificate reads the new one without a restart.
		works := s.Alive && s.Report.Leader != 0 || len(tls) > 0 && s.Unit.Active == "active"
		if len(conf) > 0 || rereads || s.HasStaleClientURL(v) || !works && (v.Linear || !s.Alive && !s.WaitsForQuorum()) || !s.Unit.Runs() {
			steps = append(steps, p.restart(v, s)...)
		}
		pl.Stages = append(pl.Stages, plan.Stage{Title: "repair " + v.MemberName(h), Steps: steps})
		if v.Linear { // one at a time
			pl.Stages = append(pl.Stages, awaitMembers(v, []string{h}))
		}
	}
	if !v.Linear {
		pl.Stages = append(pl.Stages, awaitMembers(v, p.Hosts))
	}
	return step.UnlessDone(pl, v), nil
}

// restart restarts one member, once the files that it reads at its start are in place.
func (p RepairMember) restart(v view.View, s view.MemberState) []plan.Step {
	h := s.Host
	hasReadCA := func(v view.View) error {
		if f := view.HostOrZero(v, h).Facts; f.Files[view.LayoutOn(v, s.Host).CA].Changed.After(f.Units[view.UnitName(v, s.Host)].Since) {
			return fmt.Errorf("%s on %s was changed since etcd started", view.LayoutOn(v, s.Host).CA, h)
		}
		return nil
	}
	done := plan.All(guard.UnitStartedAfter(h, p.Since), guard.ConfigLoaded(h), hasReadCA)
	steps := enableUnitSteps(v, h)
	var needs []plan.Safeguard
	if v.Linear && s.Alive && view.CountsForQuorum(v, s.Member) && len(v.Voters()) > 1 {
		steps, needs = append(steps, transferLeadership(h, done, guard.QuorumHolds(), hasTransferee(h))), append(needs, guard.CanRestart(h))
	}
	return append(steps, plan.Step{ID: plan.StepRestart, Title: "restart etcd", Host: h, Act: plan.On{Host: h, Act: host.Systemctl{Verb: host.Restart, Unit: view.UnitName(v, s.Host), NoBlock: true}},
		Until: done, Patience: plan.Starting, Etcd: true, Needs: needs})
}

// repairPeerURL corrects the member list.
func repairPeerURL(v view.View, s view.MemberState) []plan.Step {
	if !s.HasWrongPeerURL(v) {
		return nil
	}
	needs := []plan.Safeguard{guard.QuorumHolds(), peerURLMayChange(s.Host)}
	if s.WorksAsListed(v) { // the update disconnects it until its restart
		needs = append(needs, keepsQuorum([]string{s.Host}))
	}
	return []plan.Step{{ID: plan.StepUpdatePeerURL, Title: "update the peer URL", Act: plan.UpdatePeerURL{ID: s.Member.ID, Host: s.Host}, Until: guard.MemberListed(s.Host), Patience: plan.Electing, Etcd: true, Needs: needs}}
}

// peerURLMayChange checks that the member is a voter, and that the inventory matches the other
// members.
func peerURLMayChange(name string) plan.Safeguard {
	return plan.Safeguard{Name: "peer-url", Show: "etcdctl member list",
		Holds: func(v view.View) error {
			switch s := view.MemberStateOn(v, name); {
			case s.Member.Learner: // before 3.6.12 an update makes it a voter
				return &plan.Refusal{Host: name, Found: "the member is a learner", Needed: "a voter", Hint: "remove the learner and add the host again"}
			case health.InventoryURLMismatch(v) != "":
				return &plan.Refusal{Host: name, Found: "no member has the peer URL that the inventory gives it; this one has " + strings.Join(s.Member.PeerURLs, ","), Needed: "an inventory that describes the cluster",
					Hint: "correct the host's name, etcd_peer_port or etcd_scheme in " + v.Inventory.Path}
			}
			return nil
		}}
}

// repairConfig corrects the URLs in a member's configuration, or writes a new file if the
// present one is missing or etcd rejects it. The old file is kept as a copy.
func repairConfig(v view.View, s view.MemberState) ([]plan.Step, error) {
	h, l := s.Host, view.LayoutOn(v, s.Host)
	old := view.HostOrZero(v, h).Facts.Files[l.Conf]
	var write plan.Step
	var files []plan.Step // files that the new settings refer to
	if steps, applies, err := repairUnknownFlag(v, s); applies {
		return steps, err
	}
	if problem := view.ConfigProblem(v, s); problem != "" {
		if ignored := health.IgnoredConfig(v, h); ignored != "" {
			hint := "correct that path in " + l.Unit + " on " + h + ", then run the same command again"
			return nil, plan.Refuse("settings-readable", h, hint, "%s, and the member's configuration is in %s", problem, ignored)
		}
		if !v.Exists() {
			return nil, plan.Refuse("quorum", h, "copy "+l.Conf+" from a backup or another member, and correct its name and URLs", "%s, and the settings cannot be copied because no member answers", problem)
		}
		a := plan.Install{Host: h, File: view.Conf, State: config.StateExisting, At: view.CustomPath(v, s.Host, view.Conf)}
		joining := plan.JoiningSettings(v, h)
		write, files = plan.Step{Act: a, Until: guard.FileInstalled(a)}, step.ProvideSettingsFiles(v, h, joining.Values, joining.From, guard.FileInstalled(a))
		write.Needs = append([]plan.Safeguard{step.SettingsTransferable(h)}, step.UnitHasOwnIdentity(v, a)...)
	} else if changes := view.URLChanges(v, h); len(changes) > 0 {
		urls := settings.Values{}
		for _, c := range changes {
			urls[c.Key] = c.New
		}
		configured := view.Member{ID: s.Member.ID, Name: view.InstallationOn(v, h).Next.Values["name"]}
		if s.Member.Name != "" && s.Member.Name != configured.Name && view.SharesName(v, configured) { // the file is a copy of another member's
			urls["name"] = s.Member.Name
		}
		content, err := view.InstallationOn(v, h).Edit(old.Content, urls)
		if err != nil {
			return nil, plan.Refuse("own-references", h, "correct the URLs by hand", "%v", err)
		}
		a := host.WriteFile{Path: l.Conf, Content: content, Owner: old.Owner, Group: old.Group, Mode: old.Mode, Secret: true}
		write = plan.Step{Act: plan.On{Host: h, Act: a}, Until: func(v view.View) error {
			if !bytes.Equal(view.HostOrZero(v, h).Facts.Files[l.Conf].Content, content) {
				return fmt.Errorf("%s on %s has %s %s", l.Conf, h, changes[0].Key, changes[0].Old)
			}
			return nil
		}}
	} else {
		return nil, nil
	}
	write.ID, write.Title, write.Host = plan.StepWriteConfig, "write etcd.conf", h
	return slices.Concat(files, step.BackUpFile(plan.StepBackUpConfig, v, h, l.Conf, "back up the configuration"), []plan.Step{write}), nil
}

// repairBinary replaces an unusable binary with a sibling's. It keeps the old one under the
// name that an upgrade would give it.
func repairBinary(v view.View, h string) (steps []plan.Step, err error) {
	problem, sources := view.BinaryProblem(v, h), guard.ProgramSources(v, h)
	if problem == "" {
		return nil, nil
	}
	if len(sources) == 0 {
		return nil, plan.Refuse("installed", h, "install the version that the members run", "%s, and no member on the same platform has the right version to copy", problem)
	}
	from, binary := sources[0], view.LayoutOn(v, h).Binary
	a := plan.CopyProgram{FromHost: from.Name, FromPath: view.LayoutOn(v, from.Name).Binary, ToHost: h, ToPath: binary}
	if old := view.HostOrZero(v, h).Facts.Etcd.Version; old != "" {
		a.Backup = host.CopyProgram{From: binary, Path: observe.VersionedPath(binary, old)}
	}
	return []plan.Step{{ID: plan.StepInstallEtcd, Title: "install etcd", Host: h, Act: a, Until: installedVersionIs(h, from.Facts.Etcd.Version)}}, nil
}
