package monitor

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
)

// A prober asks one host again and again.
type prober struct {
	rig            *rig.Rig
	dial           workload.Dial
	host, endpoint string
	etcd           workload.Etcd
	answers        bool
}

func (p *prober) probe(ctx context.Context) (result probe) {
	result.from, result.sent = p.host, time.Now()
	ctx, stop := context.WithTimeout(ctx, probeWithin)
	defer stop()
	if p.answers {
		if p.answers = p.ask(ctx, &result); p.answers {
			return result
		}
	}
	// gRPC repeats an old error while it connects, so only a connection of our own is proof.
	if result.refused = p.refuses(ctx); !result.refused {
		p.answers = p.ask(ctx, &result)
	}
	return result
}

func (p *prober) refuses(ctx context.Context) bool {
	u, err := url.Parse(p.endpoint)
	if err != nil {
		return false
	}
	conn, err := p.rig.Connector(embedded.Client)(ctx, u.Host)
	if err == nil {
		_ = conn.Close() // nothing was sent
		return false
	}
	return errors.Is(err, syscall.ECONNREFUSED) || strings.Contains(err.Error(), "onnection refused") // SSH forwards only the text
}

// ask reports whether the member answered, if only to deny access.
func (p *prober) ask(ctx context.Context, result *probe) bool {
	var err error
	if p.etcd == nil {
		if p.etcd, err = p.dial(ctx, p.endpoint); err != nil {
			return false
		}
	}
	status, err := p.etcd.Status(ctx, p.endpoint)
	if err != nil {
		result.answered = errors.Is(err, rpctypes.ErrUserEmpty) || errors.Is(err, rpctypes.ErrPermissionDenied)
		return result.answered
	}
	result.answered, result.cluster, result.raftIndex = true, status.Header.ClusterId, status.RaftIndex
	result.term, result.leader = status.RaftTerm, status.Leader
	if list, err := p.etcd.MemberList(ctx, clientv3.WithSerializable()); err == nil { // a learner has none
		result.members = list.Members
	}
	return true
}

func (p *prober) close() {
	if p.etcd != nil {
		_ = p.etcd.Close() // it has only read
	}
}
