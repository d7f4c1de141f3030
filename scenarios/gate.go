package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"google.golang.org/grpc"

	"github.com/etcdrill/etcdrill/scenarios/internal/hook"
	"github.com/etcdrill/etcdrill/sop"
)

// Applied is the moment when the reply to a membership change has arrived, but the
// procedure has not seen it yet. A change that timed out has this moment too, because it
// may have been applied. One that etcd rejected or postponed does not.
const Applied sop.State = hook.Applied

// Unheard is the moment when the reply to a change was dropped.
const Unheard sop.State = hook.Unheard

// Scanned is the moment before a HashKV request for revision 0. No procedure should make such
// a request.
const Scanned sop.State = hook.Scanned

// A Moment is a point in a run: a kill point, or a record of its journal.
type Moment struct {
	N     int       `json:"n"` // sequence number in the run, from 1
	Step  int       `json:"step,omitempty"`
	Title string    `json:"title,omitempty"` // title of the step
	Host  string    `json:"host,omitempty"`
	State sop.State `json:"state"`

	StepID sop.StepID `json:"step_id,omitempty"`
	// Safeguard is set instead of StepID while the process waits for a safeguard.
	Safeguard string `json:"safeguard,omitempty"`
}

// stepName returns the name of the moment's step in At.Step. The title is used only for a
// process that sends no ID, such as a binary of the first release.
func (m Moment) stepName() string {
	if name := cmp.Or(string(m.StepID), m.Safeguard); name != "" {
		return name
	}
	id, _ := sop.StepIDOfTitle(m.Title)
	return cmp.Or(string(id), m.Title)
}

// String describes the moment: "recorded: promote to voter".
func (m Moment) String() string {
	at := ""
	if m.Host != "" {
		at = " on " + m.Host
	}
	return fmt.Sprintf("%s: %s%s", m.State, m.Title, at)
}

// A Gate pauses an etcdrill process at every moment of its run, until the harness lets it
// continue. It is the process's end of the connection. A nil Gate does nothing.
//
// If the harness is gone, the process dies: it was started for a test and must not
// continue unsupervised.
type Gate struct{ gate *hook.Gate }

// EnterGate connects to the gate that listens on a Unix socket.
func EnterGate(socket string) (*Gate, error) {
	g, err := hook.EnterGate(socket)
	if err != nil {
		return nil, err
	}
	return &Gate{g}, nil
}

func (g *Gate) unwrap() *hook.Gate {
	if g == nil {
		return nil
	}
	return g.gate
}

// Point is for sop.Runner's Point.
func (g *Gate) Point(p sop.Point) { g.unwrap().Point(p) }

// Append implements sop.Journal.
func (g *Gate) Append(r sop.Record) error { return g.unwrap().Append(r) }

// Unary is a gRPC interceptor that pauses the process between a membership change and its
// reply, and drops the reply on request.
func (g *Gate) Unary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return g.unwrap().Unary(ctx, method, req, reply, cc, call, opts...)
}

// KillPoints returns a test hook for sop.Runner's Point. The hook kills this process with
// SIGKILL at the kill point with the number at, and appends a line of JSON to the file at
// path for each point that it reaches. Either may be empty; if both are, the hook is nil.
// Write errors are printed.
func KillPoints(at, path string, tell io.Writer) (func(sop.Point), error) {
	return hook.KillPoints(at, path, tell)
}
