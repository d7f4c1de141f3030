package step

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// SettingsTransferable requires that a member that joins can be given the settings of the running
// members.
func SettingsTransferable(name string) plan.Safeguard {
	return acceptsSettings(name, func(v view.View) plan.CarriedSettings { return plan.JoiningSettings(v, name) })
}

// InventoryFitsNewMember is InventorySettingsValid for a member that joins, and that combines its own
// settings with those of the running members.
func InventoryFitsNewMember(name string) plan.Safeguard {
	s := InventorySettingsValid()
	isValid := s.Holds
	s.Holds = func(v view.View) error {
		if err := isValid(v); err != nil {
			return err
		}
		if _, isOwn := plan.OwnSettings(v, name)[plan.ElectionSetting]; !isOwn {
			return nil
		}
		return checkTiming(v, name, plan.JoiningSettings(v, name).Values)
	}
	return s
}

// PendingSettingWarnings names the inventory's settings that a new member does not get, because they must be
// equal on all members, and the running members do not have them yet.
func PendingSettingWarnings(v view.View, name string) []advice.Note {
	joining := plan.JoiningSettings(v, name)
	wanted, _ := plan.WantedSettings(v, name) // inventory-settings reports the error
	var keys []string
	for _, c := range plan.SettingChanges(joining.Values, wanted) {
		keys = append(keys, c.Key.String())
	}
	if len(keys) == 0 || len(joining.Unknown) > 0 {
		return nil
	}
	pending := advice.Notef("the members do not have the inventory's %s yet, and a new member gets their settings",
		strings.Join(keys, ", "))
	return []advice.Note{pending.Advise("; to change all members afterwards: %s", RollOutSettings(v))}
}

func acceptsSettings(name string, of func(view.View) plan.CarriedSettings) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: safeguard.SameSettings, Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			c := of(v)
			if len(c.Unknown) > 0 {
				return c.Unknown[0]
			}
			if len(c.Differences) > 0 {
				var texts []string
				for _, d := range c.Differences {
					texts = append(texts, d.Text)
				}
				hint := advice.Say("set the right values in etcd_extra_config and run: %s; "+
					"or correct the files on the members", RollOutSettings(v))
				if !v.Votes().HasQuorum() {
					hint = advice.Say("set the right values in etcd_extra_config, or correct the files on the members")
				}
				return &plan.Refusal{
					Host:   name,
					Found:  "the members disagree: " + strings.Join(texts, "; "),
					Needed: "one value of each setting on all members",
					Hint:   hint,
				}
			}
			return checkSettingsFit(v, name, c)
		}})
}

// checkSettingsFit refuses if a host cannot be given some settings.
func checkSettingsFit(v view.View, name string, c plan.CarriedSettings) error {
	var found, hints []string
	problem := func(hint, format string, args ...any) {
		if found = append(found, fmt.Sprintf(format, args...)); !slices.Contains(hints, hint) {
			hints = append(hints, hint)
		}
	}
	const onMembers = "change the setting on the members"
	for _, f := range plan.SharedSettingFiles(v.LayoutOn(name), c.Values) {
		switch _, err := hostWithFile(v, f.Path, append(slices.Clone(c.From), name)); {
		case !path.IsAbs(f.Path):
			problem(onMembers, "%s names a file by a relative path, %s", f.Key, f.Path)
		case plan.IsHiddenError(err):
			return err
		case err != nil:
			problem("put the file on "+name, "%s: %v", f.Key, err)
		}
	}
	got, err := plannedSettings(v, name, plan.ConfigWithSettings(v, plan.Install{Host: name}, c.Values))
	if plan.IsHiddenError(err) {
		return err
	}
	for _, k := range settings.Keys() {
		switch want := c.Values[k.Name]; {
		case k.Class != settings.ClusterWide:
		case k.Type == settings.URLs && plan.ForeignAddress(v, name, want) != "":
			problem(onMembers, "%s has %s, which is not the member's own address",
				k, plan.ForeignAddress(v, name, want))
		case err != nil || k.Equal(want, got.Values[k.Name]): // settings-readable reports the error
		case got.Values[k.Name] == "":
			problem("name the members' configuration in etcd_conf and etcd_conf_form", "%s would have no effect in %s",
				k, v.LayoutOn(name).Conf)
		default:
			problem("remove the setting there", "%s is set to %s in %s", k, got.Values[k.Name], got.Sources[k.Name])
		}
	}
	if v.HostOrZero(name).Facts.Sums[c.Values["peer-key-file"]] == "" && v.LayoutOn(view.AnyHost).TLS {
		if err := checkPeersAccept(v, name, c); err != nil {
			problem("allow the new certificate on the members first, or put a certificate and key for "+name+
				" where the members have their peer-cert-file and peer-key-file", "%v",
				err)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return &plan.Refusal{
		Host:   name,
		Found:  name + " cannot get the members' settings: " + strings.Join(found, "; "),
		Needed: "the same settings on every member",
		Hint:   advice.Say(strings.Join(hints, "; ")),
	}
}

// checkPeersAccept checks the certificate that is issued for a host against what the members
// demand of their peers.
func checkPeersAccept(v view.View, name string, c plan.CarriedSettings) error {
	if err := guard.CheckPeerNames(c.Values, peerCertificate(v, name)); err != nil {
		return err
	}
	for _, from := range c.From {
		ca := c.Values[plan.PeerCASetting]
		held := v.HostOrZero(from).Facts.Files[ca].Content
		isSeparateFile := ca != v.LayoutOn(name).CA && len(held) > 0
		if isSeparateFile && v.Admin.Signer != nil && !v.TrustsCA(held) {
			return errors.New(plan.PeerCASetting + " names " + ca +
				", which lacks the CA in files/pki that signs its certificate")
		}
	}
	return nil
}

// hostWithFile returns one of some hosts that has a file, in the version that most of them have.
func hostWithFile(v view.View, file string, hosts []string) (string, error) {
	var holders, sums []string
	var hidden error
	for _, name := range hosts {
		if sum := v.HostOrZero(name).Facts.Sums[file]; sum != "" {
			holders, sums = append(holders, name), append(sums, sum)
		}
		hidden = cmp.Or(hidden, view.CheckReadableOn(v, name, file))
	}
	if len(holders) == 0 {
		return "", cmp.Or(hidden, fmt.Errorf("%s cannot be read on any member", file))
	}
	sum, _ := plan.MostFrequent(sums, func(a, b string) bool { return a == b })
	return holders[slices.Index(sums, sum)], nil
}

// ProvideSettingsFiles are the steps that give a host the files and directories that its
// settings name. A step is skipped once done holds.
func ProvideSettingsFiles(v view.View, name string, values settings.Values, from []string, done plan.Condition) []plan.Step {
	var steps []plan.Step
	for _, f := range plan.SharedSettingFiles(v.LayoutOn(name), values) {
		holder, err := hostWithFile(v, f.Path, from)
		if err != nil || holder == name { // same-settings reports the error
			continue
		}
		want := v.HostOrZero(holder).Facts.Sums[f.Path]
		same := func(v view.View) error {
			facts, err := view.HostFacts(v, name)
			if err == nil && facts.Sums[f.Path] != want {
				err = cmp.Or(view.CheckReadableIn(name, facts, f.Path), fmt.Errorf("%s on %s is not the file that %s has",
					f.Path, name, holder))
			}
			return err
		}
		steps = append(steps, plan.Step{
			ID:    plan.StepCopyNamedFile,
			Title: "copy " + f.Path + " for " + f.Key,
			Host:  name,
			Act:   plan.CopyFile{From: holder, To: name, Path: f.Path},
			Until: plan.AnyOf(done, same),
		})
	}
	for _, dir := range view.LogDirs(values) {
		user := v.LayoutOn(name).User
		steps = append(steps, plan.Step{
			ID:    plan.StepMakeDir,
			Title: "create " + dir,
			Host:  name,
			Act:   plan.On{Host: name, Act: host.MakeDir{Path: dir, Owner: user, Group: user, Mode: 0o750}},
			Until: plan.AnyOf(done, guard.GlobMatches(name, dir, dir)),
		})
	}
	return steps
}
