package observe

import (
	"context"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
)

// Something that does not answer costs a timeout each time that it is asked. So a run asks it once. From then on
// its observations repeat that failure, and it is tried again in the background until it answers.
// silent_hosts.go applies that to hosts, to their members, and to the connections to them.

// minRetryPause is the shortest pause between two attempts in the background.
const minRetryPause = 500 * time.Millisecond

// A silence is the time in which a host or a member does not answer.
type silence struct {
	last  attempt       // guarded by silences.mu
	ended chan struct{} // closed by an answer, and by the end of the run
}

// An attempt is one to get an answer.
type attempt struct {
	began   time.Time
	failure error // nil if there was any answer, also a refusal
}

// silences are those of a site. They are remembered only between hold and the release of the last holder.
type silences struct {
	mu      sync.Mutex
	holders int
	current *silencePeriod // nil without a holder
}

// A silencePeriod is what the holders share.
type silencePeriod struct {
	ctx     context.Context
	stop    context.CancelFunc
	retries sync.WaitGroup

	open        map[string]*silence  // by host, or by a member's address:port
	silentSince map[string]time.Time // by host; see SilentFor
	hasAnswered map[string]bool      // by host
	failedDials map[hostDial]failedDial
}

// hold begins to remember silences. release forgets them and ends the retries, unless there is another holder.
func (s *silences) hold(ctx context.Context) (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holders++
	if s.current == nil {
		s.current = &silencePeriod{
			open:        map[string]*silence{},
			silentSince: map[string]time.Time{},
			hasAnswered: map[string]bool{},
			failedDials: map[hostDial]failedDial{},
		}
		s.current.ctx, s.current.stop = context.WithCancel(context.WithoutCancel(ctx))
	}
	return sync.OnceFunc(s.release)
}

func (s *silences) release() {
	s.mu.Lock()
	s.holders--
	period, isLast := s.current, s.holders == 0
	if isLast {
		s.current = nil
	}
	s.mu.Unlock()
	if isLast {
		period.stop()
		period.retries.Wait()
	}
}

// with calls f under the lock, if silences are remembered.
func (s *silences) with(f func(*silencePeriod)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != nil {
		f(s.current)
	}
}

// of returns the present state of a silence.
func (s *silences) of(key string) (found silence, isSilent bool) {
	s.with(func(p *silencePeriod) {
		if open := p.open[key]; open != nil {
			found, isSilent = *open, true
		}
	})
	return found, isSilent
}

// begin records a silence, unless it is known. Any answer ends it, so a login that is denied is not repeated in the
// background. timeout is about how long a retry takes.
func (s *silences) begin(key string, first attempt, timeout time.Duration, retry func(context.Context) attempt) {
	s.with(func(p *silencePeriod) {
		if p.open[key] != nil {
			return
		}
		begun := &silence{last: first, ended: make(chan struct{})}
		p.open[key] = begun
		p.retries.Go(func() {
			for {
				pause, goesOn := s.afterRetry(p, key, begun, retry(p.ctx), timeout)
				if !goesOn {
					return
				}
				_ = wait.Sleep(p.ctx, pause) // the next retry then ends at once
			}
		})
	})
}

// afterRetry records its result. Among many silent hosts the pause is longer, so that about ParallelHosts
// attempts are pending at a time.
func (s *silences) afterRetry(p *silencePeriod, key string, open *silence, last attempt,
	timeout time.Duration,
) (pause time.Duration, goesOn bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.open[key] != open {
		return 0, false
	}
	if last.failure == nil || p.ctx.Err() != nil {
		p.end(key)
		return 0, false
	}
	open.last = last
	return max(minRetryPause, timeout*time.Duration(len(p.open))/time.Duration(ParallelHosts())), true
}

func (p *silencePeriod) end(key string) {
	if open := p.open[key]; open != nil {
		delete(p.open, key)
		close(open.ended)
	}
}

// awaitEnd waits until one of some silences has ended, or for a timeout.
func awaitEnd(ctx context.Context, timeout time.Duration, all ...silence) {
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	var waits sync.WaitGroup
	for _, one := range all {
		waits.Go(func() {
			select {
			case <-one.ended:
				stop()
			case <-ctx.Done():
			}
		})
	}
	waits.Wait()
}
