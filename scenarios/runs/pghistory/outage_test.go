package pghistory

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/lab/container"
)

// An outage takes the place of the disaster, and loses no data of etcd. The operator only follows status.

type (
	outage string
	// A mishap is what happens to Patroni during an outage.
	mishap string
)

const (
	noOutage   outage = "no"
	lostQuorum outage = "quorum"
	noSpace    outage = "nospace"
	lockout    outage = "lockout"
	blackout   outage = "power"

	noMishap      mishap = "none"
	leaderStopped mishap = "stopped"
	leaderKilled  mishap = "killed"
	allRestarted  mishap = "restarted"
	leaderCutOff  mishap = "cut-off"
)

var (
	outageWords = map[outage]string{
		lostQuorum: "Most members of etcd are stopped.",
		noSpace:    "etcd raises NOSPACE.",
		lockout:    "The user of shop loses its role in etcd.",
		blackout:   "All hosts lose power, and etcd does not start at boot.",
	}
	mishapWords = map[mishap]string{
		noMishap:      "Every Patroni keeps running.",
		leaderStopped: "The Patroni of the leader is stopped.",
		leaderKilled:  "The Patroni of the leader is killed, and its PostgreSQL keeps running.",
		allRestarted:  "Every Patroni is restarted.",
		leaderCutOff:  "The Patroni of the leader cannot reach etcd until its key would have expired.",
	}
)

func (h *history) outageDimensions() []dimension {
	return []dimension{
		oneOf("outage", &h.outage, noOutage, lostQuorum, noSpace, lockout, blackout),
		oneOf("patroni", &h.mishap, noMishap, leaderStopped, leaderKilled, allRestarted, leaderCutOff),
		oneOf("abandoned", &h.abandoned, notAbandoned, whenFenced, whenStarted, whenRepaired),
	}
}

// drawOutage replaces the disaster of a history. A replica always lags, so that a wrong promotion loses rows.
func (h *history) drawOutage(random *rand.Rand) {
	for h.outage == noOutage {
		drawValues(random, h.outageDimensions())
	}
	if h.outage == blackout {
		drawValues(random, []dimension{oneOf("patroni", &h.mishap, noMishap, leaderStopped, leaderCutOff)})
	} else if h.mishap == leaderCutOff {
		h.mishap = noMishap
	}
	h.disaster = etcdAlone
	h.victim = noHost
	if h.shape == standby {
		h.shape = twoScopes
	}
	if h.outage == lockout {
		h.auth = on
	}
	switch {
	case h.outage == noSpace || h.outage == lockout: // no member is started
		h.abandoned = notAbandoned
		if h.killed == whenSeeded {
			h.killed = whenPaused
		}
	default:
		h.killed = notKilled
	}
	isLeftOut := func(e event) bool { return e == promotion || slices.Contains(impairments, e) }
	h.events = append(slices.DeleteFunc(h.events, isLeftOut), lagReplica)
}

func (h history) checkOutage() error {
	switch {
	case h.outage == lockout && h.auth == off:
		return errors.New("a lockout needs auth=on")
	case h.outage == noOutage && h.mishap != noMishap:
		return errors.New("the key patroni needs an outage")
	case h.abandoned != notAbandoned && h.outage != lostQuorum && h.outage != blackout:
		return errors.New("the key abandoned needs an outage whose repair starts members")
	case h.outage != noOutage && (h.disaster != etcdAlone || h.victim != noHost):
		return errors.New("an outage has no other disaster and no victim")
	}
	return nil
}

func (s *site) beginOutage(ctx context.Context) error {
	s.log.Print(outageWords[s.outage])
	if err := s.takeEtcdAway(ctx); err != nil {
		return err
	}
	s.log.Print(mishapWords[s.mishap])
	switch s.mishap {
	case leaderStopped:
		return s.shop.leader.shell(ctx, "systemctl stop patroni")
	case leaderKilled:
		return s.shop.leader.shell(ctx, "systemctl kill --kill-whom=main --signal=KILL patroni")
	case leaderCutOff:
		return s.shop.leader.block(ctx, etcdTraffic)
	case allRestarted:
		return parallel.Each(s.allInstances(), func(i *instance) error { return i.shell(ctx, "systemctl restart patroni") })
	}
	return nil
}

func (s *site) takeEtcdAway(ctx context.Context) error {
	switch s.outage {
	case lostQuorum:
		return s.stopMajority(ctx)
	case blackout:
		return s.cutPower(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	etcd, err := s.connectToEtcd(ctx)
	if err != nil {
		return err
	}
	defer etcd.Close()
	if s.outage == lockout {
		_, err := etcd.UserRevokeRole(ctx, s.shop.name, s.shop.name)
		return err
	}
	list, err := etcd.MemberList(ctx)
	if err != nil {
		return err
	}
	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE, MemberID: list.Members[0].ID}
	_, err = pb.NewMaintenanceClient(etcd.ActiveConnection()).Alarm(ctx, alarm)
	return err
}

// stopMajority returns once the leader is demoted, or in failsafe mode.
func (s *site) stopMajority(ctx context.Context) error {
	err := parallel.Each(s.members[:len(s.members)/2+1], func(m *container.Machine) error {
		_, err := m.Run(ctx, "systemctl", "stop", "etcd")
		return err
	})
	if err != nil {
		return err
	}
	return await(ctx, stepTimeout, func() error { return s.shop.leader.missesEtcd(ctx) })
}

// cutPower returns once the hosts have booted. Their Patronis wait for etcd.
func (s *site) cutPower(ctx context.Context) error {
	if err := s.crashInstances(ctx); err != nil {
		return err
	}
	err := parallel.Each(s.members, func(m *container.Machine) error {
		_, err := m.Run(ctx, "sh", "-ec", killEtcd)
		return err
	})
	if err != nil {
		return err
	}
	return parallel.Each(s.allInstances(), func(i *instance) error { return i.powerCycle(ctx) })
}

// reconnectLeader ends the mishap leaderCutOff, or does so at once when the operator is done.
func (o *operator) reconnectLeader(ctx, operating context.Context) error {
	o.awaitAgeOfRepair(operating, 3*ttl/2*time.Second)
	return o.site.shop.leader.unblock(ctx, etcdTraffic)
}

// endOutage follows status, and requires that a primary which has outlasted the outage keeps running.
func (o *operator) endOutage(ctx context.Context) error {
	const startOfPrimary = "SELECT pg_postmaster_start_time()::text WHERE NOT pg_is_in_recovery()"
	s := o.site
	before, _ := s.shop.leader.sql.query(ctx, startOfPrimary) // it is empty if no primary runs
	o.killsAt = s.killed
	operating, done := context.WithCancel(ctx)
	reconnected := make(chan error)
	go func() { reconnected <- o.reconnectLeader(ctx, operating) }()
	booted := make(chan error)
	go func() { booted <- o.bootReplica(ctx, operating) }()
	err := o.abandonRepair(ctx)
	if err == nil {
		err = o.followStatus(ctx)
	}
	done()
	if err := errors.Join(err, <-reconnected, <-booted); err != nil {
		return err
	}
	if s.boots != staysOn {
		s.laggingReplica().silent = false
		if err := o.followStatus(ctx); err != nil {
			return err
		}
	}
	after, _ := s.shop.leader.read(ctx, startOfPrimary)
	// In the other cases, Patroni may demote it before etcdrill has changed anything.
	isSettled := (s.outage == lostQuorum && s.boots == staysOn) || s.mishap == leaderKilled
	if isSettled && len(before) > 0 && !slices.Equal(before, after) {
		o.oracle.report(noDemotion, errors.New(s.shop.leader.name))
	}
	return parallel.Each(s.shop.instances, func(i *instance) error { return i.unblock(ctx, replicationTraffic) })
}
