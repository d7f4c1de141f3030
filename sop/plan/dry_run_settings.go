package plan

import (
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/view"
)

// changedSettings returns StepRecord.Settings for an action. It leaves out the settings of the first
// start, which are generated, and those that etcd does not know, which may be secret.
func (r *editReader) changedSettings(a Act) map[string]string {
	var before, after settings.Values
	install, isNewFile := a.(Install)
	if isNewFile && install.File == view.Conf {
		after = RenderedSettings(ConfigToInstall(r.view, install))
	} else if content := r.writtenConf(a); content != nil {
		name := HostOfAct(a)
		layout := r.view.LayoutOn(name)
		before, _ = member.SettingsIn(layout.Form, r.file(name, layout.Conf).Content)
		after, _ = member.SettingsIn(layout.Form, content) // the step's safeguards report an invalid file
		r.view = view.WithEditedConf(r.view, name, content)
	}
	changed := map[string]string{}
	for setting := range view.MergeFacts(before, after) {
		k := settings.Lookup(setting)
		isOwn := k.Class == settings.PerMember || k.Type == settings.File
		switch {
		case k.Class == settings.FirstStart, k.Class == settings.Unknown, isNewFile && isOwn:
		case before[setting] != after[setting]:
			changed[setting] = after[setting]
		}
	}
	if len(changed) == 0 {
		return nil
	}
	return changed
}

// writtenConf returns what an action writes over a member's configuration file, or nil.
func (r *editReader) writtenConf(a Act) []byte {
	write, writes := EffectOf[WritesFile](a, r.view)
	switch {
	case !writes || write.Path != r.view.LayoutOn(write.Host).Conf:
		return nil
	case write.Role == MemberFile && r.render != nil:
		rendered, _ := r.render(a, r.view) // a safeguard reports the error
		return rendered.Content
	}
	return write.Content
}
