package inventory

// Freeze makes Changed report false from now on, so that several commands work with what was reviewed once.
func (v *Inventory) Freeze() { v.isFrozen.Store(true) }

// NameOf returns the name of the host, in any group, whose member would have an address. If there is none, it
// returns the address.
func (v *Inventory) NameOf(address string) (name string, isListed bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if _, isListed := v.hosts[address]; isListed {
		return address, true
	}
	for _, name := range v.names {
		if sameHost(v.hostVars(name).address(), address) {
			return name, true
		}
	}
	return address, false
}

// HostNames returns the names of the Hosts.
func (g *Group) HostNames() (names []string) {
	for _, h := range g.Hosts {
		names = append(names, h.Name)
	}
	return names
}

// WithHosts returns a copy of the group that has other hosts. One that it loses remains a client, if it is one.
func (g *Group) WithHosts(hosts []Host) *Group {
	other := *g
	other.Hosts, other.Others = hosts, nil
	for _, name := range other.Clients() {
		h, isClient := g.Other(name)
		if !isClient {
			h, _ = g.Host(name)
		}
		other.Others = append(other.Others, h)
	}
	other.IndexClients()
	return &other
}
