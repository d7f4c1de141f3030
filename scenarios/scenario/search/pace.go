package search

import "context"

// A Pace limits how many trials run in parallel.
type Pace struct {
	// Ahead is how many clusters are prepared before a trial needs them. Preparing one mostly waits.
	Ahead  int
	Always int // so many trials may run however busy the machine is
	Most   int // the most trials that run at a time
	// HasRoom observes the machine for a moment, and reports whether it can take another trial.
	HasRoom func(context.Context) bool
}

// A Cluster is ready for one trial. Either Run or Discard must be called, once.
type Cluster interface {
	// Run returns the status NotTried if ctx has cut the trial short.
	Run(ctx context.Context, t Trial) Outcome
	Discard()
}

// A pool prepares clusters in the background. It belongs to one goroutine.
type pool struct {
	prepare func() Cluster
	ready   chan Cluster
	size    int // the clusters that are ready or being prepared
}

// fill starts to prepare clusters until the pool has so many.
func (p *pool) fill(size int) {
	for ; p.size < size; p.size++ {
		go func() { p.ready <- p.prepare() }()
	}
}

// take waits for a cluster. It returns nil if ctx ends first.
func (p *pool) take(ctx context.Context) Cluster {
	if ctx.Err() != nil {
		return nil
	}
	p.fill(1)
	select {
	case c := <-p.ready:
		p.size--
		return c
	case <-ctx.Done():
		return nil
	}
}

// putBack returns the cluster that was taken last.
func (p *pool) putBack(c Cluster) {
	p.size++
	p.ready <- c
}

// discard removes all clusters.
func (p *pool) discard() {
	for ; p.size > 0; p.size-- {
		(<-p.ready).Discard()
	}
}
