package membership

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// repairConfig edits the settings that are wrong. It writes a new file only if the present one is
// missing, or no single setting is to blame. The old file is kept as a copy.
func repairConfig(v view.View, s view.MemberState) ([]plan.Step, error) {
	if steps, applies, err := repairUnknownFlag(v, s); applies {
		return steps, err
	}
	if steps, err := repairConflicts(v, s.Host); len(steps) > 0 || err != nil {
		return steps, err
	}
	problem := view.ConfigProblem(v, s)
	edit := plan.EditSettings{Host: s.Host, Values: correctURLs(v, s)}
	if problem != "" {
		edit.Values = correctValues(v, s)
	}
	_, _, err := guard.EditedSettingsFile(edit, v)
	switch {
	case problem != "" && (len(edit.Values) == 0 || err != nil):
		return replaceConfig(v, s.Host, problem)
	case len(edit.Values) == 0:
		return nil, nil
	case err != nil:
		return nil, &plan.Refusal{
			Safeguard: safeguard.OwnReferences, Host: s.Host,
			Found: plan.DescribeFound(err),
			Hint:  advice.Say("correct the URLs by hand"),
		}
	}
	write := step.EditSettings(v, edit, "correct "+strings.Join(edit.Values.Names(), ", "))[0]
	write.ID = plan.StepWriteConfig
	return backUpAndWrite(v, v.LayoutOn(s.Host).Conf, write), nil
}

// correctURLs returns the URLs that the configuration should have, and the name if the file is a copy of
// another member's.
func correctURLs(v view.View, s view.MemberState) settings.Values {
	values := settings.Values{}
	for _, c := range view.URLChanges(v, s.Host) {
		values[c.Key] = c.New
	}
	if old := formerPeerURL(v, s); old != "" && len(values) > 0 {
		name := cmp.Or(s.Member.Name, v.MemberName(s.Host))
		peers := textfmt.Items(view.InstallationOn(v, s.Host).Next.Values["initial-cluster"])
		if own := slices.Index(peers, name+"="+old); own >= 0 {
			peers[own] = name + "=" + v.PeerURL(s.Host)
			values["initial-cluster"] = strings.Join(peers, ",")
		}
	}
	configured := view.Member{ID: s.Member.ID, Name: view.InstallationOn(v, s.Host).Next.Values["name"]}
	hasOtherName := s.Member.Name != "" && s.Member.Name != configured.Name
	if len(values) > 0 && hasOtherName && v.SharesName(configured) {
		values["name"] = s.Member.Name
	}
	return values
}

// formerPeerURL returns the peer URL that the repair replaces, or "".
func formerPeerURL(v view.View, s view.MemberState) string {
	if s.HasWrongPeerURL(v) {
		return s.Member.PeerURLs[0]
	}
	if changes := v.AddressChangesOn(s.Host); len(changes) > 0 {
		return view.AtAddress(v.PeerURL(s.Host), changes[0].Old)
	}
	return ""
}

// correctValues returns the other members' values for the settings that etcd rejects: those that are
// invalid by themselves, or else those that differ from the others and that etcd's error names.
func correctValues(v view.View, s view.MemberState) settings.Values {
	values, c := settings.Values{}, view.InstallationOn(v, s.Host).Next
	if !v.Exists() {
		return values
	}
	usual := plan.RenderedSettings(plan.ConfigToInstall(v, joinConf(v, s.Host)))
	for _, name := range c.Invalid {
		values[name] = usual[name]
	}
	if len(values) > 0 || s.Crash.Kind != view.CrashConfig {
		return values
	}
	for _, name := range slices.Concat(c.Values.Names(), usual.Names()) {
		if k := settings.Lookup(name); strings.Contains(s.Crash.Line, name) && !k.Equal(c.Values[name], usual[name]) {
			values[name] = usual[name]
		}
	}
	return values
}

// replaceConfig writes a new configuration, with the other members' settings.
func replaceConfig(v view.View, h, problem string) ([]plan.Step, error) {
	l := v.LayoutOn(h)
	if ignored := health.IgnoredConfig(v, h); ignored != "" {
		hint := "correct that path in " + l.Unit + " on " + h + ", then run the same command again"
		return nil, &plan.Refusal{
			Safeguard: safeguard.SettingsReadable, Host: h,
			Found: fmt.Sprintf("%s, and the member's configuration is in %s", problem, ignored),
			Hint:  advice.Say(hint),
		}
	}
	if !v.Exists() {
		hint := "copy " + l.Conf + " from a backup or another member, and correct its name and URLs"
		return nil, &plan.Refusal{
			Safeguard: safeguard.Quorum, Host: h,
			Found: fmt.Sprintf("%s, and the settings cannot be copied because no member answers", problem),
			Hint:  advice.Say(hint),
		}
	}
	conf, joining := joinConf(v, h), plan.JoiningSettings(v, h)
	write := procedure.WriteConf(v, h, conf, guard.FileInstalled(conf))
	write.Needs = append([]plan.Safeguard{step.SettingsTransferable(h)}, step.UnitHasOwnIdentity(v, conf)...)
	return slices.Concat(
		step.ProvideSettingsFiles(v, h, joining.Values, joining.From, write.Until),
		backUpAndWrite(v, l.Conf, write),
	), nil
}

// keyPattern matches the name of a setting, a variable or a directive, in any form of configuration.
var keyPattern = regexp.MustCompile(`(?m)^[ \t]*([A-Za-z][\w-]*)[ \t]*[=:]|[ \t]--([a-z][a-z0-9-]*)`)

func keysIn(content []byte) (keys []string) {
	for _, m := range keyPattern.FindAllSubmatch(content, -1) {
		keys = procedure.WithNew(keys, string(m[1])+string(m[2]))
	}
	return keys
}

// droppedSettingsWarnings names what a configuration has, and the one that replaces it does not. The
// values may be secrets.
func droppedSettingsWarnings(v view.View, steps []plan.Step) (warnings []advice.Note) {
	for _, s := range steps {
		a, installs := s.Act.(plan.Install)
		if !installs || a.File != view.Conf {
			continue
		}
		content, err := guard.WantedContent(v, a)
		old, kept := v.HostOrZero(a.Host).Facts.Files[plan.InstallPath(a)], keysIn(content)
		dropped := slices.DeleteFunc(keysIn(old.Content), func(key string) bool { return slices.Contains(kept, key) })
		if err == nil && len(dropped) > 0 {
			warnings = append(warnings, advice.NoteOn(a.Host, "%s on %s is replaced by one like the other members', "+
				"which does not have: %s",
				plan.InstallPath(a), a.Host, strings.Join(dropped, ", ")))
		}
	}
	return warnings
}

func backUpAndWrite(v view.View, file string, write plan.Step) []plan.Step {
	return append(step.BackUpFile(plan.StepBackUpConfig, v, write.Host, file, "back up the configuration"), write)
}
