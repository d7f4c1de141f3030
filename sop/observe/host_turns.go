package observe

import (
	"context"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The lane of each PostgreSQL cluster reads all instances on its hosts. Where many clusters share a host, those
// reads would overload it, and run into each other's timeouts. So such a host is read in turns. All callers that
// wait for it get the next turn together, and the host answers each of their questions once.
//
// No answer is older than the request for it, because nobody joins a turn that has begun.

// A hostQueue has the turns on one host.
type hostQueue struct {
	running parallel.Semaphore // held during a turn

	mu      sync.Mutex
	waiting *turn // nil if no caller waits
}

// A turn is the time in which some callers read a host.
type turn struct {
	begun   chan struct{}
	callers int // guarded by hostQueue.mu

	asking  parallel.Semaphore // held during a question; it guards the fields below
	answers []hostAnswer
	silence error // of a question that has timed out
}

type hostAnswer struct {
	question host.Question
	facts    host.Facts
	err      error
}

// awaitTurnOn returns a nil turn at once, unless the host has several instances. A silent host has none.
func (s *Observer) awaitTurnOn(h view.HostView) (_ *turn, leave func()) {
	if len(h.PatroniInstances()) < 2 {
		return nil, func() {}
	}
	stored, _ := s.hostQueues.LoadOrStore(h.Name, &hostQueue{running: make(parallel.Semaphore, 1)})
	queue := stored.(*hostQueue)
	t, isFirst := queue.join()
	if isFirst {
		queue.begin(t)
	}
	<-t.begun
	return t, func() { queue.leave(t) }
}

func (q *hostQueue) join() (_ *turn, isFirst bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == nil {
		q.waiting = &turn{begun: make(chan struct{}), asking: make(parallel.Semaphore, 1)}
	}
	q.waiting.callers++
	return q.waiting, q.waiting.callers == 1
}

func (q *hostQueue) begin(t *turn) {
	q.running.Acquire()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = nil
	close(t.begun)
}

func (q *hostQueue) leave(t *turn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	t.callers--
	if t.callers == 0 {
		q.running.Release()
	}
}

// A hostInTurn is a host whose answers are shared by the callers of a turn.
type hostInTurn struct {
	host.Host
	look func(host.Question) (host.Facts, error)
}

// Look leaves the timeout to the turn, so that the wait for other questions does not count.
func (h hostInTurn) Look(_ context.Context, q host.Question) (host.Facts, error) { return h.look(q) }

// inTurn returns a host for the questions of a turn, which may be nil. Each question has a whole timeout, from
// the time at which it is sent. So a slow host is waited for as long as it answers.
func (s *Observer) inTurn(ctx context.Context, t *turn, conn host.Host) host.Host {
	if t == nil {
		return conn
	}
	return hostInTurn{Host: conn, look: func(q host.Question) (host.Facts, error) {
		t.asking.Acquire()
		defer t.asking.Release()
		if at := slices.IndexFunc(t.answers, func(a hostAnswer) bool { return ask.SameQuestion(a.question, q) }); at >= 0 {
			return t.answers[at].facts, t.answers[at].err
		}
		if t.silence != nil {
			return host.Facts{}, t.silence
		}
		limited, stop := context.WithTimeout(ctx, s.timeoutOf(q))
		defer stop()
		facts, err := conn.Look(limited, q)
		if ctx.Err() != nil {
			return facts, err // that concerns only this caller
		}
		if isSilence(limited, err) {
			t.silence = err
		}
		t.answers = append(t.answers, hostAnswer{question: q, facts: facts, err: err})
		return facts, err
	}}
}

// outsideTurn undoes inTurn, for questions that may come after the turn.
func outsideTurn(h host.Host) host.Host {
	if shared, isInTurn := h.(hostInTurn); isInTurn {
		return shared.Host
	}
	return h
}
