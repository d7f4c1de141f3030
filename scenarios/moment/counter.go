package moment

// Counter counts the steps with a given ID that reached a state. A step that etcd postpones is
// retried, and reaches the state on each attempt. The number of attempts varies between runs,
// so such a step counts once.
type Counter map[At]struct {
	Steps int
	last  Moment
}

// Count records a moment and returns the ordinal of its step among those with the same ID. The
// result again reports that the step was already counted.
func (v Counter) Count(at At, m Moment) (nth int, again bool) {
	c := v[at]
	again = c.Steps > 0 && m.Step == c.last.Step && m.N > c.last.N // N restarts with each process
	if !again {
		c.Steps++
	}
	c.last = m
	v[at] = c
	return c.Steps, again
}
