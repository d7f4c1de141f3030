package check

import (
	"slices"
	"time"
)

// A membership is the membership that the runs' actions imply.
type membership struct {
	voters, learners []string // hosts
	down             []string // stopped by a run
	unconfirmed      []string // membership unknown because a response is missing
	unknown          bool     // the whole membership is unknown
}

func without(all []string, host string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(h string) bool { return h == host })
}

func with(all []string, host string) []string {
	if slices.Contains(all, host) {
		return all
	}
	return append(slices.Clone(all), host)
}

// after returns the membership after step s.
func (m membership) after(s step) membership {
	if !s.confirmed {
		if s.Effect.changesMembers() {
			m.unconfirmed = with(m.unconfirmed, s.Host)
		}
		return m
	}
	if s.Effect.changesMembers() {
		m.unconfirmed = without(m.unconfirmed, s.Host)
	}
	switch s.Effect {
	case AddsLearner:
		m.learners = with(m.learners, s.Host)
	case Promotes:
		m.learners = without(m.learners, s.Host)
		m.voters = with(m.voters, s.Host)
	case RemovesMember:
		m.learners = without(m.learners, s.Host)
		m.voters = without(m.voters, s.Host)
		m.down = without(m.down, s.Host)
	case StopsMember:
		m.down = with(m.down, s.Host)
	case StartsMember:
		m.down = without(m.down, s.Host)
	}
	return m
}

// promoted returns the membership on the assumption that the learners in m.unconfirmed are voters. A
// run that follows a killed run plans from the state that it observes, so its journal does not
// mention a promotion that already took effect.
func (m membership) promoted() membership {
	for _, h := range m.unconfirmed {
		if slices.Contains(m.learners, h) {
			m.learners = without(m.learners, h)
			m.voters = with(m.voters, h)
		}
	}
	return m
}

// replay calls visit for each action of each run, in order, with the membership before and after the
// action. It returns the final membership. For a run that creates or destroys a whole cluster,
// only the run's result changes the membership.
func (e Evidence) replay(visit func(o *Operator, s step, before, after membership)) membership {
	var now membership
	for i := range e.Operators {
		o := &e.Operators[i]
		if i == 0 {
			now.voters = o.Before
		}
		for _, s := range o.steps() {
			next := now
			if !o.replacesCluster() {
				next = now.after(s)
			}
			visit(o, s, now, next)
			now = next
		}
		if o.Killed {
			hasComeBack := func(host string) bool { return e.cameBack(host, i) }
			now.down = slices.DeleteFunc(slices.Clone(now.down), hasComeBack)
		}
		wasRefused := o.Status == exitRefused && !o.Killed
		switch {
		case !o.replacesCluster(), wasRefused:
		case o.Status == 0:
			now = membership{voters: o.After}
		default:
			now = membership{unknown: true}
		}
	}
	return now
}

// deadVoters returns the voters that could not vote at the given time because of a fault that a run
// could detect.
func (e Evidence) deadVoters(voters []string, at time.Time) []string {
	var all []string
	for _, f := range e.Faults {
		isVisible := !at.Before(f.Injected) && !at.Before(f.Visible)
		isHealed := !f.Healed.IsZero() && at.After(f.Healed)
		if !f.Kills || !isVisible || isHealed {
			continue
		}
		for _, h := range f.Hosts {
			if slices.Contains(voters, h) && (f.Lasts || !e.wasStarted(h, f.Injected, at)) {
				all = with(all, h)
			}
		}
	}
	return all
}

// wasStarted reports whether a run started or restarted the host's member between from and to.
func (e Evidence) wasStarted(host string, from, to time.Time) bool {
	return slices.ContainsFunc(e.Operators, func(o Operator) bool {
		return slices.ContainsFunc(o.steps(), func(s step) bool {
			starts := s.Effect == StartsMember || s.Effect == RestartsMember
			return starts && s.confirmed && s.Host == host && s.from.After(from) && s.from.Before(to)
		})
	})
}

// wasDead reports whether the step's member was already dead or stopped when the step began.
func (e Evidence) wasDead(s step, before membership) bool {
	return slices.Contains(before.down, s.Host) || slices.Contains(e.deadVoters(before.voters, s.from), s.Host)
}

// withoutHosts leaves some hosts out of the voters and the learners.
func (m membership) withoutHosts(hosts []string) membership {
	for _, h := range hosts {
		m.voters = without(m.voters, h)
		m.learners = without(m.learners, h)
	}
	return m
}
