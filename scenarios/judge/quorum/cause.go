package quorum

import (
	"slices"
	"strings"
	"time"
)

// An event is what happened to some hosts. Without hosts, the verb is a whole clause.
type event struct {
	hosts []string
	verb  string
}

// cause lists the events that led to consecutive states without a quorum, in order.
func cause(states []state) string {
	var events []event
	var named []string
	if first := states[0]; !first.byMembership() && len(first.givenUp) > 0 {
		events = append(events, event{first.givenUp, "was removed"})
	}
	for i, s := range states {
		for _, d := range slices.SortedStableFunc(slices.Values(s.down), func(a, b downtime) int { return a.began().Compare(b.began()) }) {
			if slices.Contains(named, d.Host) || s.neverStarted(d.Host) && d.Reason != NeverStarted {
				continue
			}
			named = append(named, d.Host)
			switch {
			case d.Reason == NeverStarted:
				events = append(events, event{verb: "a voter that was not running was added"})
			case d.fault != nil:
				events = append(events, event{[]string{d.Host}, d.fault.Verb})
			case d.IsReboot:
				events = append(events, event{[]string{d.Host}, "was rebooted"})
			default:
				events = append(events, event{[]string{d.Host}, "was stopped"})
			}
		}
		if i == 0 && s.byMembership() {
			events = append(events, s.membershipEvents()...)
		}
	}
	return sentence(events)
}

// began orders the events. A fault that the addition of a voter triggers may begin before
// that addition is observed.
func (d downtime) began() time.Time {
	if d.Reason == NeverStarted {
		return d.Checked
	}
	return d.From
}

func (s state) membershipEvents() (events []event) {
	var gone []event
	arrived := slices.DeleteFunc(slices.Clone(s.Voters), func(host string) bool { return slices.Contains(s.previous, host) })
	for _, host := range s.previous {
		switch to := slices.Index(arrived, s.MovedTo[host]); {
		case slices.Contains(s.Voters, host):
		case to >= 0:
			gone = append(gone, event{[]string{host}, "was moved to " + arrived[to]})
			arrived = slices.Delete(arrived, to, to+1)
		default:
			gone = append(gone, event{[]string{host}, "was removed"})
		}
	}
	for _, host := range slices.DeleteFunc(arrived, s.neverStarted) {
		events = append(events, event{[]string{host}, "was promoted"})
	}
	return append(events, gone...)
}

// sentence joins events, and merges neighbours with the same verb.
func sentence(events []event) string {
	var clauses []string
	for len(events) > 0 {
		verb := events[0].verb
		var hosts []string
		for ; len(events) > 0 && events[0].verb == verb; events = events[1:] {
			hosts = append(hosts, events[0].hosts...)
		}
		slices.Sort(hosts)
		hosts = slices.Compact(hosts)
		switch n := len(hosts); n {
		case 0:
			clauses = append(clauses, verb)
		case 1:
			clauses = append(clauses, hosts[0]+" "+verb)
		default:
			if rest, ok := strings.CutPrefix(verb, "was "); ok {
				verb = "were " + rest
			}
			clauses = append(clauses, strings.Join(hosts[:n-1], ", ")+" and "+hosts[n-1]+" "+verb)
		}
	}
	return strings.Join(clauses, ", then ")
}
