package ssh

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A host is steady while a unit's process runs, and neither systemd's files nor the directories
// that hold etcd's data have changed. It then leaves out the costly parts of an answer, if the question
// allows that; see host.Question.MaxAge.

// invocationsDir has a link for each unit that runs, so it changes when any unit starts or stops.
// Before systemd 236 it does not exist, and a host is never steady.
const invocationsDir = "/run/systemd/units"

// A recentAnswer is the last answer in which the processes were listed.
type recentAnswer struct {
	q            host.Question       // empty if there is none that can be repeated
	facts        host.Facts          // only Units, Processes, Ports and System
	began        time.Duration       // by the host's /proc/uptime
	fingerprints []string            // taken before those facts were read
	dirs         fileCache[host.Dir] // later answers update it
}

// conditions returns the arguments of check_steady, or none if the answer is of no use for q.
func (r *recentAnswer) conditions(q host.Question) []string {
	if q.MaxAge == 0 || len(q.Units) == 0 || len(r.q.Units) == 0 || q.Units[0] != r.q.Units[0] ||
		!containsAll(r.q.Units, q.Units) || !containsAll(r.q.Processes, q.Processes) {
		return nil
	}
	until := int((r.began + q.MaxAge).Seconds())
	return append([]string{strconv.Itoa(until), strconv.Itoa(r.facts.Units[q.Units[0]].PID)}, r.fingerprints...)
}

// countUnitChanges is called after some acts. No fingerprint shows that a unit has begun to stop.
func (l *link) countUnitChanges(acts ...host.Act) {
	for _, a := range acts {
		switch a.(type) {
		case host.Systemctl, host.Command:
			l.unitChanges.Add(1)
		}
	}
}

// forgetChangedUnits drops the recent answer if any session has called systemctl since.
func (s *session) forgetChangedUnits() {
	if now := s.link.unitChanges.Load(); now != s.unitChanges {
		s.known.recent.q, s.unitChanges = host.Question{}, now
	}
}

func containsAll(all, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(w string) bool { return !slices.Contains(all, w) })
}

// withEtcdDirs returns a directory, and those in it whose entries etcd changes.
func withEtcdDirs(dir string) []string {
	return []string{dir, dir + "/member", dir + "/member/snap", dir + "/member/wal", dir + "/wal"}
}

// dirFingerprint joins the fingerprints of withEtcdDirs as stats has printed them.
func (a *reading) dirFingerprint(dir string) (fingerprint string, settled bool) {
	settled = a.isSettled(dir)
	for _, name := range withEtcdDirs(dir) {
		if st, exists := a.stats[name]; exists {
			fingerprint, settled = fingerprint+st.fingerprint, settled && a.isSettled(name)
		}
	}
	return fingerprint, settled
}

// repeatRecent fills in what a steady host has left out.
func (a *reading) repeatRecent() {
	r, f := a.known.recent, &a.facts
	for name := range a.sameDirs {
		d := cloneDir(r.dirs[name].value)
		d.FreeBytes = f.Dirs[name].FreeBytes
		f.Dirs[name] = d
	}
	f.Units = map[string]host.Unit{}
	for _, name := range a.q.Units {
		f.Units[name] = r.facts.Units[name]
	}
	for _, name := range a.q.Processes {
		if found := r.facts.Processes[name]; len(found) > 0 {
			f.Processes[name] = slices.Clone(found)
		}
	}
	if len(a.q.Ports) > 0 && slices.Equal(a.q.Ports, r.q.Ports) {
		f.Ports = maps.Clone(r.facts.Ports)
	}
	if a.q.System && r.q.System {
		f.System = r.facts.System
	}
}

// updateRecent keeps what a later answer may repeat.
func (a *reading) updateRecent() {
	r, f := a.known.recent, a.facts
	switch {
	case a.steady:
	case len(a.q.Processes) > 0:
		*r = recentAnswer{began: a.beganAt, dirs: fileCache[host.Dir]{}}
		if r.fingerprints = a.steadyFingerprints(); r.fingerprints != nil {
			r.q = host.Question{Units: slices.Clone(a.q.Units), Processes: slices.Clone(a.q.Processes), Ports: slices.Clone(a.q.Ports), System: a.q.System}
			r.facts = host.Facts{Units: maps.Clone(f.Units), Processes: maps.Clone(f.Processes), Ports: maps.Clone(f.Ports), System: f.System}
		}
	case r.contradicts(f.Units):
		r.q = host.Question{}
	}
	for name, d := range f.Dirs {
		delete(r.dirs, name)
		if fingerprint, settled := a.dirFingerprint(name); settled && d.Problem == "" {
			r.dirs[name] = cacheEntry[host.Dir]{fingerprint, cloneDir(d)}
		}
	}
}

// contradicts reports whether a unit has since been seen in another state.
func (r *recentAnswer) contradicts(units map[string]host.Unit) bool {
	for name, u := range units {
		if was, known := r.facts.Units[name]; known && (u.Sub != was.Sub || u.Enabled != was.Enabled || u.Stale != was.Stale) {
			return true
		}
	}
	return false
}

// steadyFingerprints returns what has to stay the same for the host to be steady. It returns nil if
// the host could change without that.
func (a *reading) steadyFingerprints() (all []string) {
	if len(a.q.Units) == 0 || !a.isSettled(invocationsDir) {
		return nil
	}
	main := a.facts.Units[a.q.Units[0]]
	unitFiles := append([]string{main.Path}, main.DropIns...)
	if main.Active != "active" || !containsAll(a.q.Files, unitFiles) {
		return nil
	}
	for _, u := range a.facts.Units {
		if u.Stale || u.Runs() && u.Active != "active" {
			return nil
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.stats)) {
		fingerprint, settled := a.stats[name].fingerprint, a.isSettled(name)
		switch {
		case a.facts.Dirs[name].WAL || a.stats[name+"/member/snap"] != fileStat{}:
			fingerprint, settled = a.dirFingerprint(name)
		case !strings.Contains(name, "/systemd/") && !slices.Contains(unitFiles, name):
			continue
		}
		if !settled {
			return nil
		}
		all = append(all, fingerprint)
	}
	return all
}

func cloneDir(d host.Dir) host.Dir {
	d.Below, d.Entries, d.WALHead, d.Aside = slices.Clone(d.Below), slices.Clone(d.Entries), slices.Clone(d.WALHead), slices.Clone(d.Aside)
	return d
}
