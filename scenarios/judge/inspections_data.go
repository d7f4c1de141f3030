package judge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/view"
)

// KeepsKeys checks that every member has the first n of the keys that faults wrote, with their values, and no others.
func KeepsKeys(n int64) Inspection {
	return NewInspection(fmt.Sprintf("keeps-%d", n), func(ctx context.Context, ev *Evidence) error {
		for _, name := range ev.Members {
			found, err := ev.keptKeys(ctx, name)
			if err != nil {
				return err
			}
			if err := rules.KeepsKeys(name, found, ev.acked, int(n), fault.KeptValue); err != nil {
				return err
			}
		}
		return nil
	})
}

// keptKeys reads the keys that faults wrote from the member on a host, with their values.
func (ev *Evidence) keptKeys(ctx context.Context, name string) (map[string]string, error) {
	etcd, err := ev.Rig.Client(ctx, name)
	if err != nil {
		return nil, err
	}
	defer etcd.Close()
	r, err := etcd.Get(ctx, fault.KeptPrefix, clientv3.WithPrefix())
	if err != nil {
		return nil, fmt.Errorf("query the member on %s: %w", name, err)
	}
	found := map[string]string{}
	for _, kv := range r.Kvs {
		found[string(kv.Key)] = string(kv.Value)
	}
	return found, nil
}

// RecordAcked records an acknowledged write.
func (ev *Evidence) RecordAcked(key string, revision int64) {
	ev.acked = append(ev.acked, rules.AckedWrite{Key: key, Revision: revision})
}

// LossAsReported checks that the missing acknowledged writes are exactly those in the revisions
// that the restore reported as lost. It saves their list with the run.
func LossAsReported() Inspection {
	return NewInspection("loss-as-told", func(ctx context.Context, ev *Evidence) error {
		var record view.Restoring
		if b, err := os.ReadFile(filepath.Join(ev.Rig.State(), "restore."+ev.Rig.Group)); err != nil {
			return fmt.Errorf("%w: read the record of the restore: %w", rig.ErrInfrastructure, err)
		} else if err := json.Unmarshal(b, &record); err != nil {
			return fmt.Errorf("read the record of the restore: %w", err)
		}
		found, err := ev.keptKeys(ctx, ev.Members[0])
		if err != nil {
			return err
		}
		l := rules.LossOf(record, ev.acked, found)
		return errors.Join(result.WriteJSON(ev.Dir.Path("lost.json"), l), rules.LossAsReported(l, ev.acked))
	})
}
