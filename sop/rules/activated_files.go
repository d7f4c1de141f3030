package rules

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A start or a reload brings all of a program's files into effect, also an edit that somebody has made since the
// review. So the plan's digest covers those files. It leaves out what the plan itself writes: the steps cover that,
// and a run that continues must find the same digest.

// withActivations notes on each step what it brings into effect.
func withActivations(pl plan.Plan, v view.View) plan.Plan {
	own := ownEditsOf(pl, v)
	pl.Stages = slices.Clone(pl.Stages)
	for i := range pl.Stages {
		steps := slices.Clone(pl.Stages[i].Steps)
		for j := range steps {
			steps[j].Activates = activationBy(steps[j], own, v)
		}
		pl.Stages[i].Steps = steps
	}
	return pl
}

func activationBy(s plan.Step, own map[string]ownEdits, v view.View) plan.Activation {
	switch s.ID {
	case plan.StepReloadPatroni, plan.StepRestartPatroni, plan.StepStartPatroni, plan.StepTagPatroni:
		return clientActivation(v, s.Host, clients.Patroni)
	case plan.StepRestartVIPManager:
		return clientActivation(v, s.Host, clients.VIPManager)
	}
	switch a := s.Act.(type) {
	case plan.NoteRestore: // its record has the settings of the old members
		return plan.Activation{NeedsRoot: len(facts.MissingWithoutRoot(v)) > 0}
	case plan.RenewCert: // expired certificates make it another plan
		return plan.Activation{NeedsRoot: view.CheckReadableOn(v, a.Host, v.LayoutOn(a.Host).Cert) != nil}
	case plan.ChangePassword:
		return replacedPasswords(v, plan.AccountOf(v, a.User))
	case plan.Install:
		if a.File == view.Conf {
			return copiedSettings(v, a)
		}
	case plan.On:
		if plan.TraitsOfAction(a).StartsEtcd && plan.IsEtcdUnit(v, a) && !own[a.Host].installsMember {
			return memberActivation(v, a.Host, own[a.Host])
		}
	}
	return plan.Activation{}
}

// replacedPasswords has a digest of the old and the new password. Otherwise one review would fit every change of a
// password, also the way back to one that has leaked. The plan's digest gets published, so the salt is the members'
// boot IDs, which cannot be read without a login to their hosts.
func replacedPasswords(v view.View, a plan.Account) plan.Activation {
	var salt, old []string
	for _, m := range v.MembersByHost() {
		if id := v.HostOrZero(v.HostOf(m)).Facts.BootID; id != "" {
			salt = append(salt, id)
		}
	}
	if len(salt) == 0 {
		return plan.Activation{NeedsRoot: true}
	}
	if a.User == view.RootName {
		old = append(old, v.RootPassword())
	}
	for _, c := range a.Clients {
		if c.User == a.User {
			old = textfmt.AppendNew(old, c.Password)
		}
	}
	return plan.Activation{Values: []string{plan.Digest(fmt.Sprintf("%q %q %q", salt, old, a.Password))}}
}

// ownEdits are the changes that a plan makes on one host.
type ownEdits struct {
	paths            []string
	settings         []string
	replacesSettings bool // it writes a whole file that has some
	installsProgram  bool
	installsMember   bool // it writes a new configuration
}

func ownEditsOf(pl plan.Plan, v view.View) map[string]ownEdits {
	all := map[string]ownEdits{}
	for _, s := range pl.Steps() {
		t := plan.TraitsOfAction(s.Act)
		own := all[t.Host]
		changed := plan.ChangedPaths(s.Act, v)
		own.paths = append(own.paths, changed...)
		own.installsProgram = own.installsProgram || t.InstallsPrograms || s.ID == plan.StepInstallRelease
		switch a := s.Act.(type) {
		case plan.EditSettings:
			own.settings = append(own.settings, plan.EditedSettingNames(a, v)...)
		case plan.Install:
			own.installsMember = own.installsMember || a.File == view.Conf
		case plan.On:
			own.replacesSettings = own.replacesSettings || slices.Contains(changed, v.LayoutOn(t.Host).Conf)
		}
		all[t.Host] = own
	}
	return all
}

// memberActivation has the settings of a member's next start, its unit, its CA files and its version.
func memberActivation(v view.View, name string, own ownEdits) (a plan.Activation) {
	in, facts := view.InstallationOn(v, name), v.HostOrZero(name).Facts
	a.NeedsRoot = SettingsNeedRoot(v, name)
	if !own.replacesSettings {
		a.Values = DescribeSettings(in.Next.Values, own.settings)
	}
	if !own.installsProgram {
		a.Values = append(a.Values, facts.Etcd.Version)
	}
	for _, file := range FilesReadAtStart(v, name) {
		if slices.Contains(own.paths, file) {
			continue
		}
		a.NeedsRoot = a.NeedsRoot || view.CheckReadableOn(v, name, file) != nil
		if f := facts.Files[file]; f.Exists {
			a.Values = append(a.Values, file, DigestOf(f))
		}
	}
	return a
}

// SettingsNeedRoot reports whether only root can read a member's settings.
func SettingsNeedRoot(v view.View, name string) bool {
	in := view.InstallationOn(v, name)
	return plan.IsHiddenError(in.Problem) || view.CheckReadableOn(v, name, in.Conf) != nil
}

// copiedSettings has what a new member takes from the others, or from the former members.
func copiedSettings(v view.View, a plan.Install) plan.Activation {
	var carried plan.CarriedSettings
	if a.State == config.StateNew {
		carried = plan.FoundingSettings(v, a.Host, a.Token)
	} else {
		carried = plan.JoiningSettings(v, a.Host)
	}
	return plan.Activation{
		Values:    DescribeSettings(carried.Values, nil),
		NeedsRoot: slices.ContainsFunc(carried.Unknown, plan.IsHiddenError),
	}
}

// DescribeSettings leaves out the settings that a member with data ignores, such as the list of members.
func DescribeSettings(values settings.Values, edited []string) (all []string) {
	for _, key := range values.Names() {
		if settings.Lookup(key).Class != settings.FirstStart && !slices.Contains(edited, key) {
			all = append(all, fmt.Sprintf("%s=%s", key, values[key]))
		}
	}
	return all
}

func clientActivation(v view.View, name string, kind clients.Kind) (a plan.Activation) {
	h := v.HostOrZero(name)
	for _, c := range h.FoundClients {
		if c.Kind == kind {
			a.Values = append(a.Values, c.ForeignSettings(h.Facts)...)
			a.NeedsRoot = a.NeedsRoot || view.CheckReadableOn(v, name, c.Files(h.Facts)...) != nil
		}
	}
	return a
}

// FilesReadAtStart leaves out the configuration, for which its settings stand.
func FilesReadAtStart(v view.View, name string) (all []string) {
	conf := view.InstallationOn(v, name).Conf
	for file, isLive := range FilesOfMember(v, name) {
		if !isLive && file != conf {
			all = append(all, file)
		}
	}
	slices.Sort(all)
	return all
}
