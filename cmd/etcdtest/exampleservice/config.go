package main

import (
	"context"
	"errors"
	"log"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const configKey = "/example/config"

var (
	errClosed  = errors.New("the watch is closed")
	errRewound = errors.New("the revision has gone back, so the cluster was restored")
)

// followConfig prints each value of the key. When a watch ends, it resumes after the last event, unless that
// revision no longer exists.
func (s service) followConfig(ctx context.Context) {
	var revision int64 // 0 if the key has to be read
	for ok := true; ok; ok = pause(ctx, 200*time.Millisecond) {
		if revision == 0 {
			if revision = s.readConfig(ctx); revision == 0 {
				continue
			}
		}
		var err error
		revision, err = s.watchConfig(ctx, revision)
		log.Print("the watch has ended: ", err)
		switch {
		case errors.Is(err, rpctypes.ErrCompacted):
			if s.bug != ignoresCompaction {
				revision = 0
			}
		case errors.Is(err, errRewound):
			revision = 0
		case s.bug == ignoresClosedWatch:
			return
		}
	}
}

// readConfig returns the revision of what it has read, or 0.
func (s service) readConfig(ctx context.Context) int64 {
	got, err := s.get(ctx)
	if err != nil {
		return 0
	}
	for _, kv := range got.Kvs {
		log.Printf("config is %s", kv.Value)
	}
	return got.Header.Revision
}

func (s service) get(ctx context.Context) (*clientv3.GetResponse, error) {
	ctx, stop := context.WithTimeout(ctx, requestTimeout)
	defer stop()
	return s.client.Get(ctx, configKey)
}

// watchConfig returns the last revision that it has seen, and why the watch has ended.
func (s service) watchConfig(ctx context.Context, revision int64) (int64, error) {
	watching, stop := context.WithCancel(ctx)
	defer stop()
	if s.bug != ignoresNoLeader {
		watching = clientv3.WithRequireLeader(watching) // a partitioned member then closes the watch
	}
	changes := s.client.Watch(watching, configKey, clientv3.WithRev(revision+1))
	tick := time.NewTicker(2 * time.Second)
	defer tick.Stop()
	for {
		select {
		case change, isOpen := <-changes:
			if !isOpen {
				return revision, errClosed
			}
			if err := change.Err(); err != nil {
				return revision, err
			}
			for _, e := range change.Events {
				log.Printf("config is %s", e.Kv.Value)
				revision = e.Kv.ModRevision
			}
		case <-tick.C:
			if s.bug != trustsRevisions && s.isBehind(ctx, revision) {
				return revision, errRewound
			}
		}
	}
}

// isBehind reports whether the cluster has a lower revision than one that it has sent. A watch shows no error then.
func (s service) isBehind(ctx context.Context, revision int64) bool {
	got, err := s.get(ctx)
	return err == nil && got.Header.Revision < revision
}
