package judge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/sop"
)

// KeepsKeys checks that every member has exactly n of the keys that a fault wrote.
func KeepsKeys(n int64) Inspection {
	return NewInspection(fmt.Sprintf("keeps-%d", n), func(ctx context.Context, ev *Evidence) error {
		dial, err := ev.Rig.Dial(embedded.Client)
		if err != nil {
			return err
		}
		for _, h := range ev.Members {
			if err := ev.checkKeyCount(ctx, dial, h, n); err != nil {
				return err
			}
		}
		return nil
	})
}

// checkKeyCount checks that the member on a host has exactly n of the keys that a fault wrote.
func (ev *Evidence) checkKeyCount(ctx context.Context, dial workload.Dial, name string, n int64) error {
	etcd, err := ev.Rig.ClientWith(ctx, dial, name)
	if err != nil {
		return err
	}
	defer etcd.Close()
	r, err := etcd.Get(ctx, fault.KeptPrefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return fmt.Errorf("query the member on %s: %w", name, err)
	}
	if r.Count != n {
		return fmt.Errorf("%d keys were acknowledged, but %d are on %s", n, r.Count, name)
	}
	return nil
}

// An ackedWrite is a write that etcd acknowledged.
type ackedWrite struct {
	Key      string `json:"key"`
	Revision int64  `json:"revision"`
}

// RecordAcked records an acknowledged write.
func (ev *Evidence) RecordAcked(key string, revision int64) {
	ev.acked = append(ev.acked, ackedWrite{key, revision})
}

// A loss is the content of lost.json. It holds the data loss that a restore reported and the
// loss that the writers observed.
type loss struct {
	From int64        `json:"told_from"` // first revision reported as lost
	To   int64        `json:"told_to"`   // last revision reported as lost
	Kept int          `json:"kept"`      // number of acknowledged writes that still exist
	Lost []ackedWrite `json:"lost"`      // acknowledged writes that are missing
}

// LossAsReported checks that the missing acknowledged writes are exactly those in the revisions
// that the restore reported as lost. It saves their list with the run.
func LossAsReported() Inspection {
	return NewInspection("loss-as-told", func(ctx context.Context, ev *Evidence) error {
		var told sop.Restoring
		if b, err := os.ReadFile(filepath.Join(ev.Rig.State(), "restore."+ev.Rig.Group)); err != nil {
			return fmt.Errorf("%w: read the record of the restore: %w", rig.ErrInfrastructure, err)
		} else if err := json.Unmarshal(b, &told); err != nil {
			return fmt.Errorf("read the record of the restore: %w", err)
		}
		etcd, err := ev.Rig.Client(ctx, ev.Members[0])
		if err != nil {
			return err
		}
		defer etcd.Close()
		r, err := etcd.Get(ctx, fault.KeptPrefix, clientv3.WithPrefix())
		if err != nil {
			return fmt.Errorf("query the member on %s: %w", ev.Members[0], err)
		}
		there := map[string]bool{}
		for _, kv := range r.Kvs {
			there[string(kv.Key)] = true
		}
		l := loss{From: told.Revision + 1, To: told.Newest}
		for _, w := range ev.acked {
			if there[w.Key] {
				l.Kept++
			} else {
				l.Lost = append(l.Lost, w)
			}
		}
		return errors.Join(result.WriteJSON(ev.Dir.Path("lost.json"), l), l.compare(ev.acked))
	})
}

// compare compares the missing writes with the reported range of revisions.
func (l loss) compare(all []ackedWrite) error {
	if l.Kept == 0 || len(l.Lost) == 0 {
		return fmt.Errorf("%w: %d acknowledged writes were kept and %d were lost; the check needs some of each", rig.ErrInfrastructure, l.Kept, len(l.Lost))
	}
	for _, w := range all {
		gone, told := slices.Contains(l.Lost, w), w.Revision >= l.From && w.Revision <= l.To
		if gone != told {
			return fmt.Errorf("revisions %d to %d were reported as lost, but for %s at revision %d, lost is %v", l.From, l.To, w.Key, w.Revision, gone)
		}
	}
	return nil
}
