package reconcile

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A settingEdit is a setting that a member has otherwise than the inventory says. An empty value is etcd's default.
type settingEdit struct {
	host     string
	key      settings.Key
	from, to string
}

// settingEdits compares the inventory with each member's configuration, and with its process if that is known to
// have started with another. A host that cannot be read has none, and Safeguards refuses.
func settingEdits(v view.View) (all []settingEdit) {
	for _, name := range stayingHosts(v) {
		next, inFile, err := plan.PendingSettingChanges(v, name)
		if err != nil {
			continue
		}
		for _, c := range inFile {
			all = append(all, settingEdit{name, c.Key, next.Values[c.Key.Name], c.To})
		}
		running := view.InstallationOn(v, name).Running
		if running == nil {
			continue
		}
		wanted, _ := plan.WantedSettings(v, name) // PendingSettingChanges has read them
		for _, c := range plan.SettingChanges(running.Values, wanted) {
			if c.Key.Equal(next.Values[c.Key.Name], c.To) {
				all = append(all, settingEdit{name, c.Key, running.Values[c.Key.Name], c.To})
			}
		}
	}
	return all
}

// layoutChanges are those of ports, directories and names.
func layoutChanges(v view.View) []view.PendingChange {
	staying := stayingHosts(v)
	return slices.DeleteFunc(view.PendingChanges(v), func(c view.PendingChange) bool { return !slices.Contains(staying, c.Host) })
}

func changesPorts(v view.View) bool {
	isPort := func(c view.PendingChange) bool { return c.Variable == varname.Port || c.Variable == varname.PeerPort }
	return slices.ContainsFunc(layoutChanges(v), isPort) || len(rollout.UnfinishedRollouts(v)) > 0
}

func settingsChange(v view.View) Change {
	var found tally
	for _, e := range settingEdits(v) {
		text := fmt.Sprintf("%s %s -> %s", e.key, cmp.Or(e.from, "unset"), cmp.Or(e.to, "unset"))
		found.add(e.host, Difference{Text: text, Goal: "set " + e.key.Name})
	}
	changes := layoutChanges(v)
	for _, c := range changes {
		text := fmt.Sprintf("%s %s -> %s", c.Variable, c.Present, c.Wanted)
		found.add(c.Host, Difference{Text: text, Goal: "set " + c.Variable})
	}
	for _, name := range stayingHosts(v) {
		if len(changes) == 0 && v.RolloutOn(name).Member != 0 {
			found.add(name, Difference{Text: "a change of ports, directories or names is unfinished"})
		}
	}
	return newChange(Settings, advice.RollOut(), found.differences(stayingHosts(v))...)
}
