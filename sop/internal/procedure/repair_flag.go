package procedure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// repairUnknownFlag repairs a member that exits at a flag that its etcd does not have. It removes the flags
// that etcd has dropped without a replacement. Any other flag may stand for something that the member
// needs, so it refuses with the edit, unless the other members' configuration is the repair.
func repairUnknownFlag(v view.View, s view.MemberState) (steps []plan.Step, applies bool, err error) {
	_, rejected, applies := strings.Cut(s.Crash.Line, view.UnknownFlagError)
	h := s.Host
	flags := settings.Flags(view.SettingsReaderOn(v, h).Start().Args)
	if _, given := flags[rejected]; !applies || !given {
		return nil, false, nil
	}
	facts, l := view.HostOrZero(v, h).Facts, view.LayoutOn(v, h)
	file, form := fileWithFlag(facts, l.Unit, rejected)
	dropped := droppedSettings(facts.Etcd.Version)
	replacement, wasDropped := dropped[rejected]
	switch {
	case !wasDropped && file == l.Conf && form == config.Env && v.Exists() && plan.JoiningSettings(v, h).Values[rejected] == "":
		return nil, false, nil
	case !wasDropped || replacement != "" || file == "":
		edit := "remove --" + rejected + " or correct its spelling"
		if replacement != "" {
			edit = fmt.Sprintf("replace --%s with %s", rejected, replacement)
		}
		if file == "" {
			file = "the command line that systemctl cat " + l.Unit + " shows"
		}
		return nil, true, plan.Refuse("settings-readable", h, fmt.Sprintf("in %s on %s, %s; then run the same command again", file, h, edit),
			"etcd %s does not have the flag --%s", facts.Etcd.Version, rejected)
	}
	runsThisMinor := func(version string) bool { return view.MinorVersion(version) >= view.MinorVersion(facts.Etcd.Version) }
	if flags["enable-v2"] == "true" && !slices.ContainsFunc(v.Versions(), runsThisMinor) {
		return nil, true, plan.Refuse("settings-readable", h, fmt.Sprintf("on %s, install the former version of etcd again; or, if no client uses "+
			"the v2 API, remove --enable-v2 in %s. Then run the same command again", h, file),
			"etcd %s has no v2 API, and starting it would begin an upgrade of the cluster", facts.Etcd.Version)
	}
	old := facts.Files[file]
	content := old.Content
	for name := range flags { // etcd names only the first
		if replacement, wasDropped := dropped[name]; wasDropped && replacement == "" {
			content = member.WithoutFlag(form, content, name)
		}
	}
	write := host.WriteFile{Path: file, Content: content, Owner: old.Owner, Group: old.Group, Mode: old.Mode, Secret: true}
	return append(step.BackUpFile(plan.StepBackUpConfig, v, h, file, "back up the configuration"), plan.Step{
		ID: plan.StepWriteConfig, Title: "remove --" + rejected + " from " + file, Host: h,
		Act: plan.On{Host: h, Act: write}, Until: guard.HasContent(h, file, content)}), true, nil
}

// fileWithFlag returns the last of a unit's files that has a flag; "" if it finds none.
func fileWithFlag(facts host.Facts, unit, flag string) (string, config.Form) {
	u := facts.Units[unit]
	for _, file := range slices.Backward(slices.Concat([]string{u.Path}, u.DropIns, u.EnvFiles)) {
		form, content := config.Flags, facts.Files[file].Content
		if slices.Contains(u.EnvFiles, file) {
			form = config.Env
		}
		if len(member.WithoutFlag(form, content, flag)) < len(content) {
			return file, form
		}
	}
	return "", config.Flags
}

// droppedSettings returns the settings that a version of etcd no longer has, each with its replacement.
func droppedSettings(version string) map[string]string {
	all := map[string]string{}
	for _, minor := range []string{"3.6", "3.7"} {
		for name, replacement := range config.Gone(minor) {
			if view.MinorVersion(version) >= minor {
				all[name] = replacement
			}
		}
	}
	return all
}
