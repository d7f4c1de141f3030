package fault

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A hostState has the state of host a, and of its link to b.
type hostState struct {
	host.Host
	isOff, isDown, isPaused bool
	rule                    netswitch.Rule
}

// labOfOneHost keeps the method Host apart from the embedded field.
type labOfOneHost struct{ *hostState }

func (l labOfOneHost) Host(string) host.Host { return l.hostState }

func (l *hostState) Look(context.Context, host.Question) (host.Facts, error) {
	if l.isOff {
		return host.Facts{}, host.ErrUnreachable
	}
	unit := host.Unit{Load: "loaded", Path: config.UnitPath, Active: "active", PID: 7}
	if l.isDown {
		unit = host.Unit{Load: "loaded", Path: config.UnitPath, Active: "inactive"}
	}
	return host.Facts{Units: map[string]host.Unit{config.UnitName: unit}}, nil
}

func (l *hostState) Do(_ context.Context, a host.Act) error {
	l.isDown = a.(host.Systemctl).Verb == host.Stop
	return nil
}

func (l *hostState) Member(_ context.Context, _ string, sig syscall.Signal) error {
	l.isPaused = sig == syscall.SIGSTOP
	return nil
}

func (l *hostState) Power(_ context.Context, _ string, on bool) error {
	l.isOff = !on
	return nil
}

func (l *hostState) Link(_ context.Context, _, _ string, rule netswitch.Rule) error {
	l.rule = rule
	return nil
}

func (l *hostState) Counters(context.Context) (map[netswitch.Link]netswitch.Counter, error) {
	return nil, nil
}

// silentCast has members that never answer.
type silentCast struct{ Cast }

func (silentCast) Answers(context.Context, string) error { return errors.New("no answer") }

func TestRemovingOneFaultLeavesTheOther(t *testing.T) {
	slow := netswitch.Rule{Delay: time.Second}
	cut, delay := Cut(Leader, Follower), Degrade(Leader, Follower, slow)
	for name, c := range map[string]struct {
		first, second Fault
		afterFirst    hostState // once the first is removed
	}{
		"a cut, then a delay":       {cut, delay, hostState{rule: slow}},
		"a delay, then a cut":       {delay, cut, hostState{rule: netswitch.Rule{Cut: true}}},
		"two pauses":                {Pause(Leader), Pause(Leader), hostState{isPaused: true}},
		"two crashes":               {Crash(Leader), Crash(Leader), hostState{isDown: true}},
		"two power cuts":            {PowerOff(Leader), PowerOff(Leader), hostState{isOff: true}},
		"a crash, then a power cut": {Crash(Leader), PowerOff(Leader), hostState{isOff: true, isDown: true}},
	} {
		lab := &hostState{}
		g := &Ground{Lab: labOfOneHost{lab}, Cast: silentCast{troupe("a", "b")}}
		first, err := Strike(t.Context(), g, c.first)
		require.NoError(t, err, name)
		second, err := Strike(t.Context(), g, c.second)
		require.NoError(t, err, name)
		require.Equal(t, first.Fault.Band() == Network, lab.rule.Cut, name)

		require.NoError(t, first.Heal(t.Context()), name)
		require.Equal(t, c.afterFirst, *lab, name)
		require.NoError(t, second.Heal(t.Context()), name)
		require.Zero(t, *lab, name)
		require.NotZero(t, first.Mended, name)
	}
}

func TestEarlierFaultMasksALaterOne(t *testing.T) {
	for _, pair := range [][2]Fault{{Crash(Leader), Pause(Leader)}, {PowerOff(Leader), PowerCycle(Leader)}} {
		g := &Ground{Lab: labOfOneHost{&hostState{}}, Cast: silentCast{troupe("a", "b")}}
		first, err := Strike(t.Context(), g, pair[0])
		require.NoError(t, err)
		_, err = Strike(t.Context(), g, pair[1])
		require.ErrorIs(t, err, ErrMasked)
		require.ErrorContains(t, err, first.String())
		require.NoError(t, first.Bit(t.Context()))
	}
	g := &Ground{Lab: labOfOneHost{&hostState{isDown: true}}, Cast: troupe("a")}
	_, err := Strike(t.Context(), g, Pause(Leader))
	require.NotErrorIs(t, err, ErrMasked, "no fault has stopped etcd")
}
