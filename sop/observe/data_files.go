package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// maxListingAge is how long the WAL files that an inspection has listed are taken to be the present ones.
const maxListingAge = 10 * time.Second

// walSegments lists the WAL files on a host, in order.
func (s *Observer) walSegments(ctx context.Context, v view.View, name string) (host.Host, []string, error) {
	h, err := s.HostConn(v.Spec(name))
	if err != nil {
		return nil, nil, err
	}
	known := v.HostOrZero(name)
	names := walNames(v.Spec(name), known.Facts)
	if len(names) == 0 || s.Now().Sub(known.Taken) > maxListingAge { // etcd adds and deletes segments
		var facts host.Facts
		facts, err = h.Look(ctx, host.Question{Globs: ask.WalGlobs(v.Spec(name))})
		names = walNames(v.Spec(name), facts)
	}
	if len(names) == 0 {
		return nil, nil, cmp.Or(err, errors.New("no WAL file can be read"))
	}
	return h, names, nil
}

// walNames returns the WAL files among the facts of a host, in order.
func walNames(spec inventory.Host, facts host.Facts) []string {
	for _, pattern := range ask.WalGlobs(spec) {
		if names := facts.Globs[pattern]; len(names) > 0 {
			return names
		}
	}
	return nil
}

// readLogs reads the end of the WAL of each member that is down, silent, unlisted or disagrees with another.
func (s *Observer) readLogs(ctx context.Context, v view.View, found *view.CopySurvey) {
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
	defer stop()
	members, read := view.RunningCopies(v), slices.Clone(found.OnHosts)
	problems := make([]advice.Note, len(read))
	outside := func(c copies.Copy) bool { _, listed := v.ByID(c.Member); return !listed || c.Kind != copies.Running }
	anyDown := slices.ContainsFunc(read, outside)
	allInDoubt := (anyDown && !v.Linear) || view.DisagreeOnWhoServed(v)
	var wg sync.WaitGroup
	for i := range read {
		c, hv := &read[i], v.HostOrZero(read[i].Host)
		doubted := c.Cluster != 0 && hasDoubtfulData(v, c.Host)
		if c.Kind == copies.Running {
			doubted = c.Cluster == v.ClusterID() && (outside(*c) || len(copies.Conflicting(*c, members)) > 0 || allInDoubt)
		}
		if doubted && hv.Reachable() {
			wg.Go(func() {
				if err := s.readLogOf(ctx, v, c); err != nil {
					problems[i] = advice.NoteOn(c.Host, "the WAL on %s was "+
						"not compared: %s", c.Host, textfmt.FirstLine(err.Error()))
				}
			})
		}
	}
	wg.Wait()
	found.OnHosts = read
	found.Unchecked = slices.DeleteFunc(problems, advice.Note.IsEmpty)
}

// hasDoubtfulData reports whether the files of an etcd that does not answer are worth comparing. One that
// runs beside the serving cluster may have been forced to go on alone, at an address that is not known.
func hasDoubtfulData(v view.View, name string) bool {
	isSilentMember := v.Linear && view.IsMembersHost(v, name)
	return isSilentMember || !isActive(v, name) || v.AdvertisesLostAddress(name)
}

func isActive(v view.View, name string) bool {
	return v.HostOrZero(name).Facts.Units[v.UnitName(name)].Active == "active"
}

func (s *Observer) readLogOf(ctx context.Context, v view.View, c *copies.Copy) error {
	c.Inspected = true
	h, segments, err := s.walSegments(ctx, v, c.Host)
	if err != nil {
		return err
	}
	log, err := datadir.ReadLog(ctx, h.Fetch, segments)
	mayBeWriting := c.Kind == copies.Running || isActive(v, c.Host)
	if errors.Is(err, datadir.ErrChecksum) && !mayBeWriting {
		c.Kind, c.WALDamage = copies.Database, err.Error()
		c.Log = []datadir.Entries{datadir.Committed(log)}
		c.Commit = min(log.Commit, log.Last.Index)
		return nil
	}
	if err != nil {
		return err
	}
	if c.Log = []datadir.Entries{datadir.Committed(log)}; c.Kind == copies.Directory {
		c.Term, c.Last, c.Commit, c.Empty = log.Last.Term, log.Last.Index, log.Commit, datadir.Unused(log)
		c.UnusedLog = c.Empty
		removal := log.OwnRemoval
		c.RaftSnapshot, c.Unreplayable, c.Removed = datadir.LastSnapshot(log), removal != 0, removal != 0 && removal <= log.Commit
	}
	if !v.Exists() {
		c.RaftPeerURLs = readPeerURLs(ctx, h, path.Dir(c.Path), log, segments)
		c.OwnPeerURLs = c.RaftPeerURLs[c.Member]
	}
	return nil
}

// readPeerURLs returns nil if the files cannot be read. The database alone decides then.
func readPeerURLs(ctx context.Context, h host.Host, snapDir string, log view.RaftLog, segments []string) datadir.PeerURLs {
	snapshots := path.Join(snapDir, "*.snap")
	facts, err := h.Look(ctx, host.Question{Globs: []string{snapshots}})
	if err != nil {
		return nil
	}
	urls, _ := datadir.ReadPeerURLs(ctx, h.Fetch, log, segments, facts.Globs[snapshots])
	return urls
}

// readClusterPosition reads what the other copies are compared with: the position of the serving cluster,
// and its entries where their logs end.
func (s *Observer) readClusterPosition(ctx context.Context, v view.View, found *view.CopySurvey) {
	serving, ok := view.ServingCopy(v)
	var ends []uint64
	for _, c := range found.OnHosts {
		if c.Cluster == serving.Cluster && len(c.Log) > 0 && !c.Empty {
			ends = append(ends, c.Commit)
		}
	}
	serving.Current = true // only a suspicion until it is read again
	if !ok || len(ends) == 0 && copies.Compare(found.LastSeen, serving).Relation != copies.Diverged {
		return
	}
	if s.refreshClusterPosition(ctx, v, found); len(ends) == 0 || !v.HostOrZero(serving.Host).Reachable() {
		return
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
	defer stop()
	h, segments, err := s.walSegments(ctx, v, serving.Host)
	if err == nil {
		found.Serving.Log, err = datadir.ReadAround(ctx, h.Fetch, segments, ends)
	}
	if err != nil {
		found.Unchecked = append(found.Unchecked, advice.NoteOn(serving.Host, "the WAL on %s was not compared: %s",
			serving.Host, textfmt.FirstLine(err.Error())))
	}
}

// readDatabases verifies the databases of the members that are down, and the newest one that was
// set aside on each host. It reads one at a time, because each is held in memory.
func (s *Observer) readDatabases(ctx context.Context, v view.View, found *view.CopySurvey) {
	for _, name := range guard.ReachableHostNames(v) {
		if c, ok := s.newestSetAside(ctx, v, name); ok {
			found.SetAside = append(found.SetAside, c)
		}
	}
	databases := map[*copies.Copy]datadir.Backend{}
	for _, list := range [][]copies.Copy{found.OnHosts, found.SetAside} {
		for i, c := range list {
			if c.Kind != copies.SetAside && (c.Kind == copies.Running || view.MemberStateOn(v, c.Host).Unit.Active == "active") {
				continue
			}
			if err := s.readDatabaseOf(ctx, v, &list[i], databases); err != nil {
				found.Unchecked = append(found.Unchecked, advice.NoteOn(c.Host, "%s on %s was not verified: %s",
					c.Path, c.Host, textfmt.FirstLine(err.Error())))
			}
		}
	}
	if !health.HasSplitBrain(v) { // different histories differ anyway
		markOutvoted(databases, view.Quorum(v.ClusterSize()))
	}
}

// markOutvoted marks a database as damaged if a quorum of others, which are as advanced and agree
// with each other, have other content for one of its revisions.
func markOutvoted(databases map[*copies.Copy]datadir.Backend, quorum int) {
	for c, own := range databases {
		var majority []datadir.Backend
		for _, other := range databases {
			if other.Revision >= own.Revision && own.Contradicts(other) {
				majority = append(majority, other)
			}
		}
		if len(majority) < quorum || slices.ContainsFunc(majority, majority[0].Contradicts) {
			continue
		}
		// With the data of former members, both sides can be a quorum.
		if agreeing := slices.DeleteFunc(slices.Collect(maps.Values(databases)), majority[0].Contradicts); len(databases)-len(agreeing) < len(majority) {
			c.Verified, c.Damage = false, fmt.Sprintf("its values differ from those of %d other members", len(majority))
		}
	}
}

func (s *Observer) newestSetAside(ctx context.Context, v view.View, name string) (copies.Copy, bool) {
	var q host.Question
	for _, a := range v.HostOrZero(name).Facts.Dirs[v.Spec(name).DataDir].Aside {
		q.Dirs, q.Globs = append(q.Dirs, a.Path), append(q.Globs, view.BackendPath(a.Path))
	}
	if len(q.Dirs) == 0 {
		return copies.Copy{}, false
	}
	facts, _ := s.QueryHost(ctx, v, name, q) // status lists the directories in any case
	for _, dir := range slices.Backward(q.Dirs) {
		if len(facts.Globs[view.BackendPath(dir)]) > 0 {
			who, _ := view.Identify(facts.Dirs[dir].WALHead)
			return copies.Copy{Kind: copies.SetAside, Host: name, Path: view.BackendPath(dir), Cluster: who.Cluster, Member: who.Member}, true
		}
	}
	return copies.Copy{}, false
}

func (s *Observer) readDatabaseOf(ctx context.Context, v view.View, c *copies.Copy, databases map[*copies.Copy]datadir.Backend) error {
	h, err := s.HostConn(v.Spec(c.Host))
	if err != nil {
		return err
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
	defer stop()
	b, err := datadir.FetchBackend(ctx, h.Fetch, c.Path, view.LockKey)
	if errors.Is(err, snapshotfile.ErrSnapshot) {
		c.Damage = strings.TrimPrefix(err.Error(), snapshotfile.ErrSnapshot.Error()+": ")
		if hasNoWAL := c.Cluster == 0; hasNoWAL && errors.Is(err, datadir.ErrNoKeyBucket) {
			c.Empty = true
		}
		return nil
	}
	if err != nil {
		return err
	}
	if c.Kind != copies.SetAside {
		databases[c] = b
	}
	b = b.WithPeerURLs(c.RaftPeerURLs)
	c.Inspected, c.Verified, c.Keys, c.Peers, c.Voters = true, true, b.Keys, b.PeerURLs, b.Voters
	c.OwnPeerURLs = b.URLsOf[c.Member]
	c.Revision, c.Applied, c.Bound = max(b.Revision, b.Compacted, 1), b.Index, b.Index
	if c.Kind == copies.Directory && b.Index != 0 && b.Index < c.RaftSnapshot {
		// After a crash, the leader's database may still wait under this name.
		received := path.Join(path.Dir(c.Path), fmt.Sprintf("%016x.snap.db", c.RaftSnapshot))
		if facts, err := h.Look(ctx, host.Question{Globs: []string{received}}); err == nil && len(facts.Globs[received]) == 0 {
			c.Kind, c.WALDamage = copies.Database, fmt.Sprintf("the database is at index %d, but the last raft snapshot is at %d", b.Index, c.RaftSnapshot)
		}
	}
	if c.Unreplayable && !v.Linear {
		c.Kind = copies.Database
	}
	if c.Kind != copies.Directory {
		c.Term, c.Last, c.Commit = 0, b.Index, b.Index
	}
	c.Empty = b.Revision == 0 && (c.Empty || c.Kind != copies.Directory || len(c.Log) > 0 && b.Index >= c.Last)
	return nil
}

// A cachedLog is a cached result of reading a log. fileState identifies the state of the
// files that were read.
type cachedLog struct {
	fileState string
	log       *view.RaftLog
	problem   string
}

// readRaftLog reads a host's log as far back as necessary. It returns the cached result if the
// files have not changed since the last read.
func (s *Observer) readRaftLog(ctx context.Context, h host.Host, spec inventory.Host, facts host.Facts) (*view.RaftLog, string) {
	names := walNames(spec, facts)
	if len(names) == 0 {
		return nil, ""
	}
	of := strings.Join(names, " ")
	for _, d := range view.DataDirs(spec) {
		of += fmt.Sprintf(" %v %d", facts.Dirs[d].Changed, facts.Dirs[d].UsedBytes)
	}
	s.mu.Lock()
	known := s.logCache[spec.Name]
	s.mu.Unlock()
	if known.fileState == of {
		return known.log, known.problem
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Installing])
	defer stop()
	read := cachedLog{fileState: of}
	switch log, err := datadir.ReadLog(ctx, h.Fetch, names); {
	case errors.Is(err, host.ErrUnreachable): // that says nothing about the files
		return nil, err.Error()
	case err != nil:
		read.problem = err.Error()
	default:
		read.log = &log
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logCache[spec.Name] = read
	return read.log, read.problem
}
