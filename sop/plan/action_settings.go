package plan

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A settingChange is one setting that a member has otherwise than the inventory wants.
type settingChange struct {
	Key      settings.Key
	from, To string // empty for etcd's default
}

func (c settingChange) String() string {
	return fmt.Sprintf("%s: %s -> %s", c.Key, cmp.Or(c.from, "unset"), cmp.Or(c.To, "unset"))
}

// SettingChanges lists the wanted settings whose current value differs. It ignores settings that are
// only in have.
func SettingChanges(have, wanted settings.Values) []settingChange {
	var all []settingChange
	for _, name := range wanted.Names() {
		if k := settings.Lookup(name); !k.Equal(have[name], wanted[name]) {
			all = append(all, settingChange{k, have[name], wanted[name]})
		}
	}
	return all
}

// PendingSettingChanges are what reloadConfig -settings changes on a host. It also removes
// force-new-cluster, which no inventory can ask for.
func PendingSettingChanges(v view.View, name string) (settings.Config, []settingChange, error) {
	c, err := v.SettingsOn(name)
	if err != nil {
		return c, nil, RefuseUnknownSettings(name, err)
	}
	wanted, err := WantedSettings(v, name)
	if err != nil {
		return c, nil, err
	}
	wanted["force-new-cluster"] = ""
	return c, SettingChanges(c.Values, wanted), nil
}

// EditSettings changes settings in the configuration file on a host, and keeps every other byte.
type EditSettings struct {
	Host string
	// Values are the new ones; an empty one removes its setting. Nil stands for the inventory's settings.
	Values settings.Values
}

func (a EditSettings) String() string {
	if a.Values == nil {
		return "apply the inventory's settings on " + a.Host
	}
	return "set " + strings.Join(a.Values.Names(), ", ") + " on " + a.Host
}

// Changes returns the present settings, and what the action changes in them. With Values, the present
// ones need not be valid.
func (a EditSettings) Changes(v view.View) (settings.Config, []settingChange, error) {
	if a.Values == nil {
		return PendingSettingChanges(v, a.Host)
	}
	c, err := v.SettingsOn(a.Host)
	if err != nil && len(c.Values) == 0 {
		return c, nil, RefuseUnknownSettings(a.Host, err)
	}
	have := WithOverrides(c.Values, nil)
	for _, name := range c.Invalid {
		have[name] = "(invalid)"
	}
	return c, SettingChanges(have, a.Values), nil
}

// ByHand implements Act.
func (a EditSettings) ByHand(v view.View) []string {
	return []string{CommandOnHost(v, a.Host, shell.Sprintf("vi %s", v.LayoutOn(a.Host).Conf))}
}

// Effects implements Act.
func (a EditSettings) Effects(v view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: v.LayoutOn(a.Host).Conf, Role: MemberFile}}
}

func (a EditSettings) traits() ActionTraits {
	return fileEditTraits(ActWriteFile, a.Host, nil)
}

// SetAsideOldData sets aside a directory from which a member's data has moved. It discards no copy of
// the data, because the member has all of it in its new directory.
type SetAsideOldData struct{ On }

func (a SetAsideOldData) traits() ActionTraits {
	return ActionTraits{Kind: ActSetAside, Host: a.Host, ChangesHost: true, FilesOnly: true, CommitsChange: true}
}

// RecordCopies notes in the record of a rollout which writes the copies of a stopped member's data will have.
type RecordCopies struct{ Host string }

func (a RecordCopies) String() string { return "record the state of the data on " + a.Host }

// ByHand implements Act.
func (RecordCopies) ByHand(view.View) []string { return nil }

// Effects implements Act.
func (a RecordCopies) Effects(v view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: a.Write(v).Path, Role: RecordFile}}
}

func (a RecordCopies) traits() ActionTraits {
	return fileEditTraits(ActWriteFile, a.Host, nil)
}

// Write returns the record's new version.
func (a RecordCopies) Write(v view.View) host.WriteFile {
	record := v.RolloutOn(a.Host)
	copied := map[string]time.Time{}
	maps.Copy(copied, record.Copied)
	for _, m := range view.InstallationOn(v, a.Host).Wanted.Moves {
		delete(copied, m.From.Path) // it is the original now
		copied[m.To.Path] = v.HostOrZero(a.Host).Facts.Dirs[m.From.Path].Changed.UTC()
	}
	record.Copied = copied
	return record.Write(v.LayoutOn(a.Host))
}
