package search

import (
	"context"
	"sync"
	"sync/atomic"
)

// A Pace limits how many trials run in parallel. A trial first prepares its cluster, which mostly
// waits. It then waits for its turn, so that it starts as soon as the machine has room.
type Pace struct {
	Labs   int // the most trials that exist at a time
	Ahead  int // the most trials that prepare their cluster or wait for their turn
	Always int // so many trials may run however busy the machine is
	// HasRoom observes the machine for a moment, and reports whether it can take another trial.
	HasRoom func(context.Context) bool
}

// A pacer enforces Ahead and Always.
type pacer struct {
	Pace
	ahead     chan struct{}
	admitting sync.Mutex // so that each observation admits one trial
	running   atomic.Int32
}

func newPacer(p Pace) *pacer { return &pacer{Pace: p, ahead: make(chan struct{}, p.Ahead)} }

// pace calls trial when it may prepare its cluster. The function prepared returns when it may run.
// A trial may call that again, or not at all.
func (p *pacer) pace(ctx context.Context, trial func(prepared func())) {
	p.ahead <- struct{}{}
	admitted := false
	trial(func() {
		if !admitted {
			p.admit(ctx)
			admitted = true
			<-p.ahead
		}
	})
	if admitted {
		p.running.Add(-1)
	} else {
		<-p.ahead
	}
}

func (p *pacer) admit(ctx context.Context) {
	p.admitting.Lock()
	defer p.admitting.Unlock()
	for ctx.Err() == nil && int(p.running.Load()) >= p.Always {
		if p.HasRoom(ctx) {
			break
		}
	}
	p.running.Add(1)
}
