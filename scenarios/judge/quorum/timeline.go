package quorum

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
)

// A Timeline is what happened to a cluster. Members are named by their hosts.
type Timeline struct {
	// Memberships are in order. The first is the one at the start.
	Memberships []Membership
	Stops       []Stop
	Faults      []Fault
	// Served has the times, in order, at which a request that needs a quorum succeeded. It is
	// empty if there were no clients.
	Served []time.Time
	// Leaderless has the times at which some member reported that it had no leader.
	Leaderless []time.Time
	Stalls     check.Stalls
	End        time.Time
}

// A Span is a period. A zero To means that it did not end.
type Span struct{ From, To time.Time }

func (s Span) contains(t time.Time) bool {
	return !t.Before(s.From) && (s.To.IsZero() || t.Before(s.To))
}

// A Membership is the list of voters from a time on. It is empty if there is no cluster.
type Membership struct {
	At      time.Time
	Checked time.Time // the command's last chance to check the cluster before this change
	Voters  []string
	// MovedTo has the new host of each member that has kept its ID in a move, by its old host.
	MovedTo map[string]string
}

// A Stop is a period in which a member was not running. It is the command's, unless a fault
// explains it.
type Stop struct {
	Span
	Host     string
	Checked  time.Time // the command's last chance to check the cluster before it
	Reason   Reason
	IsReboot bool
	// Answered is when the member last answered before it. Zero means From.
	Answered time.Time
	Moment   int // that of the script's call that has caused it; 0 if none is known
	// ScriptBegan is the start of the script that was in control. It is zero for a procedure.
	ScriptBegan time.Time
}

// A Reason says why a member was not running.
type Reason int

// The reasons.
const (
	Stopped      Reason = iota // it was stopped or restarted
	NeverStarted               // it was added as a voter, and had not joined yet
	Rebuilt                    // the whole cluster was created, destroyed or restored
)

// A Fault is an injected fault.
type Fault struct {
	Span
	Hosts   []string
	Verb    string    // what happened to one host: "crashed", "was paused"
	Visible time.Time // when the command could first see it; zero for From
	Effect  Effect
}

// An Effect is what a fault does to the votes of its hosts.
type Effect int

// The effects.
const (
	Disturbs Effect = iota // the members keep running, as with a slow link
	MayCrash               // the members may exit, as with a full disk
	Halts                  // they cannot vote until the fault ends, or they are started again
	Excludes               // they cannot vote until the fault ends, even if they run
)

// A downtime is a period in which a member could not vote, with its cause.
type downtime struct {
	Stop
	fault *Fault // nil if the command caused it
}

// downtimes assigns each stop to a fault or to the command. The result is ordered by start.
func (t Timeline) downtimes() (all []downtime) {
	stops := slices.SortedStableFunc(slices.Values(t.Stops), func(a, b Stop) int { return a.From.Compare(b.From) })
	for i := range t.Faults {
		f := &t.Faults[i]
		for _, host := range f.Hosts {
			during := func(s Stop) bool { // a host that boots refuses connections only after its fault
				return s.Host == host && s.Reason == Stopped && !s.From.Before(f.From) && (f.To.IsZero() || cmp.Or(s.Answered, s.From).Before(f.To))
			}
			own := downtime{Stop{Span: f.Span, Host: host}, f}
			switch f.Effect {
			case Disturbs:
			case MayCrash:
				for j := slices.IndexFunc(stops, during); j >= 0; j = slices.IndexFunc(stops, during) {
					all = append(all, downtime{stops[j], f})
					stops = slices.Delete(stops, j, j+1)
				}
			case Halts:
				if j := slices.IndexFunc(stops, during); j >= 0 {
					own.To = stops[j].To
					stops = slices.Delete(stops, j, j+1)
				}
				all = append(all, own)
			case Excludes:
				all = append(all, own)
			}
		}
	}
	for _, s := range stops {
		all = append(all, downtime{Stop: s})
	}
	slices.SortStableFunc(all, func(a, b downtime) int { return a.From.Compare(b.From) })
	return all
}

// A state is the voters, and those that cannot vote, during a span in which neither changes.
type state struct {
	Span
	Membership
	previous []string // the voters of the membership before
	down     []downtime
	// givenUp are the voters that a script had removed when it stopped the last member that is down.
	// See Timeline.givenUpBefore.
	givenUp []string
}

// states divides the timeline at each change.
func (t Timeline) states() (all []state) {
	downtimes := t.downtimes()
	edges := []time.Time{t.End}
	for _, m := range t.Memberships {
		edges = append(edges, m.At)
	}
	for _, d := range downtimes {
		edges = append(edges, d.From, d.To)
	}
	edges = slices.DeleteFunc(edges, func(at time.Time) bool { return at.IsZero() || at.After(t.End) })
	slices.SortFunc(edges, time.Time.Compare)
	edges = slices.CompactFunc(edges, time.Time.Equal)
	for i := 1; i < len(edges); i++ {
		s := state{Span: Span{edges[i-1], edges[i]}}
		for _, m := range t.Memberships {
			if !m.At.After(s.From) {
				s.previous, s.Membership = s.Voters, m
			}
		}
		for _, d := range downtimes {
			if d.contains(s.From) && slices.Contains(s.Voters, d.Host) {
				s.down = append(s.down, d)
			}
		}
		if len(s.down) > 0 {
			s.givenUp = t.givenUpBefore(s.down[len(s.down)-1].Stop)
		}
		all = append(all, s)
	}
	return all
}

// LeastWithASpareVote is the smallest number of voters of which one can be stopped.
const LeastWithASpareVote = 3

// givenUpBefore returns the voters whose removal by a script has left no spare vote for a stop by the same
// script. There are none for a member that leaves while it is down: it has exited because of its removal.
func (t Timeline) givenUpBefore(stop Stop) []string {
	if stop.ScriptBegan.IsZero() {
		return nil
	}
	var enough, now []string // the script's last voters with a spare vote, and those at the stop
	for _, m := range t.Memberships {
		if m.At.After(stop.From) {
			if stop.contains(m.At) && !slices.Contains(m.Voters, stop.Host) {
				return nil
			}
			continue
		}
		if m.At.After(stop.ScriptBegan) && len(now) >= LeastWithASpareVote {
			enough = now
		}
		now = m.Voters
	}
	if len(now) >= LeastWithASpareVote {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(enough), func(host string) bool { return slices.Contains(now, host) })
}

// lost reports whether the voters lack a majority, counting only some of the downtimes.
func (s state) lost(counts func(downtime) bool) bool {
	up := 0
	for _, v := range s.Voters {
		if !slices.ContainsFunc(s.down, func(d downtime) bool { return d.Host == v && counts(d) }) {
			up++
		}
	}
	return len(s.Voters) > 0 && up <= len(s.Voters)/2
}

func anyCause(downtime) bool    { return true }
func byFault(d downtime) bool   { return d.fault != nil }
func byCommand(d downtime) bool { return d.fault == nil }
