package execute

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// Endpoints returns the client URLs of the members, in the order of Members. They are ports
// on 127.0.0.1 that are forwarded into the lab, so any process can connect to them. A host
// keeps its port for the life of the cluster.
func (c *Cluster) Endpoints() []string { return c.endpointsOf(c.Executor.Members) }

func (c *Cluster) endpointsOf(hosts []string) (urls []string) {
	for _, h := range hosts {
		if f := c.forwarders[h]; f != nil {
			urls = append(urls, c.endpoint(f))
		}
	}
	return urls
}

// ClientConfig returns the configuration for a client of your own: the endpoints, a client
// certificate of the lab's CA, and root's password if authentication is enabled. With hosts,
// it connects to those only. Such a client never leaves the lab, even if it follows the
// URLs of the member list.
func (c *Cluster) ClientConfig(hosts ...string) (clientv3.Config, error) {
	r := c.Executor.Rig
	config := clientv3.Config{DialTimeout: 5 * time.Second, Logger: zap.NewNop()}
	for _, h := range hosts {
		f := c.forwarders[h]
		if f == nil {
			return config, fmt.Errorf("the lab has no host %s; it has %v", h, r.Backend.Hosts())
		}
		config.Endpoints = append(config.Endpoints, c.endpoint(f))
	}
	if len(hosts) == 0 {
		config.Endpoints = c.Endpoints()
	}
	var err error
	if config.TLS, err = r.TLS(); err != nil {
		return config, err
	}
	if password := r.RootPassword(); password != "" {
		config.Username, config.Password = rig.RootUser, password
	}
	// gRPC's default backoff would keep a client away from a recovered member for minutes.
	retry := backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.5, Jitter: 0.2, MaxDelay: 500 * time.Millisecond}
	config.DialOptions = []grpc.DialOption{
		grpc.WithContextDialer(c.dial),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: 2 * time.Second}),
	}
	return config, nil
}

// dial connects to an endpoint, or to the address that a member has in the lab.
func (c *Cluster) dial(ctx context.Context, address string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address)
	for name, f := range c.forwarders {
		if address == f.Listener.Addr().String() || c.Executor.Rig.Address(host) == name {
			return f.Dial(ctx)
		}
	}
	return nil, fmt.Errorf("%s is not an endpoint of the lab", address)
}

// Client returns a client of all members. Run keeps its endpoints up to date, and Close
// closes it. After a change of the CA or of authentication, make a new one from ClientConfig.
// It is nil until a cluster has been created.
func (c *Cluster) Client() *clientv3.Client { return c.client }

// connect makes the client, unless there is one or there is no member.
func (c *Cluster) connect() error {
	switch {
	case len(c.Executor.Members) == 0:
		return nil
	case c.client != nil:
		c.client.SetEndpoints(c.Endpoints()...)
		return nil
	}
	config, err := c.ClientConfig()
	if err == nil {
		c.client, err = clientv3.New(config)
	}
	return err
}

func (c *Cluster) disconnect() (err error) {
	if c.client != nil {
		_ = c.client.Close() // it fails if the user has closed it
	}
	for _, f := range c.forwarders {
		err = errors.Join(err, f.Close())
	}
	return err
}

func (c *Cluster) endpoint(f *rig.Forwarder) string {
	if c.Executor.Rig.PlainHTTP() {
		return "http://" + f.Listener.Addr().String()
	}
	return "https://" + f.Listener.Addr().String()
}
