package judge

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// The lab cannot know where a scenario keeps its backup, or which one a script restores. But any backup
// of the lab's cluster is a prefix of that cluster's history. So the lab records the history until
// the script begins, and later finds the prefix that the recovered cluster has.

// firstKey is the smallest key.
const firstKey = "\x00"

func changeOf(kv *mvccpb.KeyValue) rules.KeyChange {
	return rules.KeyChange{Key: string(kv.Key), Revision: kv.ModRevision, Sum: sha256.Sum256(kv.Value), Leased: kv.Lease != 0}
}

// A keyHistory has the changes of all keys, in the order of their revisions.
type keyHistory struct {
	markers  int
	stop     func() // nil unless the watches run
	watching sync.WaitGroup

	mu       sync.Mutex
	changes  []rules.KeyChange
	revision int64 // up to which the changes are known
}

// RecordKeys writes a marker, and records all changes until StopRecordingKeys. It returns false if the
// cluster accepts no write, or has lost all its data. The history then stays as it is.
func (ev *Evidence) RecordKeys(ctx context.Context) (works bool) {
	if ev.keys == nil {
		ev.keys = &keyHistory{}
	}
	ev.StopRecordingKeys()
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil || len(ev.Members) == 0 {
		return true // there is no cluster yet
	}
	trying, stop := ev.Meter.WithTimeout(ctx, rig.MaxOutage)
	defer stop()
	rejectsLab := false
	for {
		for _, name := range ev.Members {
			switch isEmptied, err := ev.writeKeyMarker(ctx, dial, name); {
			case isEmptied:
				return false
			case err == nil:
				ev.watchKeys(ctx, dial)
				return true
			case workload.IsLoginRejected(err):
				rejectsLab = true
			}
		}
		if !ev.HasQuorumWithout(ev.stoppedMembers(ctx)) {
			return false
		}
		if rig.Pause(trying, pollEvery) != nil {
			return rejectsLab // a disaster would excuse the script's own outage
		}
	}
}

// writeKeyMarker brings the history up to a new marker, unless the member has started afresh.
func (ev *Evidence) writeKeyMarker(ctx context.Context, dial workload.Dial, name string) (isEmptied bool, err error) {
	short, stop := context.WithTimeout(ctx, ev.Meter.Stretch(time.Second))
	defer stop()
	etcd, err := ev.Rig.ClientWith(short, dial, name)
	if err != nil {
		return false, err
	}
	defer etcd.Close()
	h := ev.keys
	found, err := etcd.Get(short, firstKey, clientv3.WithFromKey(), clientv3.WithCountOnly())
	if err != nil {
		return false, err
	}
	if found.Count == 0 && found.Header.Revision < h.revision {
		return true, nil
	}
	h.markers++
	marker := rules.KeyChange{Key: fmt.Sprint(rules.MarkerPrefix, h.markers), Sum: sha256.Sum256(nil)}
	put, err := etcd.Put(short, marker.Key, "")
	if err != nil {
		return false, err
	}
	if marker.Revision = put.Header.Revision; marker.Revision == h.revision+1 { // no change was missed
		h.changes, h.revision = append(h.changes, marker), marker.Revision
		return false, nil
	}
	listed, revision, err := listKeys(ctx, etcd)
	if err == nil {
		h.changes, h.revision = listed, revision
	}
	return false, err
}

// listKeys returns the last put of each key, and the revision at which they were read.
func listKeys(ctx context.Context, etcd workload.Etcd) (all []rules.KeyChange, revision int64, err error) {
	ctx, stop := context.WithTimeout(ctx, 5*time.Minute)
	defer stop()
	for from, more := firstKey, true; more; {
		page, err := etcd.Get(ctx, from, clientv3.WithFromKey(), clientv3.WithLimit(2000), clientv3.WithRev(revision))
		if err != nil {
			return nil, 0, fmt.Errorf("read all keys: %w", err)
		}
		for _, kv := range page.Kvs {
			all, from = append(all, changeOf(kv)), string(kv.Key)+firstKey
		}
		revision, more = cmp.Or(revision, page.Header.Revision), page.More
	}
	slices.SortStableFunc(all, func(a, b rules.KeyChange) int { return cmp.Compare(a.Revision, b.Revision) })
	return all, revision, nil
}

// watchKeys watches every member, because any of them may be the last to stop.
func (ev *Evidence) watchKeys(ctx context.Context, dial workload.Dial) {
	h := ev.keys
	ctx, h.stop = context.WithCancel(ctx)
	for _, name := range ev.Members {
		h.watching.Go(func() {
			etcd, err := ev.Rig.ClientWith(ctx, dial, name)
			if err != nil {
				return
			}
			defer etcd.Close()
			for ctx.Err() == nil {
				h.watchBriefly(ctx, etcd)
			}
		})
	}
}

// watchBriefly soon ends its watch, because etcd delays its shutdown by seconds for an open one.
func (h *keyHistory) watchBriefly(ctx context.Context, etcd workload.Etcd) {
	ctx, stop := context.WithTimeout(ctx, 500*time.Millisecond)
	defer stop()
	h.mu.Lock()
	from := h.revision + 1
	h.mu.Unlock()
	for response := range etcd.Watch(ctx, firstKey, clientv3.WithFromKey(), clientv3.WithRev(from)) {
		h.add(response.Events)
	}
	<-ctx.Done() // a watch that fails is not repeated at once
}

// add takes whole revisions, and skips those that another member has sent.
func (h *keyHistory) add(events []*clientv3.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	known := h.revision
	for _, e := range events {
		if c := changeOf(e.Kv); c.Revision > known {
			c.Deleted = e.Type == clientv3.EventTypeDelete
			h.changes, h.revision = append(h.changes, c), c.Revision
		}
	}
}

// StopRecordingKeys ends the watches. A procedure would take them for clients.
func (ev *Evidence) StopRecordingKeys() {
	if h := ev.keys; h != nil && h.stop != nil {
		h.stop()
		h.watching.Wait()
		h.stop = nil
	}
}
