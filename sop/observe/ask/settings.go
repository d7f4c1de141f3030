package ask

import (
	"path"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// settingsTrial starts a host's etcd with the edited configuration and no data directory.
func settingsTrial(v view.View, name string) (host.Trial, bool) {
	if guard.SettingsApplied(name)(v) == nil {
		return host.Trial{}, false
	}
	w, _, err := guard.EditedSettingsFile(plan.EditSettings{Host: name}, v)
	if err != nil {
		return host.Trial{}, false
	}
	r := v.SettingsReaderOn(name).Assuming(w.Path, w.Content)
	return VersionTrial(r, r.Facts.Etcd.Version)
}

// settingsQuestion asks for the checksums of the files that some settings name, for the CA
// files among them, and whether the directories of their logs exist.
func settingsQuestion(v view.View, name string, values settings.Values) host.Question {
	q := host.Question{Globs: view.LogDirs(values)}
	for _, f := range plan.SettingFiles(v.LayoutOn(name), values) {
		if !path.IsAbs(f.Path) {
			continue
		}
		if q.Sums = append(q.Sums, f.Path); f.Key == plan.ClientCASetting || f.Key == plan.PeerCASetting {
			q.Files = append(q.Files, f.Path)
		}
	}
	return q
}

// AddSettingsQueries adds to the question to a host what the settings need that it may be given.
func AddSettingsQueries(q *host.Question, v view.View, name string, scope view.Scope, last view.View) {
	wanted, _ := plan.WantedSettings(v, name)
	member.Extend(q, settingsQuestion(v, name, wanted))
	if r := v.Admin.Restoring; r != nil && !r.Done {
		member.Extend(q, settingsQuestion(v, name, r.Settings[name]))
	}
	if m, listed := view.MemberByPeerURL(last.Members, v.PeerURL(name)); !listed || m.IsJoining() {
		for _, h := range v.Wanted.Hosts {
			member.Extend(q, settingsQuestion(v, h.Name, view.InstallationOn(v, h.Name).Next.Values))
		}
	}
	if scope.TrialStart && scope.AllHosts && scope.Host == "" { // see ReloadConfig.Asks
		if t, ok := settingsTrial(last, name); ok {
			q.Trials = append(q.Trials, t)
		}
	}
}
