package step

import (
	"cmp"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// writeUnit returns the steps that give a host its unit, with the drop-ins and environment
// files other than the configuration.
func writeUnit(v view.View, h string) []plan.Step {
	in := view.InstallationOn(v, h)
	// A package's unit becomes visible only after unmasking, and may be the right one.
	unmask := UnmaskUnit(v, h)
	unmask.Batched = v.HostOrZero(h).Facts.Units[in.Unit].Load != "masked"
	steps := []plan.Step{unmask}
	if !guard.IsConfiguredInUnit(in.Layout) {
		write := plan.Step{
			ID:    plan.StepWriteUnit,
			Title: "write the unit",
			Host:  h,
			Act:   plan.Install{Host: h, File: view.UnitFile, At: v.CustomPath(h, view.UnitFile)},
			Until: guard.UnitInstalled(h),
		}
		steps = append(steps, Batched(append(BackUpUnit(v, h, write.Until), write)...)...)
	}
	for _, f := range in.Template.Files {
		if f.Path == in.Conf {
			continue
		}
		a := host.WriteFile{
			Path:    f.Path,
			Content: f.Content,
			Owner:   view.LocalOwner(in, h, f.Owner),
			Group:   view.LocalOwner(in, h, f.Group),
			Mode:    f.Mode,
			Secret:  true,
		}
		write := OnHost(plan.StepCopyNamedFile, "write "+f.Path+" as on "+in.Template.From, h,
			a, guard.HasContent(h, f.Path, f.Content))
		steps = append(steps, Batched(append(BackUpFile(plan.StepBackUpUnit, v, h, f.Path, "back up "+
			f.Path, write.Until), write)...)...)
	}
	return steps
}

// plannedSettings is the effective configuration of a host once it has its unit and the
// configuration of a member.
func plannedSettings(v view.View, name string, m config.Member) (settings.Config, error) {
	content, err := guard.RenderConfig(v, name, m)
	if err != nil {
		return settings.Config{}, err
	}
	return guard.ReaderWithPlannedUnit(v, name).Assuming(v.LayoutOn(name).Conf, content).Resolve()
}

// UnitHasOwnIdentity checks that a host would start as the member that an Install describes, and not
// with the identity of the member that its files come from.
func UnitHasOwnIdentity(v view.View, a plan.Install) []plan.Safeguard {
	name := a.Host
	if v.LayoutOn(name).Form == config.YAML { // etcd ignores all but that file
		return nil
	}
	m := plan.ConfigToInstall(v, a)
	got, err := plannedSettings(v, name, m)
	want, conf := plan.RenderedSettings(m), v.LayoutOn(name).Conf
	for _, key := range want.Names() {
		k := settings.Lookup(key)
		namesCluster := key == "initial-cluster" || key == "initial-cluster-state"
		isNewToken := key == "initial-cluster-token" && a.State == config.StateNew
		matters := k.Class == settings.PerMember || namesCluster || isNewToken
		if err == nil && matters && !k.Equal(got.Values[key], want[key]) {
			err = fmt.Errorf("%s would be %s instead of %s, because of %s",
				k, cmp.Or(got.Values[key], "unset"), want[key], cmp.Or(got.Sources[key], "the unit"))
		}
	}
	err = plan.Refusal{
		Host:   name,
		Needed: "a unit that takes a member's own settings from " + conf,
		Hint:   advice.Say("move that setting to " + conf + " on the members, or correct etcd_conf in the inventory"),
	}.For(err)
	s := plan.Check(safeguard.PlainUnit, func(view.View) error { return err })
	return []plan.Safeguard{s}
}

// ReloadEditedUnit returns the step that makes systemd read a configuration that is in a unit.
func ReloadEditedUnit(v view.View, h string) []plan.Step {
	if hv, inspected := v.Host(h); v.LayoutOn(h).Form != config.Flags || !inspected || !hv.Reachable() {
		return nil
	}
	return []plan.Step{DaemonReload(h)}
}

// UnmaskUnit returns the step that runs systemctl unmask for etcd's unit on a host.
func UnmaskUnit(v view.View, h string) plan.Step {
	return OnHost(plan.StepUnmaskUnit, "unmask the unit", h,
		host.Systemctl{Verb: host.Unmask, Unit: v.UnitName(h)}, guard.NotMasked(h))
}

// blockStart makes a unit require its configuration. Packaged units treat the file
// as optional, and would start an empty cluster with etcd's defaults without it.
func blockStart(v view.View, h string) []plan.Step {
	l := v.LayoutOn(h)
	if l.Form == config.YAML {
		return nil // etcd exits if its --config-file is missing
	}
	requirement := "[Service]\nEnvironmentFile"
	if l.Form == config.Flags {
		requirement = "[Unit]\nAssertPathExists"
	}
	a := host.WriteFile{Path: member.StartBlock(l), Owner: "root", Group: "root", Mode: 0o644, Content: fmt.Appendf(nil,
		"# Written by etcdrill when it removed this host's member. "+
			"The unit can start again\n# as soon as its configuration is back.\n%s=%s\n",
		requirement, l.Conf)}
	return []plan.Step{
		MakeDropInDir(h, l.JoinDropInDir()),
		OnHost(plan.StepBlockStart, "make the unit require its configuration", h,
			a, guard.HasContent(h, a.Path, a.Content)),
	}
}

// MakeDropInDir returns the step that creates the directory for a unit's drop-ins.
func MakeDropInDir(h, dir string) plan.Step {
	return OnHost(plan.StepMakeDropInDir, "create "+dir, h,
		host.MakeDir{Path: dir, Owner: "root", Group: "root", Mode: 0o755}, guard.IsDirectory(h, dir))
}

// UnblockStart undoes blockStart.
func UnblockStart(v view.View, h string) []plan.Step {
	if v.LayoutOn(h).Form == config.YAML {
		return nil
	}
	return []plan.Step{RemoveFile(plan.StepUnblockStart, h, member.StartBlock(v.LayoutOn(h)), "remove the drop-in of a removed member")}
}

// DaemonReload returns the step that runs systemctl daemon-reload on a host.
func DaemonReload(h string) plan.Step {
	return OnHost(plan.StepDaemonReload, "reload systemd's unit files", h,
		host.Systemctl{Verb: host.DaemonReload}, guard.UnitLoaded(h))
}

// DisableUnit returns the step that keeps etcd from starting at boot. A masked or removed unit counts
// as disabled.
func DisableUnit(v view.View, h string) plan.Step {
	// Until the next daemon-reload, systemd calls a loaded unit whose file was removed "bad".
	removed := plan.All(guard.UnitFileState(h, "bad", "not-found"), guard.FileGone(h, v.LayoutOn(h).UnitPath()))
	return OnHost(plan.StepDisableUnit, "disable the unit", h,
		host.Systemctl{Verb: host.Disable, Unit: v.UnitName(h)},
		plan.AnyOf(removed, guard.UnitFileState(h, "disabled", "masked", "")))
}

// EnableUnit returns the step that makes etcd start at boot. It does not start etcd.
func EnableUnit(v view.View, h string) plan.Step {
	return OnHost(plan.StepEnableUnit, "enable the unit", h,
		host.Systemctl{Verb: host.Enable, Unit: v.UnitName(h)}, guard.UnitFileState(h, "enabled"))
}

// StartUnit does not wait for the readiness notification of Type=notify, which etcd sends only
// once it has a quorum.
func StartUnit(v view.View, h string, needs ...plan.Safeguard) plan.Step {
	needs = append(needs, guard.NoProxy(h)) // systemd reports no drop-in until the unit itself exists
	return OnHost(plan.StepStart, "start etcd", h,
		host.Systemctl{Verb: host.Start, Unit: v.UnitName(h), NoBlock: true},
		guard.UnitRunning(h),
		needs...).Reading(fact.OnlyUnit)
}

// StopUnit returns the step that stops etcd on a host and waits until it has stopped. The step has no
// safeguards.
func StopUnit(v view.View, h string) plan.Step {
	return plan.Step{
		ID:           plan.StepStop,
		Title:        "stop etcd",
		Host:         h,
		Act:          plan.On{Host: h, Act: host.Systemctl{Verb: host.Stop, Unit: v.UnitName(h), NoBlock: true}},
		Until:        plan.All(guard.UnitStopped(h), guard.NotOutsideUnit(h)),
		Patience:     plan.Electing,
		WaitsForEtcd: true,
	}.Reading(fact.OnlyUnit)
}
