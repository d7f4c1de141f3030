package procedure

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// repairConfig corrects the URLs in a member's configuration, or writes a new file if the
// present one is missing or etcd rejects it. The old file is kept as a copy.
func repairConfig(v view.View, s view.MemberState) ([]plan.Step, error) {
	if steps, applies, err := repairUnknownFlag(v, s); applies {
		return steps, err
	}
	if problem := view.ConfigProblem(v, s); problem != "" {
		return replaceConfig(v, s.Host, problem)
	}
	if changes := view.URLChanges(v, s.Host); len(changes) > 0 {
		return correctURLs(v, s, changes)
	}
	return nil, nil
}

// replaceConfig writes a new configuration, with the other members' settings.
func replaceConfig(v view.View, h, problem string) ([]plan.Step, error) {
	l := view.LayoutOn(v, h)
	if ignored := health.IgnoredConfig(v, h); ignored != "" {
		hint := "correct that path in " + l.Unit + " on " + h + ", then run the same command again"
		return nil, plan.Refuse(safeguard.SettingsReadable, h, hint,
			"%s, and the member's configuration is in %s", problem, ignored)
	}
	if !v.Exists() {
		hint := "copy " + l.Conf + " from a backup or another member, and correct its name and URLs"
		return nil, plan.Refuse(safeguard.Quorum, h, hint,
			"%s, and the settings cannot be copied because no member answers", problem)
	}
	conf, joining := joinConf(v, h), plan.JoiningSettings(v, h)
	write := writeConf(h, conf, guard.FileInstalled(conf))
	write.Needs = append([]plan.Safeguard{step.SettingsTransferable(h)}, step.UnitHasOwnIdentity(v, conf)...)
	return slices.Concat(
		step.ProvideSettingsFiles(v, h, joining.Values, joining.From, write.Until),
		backUpAndWrite(v, l.Conf, write),
	), nil
}

// correctURLs edits the URLs in the configuration, and the name if the file is a copy of another member's.
func correctURLs(v view.View, s view.MemberState, changes []config.URLChange) ([]plan.Step, error) {
	h, conf := s.Host, view.LayoutOn(v, s.Host).Conf
	edits := settings.Values{}
	for _, c := range changes {
		edits[c.Key] = c.New
	}
	configured := view.Member{ID: s.Member.ID, Name: view.InstallationOn(v, h).Next.Values["name"]}
	hasOtherName := s.Member.Name != "" && s.Member.Name != configured.Name
	if hasOtherName && view.SharesName(v, configured) {
		edits["name"] = s.Member.Name
	}
	content, err := view.InstallationOn(v, h).Edit(view.HostOrZero(v, h).Facts.Files[conf].Content, edits)
	if err != nil {
		return nil, plan.Refuse(safeguard.OwnReferences, h, "correct the URLs by hand", "%v", err)
	}
	corrected := func(v view.View) error {
		if !bytes.Equal(view.HostOrZero(v, h).Facts.Files[conf].Content, content) {
			return fmt.Errorf("%s on %s has %s %s", conf, h, changes[0].Key, changes[0].Old)
		}
		return nil
	}
	return backUpAndWrite(v, conf, writeConf(h, rewriteFile(v, h, conf, content), corrected)), nil
}

// rewriteFile returns the action that gives a file new content, and keeps its owner and mode.
func rewriteFile(v view.View, h, file string, content []byte) plan.Act {
	old := view.HostOrZero(v, h).Facts.Files[file]
	return plan.On{Host: h, Act: host.WriteFile{
		Path:    file,
		Content: content,
		Owner:   old.Owner,
		Group:   old.Group,
		Mode:    old.Mode,
		Secret:  true,
	}}
}

func backUpAndWrite(v view.View, file string, write plan.Step) []plan.Step {
	return append(step.BackUpFile(plan.StepBackUpConfig, v, write.Host, file, "back up the configuration"), write)
}
