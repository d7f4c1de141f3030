package quorum

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// A Call is a program that a script ran on the admin host.
type Call struct {
	Line string // the program's name and its arguments
	Host string // the host that it connects to, if that is known
	// It began between From and By. A fault that was injected while it waited is before From. For
	// sleep, these are the times of its end.
	From, By time.Time
	Moment   int // its number among the moments of the run; 0 if it is none
}

var (
	stopsMember   = regexp.MustCompile(`(?s)\b(stop|restart|p?kill|killall)\b.*\betcd\b|\betcd (stop|restart)\b|\b(reboot|shutdown|poweroff)\b`)
	rebootsHost   = regexp.MustCompile(`\breboot\b|\bshutdown\b.* (-r|--reboot)\b`)
	addsVoter     = regexp.MustCompile(`\bmember\b.*\b(add|promote)\b`)
	removesMember = regexp.MustCompile(`\bmember\b.*\bremove\b`)
	readsHealth   = regexp.MustCompile(`\b(health|status|hashkv|is-active|curl|wget|nc)\b|^etcdctl .*\b(get|put)\b`)
	readsList     = regexp.MustCompile(`\b(member|alarm) list\b`)
)

func (c Call) copiesFiles() bool {
	return strings.HasPrefix(c.Line, "scp ") || strings.HasPrefix(c.Line, "sftp ")
}

// byAnsible reports whether Ansible made the call. Its command line does not say what the task does.
func (c Call) byAnsible() bool { return strings.Contains(c.Line, "ansible") }

// preparesTask reports whether Ansible only connects, or copies or removes the program of a task.
func (c Call) preparesTask() bool {
	return c.byAnsible() && (c.copiesFiles() || !strings.Contains(c.Line, "python") && !stopsMember.MatchString(c.Line))
}

func (c Call) namesChange() bool {
	return stopsMember.MatchString(c.Line) || addsVoter.MatchString(c.Line) || removesMember.MatchString(c.Line)
}

// mayCheck reports whether the call can be a health check.
func (c Call) mayCheck() bool {
	return c.byAnsible() || readsHealth.MatchString(c.Line) && !c.copiesFiles() && !c.namesChange()
}

// looksUp reports whether the call only reads a list, as a script does to find a member's ID.
func (c Call) looksUp() bool { return readsList.MatchString(c.Line) && !c.namesChange() }

// mayChange reports whether the call can stop a member or change the member list.
func (c Call) mayChange() bool {
	program, _, _ := strings.Cut(c.Line, " ")
	return program == "ssh" || program == "etcdrill" || c.namesChange()
}

// subject is the same for two checks of which the second repeats the first.
func (c Call) subject() string {
	if c.byAnsible() {
		return c.Host
	}
	return c.Line
}

// A Script is one run of a user's script, with its calls in order.
type Script struct {
	Began time.Time
	Calls []Call
}

// EndsWithCheck reports whether the last thing that the script did, apart from waiting, was to check the cluster.
func (s Script) EndsWithCheck() bool {
	for _, c := range slices.Backward(s.Calls) {
		if !strings.HasPrefix(c.Line, "sleep ") && !c.preparesTask() {
			return c.mayCheck() || c.looksUp()
		}
	}
	return false
}

// lastChance returns the time up to which the script is expected to see a fault, if the call with
// this index makes a change. A script cannot do better than to check just before that call, so it
// is the start of those checks. Without checks it is the call before, after which the script may
// have checked with a program that the lab does not see.
func (s Script) lastChance(change int) time.Time {
	before := slices.DeleteFunc(slices.Clone(s.Calls[:max(change, 0)]), Call.preparesTask)
	if len(before) == 0 {
		return s.Began
	}
	chance := before[len(before)-1].From
	var checked []string
	for _, c := range slices.Backward(before) {
		switch {
		case c.mayCheck() && !slices.Contains(checked, c.subject()):
			chance, checked = c.From, append(checked, c.subject())
		case !c.looksUp():
			return chance // other work, or an earlier round of the same checks
		}
	}
	return chance
}

// find returns the index of the call that made a change between two times, or -1. It takes the first
// test that a call passes. If the times leave a doubt, it takes the earlier call, which favours the script.
func (s Script) find(during Span, tests ...func(index int, c Call) bool) int {
	for _, passes := range tests {
		found := -1
		for i, c := range s.Calls {
			if passes(i, c) && !c.From.After(during.To) && (found < 0 || !c.By.After(during.From)) {
				found = i
			}
		}
		if found >= 0 {
			return found
		}
	}
	return -1
}

// matching returns a test for find.
func matching(pattern *regexp.Regexp) func(int, Call) bool {
	return func(_ int, c Call) bool { return pattern.MatchString(c.Line) }
}

func anyChange(_ int, c Call) bool { return c.mayChange() && !c.preparesTask() }

// Scripts are the scripts of a run, in order.
type Scripts []Script

// at returns the index of the script that was in control at a time, and that script.
func (all Scripts) at(t time.Time) (int, Script) {
	for i, s := range slices.Backward(all) {
		if !s.Began.After(t) {
			return i, s
		}
	}
	return -1, Script{}
}

// ExplainStops returns the observed stops, each with the script's last chance to check before it.
func (all Scripts) ExplainStops(observed []Stop) []Stop {
	type member struct {
		script int
		host   string
	}
	unused := map[member]int{} // the first call after the one that stopped the member last
	stops := slices.Clone(observed)
	for i := range stops {
		stop := &stops[i]
		n, s := all.at(stop.From)
		stop.ScriptBegan = s.Began
		if stop.Reason == NeverStarted {
			stop.Checked = s.lastChance(s.find(Span{stop.From, stop.From}, matching(addsVoter), anyChange))
			continue
		}
		m := member{n, stop.Host}
		onHost := func(i int, c Call) bool { return i >= unused[m] && c.Host == stop.Host && anyChange(i, c) }
		stopsIt := func(i int, c Call) bool { return onHost(i, c) && stopsMember.MatchString(c.Line) }
		call := s.find(Span{stop.Answered, stop.From}, stopsIt, onHost, anyChange)
		stop.Checked, unused[m] = s.lastChance(call), call+1
		if call >= 0 {
			stop.Moment = s.Calls[call].Moment
			stop.IsReboot = stop.IsReboot || s.Calls[call].Host == stop.Host && rebootsHost.MatchString(s.Calls[call].Line)
		}
	}
	return stops
}

// ExplainMemberships does the same for the observed lists of voters. The first is the one at the
// start, and is left out of the result.
func (all Scripts) ExplainMemberships(observed []Membership, stops []Stop) (changes []Membership) {
	for i := 1; i < len(observed); i++ {
		m := observed[i]
		_, s := all.at(m.At)
		removed := slices.DeleteFunc(slices.Clone(observed[i-1].Voters), func(h string) bool { return slices.Contains(m.Voters, h) })
		pattern := addsVoter
		if len(removed) > 0 {
			pattern = removesMember
		}
		call, requested := s.find(Span{m.At, m.At}, matching(pattern), anyChange), s.Began
		if call >= 0 {
			requested = s.Calls[call].From
		}
		m.Checked, requested = s.lastChance(call), later(requested, observed[i-1].At)
		for _, stop := range stops { // a removed member may exit before the others report its removal
			if slices.Contains(removed, stop.Host) && stop.Reason == Stopped && stop.From.After(requested) && stop.From.Before(m.At) {
				m.At = stop.From
			}
		}
		changes = append(changes, m)
	}
	return changes
}
