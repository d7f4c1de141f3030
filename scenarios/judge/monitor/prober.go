package monitor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// loginEvery limits the rejected logins, each of which costs a member much CPU time.
const loginEvery = time.Second

// A prober asks one host again and again.
type prober struct {
	rig            *rig.Rig
	meter          *starvation.Meter
	dial           workload.Dial
	host, endpoint string
	etcd           workload.Etcd
	answers        bool
	rejected       time.Time    // when the member last rejected the login
	members        []*pb.Member // the last list on this connection
	listedAt       uint64       // the applied index before that list

	lastList *atomic.Pointer[memberList] // shared by the probers of all hosts
}

// A logPosition says which entries a member has applied.
type logPosition struct{ cluster, term, applied uint64 }

// A memberList is what a member has listed after it reported a position.
type memberList struct {
	at      logPosition
	members []*pb.Member
}

func (p *prober) probe(ctx context.Context) (result probe) {
	result.from, result.sent = p.host, time.Now()
	ctx, stop := context.WithTimeout(ctx, p.meter.Stretch(probeWithin))
	defer stop()
	if p.answers {
		if p.answers = p.ask(ctx, &result); p.answers {
			return result
		}
	}
	p.close() // after an outage, TCP would retransmit on the old connection only seconds later
	// gRPC repeats an old error while it connects, so only a connection of our own is proof.
	if result.refused = p.refuses(ctx); !result.refused {
		p.answers = p.ask(ctx, &result)
	}
	result.timedOut = !result.answered && !result.refused && time.Since(result.sent) >= probeWithin
	return result
}

func (p *prober) refuses(ctx context.Context) bool {
	conn, err := p.rig.OpenClientPort(ctx, embedded.Client, p.endpoint)
	if err == nil {
		_ = conn.Close() // nothing was sent
		return false
	}
	return errors.Is(err, syscall.ECONNREFUSED) || strings.Contains(err.Error(), "onnection refused") // SSH forwards only the text
}

// ask reports whether the member answered, if only to deny access.
func (p *prober) ask(ctx context.Context, result *probe) bool {
	if result.answered = time.Since(p.rejected) < loginEvery; result.answered {
		return true
	}
	status, err := p.status(ctx)
	if result.answered = workload.IsLoginRejected(err); result.answered {
		p.rejected = time.Now()
		p.close() // the next connection may have another login
	}
	if err != nil {
		return result.answered
	}
	result.leads = status.Leader == status.Header.MemberId
	result.answered, result.cluster, result.raftIndex = true, status.Header.ClusterId, status.RaftIndex
	result.term, result.leader = status.RaftTerm, status.Leader
	if p.members == nil || status.RaftAppliedIndex != p.listedAt { // only an entry changes the list
		p.listedAt = status.RaftAppliedIndex
		p.list(ctx, logPosition{result.cluster, result.term, p.listedAt})
	}
	result.members = p.members
	return true
}

func (p *prober) status(ctx context.Context) (_ *clientv3.StatusResponse, err error) {
	if p.etcd == nil {
		if p.etcd, err = p.dial(ctx, p.endpoint); err != nil {
			return nil, err
		}
	}
	return p.etcd.Status(ctx, p.endpoint)
}

// list updates the member list. It sends no request if another member at the same position has
// just shown that the list is unchanged.
func (p *prober) list(ctx context.Context, at logPosition) {
	last := p.lastList.Load()
	if p.members != nil && last != nil && last.at == at && slices.EqualFunc(last.members, p.members, sameMember) {
		return
	}
	p.members = nil
	if list, err := p.etcd.MemberList(ctx, clientv3.WithSerializable()); err == nil { // a learner has none
		p.members = list.Members
		p.lastList.Store(&memberList{at, list.Members})
	}
}

func sameMember(a, b *pb.Member) bool { return proto.Equal(a, b) }

func (p *prober) close() {
	if p.etcd != nil {
		_ = p.etcd.Close() // it has only read
		p.etcd, p.members = nil, nil
	}
}
