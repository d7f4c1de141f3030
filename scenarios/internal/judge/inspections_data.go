package judge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge/rules"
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
	return rules.KeepsKeys(name, r.Count, n)
}

// RecordAcked records an acknowledged write.
func (ev *Evidence) RecordAcked(key string, revision int64) {
	ev.acked = append(ev.acked, rules.AckedWrite{Key: key, Revision: revision})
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
		l := rules.LossOf(told, ev.acked, there)
		return errors.Join(result.WriteJSON(ev.Dir.Path("lost.json"), l), rules.LossAsReported(l, ev.acked))
	})
}
