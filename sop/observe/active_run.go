package observe

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// LocalRun returns the run that holds the lock file on this admin host.
func (s *Observer) LocalRun() (h Holder, found bool) {
	f, err := os.Open(s.StateDir().LockPath())
	if err != nil {
		return Holder{}, false
	}
	defer f.Close()
	// A run that was killed leaves its name in the file, but no lock on it.
	named := json.NewDecoder(f).Decode(&h) == nil
	return h, named && errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// RemoteRun returns the run that holds the lock in the cluster, unless LocalRun can judge it. A run
// that was killed counts until its lease expires.
func (s *Observer) RemoteRun(ctx context.Context) (h Holder, found bool) {
	r, err := wait.WithTimeout(ctx, s.Deadlines[plan.Looking], func(ctx context.Context) (*clientv3.GetResponse, error) {
		c, err := s.AnyVoter(ctx)
		if err != nil {
			return nil, err
		}
		return c.KV().Get(ctx, view.LockKey)
	})
	if err != nil || len(r.Kvs) == 0 || r.Kvs[0].Lease == 0 || json.Unmarshal(r.Kvs[0].Value, &h) != nil {
		return Holder{}, false
	}
	path, _ := filepath.Abs(s.StateDir().LockPath()) // without a path, the holder counts as remote
	return h, h.Host != s.Self.Host || h.File != path
}
