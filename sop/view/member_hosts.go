package view

// IsMemberHost reports whether the inventory's group or the member list has a host.
func (v View) IsMemberHost(name string) bool {
	_, isWanted := v.Wanted.Host(name)
	_, isListed := MemberOnHost(v, name)
	return isWanted || isListed
}

// Reaches reports whether a host was observed and could be reached.
func (v View) Reaches(name string) bool {
	h, isObserved := v.Host(name)
	return isObserved && h.Reachable()
}
