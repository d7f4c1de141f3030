package quorum

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func at(seconds float64) time.Time { return epoch.Add(time.Duration(seconds * float64(time.Second))) }

func span(from, to float64) Span { return Span{at(from), at(to)} }

// voters is a membership that the command chose half a second before.
func voters(from float64, hosts string) Membership {
	return Membership{At: at(from), Checked: at(from - 0.5), Voters: strings.Split(hosts, "")}
}

func stop(host string, from, to float64, why Reason) Stop {
	return Stop{Span: span(from, to), Host: host, Checked: at(from - 0.5), Reason: why}
}

func reboot(host string, from, to float64) Stop {
	s := stop(host, from, to, Stopped)
	s.IsReboot = true
	return s
}

// byScript is a stop by a script that began at some time.
func byScript(began float64, host string, from, to float64) Stop {
	s := stop(host, from, to, Stopped)
	s.ScriptBegan = at(began)
	return s
}

func crash(hosts string, from, to float64) Fault {
	return Fault{Span: span(from, to), Hosts: strings.Split(hosts, ""), Verb: "crashed", Effect: Halts}
}

// servedExcept has a successful request every quarter of a second for a minute, except in a gap.
func servedExcept(from, to float64) (served []time.Time) {
	for s := 0.0; s <= 60; s += 0.25 {
		if s <= from || s >= to {
			served = append(served, at(s))
		}
	}
	return served
}

func TestOutages(t *testing.T) {
	t.Parallel()
	type (
		members = []Membership
		stops   = []Stop
		faults  = []Fault
	)
	three := members{voters(0, "ABC")}
	late := crash("A", 9, 30)
	late.Visible = at(9.75)
	for name, c := range map[string]struct {
		Timeline
		want   string // FROM-TO: CAUSE; empty for no outage
		excuse Excuse
	}{
		"two hosts are rebooted": {Timeline{Memberships: three, Served: servedExcept(10, 16),
			Stops: stops{reboot("A", 10, 14), reboot("B", 11, 14)}},
			"11-16: A and B were rebooted", ""},
		"a member moves to a host where it does not run": {Timeline{Served: servedExcept(10, 16),
			Memberships: members{voters(0, "ABC"), {At: at(10), Voters: []string{"A", "B", "D"}, MovedTo: map[string]string{"C": "D"}}},
			Stops:       stops{stop("A", 5, 14, Stopped), stop("D", 5, 14, Stopped)}},
			"10-16: A and D were stopped, then C was moved to D", ""},
		"all are stopped at once": {Timeline{Memberships: three, Served: servedExcept(10, 16),
			Stops: stops{stop("B", 10, 14, Stopped), stop("A", 10, 14, Stopped), stop("C", 11, 14, Stopped)}},
			"10-16: A, B and C were stopped", ""},
		"a restart although a member had crashed": {Timeline{Memberships: three, Served: servedExcept(10, 13),
			Faults: faults{crash("A", 5, 30)}, Stops: stops{stop("A", 5.5, 31, Stopped), stop("B", 10, 12, Stopped)}},
			"10-13: A crashed, then B was stopped", ""},
		"a removal although a member had crashed": {Timeline{Memberships: members{voters(0, "ABC"), voters(10, "AB")}, Served: servedExcept(10, 31),
			Faults: faults{crash("A", 5, 30)}},
			"10-31: A crashed, then C was removed", ""},
		"a promotion of a crashed learner": {Timeline{Memberships: members{voters(0, "A"), voters(10, "AB")}, Served: servedExcept(10, 31),
			Faults: faults{crash("B", 5, 30)}},
			"10-31: B crashed, then B was promoted", ""},
		"a voter that is not running, and a crash": {Timeline{Memberships: members{voters(0, "ABC"), voters(5, "ABCD"), voters(40, "ABC")}, Served: servedExcept(10, 37),
			Faults: faults{crash("B", 10, 35)}, Stops: stops{stop("D", 0, 60, Stopped), stop("D", 5, 40, NeverStarted)}},
			"10-37: a voter that was not running was added, then B crashed", ""},
		"the crash is seen before the voter": {Timeline{Memberships: members{voters(0, "ABC"), voters(10.25, "ABCD")}, Served: servedExcept(10, 37),
			Faults: faults{crash("B", 10, 35)}, Stops: stops{stop("D", 10.25, 40, NeverStarted)}},
			"10.25-37: a voter that was not running was added, then B crashed", ""},
		"a second voter that is not running": {Timeline{Memberships: members{voters(0, "A"), voters(10, "AB")}, Served: servedExcept(10, 15),
			Stops: stops{stop("B", 10, 15, NeverStarted)}},
			"10-15: a voter that was not running was added", ""},
		"it is never started again": {Timeline{Memberships: three, Served: servedExcept(10, 99),
			Stops: stops{{Span: Span{From: at(9)}, Host: "A"}, {Span: Span{From: at(10)}, Host: "B"}}},
			"10-60: A and B were stopped", ""},
		"a script removes a voter, and stops another": {Timeline{Memberships: members{voters(0, "ABC"), voters(5, "AB")}, Served: servedExcept(10, 15),
			Stops: stops{byScript(1, "C", 5, 60), byScript(1, "B", 10, 14)}},
			"10-15: C was removed, then B was stopped", ""},
		"a script removes two voters, and stops the last": {Timeline{Memberships: members{voters(0, "ABC"), voters(3, "AB"), voters(5, "A")}, Served: servedExcept(10, 15),
			Stops: stops{byScript(1, "A", 10, 14)}},
			"10-15: B and C were removed, then A was stopped", ""},
		"a script gives up the third voter that it has added": {Timeline{Memberships: members{voters(0, "AB"), voters(3, "ABC"), voters(5, "BC")}, Served: servedExcept(10, 15),
			Stops: stops{byScript(1, "B", 10, 14)}},
			"10-15: A was removed, then B was stopped", ""},
		"a script replaces a voter, and stops two": {Timeline{Memberships: members{voters(0, "ABC"), voters(3, "AB"), voters(5, "ABD")}, Served: servedExcept(10, 15),
			Stops: stops{byScript(1, "A", 9, 14), byScript(1, "B", 10, 14)}},
			"10-15: A and B were stopped", ""},
		"a slow link excuses nothing": {Timeline{Memberships: three, Served: servedExcept(10, 15),
			Faults: faults{{Span: span(0, 60), Hosts: []string{"A", "B"}}}, Stops: stops{stop("A", 9, 14, Stopped), stop("B", 10, 14, Stopped)}},
			"10-15: A and B were stopped", ""},
		"a fault that has ended excuses nothing": {Timeline{Memberships: three, Served: servedExcept(10, 15),
			Faults: faults{crash("A", 1, 60)}, Stops: stops{stop("A", 1, 3, Stopped), stop("A", 9, 14, Stopped), stop("B", 10, 14, Stopped)}},
			"10-15: A and B were stopped", ""},
		"starvation does not excuse stops": {Timeline{Memberships: three, Served: servedExcept(10, 15), Stalls: check.Stalls{{At: at(9), Length: 6 * time.Second}},
			Stops: stops{stop("A", 9, 14, Stopped), stop("B", 10, 14, Stopped)}},
			"10-15: A and B were stopped", ""},
		"the command blocks the peers": {Timeline{Memberships: three, Served: servedExcept(10, 25), Leaderless: []time.Time{at(12), at(24)}},
			"10-25: the members could not elect a leader, although no fault was active", ""},

		"no leader on a starved machine": {Timeline{Memberships: three, Served: servedExcept(10, 25), Leaderless: []time.Time{at(12), at(24)},
			Stalls: check.Stalls{{At: at(11), Length: 8 * time.Second}}},
			"10-25: the members could not elect a leader, although no fault was active", Starved},
		"two crashes": {Timeline{Memberships: three, Served: servedExcept(10, 22), Faults: faults{crash("AB", 10, 20)}},
			"10-22: A and B crashed", FaultsAlone},
		"two crashes, and a recovery that stops the third": {Timeline{Memberships: three, Served: servedExcept(10, 22),
			Faults: faults{crash("AB", 10, 20)}, Stops: stops{stop("C", 15, 21, Stopped)}},
			"10-22: A and B crashed, then C was stopped", FaultsAlone},
		"two crashes beside a voter that is not running": {Timeline{Memberships: members{voters(0, "ABC"), voters(5, "ABCD")}, Served: servedExcept(10, 22),
			Faults: faults{crash("AB", 10, 20)}, Stops: stops{stop("D", 5, 40, NeverStarted)}},
			"10-22: a voter that was not running was added, then A and B crashed", FaultsAlone},
		"two hosts boot after a power failure": {Timeline{Memberships: three, Served: servedExcept(10, 25), Faults: faults{crash("AB", 10, 20)},
			Stops: stops{{Span: span(21, 24), Host: "A", Answered: at(10)}, {Span: span(21, 24), Host: "B", Answered: at(10)}}},
			"10-25: A and B crashed", FaultsAlone},
		"full disks": {Timeline{Memberships: three, Served: servedExcept(10, 22),
			Faults: faults{{Span: span(5, 20), Hosts: []string{"A", "B"}, Verb: "was full", Effect: MayCrash}}, Stops: stops{stop("A", 9, 21, Stopped), stop("B", 10, 21, Stopped)}},
			"10-22: A and B were full", FaultsAlone},
		"a partition": {Timeline{Memberships: three, Served: servedExcept(10, 25), Leaderless: []time.Time{at(24)},
			Faults: faults{{Span: span(10, 24), Hosts: []string{"A", "B"}, Verb: "was cut off"}}},
			"10-25: A and B were cut off, and the members could not elect a leader", FaultsAlone},
		"a crash just before a restart": {Timeline{Memberships: three, Served: servedExcept(10, 13),
			Faults: faults{crash("A", 9.75, 30)}, Stops: stops{stop("B", 10, 12, Stopped)}},
			"10-13: A crashed, then B was stopped", LateFault},
		"a crash while the command is held before a removal": {Timeline{Memberships: members{voters(0, "ABC"), voters(10, "AB")}, Served: servedExcept(10, 31),
			Faults: faults{late}},
			"10-31: A crashed, then C was removed", LateFault},
		"a crash during a restart": {Timeline{Memberships: three, Served: servedExcept(10, 13),
			Faults: faults{crash("A", 10, 30)}, Stops: stops{stop("B", 9, 12, Stopped)}},
			"10-13: B was stopped, then A crashed", PlannedWork},
		"a restart of one of two": {Timeline{Memberships: members{voters(0, "AB")}, Served: servedExcept(10, 13), Stops: stops{stop("B", 10, 12, Stopped)}},
			"10-13: B was stopped", FewVoters},
		"a script finds two voters": {Timeline{Memberships: members{voters(0, "ABC"), voters(5, "AB")}, Served: servedExcept(10, 13),
			Stops: stops{byScript(7, "B", 10, 12)}},
			"10-13: B was stopped", FewVoters},
		"a procedure restarts one of the two that are left": {Timeline{Memberships: members{voters(0, "ABC"), voters(5, "AB")}, Served: servedExcept(10, 13),
			Stops: stops{stop("B", 10, 12, Stopped)}},
			"10-13: B was stopped", FewVoters},
		"a member exits before its removal is seen": {Timeline{Memberships: members{voters(0, "ABC"), voters(5, "AB"), voters(10.5, "A")}, Served: servedExcept(10, 12),
			Stops: stops{byScript(1, "B", 10, 60)}},
			"10-12: B was stopped", FewVoters},
		"a restore without clients": {Timeline{Memberships: three, Stops: stops{stop("A", 9, 14, Rebuilt), stop("B", 10, 14, Rebuilt)}},
			"10-14: A and B were stopped", WholeCluster},

		"a rolling restart with an election": {Timeline: Timeline{Memberships: three, Served: servedExcept(10, 14), Leaderless: []time.Time{at(13)},
			Stops: stops{stop("A", 10, 15, Stopped), stop("B", 15, 17, Stopped), stop("C", 17, 19, Stopped)}}},
		"a starved machine": {Timeline: Timeline{Memberships: three, Served: servedExcept(10, 30), Leaderless: []time.Time{at(11)}}},
		"a learner and a follower are down": {Timeline: Timeline{Memberships: three, Served: servedExcept(10, 12),
			Faults: faults{crash("A", 10, 30)}, Stops: stops{stop("D", 0, 60, Stopped)}}},
		"requests succeed although two seem to be down": {Timeline: Timeline{Memberships: three, Served: servedExcept(0, 0),
			Stops: stops{stop("A", 10, 15, Stopped), stop("B", 14, 60, Stopped)}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.End = at(60)
			var got []string
			for _, o := range c.Outages() {
				got = append(got, fmt.Sprintf("%v-%v: %s", o.From.Sub(epoch).Seconds(), o.To.Sub(epoch).Seconds(), o.Cause))
				require.Equal(t, c.excuse, o.Excuse)
			}
			require.Equal(t, c.want, strings.Join(got, "\n"))
		})
	}
}

// outageRows compares all outages of a minute. Without memberships, the voters are A, B and C.
func outageRows(t *testing.T) func(name string, line Timeline, want ...string) {
	return func(name string, line Timeline, want ...string) {
		line.End = at(60)
		if line.Memberships == nil {
			line.Memberships = []Membership{voters(0, "ABC")}
		}
		var got []string
		for _, o := range line.Outages() {
			text := fmt.Sprintf("%v-%v %s", o.From.Sub(epoch).Seconds(), o.To.Sub(epoch).Seconds(), o.Excuse)
			got = append(got, strings.TrimSpace(text))
		}
		assert.Equal(t, want, got, name)
	}
}

func twoStopped(from, to float64) []Stop {
	return []Stop{stop("A", from, to, Stopped), stop("B", from, to, Stopped)}
}

func TestOutagesWhileNoClientRuns(t *testing.T) {
	row := outageRows(t)
	row("two outages", Timeline{Stops: append(twoStopped(5, 8), twoStopped(20, 25)...)}, "5-8", "20-25")
	row("it lasts beyond the run", Timeline{Stops: twoStopped(50, 70)}, "50-60")
	row("it ends before the clients start", Timeline{Stops: twoStopped(5, 8), Served: servedExcept(-1, 10)}, "5-8")
	row("the first request contradicts it", Timeline{Stops: twoStopped(5, 12), Served: servedExcept(-1, 10)})
	row("a short one after the clients have ended", Timeline{Stops: twoStopped(20, 20.5), Served: servedExcept(10, 99)}, "20-20.5")
	row("the last request contradicts most of it", Timeline{Stops: twoStopped(5, 10.5), Served: servedExcept(10, 99)})
	row("the clients paused before it", Timeline{Stops: twoStopped(30, 35), Served: servedExcept(10, 15)})
	row("the clients paused after it", Timeline{Stops: twoStopped(3, 5), Served: servedExcept(10, 15)})
	row("there is no cluster", Timeline{Memberships: []Membership{{At: at(0)}}})
}

func TestWhichStopsAFaultExplains(t *testing.T) {
	const excused = "10-20 " + string(FaultsAlone)
	fullDisks := func(s Span) []Fault { return []Fault{{Span: s, Hosts: []string{"A", "B"}, Effect: MayCrash}} }
	restore := []Stop{stop("A", 10, 20, Rebuilt), stop("B", 10, 20, Rebuilt)}
	row := outageRows(t)
	row("the disks stay full", Timeline{Stops: twoStopped(10, 20), Faults: fullDisks(Span{From: at(5)})}, excused)
	row("the disks fill later", Timeline{Stops: twoStopped(10, 20), Faults: fullDisks(span(15, 30))}, "10-20")
	row("the disks were emptied before", Timeline{Stops: twoStopped(10, 20), Faults: fullDisks(span(1, 5))}, "10-20")
	row("a restore on full disks", Timeline{Stops: restore, Faults: fullDisks(span(5, 30))}, "10-20 "+string(WholeCluster))
	row("a restore after two crashes", Timeline{Stops: restore, Faults: []Fault{crash("AB", 10, 20)}}, excused)
	row("two crashes during a promotion",
		Timeline{Memberships: []Membership{voters(0, "ABC"), voters(10, "ABCD")}, Faults: []Fault{crash("AB", 10, 20)}}, excused)
	row("a crash long after a removal",
		Timeline{Memberships: []Membership{voters(0, "ABC"), voters(5, "AB")}, Faults: []Fault{crash("A", 10, 20)}}, excused)
	row("two crashes before the run", Timeline{Faults: []Fault{crash("AB", 0, 20)}}, "0-20 "+string(FaultsAlone))
}

func TestMembersWithoutALeader(t *testing.T) {
	under := func(partition Span) Timeline {
		return Timeline{Served: servedExcept(10, 25), Leaderless: []time.Time{at(24)}, Faults: []Fault{{Span: partition}}}
	}
	row := outageRows(t)
	row("a partition that stays", under(Span{From: at(5)}), "10-25 "+string(FaultsAlone))
	row("an earlier partition", under(span(1, 5)), "10-25")
	row("a later partition", under(span(30, 40)), "10-25")
	row("a slow election", Timeline{Served: servedExcept(10, 18), Leaderless: []time.Time{at(17)}})
	row("an election before the clients start", Timeline{Served: servedExcept(-1, 20), Leaderless: []time.Time{at(15)}})
}
