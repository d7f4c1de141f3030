package pghistory

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/lab/container"
)

const killEtcd = `systemctl disable --quiet etcd
systemctl kill --signal=KILL etcd
systemctl stop etcd`

// strike makes the disaster happen, and returns once every Patroni has noticed it.
func (s *site) strike(ctx context.Context) error {
	if err := s.awaitSteadyState(ctx); err != nil {
		return err
	}
	if s.outage != noOutage {
		if err := s.beginOutage(ctx); err != nil {
			return err
		}
		return s.hideHosts(ctx)
	}
	// etcd must not start at boot: without data, it could found a new cluster.
	const loseData = killEtcd + "\nrm -r /data/etcd/member"
	s.log.Print(disasterWords[s.disaster])
	if s.disaster == powerCut { // before Patroni can shut PostgreSQL down cleanly
		if err := s.crashInstances(ctx); err != nil {
			return err
		}
	}
	err := parallel.Each(s.members, func(m *container.Machine) error {
		_, err := m.Run(ctx, "sh", "-ec", loseData)
		return err
	})
	if err != nil {
		return err
	}
	if err := s.inflictDamage(ctx); err != nil {
		return err
	}
	return parallel.Each(s.allInstances(), func(i *instance) error {
		switch {
		case i.silent:
			return nil
		case s.disaster == powerCut:
			return i.powerCycle(ctx)
		case i.impairment == wipeReplica:
			return i.startPatroni(ctx)
		case i.stopped, i.damage != "":
			return nil
		}
		return await(ctx, stepTimeout, func() error { return i.missesEtcd(ctx) })
	})
}

func (s *site) allInstances() (all []*instance) {
	for _, sc := range s.scopes() {
		all = append(all, sc.instances...)
	}
	return all
}

// awaitSteadyState waits until every Patroni knows of the last event.
func (s *site) awaitSteadyState(ctx context.Context) error {
	now := time.Now()
	if err := await(ctx, stepTimeout, func() error { return s.shop.reachedEtcdAfter(ctx, now) }); err != nil {
		return err
	}
	failsafeCanHold := s.failsafe == on && s.disaster == etcdAlone && s.victim == noHost
	if !failsafeCanHold {
		return nil
	}
	return await(ctx, stepTimeout, func() error { return s.shop.checkFailsafeMembers(ctx) })
}

// checkFailsafeMembers returns an error unless the leader expects exactly the running instances.
func (sc *scope) checkFailsafeMembers(ctx context.Context) error {
	_, body, err := sc.leader.request(ctx, requestTimeout, http.MethodGet, "/failsafe", "")
	if err != nil {
		return err
	}
	var urls map[string]string
	if err := json.Unmarshal(body, &urls); err != nil {
		return fmt.Errorf("read the members of failsafe mode: %w", err)
	}
	for _, i := range sc.instances {
		if _, listed := urls[i.name]; listed != i.runsPatroni() {
			return fmt.Errorf("the members of failsafe mode are still %v", urls)
		}
	}
	return nil
}

func (s *site) crashInstances(ctx context.Context) error {
	return parallel.Each(s.allInstances(), func(i *instance) error {
		if i.stopped {
			return nil
		}
		return i.Signal(ctx, "patroni", "KILL")
	})
}

func (i *instance) powerCycle(ctx context.Context) error {
	if err := i.Power(ctx, false); err != nil {
		return err
	}
	return i.boot(ctx)
}

func (i *instance) boot(ctx context.Context) error {
	i.silent, i.stopped = false, false
	return i.Power(ctx, true)
}

// missesEtcd returns an error until Patroni has entered failsafe mode, or has given up on the leader.
func (i *instance) missesEtcd(ctx context.Context) error {
	state, err := i.state(ctx)
	demoted := state.Unlocked && state.Role != "primary"
	if err != nil || demoted || state.Failsafe {
		return err
	}
	return fmt.Errorf("%s has not noticed the loss of etcd", i.name)
}

func (s *site) inOrder() (all []*instance) {
	for _, n := range s.order {
		all = append(all, s.shop.instances[n-1])
	}
	return all
}

// staggerReturns lets shop's Patronis reach etcd one after the other, each with a head start that
// is enough to win an election. A replica lags until its own head start is over. The function
// that it returns removes the obstacles that remain.
func (s *site) staggerReturns(ctx context.Context) (finish func() error, err error) {
	var waiting []*instance
	for _, i := range s.inOrder() {
		if i.runsPatroni() {
			waiting = append(waiting, i)
		}
	}
	if err := parallel.Each(waiting, func(i *instance) error { return i.block(ctx, etcdTraffic) }); err != nil {
		return nil, err
	}
	staggering, hurry := context.WithCancel(ctx)
	done := make(chan error)
	go func() {
		var errs error
		for _, i := range waiting {
			s.log.Printf("%s may reach etcd", i.name)
			errs = errors.Join(errs, i.unblock(ctx, etcdTraffic))
			i.awaitHeadStart(staggering)
			errs = errors.Join(errs, i.unblock(ctx, replicationTraffic))
		}
		done <- errs
	}()
	return func() error {
		hurry()
		return <-done
	}, nil
}

// awaitHeadStart waits until Patroni has used etcd for three loops. That may never happen, and
// the oracle judges the result.
func (i *instance) awaitHeadStart(ctx context.Context) {
	now := time.Now()
	if await(ctx, commandTimeout, func() error { return i.reachedEtcdAfter(ctx, now) }) != nil {
		return
	}
	end := time.Now().Add(2 * loopWait * time.Second)
	_ = await(ctx, ttl*time.Second, func() error { return i.reachedEtcdAfter(ctx, end) })
}

// bringBack brings back a victim that is meant to return, and starts a stopped Patroni.
func (s *site) bringBack(ctx context.Context) error {
	return parallel.Each(s.shop.instances, func(i *instance) error {
		switch {
		case s.isExpectedBack(i):
			return s.undoDamage(ctx, i)
		case i.stopped && !i.silent:
			s.log.Printf("the Patroni of %s is started", i.name)
			return i.startPatroni(ctx)
		}
		return nil
	})
}
