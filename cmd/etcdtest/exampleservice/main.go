package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// A bug is a mistake that the service makes on purpose.
type bug string

const (
	ignoresLostSession bug = "lost-session"
	ignoresCompaction  bug = "compacted-watch"
	ignoresClosedWatch bug = "closed-watch"
	ignoresNoLeader    bug = "no-leader"
	keepsEndpoints     bug = "fixed-endpoints"
	trustsRevisions    bug = "trusts-revisions"
)

var bugs = []bug{ignoresLostSession, ignoresCompaction, ignoresClosedWatch, ignoresNoLeader, keepsEndpoints, trustsRevisions}

const requestTimeout = time.Second

type service struct {
	client *clientv3.Client
	name   string
	bug    bug
}

func main() {
	mistake := flag.String("bug", "", fmt.Sprint("the mistake to make: one of ", bugs))
	flag.Parse()
	if *mistake != "" && !slices.Contains(bugs, bug(*mistake)) {
		log.Fatalf("there is no bug %q; use one of %v", *mistake, bugs)
	}
	config, err := configFromEnvironment()
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	if err := run(ctx, config, os.Getenv("ETCDRILL_INSTANCE"), bug(*mistake)); err != nil {
		log.Fatal(err)
	}
}

func configFromEnvironment() (config clientv3.Config, err error) {
	config.Endpoints = strings.Split(os.Getenv("ETCDCTL_ENDPOINTS"), ",")
	config.Username, config.Password = os.Getenv("ETCDCTL_USER"), os.Getenv("ETCDCTL_PASSWORD")
	files := transport.TLSInfo{TrustedCAFile: os.Getenv("ETCDCTL_CACERT"), CertFile: os.Getenv("ETCDCTL_CERT"), KeyFile: os.Getenv("ETCDCTL_KEY")}
	if !files.Empty() {
		config.TLS, err = files.ClientConfig() // it reads the certificate again for each connection
	}
	return config, err
}

// run serves until ctx ends.
func run(ctx context.Context, config clientv3.Config, name string, mistake bug) error {
	config.Logger = zap.NewNop()
	// Without keepalives, a watch on a frozen member or a silent connection waits forever.
	config.DialKeepAliveTime = 10 * time.Second
	config.DialKeepAliveTimeout = 2 * time.Second
	if mistake != keepsEndpoints {
		config.AutoSyncInterval = 2 * time.Second
	}
	client, err := clientv3.New(config)
	if err != nil {
		return err
	}
	defer client.Close()
	log.Print("started")
	s := service{client: client, name: name, bug: mistake}
	var tasks sync.WaitGroup
	tasks.Go(func() { s.campaign(ctx) })
	tasks.Go(func() { s.followConfig(ctx) })
	tasks.Wait()
	return nil
}

// pause reports false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
