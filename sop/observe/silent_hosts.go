package observe

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A dead host can delay an observation in three ways: by its login, by the query of its member, and by the
// connections that other hosts try to it. While it is silent, each of them is waited for once.

// RememberSilence makes a silent host cost one timeout, until forget is called. Calls may be nested.
func (s *Observer) RememberSilence(ctx context.Context) (forget func()) {
	return s.silences.hold(etcdclient.ForbidChanges(ctx))
}

// SilenceLimit is how long a host must have been silent before a run gives up data because of that. It allows for
// two logins that time out.
func (s *Observer) SilenceLimit() time.Duration { return 2*s.Deadlines[plan.Connecting] + time.Second }

// SilentFor returns the time since a host fell silent, if no question has got an answer since. A host that has only
// refused logins has not been silent.
func (s *Observer) SilentFor(name string) (_ time.Duration, wasSilent bool) {
	var since time.Time
	s.silences.with(func(p *silencePeriod) { since, wasSilent = p.silentSince[name] })
	return s.Now().Sub(since), wasSilent
}

func (s *Observer) isSilent(name string) bool {
	_, isSilent := s.silences.of(name)
	return isSilent
}

// AwaitAnswer waits until one of the silent hosts among some answers, or for a timeout.
func (s *Observer) AwaitAnswer(ctx context.Context, timeout time.Duration, names ...string) {
	var all []silence
	for _, name := range names {
		if open, isSilent := s.silences.of(name); isSilent {
			all = append(all, open)
		}
	}
	awaitEnd(ctx, timeout, all...)
}

// askHost puts a question to a host. If the host is silent, it returns the last failure at once.
func (s *Observer) askHost(ctx context.Context, name string, h host.Host, q host.Question,
	timeout time.Duration,
) (host.Facts, error) {
	if open, isSilent := s.silences.of(name); isSilent {
		return host.Facts{}, open.last.failure
	}
	began := s.Now()
	s.connect(ctx, outsideTurn(h)) // again, if the site has more hosts than connections
	return s.askConnected(ctx, name, h, q, timeout, began)
}

// askConnected asks even a silent host, and records whether it answers. The attempt to connect began at since.
func (s *Observer) askConnected(ctx context.Context, name string, h host.Host, q host.Question,
	timeout time.Duration, since time.Time,
) (host.Facts, error) {
	limited, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	known := s.knownDials(name, q.Dial)
	q.Dial = slices.DeleteFunc(slices.Clone(q.Dial), func(address string) bool { return known[address] != "" })
	facts, err := h.Look(limited, q)
	switch {
	case err == nil:
		s.recordAnswer(name, facts.Dials)
		if len(known) > 0 {
			facts.Dials = view.MergeFacts(known, facts.Dials)
		}
	case ctx.Err() == nil && isSilence(limited, err):
		s.beginSilence(name, outsideTurn(h), since, err)
		if !errors.Is(err, os.ErrDeadlineExceeded) { // it may have been busy with this question only
			s.AwaitAnswer(ctx, s.Deadlines[plan.Looking], name)
		}
	}
	return facts, err
}

// isSilence reports whether a question with a timeout has failed without any answer of the host.
func isSilence(limited context.Context, err error) bool {
	hasTimedOut := limited.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded)
	return hasTimedOut && errors.Is(err, host.ErrUnreachable)
}

func (s *Observer) beginSilence(name string, h host.Host, since time.Time, failure error) {
	s.silences.with(func(p *silencePeriod) { p.silentSince[name] = cmp.Or(p.silentSince[name], since) })
	s.silences.begin(name, attempt{since, failure}, s.Deadlines[plan.Connecting], func(ctx context.Context) attempt {
		began := s.Now()
		s.connect(ctx, h)
		limited, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
		defer stop()
		if _, err := h.Look(limited, host.Question{}); isSilence(limited, err) {
			return attempt{began, err}
		}
		return attempt{began: began}
	})
}

// silenceOf returns the attempt that stands for a silent host in an observation. A step asks its own host if
// that has answered before, so that a short interruption does not end the run.
func (s *Observer) silenceOf(name string, scope view.Scope) (last attempt, isSilent bool) {
	s.silences.with(func(p *silencePeriod) {
		isNeededByStep := scope.Host == name && p.hasAnswered[name]
		if open := p.open[name]; open != nil && !isNeededByStep {
			last = open.last
		}
	})
	return last, last.failure != nil
}

// A hostDial is a connection that a host tries.
type hostDial struct{ from, address string }

// A failedDial is one that got no answer.
type failedDial struct {
	problem string
	at      time.Time
}

// recordAnswer ends the silence of a host, and records the results of its connections.
func (s *Observer) recordAnswer(name string, dials map[string]string) {
	s.silences.with(func(p *silencePeriod) {
		p.end(name)
		delete(p.silentSince, name)
		p.hasAnswered[name] = true
		for address, problem := range dials {
			if view.HostFailedWith(problem, view.FailedNoAnswer) {
				p.failedDials[hostDial{name, address}] = failedDial{problem, s.Now()}
			} else {
				delete(p.failedDials, hostDial{name, address})
			}
		}
	})
}

// knownDials returns the results that a host need not get again: it could not connect to a silent host lately.
// They expire, because the other hosts may reach that host again while the admin host does not.
func (s *Observer) knownDials(from string, addresses []string) map[string]string {
	known := map[string]string{}
	if len(addresses) == 0 {
		return known
	}
	owners := peerOwners(s.LastObservation())
	s.silences.with(func(p *silencePeriod) {
		for _, address := range addresses {
			failed, hasFailed := p.failedDials[hostDial{from, address}]
			if hasFailed && p.open[owners[address]] != nil && s.Now().Sub(failed.at) < s.SilenceLimit() {
				known[address] = failed.problem
			}
		}
	})
	return known
}

// peerOwners returns the hosts of the members by their peer address:port.
func peerOwners(v view.View) map[string]string {
	owners := map[string]string{}
	for _, h := range v.Wanted.Hosts {
		owners[view.WithoutScheme(v.PeerURL(h.Name))] = h.Name
	}
	return owners
}

// askAboutSilentMembers has a host try the peer ports of members that do not answer, and whose hosts have not
// answered yet. A later observation would try them anyway, and now the timeouts run at the same time.
func (s *Observer) askAboutSilentMembers(q *host.Question, v, last view.View, from string) {
	for _, l := range last.Looks {
		isUninspected := l.Host != "" && l.Host != from && last.HostOrZero(l.Host).Taken.IsZero()
		if l.Answers() || !isUninspected {
			continue
		}
		address := view.WithoutScheme(v.PeerURL(l.Host))
		s.silences.with(func(*silencePeriod) {
			if !slices.Contains(q.Dial, address) {
				q.Dial = append(q.Dial, address)
			}
		})
	}
}

// isSilentForAll reports whether a host answers neither the admin host nor another host. Its member is not just slow.
func (s *Observer) isSilentForAll(name string) bool {
	if !s.isSilent(name) {
		return false
	}
	last := s.LastObservation()
	address := view.WithoutScheme(last.PeerURL(name))
	return slices.ContainsFunc(last.Hosts, func(h view.HostView) bool {
		return view.HostFailedWith(h.Facts.Dials[address], view.FailedNoAnswer)
	})
}

// silenceOfMember returns the failure that stands for a member on a silent host, or nil if it is to be asked.
// A member that answers is asked as usual, whatever its host does.
func (s *Observer) silenceOfMember(t memberTarget, scope view.Scope) error {
	name := cmp.Or(t.host, view.HostOfURL(t.endpoint))
	getsMoreTime := scope.AllowsSlowMembers && !s.isSilentForAll(name)
	if !s.isSilent(name) || getsMoreTime {
		return nil
	}
	address := view.WithoutScheme(t.endpoint)
	if missed, hasTimedOut := s.lastTimeout(t.endpoint); hasTimedOut && s.Now().Sub(missed.at) < s.SilenceLimit() {
		retry := func(ctx context.Context) attempt { return attempt{s.Now(), s.retryMember(ctx, t.endpoint)} }
		s.silences.begin(address, attempt{missed.at, missed.failure}, s.Deadlines[plan.Looking], retry)
	}
	open, _ := s.silences.of(address)
	return open.last.failure
}

// retryMember returns the failure of a member that still times out, or to which there is no route.
func (s *Observer) retryMember(ctx context.Context, endpoint string) error {
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	c, err := s.MemberConn(ctx, endpoint)
	if err == nil {
		_, err = c.Status(ctx)
	}
	if err != nil && (ctx.Err() != nil || hasNoConnection(err)) {
		return err
	}
	s.clearTimeout(endpoint)
	return nil
}

// hasNoConnection reports whether an attempt to connect has got no answer. gRPC repeats that error at once, but a
// new connection to the same address would wait again.
func hasNoConnection(err error) bool {
	return view.Look{Problem: err.Error()}.FailedWith(view.FailedDial) && view.HostFailedWith(err.Error(), view.FailedNoAnswer)
}
