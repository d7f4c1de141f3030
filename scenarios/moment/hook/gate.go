package hook

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// Applied is the moment when the reply to a membership change has arrived, but the
// procedure has not seen it yet. A change that timed out has this moment too, because it
// may have been applied. One that etcd rejected or postponed does not.
const Applied journal.State = "applied"

// Unheard is the moment when the reply to a change was dropped.
const Unheard journal.State = "unheard"

// Scanned is the moment before a HashKV request for revision 0. No procedure should make such
// a request.
const Scanned journal.State = "scanned"

// A Moment is a point in a run: a kill point, or a record of its journal.
type Moment struct {
	N     int           `json:"n"` // sequence number in the run, from 1
	Step  int           `json:"step,omitempty"`
	Title string        `json:"title,omitempty"` // title of the step
	Host  string        `json:"host,omitempty"`
	State journal.State `json:"state"`

	StepID plan.StepID `json:"step_id,omitempty"`
	// Safeguard is set instead of StepID while the process waits for a safeguard.
	Safeguard string `json:"safeguard,omitempty"`
}

// String describes the moment: "recorded: promote to voter".
func (m Moment) String() string {
	at := ""
	if m.Host != "" {
		at = " on " + m.Host
	}
	return fmt.Sprintf("%s: %s%s", m.State, m.Title, at)
}

// in returns the moment of the same step in another state.
func (m Moment) in(state journal.State) Moment {
	m.State = state
	return m
}

// Reply is the harness's reply to a process that waits at a gate.
type Reply struct {
	// Lose drops the reply to the process's next membership change.
	Lose bool `json:"lose,omitempty"`
}

// A Gate pauses an etcdrill process at every moment of its run, until the harness lets it
// continue. It is the process's end of the connection. A nil Gate does nothing.
//
// If the harness is gone, the process dies: it was started for a test and must not
// continue unsupervised.
type Gate struct {
	mu   sync.Mutex
	conn net.Conn
	enc  *json.Encoder
	dec  *json.Decoder
	n    int
	last Moment // last moment of the current step
	lose atomic.Bool
	// putOff reports that etcd postponed the current change.
	putOff atomic.Bool
}

// EnterGate connects to the gate that listens on a Unix socket.
func EnterGate(socket string) (*Gate, error) {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return nil, fmt.Errorf("connect to the step gate: %w", err)
	}
	return &Gate{conn: conn, enc: json.NewEncoder(conn), dec: json.NewDecoder(conn)}, nil
}

// wait reports a moment to the harness, and blocks until the harness replies.
func (g *Gate) wait(m Moment) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.n++
	m.N = g.n
	var v Reply
	err := g.enc.Encode(m)
	if err == nil {
		err = g.dec.Decode(&v)
	}
	if err != nil {
		_ = unix.Kill(os.Getpid(), unix.SIGKILL)
		select {} // wait for the signal to arrive
	}
	if v.Lose {
		g.lose.Store(true)
	}
	g.last = m
}

// Point is for sop.Runner's Point. A change that etcd postponed counts neither as sent nor
// as answered, so a fault "once answered" applies to the attempt that has an effect.
func (g *Gate) Point(p engine.Point) {
	switch {
	case g == nil:
	case p.State == journal.Sent && g.putOff.Load():
	case p.State == journal.Answered && g.putOff.Swap(false):
	default:
		g.wait(Moment{Step: p.Step, StepID: p.StepID, Title: p.Title, Host: p.Host, State: p.State})
	}
}

// Append implements sop.Journal. It skips records that are also kill points, and records
// outside of steps, except for waits for a safeguard.
func (g *Gate) Append(r journal.Record) error {
	waits := r.State == journal.Waiting && r.Safeguard != ""
	if g == nil || r.State == journal.Recorded || r.State == journal.Answered || r.Step == 0 && !waits {
		return nil
	}
	g.wait(Moment{Step: r.Step, StepID: r.StepID, Safeguard: r.Safeguard, Title: r.Title, Host: r.Host, State: r.State})
	return nil
}

// Unary is a gRPC interceptor that pauses the process between a membership change and its
// reply, and drops the reply on request.
func (g *Gate) Unary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if r, ok := req.(*pb.HashKVRequest); ok && g != nil && r.Revision == 0 {
		g.wait(Moment{State: Scanned})
	}
	err := call(ctx, method, req, reply, cc, opts...)
	if g == nil || !changesMembers(method) {
		return err
	}
	o := plan.Judge(rpctypes.Error(err))
	g.putOff.Store(o == plan.Postponed)
	if o == plan.Rejected || o == plan.Postponed {
		return err
	}
	g.mu.Lock()
	m := g.last
	g.mu.Unlock()
	g.wait(m.in(Applied))
	if err == nil && g.lose.CompareAndSwap(true, false) {
		g.wait(m.in(Unheard))
		return status.Error(codes.DeadlineExceeded, "context deadline exceeded")
	}
	return err
}

// HeldCalls are the gRPC methods whose reply the gate can hold back, by the step that
// calls them. Only these steps have the state Applied.
func HeldCalls() map[plan.StepID]string {
	return map[plan.StepID]string{
		plan.StepAddLearner: "/MemberAdd", plan.StepPromote: "/MemberPromote", plan.StepRemoveMember: "/MemberRemove",
		plan.StepTransferLeader: "/MoveLeader", plan.StepDefragment: "/Defragment", plan.StepCompact: "/Compact", plan.StepCompactAgain: "/Compact",
	}
}

// changesMembers reports whether a call is one of HeldCalls.
func changesMembers(method string) bool {
	for _, name := range HeldCalls() {
		if strings.HasSuffix(method, name) {
			return true
		}
	}
	return false
}
