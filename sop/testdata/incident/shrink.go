package incident

import "slices"

// Shrink simplifies a failing incident until no single simplification fails any more.
func Shrink(in Incident, fails func(Incident) bool) Incident {
	for {
		candidates := in.simpler()
		i := slices.IndexFunc(candidates, fails)
		if i < 0 {
			return in
		}
		in = candidates[i]
	}
}

// simpler returns the incidents that are one step simpler, the largest steps first.
func (in Incident) simpler() (all []Incident) {
	try := func(change func(*Incident)) {
		c := Incident{in.Cluster, slices.Clone(in.Events)}
		if change(&c); c.String() != in.String() {
			all = append(all, c)
		}
	}
	for i := range in.Events { // the events after a failure go first, and at once
		try(func(c *Incident) { c.Events = c.Events[:i] })
	}
	for i := range in.Events {
		try(func(c *Incident) { c.Events = slices.Delete(c.Events, i, i+1) })
	}
	last := in.Members - 1
	if last > 0 && !in.Patroni && in.Installer == 0 && !slices.ContainsFunc(in.Events, func(e Event) bool { return slices.Contains(e.Hosts, last) }) {
		try(func(c *Incident) { c.Members-- })
	}
	for i, e := range in.Events {
		try(func(c *Incident) { c.Events[i].Way = Way{} })
		for j := 0; j < len(e.Hosts) && len(e.Hosts) > 1 && e.Kind != ReplaceMember; j++ {
			try(func(c *Incident) { c.Events[i].Hosts = slices.Delete(slices.Clone(e.Hosts), j, j+1) })
		}
	}
	try(func(c *Incident) { c.Layout = Pigsty })
	try(func(c *Incident) { c.Installer = 0 })
	try(func(c *Incident) { c.Auth, c.AuthByHand = false, false })
	try(func(c *Incident) { c.Shared, c.TwoDatabases, c.Unlisted = false, false, false })
	try(func(c *Incident) { c.Patroni = c.Shared || c.TwoDatabases || c.Unlisted || c.Installer > 0 })
	try(func(c *Incident) { c.New = false })
	try(func(c *Incident) { c.Root = true })
	try(func(c *Incident) { c.Records = true })
	return all
}
