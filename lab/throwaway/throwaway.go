// Package throwaway proves a snapshot: it restores it with etcd's own code, and starts a member on the result.
//
// The member runs in this process. It has no listener and no peer, so it cannot reach a cluster or be reached,
// and needs no privileges. It is the value for the field Throwaway of a site.
package throwaway

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/localfile"
	"github.com/etcdrill/etcdrill/lab/etcdutl"
)

const (
	name      = "throwaway"
	dirPrefix = "etcdrill-throwaway-"
	// etcd needs an address for its member list. Nothing listens on it, and nothing connects to it.
	address = "127.0.0.1:0"
)

// Restore returns the revision and the hash of the keys with which a member starts from a snapshot.
func Restore(ctx context.Context, snapshot string) (revision int64, hash uint32, err error) {
	removeAbandoned()
	dir, err := os.MkdirTemp("", dirPrefix)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if lock, err := localfile.LockDir(dir); err == nil { // without locks, no other run removes it either
		defer lock.Close()
	}
	config := memberConfig(filepath.Join(dir, "data"))
	err = etcdutl.Run([]string{
		"snapshot", "restore", snapshot, "--data-dir=" + config.Dir, "--name=" + name,
		"--initial-cluster=" + config.InitialCluster, "--initial-advertise-peer-urls=http://" + address,
	})
	if err != nil {
		return 0, 0, err
	}
	return start(ctx, config)
}

func memberConfig(dir string) *embed.Config {
	advertised := []url.URL{{Scheme: "http", Host: address}}
	c := embed.NewConfig()
	c.Name = name
	c.Dir = dir
	c.ListenPeerUrls, c.ListenClientUrls = nil, nil
	c.AdvertisePeerUrls, c.AdvertiseClientUrls = advertised, advertised
	c.InitialCluster = name + "=http://" + address
	c.QuotaBackendBytes = -1 // the source may have had a larger quota than the default
	c.TickMs, c.ElectionMs = 20, 200
	c.UnsafeNoFsync = true
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop().WithOptions(zap.WithFatalHook(zapcore.WriteThenPanic)))
	return c
}

func start(ctx context.Context, config *embed.Config) (revision int64, hash uint32, err error) {
	defer func() { // etcd reports data that it cannot load with a fatal log entry
		if cause := recover(); cause != nil {
			err = fmt.Errorf("start the member: %v", cause)
		}
	}()
	e, err := embed.StartEtcd(config)
	if err != nil {
		return 0, 0, fmt.Errorf("start the member: %w", err)
	}
	defer e.Close()
	revision = e.Server.KV().Rev() // at once, because the snapshot's leases will expire
	select {
	case <-e.Server.ReadyNotify():
	case <-e.Server.StopNotify():
		return 0, 0, errors.New("the member has stopped before it was ready")
	case <-ctx.Done():
		return 0, 0, fmt.Errorf("wait for the member: %w", ctx.Err())
	}
	keys, _, err := e.Server.KV().HashStorage().HashByRev(revision)
	return revision, keys.Hash, err
}

// removeAbandoned deletes what killed runs have left, because it has a copy of all keys.
func removeAbandoned() {
	entries, _ := os.ReadDir(os.TempDir()) // creating the new directory reports the error
	for _, e := range entries {
		if isOurs, _ := filepath.Match(dirPrefix+"[0-9]*", e.Name()); !isOurs || !e.IsDir() {
			continue
		}
		dir := filepath.Join(os.TempDir(), e.Name())
		var stat unix.Stat_t
		if unix.Lstat(dir, &stat) != nil || int(stat.Uid) != os.Getuid() {
			continue
		}
		if info, err := e.Info(); err != nil || time.Since(info.ModTime()) < time.Minute { // its run may have yet to lock it
			continue
		}
		if lock, err := localfile.LockDir(dir); err == nil {
			_ = os.RemoveAll(dir) // the next run tries again
			_ = lock.Close()
		}
	}
}
