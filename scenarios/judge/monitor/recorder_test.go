package monitor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestRefusedConnectionsMakeOneStop(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	m := newRecorder(nil, nil, nil, began)
	for _, after := range []time.Duration{time.Second, 4 * time.Second} {
		m.note(probe{memberReport: memberReport{from: "A"}, sent: began.Add(after), refused: true}, began.Add(after))
	}
	span := quorum.Span{From: began.Add(time.Second), To: began.Add(4*time.Second + probeEvery)}
	require.Equal(t, []quorum.Stop{{Span: span, Host: "A"}}, m.Stops)
}

func TestOnlyTheHostConfirmsAStop(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	at := func(seconds int) time.Time { return began.Add(time.Duration(seconds) * time.Second) }
	span := func(from int, to time.Time) quorum.Span { return quorum.Span{From: at(from), To: to} }
	var (
		answers = probe{answered: true, memberReport: memberReport{leader: 1}}
		refuses = probe{refused: true}
		hangs   = probe{timedOut: true}
		rejects = probe{}

		first    = rig.Process{ID: "1", Boot: "a", IsReady: true}
		gone     = rig.Process{Boot: "a"}
		starting = rig.Process{ID: "2", Boot: "a", Unit: host.Unit{Since: at(2)}}
		second   = rig.Process{ID: "2", Boot: "a", Unit: host.Unit{Since: at(2)}, IsReady: true}
		moved    = rig.Process{ID: "2", Boot: "a", Unit: host.Unit{Since: at(2)}, IsReady: true, HasMoved: true}
		rebooted = rig.Process{ID: "2", Boot: "b", IsReady: true}
	)
	type step struct { // one second
		probe  probe
		report rig.Process
	}
	for name, c := range map[string]struct {
		steps    []step // from second 1 on
		stops    []quorum.Span
		isReboot bool
	}{
		"the same process keeps refusing": {steps: []step{{refuses, first}, {refuses, first}, {refuses, first}}},
		"the same process refuses once":   {steps: []step{{refuses, first}, {answers, first}}},
		"it rejects the lab":              {steps: []step{{rejects, first}, {rejects, first}}},
		"a restart between two reports": {
			steps: []step{{refuses, first}, {answers, second}}, stops: []quorum.Span{span(1, at(1).Add(probeEvery))}},
		"it returns on another port": {
			steps: []step{{refuses, gone}, {refuses, moved}, {refuses, second}}, stops: []quorum.Span{span(1, at(2))}},
		"it returns with another CA": {
			steps: []step{{refuses, gone}, {rejects, second}, {rejects, second}}, stops: []quorum.Span{span(1, at(2))}},
		"it returns, and never answers": {
			steps: []step{{refuses, gone}, {hangs, second}, {hangs, second}, {hangs, second}}, stops: []quorum.Span{span(1, at(2))}},
		"it takes long to start": {
			steps: []step{{refuses, gone}, {hangs, starting}, {hangs, starting}, {rejects, second}}, stops: []quorum.Span{span(1, at(3))}},
		"a reboot": {
			steps: []step{{refuses, gone}, {answers, rebooted}}, stops: []quorum.Span{span(1, at(1).Add(probeEvery))}, isReboot: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newRecorder(nil, nil, nil, began)
			for i, s := range append([]step{{answers, first}}, c.steps...) {
				s.probe.from, s.probe.sent = "A", at(i)
				m.note(s.probe, at(i))
				m.noteProcess("A", s.report, at(i))
			}
			m.keepConfirmedStops()
			var stops []quorum.Span
			for _, stop := range m.Stops {
				stops = append(stops, stop.Span)
				require.Equal(t, c.isReboot, stop.IsReboot)
			}
			require.Equal(t, c.stops, stops)
			require.Empty(t, m.Unread)
		})
	}
}

func TestHostThatNeverReportsLeavesItsStopOpenToDoubt(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	m := newRecorder(nil, nil, nil, now)
	m.note(probe{memberReport: memberReport{from: "A", leader: 1}, sent: now, answered: true}, now)
	m.note(probe{memberReport: memberReport{from: "A"}, sent: now, refused: true}, now)
	m.keepConfirmedStops()
	require.Empty(t, m.Stops)
	require.Equal(t, []string{"A"}, m.Unread)
}
