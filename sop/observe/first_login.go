package observe

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Without a quorum, each second of the first observation is a second without writes, and a login takes ten to time
// out. The other hosts find out sooner that a member's host is dead. Its login goes on in the background, so a
// host that was only slow becomes readable, and no data is given up before Observer.SilenceLimit.

var errDeadForAll = fmt.Errorf("%w: ssh has not connected yet, and another host gets no answer from it either", host.ErrUnreachable)

// connectUnlessDead waits for the login on a host, or until another host has failed to connect to it.
func (in *inspection) connectUnlessDead(ctx context.Context, conn host.Host) error {
	name := in.spec.Name
	_, hasLogin := conn.(host.Connector)
	_, isMember := in.v.Wanted.Host(name)
	report := view.ReportOn(in.last, name)
	showsLife := report.Answers() || report.FailedWith(view.FailedRefused)
	mayBeDead := isMember && in.known.Taken.IsZero() && !showsLife
	if !hasLogin || !mayBeDead || in.last.Linear {
		in.connect(ctx, conn)
		return nil
	}

	const pollDelay = 100 * time.Millisecond
	address := view.WithoutScheme(in.v.PeerURL(name))
	login, stop := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for wait.Sleep(login, pollDelay) == nil {
			if in.hasFailedDialTo(address) {
				stop(errDeadForAll)
			}
		}
	})
	in.connect(login, conn)
	stop(nil)
	watching.Wait()
	if !errors.Is(context.Cause(login), errDeadForAll) {
		return nil
	}
	in.beginSilence(name, conn, in.result.Taken, errDeadForAll)
	return errDeadForAll
}

// hasFailedDialTo reports whether a host has got no answer from an address. A refusal is an answer.
func (s *Observer) hasFailedDialTo(address string) (hasFailed bool) {
	s.silences.with(func(p *silencePeriod) {
		for dial := range p.failedDials {
			hasFailed = hasFailed || dial.address == address
		}
	})
	return hasFailed
}
