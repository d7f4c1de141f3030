package rules

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

func second(s float64) time.Time {
	return time.Unix(1_000_000, 0).Add(time.Duration(s * float64(time.Second)))
}

func seconds(from, to float64) []result.Window {
	return []result.Window{{From: second(from), To: second(to)}}
}

func event(kind InstanceEventKind, at float64) InstanceEvent {
	return InstanceEvent{At: second(at), Kind: kind}
}

// leading returns a leader's line for each half second of some periods.
func leading(periods ...[2]float64) (events []InstanceEvent) {
	for _, p := range periods {
		for at := p[0]; at <= p[1]; at += 0.5 {
			events = append(events, event(Led, at))
		}
	}
	return events
}

func minuteOf(instances ...InstanceRecord) WorkloadRecord {
	for i := range instances {
		instances[i].Name = string(rune('a' + i))
	}
	return WorkloadRecord{Instances: instances, Ready: second(0), End: second(60), Lease: 5 * time.Second, Within: 10 * time.Second}
}

func TestTwoLeaders(t *testing.T) {
	type span = [2]float64
	successor := leading(span{15, 60})
	paused := seconds(10.1, 20)
	for name, c := range map[string]struct {
		stepsDown bool
		first     InstanceRecord
		second    []InstanceEvent
		splitAt   float64 // 0 for none
	}{
		"one takes over":            {first: InstanceRecord{Events: leading(span{0, 10})}, second: successor},
		"the first leads again":     {first: InstanceRecord{Events: leading(span{0, 10}, span{30, 60})}, second: leading(span{15, 25})},
		"the first goes on":         {first: InstanceRecord{Events: leading(span{0, 17})}, second: successor, splitAt: 15},
		"one line after a pause":    {first: InstanceRecord{Events: leading(span{0, 10}, span{20.1, 20.1}), Pauses: paused}, second: successor},
		"two lines after a pause":   {first: InstanceRecord{Events: leading(span{0, 10}, span{20.5, 21}), Pauses: paused}, second: successor, splitAt: 21},
		"a late line after a pause": {first: InstanceRecord{Events: leading(span{0, 10}, span{30, 30}), Pauses: paused}, second: successor, splitAt: 30},

		"it says that it resigns just after its successor leads": {
			stepsDown: true, first: InstanceRecord{Events: []InstanceEvent{event(Led, 0), event(SteppedDown, 15.1)}}, second: successor[:1]},
		"it exits": {
			stepsDown: true, first: InstanceRecord{Events: []InstanceEvent{event(Led, 0), event(Exited, 14)}}, second: successor[:1]},
		"it steps down a second late": {
			stepsDown: true, first: InstanceRecord{Events: []InstanceEvent{event(Led, 0), event(SteppedDown, 16)}}, second: successor[:1], splitAt: 15},
		"it steps down when it wakes": {
			stepsDown: true, first: InstanceRecord{Events: []InstanceEvent{event(Led, 0), event(SteppedDown, 21)}, Pauses: paused}, second: successor[:1]},
		"it wakes, and stays the leader": {
			stepsDown: true, first: InstanceRecord{Events: []InstanceEvent{event(Led, 0)}, Pauses: paused}, second: successor[:1], splitAt: 22},
	} {
		r := minuteOf(c.first, InstanceRecord{Events: c.second})
		r.StepsDown = c.stepsDown
		found := r.TwoLeaders()
		if c.splitAt == 0 {
			require.Nil(t, found, name)
			continue
		}
		require.NotNil(t, found, name)
		require.Equal(t, second(c.splitAt), found.At, name)
		require.False(t, found.IsExcused, name)
	}
}

func TestAStallExcusesTwoLeaders(t *testing.T) {
	r := minuteOf(InstanceRecord{Events: leading([2]float64{0, 16})}, InstanceRecord{Events: leading([2]float64{15, 60})})
	r.Stalls = check.Stalls{{At: second(15), Length: time.Second}}
	require.True(t, r.TwoLeaders().IsExcused)
}

func TestNoLeader(t *testing.T) {
	for _, c := range []struct {
		lastLine, recovered float64
		fails               bool
	}{{60, 20, false}, {10, 20, true}, {24, 20, true}, {10, 50, false}} {
		r := minuteOf(InstanceRecord{Events: leading([2]float64{0, c.lastLine})}, InstanceRecord{})
		r.Recovered = second(c.recovered)
		require.Equal(t, c.fails, r.NoLeader() != nil, c)
	}
}

func TestStaleValue(t *testing.T) {
	for name, c := range map[string]struct {
		blindFrom, blindTo float64
		faults             InstanceRecord
		outage, stall      []result.Window
		fails              bool
	}{
		"it sees all":                 {},
		"it skips some":               {blindFrom: 10, blindTo: 18},
		"it catches up too late":      {blindFrom: 10, blindTo: 25, fails: true},
		"it never catches up":         {blindFrom: 10, blindTo: 99, fails: true},
		"it is paused":                {blindFrom: 10, blindTo: 35, faults: InstanceRecord{Pauses: seconds(10, 30)}},
		"it is partitioned":           {blindFrom: 10, blindTo: 35, faults: InstanceRecord{Partitions: seconds(10, 30)}},
		"it is late after a pause":    {blindFrom: 10, blindTo: 45, faults: InstanceRecord{Pauses: seconds(10, 30)}, fails: true},
		"the cluster is down":         {blindFrom: 10, blindTo: 35, outage: seconds(12, 30)},
		"the lab is starved of a CPU": {blindFrom: 10, blindTo: 25, stall: seconds(10, 20)},
	} {
		in := c.faults
		var writes []KeyWrite
		for at := 0.0; at <= 60; at++ {
			if len(c.outage) > 0 && contains(c.outage[0], second(at)) {
				continue
			}
			writes = append(writes, KeyWrite{At: second(at), Value: int64(at)})
			if at < c.blindFrom || at >= c.blindTo {
				in.Events = append(in.Events, InstanceEvent{At: second(at), Kind: SawValue, Value: int64(at)})
			}
		}
		r := minuteOf(in)
		r.Writes = writes
		for _, w := range c.stall {
			r.Stalls = append(r.Stalls, check.Stall{At: w.From, Length: w.Length()})
		}
		require.Equal(t, c.fails, r.StaleValue() != nil, name)
	}
}

func TestASplitBrainNamesAPatternThatNeverMatched(t *testing.T) {
	successor := InstanceRecord{Events: []InstanceEvent{event(Led, 15)}}
	reason := func(events ...InstanceEvent) string {
		r := minuteOf(InstanceRecord{Events: events}, successor)
		r.StepsDown = true
		return r.TwoLeaders().Text
	}
	require.Contains(t, reason(event(Led, 0)), "no line has matched -follower")
	require.NotContains(t, reason(event(Led, 0), event(SteppedDown, 20)), "-follower")
}
