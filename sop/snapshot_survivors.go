package sop

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// After a loss of quorum, the survivors are the members that still run and the data of those
// that are stopped. They are compared by their logs (datadir.Furthest).
//
// The most advanced survivor provides the snapshot (snapshot_donor.go). If it is running and
// has applied its whole log, the snapshot is requested from it. Otherwise its log is first
// replayed to the end, on a copy of its data, by its own etcd binary forced to be the only
// member. Only that version of etcd can apply those entries. Entries that are not known to be
// committed are kept too; see datadir.Tail.

// A Survivor is a member that still has its data.
type Survivor struct {
	Host    string
	Log     RaftLog
	Written time.Time // time of its newest file; not evidence of their content
	Serves  bool      // it responds and is a voter
}

// Survivors returns the members whose logs could be read, with the running ones first.
func (v View) Survivors() []Survivor {
	id := v.lostCluster()
	var all []Survivor
	for _, name := range v.lastHosts() {
		hv, _ := v.Host(name)
		if hv.Log == nil || hv.Log.Cluster != id {
			continue
		}
		s := Survivor{Host: name, Log: *hv.Log, Serves: v.serves(name)}
		for _, d := range dataDirs(v.Spec(name)) {
			if at := hv.Facts.Dirs[d].Changed; at.After(s.Written) {
				s.Written = at
			}
		}
		all = append(all, s)
	}
	slices.SortStableFunc(all, func(a, b Survivor) int {
		switch {
		case a.Serves == b.Serves:
			return 0
		case a.Serves:
			return -1
		}
		return 1
	})
	return all
}

// serves reports whether the member on a host responds and is a voter.
func (v View) serves(name string) bool {
	m, listed := v.At(name)
	return listed && !m.Learner && v.Alive(m)
}

// lostCluster returns the ID of the cluster to recover, or zero if it cannot be determined.
func (v View) lostCluster() uint64 {
	if id := v.ownID(); id != 0 {
		return id
	}
	var id uint64
	for _, h := range v.Hosts {
		switch {
		case h.Log == nil || h.Log.Cluster == id:
		case id != 0:
			return 0
		default:
			id = h.Log.Cluster
		}
	}
	return id
}

// lastHosts returns the hosts that may have data: those in the inventory, those in the member
// list of the responding members, and those in the configuration of any of these. A
// configuration names all members as of the last membership change.
func (v View) lastHosts() []string {
	var names []string
	add := func(name string) {
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, h := range v.Wanted.Hosts {
		add(h.Name)
	}
	for _, m := range v.Members {
		add(v.HostOf(m))
	}
	for _, u := range v.lastPeers() {
		name := v.HostOf(Member{PeerURLs: []string{u}})
		if _, removed := v.Admin.Removed[name]; !removed {
			add(name)
		}
	}
	return names
}

// lastPeers returns the peer URLs in the members' configurations, sorted.
func (v View) lastPeers() []string {
	var urls []string
	for _, h := range v.Hosts {
		if h.Log == nil {
			continue
		}
		conf, err := v.installation(h.Name).Configured()
		if err != nil {
			continue
		}
		for _, p := range conf.Initial {
			urls = append(urls, p.URL)
		}
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// fromSurvivors plans a snapshot from the most advanced member, after all remaining data has
// been inspected.
func (p Snapshot) fromSurvivors(v View) (Plan, error) {
	needs := []Safeguard{notKubeadm(), votersAdmit(), sameCluster(), oneID(), oneLog()}
	for _, name := range v.lastHosts() {
		needs = append(needs, survivorRead(name))
	}
	needs = append(needs, quorumIsLost())
	all := v.Survivors()
	from, ok := v.donor()
	if !ok {
		if len(all) > 0 { // what is wrong with them is more urgent than what else is missing
			return Plan{}, v.noDonor()
		}
		for _, n := range needs {
			if err := n.Holds(v); err != nil {
				return Plan{}, refusalOf(n, err)
			}
		}
		return Plan{}, refuse("survivors", "", cmp.Or(v.movedAside(v.lastHosts()...), "mount the members' data disks, "+
			"or restore an earlier snapshot: restore FILE"), "no host has member data")
	}
	needs = append(needs, dataGone(), noneAhead(from), hasAllWrites(from))
	var plan Plan
	if from.Serves {
		plan = p.plan(v, SaveSnapshot{To: p.File, From: from.Host, Only: true}, append(needs, hasApplied(from))...)
	} else {
		plan = p.replayed(v, from, needs)
	}
	if left := v.otherCopies(from); len(left) > 0 {
		plan.Stages, plan.ReadOnly = append(plan.Stages, Stage{"delete copies on other hosts", left}), false
	}
	if !plan.Empty() {
		best := slices.IndexFunc(all, func(s Survivor) bool { return s.Host == from.Host })
		plan.Warnings = append(plan.Warnings, v.tellOf(all, best)...)
		plan.warnOfFollowUp("writes that none of these members has are lost; to create a cluster from the snapshot: restore " + shell.Quote(p.File))
	}
	return plan, nil
}

func logsOf(all []Survivor) []RaftLog {
	var logs []RaftLog
	for _, s := range all {
		logs = append(logs, s.Log)
	}
	return logs
}

// tellOf describes where each survivor's log ends.
func (v View) tellOf(all []Survivor, best int) []string {
	var lines []string
	for i, s := range all {
		which := "has a log that ends"
		if i == best {
			which = "is the source of the snapshot: its log ends"
		}
		line := fmt.Sprintf("%s %s at %s, and its commit index is %d", s.Host, which, s.Log.Last, s.Log.Commit)
		if !s.Written.IsZero() {
			line += "; last written " + s.Written.UTC().Format("2006-01-02 15:04:05 MST")
		}
		switch why := v.excluded(s.Host); {
		case why != "" && (isAhead(s, all[best]) || outdoes(v, s, all[best])):
			line += "; it is not used (" + why + "), and writes that only it has are lost"
		case why != "":
			line += "; it is not used (" + why + ")"
		case outdoes(v, all[best], s):
			line += "; it is not used, because it lacks writes that another member has"
		case s.Log.Last.Compare(all[best].Log.Last) > 0:
			line += "; its last entries were never committed, because another member has committed different ones"
		}
		if i != best {
			lines = append(lines, line)
			continue
		}
		lines = append([]string{line}, lines...)
		if n := s.Log.Last.Index - min(s.Log.Commit, s.Log.Last.Index); n > 0 {
			lines = append(lines, fmt.Sprintf("the last %d entries of that log are not marked as committed, "+
				"but are kept because they may have been acknowledged", n))
		}
	}
	return lines
}

// replayDir is the directory for the copy of a member's data. It is among the set-aside
// directories, so that it is not mistaken for live data.
func replayDir(h inventory.Host) string { return host.AsidePath(h.DataDir, "replay") }

// replayedFile is the backend that a replay of a survivor's log leaves on its host.
func replayedFile(v View, s Survivor) string {
	return path.Join(replayDir(v.Spec(s.Host)), fmt.Sprintf("replayed-%x-%x.db", s.Log.Last.Term, s.Log.Last.Index))
}

// replayNeeds must hold for a survivor's log to be replayed.
func replayNeeds(v View, s Survivor) []Safeguard {
	return []Safeguard{installed(s.Host), isIdle(s.Host), roomToReplay(s.Host, replayedFile(v, s))}
}

func deleteReplayDir(spec inventory.Host) Step {
	h, work := spec.Name, replayDir(spec)
	return Step{ID: StepDeleteWorkDir, Title: "delete the copy in " + work, Host: h, Act: On{h, host.Delete{Path: work}}, Until: dirGone(h, work)}
}

// replayed returns a plan that replays a member's whole log on a copy of its data, and saves
// the result.
func (p Snapshot) replayed(v View, from Survivor, needs []Safeguard) Plan {
	h, spec, log := from.Host, v.Spec(from.Host), from.Log
	work, saved := replayDir(spec), p.saved
	file := replayedFile(v, from)
	tail := datadir.TailOf(log)
	replay := host.ReplayLog{Program: v.layout(spec.Name).Binary, DataDir: spec.DataDir, Work: work, Segment: tail.Segment, Offset: tail.Offset, Record: tail.Records, Path: file}
	if spec.WALDir != "" {
		replay.WALDir = tail.Dir
	}
	still := replayNeeds(v, from)
	plan := Plan{
		Needs: append(needs, still...),
		Stages: []Stage{
			{"replay the WAL in a copy of the member's data", []Step{
				{ID: StepMakeDir, Title: "create " + work, Host: h, Act: On{h, host.MakeDir{Path: work, Owner: "root", Group: "root", Mode: 0o700}}, Until: either(saved, dirThere(h, work))},
				{ID: StepReplayLog, Title: "replay the WAL", Host: h, Act: On{h, replay}, Until: either(saved, hasCopy(h, file)), Patience: Saving, Needs: still},
			}},
			{"save the snapshot", []Step{
				{ID: StepFetchSnapshot, Title: "fetch and verify", Host: h, Act: BringSnapshot{Host: h, Path: file, To: p.File, Index: log.Last.Index, chosen: p.From != ""}, Until: saved, Patience: Saving},
			}},
			{"clean up", []Step{deleteReplayDir(spec)}},
		},
	}
	return plan.ifOpen(v)
}

// bringSnapshot creates a snapshot file from a backend on a host, and appends the checksum
// that etcd would have appended.
func (s *Site) bringSnapshot(ctx context.Context, a BringSnapshot, v View) (string, error) {
	h, err := s.host(v.Spec(a.Host))
	if err != nil {
		return "", err
	}
	hv, _ := v.Host(a.Host)
	if hv.Log == nil && !a.chosen {
		return "", fmt.Errorf("make a snapshot: the WAL on %s has not been read", a.Host)
	}
	d, err := startDownload(ctx, a.To, 0, func(ctx context.Context, w io.Writer) error {
		sum := sha256.New()
		if err := h.Fetch(ctx, a.Path, io.MultiWriter(w, sum)); err != nil {
			return err
		}
		_, err := w.Write(sum.Sum(nil))
		return err
	})
	var saved Saved
	if err == nil {
		defer d.discard()
		saved, err = d.wait(ctx)
	}
	if err == nil && a.Index == 0 { // no etcd has read this file
		_, err = datadir.ReadBackend(d.part, saved.Bytes-sha256.Size, LockKey, true)
	}
	if err == nil && saved.Index < a.Index {
		err = fmt.Errorf("%w: its applied index is %d instead of %d", ErrSnapshot, saved.Index, a.Index)
	}
	if err == nil {
		saved, err = d.keep()
	}
	if errors.Is(err, ErrSnapshot) && !a.chosen {
		err = donorError{a.Host, err}
	}
	if err != nil {
		return "", fmt.Errorf("make a snapshot of the data on %s: %w", a.Host, err)
	}
	saved.From, saved.Version, saved.Taken, saved.Members = "the data on "+a.Host, hv.Facts.Etcd.Version, s.Now().UTC(), nil
	if own, _ := copyOn(v, a.Host); a.Index != 0 || a.Path == own.Path {
		saved.ClusterID = own.Cluster
	}
	if !a.chosen { // the replayed copy lists only this member
		saved.PeerURLs, saved.Members, saved.Survivor, saved.Behind = v.lastPeers(), v.IDs(), true, v.outrun(a.Host)
	}
	return s.recordSnapshot(saved, a.To, true)
}

// --- safeguards ---

// survivorRead requires that the end of the member's log on a host is known, if the host has
// data.
func survivorRead(name string) Safeguard {
	return waivable(Safeguard{Name: "survivors", Show: "systemctl status etcd; ls -A DATA",
		Holds: func(v View) error {
			const needed = "access to the data of every member that may be ahead of the others"
			h, ok := v.Host(name)
			if !ok || !h.Reachable() {
				return &Refusal{Host: name, Found: fmt.Sprintf("the host cannot be inspected%s", because(h.Problem)), Needed: needed,
					Hint: "bring the host back, or add it to the inventory; if it is permanently lost: -waive=survivors:" + name}
			}
			spec := v.Spec(name)
			if err := hiddenIn(name, h.Facts, dataDirs(spec)...); err != nil {
				return err
			}
			switch id := v.lostCluster(); {
			case h.LogProblem != "":
				return &Refusal{Host: name, Found: "the member's WAL cannot be read: " + h.LogProblem, Needed: needed,
					Hint: "if the connection failed, run the same command again; if you are sure that the other members have all of its data: -waive=survivors:" + name}
			case h.Log != nil && id != 0 && h.Log.Cluster != id:
				return &Refusal{Host: name, Found: fmt.Sprintf("the data on this host belongs to cluster %s, but this inventory's cluster is %s", ID(h.Log.Cluster), ID(id)), Needed: needed,
					Hint: "if the host had a member of this cluster, find that member's data; if not: -waive=survivors:" + name}
			}
			return nil // the log was read, or there is none; see dataGone
		}})
}

// dataGone refuses for hosts on which no member data is found, until the user confirms that it
// is lost. After a power failure the disk may only be unmounted, and may have newer data than
// all that was found.
func dataGone() Safeguard {
	return waivable(Safeguard{Name: "survivors", Show: "findmnt; ls -A DATA",
		Holds: func(v View) error {
			names := slices.DeleteFunc(v.lastHosts(), func(name string) bool {
				h, ok := v.Host(name)
				return !ok || !h.Reachable() || h.Log != nil || h.LogProblem != ""
			})
			return refuseOn(names, Refusal{Found: "there is no member data on " + strings.Join(names, ", ") + "; the data disk may not be mounted", Needed: "access to the data of every member that may be ahead of the others",
				Hint: cmp.Or(v.movedAside(names...), "mount the disk and run the same command again; "+
					"for each host whose data is permanently lost: -waive=survivors:HOST")}).or(nil)
		}})
}

// movedAside returns a hint on how to move back data that an interrupted procedure set aside
// on one of the hosts.
func (v View) movedAside(names ...string) string {
	for _, name := range names {
		dir := v.Spec(name).DataDir
		for _, a := range slices.Backward(v.hostView(name).Facts.Dirs[dir].Aside) {
			if a.Path != replayDir(v.Spec(name)) {
				return fmt.Sprintf("data was set aside on %s, in %s; to use it, move it back and then run the same command again: %s", name, a.Path, v.onHost(name, shell.Sprintf("mv %s/member %s/", a.Path, dir)))
			}
		}
	}
	return ""
}

// oneLog requires that all data belongs to one cluster, if the cluster ID is not known
// otherwise.
func oneLog() Safeguard {
	return Safeguard{Name: "one-cluster", Show: "ls -A DATA",
		Holds: func(v View) error {
			if v.lostCluster() != 0 {
				if found := slices.DeleteFunc(rivals(v), func(r rival) bool { return v.excluded(r.host) != "" }); len(found) > 1 {
					return &Refusal{Found: found[0].why, Needed: "data with one history", Hint: "to compare the copies: status -sudo; to save one of them: snapshot FILE -from=HOST"}
				}
				return nil
			}
			var found []string
			for _, h := range v.Hosts {
				if h.Log != nil {
					found = append(found, h.Name+" has data of cluster "+ID(h.Log.Cluster))
				}
			}
			if len(found) == 0 {
				return nil
			}
			return &Refusal{Found: strings.Join(found, ", ") + ", and no cluster ID is recorded for this inventory", Needed: "data of one cluster",
				Hint: "move the other cluster's data away, or remove its host from the inventory"}
		}}
}

// quorumIsLost requires that too few members have data for the cluster to recover by itself.
func quorumIsLost() Safeguard {
	return waivable(Safeguard{Name: "data-quorum", Show: "systemctl status etcd; ls -A DATA",
		Holds: func(v View) error {
			n := len(v.lastHosts())
			if v.Exists() {
				n = len(v.Voters())
			}
			var names []string
			for _, s := range v.Survivors() {
				// A wiped member begins a new WAL as soon as no peer answers it.
				wiped := datadir.Unused(s.Log) && v.excluded(s.Host) != ""
				if m, listed := v.At(s.Host); (!listed || !m.Learner) && !wiped {
					names = append(names, s.Host)
				}
			}
			if len(names) < Quorum(n) {
				return nil
			}
			return &Refusal{Found: fmt.Sprintf("%d of %d members have their data: %s", len(names), n, strings.Join(names, ", ")), Needed: "a permanently lost quorum",
				Hint: "start etcd on these hosts and check with status: they form a quorum, so the cluster recovers. " +
					"If they do not start because their data is damaged: -waive=data-quorum"}
		}})
}

// hasApplied requires that a running member has applied its whole log, so that its snapshot is
// complete.
func hasApplied(s Survivor) Safeguard {
	return waivable(Safeguard{Name: "log-applied", Show: "ETCDCTL_ENDPOINTS=HOST:2379 etcdctl endpoint status -w json",
		Holds: func(v View) error {
			applied := v.LookAt(s.Host).Applied
			if hv, _ := v.Host(s.Host); hv.Log == nil || hv.Log.Last.Index <= applied {
				return nil
			}
			return &Refusal{Host: s.Host, Found: fmt.Sprintf("the member's log ends at index %d, but it has applied only up to %d, "+
				"because the rest is not marked as committed", s.Log.Last.Index, applied), Needed: "a snapshot with all entries of the member's log",
				Hint: "stop etcd on that host (systemctl stop etcd) and run the same command again, which then replays the whole log"}
		}})
}

// isIdle requires that etcd is not running on the data that will be copied.
func isIdle(name string) Safeguard {
	return Safeguard{Name: "stopped", Show: "systemctl is-active etcd",
		Holds: func(v View) error {
			if err := stopped(name)(v); err != nil {
				return &Refusal{Host: name, Found: err.Error() + ", but serves no requests", Needed: "data that no process is writing to",
					Hint: "stop etcd on that host (systemctl stop etcd), then run the same command again"}
			}
			return nil
		}}
}

// roomToReplay requires that the host has space for a copy of the data, unless an earlier run
// has already replayed it.
func roomToReplay(name, replayed string) Safeguard {
	return waivable(Safeguard{Name: "disk", Show: "df -h DATA",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil || hasCopy(name, replayed)(v) == nil {
				return err
			}
			spec := v.Spec(name)
			var need int64
			for _, d := range dataDirs(spec) {
				need += facts.Dirs[d].UsedBytes
				for _, a := range facts.Dirs[d].Aside {
					need -= a.Bytes
				}
			}
			if free := facts.Dirs[spec.DataDir].FreeBytes; free < need {
				return &Refusal{Host: name, Found: fmt.Sprintf("%s are free for %s, which uses %s", Bytes(free), spec.DataDir, Bytes(need)), Needed: "room for a copy of the data", Hint: "free disk space on the host, " +
					"but keep the data that was set aside: it may contain writes that no member has"}
			}
			return nil
		}})
}

// --- reading a log ---

// walFiles returns the glob patterns of a host's WAL files. Members that other tools created
// may have them directly in the WAL directory.
func walFiles(h inventory.Host) []string {
	if h.WALDir != "" {
		return []string{path.Join(config.LogIn(h.WALDir), "*.wal"), path.Join(h.WALDir, "*.wal")}
	}
	return []string{path.Join(h.DataDir, "member/wal/*.wal")}
}

// A readLog is a cached result of reading a log. The field of identifies the state of the
// files that were read.
type readLog struct {
	of      string
	log     *RaftLog
	problem string
}

// raftLog reads a host's log as far back as necessary. It returns the cached result if the
// files have not changed since the last read.
func (s *Site) raftLog(ctx context.Context, h host.Host, spec inventory.Host, facts host.Facts) (*RaftLog, string) {
	var names []string
	for _, pattern := range walFiles(spec) {
		if names = facts.Globs[pattern]; len(names) > 0 {
			break
		}
	}
	if len(names) == 0 {
		return nil, ""
	}
	of := strings.Join(names, " ")
	for _, d := range dataDirs(spec) {
		of += fmt.Sprintf(" %v %d", facts.Dirs[d].Changed, facts.Dirs[d].UsedBytes)
	}
	s.mu.Lock()
	known := s.logs[spec.Name]
	s.mu.Unlock()
	if known.of == of {
		return known.log, known.problem
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[Installing])
	defer stop()
	read := readLog{of: of}
	if log, err := datadir.ReadLog(ctx, h.Fetch, names); err != nil {
		read.problem = err.Error()
	} else {
		read.log = &log
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.logs == nil {
		s.logs = map[string]readLog{}
	}
	s.logs[spec.Name] = read
	return read.log, read.problem
}
