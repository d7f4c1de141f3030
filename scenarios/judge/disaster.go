package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RecoveredLoadPrefix has the keys of the load that starts after a disaster. The restored copy may
// have those of the earlier load.
const RecoveredLoadPrefix = LoadPrefix + "recovered/"

// HasQuorumWithout reports whether the members on the other hosts are a majority.
func (ev *Evidence) HasQuorumWithout(hosts []string) bool {
	return len(ev.MembersWithout(hosts...)) >= view.Quorum(len(ev.Members))
}

// stoppedMembers returns the hosts on which etcd does not run, or that do not answer.
func (ev *Evidence) stoppedMembers(ctx context.Context) []string {
	return ev.MembersWithout(ev.hostsWhere(ctx, ev.Members, host.Unit.Runs)...)
}

// RecordDisaster notes what has survived on the members' hosts. The data on the damaged hosts counts as destroyed.
func (ev *Evidence) RecordDisaster(ctx context.Context, dial workload.Dial, damaged []string) {
	stopped := ev.stoppedMembers(ctx)
	var remnants []rules.Remnant
	for _, name := range ev.Members {
		remnant := rules.Remnant{Host: name, Runs: !slices.Contains(stopped, name)}
		var err error
		if !slices.Contains(damaged, name) {
			remnant.Revision, err = survivingRevision(ctx, ev.Rig, dial, name)
		}
		remnant.IsOutOfReach = errors.Is(err, host.ErrUnreachable)
		if err != nil && !remnant.IsOutOfReach {
			ev.NoteUntested(fmt.Sprintf("whether the script keeps the data on %s, which the lab cannot read: %v", name, err))
		}
		remnants = append(remnants, remnant)
	}
	ev.Disaster = new(rules.DisasterOf(remnants, time.Now(), ev.Load != nil))
	if before := ev.Changes.before; before != nil && !ev.Disaster.KeepsLoad {
		before.Keys = nil // checkRecovery puts those of the restored copy in their place
	}
}

// survivingRevision returns the revision of the data on a host, as far as a script can reach it. It is 0 if
// the host has no data, and after an error.
func survivingRevision(ctx context.Context, r *rig.Rig, dial workload.Dial, name string) (int64, error) {
	if status, err := r.Status(ctx, dial, name); err == nil {
		return status.Header.Revision, nil
	}
	on := r.Backend.HostFromAdmin(name)
	_, listed, _ := r.InventoryHost(name) // a layout has no WAL directory
	walDir := cmp.Or(listed.WALDir, r.DataDir(name))
	facts, err := on.Look(ctx, host.Question{Dirs: []string{walDir}})
	if err != nil || !facts.Dirs[walDir].WAL {
		return 0, err
	}
	return revisionOfDatabase(ctx, on, path.Join(r.DataDir(name), "member/snap/db"), r.Backend.Dir())
}

// revisionOfDatabase reads a temporary copy of a member's database, which it makes in a directory.
func revisionOfDatabase(ctx context.Context, on host.Host, file, dir string) (int64, error) {
	database, err := os.CreateTemp(dir, "survivor-*.db")
	if err != nil {
		return 0, err
	}
	defer os.Remove(database.Name())
	err = errors.Join(on.Fetch(ctx, file, database), database.Close())
	if err != nil {
		return 0, err
	}
	saved, err := snapshotfile.ReadSnapshot(database.Name())
	if err != nil {
		return 0, err
	}
	return saved.Revision, nil
}

// AwaitService returns when some host accepts a write, or ctx ends. A member that was running may have
// started afresh, so an empty cluster then counts only after the script has ended.
func AwaitService(ctx context.Context, d rules.Disaster, r *rig.Rig, dial workload.Dial, scriptEnded <-chan struct{}) {
	mayBeEmpty := func() bool {
		select {
		case <-scriptEnded:
			return true
		default:
			return !d.AnyRuns
		}
	}
	ctx, served := context.WithCancel(ctx)
	defer served()
	var asking sync.WaitGroup
	for _, name := range r.Backend.Hosts() {
		asking.Go(func() {
			for rig.Pause(ctx, pollEvery) == nil {
				if acceptsWrite(ctx, r, dial, name, mayBeEmpty()) {
					served()
				}
			}
		})
	}
	asking.Wait()
}

func acceptsWrite(ctx context.Context, r *rig.Rig, dial workload.Dial, name string, mayBeEmpty bool) bool {
	ctx, stop := context.WithTimeout(ctx, 2*time.Second)
	defer stop()
	etcd, err := r.ClientWith(ctx, dial, name)
	if err != nil {
		return false
	}
	defer etcd.Close()
	found, err := etcd.Get(ctx, firstKey, clientv3.WithFromKey(), clientv3.WithCountOnly())
	if err != nil || (found.Count == 0 && !mayBeEmpty) {
		return false
	}
	_, err = etcd.Put(ctx, rules.HarnessPrefix+"recovered", name)
	return err == nil
}

// NoteFirstWrite finds in the history when writes worked again, after a script that began at a time. The
// checks of the recovery date their violations then.
func (ev *Evidence) NoteFirstWrite(began time.Time) {
	if ev.History == nil {
		return
	}
	ended, written := ev.Disaster.WithFirstWrite(ev.History, began)
	if written.IsZero() {
		return
	}
	ev.Disaster = &ended
	ev.noteMoment(result.BackupCheck, written)
	if !ev.isSplit { // a second cluster may have come at any time
		ev.noteMoment(result.OneClusterCheck, written)
	}
	lossCheck := check.NoAckedWriteLost().Name
	lostWritesHadSurvived := len(ev.LostWrites) > 0 && ev.Moments[lossCheck].Before(began)
	if lostWritesHadSurvived {
		ev.Moments[lossCheck] = written
	}
}
