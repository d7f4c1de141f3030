package check

import "slices"

// cameBack reports whether a member that run i left stopped, when it was killed, has started
// without a confirmation in any journal. That happens if the run was killed during the start, or
// during a reboot of the host: the rerun finds the member running, and has no step for it.
//
// The member came back if no later run had to start it, and it was found running: by the next
// run that stopped it, or else at the end.
func (e Evidence) cameBack(host string, i int) bool {
	for _, later := range e.Operators[i+1:] {
		for _, s := range later.steps() {
			switch {
			case s.Host != host:
			case s.Effect == StartsMember, s.Effect == RestartsMember:
				return false
			case s.Effect == StopsMember:
				return true
			}
		}
	}
	return e.answersAtTheEnd(host)
}

// answersAtTheEnd reports whether the host's member gave a complete view after the last run.
func (e Evidence) answersAtTheEnd(host string) bool {
	return slices.ContainsFunc(e.Views, func(v View) bool {
		return v.Err == "" && e.hostOf(v.Endpoint) == host
	})
}
