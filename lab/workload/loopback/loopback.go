// Package loopback runs an etcd cluster inside this process, on loopback addresses, without
// TLS. It is used to test workloads and checkers. Members stop and start quickly, and nothing
// outlives the process.
//
// The cluster is not a lab. It has no hosts and none of the files that procedures use. The
// only fault that it supports is a stopped member.
package loopback

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
)

// Raft timing in milliseconds. It is short enough for tests and long enough for a busy
// machine.
const (
	tick     = 50
	election = 500
)

// A Cluster is an etcd cluster whose members run in this process.
type Cluster struct {
	members []*member
}

type member struct {
	config embed.Config
	etcd   *embed.Etcd // nil while stopped
}

// Start starts a cluster of n members with their data under dir. Member i is named m<i>. The
// host must be a loopback address. An address that no other process uses (such as 127.x.y.z
// derived from the process ID) prevents other processes from taking the reserved ports before
// etcd listens on them. If another cluster in this process takes one, Start retries.
func Start(ctx context.Context, dir, host, token string, n int) (*Cluster, error) {
	const tries = 3
	for try := 1; ; try++ {
		c, err := start(ctx, filepath.Join(dir, strconv.Itoa(try)), host, token, n)
		if err == nil || try == tries || !errors.Is(err, syscall.EADDRINUSE) {
			return c, err
		}
	}
}

func start(ctx context.Context, dir, host, token string, n int) (*Cluster, error) {
	urls, err := reserve(host, 2*n)
	if err != nil {
		return nil, err
	}
	var initial []string
	for i := range n {
		initial = append(initial, fmt.Sprintf("m%d=%s", i, urls[2*i].String()))
	}
	c := &Cluster{}
	for i := range n {
		config := embed.NewConfig()
		config.Name = fmt.Sprintf("m%d", i)
		config.Dir = filepath.Join(dir, config.Name)
		config.ListenPeerUrls = []url.URL{urls[2*i]}
		config.AdvertisePeerUrls = []url.URL{urls[2*i]}
		config.ListenClientUrls = []url.URL{urls[2*i+1]}
		config.AdvertiseClientUrls = []url.URL{urls[2*i+1]}
		config.InitialCluster = strings.Join(initial, ",")
		config.InitialClusterToken = token
		config.TickMs, config.ElectionMs = tick, election
		config.UnsafeNoFsync = true // the data is not needed after the process exits
		config.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
		c.members = append(c.members, &member{config: *config})
	}
	if err := c.startAll(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// startAll starts the members in parallel, because none is ready before there is a quorum.
func (c *Cluster) startAll(ctx context.Context) error {
	failed := make(chan error, len(c.members))
	for _, m := range c.members {
		go func() { failed <- m.start(ctx) }()
	}
	var err error
	for range c.members {
		err = errors.Join(err, <-failed)
	}
	return err
}

func (m *member) start(ctx context.Context) error {
	config := m.config
	e, err := embed.StartEtcd(&config)
	if err != nil {
		return fmt.Errorf("start member %s: %w", config.Name, err)
	}
	m.etcd = e
	select {
	case <-e.Server.ReadyNotify():
		return nil
	case err := <-e.Err():
		return fmt.Errorf("start member %s: %w", config.Name, err)
	case <-ctx.Done():
		return fmt.Errorf("start member %s: %w", config.Name, ctx.Err())
	}
}

// Endpoint returns the client URL of member i.
func (c *Cluster) Endpoint(i int) string { return c.members[i].config.AdvertiseClientUrls[0].String() }

// Endpoints returns the client URLs of all members.
func (c *Cluster) Endpoints() []string {
	var all []string
	for i := range c.members {
		all = append(all, c.Endpoint(i))
	}
	return all
}

// PeerURLs returns the peer URLs of all members.
func (c *Cluster) PeerURLs() []string {
	var all []string
	for _, m := range c.members {
		all = append(all, m.config.AdvertisePeerUrls[0].String())
	}
	return all
}

// Leader returns the index of the leader, or -1 if there is none.
func (c *Cluster) Leader() int {
	for i, m := range c.members {
		if m.etcd != nil && m.etcd.Server.Leader() == m.etcd.Server.MemberID() {
			return i
		}
	}
	return -1
}

// Stop stops member i gracefully.
func (c *Cluster) Stop(i int) {
	if e := c.members[i].etcd; e != nil {
		e.Close()
		c.members[i].etcd = nil
	}
}

// Restart starts a stopped member with its existing data, and returns when the member has
// rejoined the cluster.
func (c *Cluster) Restart(ctx context.Context, i int) error { return c.members[i].start(ctx) }

// Close stops all members without a graceful shutdown. In a graceful shutdown, the last leader
// would spend seconds trying to transfer its leadership.
func (c *Cluster) Close() {
	var stopping sync.WaitGroup
	for i, m := range c.members {
		if m.etcd == nil {
			continue
		}
		stopping.Go(func() {
			m.etcd.Server.HardStop()
			c.Stop(i)
		})
	}
	stopping.Wait()
}

// reserve finds n free ports. It keeps each open until it has found all, so that they are
// distinct.
func reserve(host string, n int) ([]url.URL, error) {
	var urls []url.URL
	for range n {
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			return nil, fmt.Errorf("reserve a port: %w", err)
		}
		defer l.Close()
		urls = append(urls, url.URL{Scheme: "http", Host: l.Addr().String()})
	}
	return urls, nil
}

// Host returns a loopback address for Start that is derived from the process ID.
func Host() string {
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 64+pid>>16&63, pid>>8&255, max(pid&255, 1))
}
