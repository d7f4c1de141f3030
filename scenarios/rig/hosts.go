package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// idleAfter is how long no file must be written for a cluster to count as idle. Members commit
// pending writes ten times per second.
const idleAfter = time.Second

// WaitUntilIdle waits until no files are being written on any host.
func (r *Rig) WaitUntilIdle(ctx context.Context) error {
	const patience = 30 * time.Second
	tick := time.NewTicker(idleAfter / 10)
	defer tick.Stop()
	began := time.Now()
	for {
		newest, file, err := r.NewestWrite(ctx)
		if err != nil {
			return err
		}
		if time.Since(newest) >= idleAfter {
			return nil
		}
		if time.Since(began) > patience {
			return fmt.Errorf("the lab does not become idle: %s is written continuously", file)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// NewestWrite returns the file that was written last on any host, and when.
func (r *Rig) NewestWrite(ctx context.Context) (newest time.Time, file string, err error) {
	for _, name := range r.Backend.Hosts() {
		at, written, err := r.Backend.Newest(ctx, name)
		if err != nil {
			return newest, file, fmt.Errorf("inspect the files of %s: %w", name, err)
		}
		if written.After(newest) {
			newest, file = written, at
		}
	}
	return newest, file, nil
}

// Fingerprint hashes every file of every host, except the logs, which an idle member also
// writes.
func (r *Rig) Fingerprint(ctx context.Context) (map[string]string, error) {
	all := map[string]string{}
	hosts := r.Backend.Hosts()
	prints, errs := make([]map[string]string, len(hosts)), make([]error, len(hosts))
	var hashing sync.WaitGroup
	for i, name := range hosts {
		hashing.Go(func() { prints[i], errs[i] = r.Backend.Fingerprint(ctx, name) })
	}
	hashing.Wait()
	for i, name := range hosts {
		if errs[i] != nil {
			return nil, fmt.Errorf("hash the files of %s: %w", name, errs[i])
		}
		for path, sum := range prints[i] {
			all[name+":"+path] = sum
		}
	}
	content, err := os.ReadFile(r.Inventory())
	if err != nil {
		return nil, err
	}
	all["inventory"] = plan.Digest(string(content))
	return all, nil
}

// SaveMemberLogs saves the service logs of every host of the rig.
func SaveMemberLogs(ctx context.Context, d result.Dir, r *Rig) error {
	for _, name := range r.Backend.Hosts() {
		to, err := os.Create(d.Path("members", result.PortableName(name)+".log"))
		if err == nil {
			err = errors.Join(r.Backend.Logs(ctx, name, to), to.Close())
		}
		if err != nil {
			return fmt.Errorf("save the logs of %s: %w", name, err)
		}
	}
	return nil
}

// IsDown reports whether the lab is down, that is, all its hosts are unreachable.
func (r *Rig) IsDown(ctx context.Context) bool {
	return !slices.ContainsFunc(r.Backend.Hosts(), func(name string) bool {
		_, err := r.Backend.Host(name).Look(ctx, host.Question{})
		return !errors.Is(err, host.ErrUnreachable)
	})
}
