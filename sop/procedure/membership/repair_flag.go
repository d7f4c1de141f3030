package membership

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// repairUnknownFlag repairs a member that exits at a flag that its etcd does not have. It removes the flags
// that etcd has dropped without a replacement. Any other flag may stand for something that the member
// needs, so it refuses with the edit, unless the other members' configuration is the repair.
func repairUnknownFlag(v view.View, s view.MemberState) (steps []plan.Step, applies bool, err error) {
	h := s.Host
	_, rejected, exitsAtFlag := strings.Cut(s.Crash.Line, view.UnknownFlagError)
	flags := settings.Flags(v.SettingsReaderOn(h).Start().Args)
	if _, given := flags[rejected]; !exitsAtFlag || !given {
		return nil, false, nil
	}
	facts, l := v.HostOrZero(h).Facts, v.LayoutOn(h)
	file, form := fileWithFlag(facts, l.Unit, rejected)
	dropped := version.Etcd(facts.Etcd.Version).RemovedSettings()
	replacement, wasDropped := dropped[rejected]
	canCopyConfig := file == l.Conf && form == config.Env && v.Exists()
	switch {
	case !wasDropped && canCopyConfig && plan.JoiningSettings(v, h).Values[rejected] == "":
		return nil, false, nil
	case !wasDropped || replacement != "" || file == "":
		return nil, true, refuseUnknownFlag(v, h, file, rejected, replacement)
	case flags["enable-v2"] == "true" && !anyMemberHasReached(v, facts.Etcd.Version):
		return nil, true, refuseV2API(h, file, facts.Etcd.Version)
	}
	content := facts.Files[file].Content
	for name := range flags { // etcd names only the first
		if replacement, wasDropped := dropped[name]; wasDropped && replacement == "" {
			content = member.WithoutFlag(form, content, name)
		}
	}
	return removeFromFile(v, h, "--"+rejected, file, content), true, nil
}

// removeFromFile returns the steps that give a file the content that it has without something.
func removeFromFile(v view.View, h, removed, file string, content []byte) []plan.Step {
	old := v.HostOrZero(h).Facts.Files[file]
	a := step.WriteSecretLike(old, file, content)
	write := procedure.WriteConf(v, h, plan.On{Host: h, Act: a}, guard.HasContent(h, file, content))
	write.Title = "remove " + removed + " from " + file
	return backUpAndWrite(v, file, write)
}

// repairConflicts repairs a member that has settings both as flags and as variables. The form of its
// configuration decides which stay. It handles one file, and returns no steps if it finds none.
func repairConflicts(v view.View, h string) ([]plan.Step, error) {
	in, facts := view.InstallationOn(v, h), v.HostOrZero(h).Facts
	for _, name := range []string{"data-dir", "wal-dir", "name"} { // they decide which data etcd starts with
		if variable := in.Next.Conflicts[name]; variable != "" && variable != in.Next.Values[name] {
			hint := "on " + h + ", remove the one that the member has not run with, then run the same command again"
			return nil, &plan.Refusal{
				Safeguard: safeguard.SettingsReadable, Host: h,
				Found: fmt.Sprintf("--%s is %s, and %s is %s",
					name, in.Next.Values[name], settings.Lookup(name).Variable(), variable),
				Hint: advice.Say(hint),
			}
		}
	}
	u := facts.Units[in.Unit]
	for _, file := range slices.Concat(u.EnvFiles, u.DropIns, []string{u.Path}) {
		form, content := config.Flags, facts.Files[file].Content
		if slices.Contains(u.EnvFiles, file) {
			form = config.Env
		}
		var removed []string
		for _, name := range in.Next.Conflicts.Names() {
			word, edited := "--"+name, member.WithoutFlagOnly(form, content, name)
			if in.Form == config.Flags {
				word, edited = settings.Lookup(name).Variable(), member.WithoutVariable(form, content, name)
			}
			if len(edited) < len(content) {
				removed, content = append(removed, word), edited
			}
		}
		if len(removed) > 0 {
			return removeFromFile(v, h, strings.Join(removed, ", "), file, content), nil
		}
	}
	return nil, nil
}

// anyMemberHasReached reports whether a member runs the minor version of a release, or a later one.
func anyMemberHasReached(v view.View, release string) bool {
	return slices.ContainsFunc(v.Versions(), func(running string) bool {
		return view.CompareMinor(running, release) >= 0
	})
}

func refuseUnknownFlag(v view.View, h, file, flag, replacement string) error {
	edit := "remove --" + flag + " or correct its spelling"
	if replacement != "" {
		edit = fmt.Sprintf("replace --%s with %s", flag, replacement)
	}
	if file == "" {
		file = "the command line of " + v.LayoutOn(h).Unit
	}
	hint := fmt.Sprintf("in %s on %s, %s; then run the same command again", file, h, edit)
	return &plan.Refusal{
		Safeguard: safeguard.SettingsReadable, Host: h,
		Found: fmt.Sprintf("etcd %s does not have the flag --%s", v.HostOrZero(h).Facts.Etcd.Version, flag),
		Hint:  advice.Say(hint),
	}
}

func refuseV2API(h, file, installed string) error {
	hint := fmt.Sprintf("on %s, install the former version of etcd again; or, if no client uses "+
		"the v2 API, remove --enable-v2 in %s. Then run the same command again", h, file)
	return &plan.Refusal{
		Safeguard: safeguard.SettingsReadable, Host: h,
		Found: fmt.Sprintf("etcd %s has no v2 API, and starting it would begin an upgrade of the cluster", installed),
		Hint:  advice.Say(hint),
	}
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
