package sop

import (
	"path"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// settingsQuestion asks for the checksums of the files that some settings name, for the CA
// files among them, and whether the directories of their logs exist.
func settingsQuestion(v View, name string, values settings.Values) host.Question {
	q := host.Question{Globs: logDirs(values)}
	for _, f := range namedFiles(v.layout(name), values) {
		if !path.IsAbs(f.path) {
			continue
		}
		if q.Sums = append(q.Sums, f.path); f.key == clientCASetting || f.key == peerCASetting {
			q.Files = append(q.Files, f.path)
		}
	}
	return q
}

// askSettings adds to the question to a host what the settings need that it may be given.
func askSettings(q *host.Question, v View, name string, scope Scope, last View) {
	wanted, _ := v.wantedSettings(name)
	member.Extend(q, settingsQuestion(v, name, wanted))
	if r := v.Admin.Restoring; r != nil && !r.Done {
		member.Extend(q, settingsQuestion(v, name, r.Settings[name]))
	}
	if m, listed := memberAt(last.Members, v.PeerURL(name)); !listed || m.pends() {
		for _, h := range v.Wanted.Hosts {
			member.Extend(q, settingsQuestion(v, h.Name, v.installation(h.Name).Next.Values))
		}
	}
	if scope.Try && scope.AllHosts && scope.Host == "" { // see ReloadConfig.Asks
		if t, ok := last.settingsTrial(name); ok {
			q.Trials = append(q.Trials, t)
		}
	}
}
